//! The files that `ARCHIVE` listed at one moment, and reading entries from them.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::sync::Arc;

use super::{
    checkpoint::Checkpoint,
    file_cache::{FileCache, HistoryFile},
    history::EntrySpan,
    lanes::{Lane, Lanes},
    manifest::ArchiveManifest,
    manifest_file::{between, unchanged_ends},
};
use crate::{Entry, error::Error, reader::fetch::try_spend};

/// The checkpoints and the history, without staged files.
#[derive(Debug, Default)]
pub(super) struct Files {
    /// Newest first.
    pub(super) checkpoints: Vec<Arc<Checkpoint>>,
    /// Ascending.
    pub(super) history: Lanes<Vec<Arc<HistoryFile>>>,
    /// The total length of the history files.
    pub(super) history_bytes: u64,
    pub(super) upto: u64,
    pub(super) live_at: u64,
    pub(super) mixed_upto: Option<u64>,
}

/// Reads ascending indexes, and keeps the current block of each lane.
pub(super) struct Lookup<'a> {
    files: &'a Files,
    spans: Lanes<Option<EntrySpan>>,
}

impl Files {
    /// Returns the files of `after`, and the history files that it no longer has. `self` belongs to `before`.
    pub(super) fn changed(
        &self,
        cache: &Arc<FileCache>,
        before: &ArchiveManifest,
        after: &ArchiveManifest,
    ) -> Result<(Self, Vec<Arc<HistoryFile>>), Error> {
        let checkpoints = after.checkpoints.iter().map(|&meta| {
            match self.checkpoints.iter().find(|file| file.meta.number == meta.number) {
                Some(file) => Ok(Arc::clone(file)),
                None => Checkpoint::open(&*cache.io, meta).map(Arc::new),
            }
        });
        let mut replaced = Vec::new();
        let history = Lanes::from_fn(|lane| {
            let (front, back) = unchanged_ends(&before.history[lane], &after.history[lane]);
            let added = between(&after.history[lane], front, back).iter();
            let mut files = self.history[lane].clone();
            let changed = front..files.len().saturating_sub(back);
            replaced.extend(files.splice(changed, added.map(|meta| cache.file(*meta))));
            files
        });
        let files = Self {
            checkpoints: checkpoints.collect::<Result<_, _>>()?,
            history,
            history_bytes: after.history.all().fold(0, |sum, it| sum.saturating_add(it.bytes)),
            upto: after.upto,
            live_at: after.live_at,
            mixed_upto: after.mixed_upto,
        };
        Ok((files, replaced))
    }

    /// The lane's files that cover this index and the later ones.
    pub(super) fn from(&self, lane: Lane, index: u64) -> &[Arc<HistoryFile>] {
        let files = &self.history[lane];
        between(files, files.partition_point(|file| file.meta.last < index), 0)
    }

    /// The last index that the lane's files before `index` cover.
    pub(super) fn covered_before(&self, lane: Lane, index: u64) -> u64 {
        let earlier = between(&self.history[lane], 0, self.from(lane, index).len());
        earlier.last().map_or(0, |file| file.meta.last)
    }

    pub(super) fn lookup(&self) -> Lookup<'_> {
        Lookup { files: self, spans: Lanes::default() }
    }

    /// As [`Archive::entries`](super::Archive::entries).
    pub(super) fn entries(
        &self,
        mut after: u64,
        upto: u64,
        bytes_max: usize,
    ) -> Result<Vec<Entry>, Error> {
        let (mut entries, mut budget, mut lookup) = (Vec::new(), bytes_max, self.lookup());
        let upto = upto.min(self.upto);
        while after < upto {
            let next = after.saturating_add(1);
            // Both lanes are known up to the end of the shorter block.
            after = upto;
            for lane in Lane::ALL {
                after = after.min(lookup.span(lane, next)?.last.max(next));
            }
            let Lanes { main, bulk } = &mut lookup.spans;
            let stored = main.iter().chain(&*bulk).flat_map(|span| &span.entries);
            let mut found: Vec<_> =
                stored.filter(|it| (next..=after).contains(&it.index)).collect();
            found.sort_by_key(|entry| entry.index);
            found.dedup_by_key(|entry| entry.index);
            for entry in found {
                if !try_spend(&mut budget, &entry.payload, &entries) {
                    return Ok(entries);
                }
                entries.push(entry.clone());
            }
            let ended = main.iter_mut().chain(bulk).filter(|span| span.last.min(upto) <= after);
            match ended.filter_map(|span| span.damage.take()).next() {
                Some(damage) if entries.is_empty() => return Err(damage),
                Some(_) => break,
                None => {}
            }
        }
        Ok(entries)
    }
}

impl Lookup<'_> {
    /// The entry at `index` in this lane.
    pub(super) fn find(&mut self, lane: Lane, index: u64) -> Result<Option<Entry>, Error> {
        let entries = &self.span(lane, index)?.entries;
        let position = entries.binary_search_by_key(&index, |entry| entry.index);
        Ok(position.ok().and_then(|position| entries.get(position).cloned()))
    }

    /// Fails if a current block is corrupt, so that an entry which was not found may exist.
    pub(super) fn check(&mut self) -> Result<(), Error> {
        let Lanes { main, bulk } = &mut self.spans;
        main.iter_mut().chain(bulk).find_map(|span| span.damage.take()).map_or(Ok(()), Err)
    }

    fn span(&mut self, lane: Lane, index: u64) -> Result<&EntrySpan, Error> {
        let nothing = |last| EntrySpan { entries: Vec::new(), first: index, last, damage: None };
        let mixed_upto = self.files.mixed_upto.unwrap_or(u64::MAX);
        let span = match self.spans[lane].take().filter(|span| index <= span.last) {
            Some(span) => span,
            None if lane == Lane::Bulk && index <= mixed_upto => nothing(mixed_upto),
            None => match self.files.from(lane, index).first() {
                Some(file) => file.around(index)?,
                None => nothing(u64::MAX),
            },
        };
        Ok(self.spans[lane].insert(span))
    }
}
