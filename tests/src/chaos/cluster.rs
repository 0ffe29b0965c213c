//! The cluster of a chaos run, and fault injection into it.

use std::{
    collections::BTreeMap,
    fmt,
    process::Child,
    sync::Arc,
    time::{Duration, Instant},
};

use holdfast_client::{Client, ClusterStatus, Target};
use tokio::time::{sleep, timeout};

use super::{
    Options, ProgressFn,
    call_log::CallLog,
    clients::{Clients, Sender},
    counters::Counters,
    fence,
    network::{Network, NetworkFault},
    plan::{FailureDetection, Fault, Fencing, Kind},
    stalls::StallMonitor,
};
use crate::{cluster::Cluster, strace::Trace};

/// Time limit for full recovery after the last fault is undone.
pub(super) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(45);
/// The erasure deadline behind a relay. Without it, a wiped node would have to fetch every file that the run has
/// uploaded and dropped, which soon takes longer than [`RECOVERY_TIMEOUT`].
const RELAYED_ERASE_WITHIN_S: u64 = 240;
/// Polling interval.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A node under write load calls fsync at least once within this time.
const SYNCS_WITHIN: Duration = Duration::from_secs(5);
/// Clock offsets to inject.
const SKEWS: [&str; 6] = ["+20", "-20", "+1h", "-1h", "+2d", "-2d"];

/// A result whose error describes a violated guarantee.
pub(super) type CheckResult<T = ()> = Result<T, String>;

/// A cluster and its clients.
#[derive(Debug)]
pub(super) struct ChaosCluster {
    pub(super) cluster: Cluster,
    network: Option<Network>,
    /// The round-trip time that the relay adds.
    pub(super) rtt: Duration,
    pub(super) owner: Client,
    pub(super) general: Target,
    pub(super) call_log: Arc<CallLog>,
    pub(super) counters: Counters,
    pub(super) stall_monitor: StallMonitor,
    pub(super) failure_detection: FailureDetection,
    /// The wiped nodes that still have to be replaced, each with the id of its lost disk.
    wiped: BTreeMap<u64, Option<String>>,
    /// The `strace` that slows down each node's disk, and the delay that it adds to every fsync.
    slow: BTreeMap<u64, (Trace, Child, Duration)>,
    senders: u64,
    pub(super) progress: ProgressFn,
    began: Instant,
}

impl ChaosCluster {
    /// Starts a cluster of `nodes` nodes and creates the channel that the clients use.
    pub(super) async fn start(
        Options { programs, tool, nodes, links, progress, .. }: Options,
        failure_detection: FailureDetection,
    ) -> Self {
        let network = if links.is_some() { None } else { Network::build(nodes) };
        let count = usize::try_from(nodes).expect("a few nodes");
        let mut cluster = match &network {
            Some(network) => Cluster::on_hosts(programs, network.hosts()),
            None => Cluster::init(programs, count),
        };
        let network = links.map(|links| Network::relayed(&cluster, links)).or(network);
        // `libfaketime` is loaded at process start, so every node starts with an offset of zero that can be changed
        // later.
        cluster.set_clocks("+0");
        match failure_detection.fencing {
            Fencing::Lock => cluster.enable_lock_fencing(),
            Fencing::Command => fence::install_fence(&cluster, tool),
            Fencing::Disabled => {}
        }
        cluster.spawn_all().await;
        let owner = cluster.owner().await;
        owner.create_channel("general", false, None).await.expect("a channel");
        let dead_after = serde_json::json!({"dead_after_ms": failure_detection.dead_after_ms});
        owner.set_cluster(dead_after).await.expect("a setting");
        if links.is_some() {
            owner
                .change_team_settings(serde_json::json!({"erase_within": RELAYED_ERASE_WITHIN_S}))
                .await
                .expect("a setting");
        }
        let general = "#general".parse().expect("a channel's name");
        let stall_monitor = StallMonitor::watch(&cluster.dir());
        Self {
            cluster,
            network,
            rtt: links.unwrap_or_default().rtt,
            owner,
            general,
            call_log: Arc::default(),
            counters: Counters::default(),
            stall_monitor,
            failure_detection,
            wiped: BTreeMap::new(),
            slow: BTreeMap::new(),
            senders: 0,
            progress,
            began: Instant::now(),
        }
    }

    /// Prints a progress line with the elapsed time.
    pub(super) fn report(&self, what: impl fmt::Display) {
        (self.progress)(&format!("{:7.1} s  {what}", self.began.elapsed().as_secs_f64()));
    }

