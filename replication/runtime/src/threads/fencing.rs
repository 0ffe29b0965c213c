//! Fencing: proves that another node is down, by taking the lock of its data directory on this host or by running
//! the fence command.
//!
//! Invariants:
//! - a lock is proof only if it was seen held, by the process that uses that store, while the node was connected;
//! - the lock is released as soon as the proof is no longer needed.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use election::{Micros, NodeId, VoterId};
use futures_util::FutureExt as _;
use replication::{FenceMethod, Input};
use tokio::{sync::mpsc, task::JoinHandle};

use super::fence_command::Fencer;
use crate::{config::Config, datadir::liveness_lock::PeerLock, peers::failover::FailoverReport};

/// Lock polling interval. A lock is freed a few milliseconds after its process is killed.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Result channel capacity. Only one request is pending at a time.
const RESULTS_MAX: usize = 1;

/// The available fencing methods and the pending fence request.
#[derive(Debug)]
pub struct Fencing {
    /// Data directories of nodes on this machine.
    directories: BTreeMap<NodeId, PathBuf>,
    fencer: Option<Arc<Fencer>>,
    heartbeat_ms: u64,
    /// The fence timeout that the core was last given for each peer.
    timeouts_ms: BTreeMap<NodeId, u64>,
    peer_locks: BTreeMap<NodeId, Arc<PeerLock>>,
    /// Nodes that have been connected at least once.
    seen_peers: BTreeSet<NodeId>,
    pending: Option<FenceRequest>,
    result_sender: mpsc::Sender<Input>,
    result_receiver: mpsc::Receiver<Input>,
}

#[derive(Debug)]
struct FenceRequest {
    task: JoinHandle<()>,
    held: Option<Arc<HeldLock>>,
}

impl Drop for FenceRequest {
    /// Cancels the task, which kills a running fence command.
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// A peer's lock, polled and then held for as long as the proof is needed.
#[derive(Debug)]
struct HeldLock {
    lock: Arc<PeerLock>,
    is_needed: Mutex<bool>,
}

impl Fencing {
    /// Sets up the fencing methods that the configuration allows.
    pub fn new(config: &Config, fencer: Option<Arc<Fencer>>) -> Self {
        let nodes = config.cluster.nodes.iter().filter(|node| node.id != config.node.id);
        let (result_sender, result_receiver) = mpsc::channel(RESULTS_MAX);
        Self {
            directories: nodes.filter_map(|node| Some((node.id, node.data_dir.clone()?))).collect(),
            fencer,
            heartbeat_ms: config.timing.heartbeat_ms,
            timeouts_ms: BTreeMap::new(),
            peer_locks: BTreeMap::new(),
            seen_peers: BTreeSet::new(),
            pending: None,
            result_sender,
            result_receiver,
        }
    }

    /// Waits for the next fencing result.
    pub(super) async fn next_result(&mut self) -> Option<Input> {
        self.result_receiver.recv().await
    }

    /// Checks that a newly connected peer holds its lock. Returns the fencing methods now available.
    pub(super) fn on_connected(&mut self, peer: VoterId) -> Input {
        self.seen_peers.insert(peer.node);
        if let Some(directory) = self.directories.get(&peer.node) {
            match PeerLock::open(directory, peer.store) {
                Ok(Some(lock)) => {
                    self.peer_locks.insert(peer.node, Arc::new(lock));
                }
                Ok(None) => {
                    self.peer_locks.remove(&peer.node);
                    tracing::warn!(
                        node = %peer.node, directory = %directory.display(),
                        "this is not the data directory that the node runs on: see data_dir in [[cluster.nodes]]"
                    );
                }
                Err(error) => {
                    self.peer_locks.remove(&peer.node);
                    tracing::warn!(node = %peer.node, directory = %directory.display(), %error,
                        "cannot use this node's data directory to detect whether it is down");
                }
            }
        }
        let proof = |node: &NodeId| {
            let by_command = self.fencer.as_ref().map(|_| FenceMethod::Command);
            let by = self.peer_locks.get(node).map(|_| FenceMethod::Lock).or(by_command);
            by.map(|by| (*node, by))
        };
        Input::FenceMethods(self.seen_peers.iter().filter_map(proof).collect())
    }

    /// Takes the fence timeout from a peer's report. Returns an input for the core if the pair's timeout changed.
    pub(super) fn peer_timeout(&mut self, peer: NodeId, reported_ms: Option<u64>) -> Option<Input> {
        let own_ms = self.fencer.as_ref()?.timeout_ms()?;
        let timeout_ms = own_ms.max(reported_ms.unwrap_or(0));
        let has_changed = self.timeouts_ms.insert(peer, timeout_ms) != Some(timeout_ms);
        let timeout = Micros(timeout_ms.saturating_mul(1_000));
        has_changed.then_some(Input::FenceTimeout { peer, timeout })
    }

    /// This node's failover settings and fence results, for its peers.
    pub(super) fn report(&self) -> FailoverReport {
        FailoverReport {
            heartbeat_ms: self.heartbeat_ms,
            fence: self.fencer.as_ref().map(|fencer| fencer.status()),
            locks: self.peer_locks.keys().map(|node| node.0).collect(),
            clock_gap: None,
        }
    }

    /// Starts fencing `node` and keeps it fenced. `None` cancels the request and releases the lock.
    pub(super) fn request(&mut self, node: Option<NodeId>) {
        if let Some(held) = self.pending.take().and_then(|mut pending| pending.held.take()) {
            held.release();
        }
        // Use a new channel, because the old one may hold the result of an earlier request.
        (self.result_sender, self.result_receiver) = mpsc::channel(RESULTS_MAX);
        let Some(node) = node else { return };
        let result_sender = self.result_sender.clone();
        self.pending = match (self.peer_locks.get(&node), &self.fencer) {
            (Some(lock), _) => {
                let held =
                    Arc::new(HeldLock { lock: Arc::clone(lock), is_needed: Mutex::new(true) });
                let task = tokio::spawn(Arc::clone(&held).watch(node, result_sender).boxed());
                Some(FenceRequest { task, held: Some(held) })
            }
            (None, Some(fencer)) => {
                let task = tokio::spawn(
                    run_fence_command(Arc::clone(fencer), node, result_sender).boxed(),
                );
                Some(FenceRequest { task, held: None })
            }
            (None, None) => None,
        };
    }
}

impl HeldLock {
    async fn watch(self: Arc<Self>, node: NodeId, result_sender: mpsc::Sender<Input>) {
        while !self.try_acquire() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        tracing::info!(%node, "the other node is down: this node holds its lock");
        drop(result_sender.send(Input::Fenced(node)).await);
    }

    fn try_acquire(&self) -> bool {
        let is_needed = self.is_needed.lock().unwrap_or_else(PoisonError::into_inner);
        // An error is no proof.
        *is_needed && self.lock.try_acquire().unwrap_or(false)
    }

    fn release(&self) {
        *self.is_needed.lock().unwrap_or_else(PoisonError::into_inner) = false;
        if let Err(error) = self.lock.release() {
            tracing::warn!(%error, "cannot release the other node's lock; that node cannot start until this one exits");
        }
    }
}

/// Runs the fence command. Exit code 0 proves that the node is down.
async fn run_fence_command(fencer: Arc<Fencer>, node: NodeId, result_sender: mpsc::Sender<Input>) {
    let result =
        if fencer.fence(node).await { Input::Fenced(node) } else { Input::FenceFailed(node) };
    drop(result_sender.send(result).await);
}
