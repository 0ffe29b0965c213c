//! A checkpoint and the history that belongs to it, on their way here from other nodes.
//!
//! ```text
//! 1 ........... upto .......... history_upto ......... index of the checkpoint
//! | archive as it is | staged        | still to come  |
//! ```
//!
//! What always holds: nothing of it counts before it is whole and adopted, and then all of it does at once;
//! after a crash it goes on where it was, but for what was not yet settled.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use bytes::Bytes;

use super::{
    Archive,
    checkpoint::{Checkpoint, ChunkWriter},
    history::{HistoryFile, HistoryWriter},
    index_set::IndexSet,
    listing::{Kept, Listing, Sifted},
    read_log,
};
use crate::{CheckpointId, Entry, Reader, error::Error, format::codec::len_u64};

/// After this many files of one length the next ones are longer.
const FILES_STAGED_ALIKE: u64 = 64;

/// A checkpoint and its history while they arrive. Dropped, the work can be gone on with.
#[derive(Debug)]
pub struct Staging {
    archive: Archive,
    kept: Kept,
    arriving: Arriving,
    /// Everything live up to this entry is there.
    after: u64,
    history: Option<HistoryWriter>,
    /// The entry that the listed part of the staged history follows.
    base: u64,
    listed: Vec<Sifted>,
}

/// The checkpoint.
#[derive(Debug)]
enum Arriving {
    Part(ChunkWriter),
    Whole(Checkpoint),
}

impl Staging {
    pub(super) fn begin(archive: &Archive, id: CheckpointId) -> Result<Self, Error> {
        let number = archive.book().next_number();
        archive.book().change(None, |listing| {
            let before = listing.staged.first().map_or(0, |kept| kept.id.index);
            if listing.staged.iter().any(|kept| kept.id == id) {
                return false;
            }
            if before > id.index {
                // Of the history that belongs to a later checkpoint, too much may have been dead.
                listing.staged_history.clear();
            }
            listing.staged = vec![Kept { number, id }];
            true
        })?;
        let Listing { staged, staged_history: listed, upto: base, .. } = archive.book().listing();
        let kept = staged.first().copied().unwrap_or(Kept { number, id });
        let arriving = Arriving::Part(ChunkWriter::resume(archive.io(), kept)?);
        let after = listed.last().map_or(base, |file| file.last);
        let archive = archive.clone();
        let mut staging = Self { archive, kept, arriving, after, history: None, base, listed };
        staging.write_checkpoint(&[])?;
        Ok(staging)
    }

