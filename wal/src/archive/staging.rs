//! Staging area for a checkpoint and its history during state transfer.
//!
//! ```text
//! 1 ........... upto .......... history_upto ......... index of the checkpoint
//! | archive as it is | staged        | still to come  |
//! ```
//!
//! Invariants:
//! - staged data is unused until it is complete and adopted, which is atomic;
//! - after a crash, the transfer resumes from the last durable point.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use bytes::Bytes;

use super::{
    Archive,
    checkpoint::{Checkpoint, ChunkWriter},
    history::HistoryWriter,
    index_set::IndexSet,
    lanes::{Lane, Lanes},
    manifest::{ArchiveManifest, CheckpointMeta, HistoryMeta},
    read_log,
};
use crate::{CheckpointId, Entry, Reader, error::Error, format::cursor::len_u64};

/// In version 1, the file size grows after every this many files.
const FILES_PER_SIZE_STEP: u64 = 64;

/// An incoming checkpoint and its history. The transfer can be resumed after this is dropped.
#[derive(Debug)]
pub struct Staging {
    archive: Archive,
    meta: CheckpointMeta,
    incoming: Incoming,
    /// All live entries up to this index are staged.
    after: u64,
    history: Lanes<Option<HistoryWriter>>,
    /// The last index before the staged history that `ARCHIVE` lists.
    base: u64,
    listed: Lanes<Vec<HistoryMeta>>,
    /// The live set has no bulk marks.
    is_mixed: bool,
}

/// The checkpoint.
#[derive(Debug)]
enum Incoming {
    Part(ChunkWriter),
    Whole(Checkpoint),
}

impl Staging {
    pub(super) fn begin(archive: &Archive, id: CheckpointId) -> Result<Self, Error> {
        let number = archive.file_set().next_number();
        archive.file_set().change(&mut [], |listing| {
            let before = listing.staged.first().map_or(0, |meta| meta.id.index);
            if listing.staged.iter().any(|meta| meta.id == id) {
                return false;
            }
            if before > id.index {
                // History staged for a later checkpoint may lack entries that are live at this one.
                listing.staged_history.clear();
            }
            listing.staged = vec![CheckpointMeta { number, id }];
            true
        })?;
        let ArchiveManifest { staged, staged_history: listed, upto: base, .. } =
            archive.file_set().listing();
        let meta = staged.first().copied().unwrap_or(CheckpointMeta { number, id });
        let incoming = Incoming::Part(ChunkWriter::resume(archive.io(), meta)?);
        let after = listed.all().map(|file| file.last).max().unwrap_or(base);
        let (archive, history) = (archive.clone(), Lanes::default());
        let mut staging =
            Self { archive, meta, incoming, after, history, base, listed, is_mixed: false };
        staging.write_checkpoint(&[])?;
        Ok(staging)
    }