    /// Returns a client that prefers this node and fails over to the others.
    pub(super) fn client_preferring(&self, node: u64) -> Client {
        self.client_avoiding(node, &[])
    }

    fn client_avoiding(&self, node: u64, avoided: &[u64]) -> Client {
        let mut ids = self.cluster.ids();
        ids.retain(|id| !avoided.contains(id));
        let index = ids.iter().position(|id| *id == node).unwrap_or(0);
        ids.rotate_left(index);
        self.cluster.client_with(&ids, self.owner.token())
    }

    /// Returns a new sender that prefers this node, and never fails over to those in `avoided`.
    pub(super) fn sender(&mut self, node: u64, avoided: &[u64]) -> Sender {
        self.senders += 1;
        let client = self.client_avoiding(node, avoided);
        Sender::new(client, self.general.clone(), self.senders, Arc::clone(&self.call_log))
    }

    /// Starts a writer, a reader and a subscriber for every node, and one uploader.
    pub(super) fn start_clients(&mut self) -> Clients {
        let mut clients = Clients::new();
        for node in self.cluster.ids() {
            clients.spawn_writer(self.sender(node, &[]));
            clients.spawn_reader(
                self.client_preferring(node),
                self.general.clone(),
                Arc::clone(&self.call_log),
            );
            clients.spawn_subscriber(
                &self.client_preferring(node),
                node,
                Arc::clone(&self.call_log),
            );
        }
        let uploaders = self.cluster.ids().into_iter().map(|node| self.client_preferring(node));
        clients.spawn_uploader(uploaders.collect(), Arc::clone(&self.call_log));
        clients
    }

    /// The longest delay that is being injected into the fsyncs of a node other than these.
    pub(super) fn fsync_delay_except(&self, nodes: &[u64]) -> Duration {
        let others = self.slow.iter().filter(|(node, _)| !nodes.contains(node));
        others.map(|(_, (.., delay))| *delay).max().unwrap_or_default()
    }

    /// Returns all nodes, the leader first.
    pub(super) async fn ranks(&self) -> Vec<u64> {
        let leader = self.cluster.leader(&self.owner).await;
        let mut ids = self.cluster.ids();
        ids.retain(|id| *id != leader);
        ids.insert(0, leader);
        ids
    }

    /// Injects a fault.
    pub(super) async fn inject(&mut self, fault: Fault, node: u64) -> CheckResult {
        let kind = fault.kind;
        self.report(format_args!("  {} at node {node}", kind.name()));
        match kind {
            Kind::Kill => self.cluster.kill(node),
            Kind::Restart => {
                let code = self.cluster.terminate(node).await;
                if code != Some(0) {
                    return Err(format!("node {node} ended with {code:?} after SIGTERM"));
                }
            }
            Kind::Pause => self.cluster.pause(node),
            Kind::Wipe => {
                let disk = self.disk(node).await;
                self.wiped.insert(node, disk);
                self.cluster.kill(node);
                self.cluster.wipe(node);
                self.cluster.spawn(node);
            }
            Kind::Partition | Kind::Loss => self.inject_network_fault(fault, node),
            Kind::FailedSync => self.fail_sync(node).await?,
            Kind::SlowSync => {
                let us = 50_000 + fault.variant % 400_000;
                let trace = Trace::new(&format!("fdatasync:delay_enter={us}"));
                let strace = trace.attach(self.cluster.pid(node));
                self.slow.insert(node, (trace, strace, Duration::from_micros(us)));
            }
            Kind::Clock => self.cluster.set_clock(node, pick(&SKEWS, fault.variant)),
        }
        self.counters.count_fault(kind);
        Ok(())
    }

    /// Undoes all faults on a node, and restarts it if necessary.
    pub(super) async fn restore(&mut self, node: u64) {
        if let Some(network) = &self.network {
            network.restore(node);
        }
        if let Some((_, mut strace, _)) = self.slow.remove(&node) {
            // Killing `strace` detaches it from the node. It has already exited if the node has.
            drop(strace.kill());
            drop(strace.wait());
        }
        self.cluster.set_clock(node, "+0");
        if self.cluster.is_running(node) {
            self.cluster.resume(node);
        } else {
            if self.cluster.is_started(node) {
                self.cluster.wait_for_exit(node).await;
            }
            self.cluster.spawn(node);
        }
    }

