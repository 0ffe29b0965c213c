//! State transfer: a node that is behind the others' purged logs fetches a checkpoint and the history that it
//! lacks.
//!
//! ```text
//!   receiver                               any node
//!     │ request Checkpoint                    │
//!     ├──────────────────────────────────────►│
//!     │ request Chunk, repeated to the end    │   checkpoints are the same on all nodes
//!     ├──────────────────────────────────────►│
//!     │  find the live entries, and those of them in the local log
//!     │ request History, only to compare      │   unless the lineage proves one history (`reuse`)
//!     ├──────────────────────────────────────►│
//!     │ request History, up to the checkpoint │   the entries that the sender has kept
//!     ├──────────────────────────────────────►│
//!     │  adopt
//! ```
//!
//! Invariants:
//! - responses are taken in order, although a few requests may be in flight (`window`), and one counts
//!   only if its checksums match;
//! - the checkpoint and its history come from one node, because two nodes may have forked: the caller calls
//!   [`Transfer::leave`] before it switches to another;
//! - local and already staged entries are reused only after they were checked against that node's history;
//! - nothing is adopted until everything is on disk, and staged data survives a restart.

mod reuse;
mod window;

use bytes::{Bytes, BytesMut};
use election::Index;
use wal::{Archive, CheckpointId, Entry, IndexSet, Reader, Staging, Store};

pub use self::{reuse::Committed, window::TRANSFER_WINDOW};
use self::{reuse::ReuseCheck, window::EntrySizes};
use crate::{
    CheckpointHeader, Fork,
    codec::{APPEND_BYTES_MAX, APPEND_ENTRIES_MAX},
};

/// The bytes of the local log scanned in one step.
const COPY_BYTES: usize = 4 << 20;
/// The maximum checkpoint bytes received between two syncs. A crash loses at most this much progress.
const UNSYNCED_BYTES_MAX: usize = 64 << 20;

/// A request for state transfer or history repair.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TransferRequest {
    /// Requests the id of the newest checkpoint.
    Checkpoint,
    /// Requests the bytes of a checkpoint, starting at an offset.
    Chunk {
        /// The checkpoint.
        id: CheckpointId,
        /// The byte offset.
        offset: u64,
    },
    /// Requests the entries after `after`, up to `upto`.
    History {
        /// The index before the first requested entry.
        after: Index,
        /// The last requested index.
        upto: Index,
    },
}

/// The response to a [`TransferRequest`], limited to one frame.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum TransferResponse {
    /// The newest checkpoint, if there is one.
    Checkpoint(Option<CheckpointId>),
    /// Checkpoint bytes. Empty if the checkpoint was deleted or is unreadable at that offset.
    Chunk {
        /// The checkpoint.
        id: CheckpointId,
        /// The byte offset.
        offset: u64,
        /// Never more than [`APPEND_BYTES_MAX`].
        bytes: Bytes,
    },
    /// All entries that the responder has after `after` up to `upto`, ascending. It implies nothing about later
    /// ones.
    History {
        /// The same as in the request.
        after: Index,
        /// The end of the range covered; at least `after`.
        upto: Index,
        /// The entries. Erased and obsolete ones may be missing.
        entries: Vec<Entry>,
    },
}

impl TransferRequest {
    /// Whether `response` is a response to this request, from any node.
    #[must_use]
    pub fn accepts_response(&self, response: &TransferResponse) -> bool {
        match (*self, response) {
            (Self::Checkpoint, TransferResponse::Checkpoint(_)) => true,
            (Self::Chunk { id, offset }, TransferResponse::Chunk { id: of, offset: at, .. }) => {
                (id, offset) == (*of, *at)
            }
            (
                Self::History { after, upto },
                TransferResponse::History { after: from, upto: to, .. },
            ) => after == *from && (after..=upto).contains(to),
            _ => false,
        }
    }
}

/// The receiver's next step.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TransferStep {
    /// Send this request to the node that offered the checkpoint, or to any node for [`TransferRequest::Checkpoint`].
    Request(TransferRequest),
    /// Read the state in [`Transfer::checkpoint`], and pass its header and live entries to [`Transfer::scanned`].
    ScanState,
    /// The checkpoint belongs to another history. Nothing was adopted.
    Forked(Fork),
    /// The checkpoint is adopted: restart from it.
    Done,
}

/// The receiving side of a state transfer.
#[derive(Debug)]
pub struct Transfer {
    store: Store,
    committed: Committed,
    staged_transfer: Option<StagedTransfer>,
    sizes: EntrySizes,
}

#[derive(Debug)]
struct StagedTransfer {
    id: CheckpointId,
    staging: Staging,
    /// The live entries and the check of the local ones, once the checkpoint has been read.
    scanned: Option<(IndexSet, ReuseCheck)>,
    unsynced_bytes: usize,
}