    /// Whether this is still staged. Writing a checkpoint that is at least as new removes the staged files.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        self.archive.file_set().is_staged(&self.meta)
    }

    /// Bytes of the checkpoint received so far: the offset to request next.
    #[must_use]
    pub fn checkpoint_bytes(&self) -> u64 {
        match &self.incoming {
            Incoming::Part(writer) => writer.len(),
            Incoming::Whole(_) => self.meta.id.bytes,
        }
    }

    /// Appends checkpoint bytes. If the completed checkpoint does not match its id, it is discarded and restarts at
    /// 0.
    ///
    /// # Errors
    /// If a write fails.
    pub fn write_checkpoint(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let id = self.meta.id;
        let Incoming::Part(writer) = &mut self.incoming else { return Ok(()) };
        writer.write(bytes)?;
        if writer.len() < id.bytes {
            return Ok(());
        }
        let io = self.archive.io();
        let is_match = writer.finish()? == id;
        self.incoming = if is_match {
            Incoming::Whole(Checkpoint::open(&**io, self.meta)?)
        } else {
            Incoming::Part(ChunkWriter::restart(io, self.meta)?)
        };
        Ok(())
    }

    /// As [`Archive::read_checkpoint`], but empty until the checkpoint is complete.
    ///
    /// # Errors
    /// As [`Archive::read_checkpoint`].
    pub fn read_checkpoint(&self, offset: u64, bytes_max: usize) -> Result<Bytes, Error> {
        match &self.incoming {
            Incoming::Part(_) => Ok(Bytes::new()),
            Incoming::Whole(checkpoint) => checkpoint.read(offset, bytes_max),
        }
    }

    /// The index up to which all live entries have been received.
    #[must_use]
    pub const fn history_upto(&self) -> u64 {
        self.after
    }

    /// The index up to which the staged history is durable. A transfer resumes after it.
    #[must_use]
    pub fn durable_upto(&self) -> u64 {
        let newest = Lane::ALL.into_iter().filter_map(|lane| self.listed[lane].last());
        newest.fold(self.base, |upto, file| upto.max(file.last))
    }

    /// Stages the entries of `found` that are in `live`, the checkpoint's live set. `found` is everything a peer
    /// has after [`Staging::history_upto`] up to `upto`. Stops before the first live entry that is missing or
    /// corrupt.
    ///
    /// # Errors
    /// If a write fails.
    pub fn add(&mut self, live: &IndexSet, found: Vec<Entry>, upto: u64) -> Result<(), Error> {
        self.is_mixed = !live.has_marks();
        if live.has_marks() && self.archive.files().mixed_upto.is_none() {
            self.settle()?;
            self.archive.file_set().upgrade()?;
        }
        let mixed_upto = self.archive.files().mixed_upto.unwrap_or(u64::MAX);
        let upto = upto.min(self.meta.id.index);
        let mut found = found.into_iter().peekable();
        for index in live.range(self.after.saturating_add(1), upto) {
            while found.next_if(|entry| entry.index < index).is_some() {}
            let entry = found.next_if(|entry| entry.index == index && entry.is_intact());
            self.after = index.saturating_sub(1);
            let Some(entry) = entry else { return Ok(()) };
            let is_bulk = index > mixed_upto && live.is_bulk(index);
            self.push(if is_bulk { Lane::Bulk } else { Lane::Main }, &entry)?;
        }
        self.after = self.after.max(upto);
        Ok(())
    }

    /// Stages about `bytes_max` bytes from the local log, which is committed up to `upto`. Returns false if the log
    /// lacks the next needed entry.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn copy(
        &mut self,
        live: &IndexSet,
        reader: &Reader,
        upto: u64,
        bytes_max: usize,
    ) -> Result<bool, Error> {
        let (before, next) = (self.after, self.after.saturating_add(1));
        let upto = upto.min(self.meta.id.index);
        let (found, last) = match live.next(next).filter(|index| *index <= upto) {
            Some(next) => {
                let found = read_log(reader, next, upto, bytes_max)?;
                let last = found.last().map_or(next, |entry| entry.index);
                (found, last)
            }
            None => (Vec::new(), upto),
        };
        self.add(live, found, last)?;
        Ok(self.after > before)
    }

    /// The entry at `index` in the [settled](Staging::settle) part of the staged history; `None` if it is missing
    /// or damaged.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn entry(&self, index: u64) -> Result<Option<Entry>, Error> {
        for lane in Lane::ALL {
            let Some(&meta) = self.listed[lane].iter().find(|file| index <= file.last) else {
                continue;
            };
            let span = self.archive.file_set().cache().file(meta).around(index)?;
            if let Some(entry) = span.entries.into_iter().find(|entry| entry.index == index) {
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }

    /// Discards the staged history, which turned out not to belong to this checkpoint.
    ///
    /// # Errors
    /// If a write fails.
    pub fn discard_history(&mut self) -> Result<(), Error> {
        self.archive.file_set().change(&mut [], |listing| {
            let is_mine = self.is_listed_in(listing);
            listing.staged_history.clear();
            is_mine
        })?;
        self.listed.clear();
        (self.history, self.after) = (Lanes::default(), self.base);
        Ok(())
    }

    fn push(&mut self, lane: Lane, entry: &Entry) -> Result<(), Error> {
        let history = match &mut self.history[lane] {
            Some(history) => history,
            none => none.insert(HistoryWriter::create(&self.archive, lane)?),
        };
        history.push(entry)?;
        self.after = entry.index;
        let mut bytes_max = self.archive.file_bytes(lane);
        if self.archive.files().mixed_upto.is_none() {
            // Files grow so that any history fits within the file count limit.
            let steps = len_u64(self.listed.len()) / FILES_PER_SIZE_STEP;
            bytes_max = bytes_max.saturating_mul(steps.saturating_add(1));
        }
        if history.len() >= bytes_max { self.settle() } else { Ok(()) }
    }

    /// Makes the staged data durable. This ends the current history files, so call it only occasionally and on
    /// shutdown.
    ///
    /// # Errors
    /// If a write fails.
    pub fn settle(&mut self) -> Result<(), Error> {
        if let Incoming::Part(writer) = &mut self.incoming {
            writer.settle()?;
        }
        // Both lanes end at the same index, from which the transfer can resume.
        let Lanes { main, bulk } = std::mem::take(&mut self.history);
        let mut writers: Vec<HistoryWriter> = main.into_iter().chain(bulk).collect();
        if writers.is_empty() {
            return Ok(());
        }
        let metas = writers.iter_mut().map(|writer| writer.finish(self.after));
        let metas = metas.collect::<Result<Vec<_>, _>>()?;
        let mut made = Vec::from_iter(writers.iter_mut().map(|writer| &mut writer.output));
        let is_listed = self.archive.file_set().change(&mut made, |listing| {
            let is_mine = self.is_listed_in(listing);
            metas.iter().for_each(|meta| listing.staged_history[meta.lane].push(*meta));
            if self.is_mixed {
                listing.mix_upto(self.after);
            }
            is_mine
        })?;
        for meta in metas.into_iter().filter(|_| is_listed) {
            self.listed[meta.lane].push(meta);
        }
        Ok(())
    }

    /// Whether `ARCHIVE` still lists exactly the files that this transfer staged.
    fn is_listed_in(&self, listing: &ArchiveManifest) -> bool {
        listing.upto == self.base
            && listing.staged == [self.meta]
            && listing.staged_history == self.listed
    }

    /// Installs the staged history, and the checkpoint as the archive's only one. Returns false and changes nothing
    /// if the transfer is incomplete or the archive changed meanwhile; the caller then starts again.
    ///
    /// # Errors
    /// If a write fails.
    pub fn adopt(mut self) -> Result<bool, Error> {
        self.settle()?;
        let index = self.meta.id.index;
        if !matches!(self.incoming, Incoming::Whole(_)) || self.after < index {
            return Ok(false);
        }
        self.archive.file_set().change(&mut [], |listing| {
            let is_mine = self.is_listed_in(listing);
            listing.checkpoints = std::mem::take(&mut listing.staged);
            for lane in Lane::ALL {
                listing.history[lane].append(&mut listing.staged_history[lane]);
            }
            listing.upto = listing.upto.max(index);
            listing.live_at = listing.live_at.max(index);
            is_mine
        })
    }
}
