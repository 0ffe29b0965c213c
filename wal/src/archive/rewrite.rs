//! One unit of a compaction: copies live entries from history files or the log to new history files.
//!
//! Invariants:
//! - no live entry is dropped: if one is unreadable, the sources are kept and the loss is reported. Only an
//!   erasure may go on, and the entry is then just as unreadable in the new file;
//! - an entry is in only one lane, and stays there if its mark changes;
//! - the new files atomically replace their sources.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::sync::Arc;

use super::{
    Archive,
    file_cache::HistoryFile,
    file_writer::FileWriter,
    history::{EntrySpan, HistoryWriter},
    index_set::IndexSet,
    lanes::{Lane, Lanes},
    manifest::{ArchiveManifest, HistoryMeta},
    read_log,
};
use crate::{
    Entry, Reader,
    error::{Damage, Error},
    reader::fetch::entry_bytes,
};

/// The data that the rewrites of one compaction share.
#[derive(Debug)]
pub(super) struct Context {
    pub(super) archive: Archive,
    pub(super) reader: Reader,
    pub(super) live: Arc<IndexSet>,
    pub(super) live_at: u64,
    /// The live entries that belong in each lane.
    pub(super) assigned: Lanes<IndexSet>,
    pub(super) lost: IndexSet,
    /// Whether a file is rewritten although a live entry in it has a wrong checksum.
    pub(super) keeps_damage: bool,
}

/// A rewrite in progress.
#[derive(Debug)]
pub(super) struct Rewrite {
    pub(super) source: Source,
    outputs: Lanes<Option<Output>>,
    /// The last index processed.
    pub(super) after: u64,
    /// A live entry could not be read.
    is_lossy: bool,
}

/// The origin of a rewrite's entries.
#[derive(Debug)]
pub(super) enum Source {
    /// Adjacent files of one lane.
    Files(Lane, Vec<Arc<HistoryFile>>),
    /// The log, until this index or until a new file is full.
    Log { upto: u64 },
}

/// The new files of one lane.
#[derive(Debug)]
pub(super) struct Output {
    /// The last index that the lane's earlier files cover.
    before: u64,
    /// The highest index that the new files may cover.
    upto: u64,
    /// The size at which a file ends.
    bytes_max: u64,
    writer: Option<HistoryWriter>,
    finished: Vec<(HistoryMeta, FileWriter)>,
}

impl Output {
    pub(super) const fn new(before: u64, upto: u64, bytes_max: u64) -> Self {
        Self { before, upto, bytes_max, writer: None, finished: Vec::new() }
    }

    fn is_full(&self) -> bool {
        self.writer.as_ref().is_some_and(|writer| writer.len() >= self.bytes_max)
    }

    /// Ends the current file, which covers the indexes up to `last`.
    fn finish(&mut self, last: u64) -> Result<(), Error> {
        if let Some(mut writer) = self.writer.take() {
            self.finished.push((writer.finish(last.min(self.upto))?, writer.output));
        }
        Ok(())
    }
}

impl Rewrite {
    pub(super) fn new(source: Source, outputs: Lanes<Option<Output>>) -> Self {
        let before = outputs.main.iter().chain(&outputs.bulk).map(|output| output.before);
        Self { source, after: before.min().unwrap_or(0), outputs, is_lossy: false }
    }

    /// Copies about `budget` bytes. Returns false once all are copied.
    pub(super) fn advance(
        &mut self,
        context: &mut Context,
        mut budget: usize,
    ) -> Result<bool, Error> {
        while budget > 0 {
            if self.is_finished(context) {
                return Ok(false);
            }
            let EntrySpan { entries, last, damage, .. } = self.read(context, budget)?;
            let size: usize = entries.iter().map(entry_bytes).sum();
            budget = budget.saturating_sub(size.max(1));
            // A read error may pass, so only bytes that were read and are wrong are given up.
            let is_corrupt = matches!(damage, Some(Error::Rotten { damage: Damage::Entry, .. }));
            let last = last.max(self.after.saturating_add(1));
            self.take(context, &entries, last, is_corrupt && context.keeps_damage)?;
        }
        Ok(true)
    }

    fn outputs(&self) -> impl Iterator<Item = (Lane, &Output)> {
        Lane::ALL.into_iter().filter_map(|lane| Some((lane, self.outputs[lane].as_ref()?)))
    }

    fn is_finished(&self, context: &Context) -> bool {
        match &self.source {
            Source::Files(_, files) => files.last().is_none_or(|file| file.meta.last <= self.after),
            Source::Log { upto } => {
                // Both lanes must have reached the end of the history, which only moves forward.
                let may_end = self.after > context.archive.upto();
                self.after >= *upto || may_end && self.outputs().any(|(_, it)| it.is_full())
            }
        }
    }

    /// Reads the next range.
    fn read(&self, context: &Context, bytes_max: usize) -> Result<EntrySpan, Error> {
        let next = self.after.saturating_add(1);
        let nothing = |last| EntrySpan { entries: Vec::new(), first: next, last, damage: None };
        match &self.source {
            Source::Files(_, files) => {
                let file = files.get(files.partition_point(|file| file.meta.last < next));
                let Some(file) = file else { return Ok(nothing(next)) };
                let span = file.around(next)?;
                Ok(EntrySpan { last: span.last.min(file.meta.last), ..span })
            }
            Source::Log { upto } => {
                let wanted = self.outputs().filter_map(|(lane, output)| {
                    context.assigned[lane].next(next.max(output.before.saturating_add(1)))
                });
                let Some(next) = wanted.min().filter(|index| index <= upto) else {
                    return Ok(nothing(*upto));
                };
                let entries = read_log(&context.reader, next, *upto, bytes_max)?;
                let last = entries.last().map_or(next, |entry| entry.index);
                Ok(EntrySpan { entries, ..nothing(last) })
            }
        }
    }

