//! Compaction: moves live entries from the log to the history, and drops dead entries from both.
//!
//! ```text
//! | file | file with dead entries | small | small |  log ........ upto | log ...
//! | file | ------- file --------- | --------- file ----------- (full)  |   then the rest
//! ```
//!
//! Invariants:
//! - no live entry is dropped: if one is unreadable, its file is kept and the loss is reported;
//! - a new file atomically replaces its sources;
//! - free space for one extra file is enough, and with [`Compaction::within`] less is;
//! - a step reads and writes about its byte budget.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{cmp::Reverse, sync::Arc};

use super::{
    Archive,
    file_set::Files,
    history::{EntrySpan, HistoryFile, HistoryWriter},
    index_set::IndexSet,
    read_log,
};
use crate::{Entry, Reader, SEGMENT_BYTES_MIN, error::Error, reader::fetch::entry_bytes};

/// A file is rewritten when more than `1 / DEAD_SHARE` of its bytes are dead.
const DEAD_SHARE: u64 = 10;
/// The same while disk space is short.
const DEAD_SHARE_WHEN_SHORT: u64 = 100;
/// With less room than this, moving entries from the log would only create tiny files.
const FILE_BYTES_MIN: u64 = SEGMENT_BYTES_MIN;

/// Selects the entries that a compaction retains.
#[derive(Clone, Debug)]
pub struct RetainFilter {
    /// The entries that are live at the checkpoint `live_at`. All others up to `upto` are dropped.
    pub live: Arc<IndexSet>,
    /// The index of that checkpoint. A filter older than [`Archive::live_at`] has no effect.
    pub live_at: u64,
    /// The last index to move to the history.
    pub upto: u64,
    /// Whether to rewrite every file that has a dead entry, and not only those where it saves enough space.
    pub erases: bool,
}

/// An incremental compaction. If it is dropped early, finished files are kept.
#[derive(Debug)]
pub struct Compaction {
    archive: Archive,
    reader: Reader,
    filter: RetainFilter,
    /// The last index that has been compacted.
    done: u64,
    rewrite: Option<Rewrite>,
    lost: IndexSet,
    /// The bytes by which the history may still grow, if disk space is short.
    room: Option<u64>,
    /// The files to rewrite singly before all else, the emptiest last. `None` until the first step.
    emptiest: Option<Vec<Arc<HistoryFile>>>,
    is_out_of_room: bool,
}

/// A history file being written.
#[derive(Debug)]
struct Rewrite {
    /// The files being replaced. The new file may also cover part of the log.
    files: Vec<Arc<HistoryFile>>,
    writer: HistoryWriter,
    /// The last index that earlier files cover.
    before: u64,
    /// The last index processed.
    after: u64,
    /// The highest index that the new file may cover.
    upto: u64,
    /// The size at which the new file ends, even before `upto`.
    bytes_max: u64,
    /// A live entry could not be read.
    is_lossy: bool,
}

impl Compaction {
    pub(super) fn new(archive: &Archive, reader: &Reader, filter: RetainFilter) -> Self {
        let (archive, reader, lost) = (archive.clone(), reader.clone(), IndexSet::default());
        Self {
            archive,
            reader,
            filter,
            done: 0,
            rewrite: None,
            lost,
            room: None,
            emptiest: None,
            is_out_of_room: false,
        }
    }

    /// Adapts the compaction to a disk that is short of space. It first drops dead entries file by file, the emptiest
    /// first, and uses about `room` more bytes at most. The space that it frees is added to the room.
    #[must_use]
    pub const fn within(mut self, room: u64) -> Self {
        self.room = Some(room);
        self
    }

    /// Whether some work was left out, because its result would not fit [within](Self::within) the room.
    #[must_use]
    pub const fn is_out_of_room(&self) -> bool {
        self.is_out_of_room
    }

    /// Reads about `bytes_max` more bytes and writes the live entries. Returns false when done.
    ///
    /// # Errors
    /// On an I/O error. The file in progress is abandoned.
    pub fn step(&mut self, bytes_max: usize) -> Result<bool, Error> {
        let next = match self.rewrite.take() {
            None => self.next_rewrite()?,
            begun => begun,
        };
        let Some(mut rewrite) = next else { return Ok(false) };
        let mut budget = bytes_max.max(1);
        while budget > 0 {
            if rewrite.is_finished() {
                self.end(rewrite)?;
                return Ok(true);
            }
            let EntrySpan { entries, last, .. } = self.read(&rewrite, budget)?;
            let size: usize = entries.iter().map(entry_bytes).sum();
            budget = budget.saturating_sub(size.max(1));
            self.take(&mut rewrite, entries, last)?;
        }
        self.rewrite = Some(rewrite);
        Ok(true)
    }

