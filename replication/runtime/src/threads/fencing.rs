//! Fencing: proves that another node is down, by taking the lock of its data directory on this host or by running
//! the fence command.
//!
//! Invariants:
//! - a lock is proof only if it was seen held, by the process that uses that store, while the node was connected;
//! - the lock is released as soon as the proof is no longer needed.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use election::{NodeId, VoterId};
use replication::{FenceMethod, Input};
use tokio::{sync::mpsc, task::JoinHandle};

use super::fence_command::Fencer;
use crate::{datadir::liveness_lock::PeerLock, peers::failover::FailoverReport};

/// Lock polling interval. A lock is freed a few milliseconds after its process is killed.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Result channel capacity. Only one request is pending at a time.
const RESULTS_MAX: usize = 1;

/// The available fencing methods and the pending fence request.
#[derive(Debug)]
pub(super) struct Fencing {
    /// Data directories of nodes on this machine.
    directories: BTreeMap<NodeId, PathBuf>,
    fencer: Option<Arc<Fencer>>,
    peer_locks: BTreeMap<NodeId, Arc<PeerLock>>,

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
    pub(super) fn new(directories: BTreeMap<NodeId, PathBuf>, fencer: Option<Arc<Fencer>>) -> Self {
        let (result_sender, result_receiver) = mpsc::channel(RESULTS_MAX);
        Self {
            directories,
            fencer,

            peer_locks: BTreeMap::new(),

            pending: None,
            result_sender,
            result_receiver,
        }
    }

    /// Waits for the next fencing result.
    pub(super) async fn next_result(&mut self) -> Option<Input> {
        self.result_receiver.recv().await
    }

    /// Checks that a newly connected peer holds its lock.
    pub(super) fn find_lock(&mut self, peer: VoterId) {
        if let Some(directory) = self.directories.get(&peer.node) {
            match PeerLock::open(directory, peer.store) {
                Ok(Some(lock)) => {
                    self.peer_locks.insert(peer.node, Arc::new(lock));
                }
                Ok(None) => {
                    self.peer_locks.remove(&peer.node);
                    tracing::warn!(
                        node = %peer.node, directory = %directory.display(),
                        "this is not the data directory that the node runs on: correct its data_dir in the configuration"
                    );
                }
                Err(error) => {
                    self.peer_locks.remove(&peer.node);
                    tracing::warn!(node = %peer.node, directory = %directory.display(), %error,
                        "cannot use this node's data directory to detect whether it is down");
                }
            }
        }
    }

    pub(super) fn method(&self, peer: NodeId) -> Option<FenceMethod> {
        let by_command = self.fencer.as_ref().map(|_| FenceMethod::Command);
        self.peer_locks.get(&peer).map(|_| FenceMethod::Lock).or(by_command)
    }

    /// This node's locks and fence results, for its peers.
    pub(super) fn report(&self) -> FailoverReport {
        FailoverReport {
            fence: self.fencer.as_ref().map(|fencer| fencer.status()),
            locks: self.peer_locks.keys().map(|node| node.0).collect(),
            ..FailoverReport::default()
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
                let task = tokio::spawn(Arc::clone(&held).watch(node, result_sender));
                Some(FenceRequest { task, held: Some(held) })
            }
            (None, Some(fencer)) => {
                let task = tokio::spawn(run_fence_command(Arc::clone(fencer), node, result_sender));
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
