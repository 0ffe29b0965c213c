//! The service layer: all user and operator actions, independent of the client protocol.
//!
//! ```text
//! gateway ──RequestContext──► register, log in, send, read, subscribe, change the cluster … ──► replicated log
//!         ◄──ServiceError───
//! ```
//!
//! | Directory | Contents |
//! |---|---|
//! | `features` | The operations of users and admins |
//! | `operations` | The operations on the cluster |
//! | `admission` | Rate limits and concurrency limits |
//! | `workers` | Background work |
//!
//! The files beside them are the path that every request takes: its context, reads, proposals and errors.
//!
//! Invariants:
//! - a gateway only translates: it never sees chat state or builds commands;
//! - every node responds to a request in the same way;
//! - a write is acknowledged after it is committed and applied on this node;
//! - reads are linearizable unless the client requests otherwise;
//! - passwords and tokens leave this module only as hashes;
//! - resource limits are enforced here, once for all gateways.

mod admission;
mod batch;
mod context;
mod error;
mod features;
mod operations;
mod point_in_time;
mod read;
mod sealing;
mod staleness;
mod submit;
mod system;
mod workers;

use std::{
    sync::{Arc, Mutex, OnceLock},
    time::{Duration, Instant},
};

use election::NodeId;
use machine::duties::expiry::UptimeCounter;
pub use replicated_log::peers::{
    ForkView,
    failover::{FenceDrill, FenceFailure, FenceStatus},
    links::{Cause, LinkView},
    problems::NodeProblem,
};
use replicated_log::{ChangeError, Internals, ReplicatedLog};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

pub use self::{
    admission::{concurrency, login_throttle, shares, text_pool},
    context::{Freshness, RequestContext},
    error::{Kind, ServiceError},
    features::{
        account::{Account, NewSession},
        activity, api_tokens, assistants, bot_sockets,
        channel::{ChangeChannel, Departure, NewChannel},
        claim_links, device_snapshots, email, ephemeral, export,
        file::{Download, FileProgress},
        hooks, images, import,
        invites::NewInvite,
        link::Link,
        link_previews,
        message::{Conversation, Draft, History as HistoryPage, Sent, channel, user},
        presence, push,
        reactions::display_emoji,
        scheduled,
        search::{Search, SearchHit},
        second_factor,
        session::{Caller, generate_token},
        settings::{Policies, Settings},
        slack, slash_commands, sso, subscription,
        subscription::{ClientEvent, Delivery, Subscription},
        team, threads, undo,
        upload::Upload,
        users::{
            ChangeUser,
            status::{AccountFilter, AccountState, AccountStatus},
        },
        webhooks,
    },
    operations::{
        backup::{Backup, BackupFailed},
        health::PeerEndpoint,
        membership::Operator,
        verify,
    },
    submit::SubmitError,
    system::SystemError,
    workers::{DutyOptions, OffsiteConfig, OffsiteHost},
};
use self::{
    admission::{rate_limit::FixedWindows, upload_pacing},
    features::{password, search},
    read::ReadError,
    staleness::Staleness,
};
use crate::{
    clock::Clock,
    config::{Limits, size},
    fold::Fold,
    history::History,
    metrics::{InUse, Metrics},
    peers::timeline::Timeline,
    presence::Hub,
    seal::SealKey,
    search::TextIndex,
};
pub use crate::{
    clock::{ClockGap, FrozenTimestamps},
    fold::{BufferedEvent, Lagged},
    peers::{
        ClusterView, NodeView,
        acme::AcmeStatus,
        backup::BackupStatus,
        certificate::PublicCertificate,
        findings::{NodeFinding, Severity, exchange::INTERVAL as REPORT_INTERVAL},
        offsite::OffsiteStatus,
        timeline::{TimelineEvent, TimelineEventKind},
    },
};

/// Delay before a refused proposal is retried, unless the leader changes first.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Maximum pages of messages that are read from disk at once.
const PAGE_READS_MAX: usize = 4;
/// Maximum concurrent backup downloads.
const BACKUPS_MAX: usize = 1;
/// Maximum concurrent requests with steps of an import. Steps are ordered, so more would not be faster.
const IMPORT_BATCHES_MAX: usize = 1;
/// Maximum concurrent uploads. Each buffers several chunks in memory.
const UPLOADS_MAX: usize = 64;
/// Maximum concurrent uploads per account: more than a message can attach, but too few to starve other accounts.
pub const UPLOADS_PER_ACCOUNT_MAX: usize = 16;

