//! The threads, sockets, files and clocks around the step machines.
//!
//! Invariants:
//! - identity and ownership of the data are verified before the first message is sent;
//! - if one of these threads panics, the process aborts, because a half-dead node is worse than a dead one.

pub mod boot_record;
pub mod broadcast;
mod disk_space;
mod event_loop;
pub mod fence_command;
mod fencing;
mod fetch;
mod fsync_check;
mod host;
mod latency_window;
pub mod memory;
mod monitor;
mod open;
pub mod platform;
pub(crate) mod resync;
mod scrub;
pub mod system_time;
mod tasks;
pub mod timed_io;
mod transfer_server;
mod watermark_writer;

use std::{
    collections::BTreeMap,
    net::{SocketAddr, UdpSocket},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use election::{Micros, NodeId, VoterId};
use replication::{
    Replica,
    quic::{self, QueueLimits, TlsOptions, Transport},
};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep, timeout},
};

use self::{
    broadcast::{BroadcastChannels, BroadcastRelay},
    disk_space::{DataDisk, SpaceMonitor},
    fence_command::Fencer,
    fencing::Fencing,
    fetch::Fetches,
    host::{Durability, ThreadHost},
    scrub::ScrubThread,
    tasks::Tasks,
    transfer_server::TransferServer,
    watermark_writer::WatermarkWriter,
};
pub(crate) use self::{
    disk_space::DatabaseSpace,
    open::{Booted, Opened},
    tasks::Ended,
};
pub use self::{
    fsync_check::is_in_memory,
    monitor::{Leadership, Monitor, QueueLengths},
};
use crate::{
    Observer, StateMachine,
    boot::Shared,
    datadir::{level_hold::HoldFile, liveness_lock::LivenessLock, peer_addresses},
    error::{CoreError, StartError, StateError},
    node::{Node, Request},
    peers::{CoreStatus, Reports},
};

/// Queue limits per peer: several maximum-size appends, and a few control messages.
const QUEUES: QueueLimits =
    QueueLimits { control_bytes: 1 << 20, log_bytes: 16 << 20, bulk_bytes: 4 << 20 };
/// Time to wait for the writer's error after the log has stopped.
const FAILURE_REASON_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for closing peer connections gracefully.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);
/// The longest wait for the peer port. After this time, startup reports the bind error.
const PORT_WAIT_MAX: Duration = Duration::from_secs(5);
const PORT_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A node's place on its host.
#[derive(Clone, Debug)]
pub struct Deployment {
    pub data_dir: PathBuf,
    /// The directory of the [boot record](boot_record).
    pub runtime_dir: PathBuf,
    /// The UDP address for peers.
    pub listen: SocketAddr,
    pub tls: TlsOptions,
    /// The free disk space below which commands are refused.
    pub reserve_bytes: u64,
    /// The scrub's rate, or 0 for no scrub.
    pub scrub_bytes_per_s: u64,
    /// The capacity of the request queue.
    pub queued_requests: usize,
    /// A shell command that switches off the node whose id is its argument.
    pub fence: Option<String>,
    /// The data directories of the other nodes on this host.
    pub peer_directories: BTreeMap<NodeId, PathBuf>,
    /// Checksums of the application's settings that should be the same on all nodes.
    pub checksums: [u32; 3],
    pub monitor: Arc<dyn Monitor>,
}

/// A running node.
#[derive(Debug)]
pub(crate) struct Running<S: StateMachine> {
    pub me: VoterId,
    pub shared: Shared<S>,
    pub requests: mpsc::Sender<Request<S::Outcome>>,
    pub status: watch::Receiver<CoreStatus>,
    /// The nodes that were found to have another history.
    pub forks: watch::Receiver<Vec<NodeId>>,
    pub transport: Arc<Transport>,
    pub fencer: Option<Arc<Fencer>>,
    tasks: Tasks,
    /// The scrub's thread, which ends when this is dropped.
    scrub: Option<ScrubThread>,
    durability: watch::Receiver<Durability>,
    /// The liveness lock, released last.
    _liveness_lock: Option<LivenessLock>,
}

