//! The archive: checkpoints (Raft's snapshots), plus the older log entries that are still live.
//!
//! ```text
//! 1 ............... upto ............... newest checkpoint ....... last entry
//! | history files        | segments of the log ............................ |
//! | live entries, gaps   | every entry
//! ```
//!
//! The archive is stored in the log's directory and may be opened only while that log is open. It has no thread or
//! clock: the caller drives it.
//!
//! Invariants:
//! - a file is complete and durable before `ARCHIVE` lists it, and is removed only after it is unlisted, so a crash
//!   leaves the old or the new state, plus orphan files;
//! - a read keeps using the files that existed when it began.
//!
//! **Erased or lost.** An entry that is absent from the archive was dead at the checkpoint [`Archive::live_at`],
//! and dead entries stay dead. (An entry is live while the state still needs it, and dead afterwards.) So if the
//! state at that index or later shows the entry as live, it has been lost and must be repaired.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod checkpoint;
mod compaction;
mod file_cache;
mod file_reader;
mod file_set;
mod file_writer;
mod files;
mod header;
mod history;
mod index_set;
mod lanes;
mod list_files;
mod manifest;
mod manifest_file;
mod repair_buffer;
mod rewrite;
mod scrub;
mod snapshot;
mod staging;

use std::{mem, sync::Arc};

use bytes::Bytes;

use self::{
    checkpoint::Checkpoint, file_set::FileSet, files::Files, lanes::Lane,
    repair_buffer::RepairBuffer,
};
pub use self::{
    checkpoint::{CHUNK_BYTES, CheckpointWriter, UnlistedCheckpoint},
    compaction::{Compaction, RetainFilter},
    index_set::IndexSet,
    manifest::CheckpointId,
    scrub::{ArchiveScrub, Corruption, RottenPart},
    snapshot::Snapshot,
    staging::Staging,
};
use crate::{
    Entry, Identity, Options, Reader, disk::io::Io, error::Error, format::cursor::len_u64,
};

/// Bytes of the log moved to the history per step.
const STEP_BYTES: usize = 1 << 20;
/// Target number of history files in version 1; beyond it, new files get larger.
const TARGET_FILE_COUNT: u64 = 512;
/// In version 2, a file of the main lane has this fraction of a segment's size, and a bulk file has the rest. Erasing a
/// small entry and a bulk entry together then rewrites about one segment's worth.
const SMALL_FILE_DIVISOR: u64 = 4;
/// From this average distance between wanted entries, few share a block, so checking whole blocks wastes time.
const SPARSE_GAP: u64 = 16;

/// Checkpoints and history. Cheap to clone; any thread may use it.
#[derive(Clone, Debug)]
pub struct Archive {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    file_set: FileSet,
    repaired: RepairBuffer,
    /// The size of a segment, from which the sizes of history files follow.
    file_bytes: u64,
}

/// Reads consecutive log entries from `first`; empty if that entry is missing or corrupt.
fn read_log(reader: &Reader, first: u64, last: u64, bytes_max: usize) -> Result<Vec<Entry>, Error> {
    match reader.read(first, last, bytes_max) {
        Err(error @ (Error::Io { .. } | Error::Poisoned)) => Err(error),
        read => Ok(read.unwrap_or_default()),
    }
}

