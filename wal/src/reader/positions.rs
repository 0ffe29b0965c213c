//! Maps log indexes to positions on disk.
//!
//! Invariants:
//! - runs are ascending and disjoint, and contain no truncated entries;
//! - an entry outside all runs is unwritten or unreadable;
//! - the active segment has every offset in memory; a sealed one has about one per 4 KiB, in its footer.

use std::{collections::BTreeMap, sync::Arc};

use crate::{
    format::{
        cursor::{len_u64, to_usize},
        seal_footer::{STRIDE_BYTES, Sparse},
        segment::Segment,
    },
    reader::fetch::Extent,
};

/// Consecutive entries in one segment.
#[derive(Clone, Debug)]
pub(crate) struct Run {
    pub(crate) segment: Arc<Segment>,
    pub(crate) first: u64,
    pub(crate) last: u64,
    pub(crate) frame_index: FrameIndex,
}

/// The index that locates a run's entries.
#[derive(Clone, Debug)]
pub(crate) enum FrameIndex {
    /// The frame offset of entry `first + i`.
    Dense(Arc<Vec<u32>>),
    /// Offsets of some frames, including the first.
    Sparse(Arc<Vec<Sparse>>),
    /// The sparse index in the segment's footer.
    Footer,
}

impl Run {
    fn dense(segment: &Arc<Segment>, first: u64, offsets: &[u64]) -> Self {
        let last = first + len_u64(offsets.len() - 1);
        let frame_index =
            FrameIndex::Dense(Arc::new(offsets.iter().copied().map(to_u32).collect()));
        Self { segment: Arc::clone(segment), first, last, frame_index }
    }

    /// A subrange for a reader. Dense offsets are copied, so that the reader does not block appends.
    pub(crate) fn part(&self, first: u64, last: u64) -> Self {
        let frame_index = match &self.frame_index {
            FrameIndex::Dense(offsets) => {
                let from = to_usize(first - self.first);
                let count = to_usize(last - first + 1);
                let offsets = offsets.iter().skip(from).take(count).copied();
                FrameIndex::Dense(Arc::new(offsets.collect()))
            }
            FrameIndex::Sparse(_) | FrameIndex::Footer => self.frame_index.clone(),
        };
        let first = if matches!(frame_index, FrameIndex::Dense(_)) { first } else { self.first };
        Self { segment: Arc::clone(&self.segment), first, last, frame_index }
    }

    /// Whether both runs locate `index` at the same position.
    fn is_same(&self, other: &Self, index: u64) -> bool {
        let at = |run: &Self, offsets: &[u32]| {
            let at = to_usize(index.checked_sub(run.first)?);
            offsets.get(at).copied()
        };
        let same_index = match (&self.frame_index, &other.frame_index) {
            (FrameIndex::Dense(these), FrameIndex::Dense(those)) => {
                at(self, these) == at(other, those)
            }
            (FrameIndex::Sparse(these), FrameIndex::Sparse(those)) => Arc::ptr_eq(these, those),
            (FrameIndex::Footer, FrameIndex::Footer) => true,
            (FrameIndex::Dense(_) | FrameIndex::Sparse(_) | FrameIndex::Footer, _) => false,
        };
        same_index && Arc::ptr_eq(&self.segment, &other.segment)
    }
}

fn to_u32(offset: u64) -> u32 {
    u32::try_from(offset).expect("a segment is at most 1 GiB")
}

/// The on-disk positions of entries.
#[derive(Debug, Default)]
pub(crate) struct Positions {
    runs: Vec<Run>,
    /// The latest position of each repaired entry, as a single-entry run.
    repaired: BTreeMap<u64, Run>,
    /// The next entry must start a new run.
    starts_new_run: bool,
}

impl Positions {
    /// The last index of each run, ascending.
    pub(crate) fn run_ends(&self) -> Vec<u64> {
        self.runs.iter().map(|run| run.last).collect()
    }

    /// Records the positions of the next entries, which start at `first`. There may be a gap before them.
    pub(crate) fn extend(&mut self, segment: &Arc<Segment>, first: u64, offsets: &[u64]) {
        if let Some(run) = self.runs.last_mut() {
            assert!(first > run.last, "positions ascend");
            if let FrameIndex::Dense(dense) = &mut run.frame_index
                && Arc::ptr_eq(&run.segment, segment)
                && first == run.last + 1
                && !self.starts_new_run
            {
                let dense = Arc::get_mut(dense).expect("readers take a copy");
                dense.extend(offsets.iter().copied().map(to_u32));
                run.last += len_u64(offsets.len());
                return;
            }
        }
        self.push_run(Run::dense(segment, first, offsets));
        self.starts_new_run = false;
    }

    /// Appends a run.
    pub(crate) fn push_run(&mut self, run: Run) {
        assert!(self.runs.last().is_none_or(|last| run.first > last.last), "positions ascend");
        self.starts_new_run = true;
        if run.first <= run.last {
            self.runs.push(run);
        }
    }

    /// Records the new position of a repaired entry.
    pub(crate) fn repair(&mut self, segment: &Arc<Segment>, index: u64, offset: u64) {
        self.repaired.insert(index, Run::dense(segment, index, &[offset]));
    }