impl<S: StateMachine> Running<S> {
    /// Starts the threads, and the transport and the node on the current runtime. That runtime should have nothing else
    /// to do: tokio has no priorities, so heartbeats would wait behind thousands of clients.
    ///
    /// # Errors
    /// The peer port or the certificates cannot be used, or a thread cannot be started.
    pub(crate) fn start(
        booted: Booted<S>,
        observer: Arc<dyn Observer<S>>,
    ) -> Result<(Self, BroadcastChannels), StartError> {
        let Booted { loaded, clock, deployment, sync_times, lock, watermarks, files } = booted;
        let Deployment { data_dir, monitor, .. } = &deployment;
        let (me, boot) = (loaded.me(), loaded.boot(watermarks.committed, random_u128()));
        let (transport, peer_events) =
            deployment.listen(me, loaded.setup.cluster, boot.run, boot.timing.election_timeout)?;
        peer_addresses::restore_and_track(data_dir, &transport);
        // Read the clock now: a sole voter's wait for other nodes starts once they can reach it, however long startup
        // took.
        let replica = Replica::new(clock.now(), boot);
        let reports = Reports::new(me.node, loaded.setup.level, Arc::clone(&clock));
        let reports = reports.with_setup(HoldFile::open(data_dir), deployment.checksums);
        let (shared, log) = loaded.share(clock, reports, observer);
        let fencer = deployment
            .fence
            .clone()
            .map(|command| Fencer::new(command, shared.setup.fence_timeout_ms));
        let (requests, request_queue) = mpsc::channel(deployment.queued_requests);
        let (status_sender, status) = watch::channel(CoreStatus::of(&replica));
        let (forks_sender, forks) = watch::channel(Vec::new());
        let (fetches, fetched) =
            Fetches::start(shared.store.reader.clone()).map_err(StartError::Thread)?;
        let (writer, durability) = host::spawn_writer(log, Arc::clone(monitor))?;
        let (relay, channels) = BroadcastRelay::new();
        let disk =
            DataDisk::new(data_dir.clone(), deployment.reserve_bytes, shared.history.clone());
        let scrub = ScrubThread::start(&shared.store, &shared.history, &deployment)
            .map_err(StartError::Thread)?;
        let host = ThreadHost {
            writer,
            durability: durability.clone(),
            fetches,
            fetched,
            sync_times,
            space: SpaceMonitor::of(disk.clone(), Arc::clone(monitor)).watch(),
            watermarks: WatermarkWriter::start(files),
            storing_hold: None,
            thread_times_ns: (0, 0),
            transfer_server: TransferServer::start(shared.store.clone(), Arc::clone(&transport))
                .map_err(StartError::Thread)?,
            transport: Arc::clone(&transport),
            peer_events,
            relay,
            requests: request_queue,
            fencing: Fencing::new(deployment.peer_directories.clone(), fencer.clone()),
            leadership: Leadership {
                role: status.borrow().role,
                term: status.borrow().term,
                leader: status.borrow().leader,
            },
            status: status_sender,
            forks: forks_sender,
            reports: Arc::clone(&shared.reports),
            monitor: Arc::clone(monitor),
        };
        let node = Node::new(shared.clone(), replica, watermarks, host);
        let tasks = Tasks::start(node, &shared, disk).map_err(StartError::Thread)?;
        let running = Self {
            me,
            shared,
            requests,
            status,
            forks,
            transport,
            fencer,
            tasks,
            scrub,
            durability,
            _liveness_lock: lock,
        };
        Ok((running, channels))
    }

    /// Waits until the node must restart or has failed. Cancel safe.
    pub(crate) async fn ended(&mut self) -> Ended {
        self.tasks.ended().await
    }

    /// A reader may notice the stopped log before the cause is known. Waits for the cause, so that the final error
    /// names the file and the failure.
    pub(crate) async fn with_reason(&mut self, ended: CoreError) -> CoreError {
        let CoreError::State(StateError::Log(wal::Error::Poisoned)) = ended else { return ended };
        let reason =
            timeout(FAILURE_REASON_TIMEOUT, self.durability.wait_for(Result::is_err)).await;
        if let Some(reason) = reason.ok().and_then(Result::ok).and_then(|it| it.clone().err()) {
            return CoreError::LogFailed(reason);
        }
        // The log has not failed, so the node has closed it because of a failure of its own.
        timeout(FAILURE_REASON_TIMEOUT, self.tasks.other_failure())
            .await
            .ok()
            .flatten()
            .unwrap_or(ended)
    }

