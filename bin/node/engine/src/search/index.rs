//! The search index: its segments, and the log ranges that may match a query.
//!
//! Invariant: unindexed entries are always candidates. So are all entries of an unreadable segment, which is then
//! rebuilt.

use std::{
    io,
    ops::{Range, RangeInclusive},
    path::PathBuf,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use super::{
    Words,
    bitmap::Bitmap,
    segment::{LogRange, Segment},
    terms::{Clause, clauses},
};

/// The shared list of segments that searches use.
#[derive(Clone, Debug, Default)]
pub struct TextIndex(Arc<Mutex<Segments>>);

/// Segments with disjoint ranges, in ascending order.
pub(super) type Segments = Arc<Vec<Arc<SegmentFile>>>;

/// A segment file.
#[derive(Debug)]
pub(super) struct SegmentFile {
    pub(super) range: LogRange,
    pub(super) path: PathBuf,
    segment: Segment,
    is_broken: AtomicBool,
}

impl SegmentFile {
    /// Opens a segment file. Returns `None` if it is invalid or belongs to another log.
    pub(super) fn open(path: PathBuf, seed: u32) -> io::Result<Option<Self>> {
        let (segment, is_broken) = (Segment::open(&path, seed)?, AtomicBool::new(false));
        Ok(segment.map(|segment| Self { range: segment.range(), path, segment, is_broken }))
    }

    pub(super) fn is_broken(&self) -> bool {
        self.is_broken.load(Ordering::Relaxed)
    }

    /// Returns the entries that may satisfy all `clauses`, by their [`offsets`](Self::offsets).
    fn candidates(&self, clauses: &[Clause], buffer: &mut Vec<u8>) -> Bitmap {
        let all = 0..u64::MAX;
        let blocks = self.segment.candidates(clauses, buffer).unwrap_or_else(|| {
            self.is_broken.store(true, Ordering::Relaxed);
            vec![all.clone()]
        });
        if blocks.is_empty() {
            return Bitmap::default();
        }
        let mut candidates = Bitmap::new(self.offsets(all).end);
        blocks.into_iter().for_each(|block| candidates.insert(self.offsets(block)));
        candidates
    }

    /// Converts log indexes to offsets from the segment's first entry, clamped to the segment.
    fn offsets(&self, indexes: Range<u64>) -> Range<usize> {
        let LogRange { after, upto, .. } = self.range;
        let offset = |index: u64| {
            let offset = index.saturating_sub(1).min(upto).saturating_sub(after);
            usize::try_from(offset).unwrap_or(usize::MAX)
        };
        offset(indexes.start)..offset(indexes.end)
    }
}

impl TextIndex {
    pub(super) fn segments(&self) -> Segments {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn set(&self, segments: Vec<Arc<SegmentFile>>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(segments);
    }

    /// Returns the candidate filter for these words.
    pub(crate) fn candidate_filter(&self, words: &Words) -> CandidateFilter {
        let segments = if words.has_required() { self.segments() } else { Segments::default() };
        let candidates = vec![None; segments.len()];
        let (clauses, ruled_out, buffer) = (clauses(words), 0..0, Vec::new());
        CandidateFilter { clauses, segments, candidates, ruled_out, buffer }
    }
}

/// A lazy filter of candidate entries. A segment is read when the search first reaches one of its entries.
#[derive(Debug)]
pub struct CandidateFilter {
    clauses: Vec<Clause>,
    segments: Segments,
    /// The candidates of each segment that has been read.
    candidates: Vec<Option<Bitmap>>,
    /// The entries of the segment that was last found to have no candidates.
    ruled_out: Range<u64>,
    /// Reused read buffer.
    buffer: Vec<u8>,
}

impl CandidateFilter {
    /// Whether a message in this index range may contain all words.
    #[inline]
    pub(crate) fn may_match(&mut self, indexes: &RangeInclusive<u64>) -> bool {
        // A scan asks for every 32 messages, and mostly about the same segment as before.
        let (first, last) = (*indexes.start(), *indexes.end());
        let is_ruled_out = self.ruled_out.start <= first && last < self.ruled_out.end;
        !is_ruled_out && self.has_candidate(first.max(1), last)
    }

    fn has_candidate(&mut self, first: u64, mut last: u64) -> bool {
        let reached = self.segments.partition_point(|segment| segment.range.after < last);
        let mut older = self.segments[..reached].iter().zip(&mut self.candidates[..reached]).rev();
        while first <= last {
            let covering = older.next().filter(|(segment, _)| last <= segment.range.upto);
            let Some((segment, candidates)) = covering else { return true };
            let candidates = candidates.get_or_insert_with(|| {
                let candidates = segment.candidates(&self.clauses, &mut self.buffer);
                if candidates.is_empty() {
                    self.ruled_out = segment.range.after + 1..segment.range.upto + 1;
                }
                candidates
            });
            if candidates.overlaps(segment.offsets(first..last + 1)) {
                return true;
            }
            last = segment.range.after;
        }
        false
    }
}
