//! Nodes that join or lose their data after the members have changed. None of them has seeds.

use std::{assert_matches, collections::BTreeMap, fs, path::PathBuf};

use replicated_log::{
    Change, Consistency, LEVEL_MIN, NodeId, Pace, Role, Setting, Stopped, create_node, member,
};
use tempfile::TempDir;

use super::{
    PATIENCE, free_address,
    interface::{Kept, Log, cluster, commit, compact, destroy_checkpoints, open, options, until},
};

struct Cluster {
    directory: TempDir,
    addresses: BTreeMap<u64, String>,
    logs: BTreeMap<u64, Log>,
}

impl Cluster {
    fn create(size: u64) -> Self {
        let (directory, _, nodes) = cluster(size);
        Self { directory, addresses: nodes.into_iter().collect(), logs: BTreeMap::new() }
    }

    fn path(&self, node: u64) -> PathBuf {
        self.directory.path().join(format!("cluster/node-{node}"))
    }

    async fn open(&mut self, nodes: impl IntoIterator<Item = u64>) {
        for node in nodes {
            self.logs.insert(node, open(&self.path(node)).await);
        }
    }

    async fn close(&mut self, nodes: impl IntoIterator<Item = u64>) {
        for node in nodes {
            self.logs.remove(&node).unwrap().close().await;
        }
    }

    async fn change(&self, at: u64, change: Change) {
        self.logs[&at].change(change, PATIENCE).await.unwrap();
    }

    async fn open_new(&mut self, node: u64) {
        let address = self.addresses.entry(node).or_insert_with(free_address);
        create_node(self.directory.path().join("cluster"), node, address).unwrap();
        self.open([node]).await;
    }

    async fn add(&mut self, node: u64, at: u64) {
        self.open_new(node).await;
        self.change(at, Change::Add(member(node, &self.addresses[&node]))).await;
        self.catch_up(node, at).await;
    }

    async fn replace_disk(&mut self, node: u64, at: u64) {
        self.close([node]).await;
        fs::remove_dir_all(self.path(node)).unwrap();
        self.open_new(node).await;
        self.readmit(node, at).await;
    }

    async fn readmit(&mut self, node: u64, at: u64) {
        self.change(at, Change::Replace(NodeId(node), None)).await;
        self.catch_up(node, at).await;
    }

    /// Waits until the node votes and has applied a new command. It is opened again after a state transfer.
    async fn catch_up(&mut self, node: u64, at: u64) {
        let index = commit(&self.logs[&at], b"+").await;
        until(&format!("node {node} to catch up"), async || {
            if self.logs[&node].read(Consistency::Stale).await.is_err() {
                let stopped = self.logs[&node].stopped().await;
                assert_matches!(stopped, Stopped::Transferred);
                self.open([node]).await;
            }
            let status = self.logs[&node].status();
            (status.applied >= index && status.voters.contains(&NodeId(node))).then_some(())
        })
        .await;
    }

    /// Replaces a stopped node's directory with these files.
    fn restore(&self, node: u64, files: &[(&str, &str)]) {
        fs::remove_dir_all(self.path(node)).unwrap();
        fs::create_dir(self.path(node)).unwrap();
        for (name, text) in files {
            fs::write(self.path(node).join(name), text).unwrap();
        }
    }

    fn identity(&self, node: u64) -> String {
        fs::read_to_string(self.path(node).join("identity.toml")).unwrap()
    }
}

#[tokio::test]
async fn the_leader_may_stop_as_soon_as_its_status_shows_a_third_voter() {
    let mut cluster = Cluster::create(2);
    cluster.open(1..=2).await;
    let status = cluster.logs[&1].wait_for(|it| it.level == LEVEL_MIN && it.leader.is_some()).await;
    let leader = status.unwrap().leader.unwrap().0;
    cluster.open_new(3).await;
    cluster.change(leader, Change::Add(member(3, &cluster.addresses[&3]))).await;
    let promoted =
        cluster.logs[&leader].wait_for(|it| it.voters.len() == 3 || !it.survives.is_empty());
    tokio::time::timeout(PATIENCE, promoted).await.unwrap().unwrap();
    cluster.close([leader]).await;
    commit(&cluster.logs[&3], b"+").await;
    cluster.close([3 - leader, 3]).await;
}

#[tokio::test]
async fn nodes_join_under_a_leader_that_is_no_founder() {
    let mut cluster = Cluster::create(3);
    cluster.open(1..=3).await;
    cluster.add(4, 1).await;
    for founder in 1..=3 {
        cluster.logs[&4].drain(NodeId(founder), false, PATIENCE).await.unwrap();
    }
    cluster.add(5, 4).await;
    cluster.replace_disk(2, 4).await;
    cluster.close(1..=5).await;
}

#[tokio::test]
async fn a_node_recovers_from_a_checkpoint_that_names_no_current_member() {
    let mut cluster = Cluster::create(1);
    cluster.open([1]).await;
    let kept = commit(&cluster.logs[&1], b"+kept").await;
    cluster.add(2, 1).await;
    compact(&[&cluster.logs[&1], &cluster.logs[&2]]).await;
    cluster.add(3, 2).await;
    cluster.change(2, Change::Remove(NodeId(1))).await;
    cluster.close([1]).await;
    cluster.add(4, 3).await;
    cluster.replace_disk(2, 3).await;

    cluster.close([2]).await;
    destroy_checkpoints(&cluster.path(2));
    cluster.open([2]).await;
    cluster.catch_up(2, 3).await;
    assert_eq!(cluster.logs[&2].entries(vec![kept]).await.unwrap()[0].bytes, "+kept");
    cluster.close(2..=4).await;
}

