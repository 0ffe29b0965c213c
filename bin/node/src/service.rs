//! What people and operators may do, whatever protocol they speak.
//!
//! ```text
//! gateway ──Call──► register, log in, send, read, follow, change the cluster … ──► driver, fold, history
//!         ◄─Refusal─
//! ```
//!
//! What always holds:
//! - a gateway only translates: it sees no state of the chat, and makes no command;
//! - any node answers any call the same way;
//! - a write is answered after it is committed and folded here; a read is linearizable unless asked
//!   otherwise;
//! - a password or a token leaves this room only as a hash;
//! - what clients may take of a node is bounded once, for all gateways.

mod account;
mod age;
mod backup;
pub(crate) mod budget;
mod call;
mod change;
mod channel;
mod face;
mod failover;
mod file;
pub(crate) mod follow;
mod gateway;
mod mention;
mod message;
mod pace;
mod password;
mod past;
mod read;
mod refusal;
mod retention;
mod search;
mod session;
mod setting;
pub(crate) mod shares;
mod standing;
mod submit;
mod talk;
mod team;
pub(crate) mod throttle;
mod upload;
pub(crate) mod verify;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use election::NodeId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};

pub use self::{
    account::{Account, Opened},
    call::{Call, Freshness},
    channel::ChangeChannel,
    file::{Download, FileStanding},
    follow::{Following, Happened, Told},
    gateway::{Gateway, GatewayError},
    message::{Conversation, Draft, History as HistoryPage, Sent, channel, user},
    refusal::{Kind, Refusal},
    search::{Found, Search},
    session::Caller,
    setting::{ChangeSettings, Settings},
    team::{ChangeUser, Link, NewInvite},
    upload::Upload,
};
use self::{age::Age, change::ChangeError, read::ReadError, submit::SubmitError};
use crate::{
    clock::Clock,
    config::{Limits, size},
    driver::{Request, fence::Fencer},
    fold::Fold,
    history::{History, Store},
    metrics::{InUse, Metrics},
    peers::{CoreStatus, Reports},
    search::TextIndex,
};
pub use crate::{
    clock::{ClockGap, TimesStand},
    fold::{Live, Missed},
    peers::{
        ClusterView, ForkView, NodeView,
        certificate::PublicCertificate,
        failover::{FenceDrill, FenceFailure, FenceStatus},
    },
};

/// The pause before a refused command is offered again, unless leadership changes earlier.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Backups that are made at once.
const BACKUPS_MAX: usize = 1;
/// Files that come at once: each holds some pieces in memory.
const UPLOADS_MAX: usize = 64;
/// Files of one account that come at once: more than a message brings, and too few to keep others out.
pub(crate) const UPLOADS_OF_ONE_MAX: usize = 16;

/// The node, as its gateways see it.
#[derive(Clone, Debug)]
pub struct Service {
    inner: Arc<Parts>,
    shared: Arc<Shared>,
}

/// The parts that a service is made of.
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) requests: mpsc::Sender<Request>,
    pub(crate) fold: Arc<Fold>,
    pub(crate) store: Store,
    pub(crate) history: History,
    pub(crate) core: watch::Receiver<CoreStatus>,
    pub(crate) reports: Arc<Reports>,
    pub(crate) clock: Arc<Clock>,
    /// Runs `[cluster] fence`, if that is set.
    pub(crate) fencer: Option<Arc<Fencer>>,
    pub(crate) me: NodeId,
    /// The command that admits this node to the cluster.
    pub(crate) admission: String,
    pub(crate) cluster_name: String,
    /// The one address of the team, if it has one.
    pub(crate) public: Option<String>,
    pub(crate) draining: watch::Receiver<bool>,
    pub(crate) metrics: Metrics,
    pub(crate) genesis: chat::Genesis,
    pub(crate) limits: Limits,
}

/// What all calls share, whatever gateway they come by.
#[derive(Debug)]
struct Shared {
    age: Age,
    passwords: password::Passwords,
    throttle: throttle::Throttle,
    room: budget::Room,
    rates: budget::Rates,
    shares: shares::AccountShares,
    backups: budget::Places,
    uploads: budget::Places,
    uploaders: budget::Shares<chat::AccountId>,
    pace: pace::Pace,
    searches: search::Searches,
    index: TextIndex,
    /// The right to look at an earlier state: one call at a time has it.
    past_turn: shares::FairLock,
    /// Held while the log is told that a session is in use.
    keep_turn: Arc<Semaphore>,
    certificate_fault: Mutex<Option<String>>,
}

impl Service {
    pub(crate) fn of(parts: Parts) -> Self {
        let limits = &parts.limits;
        let shared = Shared {
            age: Age::default(),
            passwords: password::Passwords::new(limits),
            throttle: throttle::Throttle::new(limits, parts.metrics.clients.clone()),
            room: budget::Room::new(size(limits.in_flight_bytes)),
            rates: budget::Rates::new(limits.requests_per_s),
            shares: shares::AccountShares::new(limits),
            backups: budget::Places::new(BACKUPS_MAX),
            uploads: budget::Places::new(UPLOADS_MAX),
            uploaders: budget::Shares::new(UPLOADS_OF_ONE_MAX),
            pace: pace::Pace::default(),
            searches: search::Searches::new(),
            index: TextIndex::default(),
            past_turn: shares::FairLock::default(),
            keep_turn: Arc::new(Semaphore::new(1)),
            certificate_fault: Mutex::default(),
        };
        Self { inner: Arc::new(parts), shared: Arc::new(shared) }
    }

    /// Room for a request of so many bytes, held until it is answered.
    ///
    /// # Errors
    /// The node answers too many.
    pub fn room(&self, bytes: usize) -> Result<OwnedSemaphorePermit, Refusal> {
        self.shared.room.take(bytes)
    }

    /// Counts a request of an account.
    ///
    /// # Errors
    /// It asks too fast.
    pub fn count(&self, caller: Caller) -> Result<(), Refusal> {
        self.shared.rates.count(caller.account.0)
    }

    /// Look at the state, past what a gateway may see.
    #[cfg(test)]
    pub(crate) fn query<T>(&self, look: impl FnOnce(&chat::State) -> T) -> T {
        look(&self.inner.fold.state())
    }

    /// The newest index that the local state has applied.
    #[must_use]
    pub fn applied_now(&self) -> u64 {
        self.inner.fold.applied()
    }

    /// The clock for clients: microseconds since 1970, never below log time, except while that is far ahead of all
    /// clocks.
    #[must_use]
    pub fn clock_us(&self) -> u64 {
        self.inner.clock.client_us()
    }

    /// Becomes true when the node is about to stop.
    #[must_use]
    pub fn draining(&self) -> watch::Receiver<bool> {
        self.inner.draining.clone()
    }

    /// What this node measures.
    pub(crate) fn metrics(&self) -> &Metrics {
        &self.inner.metrics
    }

    /// What this node measures, as the text of `OpenMetrics`. It needs no leader.
    pub(crate) fn metrics_text(&self) -> String {
        let metrics = self.metrics();
        let Shared { room, passwords, .. } = &*self.shared;
        metrics.clients.uses(InUse {
            in_flight_bytes: room.taken(),
            hashes_running: passwords.running(),
            hashes_waiting: passwords.waiting(),
        });
        metrics.core.progress(self.applied_now(), self.inner.core.borrow().commit.0);
        let (census, files) = {
            let state = self.inner.fold.state();
            (state.census(), state.file_usage())
        };
        metrics.fold.holds(census, &files);
        metrics.text()
    }
}

#[cfg(test)]
mod tests;