    /// Writes the live entries up to `last`; those missing from `found` are recorded as lost.
    fn take(
        &mut self,
        context: &mut Context,
        found: &[Entry],
        last: u64,
        keeps_damage: bool,
    ) -> Result<(), Error> {
        let first = self.after.saturating_add(1);
        let mut wanted = Vec::new();
        for (lane, output) in self.outputs() {
            let from = first.max(output.before.saturating_add(1));
            let indexes = context.assigned[lane].range(from, last.min(output.upto));
            wanted.extend(indexes.map(|index| (index, lane)));
        }
        if let Source::Files(lane, _) = self.source {
            // These include the entries whose marks have changed.
            let indexes = found.iter().map(|entry| entry.index);
            let live =
                indexes.filter(|it| (first..=last).contains(it) && context.live.contains(*it));
            wanted.extend(live.map(|index| (index, lane)));
        }
        wanted.sort_by_key(|(index, _)| *index);
        wanted.dedup_by_key(|(index, _)| *index);
        let (files, is_from_log) =
            (context.archive.files(), matches!(self.source, Source::Log { .. }));
        let mut lookup = files.lookup();
        for (index, lane) in wanted {
            let position = found.binary_search_by_key(&index, |entry| entry.index);
            let entry = position.ok().and_then(|position| found.get(position).cloned());
            let may_be_elsewhere = index <= files.upto && (is_from_log || entry.is_none());
            if may_be_elsewhere && lookup.find(lane.other(), index)?.is_some() {
                continue;
            }
            if let Some(entry) = entry.or_else(|| context.archive.shared.repaired.get(index)) {
                self.writer(context, lane)?.push(&entry)?;
            } else if keeps_damage {
                self.writer(context, lane)?.push_lost(index)?;
            } else {
                context.lost.insert(index);
                self.is_lossy = true;
            }
        }
        self.after = last;
        Ok(())
    }

    fn writer(&mut self, context: &Context, lane: Lane) -> Result<&mut HistoryWriter, Error> {
        let may_divide = matches!(self.source, Source::Files(..));
        let output = self.outputs[lane].as_mut().expect("the source's lane has an output");
        if may_divide && output.is_full() {
            output.finish(output.writer.as_ref().map_or(0, HistoryWriter::last))?;
        }
        Ok(match &mut output.writer {
            Some(writer) => writer,
            none => none.insert(HistoryWriter::create(&context.archive, lane)?),
        })
    }

    /// Whether [`Self::end`] would do nothing, because that would lose a live entry.
    pub(super) const fn is_lossy(&self) -> bool {
        self.is_lossy
    }

    /// Replaces the sources with the new files, and applies `edit` in the same change. Returns the bytes freed and
    /// used, or `None` if a state transfer has changed the files meanwhile.
    pub(super) fn end(
        self,
        context: &Context,
        edit: impl FnOnce(&mut ArchiveManifest),
    ) -> Result<Option<(u64, u64)>, Error> {
        let Self { source, mut outputs, after, .. } = self;
        let mut sources = Lanes::<Vec<HistoryMeta>>::default();
        if let Source::Files(lane, files) = source {
            sources[lane] = files.into_iter().map(|file| file.meta).collect();
        }
        let (mut ranges, mut metas, mut made) =
            (Vec::new(), Lanes::<Vec<_>>::default(), Vec::new());
        for lane in Lane::ALL {
            let Some(mut output) = outputs[lane].take() else { continue };
            output.finish(after)?;
            ranges.push((lane, output.before, after.min(output.upto)));
            for (meta, file) in output.finished {
                metas[lane].push(meta);
                made.push(file);
            }
        }
        let is_new =
            context.archive.file_set().change(&mut Vec::from_iter(&mut made), |listing| {
                for &(lane, before, _) in &ranges {
                    let files = &mut listing.history[lane];
                    let start = files.partition_point(|file| file.last <= before);
                    let replaced = start..start.saturating_add(sources[lane].len());
                    if files.get(replaced.clone()) != Some(&sources[lane]) {
                        return false;
                    }
                    files.splice(replaced, metas[lane].iter().copied());
                }
                if listing.upto < after {
                    // The staged history continued the old files, so it is now invalid.
                    listing.staged_history.clear();
                    listing.upto = after;
                    if !context.live.has_marks() {
                        listing.mix_upto(after);
                    }
                }
                listing.live_at = listing.live_at.max(context.live_at);
                edit(listing);
                listing.is_sound()
            })?;
        if !is_new {
            return Ok(None);
        }
        context.archive.shared.repaired.forget(|index| {
            let lane = context.lane_of(index);
            ranges.iter().any(|&(it, before, last)| it == lane && before < index && index <= last)
        });
        let [freed, used] = [sources, metas].map(|files| files.all().map(|it| it.bytes).sum());
        Ok(Some((freed, used)))
    }
}

impl Context {
    /// Divides the live entries between the lanes.
    pub(super) fn assign(&mut self, mixed_upto: Option<u64>) {
        let bulk = self.live.bulk_after(mixed_upto.unwrap_or(u64::MAX));
        self.assigned = Lanes { main: self.live.without(&bulk), bulk };
    }

    /// The lane in which an entry belongs. For a dead entry that is the main lane.
    pub(super) fn lane_of(&self, index: u64) -> Lane {
        if self.assigned.bulk.contains(index) { Lane::Bulk } else { Lane::Main }
    }

    /// Whether a live entry of the lane in `after + 1..=last` is known to be unreadable.
    pub(super) fn has_lost(&self, lane: Lane, after: u64, last: u64) -> bool {
        self.lost.range(after.saturating_add(1), last).any(|index| self.lane_of(index) == lane)
    }
}