/// No node with the history runs, so only the directories can show that the cluster exists.
#[tokio::test]
async fn founders_that_have_lost_their_logs_never_found_again() {
    for (size, is_older) in (1..=3).flat_map(|size| [(size, false), (size, true)]) {
        let mut cluster = Cluster::create(size);
        for node in (1..=size).filter(|_| is_older) {
            // A directory of version 0.5.
            let identity = cluster.identity(node).replace("marks_unused = true\n", "");
            cluster.restore(node, &[("identity.toml", &identity)]);
        }
        cluster.open(1..=size).await;
        commit(&cluster.logs[&1], b"+").await;
        cluster.close(1..=size).await;
        for node in 1..=size {
            cluster.restore(node, &[("identity.toml", &cluster.identity(node))]);
        }
        // The second start finds the empty log of the first.
        for _ in 0..2 {
            cluster.open(1..=size).await;
            for log in cluster.logs.values() {
                until("the founder to wait for admission", async || {
                    log.propose(b"+".to_vec(), Pace::Now).await.expect_err("a second cluster");
                    (log.status().role == Role::Learner).then_some(())
                })
                .await;
            }
            cluster.close(1..=size).await;
        }
    }
}

#[tokio::test]
async fn a_sole_founders_second_cluster_is_reported_until_it_rejoins() {
    let mut cluster = Cluster::create(1);
    let identity = cluster.identity(1);
    cluster.open([1]).await;
    cluster.add(2, 1).await;
    cluster.add(3, 1).await;
    cluster.close(1..=3).await;

    // Nothing can stop a copy of the unused directory while the others are down.
    cluster.restore(1, &[("identity.toml", &identity), ("UNUSED", "")]);
    cluster.open([1]).await;
    until("the level", async || (cluster.logs[&1].status().level == LEVEL_MIN).then_some(())).await;
    commit(&cluster.logs[&1], b"+forked").await;
    cluster.close([1]).await;
    cluster.open(2..=3).await;
    commit(&cluster.logs[&2], b"+").await;
    cluster.open([1]).await;
    for (node, other) in [(1, 2), (2, 1)] {
        let log = &cluster.logs[&node];
        until("the fork", async || log.status().forks.contains(&NodeId(other)).then_some(())).await;
    }

    cluster.close([1]).await;
    cluster.restore(1, &[("identity.toml", &identity)]);
    cluster.open([1]).await;
    cluster.readmit(1, 2).await;
    until("its end", async || cluster.logs[&2].status().forks.is_empty().then_some(())).await;
    cluster.close(1..=3).await;
}

#[tokio::test]
async fn all_nodes_move_through_their_seeds_and_then_need_none() {
    let mut cluster = Cluster::create(3);
    cluster.open(1..=3).await;
    let kept = commit(&cluster.logs[&1], b"+").await;
    let moved: Vec<_> = (1..=3).map(|node| (node, free_address())).collect();
    for is_stored in [false, true] {
        cluster.close(1..=3).await;
        for node in 1..=3 {
            let mut options = options(&cluster.path(node));
            options.seeds = moved.iter().filter(|it| !is_stored || it.0 == node).cloned().collect();
            cluster.logs.insert(node, Log::open(options, Kept::default()).await.unwrap());
        }
        commit(&cluster.logs[&1], b"-").await;
        assert_eq!(cluster.logs[&1].status().moved.len(), if is_stored { 0 } else { 3 });
        for (node, address) in &moved {
            cluster.logs[&1].set_address(NodeId(*node), address, PATIENCE).await.unwrap();
        }
        for node in 1..=3 {
            cluster.catch_up(node, 1).await;
            assert!(cluster.logs[&node].read(Consistency::Stale).await.unwrap().0.contains(&kept));
        }
    }
    for (node, address) in [(4, "host:1"), (1, ""), (1, "host"), (1, moved[1].1.as_str())] {
        cluster.logs[&1].set_address(NodeId(node), address, PATIENCE).await.unwrap_err();
    }
    cluster.close(1..=3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_voter_waits_for_its_peers_only_after_a_reboot() {
    let mut cluster = Cluster::create(2);
    cluster.open([1, 2]).await;
    cluster.logs[&1].wait_for(|status| status.level == LEVEL_MIN).await.unwrap();
    cluster.change(1, Change::Set(Setting::AutoShrink(true))).await;
    cluster.logs.remove(&2).unwrap().leave(PATIENCE).await;
    cluster.logs[&1].wait_for(|status| status.voters == [NodeId(1)]).await.unwrap();
    cluster.close([1]).await;
    cluster.open([1]).await;
    commit(&cluster.logs[&1], b"+").await;
    assert_eq!(cluster.logs[&1].continue_alone().await, Ok(false));
    cluster.close([1]).await;

    let mut options = options(&cluster.path(1));
    options.runtime_directory = cluster.directory.path().join("after-a-reboot");
    let log = Log::open(options, Kept::default()).await.unwrap();
    let status = log.wait_for(|status| status.outage.is_some()).await.unwrap();
    assert_eq!((status.leader, status.needs), (None, vec![vec![NodeId(2)]]));
    assert!(status.outage.unwrap().ends_with("call `continue_alone` on node 1"));
    assert_eq!(log.continue_alone().await, Ok(true));
    commit(&log, b"+").await;
    log.close().await;
}
