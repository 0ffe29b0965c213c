//! Measures how long each node's clients wait for their next acknowledgement when nodes fail.
//!
//! At the end, no message may be lost, duplicated or out of its sender's order.

use std::time::{Duration, Instant};

use holdfast_client::{Client, Message, Target};
use tokio::task::JoinSet;

use crate::{
    cluster::{Cluster, Programs, eventually},
    delivery::{BackgroundSender, SentMessages, check_delivery_guarantees, full_history},
    workload::outgoing,
};

/// The wait of one node's client.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    /// The node that the client prefers.
    pub node: u64,
    /// The time from the failure, or from the previous acknowledgement, to the next acknowledgement.
    pub span: Duration,
}

/// A cluster with one sending client per node.
#[derive(Debug)]
pub struct FailoverTest {
    /// The nodes.
    pub cluster: Cluster,
    owner: Client,
    general: Target,
    rounds: usize,
    sent: Vec<SentMessages>,
}

impl FailoverTest {
    /// Starts a cluster and creates the channel that the clients use.
    ///
    /// # Panics
    /// When the cluster does not start.
    pub async fn start(programs: Programs, count: usize) -> Self {
        Self::of(Cluster::start(programs, count).await).await
    }

    /// Creates the channel in a new cluster that is running.
    ///
    /// # Panics
    /// When that fails.
    pub async fn of(cluster: Cluster) -> Self {
        let owner = cluster.owner().await;
        owner.create_channel("general", false, None).await.expect("a channel");
        let general = "#general".parse().expect("a channel's name");
        Self { cluster, owner, general, rounds: 0, sent: Vec::new() }
    }

    /// Starts a cluster whose nodes can see each other's liveness locks, as under `node dev`. Any one surviving
    /// node can then continue as sole voter.
    ///
    /// # Panics
    /// When the cluster does not start.
    pub async fn start_with_lock_fencing(programs: Programs, count: usize) -> Self {
        let mut cluster = Cluster::init(programs, count);
        cluster.enable_lock_fencing();
        cluster.spawn_all().await;
        let test = Self::of(cluster).await;
        let set = test.owner.set_cluster(serde_json::json!({"dead_after_ms": 500})).await;
        set.expect("a setting");
        test
    }

    /// Returns the current leader.
    pub async fn leader(&self) -> u64 {
        self.cluster.leader(&self.owner).await
    }

    /// Kills these nodes simultaneously with SIGKILL, then immediately sends one message per node and returns the
    /// waits. Each message comes from a client that prefers that node and is already connected to it.
    ///
    /// # Panics
    /// When a send fails.
    pub async fn kill(&mut self, failed_nodes: &[u64]) -> Vec<Wait> {
        self.rounds += 1;
        let mut clients = Vec::new();
        for node in self.cluster.ids() {
            let client = self.client_preferring(node);
            let text = format!("{} of {node} before", self.rounds);
            let before = send(&client, &self.general, text)
                .await
                .expect("a send before the failure succeeds");
            clients.push((node, client, before));
        }
        let start = Instant::now();
        self.cluster.kill_all(failed_nodes);
        let mut sends = JoinSet::new();
        for (node, client, before) in clients {
            let general = self.general.clone();
            let text = format!("{} of {node} after", self.rounds);
            sends.spawn(async move {
                let after = send(&client, &general, text)
                    .await
                    .expect("the send succeeds after the failover");
                let span = start.elapsed();
                (
                    Wait { node, span },
                    SentMessages { acknowledged: vec![before, after], ..SentMessages::default() },
                )
            });
        }
        let (waits, sent): (Vec<Wait>, Vec<SentMessages>) =
            sends.join_all().await.into_iter().unzip();
        self.sent.extend(sent);
        waits
    }

    /// Sends SIGTERM to the leader while one client per node sends continuously. Returns the stopped leader and
    /// each client's longest wait for an acknowledgement after the signal.
    ///
    /// # Panics
    /// When a send fails, or the leader does not exit cleanly.
    pub async fn stop_leader(&mut self) -> (u64, Vec<Wait>) {
        self.rounds += 1;
        let leader = self.leader().await;
        let ids = self.cluster.ids();
        let senders: Vec<_> = ids.iter().map(|node| self.start_sender(*node)).collect();
        for sender in &senders {
            sender.wait_for_acks(20).await;
        }
        let start = Instant::now();
        assert_eq!(self.cluster.terminate(leader).await, Some(0), "a clean exit");
        let mut waits = Vec::new();
        for (node, sender) in ids.into_iter().zip(senders) {
            sender.wait_for_acks(20).await;
            let sent = sender.finish().await;
            let gaps = sent.times.windows(2).filter(|pair| pair[1].acknowledged >= start);
            let span = gaps
                .map(|pair| pair[1].acknowledged - pair[0].acknowledged)
                .max()
                .expect("a message was acknowledged after the signal");
            waits.push(Wait { node, span });
            self.sent.push(sent);
        }
        (leader, waits)
    }

    /// Restarts these nodes and waits until all nodes converge.
    pub async fn restart_nodes(&mut self, failed_nodes: &[u64]) {
        for node in failed_nodes {
            self.cluster.spawn(*node);
        }
        for node in failed_nodes {
            self.cluster.ready(*node).await;
        }
        self.cluster.converged(&self.owner).await;
    }

    /// Waits until every node is a voter again.
    pub async fn wait_until_all_vote(&self) {
        eventually("every node votes again", async || {
            let status = self.owner.cluster().await;
            status.is_ok_and(|status| {
                status.mode == if self.cluster.ids().len() > 2 { "majority" } else { "fenced" }
                    && status.nodes.iter().all(|node| node.part == "voter")
            })
        })
        .await;
    }

    /// Checks that every acknowledged message is present once and in order. Returns the number of messages.
    pub async fn check(self) -> usize {
        let history = full_history(&self.owner, &self.general).await;
        check_delivery_guarantees(&history, &self.sent);
        history.len()
    }

    /// Returns a client that prefers this node and fails over to the others.
    fn client_preferring(&self, node: u64) -> Client {
        let mut ids = self.cluster.ids();
        let index = ids.iter().position(|id| *id == node).unwrap_or(0);
        ids.rotate_left(index);
        self.cluster.client_with(&ids, self.owner.token())
    }

    fn start_sender(&self, node: u64) -> BackgroundSender {
        let name = format!("{} of {node}:", self.rounds);
        BackgroundSender::start(self.client_preferring(node), self.general.clone(), &name)
    }
}

async fn send(
    client: &Client,
    to: &Target,
    text: String,
) -> Result<Message, holdfast_client::ClientError> {
    client.send(&outgoing(to.clone(), text)).await
}