    /// Is it still wanted? Once the archive has written a checkpoint as new, the staged files are gone.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        self.archive.book().is_staged(&self.kept)
    }

    /// How many bytes of the checkpoint are there: those from here on are wanted, up to its length.
    #[must_use]
    pub fn checkpoint_bytes(&self) -> u64 {
        match &self.arriving {
            Arriving::Part(writer) => writer.len(),
            Arriving::Whole(_) => self.kept.id.bytes,
        }
    }

    /// Add the bytes that follow. When they are the last and all together are not this checkpoint, none is
    /// there any more.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn write_checkpoint(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let id = self.kept.id;
        let Arriving::Part(writer) = &mut self.arriving else { return Ok(()) };
        writer.write(bytes)?;
        if writer.len() < id.bytes {
            return Ok(());
        }
        let io = self.archive.io();
        let is_it = writer.finish()? == id;
        self.arriving = if is_it {
            Arriving::Whole(Checkpoint::open(&**io, self.kept)?)
        } else {
            Arriving::Part(ChunkWriter::restart(io, self.kept)?)
        };
        Ok(())
    }

    /// As [`Archive::read_checkpoint`], once the checkpoint is whole; before, nothing.
    ///
    /// # Errors
    /// As there.
    pub fn read_checkpoint(&self, offset: u64, bytes_max: usize) -> Result<Bytes, Error> {
        match &self.arriving {
            Arriving::Part(_) => Ok(Bytes::new()),
            Arriving::Whole(checkpoint) => checkpoint.read(offset, bytes_max),
        }
    }

    /// Everything live up to this entry is there: what follows is wanted, up to the checkpoint's index.
    #[must_use]
    pub const fn history_upto(&self) -> u64 {
        self.after
    }

    /// Take what is live of `found`, which is all that somebody has of the entries after
    /// [`Staging::history_upto`] up to `upto`; `live` is what the checkpoint says. It ends before the first
    /// live one that is not there or damaged.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn add(&mut self, live: &IndexSet, found: Vec<Entry>, upto: u64) -> Result<(), Error> {
        let upto = upto.min(self.kept.id.index);
        let mut found = found.into_iter().peekable();
        for index in live.range(self.after.saturating_add(1), upto) {
            while found.next_if(|entry| entry.index < index).is_some() {}
            let entry = found.next_if(|entry| entry.index == index && entry.is_intact());
            self.after = index.saturating_sub(1);
            let Some(entry) = entry else { return Ok(()) };
            self.push(&entry)?;
        }
        self.after = self.after.max(upto);
        Ok(())
    }

    /// Add entries from the node's own log, whose entries up to `upto` are committed: about `bytes_max` bytes.
    /// False when the log has nothing that is wanted next.
    ///
    /// # Errors
    /// When the disk cannot be written or the system refuses.
    pub fn copy(
        &mut self,
        live: &IndexSet,
        reader: &Reader,
        upto: u64,
        bytes_max: usize,
    ) -> Result<bool, Error> {
        let (before, next) = (self.after, self.after.saturating_add(1));
        let upto = upto.min(self.kept.id.index);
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

    /// The entry at `index` in the [settled](Staging::settle) part of the staged history; none when it is missing
    /// or damaged.
    ///
    /// # Errors
    /// When the system refuses.
    pub fn entry(&self, index: u64) -> Result<Option<Entry>, Error> {
        let Some(&sifted) = self.listed.iter().find(|file| index <= file.last) else {
            return Ok(None);
        };
        let identity = self.archive.book().listing().identity;
        let file = HistoryFile::open(&**self.archive.io(), &identity, sifted)?;
        Ok(file.around(index)?.entries.into_iter().find(|entry| entry.index == index))
    }

    /// Discards the staged history, which turned out not to belong to this checkpoint.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn discard_history(&mut self) -> Result<(), Error> {
        self.archive.book().change(None, |listing| {
            let is_mine = self.is_listed_in(listing);
            listing.staged_history.clear();
            is_mine
        })?;
        self.listed.clear();
        (self.history, self.after) = (None, self.base);
        Ok(())
    }

    fn push(&mut self, entry: &Entry) -> Result<(), Error> {
        let history = match &mut self.history {
            Some(history) => history,
            none => none.insert(HistoryWriter::create(&self.archive)?),
        };
        history.push(entry)?;
        self.after = entry.index;
        // Files become longer and longer, so that any history fits into the number of files that there may be.
        let lengths = len_u64(self.listed.len()) / FILES_STAGED_ALIKE;
        let bytes_max = self.archive.file_bytes().saturating_mul(lengths.saturating_add(1));
        if history.len() >= bytes_max { self.settle() } else { Ok(()) }
    }

    /// Make durable what is there, so that a crash does not lose it. Of the history this ends a file: at an
    /// orderly stop and now and then is enough.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn settle(&mut self) -> Result<(), Error> {
        if let Arriving::Part(writer) = &mut self.arriving {
            writer.settle()?;
        }
        let Some(mut history) = self.history.take() else { return Ok(()) };
        let sifted = history.finish(self.after)?;
        let is_listed = self.archive.book().change(Some(&mut history.output), |listing| {
            let is_mine = self.is_listed_in(listing);
            listing.staged_history.push(sifted);
            is_mine
        })?;
        self.listed.extend(is_listed.then_some(sifted));
        Ok(())
    }

    /// Is this still what the archive lists as staged? If not, somebody else has changed it.
    fn is_listed_in(&self, listing: &Listing) -> bool {
        listing.upto == self.base
            && listing.staged == [self.kept]
            && listing.staged_history == self.listed
    }

    /// From now on this is the archive's only checkpoint, and the history up to it is there. False, and nothing
    /// is changed, when not all has come, or the archive went on by itself: then begin again.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn adopt(mut self) -> Result<bool, Error> {
        self.settle()?;
        let index = self.kept.id.index;
        if !matches!(self.arriving, Arriving::Whole(_)) || self.after < index {
            return Ok(false);
        }
        self.archive.book().change(None, |listing| {
            let is_mine = self.is_listed_in(listing);
            listing.checkpoints = std::mem::take(&mut listing.staged);
            listing.history.append(&mut listing.staged_history);
            listing.upto = listing.upto.max(index);
            listing.live_at = listing.live_at.max(index);
            is_mine
        })
    }
}