    /// Waits until every node votes again, replacing wiped nodes as soon as possible.
    pub(super) async fn wait_for_recovery(&mut self) -> CheckResult {
        let restored = Instant::now();
        let mut last = "no node reports its status".to_owned();
        while restored.elapsed() < RECOVERY_TIMEOUT {
            self.check_no_exits().await?;
            if let Some((node, disk)) = self.wiped.first_key_value() {
                let node = *node;
                match self.owner.replace_node(node, disk.as_deref()).await {
                    Ok(_) => drop(self.wiped.remove(&node)),
                    Err(error) => last = format!("node {node} is not replaced: {error}"),
                }
            } else if let Ok(status) = self.owner.cluster().await {
                if self.is_recovered(&status) {
                    // The other nodes may not have noticed the failure yet, so the status is not enough: wait for
                    // each node to be ready.
                    for node in self.cluster.ids() {
                        self.cluster.ready(node).await;
                    }
                    self.report(format_args!(
                        "  recovered after {} ms",
                        restored.elapsed().as_millis()
                    ));
                    return Ok(());
                }
                last = status_summary(&status);
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(format!("not recovered within {RECOVERY_TIMEOUT:?}: {last}"))
    }

    /// Checks that no node has exited on its own. A node that a peer killed through the fence command is restarted.
    pub(super) async fn check_no_exits(&mut self) -> CheckResult {
        for node in self.cluster.ids() {
            if !self.cluster.is_started(node) || self.cluster.is_running(node) {
                continue;
            }
            // A process without an exit code was killed by a signal, which here means that it was fenced.
            if let Some(code) = self.cluster.wait_for_exit(node).await {
                let log = self.cluster.log(node);
                let last = log.lines().last().unwrap_or_default();
                return Err(format!("node {node} exited on its own with {code}: {last}"));
            }
            self.report(format_args!("  node {node} was fenced; restarting it"));
            self.cluster.spawn(node);
        }
        Ok(())
    }

    fn is_recovered(&self, status: &ClusterStatus) -> bool {
        let votes = |id: &u64| {
            let node = status.nodes.iter().find(|node| node.id == *id);
            node.is_some_and(|node| node.reachable && node.part == "voter")
        };
        status.leader.is_some() && status.mode == "majority" && self.cluster.ids().iter().all(votes)
    }

    async fn disk(&self, node: u64) -> Option<String> {
        let status = self.owner.cluster().await.ok()?;
        let node = status.nodes.into_iter().find(|one| one.id == node)?;
        node.disk.clone()
    }

    fn inject_network_fault(&self, fault: Fault, node: u64) {
        let network =
            self.network.as_ref().expect("network faults are planned only with a network");
        let other = node % self.cluster.ids().len() as u64 + 1;
        let network_fault = match (fault.kind, fault.variant % 3) {
            (Kind::Loss, _) => NetworkFault::Lossy(10 + fault.variant % 30),
            (_, 0) => NetworkFault::DropInbound,
            (_, 1) => NetworkFault::DropOutbound,
            _ => NetworkFault::DropFrom(other),
        };
        self.report(format_args!("  {network_fault:?}"));
        network.apply(node, network_fault);
    }

    /// Makes fsync fail, and checks that the node exits with an error.
    async fn fail_sync(&mut self, node: u64) -> CheckResult {
        let trace = Trace::new("fdatasync:error=EIO");
        let mut strace = trace.attach(self.cluster.pid(node));
        let ends = async {
            while self.cluster.is_running(node) {
                sleep(POLL_INTERVAL).await;
            }
        };
        let has_ended = timeout(SYNCS_WITHIN, ends).await.is_ok();
        if !has_ended {
            // A cluster without a quorum may write nothing, so the node never calls fsync.
            self.cluster.kill(node);
            self.report("  the node never called fsync");
        }
        drop(strace.kill());
        drop(strace.wait());
        if has_ended {
            let code = self.cluster.wait_for_exit(node).await;
            if code != Some(1) {
                return Err(format!("node {node} ended with {code:?} after a failed fsync"));
            }
        }
        Ok(())
    }
}

impl Drop for ChaosCluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.cluster.keep_files();
        }
    }
}

fn pick<'a>(choices: &[&'a str], variant: u64) -> &'a str {
    let index = usize::try_from(variant).expect("a small number") % choices.len();
    choices[index]
}

/// Formats a cluster status on one line.
pub(super) fn status_summary(status: &ClusterStatus) -> String {
    let node = |node: &holdfast_client::NodeStatus| {
        let part = &node.part;
        format!("{} {part} {}", node.id, node.role)
    };
    let nodes: Vec<String> = status.nodes.iter().map(node).collect();
    let (leader, survives) = (status.leader, &status.survives);
    format!("{}, leader {leader:?}, survives {survives:?}; {}", status.mode, nodes.join(", "))
}