impl Archive {
    /// Opens or creates the archive in the directory of an open log. History files are up to about the size of a
    /// segment.
    ///
    /// # Errors
    /// [`Error::Damaged`] if archive files exist but `ARCHIVE` is unreadable. Also fails if the archive belongs to
    /// another node or a newer version, or on an I/O error.
    pub fn open(io: Arc<dyn Io>, identity: Identity, options: &Options) -> Result<Self, Error> {
        let (file_set, repaired) = (FileSet::open(io, identity)?, RepairBuffer::default());
        let shared = Shared { file_set, repaired, file_bytes: options.segment_bytes };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Removes an unreadable or unwanted archive. Purged entries then exist only on other nodes:
    /// [stage](Archive::stage) them from there.
    ///
    /// # Errors
    /// If a write fails.
    pub fn remove(io: &dyn Io) -> Result<(), Error> {
        FileSet::remove(io)
    }

    /// The checkpoints that are kept, at most two, newest first.
    #[must_use]
    pub fn checkpoints(&self) -> Vec<CheckpointId> {
        self.files().checkpoints.iter().map(|checkpoint| checkpoint.meta.id).collect()
    }

    /// The checkpoints from which a log that starts at `first` can be replayed. After a state transfer, the log may
    /// start well after the older checkpoint.
    #[must_use]
    pub fn checkpoints_before(&self, first: u64) -> Vec<CheckpointId> {
        let mut ids = self.checkpoints();
        ids.retain(|id| first <= id.index.saturating_add(1));
        ids
    }

    /// The last index covered by the history. The log may be purged up to it.
    #[must_use]
    pub fn upto(&self) -> u64 {
        self.files().upto
    }

    /// The index of the checkpoint that the history was last filtered by.
    #[must_use]
    pub fn live_at(&self) -> u64 {
        self.files().live_at
    }

    /// Drops all checkpoints, for use when none is readable, and keeps the history. The state is restored by
    /// [staging](Archive::stage) a checkpoint from another node.
    ///
    /// # Errors
    /// If a write fails.
    pub fn drop_checkpoints(&self) -> Result<(), Error> {
        let dropped = self
            .file_set()
            .change(&mut [], |listing| !mem::take(&mut listing.checkpoints).is_empty());
        dropped.map(drop)
    }

    /// Writes a checkpoint of the state after the entry at `index`.
    ///
    /// # Errors
    /// If a write fails.
    pub fn begin_checkpoint(&self, index: u64, term: u64) -> Result<CheckpointWriter, Error> {
        CheckpointWriter::begin(self, index, term)
    }

    /// Reads and verifies up to `bytes_max` bytes of a checkpoint at `offset`, stopping at the next multiple of
    /// [`CHUNK_BYTES`]. Returns empty bytes at the end, and `None` for an unknown checkpoint.
    ///
    /// # Errors
    /// [`Error::Rotten`] if the chunk is corrupt, or an I/O error.
    pub fn read_checkpoint(
        &self,
        id: &CheckpointId,
        offset: u64,
        bytes_max: usize,
    ) -> Result<Option<Bytes>, Error> {
        let checkpoint = self.checkpoint(id);
        checkpoint.map(|checkpoint| checkpoint.read(offset, bytes_max)).transpose()
    }

    /// Repairs the checkpoint chunk at `offset` with another node's copy. Returns false if `bytes` is not a whole
    /// chunk of this checkpoint.
    ///
    /// # Errors
    /// If a write fails.
    pub fn put_back_chunk(
        &self,
        id: &CheckpointId,
        offset: u64,
        bytes: &[u8],
    ) -> Result<bool, Error> {
        let checkpoint = self.checkpoint(id);
        checkpoint.map_or(Ok(false), |checkpoint| checkpoint.put_back(&**self.io(), offset, bytes))
    }

    fn checkpoint(&self, id: &CheckpointId) -> Option<Arc<Checkpoint>> {
        let files = self.files();
        files.checkpoints.iter().find(|checkpoint| checkpoint.meta.id == *id).cloned()
    }

    /// The entry at `index`, or `None` if the history does not contain it.
    ///
    /// # Errors
    /// [`Error::Rotten`] if the entry is corrupt or corruption hides whether it exists, or an I/O error.
    pub fn entry(&self, index: u64) -> Result<Option<Entry>, Error> {
        Ok(self.pick(&[index])?.pop())
    }

    /// Reads the entries at the given ascending indexes, skipping those not in the history. Adjacent entries share
    /// a read.
    ///
    /// # Errors
    /// As [`Archive::entry`], for the first that fails.
    pub fn pick(&self, indexes: &[u64]) -> Result<Vec<Entry>, Error> {
        loop {
            let files = self.files();
            let picked = self.pick_from(&files, indexes);
            // Retry a failed read if the files have changed: a compaction may have written the lost entry to a new
            // file.
            if picked.is_ok() || Arc::ptr_eq(&files, &self.files()) {
                return picked;
            }
        }
    }

    fn pick_from(&self, files: &Files, indexes: &[u64]) -> Result<Vec<Entry>, Error> {
        let (mut picked, mut lookup) = (Vec::new(), files.lookup());
        let span = indexes.last().zip(indexes.first()).map_or(0, |(to, from)| to.abs_diff(*from));
        let is_sparse = span.checked_div(len_u64(indexes.len())) >= Some(SPARSE_GAP);
        for &index in indexes {
            if is_sparse
                && let Some(file) = files.from(Lane::Main, index).first()
                && let Some(entry) = file.open()?.single(index)?
            {
                picked.push(entry);
                continue;
            }
            let found = match lookup.find(Lane::Main, index)? {
                None => lookup.find(Lane::Bulk, index)?,
                found => found,
            };
            match found.or_else(|| self.shared.repaired.get(index)) {
                Some(entry) => picked.push(entry),
                None => lookup.check()?,
            }
        }
        Ok(picked)
    }

    /// Reads the stored entries in `after + 1..=upto`, in order: at most `bytes_max` bytes (32 per entry plus its
    /// payload), but at least one entry if any exists.
    ///
    /// # Errors
    /// [`Error::Rotten`] if corruption precedes the first entry (later corruption only ends the result), or an I/O
    /// error.
    pub fn entries(&self, after: u64, upto: u64, bytes_max: usize) -> Result<Vec<Entry>, Error> {
        self.files().entries(after, upto, bytes_max)
    }

    /// Repairs a lost history entry with another node's copy. [`Archive::entry`] serves it from memory until the
    /// next compaction writes it. Returns false if the entry is corrupt or the buffer is full until a compaction
    /// runs.
    #[must_use]
    pub fn put_back(&self, entry: Entry) -> bool {
        let files = self.files();
        let file_of = |lane| files.from(lane, entry.index).first();
        // The range of a damaged block also has intact entries of the other lane, whose file needs no rewrite.
        let stored = |lane| files.lookup().find(lane, entry.index).ok().flatten();
        if Lane::ALL.into_iter().any(|lane| stored(lane).as_ref() == Some(&entry)) {
            return true;
        }
        let lengths = Lane::ALL.into_iter().filter_map(file_of).map(|file| file.meta.bytes);
        let longest = lengths.fold(self.file_bytes(Lane::Bulk), u64::max);
        self.shared.repaired.insert(entry, longest.saturating_mul(2))
    }

    /// Builds the compaction filter from the entries that are live at the newest checkpoint. The history extends to
    /// the older checkpoint, so a node can start from either. If the checkpoint was adopted, or the log restarted
    /// after it, the history extends up to that checkpoint. Returns `None` if there is no history to build yet.
    #[must_use]
    pub fn sieve(
        &self,
        reader: &Reader,
        live_at: u64,
        live: impl FnOnce() -> IndexSet,
    ) -> Option<RetainFilter> {
        let checkpoints = self.checkpoints();
        let newest = checkpoints.first().filter(|newest| newest.index == live_at)?;
        let older = checkpoints.get(1).map_or(0, |older| older.index);
        let upto = older.max(self.upto()).max(reader.bounds().0.saturating_sub(1));
        (0 < upto && upto <= newest.index).then(|| RetainFilter {
            live: Arc::new(live()),
            live_at,
            upto,
            erases: false,
        })
    }

    /// Starts a compaction, which moves live log entries to the history and drops dead ones. Nothing happens before
    /// the first [step](Compaction::step).
    ///
    /// # Panics
    /// If `filter.upto` is beyond the end of the log or beyond `filter.live_at`.
    #[must_use]
    pub fn compact(&self, reader: &Reader, filter: RetainFilter) -> Compaction {
        let last = reader.bounds().1;
        assert!(filter.upto <= last, "history up to {} of a log up to {last}", filter.upto);
        assert!(filter.upto <= filter.live_at, "{} is beyond {}", filter.upto, filter.live_at);
        Compaction::new(self, reader, filter)
    }

    /// Moves all entries that are live at the checkpoint `live_at` to the history, before the log, which ends
    /// earlier, is [discarded](crate::Log::follow). Unreadable entries are skipped. The log's tail may be
    /// uncommitted, so use this only if no other node's log can override it.
    ///
    /// # Errors
    /// If a write fails.
    pub fn take_over(&self, reader: &Reader, live: IndexSet, live_at: u64) -> Result<(), Error> {
        let (mut live, upto) = (Arc::new(live), reader.bounds().1);
        loop {
            let filter = RetainFilter { live: Arc::clone(&live), live_at, upto, erases: false };
            let mut compaction = self.compact(reader, filter);
            while compaction.step(STEP_BYTES)? {}
            let lost = compaction.lost();
            if lost.next(0).is_none() {
                return Ok(());
            }
            live = Arc::new(live.excluding(lost));
        }
    }

    /// Starts or resumes receiving a checkpoint and its history from other nodes. A transfer of another checkpoint
    /// is abandoned, but history that is valid for both is kept.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn stage(&self, id: CheckpointId) -> Result<Staging, Error> {
        Staging::begin(self, id)
    }

