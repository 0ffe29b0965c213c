//! The public interface: one node of a replicated log.

mod backup;
mod error;
mod identity;
mod internals;
mod membership;
mod metrics;
mod opening;
mod options;
mod propose;
mod read;
mod restore;
mod sharing_level;
mod status;
mod stored_commands;
mod subscription;
mod supervisor;

use std::{
    fmt,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

pub(crate) use self::{backup::open_stopped, supervisor::LEAVE_TIMEOUT};
pub use self::{
    backup::{BackupInfo, backup_directory, backup_directory_lossy, backup_directory_without},
    error::{Error, ErrorKind, ReadError},
    identity::{create_cluster, create_node, member, renew_node},
    internals::Internals,
    membership::ChangeError,
    metrics::Metrics,
    opening::{Launch, Opening},
    options::{LEVEL_MIN, Options},
    propose::{BATCH_BYTES_MAX, BATCH_COMMANDS_MAX, COMMAND_BYTES_MAX, Proposal},
    read::Consistency,
    restore::{restore_cluster, restore_cluster_lossy},
    status::{MemberStatus, Status},
    subscription::{Command, Subscription},
    supervisor::Stopped,
};
use self::{identity::Identity, metrics::Counters, supervisor::Ending};
use crate::{Observer, StateMachine, clock::Clock, node::Request};

/// The pause before a refused request is repeated, or a status is read again.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// The least time that an attempt gets, because its outcome is unknown if that runs out.
const ATTEMPT_TIME_MIN: Duration = Duration::from_millis(100);
/// Longer waits are shortened to about a century, so that the deadline does not overflow.
const WAIT_MAX: Duration = Duration::from_hours(1 << 20);

/// One node of a replicated log. Clones are handles to the same node, which stops when the last one is dropped.
///
/// The node has its own threads. Its methods need a tokio runtime with timers.
#[derive(Clone)]
pub struct ReplicatedLog<S: StateMachine> {
    inner: Arc<Internals<S>>,
    /// `None` for the Holdfast server, which has its own identity and metrics.
    directory: Option<Arc<Directory>>,
    /// Receives the time that the node has for transferring leadership before it closes.
    close: mpsc::Sender<Duration>,
    ending: watch::Receiver<Ending>,
}

/// The state of a node that was opened with [`Options`].
struct Directory {
    path: PathBuf,
    restored_level: u16,
    /// The end of the certificate in use, in seconds since 1970, or 0 if it is unknown.
    certificate_expires_s: AtomicU64,
    counters: Arc<Counters>,
}

impl<S: StateMachine> ReplicatedLog<S> {
    /// Recovers the node's data and starts the node. `initial` is the state before the first command, and must be the
    /// same on all nodes. If the node has lost its checkpoints, this waits until a peer has replaced them.
    ///
    /// When this returns, the node has applied the commands that it had stored as committed, unless one is damaged.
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
        let counters = Arc::<Counters>::default();
        let (setup, deployment, identity) =
            options.resolve(Arc::clone(&counters), S::IS_ON_DISK)?;
        let path = deployment.data_dir.clone();
        if !identity::has_log(&path)? {
            // The first data of a node, from a backup or a peer, can be at any level.
            sharing_level::record::<S>(&path, setup.level).map_err(Error::of)?;
        }
        let directory = Directory {
            path: path.clone(),
            restored_level: setup.restored_level,
            certificate_expires_s: identity.credentials.expires_s.into(),
            counters,
        };
        let launch = Launch {
            setup,
            deployment,
            initial,
            clock: Arc::new(Clock::start()),
            prepare: Box::new(move |disk, archive| {
                identity::record_log(&path)?;
                restore::import::<S>(&path, &identity, disk, archive)
            }),
            fork_advice: "It does not start while this file exists.".to_owned(),
            closes_itself: true,
        };
        let (log, _broadcasts) = Opening::begin(launch).await?.start(|_| observer).await?;
        log.replay().await;
        Ok(Self { directory: Some(Arc::new(directory)), ..log })
    }

    /// Uses the certificate from [`renew_node`] for all new connections. Opening the node does that too.
    ///
    /// # Errors
    /// The certificate cannot be read, or is not this node's. The old one then stays in use, but the node does not
    /// open again until the file is replaced or deleted.
    pub fn reload_identity(&self) -> Result<(), Error> {
        let (Some(directory), Some(transport)) = (&self.directory, self.inner.transport.upgrade())
        else {
            return Err(Error::stopped("open it again"));
        };
        let renewed = directory.path.join(identity::CERTIFICATE_FILE);
        if !renewed.exists() {
            return Err(Error::invalid(format!(
                "{} does not exist: move the file from `renew_node` there",
                renewed.display()
            )));
        }
        let identity = Identity::read(&directory.path)?;
        transport.set_tls(&identity.tls()).map_err(Error::of)?;
        directory.certificate_expires_s.store(identity.credentials.expires_s, Ordering::Relaxed);
        Ok(())
    }

    /// Asks for a checkpoint now, without waiting for it. Only the leader acts on this. Checkpoints are automatic, so
    /// this is mainly for tests.
    pub async fn checkpoint(&self) {
        drop(self.inner.requests.send(Request::Checkpoint).await);
    }

    /// Transfers leadership for at most `within`, so that the cluster does not wait for an election, and then closes
    /// the node.
    pub async fn leave(&self, within: Duration) -> Stopped {
        self.begin_to_leave(within);
        self.stopped().await
    }

    pub(crate) fn begin_to_leave(&self, within: Duration) {
        // The queue is full or closed if the node is already closing.
        let _is_closing = self.close.try_send(within);
    }

    /// Closes the node at once. Its directory and its port are free when this returns.
    ///
    /// Drop every [`StateGuard`](crate::StateGuard) first, because the node may wait for them.
    pub async fn close(&self) -> Stopped {
        self.leave(Duration::ZERO).await
    }

    /// Waits until the node has stopped, and returns the reason. After [`Stopped::Transferred`], open it again.
    pub async fn stopped(&self) -> Stopped {
        self.reason_when(|ending| ending.is_released).await
    }

    async fn reason_when(&self, condition: fn(&Ending) -> bool) -> Stopped {
        let mut ending = self.ending.clone();
        let ending = ending.wait_for(condition).await;
        ending.ok().and_then(|ending| ending.reason.clone()).unwrap_or(Stopped::Closed)
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.inner.requests.is_closed() || self.ending.borrow().reason.is_some()
    }

    fn restored_level(&self) -> u16 {
        self.directory.as_ref().map_or(0, |directory| directory.restored_level)
    }
}

/// The end of a call that retries for `within`, and makes at least one attempt.
pub(crate) fn deadline(within: Duration) -> Instant {
    Instant::now() + within.clamp(ATTEMPT_TIME_MIN, WAIT_MAX)
}

pub(crate) fn has_time_to_retry(deadline: Instant) -> bool {
    Instant::now() + RETRY_PAUSE + ATTEMPT_TIME_MIN < deadline
}

impl<S: StateMachine> fmt::Debug for ReplicatedLog<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReplicatedLog").field("node", &self.inner.me).finish_non_exhaustive()
    }
}
