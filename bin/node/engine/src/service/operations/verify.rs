//! Digests of the message bodies and files on this node, for `chatctl cluster verify`.
//!
//! The state hash does not cover them: the state only names the entries that hold them. A node that received
//! a checkpoint from a diverged log therefore has the right state hash and the wrong bodies.

use chat::{MessageMeta, Role, State};
use sha2::{Digest, Sha256};
use tokio::task::spawn_blocking;
use wal::Entry;

use crate::{
    file_error::chain,
    fold::{BodySelection, LiveError, command_of},
    service::{Caller, ReadError, RequestContext, Service, ServiceError},
};

/// One request covers at most this many log indexes.
const PAGE_INDEXES_MAX: u64 = 1 << 20;
/// One request ends after about this many bytes.
const PAGE_BYTES_MAX: usize = 64 << 20;
const READ_BYTES: usize = 1 << 20;
/// The messages of this many log indexes are in memory at a time.
const WINDOW_INDEXES: u64 = 1 << 16;

/// The digest of the live entries in a range of the log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct BodyDigest {
    /// The last index that the digest covers.
    pub upto: u64,
    /// SHA-256 of the indexes of the live entries. It differs between nodes if a message was deleted between
    /// their requests; the contents are then not comparable.
    pub indexes: [u8; 32],
    /// SHA-256 of their contents.
    pub contents: [u8; 32],
    /// The first entry that is missing, corrupt, or not the body of its message. The digest ends before it.
    pub corrupt: Option<u64>,
}

impl RequestContext {
    /// Lists the rules of policy that this node's state breaks. They do not keep it from loading, but show a bug.
    ///
    /// # Errors
    /// As [`body_digest`](Self::body_digest).
    pub async fn policy_violations(&self, caller: Caller) -> Result<Vec<String>, ServiceError> {
        self.scan_as_admin(caller, |service| {
            let state = service.inner.fold.state().clone();
            state.policy_violations().iter().map(ToString::to_string).collect()
        })
        .await
    }

    /// Digests the live entries after `after`, up to `upto` or the end of a page.
    ///
    /// # Errors
    /// The caller is not an admin, or the node is already reading all bodies for another request or a backup.
    pub async fn body_digest(
        &self,
        caller: Caller,
        after: u64,
        upto: u64,
    ) -> Result<BodyDigest, ServiceError> {
        let upto = upto.min(after.saturating_add(PAGE_INDEXES_MAX));
        let digest = self
            .scan_as_admin(caller, move |service| service.body_digest(after, upto, PAGE_BYTES_MAX));
        Ok(digest.await?.map_err(|error| ReadError::Log(chain(&error)))?)
    }

    /// Runs one scan of the whole state at a time, off the threads that serve clients.
    async fn scan_as_admin<T: Send + 'static>(
        &self,
        caller: Caller,
        scan: impl FnOnce(&Service) -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let permit = self.service.shared.backups.take().ok_or_else(|| {
            ServiceError::unavailable("busy", "this node is making a backup or is being verified")
        })?;
        let service = self.service.clone();
        let scanned = spawn_blocking(move || {
            let _permit = permit;
            scan(&service)
        });
        Ok(scanned.await.map_err(|error| ReadError::Log(error.to_string()))?)
    }
}

impl Service {
    /// Computes the digest. Scans all messages, so it must not run on a thread that serves clients.
    pub(crate) fn body_digest(
        &self,
        after: u64,
        upto: u64,
        bytes_max: usize,
    ) -> Result<BodyDigest, LiveError> {
        let (state, mut bodies) =
            self.inner.fold.bodies_after(&self.inner.store, after, BodySelection::All)?;
        let mut upto = upto.min(state.applied());
        let mut messages = Window::default();
        let (mut indexes, mut contents) = (Sha256::new(), Sha256::new());
        let (mut bytes, mut corrupt) = (0, None);
        'page: loop {
            let entries = match bodies.next(READ_BYTES) {
                Ok(entries) if entries.is_empty() => break,
                Ok(entries) => entries,
                Err(error) => {
                    corrupt = Some(corrupt_index(error)?).filter(|index| *index <= upto);
                    break;
                }
            };
            for entry in entries {
                if entry.index > upto {
                    break 'page;
                }
                if messages
                    .with_body_at(&state, entry.index)
                    .is_some_and(|meta| !is_body(&state, meta, &entry))
                {
                    corrupt = Some(entry.index);
                    break 'page;
                }
                indexes.update(entry.index.to_le_bytes());
                contents.update((entry.payload.len() as u64).to_le_bytes());
                contents.update(&entry.payload);
                bytes += entry.payload.len();
                if bytes >= bytes_max {
                    upto = entry.index;
                }
            }
        }
        let (indexes, contents) = (indexes.finalize().into(), contents.finalize().into());
        Ok(BodyDigest { upto, indexes, contents, corrupt })
    }
}

/// The messages whose bodies are in a range of the log.
#[derive(Default)]
struct Window {
    upto: u64,
    by_body: Vec<MessageMeta>,
}

impl Window {
    /// The indexes must ascend.
    fn with_body_at(&mut self, state: &State, index: u64) -> Option<&MessageMeta> {
        if index > self.upto {
            self.upto = index + WINDOW_INDEXES;
            self.by_body.clear();
            self.by_body.extend(state.bodies(index - 1, self.upto));
            self.by_body.sort_unstable_by_key(|meta| meta.body);
        }
        self.by_body.get(self.by_body.binary_search_by_key(&Some(index), |meta| meta.body).ok()?)
    }
}

fn is_body(state: &State, meta: &MessageMeta, entry: &Entry) -> bool {
    command_of(entry).is_ok_and(|(_, command)| state.body_text(meta, &command).is_some())
}

/// Returns the index at which a read found corruption.
fn corrupt_index(error: LiveError) -> Result<u64, LiveError> {
    match error {
        LiveError::Missing(index) | LiveError::Log(wal::Error::Faulty { index, .. }) => Ok(index),
        LiveError::Log(_) | LiveError::Invalidated => Err(error),
    }
}