/// The node's interface for gateways.
#[derive(Clone, Debug)]
pub struct Service {
    inner: Arc<Parts>,
    shared: Arc<Shared>,
}

/// The dependencies of a [`Service`].
#[derive(Debug)]
pub struct Parts {
    /// The replicated log. `Parts` dereferences to its internals, such as its status and the peers' reports.
    pub log: ReplicatedLog<machine::Chat>,
    /// The chat state and the requests that wait for it.
    pub fold: Arc<Fold>,
    /// The handle of the thread that writes checkpoints and history files.
    pub history: History,
    /// The failures and failovers that this node knows of.
    pub timeline: Arc<Timeline>,
    /// The node's clocks.
    pub clock: Arc<Clock>,
    /// The command that admits this node to the cluster.
    pub admission: String,
    /// The name given to `node init`.
    pub cluster_name: String,
    /// The cluster's id.
    pub cluster_id: u128,
    /// The team's public URL, if any.
    pub public: Option<String>,
    /// Client URLs that are advertised in place of those in the log.
    pub client_urls: Vec<(NodeId, String)>,
    /// Becomes true when the node is about to stop.
    pub draining: watch::Receiver<bool>,
    /// The node's metrics.
    pub metrics: Metrics,
    /// The chat's initial settings.
    pub genesis: chat::Genesis,
    /// Resource limits for clients.
    pub limits: Limits,
}

impl std::ops::Deref for Parts {
    type Target = Internals<machine::Chat>;

    fn deref(&self) -> &Self::Target {
        self.log.internals()
    }
}

/// State shared by all requests of all gateways.
#[derive(Debug)]
struct Shared {
    staleness: Staleness,
    passwords: password::Passwords,
    login_throttle: login_throttle::LoginThrottle,
    in_flight: concurrency::ByteBudget,
    rate_limiter: FixedWindows<chat::AccountId>,
    shares: shares::AccountShares,
    disk_quota: admission::disk_quota::DiskQuota,
    hooks: hooks::HookLimits,
    large_mentions: features::mentions::LargeMentions,
    backups: concurrency::ConcurrencyLimit,
    exports: export::ExportLimits,
    import_batches: concurrency::ConcurrencyLimit,
    uploads: concurrency::ConcurrencyLimit,
    uploaders: concurrency::PerKeyLimit<chat::AccountId>,
    upload_pacer: upload_pacing::UploadPacer,
    searches: search::Searches,
    index: TextIndex,
    presence: Hub,
    relay: bot_sockets::relay::Relay,
    page_reads: shares::FairLock,
    text_pool: Arc<text_pool::TextPool>,
    /// Allows one point-in-time read at a time.
    point_in_time_lock: shares::FairLock,
    rebuilt_state: Arc<point_in_time::RebuiltState>,
    /// Allows one message to be highlighted at a time.
    highlight_lock: shares::FairLock,
    /// Held while a session renewal is in flight.
    renewal_permit: Arc<Semaphore>,
    certificate_fault: Mutex<Option<String>>,
    seal_key: Mutex<Option<SealKey>>,
    http_client: OnceLock<Arc<dyn webhooks::HttpClient>>,
    preview_client: OnceLock<Arc<dyn link_previews::PreviewClient>>,
    command_limits: slash_commands::CommandLimits,
    sso: OnceLock<sso::SingleSignOn>,
    push: push::PushShared,
    mailer: OnceLock<email::Mailer>,
    acme_status: Mutex<Option<AcmeStatus>>,
    backup_status: Mutex<Option<BackupStatus>>,
    checks: Mutex<operations::checks::Checks>,
    uptime: UptimeCounter,
}

