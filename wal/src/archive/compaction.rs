//! Compaction: moves live entries from the log to the history, and drops dead entries from both.
//!
//! ```text
//! | file | file with dead entries | small | small | small |  log ........ upto | log ...
//! | file | ------- file --------- | -------- file ------- | file | file ------ |
//! ```
//!
//! It rewrites the files of each lane that need it, then takes the log, and then splits one file of version 1.
//!
//! Dead entries are found by counting. A file's count depends on the bulk marks, which can change or be missing, so it
//! is only a hint. The count of both lanes together does not, and it decides when an erasure is complete.
//!
//! Invariants:
//! - a file that needs no rewrite is not opened, unless the hints have missed a dead entry;
//! - free space for one extra file of each lane is enough, and with [`Compaction::within`] less is;
//! - a step reads and writes about its byte budget.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{cmp::Reverse, sync::Arc};

use super::{
    Archive,
    file_cache::HistoryFile,
    files::Files,
    index_set::IndexSet,
    lanes::{Lane, Lanes},
    rewrite::{Context, Output, Rewrite, Source},
};
use crate::{Reader, SEGMENT_BYTES_MIN, error::Error};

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
    context: Context,
    /// The last index to move to the history.
    upto: u64,
    erases: bool,
    /// Whether the hints have missed a dead entry, so that every file is rewritten until it is gone.
    is_sweeping: bool,
    phase: Phase,
    /// The last index up to which each lane's files have been compacted.
    done: Lanes<u64>,
    rewrite: Option<Rewrite>,
    /// The bytes by which the history may still grow, if disk space is short.
    room: Option<u64>,
    /// The files to rewrite singly before all else, the emptiest last.
    emptiest: Vec<(u64, Arc<HistoryFile>)>,
    is_out_of_room: bool,
}

/// The parts of a compaction, in their order.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Phase {
    Start,
    Emptiest,
    Files(Lane),
    Count,
    Log,
    /// A file is being split, after which the main lane is mixed only up to this index.
    Split(u64),
    Done,
}

