//! A node whose state is wrong spreads nothing, and heals itself.

use std::{
    assert_matches,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use replicated_log::{
    Change, Consistency, ErrorKind, NodeId, Pace, ProposeError, ProposeFailure, ReadError, Setting,
    Stopped, Submitted, backup_directory, restore_cluster,
};
use tokio::time::timeout;

use super::{
    PATIENCE, free_address,
    interface::{cluster, until},
    on_disk::{Log, Rows, count_files, fault, state_of, with_rows},
    versions::{commit, compact, failure, open},
};

/// Changes the first row in the database of a stopped node.
fn damage(directory: &Path) {
    let database = fs::read_dir(directory.join("state")).unwrap().next().unwrap().unwrap();
    let path = database.path().join("rows");
    let (index, mut rows): (u64, Vec<u8>) =
        postcard::from_bytes(&fs::read(&path).unwrap()).unwrap();
    rows[0] ^= 2;
    fs::write(path, postcard::to_vec(&(index, rows)).unwrap()).unwrap();
}

async fn open_all(directories: &[PathBuf]) -> Vec<Log> {
    let mut logs = Vec::new();
    for directory in directories {
        logs.push(open(directory).await);
    }
    logs
}

/// Returns the rows of a node once it has caught up, or the reason why it has stopped.
async fn try_rows(log: &Log) -> Result<Vec<u8>, Stopped> {
    let read = async || log.read(Consistency::Linearizable).await.ok().map(|it| it.rows.clone());
    tokio::select! {
        rows = until("a read", read) => Ok(rows),
        stopped = log.stopped() => Err(stopped),
    }
}

pub(super) async fn rows(log: &Log) -> Vec<u8> {
    try_rows(log).await.unwrap()
}

/// Opens a node that is far behind.
async fn open_behind(directory: &Path) -> Log {
    stops_to_open_again(&open(directory).await).await;
    open_caught_up(directory).await
}

/// Opens a node after a state transfer. It copies the state again if the others have purged more meanwhile.
pub(super) async fn open_caught_up(directory: &Path) -> Log {
    loop {
        let log = open(directory).await;
        match try_rows(&log).await {
            Ok(_) => return log,
            Err(stopped) => assert_matches!(stopped, Stopped::Transferred),
        }
    }
}

/// Appends one checkpoint entry. After more, the others could purge what a node needs when it returns.
async fn checkpoint(logs: &[Log]) {
    until("a checkpoint entry", async || {
        let leader = logs.iter().find(|log| log.status().leads)?;
        let (before, term) = (commit(leader, b"").await, leader.status().term);
        leader.checkpoint().await;
        // The leader may be the node that stops.
        let next = leader.propose(Vec::new(), Pace::Now).await;
        let is_appended =
            |it: &Submitted<()>| it.index > before + 1 && leader.status().term == term;
        (next.as_ref().is_ok_and(is_appended) || next.is_err() && leader.status().applied > before)
            .then_some(())
    })
    .await;
}

async fn stops_to_open_again(log: &Log) {
    let stopped = timeout(PATIENCE, log.stopped()).await;
    assert_matches!(stopped, Ok(Stopped::Transferred));
}

async fn is_compacted(log: &Log) -> bool {
    matches!(log.subscribe(0).next().await, Err(ReadError::Compacted))
}

async fn close_all(logs: Vec<Log>) {
    for log in logs {
        log.close().await;
    }
}

#[tokio::test]
async fn a_damaged_row_is_healed_and_reaches_no_other_node() {
    // The last case has a third node that is down, and copies the state afterwards.
    for (size, running) in [(1, 1), (2, 2), (3, 3), (3, 2)] {
        let (_root, nodes, _) = cluster(size);
        let mut logs = open_all(&nodes).await;
        commit(&logs[0], b"a").await;
        assert_eq!(rows(&logs[0]).await, b"a");
        close_all(logs.split_off(running)).await;
        logs[0].close().await;
        damage(&nodes[0]);
        logs[0] = open(&nodes[0]).await;
        assert_eq!(rows(&logs[0]).await, b"c");

        checkpoint(&logs).await;
        stops_to_open_again(&logs[0]).await;
        assert_eq!(count_files(&nodes[0], "checkpoint-"), 0);
        logs[0] = open(&nodes[0]).await;
        compact(&Vec::from_iter(&logs)).await;
        for directory in &nodes[running..] {
            compact(&[&logs[1], &logs[0]]).await;
            logs.push(open_behind(directory).await);
        }
        for (log, directory) in logs.iter().zip(&nodes) {
            assert_eq!(rows(log).await, b"a");
            until("the end of every alarm", async || {
                let status = log.status();
                let has_marker =
                    ["DISPUTED", "REBUILT"].iter().any(|it| directory.join(it).exists());
                (status.checkpoint_failure.is_none()
                    && status.checkpoint_warning.is_none()
                    && !has_marker)
                    .then_some(())
            })
            .await;
        }
        close_all(logs).await;
    }
}

#[tokio::test]
async fn a_state_that_differs_again_after_its_rebuild_keeps_serving() {
    let (_root, nodes, _) = cluster(1);
    let _memory = fault(&nodes[0], "random");
    let log: Log = open(&nodes[0]).await;
    commit(&log, b"a").await;
    log.checkpoint().await;
    stops_to_open_again(&log).await;
    let log: Log = open(&nodes[0]).await;
    assert!(failure(&log).await.contains("not deterministic"));
    assert_eq!(log.backup(io::sink()).await.unwrap_err().kind(), ErrorKind::StateMachine);
    commit(&log, b"b").await;
    assert_eq!(count_files(&nodes[0], "checkpoint-"), 0);
    log.close().await;
}

#[tokio::test]
async fn an_outvoted_version_keeps_its_log_and_does_not_lead_until_it_is_corrected() {
    let (_root, nodes, _) = cluster(3);
    let bug = fault(&nodes[2], "odd");
    let mut logs = open_all(&nodes).await;
    commit(&logs[0], b"a").await;
    logs[0].change(Change::Transfer(Some(NodeId(3))), PATIENCE).await.unwrap();
    until("the transfer", async || logs[2].status().leads.then_some(())).await;
    checkpoint(&logs).await;
    assert!(failure(&logs[2]).await.contains("differs from that of most voters"));
    assert_eq!(logs[2].backup(io::sink()).await.unwrap_err().kind(), ErrorKind::StateMachine);
    until("another leader", async || logs[2].status().leader.filter(|it| *it != NodeId(3))).await;
    assert!(logs[2].status().outage.unwrap().contains("use another node"));
    for consistency in [Consistency::Linearizable, Consistency::AtLeast(1), Consistency::Stale] {
        assert_matches!(logs[2].read(consistency).await, Err(ReadError::Outvoted));
    }
    let refused = logs[2].propose_within(b"x".into(), Pace::Now, PATIENCE).await;
    assert_eq!(refused.unwrap_err(), ProposeFailure::NotAccepted(ProposeError::Outvoted));
    compact(&[&logs[0], &logs[1]]).await;
    assert!(logs[..2].iter().all(|log| log.status().checkpoint_failure.is_none()));
    assert!(!is_compacted(&logs[2]).await);

    logs[2].close().await;
    drop(bug);
    logs[2] = open(&nodes[2]).await;
    compact(&[&logs[2], &logs[0], &logs[1]]).await;
    assert_eq!((rows(&logs[2]).await, logs[2].status().checkpoint_failure), (b"a".into(), None));
    close_all(logs).await;
}

#[tokio::test]
async fn an_outcome_that_is_pending_when_its_node_is_outvoted_is_unknown() {
    let (_root, nodes, _) = cluster(3);
    let _bug = fault(&nodes[2], "odd");
    let logs = open_all(&nodes).await;
    commit(&logs[2], b"a").await;
    logs[0].change(Change::Transfer(Some(NodeId(1))), PATIENCE).await.unwrap();
    // Without the checksum of node 2, no state has a majority.
    let lagging = logs[1].read(Consistency::Stale).await.unwrap();
    checkpoint(&logs[..1]).await;
    until("the dispute", async || logs[2].status().checkpoint_warning).await;
    commit(&logs[2], b"").await;
    let state = logs[2].read(Consistency::Stale).await.unwrap();
    let pending = logs[2].try_propose("b", Pace::Now).unwrap();
    let is_committed =
        async || logs[0].read(Consistency::Stale).await.ok()?.rows.strip_suffix(b"b").map(drop);
    until("the commit", is_committed).await;
    drop(lagging);
    assert_matches!(timeout(PATIENCE, pending).await, Ok(Err(ProposeFailure::Unknown)));
    assert!(failure(&logs[2]).await.contains("differs from that of most voters"));
    drop(state);
    close_all(logs).await;
}

#[tokio::test]
async fn two_nodes_that_differ_install_nothing_even_after_a_restart_alone() {
    let (_root, nodes, _) = cluster(2);
    let bug = fault(&nodes[1], "odd");
    let mut logs = open_all(&nodes).await;
    commit(&logs[0], b"a").await;
    checkpoint(&logs).await;
    let is_stored = async || nodes.iter().all(|node| node.join("DISPUTED").exists()).then_some(());
    until("the dispute", is_stored).await;
    for log in &logs {
        let status = log.status();
        assert!(status.checkpoint_warning.unwrap().contains("differs between nodes"));
        assert_eq!(status.checkpoint_failure, None);
        log.close().await;
    }
    logs[1] = open(&nodes[1]).await;
    until("the warning", async || logs[1].status().checkpoint_warning).await;
    logs[1].close().await;
    assert!(nodes.iter().all(|node| count_files(node, "checkpoint-") == 0));

    // The database still has the errors of the former version, which its replay now shows.
    drop(bug);
    let mut logs = open_all(&nodes).await;
    stops_to_open_again(&logs[1]).await;
    logs[1] = open(&nodes[1]).await;
    for log in &logs {
        until("a compaction that nobody requests", async || is_compacted(log).await.then_some(()))
            .await;
        assert_eq!(rows(log).await, b"a");
    }
    close_all(logs).await;
}

#[tokio::test]
async fn the_last_voter_does_not_end_its_own_dispute() {
    let (_root, nodes, _) = cluster(2);
    let _bug = fault(&nodes[1], "odd");
    let logs = open_all(&nodes).await;
    commit(&logs[0], b"a").await;
    let shrink = Change::Set(Setting::AutoShrink(true));
    until("the setting", async || logs[0].change(shrink.clone(), PATIENCE).await.ok()).await;
    checkpoint(&logs).await;
    until("the dispute", async || nodes[1].join("DISPUTED").exists().then_some(())).await;
    logs[0].leave(PATIENCE).await;
    until("a sole voter", async || (logs[1].status().voters == [NodeId(2)]).then_some(())).await;
    logs[1].close().await;

    // A restart ends the backoff, so the node tries its checkpoints again.
    let log: Log = open(&nodes[1]).await;
    checkpoint(std::slice::from_ref(&log)).await;
    until("the archiver", async || (!log.internals().history.activity().is_busy).then_some(()))
        .await;
    assert!(log.status().checkpoint_warning.is_some());
    log.close().await;
    assert_eq!(count_files(&nodes[1], "checkpoint-"), 0);
}

#[tokio::test]
async fn the_database_of_another_cluster_is_not_reopened() {
    let (root, nodes, _) = cluster(1);
    let backup = root.path().join("backup");
    with_rows(&nodes[0]).await.close().await;
    backup_directory(&nodes[0], Rows::default(), File::create(&backup).unwrap()).unwrap();
    let old: Log = open(&nodes[0]).await;
    commit(&old, b"old").await;
    old.close().await;
    let target = root.path().join("restored");
    let restored = restore_cluster::<Rows>(&backup, target, &[(1, &free_address())]).unwrap();
    let new: Log = open(&restored[0]).await;
    for command in [b"n", b"e", b"w"] {
        commit(&new, command).await;
    }
    new.close().await;
    fs::remove_dir_all(restored[0].join("state")).unwrap();
    fs::rename(nodes[0].join("state"), restored[0].join("state")).unwrap();
    assert_eq!(state_of(&restored[0]).await.rows, b"abnew");
}