/// Serves a request from the local disk. Corrupt data is never sent.
///
/// # Errors
/// On an I/O error, or if the log has failed.
pub fn serve_transfer(
    archive: &Archive,
    reader: &Reader,
    request: TransferRequest,
) -> Result<TransferResponse, wal::Error> {
    Ok(match request {
        TransferRequest::Checkpoint => {
            TransferResponse::Checkpoint(archive.checkpoints().first().copied())
        }
        TransferRequest::Chunk { id, offset } => {
            TransferResponse::Chunk { id, offset, bytes: chunks(archive, id, offset)? }
        }
        TransferRequest::History { after, upto } => {
            let is_history = after.0 < archive.upto();
            let end = if is_history { upto.0.min(archive.upto()) } else { upto.0 };
            let found = if is_history {
                archive.entries(after.0, end, APPEND_BYTES_MAX)
            } else {
                // Send only entries that are certainly committed: the end of the log may still be overwritten.
                let checkpointed = archive.checkpoints().first().map_or(0, |newest| newest.index);
                let end = end.min(reader.bounds().1).min(checkpointed);
                if after.0 < end {
                    reader.read(after.0 + 1, end, APPEND_BYTES_MAX)
                } else {
                    Ok(Vec::new())
                }
            };
            let mut entries = match found {
                Err(error) if is_fatal(&error) => return Err(error),
                Err(_) => {
                    return Ok(TransferResponse::History {
                        after,
                        upto: after,
                        entries: Vec::new(),
                    });
                }
                Ok(entries) => entries,
            };
            entries.truncate(APPEND_ENTRIES_MAX);
            let end_if_empty = if is_history { Index(end) } else { after };
            let upto = entries.last().map_or(end_if_empty, |entry| Index(entry.index));
            TransferResponse::History { after, upto, entries }
        }
    })
}

/// Whether an error is fatal. Other errors only mean that the requested data is unreadable or gone.
const fn is_fatal(error: &wal::Error) -> bool {
    matches!(error, wal::Error::Io { .. } | wal::Error::Poisoned)
}

fn chunks(archive: &Archive, id: CheckpointId, offset: u64) -> Result<Bytes, wal::Error> {
    let mut bytes = BytesMut::new();
    while bytes.len() < APPEND_BYTES_MAX {
        let from = offset.saturating_add(bytes.len() as u64);
        match archive.read_checkpoint(&id, from, APPEND_BYTES_MAX - bytes.len()) {
            Ok(Some(more)) if !more.is_empty() => bytes.extend_from_slice(&more),
            Err(error) if is_fatal(&error) => return Err(error),
            Ok(_) | Err(_) => break,
        }
    }
    Ok(bytes.freeze())
}

impl Transfer {
    /// Starts a transfer, or resumes one that an earlier process staged.
    #[must_use]
    pub const fn new(store: Store, committed: Committed) -> Self {
        Self { store, committed, staged_transfer: None, sizes: EntrySizes::GUESS }
    }

    /// Returns the next step. It stays the same until a response arrives.
    ///
    /// # Errors
    /// If the disk cannot be read or written.
    pub fn next_step(&mut self) -> Result<TransferStep, wal::Error> {
        self.forget_unwanted();
        let Some(StagedTransfer { id, staging, scanned, .. }) = &mut self.staged_transfer else {
            return Ok(TransferStep::Request(TransferRequest::Checkpoint));
        };
        let (id, offset) = (*id, staging.checkpoint_bytes());
        if offset < id.bytes {
            return Ok(TransferStep::Request(TransferRequest::Chunk { id, offset }));
        }
        let Some((live, check)) = scanned else { return Ok(TransferStep::ScanState) };
        if let Some(next) = check.next() {
            return Ok(next);
        }
        while staging.copy(live, &self.store.reader, self.committed.index.0, COPY_BYTES)? {}
        let after = staging.history_upto();
        if after < id.index {
            let (after, upto) = (Index(after), Index(id.index));
            return Ok(TransferStep::Request(TransferRequest::History { after, upto }));
        }
        let is_adopted = self
            .staged_transfer
            .take()
            .map_or(Ok(false), |staged_transfer| staged_transfer.staging.adopt())?;
        Ok(if is_adopted {
            TransferStep::Done
        } else {
            TransferStep::Request(TransferRequest::Checkpoint)
        })
    }

