//! State transfer: how a node whose log the others' logs no longer reach takes a checkpoint, and of the
//! history before it what it lacks.
//!
//! ```text
//!   taker                                  any node
//!     │ Want::Checkpoint                      │
//!     ├──────────────────────────────────────►│
//!     │ Want::Chunk{offset}  .. until whole   │   checkpoints are the same on all nodes
//!     ├──────────────────────────────────────►│
//!     │  what of the history is live? what of that is in the own log?
//!     │ Want::History, only to compare        │   unless the lineage proves one history (`reuse`)
//!     ├──────────────────────────────────────►│
//!     │ Want::History{after} .. up to it      │   whatever the other one keeps
//!     ├──────────────────────────────────────►│
//!     │  adopt
//! ```
//!
//! Invariants:
//! - one request is in flight at a time, and no response counts unless its checksums hold;
//! - the checkpoint and its history come from one node, because two nodes may have forked: the caller calls
//!   [`Transfer::leave`] before it turns to another;
//! - local and already staged entries are reused only after they were checked against that node's history;
//! - nothing counts before everything is on disk, and what is on disk survives a restart.

mod reuse;

use bytes::{Bytes, BytesMut};
use election::Index;
use wal::{Archive, CheckpointId, Entry, IndexSet, Reader, Staging, Store};

pub use self::reuse::Committed;
use self::reuse::ReuseCheck;
use crate::{
    CheckpointHead, Fork,
    codec::{APPEND_BYTES_MAX, APPEND_ENTRIES_MAX},
};

/// Bytes of the own log that are looked through in one step.
const COPY_BYTES: usize = 4 << 20;
/// Bytes of a checkpoint that are taken between two syncs, at most: after a crash they are sent again.
const UNSETTLED_BYTES_MAX: usize = 64 << 20;

/// What a node asks for that takes a checkpoint, or mends its history.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Want {
    /// Which is your newest checkpoint?
    Checkpoint,
    /// The bytes of this checkpoint from an offset on.
    Chunk {
        /// The checkpoint.
        id: CheckpointId,
        /// Where to begin, in bytes.
        offset: u64,
    },
    /// What do you have of the entries after `after`, up to `upto`?
    History {
        /// The entry before the first that is wanted.
        after: Index,
        /// The last one that is wanted.
        upto: Index,
    },
}

/// The answer to a [`Want`]: as much as fits a frame.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Given {
    /// The newest checkpoint, if there is one.
    Checkpoint(Option<CheckpointId>),
    /// Some bytes; none when this checkpoint is not kept any more, or cannot be read there.
    Chunk {
        /// The checkpoint.
        id: CheckpointId,
        /// Where they begin.
        offset: u64,
        /// Never more than [`APPEND_BYTES_MAX`].
        bytes: Bytes,
    },
    /// All that the answerer has after `after` up to `upto`, ascending; nothing is said of what follows.
    History {
        /// As in the question.
        after: Index,
        /// Where the answer ends; at least `after`.
        upto: Index,
        /// The entries; those that are erased, or of no use to anyone, may be missing.
        entries: Vec<Entry>,
    },
}

impl Want {
    /// Is this an answer to the question, whoever gave it?
    #[must_use]
    pub fn is_answered_by(&self, given: &Given) -> bool {
        match (*self, given) {
            (Self::Checkpoint, Given::Checkpoint(_)) => true,
            (Self::Chunk { id, offset }, Given::Chunk { id: of, offset: at, .. }) => {
                (id, offset) == (*of, *at)
            }
            (Self::History { after, upto }, Given::History { after: from, upto: to, .. }) => {
                after == *from && (after..=upto).contains(to)
            }
            _ => false,
        }
    }
}

/// What the taker does next.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Next {
    /// Ask the node that offered the checkpoint; for [`Want::Checkpoint`], any node.
    Ask(Want),
    /// Read the state in [`Transfer::checkpoint`], and pass its head and live entries to [`Transfer::sifted`].
    Sift,
    /// The checkpoint belongs to another history. Nothing was adopted.
    Forked(Fork),
    /// The checkpoint is adopted: start again from there.
    Done,
}

/// A checkpoint and history on their way here.
#[derive(Debug)]
pub struct Transfer {
    store: Store,
    committed: Committed,
    taken: Option<Taken>,
}

#[derive(Debug)]
struct Taken {
    id: CheckpointId,
    staging: Staging,
    /// The live entries and the check of the local ones, once the checkpoint has been read.
    sifted: Option<(IndexSet, ReuseCheck)>,
    unsettled_bytes: usize,
}

/// Answer a question from what is on this disk. Nothing that is damaged here is given.
///
/// # Errors
/// When the system refuses, or the log has failed.
pub fn answer(archive: &Archive, reader: &Reader, want: Want) -> Result<Given, wal::Error> {
    Ok(match want {
        Want::Checkpoint => Given::Checkpoint(archive.checkpoints().first().copied()),
        Want::Chunk { id, offset } => {
            Given::Chunk { id, offset, bytes: chunks(archive, id, offset)? }
        }
        Want::History { after, upto } => {
            let is_history = after.0 < archive.upto();
            let end = if is_history { upto.0.min(archive.upto()) } else { upto.0 };
            let found = if is_history {
                archive.entries(after.0, end, APPEND_BYTES_MAX)
            } else {
                // Only what is committed for certain is given: the end of the log may yet be overwritten.
                let folded = archive.checkpoints().first().map_or(0, |newest| newest.index);
                let end = end.min(reader.bounds().1).min(folded);
                if after.0 < end {
                    reader.read(after.0 + 1, end, APPEND_BYTES_MAX)
                } else {
                    Ok(Vec::new())
                }
            };
            let mut entries = match found {
                Err(error) if is_fatal(&error) => return Err(error),
                Err(_) => return Ok(Given::History { after, upto: after, entries: Vec::new() }),
                Ok(entries) => entries,
            };
            entries.truncate(APPEND_ENTRIES_MAX);
            let nothing = if is_history { Index(end) } else { after };
            let upto = entries.last().map_or(nothing, |entry| Index(entry.index));
            Given::History { after, upto, entries }
        }
    })
}

