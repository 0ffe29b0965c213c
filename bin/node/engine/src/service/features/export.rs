//! Exports a team's history, or one user's data, as a zip in Slack's export format.
//!
//! ```text
//! state ──pages──► writer ──► slack (JSON), mrkdwn, paths ──► archive (zip) ──chunks──► gateway
//! log ───bodies──►
//! ```
//!
//! The node streams the zip, so `chatctl` and the web client share this one implementation.
//!
//! Invariants:
//! - A team export is in the audit log before its first byte is sent.
//! - An export holds no snapshot while it waits for its receiver. After each chunk, it checks the session and the
//!   permission and takes the current state, so it omits what was deleted or became unreadable meanwhile.
//! - The zip's central directory is sent only if everything else was, so an aborted export is not a valid zip.

mod archive;
mod paths;
mod request;
mod slack;
mod writer;

use std::{cell::Cell, io, rc::Rc};

use bytes::Bytes;
use chat::{
    AccountId, Action, Rejection, State,
    export::{ExportFilter, ExportQuery, ExportScope},
    import::ImportAction,
    permissions::Permission,
};
use tokio::sync::OwnedSemaphorePermit;

pub use self::request::{ExportRequest, TeamExport};
use crate::{
    history::StateError,
    service::{
        Caller, RequestContext, Service, ServiceError,
        admission::concurrency::{ConcurrencyLimit, KeyPermit, PerKeyLimit},
    },
};

/// Maximum concurrent team exports on a node.
pub const TEAM_EXPORTS_MAX: usize = 1;
/// Maximum concurrent personal exports on a node. They are counted separately, so they cannot block a team export.
pub const PERSONAL_EXPORTS_MAX: usize = 4;
/// Maximum concurrent exports of one account on a node.
pub const EXPORTS_PER_ACCOUNT_MAX: usize = 1;

/// The limits on concurrent exports.
#[derive(Debug)]
pub(crate) struct ExportLimits {
    team: ConcurrencyLimit,
    personal: ConcurrencyLimit,
    accounts: PerKeyLimit<AccountId>,
}

/// An export that is admitted and ready to be written. It counts against the limits until it is dropped.
#[derive(Debug)]
pub struct Export {
    service: Service,
    caller: Caller,
    filter: ExportFilter,
    _permits: Permits,
}

type Permits = (KeyPermit<AccountId>, OwnedSemaphorePermit);

/// The reason why an export is incomplete.
#[derive(Debug, thiserror::Error)]
pub enum ExportFailed {
    /// The session has ended, or the permission was withdrawn.
    #[error("the exporter has lost access: {}", .0.code())]
    Access(Rejection),
    /// The receiver stopped reading.
    #[error("the receiver stopped reading")]
    Send(#[source] io::Error),
    /// The log or the history is unreadable.
    #[error("the log could not be read")]
    Log(#[from] StateError),
    /// The zip could not be encoded.
    #[error("the zip could not be written")]
    Zip(#[from] zip::result::ZipError),
}

/// A recent copy of the state, which is scanned without the lock. It shares its memory, but a copy for each small
/// conversation would still take most of an export's time.
struct Snapshot<'a> {
    export: &'a Export,
    state: Cell<Option<Rc<State>>>,
}

impl Snapshot<'_> {
    fn get(&self) -> Result<Rc<State>, ExportFailed> {
        let state = self.state.take();
        let state = state.unwrap_or_else(|| self.export.service.inner.fold.state().clone().into());
        self.export.check_access(&state)?;
        self.state.set(Some(Rc::clone(&state)));
        Ok(state)
    }

    fn expire(&self) {
        self.state.set(None);
    }
}

impl ExportLimits {
    pub(crate) fn new() -> Self {
        Self {
            team: ConcurrencyLimit::new(TEAM_EXPORTS_MAX),
            personal: ConcurrencyLimit::new(PERSONAL_EXPORTS_MAX),
            accounts: PerKeyLimit::new(EXPORTS_PER_ACCOUNT_MAX),
        }
    }

    fn admit(&self, account: AccountId, scope: ExportScope) -> Result<Permits, ServiceError> {
        let own = self.accounts.take(account);
        let own =
            own.ok_or_else(|| ServiceError::too_fast("you already have an export in progress"))?;
        let shared = if scope == ExportScope::Personal { &self.personal } else { &self.team };
        let shared = shared.take().ok_or_else(|| {
            ServiceError::unavailable("busy", "too many exports are in progress on this node")
        })?;
        Ok((own, shared))
    }
}

impl RequestContext {
    /// Starts a [resolved](Self::resolve_export) export of the team. Owners only.
    ///
    /// # Errors
    /// The caller is not an owner, too many exports are running, or the audit log entry cannot be committed.
    pub async fn export_team(
        &self,
        caller: Caller,
        export: TeamExport,
    ) -> Result<Export, ServiceError> {
        let (scope, TeamExport { private, query }) = (export.scope(), export);
        let record = if query == ExportQuery::default() {
            ImportAction::RecordExport { private }
        } else {
            ImportAction::RecordQueriedExport { private, query: query.clone() }
        };
        let export = self.admit_export(caller, scope, query)?;
        // Not the client's idempotency key: a repeated key would give a second export without a second entry.
        self.execute(caller, self.service.request_id()?, Action::Import(record)).await?;
        Ok(export)
    }

    /// Starts an export of the caller's own data from this node's current state.
    ///
    /// # Errors
    /// Too many exports are running.
    pub fn export_personal(&self, caller: Caller) -> Result<Export, ServiceError> {
        let export = self.admit_export(caller, ExportScope::Personal, ExportQuery::default())?;
        self.set_index(export.filter.upto);
        Ok(export)
    }

    fn admit_export(
        &self,
        caller: Caller,
        scope: ExportScope,
        query: ExportQuery,
    ) -> Result<Export, ServiceError> {
        let service = self.service.clone();
        let permits = service.shared.exports.admit(caller.account, scope)?;
        let filter =
            ExportFilter { by: caller.account, scope, upto: service.applied_index(), query };
        Ok(Export { service, caller, filter, _permits: permits })
    }
}

impl Export {
    /// A name for the zip, such as `holdfast-export-2025-03-14.zip`.
    #[must_use]
    pub fn file_name(&self) -> String {
        format!("holdfast-export-{}.zip", slack::utc(self.service.clock_us()).date())
    }

    /// Writes the zip in chunks. Reads the log and compresses, so it must not run on a thread that serves clients.
    ///
    /// # Errors
    /// See [`ExportFailed`]. The chunks sent until then are not a valid zip.
    pub fn write(self, mut send: impl FnMut(Bytes) -> io::Result<()>) -> Result<(), ExportFailed> {
        let snapshot = Snapshot { export: &self, state: Cell::new(None) };
        let mut send = |chunk| {
            snapshot.expire();
            self.check_access(&self.service.inner.fold.state())?;
            send(chunk).map_err(ExportFailed::Send)
        };
        writer::write(&snapshot, archive::Archive::new(&mut send))
    }

    fn check_access(&self, state: &State) -> Result<(), ExportFailed> {
        self.caller.check_current(state, self.service.clock_us()).map_err(ExportFailed::Access)?;
        if self.filter.scope == ExportScope::Personal {
            return Ok(());
        }
        state
            .check_permission(self.caller.account, Permission::Export)
            .map_err(ExportFailed::Access)
    }
}
