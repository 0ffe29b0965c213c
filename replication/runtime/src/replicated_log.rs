//! The public interface: one node of a replicated log.

mod error;
mod identity;
mod options;
mod subscription;
mod supervisor;

use std::{fmt, sync::Arc, time::Duration};

use election::NodeId;
use replication::{Change, Member, ProposeError, Role};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::spawn_blocking,
    time::Instant,
};

pub use self::{
    error::{Error, ErrorKind, ReadError},
    identity::{create_cluster, create_node, member},
    options::{LEVEL_MIN, Options},
    subscription::{Command, Subscription},
    supervisor::Stopped,
};
use crate::{
    CheckpointFailure, Observer, Pace, ProposeFailure, StateGuard, StateMachine, Submitted,
    addresses::differences,
    boot::Shared,
    node::Request,
    peers::CoreStatus,
    threads::membership::{ChangeError, Membership},
};

/// One node of a replicated log. Clones are handles to the same node, which stops when the last one is dropped.
///
/// The node has its own threads. Its methods need a tokio runtime with timers.
#[derive(Clone)]
pub struct ReplicatedLog<S: StateMachine> {
    shared: Shared<S>,
    requests: mpsc::Sender<Request<S::Outcome>>,
    status: watch::Receiver<CoreStatus>,
    forks: watch::Receiver<Vec<NodeId>>,
    /// Receives the time that the node has for transferring leadership before it closes.
    close: mpsc::Sender<Duration>,
    stopped: watch::Receiver<Option<Stopped>>,
}

/// The entries that a read must include.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Consistency {
    /// Every command that was acknowledged on any node before the read began. This costs a round trip to a quorum, and
    /// no write.
    Linearizable,
    /// The entries up to this index, such as that of the caller's last command. The read waits for them.
    AtLeast(u64),
    /// Whatever this node has applied. This works without a quorum.
    Stale,
}

/// The cluster as one node sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Status {
    /// This node.
    pub node: NodeId,
    /// Its role.
    pub role: Role,
    /// The newest term that it knows.
    pub term: u64,
    /// The leader, if it knows one.
    pub leader: Option<NodeId>,
    /// The index up to which it knows that the log is committed.
    pub commit: u64,
    /// The index up to which it has applied the log.
    pub applied: u64,
    /// The feature level that every member supports.
    pub level: u16,
    /// The members that vote.
    pub voters: Vec<NodeId>,
    /// The members that are catching up, and will vote when they have.
    pub learners: Vec<NodeId>,
    /// Whether there is a leader with a responsive quorum.
    pub is_available: bool,
    /// The largest sets of voters whose simultaneous failure is tolerated now.
    pub survives: Vec<Vec<NodeId>>,
    /// While the cluster is down: the smallest sets of nodes that restore it when they are started.
    pub needs: Vec<Vec<NodeId>>,
    /// The nodes that this one has found, since it was opened, to have committed another history. Nothing is exchanged
    /// with them, and both sides may be accepting commands.
    pub forks: Vec<NodeId>,
    /// The members whose address in [`Options::seeds`] is not the stored one.
    pub moved: Vec<NodeId>,
    /// Set while this node's checkpoints fail their check, so that it does not compact its log.
    pub checkpoint_failure: Option<CheckpointFailure>,
}

impl<S: StateMachine> ReplicatedLog<S> {
    /// Recovers the node's data and starts the node. `initial` is the state before the first command, and must be the
    /// same on all nodes. If the node has lost its checkpoints, this waits until a peer has replaced them.
    ///
    /// # Errors
    /// The options, the directory or the address cannot be used.
    pub async fn open(options: Options, initial: S) -> Result<Self, Error> {
        Self::open_with_observer(options, initial, Arc::new(())).await
    }

    /// Like [`open`](Self::open), with an observer that receives every applied entry.
    ///
    /// # Errors
    /// See [`open`](Self::open).
    pub async fn open_with_observer(
        options: Options,
        initial: S,
        observer: Arc<dyn Observer<S>>,
    ) -> Result<Self, Error> {
        supervisor::start(options, initial, observer).await
    }

    /// Commits a command and applies it on this node. Any node accepts commands, and forwards them to the leader.
    ///
    /// # Errors
    /// This is one attempt. After [`ProposeFailure::Unknown`], and if the future is dropped, the command may still take
    /// effect.
    pub async fn propose(
        &self,
        command: Vec<u8>,
        pace: Pace,
    ) -> Result<Submitted<S::Outcome>, ProposeFailure> {
        let (responder, mut response) = oneshot::channel();
        let sent =
            self.requests.send(Request::Propose { body: command.into(), responder, pace }).await;
        sent.map_err(|_stopped| ProposeFailure::NotAccepted(ProposeError::Draining))?;
        // A stopping node drops every responder, except that of a request which entered the queue while it closed.
        if self.requests.is_closed() {
            return response.try_recv().unwrap_or(Err(ProposeFailure::Unknown));
        }
        response.await.unwrap_or(Err(ProposeFailure::Unknown))
    }

