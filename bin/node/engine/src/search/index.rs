//! The search index: its segments, and the log ranges that may match a query.
//!
//! Invariant: unindexed entries are always candidates. So are all entries of an unreadable segment, which is then
//! rebuilt.

use std::{
    fs::File,
    io,
    ops::RangeInclusive,
    os::unix::fs::FileExt as _,
    path::PathBuf,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use super::{
    Words,
    segment::{Candidates, LogRange, Segment},
};

/// Entries per bit of the candidate bitmap.
const ENTRIES_PER_BIT: u64 = 4;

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
    file: File,
    seed: u32,
    is_broken: AtomicBool,
}

impl SegmentFile {
    /// Opens a segment file. Returns `None` if it is invalid or belongs to another log.
    pub(super) fn open(path: PathBuf, seed: u32) -> io::Result<Option<Self>> {
        let file = File::open(&path)?;
        let mut bytes = Vec::new();
        read(&file, &mut bytes)?;
        let range = Segment::read(&bytes, seed).map(|segment| segment.range);
        let is_broken = AtomicBool::new(false);
        Ok(range.map(|range| Self { range, path, file, seed, is_broken }))
    }

    pub(super) fn is_broken(&self) -> bool {
        self.is_broken.load(Ordering::Relaxed)
    }

    fn candidates(&self, words: &Words, bytes: &mut Vec<u8>) -> Option<Candidates> {
        let segment = read(&self.file, bytes).ok().and_then(|()| Segment::read(bytes, self.seed));
        let candidates = segment.map(|segment| segment.candidates(words));
        if candidates.is_none() {
            self.is_broken.store(true, Ordering::Relaxed);
        }
        candidates
    }
}

/// Reads the whole file into `bytes`.
fn read(file: &File, bytes: &mut Vec<u8>) -> io::Result<()> {
    let length = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
    bytes.resize(length, 0);
    file.read_exact_at(bytes, 0)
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
        let end = segments.last().map_or(0, |segment| segment.range.upto.saturating_add(1));
        let bit_count = usize::try_from(end.div_ceil(ENTRIES_PER_BIT)).unwrap_or(usize::MAX);
        let candidates = vec![0; bit_count.div_ceil(64)];
        let (words, unread, bytes) = (words.clone(), segments.len(), Vec::new());
        CandidateFilter { words, segments, unread, bytes, end, from: end, candidates }
    }
}

/// A lazy filter of candidate entries. Segments are read on demand, from newest to oldest like the search itself.
#[derive(Debug)]
pub struct CandidateFilter {
    words: Words,
    segments: Segments,
    /// The number of unread segments.
    unread: usize,
    /// Reused read buffer. Allocating a new one would cost as much as the read.
    bytes: Vec<u8>,
    /// The first index after the last segment.
    end: u64,
    /// The bitmap is valid from this index on.
    from: u64,
    /// One bit per [`ENTRIES_PER_BIT`], set if one of its messages may contain all words.
    candidates: Vec<u64>,
}

impl CandidateFilter {
    /// Whether a message in this index range may contain all words.
    pub(crate) fn may_match(&mut self, indexes: &RangeInclusive<u64>) -> bool {
        let (first, last) = (*indexes.start(), *indexes.end());
        if last >= self.end {
            return true;
        }
        while first < self.from && self.unread > 0 {
            self.read_next_segment();
        }
        let (first, last) = (first / ENTRIES_PER_BIT, last / ENTRIES_PER_BIT);
        (first / 64..=last / 64).any(|word| {
            let bits = usize::try_from(word).ok().and_then(|at| self.candidates.get(at));
            let from = if word == first / 64 { first % 64 } else { 0 };
            let upto = if word == last / 64 { last % 64 } else { 63 };
            let mask = u64::MAX << from & u64::MAX >> (63 - upto);
            bits.is_none_or(|bits| bits & mask != 0)
        })
    }

    /// Reads the newest unread segment.
    fn read_next_segment(&mut self) {
        self.unread -= 1;
        let Some(segment) = self.segments.get(self.unread).cloned() else { return };
        let LogRange { after, upto, .. } = segment.range;
        // Gaps between segments are candidates.
        self.mark(upto + 1, self.from);
        match segment.candidates(&self.words, &mut self.bytes) {
            Some(candidates) => {
                candidates
                    .blocks()
                    .for_each(|(first, end)| self.mark(first.max(after + 1), end.min(upto + 1)));
            }
            None => self.mark(after + 1, upto + 1),
        }
        self.from = after + 1;
        if self.unread == 0 {
            self.mark(1, self.from);
            self.from = 0;
        }
    }

    /// Marks `first..end` as candidates.
    fn mark(&mut self, first: u64, end: u64) {
        if first < end {
            for bit in first / ENTRIES_PER_BIT..=(end - 1) / ENTRIES_PER_BIT {
                let word =
                    usize::try_from(bit / 64).ok().and_then(|at| self.candidates.get_mut(at));
                if let Some(bits) = word {
                    *bits |= 1 << (bit % 64);
                }
            }
        }
    }
}