/// Other errors leave the answerer well: it just cannot read, or no longer has, what was asked for.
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
    /// Begin, or go on with what an earlier run of this node has staged.
    #[must_use]
    pub const fn new(store: Store, committed: Committed) -> Self {
        Self { store, committed, taken: None }
    }

    /// What to do now. Asked again without an answer in between, it says the same.
    ///
    /// # Errors
    /// When the disk cannot be read or written.
    pub fn go_on(&mut self) -> Result<Next, wal::Error> {
        self.forget_unwanted();
        let Some(Taken { id, staging, sifted, .. }) = &mut self.taken else {
            return Ok(Next::Ask(Want::Checkpoint));
        };
        let (id, offset) = (*id, staging.checkpoint_bytes());
        if offset < id.bytes {
            return Ok(Next::Ask(Want::Chunk { id, offset }));
        }
        let Some((live, check)) = sifted else { return Ok(Next::Sift) };
        if let Some(next) = check.next() {
            return Ok(next);
        }
        while staging.copy(live, &self.store.reader, self.committed.index.0, COPY_BYTES)? {}
        let after = staging.history_upto();
        if after < id.index {
            let (after, upto) = (Index(after), Index(id.index));
            return Ok(Next::Ask(Want::History { after, upto }));
        }
        let is_adopted = self.taken.take().map_or(Ok(false), |taken| taken.staging.adopt())?;
        Ok(if is_adopted { Next::Done } else { Next::Ask(Want::Checkpoint) })
    }

    /// Take an answer. Says whether it brought anything: if not, ask somebody else, or later.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn take(&mut self, given: Given) -> Result<bool, wal::Error> {
        self.forget_unwanted();
        match given {
            Given::Checkpoint(id) => {
                let Some(id) = id.filter(|id| self.is_wanted(id)) else { return Ok(false) };
                if self.taken.is_none() {
                    let staging = self.store.archive.stage(id)?;
                    self.taken = Some(Taken { id, staging, sifted: None, unsettled_bytes: 0 });
                }
                Ok(true)
            }
            Given::Chunk { id, offset, bytes } => {
                let Some(taken) = self.taken.as_mut().filter(|taken| taken.id == id) else {
                    return Ok(false);
                };
                if taken.staging.checkpoint_bytes() != offset {
                    return Ok(false);
                }
                if bytes.is_empty() {
                    return self.leave().map(|()| false);
                }
                taken.staging.write_checkpoint(&bytes)?;
                taken.unsettled_bytes = taken.unsettled_bytes.saturating_add(bytes.len());
                if taken.unsettled_bytes >= UNSETTLED_BYTES_MAX {
                    taken.unsettled_bytes = 0;
                    taken.staging.settle()?;
                }
                Ok(taken.staging.checkpoint_bytes() > offset)
            }
            Given::History { after, upto, entries } => {
                let Some(taken) = &mut self.taken else { return Ok(false) };
                let Some((live, check)) = &mut taken.sifted else { return Ok(false) };
                let before = taken.staging.history_upto();
                let is_news = match check.next() {
                    Some(Next::Ask(Want::History { after: asked, .. })) if asked == after => {
                        check.compare(&self.store, &mut taken.staging, &entries, upto)?
                    }
                    None if after.0 == before => {
                        taken.staging.add(live, entries, upto.0)?;
                        taken.staging.history_upto() > before
                    }
                    Some(_) | None => return Ok(false),
                };
                if !is_news {
                    // Something that this checkpoint still needs may be erased: then there is a newer one.
                    self.leave()?;
                }
                Ok(is_news)
            }
        }
    }

    /// Look for the newest checkpoint again, next time. The part that has come stays on the disk, and is used
    /// again if the checkpoint is still the newest, or helps to make that.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn leave(&mut self) -> Result<(), wal::Error> {
        self.taken.take().map_or(Ok(()), |mut taken| taken.staging.settle())
    }

    /// Bytes of the checkpoint, from an offset on; nothing before it is whole.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn checkpoint(&self, offset: u64, bytes_max: usize) -> Result<Bytes, wal::Error> {
        let taken = self.taken.as_ref();
        taken.map_or(Ok(Bytes::new()), |taken| taken.staging.read_checkpoint(offset, bytes_max))
    }

    /// Takes the head of the checkpoint, and the entries that are live in its state.
    pub fn sifted(&mut self, head: &CheckpointHead, live: IndexSet) {
        if let Some(taken) = &mut self.taken {
            let archived = self.store.archive.upto();
            let staged =
                live.range(archived.saturating_add(1), taken.staging.history_upto()).last();
            let archived = Index(archived.min(taken.id.index));
            let check = ReuseCheck::new(&self.committed, head, archived, staged.map(Index));
            taken.sifted = Some((live, check));
        }
    }

    /// The node may write a checkpoint of its own meanwhile, which overtakes the one on its way.
    fn forget_unwanted(&mut self) {
        self.taken.take_if(|taken| !taken.staging.is_wanted());
    }

    /// Is this checkpoint newer than the one here, with no gap between it and the log?
    fn is_wanted(&self, id: &CheckpointId) -> bool {
        let own = self.store.archive.checkpoints();
        id.index > self.committed.index.0
            && id.index.saturating_add(1) >= self.store.reader.bounds().0
            && own.first().is_none_or(|own| own.index < id.index)
    }
}