    /// Creates a scrubber that rereads the archive in a loop.
    #[must_use]
    pub fn scrub(&self) -> ArchiveScrub {
        ArchiveScrub::new(self)
    }

    /// Bytes of all files of the archive.
    pub(crate) fn bytes(&self) -> u64 {
        let checkpoints = self.checkpoints().into_iter().map(|id| id.bytes).sum();
        self.files().history_bytes.saturating_add(checkpoints)
    }

    /// Whether files from before the [upgrade](IndexSet::with_bulk) remain to be split. Each compaction splits one.
    #[must_use]
    pub fn has_mixed_files(&self) -> bool {
        self.files().mixed_upto.is_some_and(|mixed_upto| mixed_upto > 0)
    }

    /// Target size of a history file. Version 1 raises it to limit the number of files.
    fn file_bytes(&self, lane: Lane) -> u64 {
        let (files, bytes) = (self.files(), self.shared.file_bytes);
        match (files.mixed_upto, lane) {
            (None, _) => bytes.max(files.history_bytes / TARGET_FILE_COUNT),
            (Some(_), Lane::Main) => bytes / SMALL_FILE_DIVISOR,
            (Some(_), Lane::Bulk) => bytes.saturating_sub(bytes / SMALL_FILE_DIVISOR),
        }
    }

    /// The size at which a rewritten file is divided. A file exceeds its target by up to one step, and is not divided
    /// for that.
    fn bytes_limit(&self, lane: Lane) -> u64 {
        let target = self.file_bytes(lane);
        self.files().mixed_upto.map_or(u64::MAX, |_| target.saturating_add(target / 8))
    }

    fn file_set(&self) -> &FileSet {
        &self.shared.file_set
    }

    fn files(&self) -> Arc<Files> {
        self.file_set().files()
    }

    fn io(&self) -> &Arc<dyn Io> {
        self.file_set().io()
    }
}