impl Compaction {
    pub(super) fn new(archive: &Archive, reader: &Reader, filter: RetainFilter) -> Self {
        let RetainFilter { live, live_at, upto, erases } = filter;
        let (archive, reader) = (archive.clone(), reader.clone());
        let (assigned, lost) = Default::default();
        Self {
            context: Context {
                archive,
                reader,
                live,
                live_at,
                assigned,
                lost,
                keeps_damage: false,
            },
            upto,
            erases,
            is_sweeping: false,
            phase: Phase::Start,
            done: Lanes::default(),
            rewrite: None,
            room: None,
            emptiest: Vec::new(),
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

    /// Rewrites a file with dead entries even if a live entry in it is corrupt, for use after its repair has failed.
    /// That entry stays corrupt in the new file, where it can still be [repaired](Archive::put_back).
    #[must_use]
    pub const fn despite_damage(mut self) -> Self {
        self.context.keeps_damage = true;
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
        if rewrite.advance(&mut self.context, bytes_max.max(1))? {
            self.rewrite = Some(rewrite);
        } else if !rewrite.is_lossy() {
            // After a lossy rewrite, the next one leaves out the part that cannot be read.
            self.end(rewrite)?;
        }
        Ok(true)
    }

    /// The live entries found unreadable so far. Their files are not rewritten. [Repair them](Archive::put_back),
    /// or remove them from the live set if they are no longer needed, then compact again.
    #[must_use]
    pub const fn lost(&self) -> &IndexSet {
        &self.context.lost
    }

    fn next_rewrite(&mut self) -> Result<Option<Rewrite>, Error> {
        loop {
            let files = self.context.archive.files();
            if self.context.live_at < files.live_at {
                // With an older live set, entries dropped since then would look lost.
                return Ok(None);
            }
            let (rewrite, next) = match self.phase {
                Phase::Start => (self.start().map(|()| None)?, Phase::Emptiest),
                Phase::Emptiest => (self.next_emptiest(&files), Phase::Files(Lane::Main)),
                Phase::Files(_) if self.is_sweeping && !self.has_dead(&files) => (None, Phase::Log),
                Phase::Files(Lane::Main) => {
                    (self.next_files(&files, Lane::Main)?, Phase::Files(Lane::Bulk))
                }
                Phase::Files(Lane::Bulk) => (self.next_files(&files, Lane::Bulk)?, Phase::Count),
                Phase::Count => (None, self.check_erasure(&files)),
                Phase::Log => match self.next_from_log(&files) {
                    None => (self.split(&files)?, Phase::Done),
                    rewrite => (rewrite, Phase::Done),
                },
                Phase::Split(_) | Phase::Done => return Ok(None),
            };
            if rewrite.is_some() {
                return Ok(rewrite);
            }
            self.phase = next;
        }
    }

    fn start(&mut self) -> Result<(), Error> {
        let file_set = self.context.archive.file_set();
        if self.context.live.has_marks() {
            file_set.upgrade()?;
        }
        file_set.repair_lists()?;
        let files = file_set.files();
        self.context.assign(files.mixed_upto);
        for file in files.history.all().filter(|_| self.room.is_some()) {
            let before = files.covered_before(file.meta.lane, file.meta.last);
            if let (live_bytes, true) = self.assess(before, file)? {
                self.emptiest.push((live_bytes, Arc::clone(file)));
            }
        }
        self.emptiest.sort_by_key(|(live_bytes, _)| Reverse(*live_bytes));
        Ok(())
    }

    /// Whether the history holds more entries than are live.
    fn has_dead(&self, files: &Files) -> bool {
        let stored: u64 = files.history.all().map(|file| file.meta.entries).sum();
        stored > self.context.live.count(0, files.upto)
    }

    /// Starts a sweep if an erasure has left a dead entry, and neither damage nor a lack of room explains that.
    fn check_erasure(&mut self, files: &Files) -> Phase {
        let has_skipped = self.is_out_of_room || self.context.lost.next(0).is_some();
        if !self.erases || self.is_sweeping || has_skipped || !self.has_dead(files) {
            return Phase::Log;
        }
        (self.is_sweeping, self.done) = (true, Lanes::default());
        Phase::Files(Lane::Main)
    }

    /// The next file to rewrite singly. A file without live entries needs no room.
    fn next_emptiest(&mut self, files: &Files) -> Option<Rewrite> {
        let room = self.room?;
        let Some((_, file)) = self.emptiest.pop_if(|(live_bytes, _)| *live_bytes <= room) else {
            self.emptiest.clear();
            return None;
        };
        let lane = file.meta.lane;
        Some(self.rewrite_of(lane, files.covered_before(lane, file.meta.last), vec![file]))
    }

    /// Selects the lane's next file with dead entries, or its next small files to merge.
    fn next_files(&mut self, files: &Files, lane: Lane) -> Result<Option<Rewrite>, Error> {
        let (room, bytes_max) = (self.room.unwrap_or(u64::MAX), self.bytes_max(lane));
        while let left @ [first, ..] = files.from(lane, self.done[lane].saturating_add(1)) {
            let before = files.covered_before(lane, first.meta.last);
            let (mut sizes, mut bytes, mut after, mut is_dirty) =
                (Vec::new(), 0_u64, before, false);
            for file in left {
                if self.context.has_lost(lane, after, file.meta.last) {
                    break;
                }
                let (live_bytes, has_work) = self.assess(after, file)?;
                if sizes.is_empty() {
                    is_dirty = has_work;
                } else if bytes.saturating_add(live_bytes) > bytes_max {
                    break;
                }
                sizes.push(live_bytes);
                (bytes, after) = (bytes.saturating_add(live_bytes), file.meta.last);
            }
            // A merge at least doubles the largest file, so a byte is rewritten only a few times. Version 1 has room for
            // few files, and merges all that it can.
            let doubles = sizes.iter().all(|size| size.saturating_mul(2) <= bytes);
            let merges = sizes.len() > 1 && (doubles || files.mixed_upto.is_none());
            let count = if merges { sizes.len() } else { usize::from(is_dirty) };
            if count > 0 {
                if sizes.iter().take(count).sum::<u64>() <= room {
                    let taken = left.iter().take(count).cloned().collect();
                    return Ok(Some(self.rewrite_of(lane, before, taken)));
                }
                self.is_out_of_room = true;
            }
            self.done[lane] = first.meta.last;
        }
        Ok(None)
    }

    fn rewrite_of(&self, lane: Lane, before: u64, files: Vec<Arc<HistoryFile>>) -> Rewrite {
        let mut outputs = Lanes::default();
        outputs[lane] = Some(Output::new(before, u64::MAX, self.context.archive.bytes_limit(lane)));
        Rewrite::new(Source::Files(lane, files), outputs)
    }

    fn next_from_log(&mut self, files: &Files) -> Option<Rewrite> {
        let upto = self.upto;
        // Entries after a lane's last file are read from the log, even if the history covers them.
        let before = Lanes::from_fn(|lane| files.history[lane].last().map_or(0, |it| it.meta.last));
        let has_lost = |lane| self.context.has_lost(lane, before[lane], upto);
        if upto <= files.upto || Lane::ALL.into_iter().any(has_lost) {
            return None;
        }
        let adds_entries = self.context.live.count(files.upto.saturating_add(1), upto) > 0;
        if adds_entries && self.room.is_some_and(|room| room < FILE_BYTES_MIN) {
            self.is_out_of_room = true;
            return None;
        }
        let output = |lane| Some(Output::new(before[lane], upto, self.bytes_max(lane)));
        Some(Rewrite::new(Source::Log { upto }, Lanes::from_fn(output)))
    }

    /// Splits the last file that has entries of both lanes. One compaction splits only one, because that is not urgent.
    fn split(&mut self, files: &Files) -> Result<Option<Rewrite>, Error> {
        // Files that are staged beyond `upto` may be mixed too, and cannot be split yet.
        let mixed_upto = files.mixed_upto.filter(|mixed| (1..=files.upto).contains(mixed));
        let may_split = self.room.is_none() && self.context.live.has_marks();
        let Some(mixed_upto) = mixed_upto.filter(|_| may_split) else { return Ok(None) };
        let before = files.covered_before(Lane::Main, mixed_upto);
        self.context.assign(Some(before));
        let has_bulk = self.context.assigned.bulk.next(0).is_some_and(|index| index <= mixed_upto);
        let limit = |lane| self.context.archive.bytes_limit(lane);
        let file = files.from(Lane::Main, mixed_upto).first();
        let Some(file) = file.filter(|file| has_bulk || file.meta.bytes > limit(Lane::Main)) else {
            let lowered =
                self.context.archive.file_set().change(&mut [], |listing| {
                    listing.mixed_upto.replace(before) == Some(mixed_upto)
                });
            return lowered.map(|_| None);
        };
        if self.context.lost.range(before.saturating_add(1), file.meta.last).next().is_some() {
            return Ok(None);
        }
        let outputs = Lanes {
            main: Some(Output::new(before, u64::MAX, limit(Lane::Main))),
            bulk: Some(Output::new(before, mixed_upto, limit(Lane::Bulk))),
        };
        self.phase = Phase::Split(before);
        Ok(Some(Rewrite::new(Source::Files(Lane::Main, vec![Arc::clone(file)]), outputs)))
    }

    /// The size of a new file.
    fn bytes_max(&self, lane: Lane) -> u64 {
        let room = self.room.map_or(u64::MAX, |room| room.max(FILE_BYTES_MIN));
        self.context.archive.file_bytes(lane).min(room)
    }

    /// Estimates the live bytes of the file that follows `before`, and whether it should be rewritten.
    fn assess(&self, before: u64, file: &Arc<HistoryFile>) -> Result<(u64, bool), Error> {
        let (meta, first) = (file.meta, before.saturating_add(1));
        let assigned = &self.context.assigned[meta.lane];
        let (live_bytes, has_dead) = if assigned.count(first, meta.last) == meta.entries {
            (meta.data_bytes(), false)
        } else {
            // A live set without marks assigns nothing to the bulk lane, whose entries are live nonetheless.
            let has_marks = self.context.live.has_marks();
            file.open()?.live_bytes(if has_marks { assigned } else { &self.context.live })
        };
        let dead_bytes = meta.bytes.saturating_sub(live_bytes);
        let share = if self.room.is_some() { DEAD_SHARE_WHEN_SHORT } else { DEAD_SHARE };
        let is_worthwhile = dead_bytes.saturating_mul(share) > meta.bytes;
        let is_own = |index| self.context.lane_of(index) == meta.lane;
        let has_repairs = self.context.archive.shared.repaired.any(first..=meta.last, is_own);
        let is_dirty = self.is_sweeping || has_dead && (self.erases || is_worthwhile);
        let is_damaged = file.needs_rewrite() && !self.context.keeps_damage;
        Ok((live_bytes, is_dirty || has_repairs || is_damaged))
    }

    fn end(&mut self, rewrite: Rewrite) -> Result<(), Error> {
        let phase = self.phase;
        if let Phase::Files(lane) = phase {
            self.done[lane] = rewrite.after;
        }
        let sizes = rewrite.end(&self.context, |listing| {
            if let Phase::Split(mixed_upto) = phase {
                listing.mixed_upto = Some(mixed_upto);
            }
        })?;
        match sizes {
            Some((freed, used)) => {
                self.room = self.room.map(|room| room.saturating_add(freed).saturating_sub(used));
            }
            // A state transfer has changed the files.
            None => self.phase = Phase::Done,
        }
        Ok(())
    }
}