    /// Whether the entry at `index` is still at the position that `extent` has.
    pub(crate) fn is_in(&self, index: u64, extent: &Extent) -> bool {
        let after = self.runs.partition_point(|run| run.last < index);
        let run = self.repaired.get(&index).or_else(|| self.runs.get(after));
        run.is_some_and(|run| run.first <= index && run.is_same(extent.run(), index))
    }

    /// Drops every entry above `index`.
    pub(crate) fn truncate_after(&mut self, index: u64) {
        self.repaired.split_off(&index.saturating_add(1));
        // Start a new run even if no known entry was truncated: corruption may hide a valid frame, which a walk to
        // its replacement would find first.
        self.starts_new_run = true;
        while self.runs.last().is_some_and(|run| run.first > index) {
            self.runs.pop();
        }
        if let Some(run) = self.runs.last_mut().filter(|run| run.last > index) {
            run.last = index;
        }
    }

    /// Drops every entry up to `index`, the last one in its segment.
    pub(crate) fn purge(&mut self, index: u64) {
        self.repaired = self.repaired.split_off(&index.saturating_add(1));
        self.runs.drain(..self.runs.partition_point(|run| run.last <= index));
    }

    /// The runs in this segment, which are the last.
    pub(crate) fn runs_in(&self, segment: &Arc<Segment>) -> Vec<Run> {
        let is_here = |run: &&Run| Arc::ptr_eq(&run.segment, segment);
        let start = self.runs.len() - self.runs.iter().rev().take_while(is_here).count();
        self.runs.get(start..).unwrap_or_default().to_vec()
    }

    /// Replaces the index of this segment's runs.
    pub(crate) fn replace(&mut self, segment: &Arc<Segment>, frame_index: &FrameIndex) {
        for run in &mut self.runs {
            if Arc::ptr_eq(&run.segment, segment) {
                run.frame_index = frame_index.clone();
            }
        }
    }

    /// The positions of `first..=last`, none of which may be lost.
    pub(crate) fn extents(&self, first: u64, last: u64) -> Vec<Extent> {
        let (mut extents, mut next) = (Vec::new(), first);
        for (&index, run) in self.repaired.range(first..=last) {
            extents.extend(self.extents_of_runs(next, index - 1));
            extents.push(Extent::new(run, index, index));
            next = index + 1;
        }
        extents.extend(self.extents_of_runs(next, last));
        let count: u64 = extents.iter().map(Extent::count).sum();
        assert_eq!(count, last - first + 1, "every written entry has a position");
        extents
    }

    /// The subranges of `first..=last` stored in this segment, ascending.
    pub(crate) fn in_segment(
        &self,
        segment: &Arc<Segment>,
        first: u64,
        last: u64,
    ) -> Vec<(u64, u64)> {
        let mut parts = Vec::new();
        let start = self.runs.partition_point(|run| run.last < first);
        for run in self.runs.iter().skip(start).take_while(|run| run.first <= last) {
            let (mut next, last) = (first.max(run.first), last.min(run.last));
            if !Arc::ptr_eq(&run.segment, segment) || next > last {
                continue;
            }
            for (&index, _) in self.repaired.range(next..=last) {
                parts.push((next, index - 1));
                next = index + 1;
            }
            parts.push((next, last));
        }
        if first <= last {
            let repaired = self.repaired.range(first..=last);
            let here = repaired.filter(|(_, run)| Arc::ptr_eq(&run.segment, segment));
            parts.extend(here.map(|(&index, _)| (index, index)));
        }
        parts.retain(|(first, last)| first <= last);
        parts.sort_unstable();
        parts
    }

    fn extents_of_runs(&self, first: u64, last: u64) -> impl Iterator<Item = Extent> {
        let start = self.runs.partition_point(|run| run.last < first);
        let runs = self.runs.iter().skip(start);
        let runs = runs.take_while(move |run| first <= last && run.first <= last);
        runs.map(move |run| Extent::new(run, first.max(run.first), last.min(run.last)))
    }
}

/// Builds a segment's sparse index: the first entry of each run, since truncated frames may precede it, then one
/// about every 4 KiB.
pub(crate) fn sparse_index(runs: &[Run], term_of: impl Fn(u64) -> u64) -> Vec<Sparse> {
    let mut index = Vec::new();
    for run in runs {
        match &run.frame_index {
            FrameIndex::Dense(offsets) => {
                let count = to_usize(run.last - run.first + 1);
                let mut due = 0;
                for (at, &offset) in (run.first..).zip(offsets.iter().take(count)) {
                    if offset >= due {
                        index.push(Sparse { index: at, term: term_of(at), offset });
                        due = offset.saturating_add(STRIDE_BYTES);
                    }
                }
            }
            FrameIndex::Sparse(sparse) => {
                let kept =
                    sparse.iter().filter(|sparse| (run.first..=run.last).contains(&sparse.index));
                index.extend(kept.copied());
            }
            // A sealed segment's index is in its footer.
            FrameIndex::Footer => {}
        }
    }
    debug_assert!(
        index.is_sorted_by_key(|sparse| (sparse.index, sparse.offset)),
        "the sparse index must be sorted"
    );
    index
}