impl Service {
    /// Creates the service.
    pub fn new(parts: Parts) -> Self {
        let limits = &parts.limits;
        let shared = Shared {
            staleness: Staleness::default(),
            passwords: password::Passwords::new(limits),
            login_throttle: login_throttle::LoginThrottle::new(
                limits,
                parts.metrics.clients.clone(),
            ),
            in_flight: concurrency::ByteBudget::new(size(limits.in_flight_bytes)),
            rate_limiter: FixedWindows::per_second(limits.requests_per_s),
            shares: shares::AccountShares::new(limits),
            disk_quota: admission::disk_quota::DiskQuota::new(),
            hooks: hooks::HookLimits::new(limits),
            large_mentions: features::mentions::LargeMentions::default(),
            backups: concurrency::ConcurrencyLimit::new(BACKUPS_MAX),
            exports: export::ExportLimits::new(),
            import_batches: concurrency::ConcurrencyLimit::new(IMPORT_BATCHES_MAX),
            uploads: concurrency::ConcurrencyLimit::new(UPLOADS_MAX),
            uploaders: concurrency::PerKeyLimit::new(UPLOADS_PER_ACCOUNT_MAX),
            upload_pacer: upload_pacing::UploadPacer::default(),
            searches: search::Searches::new(),
            index: TextIndex::default(),
            presence: Hub::default(),
            relay: bot_sockets::relay::Relay::default(),
            page_reads: shares::FairLock::for_holders(PAGE_READS_MAX),
            text_pool: Arc::default(),
            point_in_time_lock: shares::FairLock::default(),
            rebuilt_state: Arc::default(),
            highlight_lock: shares::FairLock::default(),
            renewal_permit: Arc::new(Semaphore::new(1)),
            certificate_fault: Mutex::default(),
            seal_key: Mutex::default(),
            http_client: OnceLock::new(),
            preview_client: OnceLock::new(),
            command_limits: slash_commands::CommandLimits::new(),
            sso: OnceLock::new(),
            push: push::PushShared::default(),
            mailer: OnceLock::new(),
            acme_status: Mutex::default(),
            backup_status: Mutex::default(),
            checks: Mutex::default(),
            uptime: UptimeCounter::default(),
        };
        Self { inner: Arc::new(parts), shared: Arc::new(shared) }
    }

    /// Reserves in-flight capacity for a request of this size, until the permit is dropped.
    ///
    /// # Errors
    /// The node is at its limit of in-flight bytes.
    pub fn reserve(&self, bytes: usize) -> Result<OwnedSemaphorePermit, ServiceError> {
        self.shared.in_flight.take(bytes)
    }

    /// Counts a request against the account's rate limit.
    ///
    /// # Errors
    /// The rate limit is exceeded.
    pub fn count(&self, caller: Caller) -> Result<(), ServiceError> {
        self.shared.rate_limiter.take(caller.account, Instant::now()).map_err(|_wait| {
            ServiceError::too_fast(
                "rate limit exceeded: too many requests per second from this account",
            )
        })
    }

    /// The newest index that the local state has applied.
    #[must_use]
    pub fn applied_index(&self) -> u64 {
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

    /// Returns this node's metrics.
    pub fn metrics(&self) -> &Metrics {
        &self.inner.metrics
    }

    /// Returns this node's metrics in the `OpenMetrics` text format. Works without a leader.
    pub fn metrics_text(&self) -> String {
        let metrics = self.metrics();
        let Shared { in_flight, passwords, .. } = &*self.shared;
        metrics.clients.set_usage(InUse {
            in_flight_bytes: in_flight.reserved(),
            hashes_running: passwords.running(),
            hashes_waiting: passwords.waiting(),
        });
        metrics.core.set_progress(self.applied_index(), self.inner.core.borrow().commit.0);
        let (stats, files) = {
            let state = self.inner.fold.state();
            (state.stats(), state.file_usage())
        };
        metrics.fold.set_state_size(stats, &files);
        self.backup_status().iter().for_each(|status| metrics.jobs.sample_backup(status));
        self.acme_status().iter().for_each(|status| metrics.jobs.sample_acme(status));
        let view = self.cluster();
        metrics.jobs.sample_offsite(view.offsite.as_ref());
        metrics.findings.sample(&view.findings);
        metrics.text()
    }
}

#[cfg(test)]
mod tests;