    /// Handles a response, and returns whether it made progress. If not, retry later or with another node.
    ///
    /// # Errors
    /// If the disk cannot be written.
    pub fn take(&mut self, response: TransferResponse) -> Result<bool, wal::Error> {
        self.forget_unwanted();
        match response {
            TransferResponse::Checkpoint(id) => {
                let Some(id) = id.filter(|id| self.is_wanted(id)) else { return Ok(false) };
                if self.staged_transfer.is_none() {
                    let staging = self.store.archive.stage(id)?;
                    self.staged_transfer =
                        Some(StagedTransfer { id, staging, scanned: None, unsynced_bytes: 0 });
                }
                Ok(true)
            }
            TransferResponse::Chunk { id, offset, bytes } => {
                let Some(staged_transfer) = self
                    .staged_transfer
                    .as_mut()
                    .filter(|staged_transfer| staged_transfer.id == id)
                else {
                    return Ok(false);
                };
                if staged_transfer.staging.checkpoint_bytes() != offset {
                    return Ok(false);
                }
                if bytes.is_empty() {
                    return self.leave().map(|()| false);
                }
                staged_transfer.staging.write_checkpoint(&bytes)?;
                staged_transfer.unsynced_bytes =
                    staged_transfer.unsynced_bytes.saturating_add(bytes.len());
                if staged_transfer.unsynced_bytes >= UNSYNCED_BYTES_MAX {
                    staged_transfer.unsynced_bytes = 0;
                    staged_transfer.staging.settle()?;
                }
                Ok(staged_transfer.staging.checkpoint_bytes() > offset)
            }
            TransferResponse::History { after, upto, entries } => {
                let Some(staged_transfer) = &mut self.staged_transfer else { return Ok(false) };
                let Some((live, check)) = &mut staged_transfer.scanned else { return Ok(false) };
                let before = staged_transfer.staging.history_upto();
                let made_progress = match check.next() {
                    Some(TransferStep::Request(TransferRequest::History {
                        after: requested,
                        ..
                    })) if requested == after => {
                        check.compare(&self.store, &mut staged_transfer.staging, &entries, upto)?
                    }
                    None if after.0 == before => {
                        self.sizes.learn(live, &entries);
                        staged_transfer.staging.add(live, entries, upto.0)?;
                        staged_transfer.staging.history_upto() > before
                    }
                    Some(_) | None => return Ok(false),
                };
                if !made_progress {
                    // An entry that this checkpoint needs may have been erased, in which case a newer checkpoint
                    // exists.
                    self.leave()?;
                }
                Ok(made_progress)
            }
        }
    }

    /// Abandons the current checkpoint, so that the next step requests the newest one again. Staged data stays on
    /// disk, and is reused where it still applies.
    ///
    /// # Errors
    /// If the disk cannot be written.
    pub fn leave(&mut self) -> Result<(), wal::Error> {
        self.staged_transfer
            .take()
            .map_or(Ok(()), |mut staged_transfer| staged_transfer.staging.settle())
    }

    /// The checkpoint that is being received.
    #[must_use]
    pub fn checkpoint_id(&self) -> Option<CheckpointId> {
        self.staged_transfer.as_ref().map(|staged_transfer| staged_transfer.id)
    }

    /// Reads the staged checkpoint from an offset. Returns nothing until it is complete.
    ///
    /// # Errors
    /// If the disk cannot be read.
    pub fn checkpoint(&self, offset: u64, bytes_max: usize) -> Result<Bytes, wal::Error> {
        let staged_transfer = self.staged_transfer.as_ref();
        staged_transfer.map_or(Ok(Bytes::new()), |staged_transfer| {
            staged_transfer.staging.read_checkpoint(offset, bytes_max)
        })
    }

    /// Supplies the checkpoint's header and the entries that are live in its state.
    pub fn scanned(&mut self, head: &CheckpointHeader, live: IndexSet) {
        if let Some(staged_transfer) = &mut self.staged_transfer {
            let archived = self.store.archive.upto();
            let staged = live
                .range(archived.saturating_add(1), staged_transfer.staging.history_upto())
                .last();
            let archived = Index(archived.min(staged_transfer.id.index));
            let check = ReuseCheck::new(&self.committed, head, archived, staged.map(Index));
            staged_transfer.scanned = Some((live, check));
        }
    }

    /// Drops the transfer if a local checkpoint has overtaken it.
    fn forget_unwanted(&mut self) {
        self.staged_transfer.take_if(|staged_transfer| !staged_transfer.staging.is_wanted());
    }

    /// Whether this checkpoint is newer than the local state, and leaves no gap before the log.
    fn is_wanted(&self, id: &CheckpointId) -> bool {
        let own = self.store.archive.checkpoints();
        id.index > self.committed.index.0
            && id.index.saturating_add(1) >= self.store.reader.bounds().0
            && own.first().is_none_or(|own| own.index < id.index)
    }
}