    /// The live entries found unreadable so far. Their files are not rewritten. [Repair them](Archive::put_back),
    /// or remove them from the live set if they are no longer needed, then compact again.
    #[must_use]
    pub const fn lost(&self) -> &IndexSet {
        &self.lost
    }

    /// Selects the next files to merge into one. The last merge also takes entries from the log.
    fn next_rewrite(&mut self) -> Result<Option<Rewrite>, Error> {
        let files = self.archive.files();
        let room = self.room.unwrap_or(u64::MAX);
        let bytes_max = self.archive.file_bytes().min(room.max(FILE_BYTES_MIN));
        if self.filter.live_at < files.live_at {
            // With an older live set, entries dropped since then would look lost.
            return Ok(None);
        }
        if let Some((before, file)) = self.next_emptiest(&files, room) {
            let upto = file.meta.last;
            return self.begin(vec![file], before, upto, u64::MAX).map(Some);
        }
        loop {
            let (mut taken, mut bytes, mut is_due) = (Vec::new(), 0_u64, false);
            let mut left =
                files.history.iter().filter(|file| file.meta.last > self.done).peekable();
            if let Some(file) = left.next_if(|file| self.has_lost(self.done, file.meta.last)) {
                self.done = file.meta.last;
                continue;
            }
            let mut after = self.done;
            while let Some(file) = left.peek() {
                let (live_bytes, is_dirty) = self.assess(file);
                let is_full = !taken.is_empty() && bytes.saturating_add(live_bytes) > bytes_max;
                if is_full || self.has_lost(after, file.meta.last) {
                    break;
                }
                after = file.meta.last;
                bytes = bytes.saturating_add(live_bytes);
                is_due |= is_dirty;
                taken.extend(left.next().cloned());
            }
            let is_last = left.peek().is_none();
            let mut upto = taken.last().map_or(self.done, |file| file.meta.last);
            // Do not merge log entries into a large file.
            let takes_log = self.takes_log(&files) && is_last && bytes <= bytes_max / 2;
            if takes_log {
                upto = self.filter.upto;
            } else if taken.is_empty() {
                return Ok(None);
            }
            if takes_log || is_due || taken.len() > 1 {
                let adds_entries =
                    takes_log && self.filter.live.count(files.upto.saturating_add(1), upto) > 0;
                if bytes <= room && (!adds_entries || room >= FILE_BYTES_MIN) {
                    return self.begin(taken, self.done, upto, bytes_max).map(Some);
                }
                self.is_out_of_room = true;
            }
            self.done = upto;
        }
    }

    /// The next file to rewrite singly, and the last index that earlier files cover. A file without live entries
    /// needs no room.
    fn next_emptiest(&mut self, files: &Files, room: u64) -> Option<(u64, Arc<HistoryFile>)> {
        self.room?;
        if self.emptiest.is_none() {
            let mut dirty: Vec<_> =
                files.history.iter().filter(|file| self.assess(file).1).cloned().collect();
            dirty.sort_by_cached_key(|file| Reverse(file.live_bytes(&self.filter.live).0));
            self.emptiest = Some(dirty);
        }
        let fits = |file: &mut Arc<HistoryFile>| file.live_bytes(&self.filter.live).0 <= room;
        let Some(file) = self.emptiest.as_mut()?.pop_if(fits) else {
            self.emptiest = Some(Vec::new());
            return None;
        };
        let earlier =
            files.history.iter().map(|it| it.meta.last).take_while(|last| *last < file.meta.last);
        Some((earlier.last().unwrap_or(0), file))
    }

    fn begin(
        &self,
        files: Vec<Arc<HistoryFile>>,
        before: u64,
        upto: u64,
        bytes_max: u64,
    ) -> Result<Rewrite, Error> {
        let writer = HistoryWriter::create(&self.archive)?;
        Ok(Rewrite { files, writer, before, after: before, upto, bytes_max, is_lossy: false })
    }

    /// Whether a live entry in `after + 1..=last` is known to be unreadable.
    fn has_lost(&self, after: u64, last: u64) -> bool {
        self.lost.next(after.saturating_add(1)).is_some_and(|index| index <= last)
    }

    fn takes_log(&self, files: &Files) -> bool {
        let upto = self.filter.upto;
        // Entries after the last file are read from the log, even if the history covers them.
        let before = files.history.last().map_or(0, |file| file.meta.last);
        files.upto < upto && self.done < upto && !self.has_lost(before, upto)
    }