    /// Closes the connections and the log, and waits for the threads to exit.
    ///
    /// # Errors
    /// A part of the node has failed.
    pub(crate) async fn close(self) -> Result<(), CoreError> {
        drop(self.scrub);
        self.transport.close(true);
        let closed = timeout(CLOSE_TIMEOUT, self.transport.closed()).await;
        tracing::debug!(told = closed.is_ok(), "transport closed");
        self.shared.history.stop();
        // The send fails only if the node has already exited.
        drop(self.requests.send(Request::Stop).await);
        self.shared.applier.stop();
        let joined = self.tasks.join().await;
        // Handles may outlive the node, but the next start needs the database.
        if S::IS_ON_DISK {
            drop(std::mem::take(&mut self.shared.history.queue().states));
            self.shared.applier.close_database();
        }
        joined
    }
}

/// Transfers leadership, and waits for at most `within` until the cluster no longer needs this node.
pub(crate) async fn hand_over<O>(
    requests: &mpsc::Sender<Request<O>>,
    mut status: watch::Receiver<CoreStatus>,
    within: Duration,
) {
    let left = async {
        if requests.send(Request::Leave).await.is_ok() {
            // An error means that the node has exited, so it is no longer the leader.
            drop(status.wait_for(|status| status.may_shut_down).await);
        }
    };
    if timeout(within, left).await.is_err() {
        tracing::warn!("leadership transfer timed out");
    }
}

impl Deployment {
    fn listen(
        &self,
        me: VoterId,
        cluster: u128,
        epoch: u64,
        election_timeout: Micros,
    ) -> Result<(Arc<Transport>, mpsc::Receiver<quic::Event>), StartError> {
        let (events, peer_events) = mpsc::channel(quic::EVENTS_MAX);
        let options = quic::Options {
            me,
            cluster,
            listen: self.listen,
            tls: self.tls.clone(),
            epoch,
            events,
            queues: QUEUES,
        };
        // A lost link starts an election, so it must not come before the election timeout. But the margin between
        // fencing turns assumes the default.
        let idle = if self.fence.is_some() { Micros(0) } else { election_timeout };
        Ok((Arc::new(Transport::start_with_idle_timeout(options, idle)?), peer_events))
    }

    /// Connects to these peers without taking part in the cluster. They may all have been removed, so it also accepts
    /// the current members on the peer port.
    ///
    /// # Errors
    /// The peer port or the certificates cannot be used.
    pub fn dial(
        &self,
        node: NodeId,
        cluster: u128,
        peers: Vec<(NodeId, String)>,
    ) -> Result<(Arc<Transport>, mpsc::Receiver<quic::Event>), StartError> {
        let me = VoterId { node, store: election::StoreId(random_u128()) };
        // Epoch 0 is lower than any log's epoch, so the node's later connections replace these.
        let (transport, peer_events) = self.listen(me, cluster, 0, Micros(0))?;
        transport.set_peers(peers);
        Ok((transport, peer_events))
    }
}

/// Waits for the peer port before it is bound. This process's last socket stays open until the last task that holds it
/// ends, and a child process that any thread is spawning holds a copy of it until its `exec`.
pub async fn wait_until_free(listen: SocketAddr) {
    let deadline = Instant::now() + PORT_WAIT_MAX;
    let is_in_use = |error: std::io::Error| error.kind() == std::io::ErrorKind::AddrInUse;
    while UdpSocket::bind(listen).is_err_and(is_in_use) && Instant::now() < deadline {
        sleep(PORT_POLL_INTERVAL).await;
    }
}

/// Returns a random number for an id or a secret.
///
/// # Panics
/// The OS random number generator fails.
pub fn random_u128() -> u128 {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).expect("ids and secrets require the OS random number generator");
    u128::from_le_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waits_until_the_port_is_released() {
        let held = UdpSocket::bind("127.0.0.1:0").unwrap();
        let listen = held.local_addr().unwrap();
        let waiting = tokio::spawn(wait_until_free(listen));
        sleep(5 * PORT_POLL_INTERVAL).await;
        assert!(!waiting.is_finished());
        drop(held);
        waiting.await.unwrap();
        UdpSocket::bind(listen).unwrap();
    }
}
