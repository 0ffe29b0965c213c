//! Proofs that another node is off: by the lock of its data directory on this machine, or by a command that
//! switches it off.
//!
//! What always holds: a lock proves something only if it was seen taken while the node was linked, by the process
//! on that very disk; and when nobody wants a proof any more, its lock is let go.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    process::Stdio,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use election::{NodeId, VoterId};
use futures_util::FutureExt as _;
use replication::{Input, Proof};
use tokio::{process::Command, sync::mpsc, task::JoinHandle, time::timeout};

use crate::{alive::Watched, config::Config};

/// How often a lock is tried: it comes free some milliseconds after its process was killed.
const TRY_EVERY: Duration = Duration::from_millis(10);
/// A command that has not answered after this time has proved nothing, and is ended.
const COMMAND_MAX: Duration = Duration::from_secs(60);
/// Answers that wait for the driver: one question is open at a time.
const ANSWERS_MAX: usize = 1;

/// What this node can prove, and which proof it is asked for.
#[derive(Debug)]
pub(crate) struct Proofs {
    /// Data directories of nodes on this machine.
    directories: BTreeMap<NodeId, PathBuf>,
    command: Option<String>,
    watched: BTreeMap<NodeId, Arc<Watched>>,
    /// The nodes that were linked once.
    met: BTreeSet<NodeId>,
    asked: Option<Asked>,
    answers: mpsc::Sender<Input>,
    answered: mpsc::Receiver<Input>,
}

#[derive(Debug)]
struct Asked {
    task: JoinHandle<()>,
    held: Option<Arc<Held>>,
}

/// A lock that is tried and held for as long as it is wanted.
#[derive(Debug)]
struct Held {
    lock: Arc<Watched>,
    is_wanted: Mutex<bool>,
}

impl Proofs {
    pub(crate) fn new(config: &Config) -> Self {
        let nodes = config.cluster.nodes.iter().filter(|node| node.id != config.node.id);
        let (answers, answered) = mpsc::channel(ANSWERS_MAX);
        Self {
            directories: nodes.filter_map(|node| Some((node.id, node.data_dir.clone()?))).collect(),
            command: config.cluster.fence.clone(),
            watched: BTreeMap::new(),
            met: BTreeSet::new(),
            asked: None,
            answers,
            answered,
        }
    }

    /// The next answer to a question.
    pub(super) async fn answer(&mut self) -> Option<Input> {
        self.answered.recv().await
    }

    /// A node is linked, so it runs: look whether its lock is taken. Says what can be proved by now.
    pub(super) fn meet(&mut self, peer: VoterId) -> Input {
        self.met.insert(peer.node);
        if let Some(directory) = self.directories.get(&peer.node) {
            match Watched::open(directory, peer.store) {
                Ok(Some(watched)) => {
                    self.watched.insert(peer.node, Arc::new(watched));
                }
                Ok(None) => {
                    self.watched.remove(&peer.node);
                    tracing::warn!(
                        node = %peer.node, directory = %directory.display(),
                        "this is not the data directory that the node runs on: see data_dir in [[cluster.nodes]]"
                    );
                }
                Err(error) => {
                    self.watched.remove(&peer.node);
                    tracing::warn!(node = %peer.node, directory = %directory.display(), %error,
                        "whether this node is off cannot be seen by its data directory");
                }
            }
        }
        let proof = |node: &NodeId| {
            let by_command = self.command.as_ref().map(|_| Proof::Command);
            let by = self.watched.get(node).map(|_| Proof::Lock).or(by_command);
            by.map(|by| (*node, by))
        };
        Input::Proves(self.met.iter().filter_map(proof).collect())
    }

    /// Find out whether this node is off, and keep it off; none: let go.
    pub(super) fn ask(&mut self, node: Option<NodeId>) {
        if let Some(Asked { task, held }) = self.asked.take() {
            task.abort();
            held.inspect(|held| held.let_go());
        }
        // An answer to an older question may wait in the channel, so this question gets a new one.
        (self.answers, self.answered) = mpsc::channel(ANSWERS_MAX);
        let Some(node) = node else { return };
        let answers = self.answers.clone();
        self.asked = match (self.watched.get(&node), &self.command) {
            (Some(lock), _) => {
                let held = Arc::new(Held { lock: Arc::clone(lock), is_wanted: Mutex::new(true) });
                let task = tokio::spawn(Arc::clone(&held).watch(node, answers).boxed());
                Some(Asked { task, held: Some(held) })
            }
            (None, Some(command)) => {
                let task = tokio::spawn(switch_off(command.clone(), node, answers).boxed());
                Some(Asked { task, held: None })
            }
            (None, None) => None,
        };
    }
}

impl Held {
    async fn watch(self: Arc<Self>, node: NodeId, answers: mpsc::Sender<Input>) {
        while !self.is_off() {
            tokio::time::sleep(TRY_EVERY).await;
        }
        tracing::info!(%node, "the other node is off: its lock is held here");
        drop(answers.send(Input::Off(node)).await);
    }

    fn is_off(&self) -> bool {
        let is_wanted = self.is_wanted.lock().unwrap_or_else(PoisonError::into_inner);
        // An error is no proof.
        *is_wanted && self.lock.take().unwrap_or(false)
    }

    fn let_go(&self) {
        *self.is_wanted.lock().unwrap_or_else(PoisonError::into_inner) = false;
        if let Err(error) = self.lock.let_go() {
            tracing::warn!(%error, "a lock could not be let go: the other node starts when this one ends");
        }
    }
}

/// Exit code 0 is the proof.
async fn switch_off(command: String, node: NodeId, answers: mpsc::Sender<Input>) {
    tracing::warn!(%node, command, "the other node is silent: having it switched off");
    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(format!("{command} \"$1\"")).arg("sh").arg(node.to_string());
    shell.stdin(Stdio::null()).kill_on_drop(true);
    let is_off = match timeout(COMMAND_MAX, shell.status()).await {
        Ok(Ok(status)) if status.success() => true,
        Ok(Ok(status)) => {
            tracing::error!(%node, %status, "cluster.fence did not switch the other node off");
            false
        }
        Ok(Err(error)) => {
            tracing::error!(%node, %error, "cluster.fence cannot be run");
            false
        }
        Err(_late) => {
            tracing::error!(%node, seconds = COMMAND_MAX.as_secs(), "cluster.fence did not answer");
            false
        }
    };
    let answer = if is_off { Input::Off(node) } else { Input::Unproven(node) };
    drop(answers.send(answer).await);
}