    /// Returns this node's state once it is recent enough.
    ///
    /// # Errors
    /// [`ReadError::NoLeader`] for a linearizable read, or [`ReadError::Stopped`].
    pub async fn read(&self, consistency: Consistency) -> Result<StateGuard<'_, S>, ReadError> {
        let index = match consistency {
            Consistency::Linearizable => {
                let (responder, response) = oneshot::channel();
                drop(self.requests.send(Request::Read { responder, pace: Pace::Now }).await);
                response.await.map_err(|_stopped| ReadError::Stopped)?.ok_or(ReadError::NoLeader)?
            }
            Consistency::AtLeast(index) => index,
            Consistency::Stale => 0,
        };
        self.wait_until_applied(index).await?;
        Ok(self.shared.applier.state())
    }

    /// Follows the applied commands after this index, for as long as the log still has them.
    #[must_use]
    pub fn subscribe(&self, after: u64) -> Subscription<S> {
        Subscription::new(self.clone(), after)
    }

    /// Reads the commands at these indexes, in ascending order. Only a [live](StateMachine::live) command is certain to
    /// be there; the others are left out once they are erased.
    ///
    /// # Errors
    /// [`ReadError::Damaged`] until a peer has repaired the entry, or [`ReadError::Stopped`].
    pub async fn entries(&self, mut indexes: Vec<u64>) -> Result<Vec<Command>, ReadError> {
        let Shared { applier, store, history, .. } = self.shared.clone();
        // Later entries may not be committed.
        let applied = applier.applied();
        indexes.retain(|index| (1..=applied).contains(index));
        let read = spawn_blocking(move || history.read_live(&store, indexes)).await;
        let live = read.map_err(|_cancelled| ReadError::Stopped)??;
        match live.damaged {
            Some((_, error)) => Err(error.into()),
            None => Ok(live.entries.iter().filter_map(Command::of).collect()),
        }
    }

    /// Changes the members, the leader or a setting, and returns an index at which the change is in effect. Changes are
    /// idempotent, so this retries for up to `within`.
    ///
    /// # Errors
    /// The change is not allowed, or was not confirmed in time.
    pub async fn change(&self, change: Change, within: Duration) -> Result<u64, ChangeError> {
        self.membership().change(change, Instant::now() + within).await
    }

    /// Stores the new `HOST:PORT` of a member that has moved, and returns an index at which that is in effect.
    ///
    /// # Errors
    /// As [`change`](Self::change). The reason is [`ProposeError::Unsupported`] if the address is invalid, or a member
    /// runs a version of this library before 0.6.
    pub async fn set_address(
        &self,
        node: NodeId,
        address: &str,
        within: Duration,
    ) -> Result<u64, ChangeError> {
        identity::port(address).ok_or(ChangeError::Refused(ProposeError::Unsupported))?;
        self.change(Change::set_address(node, address, ""), within).await
    }

    /// Keeps a node from leading until it restarts, or with `undo` allows it again.
    ///
    /// # Errors
    /// The node is not a member, or has not confirmed it in time.
    pub async fn drain(
        &self,
        node: NodeId,
        undo: bool,
        within: Duration,
    ) -> Result<(), ChangeError> {
        self.membership().drain(node, undo, Instant::now() + within).await
    }

    /// Asks for a checkpoint now, without waiting for it. Only the leader acts on this. Checkpoints are automatic, so
    /// this is mainly for tests.
    pub async fn checkpoint(&self) {
        drop(self.requests.send(Request::Checkpoint).await);
    }

    /// Returns the cluster's status as far as this node knows.
    #[must_use]
    pub fn status(&self) -> Status {
        let core = self.status.borrow().clone();
        let health = self.shared.reports.health(&core);
        let ids = |members: &[Member]| members.iter().map(|member| member.node).collect();
        let sets = |sets: Vec<Vec<u64>>| {
            sets.into_iter().map(|set| set.into_iter().map(NodeId).collect()).collect()
        };
        Status {
            node: self.shared.setup.node,
            role: core.role,
            term: core.term.0,
            leader: core.leader,
            commit: core.commit.0,
            applied: self.shared.applier.applied(),
            level: core.level,
            voters: ids(&core.config.voters),
            learners: ids(&core.config.learners),
            is_available: health.serves,
            survives: sets(health.survives),
            needs: sets(health.needs),
            forks: self.forks.borrow().clone(),
            moved: differences(&self.shared.setup.addresses, &core.config)
                .iter()
                .map(|it| it.node)
                .collect(),
            checkpoint_failure: self.shared.history.check_report().failure,
        }
    }

    /// Transfers leadership for at most `within`, so that the cluster does not wait for an election, and then closes
    /// the node.
    pub async fn leave(&self, within: Duration) -> Stopped {
        // The queue is full or closed if the node is already closing.
        let _is_closing = self.close.try_send(within);
        self.stopped().await
    }

    /// Closes the node at once. Its directory and its port are free when this returns.
    pub async fn close(&self) -> Stopped {
        self.leave(Duration::ZERO).await
    }

    /// Waits until the node has stopped, and returns the reason. After [`Stopped::Transferred`], open it again.
    pub async fn stopped(&self) -> Stopped {
        let mut stopped = self.stopped.clone();
        let reason = stopped.wait_for(Option::is_some).await;
        reason.ok().and_then(|reason| reason.clone()).unwrap_or(Stopped::Closed)
    }

    async fn wait_until_applied(&self, index: u64) -> Result<(), ReadError> {
        let mut applied = self.shared.applier.applied_watch();
        tokio::select! {
            biased;
            _ = self.stopped() => Err(ReadError::Stopped),
            _ = async { applied.wait_for(|applied| *applied >= index).await.is_ok() } => Ok(()),
        }
    }

    fn membership(&self) -> Membership<'_, S::Outcome> {
        Membership { requests: &self.requests, status: &self.status, reports: &self.shared.reports }
    }
}

impl<S: StateMachine> fmt::Debug for ReplicatedLog<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReplicatedLog")
            .field("node", &self.shared.setup.node)
            .finish_non_exhaustive()
    }
}