    /// Estimates the file's live bytes and whether it should be rewritten.
    fn assess(&self, file: &HistoryFile) -> (u64, bool) {
        let (live_bytes, has_dead) = file.live_bytes(&self.filter.live);
        let dead_bytes = file.meta.bytes.saturating_sub(live_bytes);
        let share = if self.room.is_some() { DEAD_SHARE_WHEN_SHORT } else { DEAD_SHARE };
        let is_worthwhile = dead_bytes.saturating_mul(share) > file.meta.bytes;
        let repaired = self.archive.shared.repaired.next(self.done.saturating_add(1));
        let has_repairs = repaired.is_some_and(|index| index <= file.meta.last);
        let is_dirty = has_dead && (is_worthwhile || self.filter.erases);
        (live_bytes, is_dirty || has_repairs || file.needs_rewrite())
    }

    /// Reads the next range, from a source file or the log.
    fn read(&self, rewrite: &Rewrite, bytes_max: usize) -> Result<EntrySpan, Error> {
        let next = rewrite.after.saturating_add(1);
        if let Some(file) = rewrite.files.iter().find(|file| file.meta.last >= next) {
            return file.around(next);
        }
        let nothing = |last| EntrySpan { entries: Vec::new(), first: next, last, damage: None };
        let live = self.filter.live.next(next).filter(|index| *index <= rewrite.upto);
        let Some(next) = live else { return Ok(nothing(rewrite.upto)) };
        let entries = read_log(&self.reader, next, rewrite.upto, bytes_max)?;
        let last = entries.last().map_or(next, |entry| entry.index);
        Ok(EntrySpan { entries, ..nothing(last) })
    }

    /// Writes the live entries up to `last`; those missing from `found` are recorded as lost.
    fn take(&mut self, rewrite: &mut Rewrite, found: Vec<Entry>, last: u64) -> Result<(), Error> {
        let last = last.min(rewrite.upto);
        let mut found = found.into_iter().peekable();
        for index in self.filter.live.range(rewrite.after.saturating_add(1), last) {
            while found.next_if(|entry| entry.index < index).is_some() {}
            let entry = found.next_if(|entry| entry.index == index);
            if let Some(entry) = entry.or_else(|| self.archive.shared.repaired.get(index)) {
                rewrite.writer.push(&entry)?;
            } else {
                self.lost.insert(index);
                rewrite.is_lossy = true;
            }
        }
        rewrite.after = last;
        Ok(())
    }

    /// Replaces the source files with the new one, unless that would lose a live entry.
    fn end(&mut self, rewrite: Rewrite) -> Result<(), Error> {
        let Rewrite { files, mut writer, before, after, is_lossy, .. } = rewrite;
        if is_lossy {
            // The next step rewrites the same files once more, without the part that cannot be read.
            return Ok(());
        }
        // A file that was rewritten out of order leaves the earlier ones still to do.
        if before == self.done {
            self.done = after;
        }
        let meta = if writer.is_empty() { None } else { Some(writer.finish(after)?) };
        let made = meta.and(Some(&mut writer.output));
        let is_new = self.archive.file_set().change(made, |listing| {
            let start = listing.history.partition_point(|file| file.last <= before);
            let end = start.saturating_add(files.len());
            let there = listing.history.get(start..end).unwrap_or_default();
            // A state transfer may have changed the files meanwhile; the new file is then obsolete.
            let is_there = there.iter().eq(files.iter().map(|file| &file.meta));
            if is_there {
                listing.history.splice(start..end, meta);
            }
            if listing.upto < after {
                // The staged history continued the old files, so it is now invalid.
                listing.staged_history.clear();
                listing.upto = after;
            }
            listing.live_at = listing.live_at.max(self.filter.live_at);
            is_there && listing.history.is_sorted_by_key(|file| file.last)
        })?;
        if is_new {
            let freed = files.iter().map(|file| file.meta.bytes).sum();
            let used = meta.map_or(0, |meta| meta.bytes);
            self.room = self.room.map(|room| room.saturating_add(freed).saturating_sub(used));
            self.archive.shared.repaired.forget(before.saturating_add(1), after);
        }
        Ok(())
    }
}

impl Rewrite {
    fn is_finished(&self) -> bool {
        let is_in_log = self.files.last().is_none_or(|file| file.meta.last <= self.after);
        self.after >= self.upto || is_in_log && self.writer.len() >= self.bytes_max
    }
}
