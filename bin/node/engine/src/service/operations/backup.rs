//! Streams a point-in-time backup of the whole chat.

mod entries;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use chat::{AccountId, Rejection, Role, SystemAction};
use machine::Chat;
use replicated_log::backup::{CHUNK_BYTES, check_state};
use tokio::{sync::OwnedSemaphorePermit, task::spawn_blocking, time::timeout};

pub(crate) use self::entries::Entries;
use crate::{
    backup::{Head, Verdict, Writer},
    file_error::chain,
    fold::{BodySelection, LiveError},
    service::{Caller, ReadError, RequestContext, Service, ServiceError},
};

/// A backup waits this long for its audit log entry. After that, the entry is committed in the background.
const AUDIT_WAIT: Duration = Duration::from_secs(1);

/// A snapshot of the state, log and history.
#[derive(Debug)]
pub(crate) struct BackupData {
    pub(crate) head: Head,
    pub(crate) settings: Option<replication::Settings>,
    pub(crate) state: chat::State,
    pub(crate) entries: Entries,
}

/// A backup that is ready to be written as a single file.
#[derive(Debug)]
pub struct Backup {
    pub(crate) data: BackupData,
    /// The download that this backup is for, or `None` for a scheduled backup.
    download: Option<Download>,
}

#[derive(Debug)]
struct Download {
    service: Service,
    caller: Caller,
    permit: Arc<OwnedSemaphorePermit>,
}

impl Download {
    /// Checks access again, because a slow download can outlast the session or the role.
    fn check_access(&self) -> Result<(), Rejection> {
        let now_us = self.service.clock_us();
        self.caller.check_role(&self.service.inner.fold.state(), now_us, Role::Owner)
    }
}

/// The reason why a backup is incomplete.
#[derive(Debug, thiserror::Error)]
pub enum BackupFailed<E> {
    /// The receiver stopped reading.
    #[error("the receiver stopped reading")]
    Send(#[source] E),
    /// The session has ended, or its account is no longer an owner.
    #[error("the receiver has lost access: {}", .0.code())]
    Access(Rejection),
    /// Some message bodies are unreadable.
    #[error(transparent)]
    Entries(#[from] LiveError),
}

impl RequestContext {
    /// Starts a backup that includes every write acknowledged so far. Owners only. A node runs one download at a
    /// time, until it is dropped. Without files, attachments are shown as removed.
    ///
    /// # Errors
    /// The caller is not an owner, another backup is running, or part of the log is corrupt.
    pub async fn backup(&self, caller: Caller, with_files: bool) -> Result<Backup, ServiceError> {
        self.require_role(caller, Role::Owner).await?;
        let permit = self.service.shared.backups.take().ok_or_else(|| {
            ServiceError::unavailable("busy", "another backup is in progress on this node")
        })?;
        let service = self.service.clone();
        let snapshot = spawn_blocking(move || {
            let backup = service.backup(with_files)?;
            Ok::<_, ReadError>(Backup {
                download: Some(Download { service, caller, permit: Arc::new(permit) }),
                ..backup
            })
        })
        .await;
        let backup = snapshot.map_err(|_panic| {
            ServiceError::unavailable("unavailable", "this node cannot make a backup now")
        })??;
        // Before the download, because a client that disconnects early has still read the data.
        self.service.audit_backup(Some(caller.account), backup.index()).await;
        self.set_index(backup.index());
        Ok(backup)
    }
}

impl Service {
    /// Adds a backup to the audit log. A failure is only logged: backups matter most when writes are refused.
    pub(crate) async fn audit_backup(&self, by: Option<AccountId>, index: u64) {
        let service = self.clone();
        let audit = tokio::spawn(async move {
            let action = SystemAction::BackupTaken { by, node: service.inner.me.0, index };
            if let Err(error) = service.submit_system(action).await {
                let account = by.map(|by| by.0);
                tracing::warn!(account, index, %error, "cannot add a backup to the audit log");
            }
        });
        drop(timeout(AUDIT_WAIT, audit).await);
    }

    /// Returns a function that checks whether the backup's state loads. It blocks for about as long as a restart.
    pub fn backup_check(&self, backup: &Backup) -> impl FnOnce() -> Verdict + Send + use<> {
        let (check, state) = (self.inner.check.clone(), backup.data.state.clone());
        let history = self.inner.history.clone();
        // Otherwise downloads that are broken off would pile up checks.
        let permit = backup.download.as_ref().map(|download| Arc::clone(&download.permit));
        move || {
            let _permit = permit;
            check_state(&history, check.as_deref(), &Chat(state.at_level(0)), 0)
        }
    }

    /// Takes the snapshot. Visits every message, so it must not run on a thread that serves clients.
    pub(crate) fn backup(&self, with_files: bool) -> Result<Backup, ReadError> {
        let selection = if with_files { BodySelection::All } else { BodySelection::WithoutFiles };
        self.snapshot(selection, chat::State::without_sessions)
    }

    /// As [`Self::backup`], but with the state on which the log can be replayed.
    pub(crate) fn exact_backup(&self) -> Result<Backup, ReadError> {
        self.snapshot(BodySelection::All, |state| state)
    }

    fn snapshot(
        &self,
        selection: BodySelection,
        prepare: fn(chat::State) -> chat::State,
    ) -> Result<Backup, ReadError> {
        let snapshot = self.inner.fold.bodies_after(&self.inner.store, 0, selection);
        let (state, bodies) = snapshot.map_err(|error| ReadError::Log(chain(&error)))?;
        let head = Head {
            index: bodies.at().index.0,
            term: bodies.at().term.0,
            time_us: state.time_us(),
            entries: bodies.remaining(),
            cluster_name: self.inner.cluster_name.clone(),
        };
        let core = self.inner.core.borrow().clone();
        let settings = Some(core.config.settings);
        let state = prepare(state);
        let entries = Entries::new(
            bodies,
            state.clone(),
            self.inner.store.clone(),
            self.inner.history.clone(),
        );
        let data = BackupData { head, settings, state, entries };
        Ok(Backup { data, download: None })
    }
}

impl Backup {
    /// The last entry that the backup covers.
    pub const fn index(&self) -> u64 {
        self.data.head.index
    }

    /// Writes the backup in chunks. If it has placeholders for entries that no node could read, this describes them.
    ///
    /// # Errors
    /// `send` fails, the log is unreadable, or the caller of a download has lost access.
    pub fn write<E>(
        self,
        mut send: impl FnMut(Bytes) -> Result<(), E>,
    ) -> Result<Option<String>, BackupFailed<E>> {
        let Self { data: BackupData { head, settings, state, mut entries }, download } = self;
        let send = |chunk: Vec<u8>| {
            download
                .as_ref()
                .map_or(Ok(()), Download::check_access)
                .map_err(BackupFailed::Access)?;
            send(chunk.into()).map_err(BackupFailed::Send)
        };
        let next = || Ok(entries.next(CHUNK_BYTES)?);
        Writer::file(
            &head,
            settings,
            None,
            |mut out| state.write_checkpoint(&mut out),
            next,
            send,
        )?;
        Ok(entries.loss())
    }
}
