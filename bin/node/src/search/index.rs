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
    part::{Part, Stretch, Worth},
};

/// Entries per bit of the candidate bitmap.
const GRAIN: u64 = 4;

/// The shared list of segments that searches use.
#[derive(Clone, Debug, Default)]
pub(crate) struct TextIndex(Arc<Mutex<Parts>>);

/// Segments with disjoint ranges, in ascending order.
pub(super) type Parts = Arc<Vec<Arc<Held>>>;

/// A segment file.
#[derive(Debug)]
pub(super) struct Held {
    pub(super) stretch: Stretch,
    pub(super) path: PathBuf,
    file: File,
    seed: u32,
    is_broken: AtomicBool,
}

impl Held {
    /// Opens a segment file. Returns `None` if it is invalid or belongs to another log.
    pub(super) fn open(path: PathBuf, seed: u32) -> io::Result<Option<Self>> {
        let file = File::open(&path)?;
        let mut bytes = Vec::new();
        read(&file, &mut bytes)?;
        let stretch = Part::read(&bytes, seed).map(|part| part.stretch);
        let is_broken = AtomicBool::new(false);
        Ok(stretch.map(|stretch| Self { stretch, path, file, seed, is_broken }))
    }

    pub(super) fn is_broken(&self) -> bool {
        self.is_broken.load(Ordering::Relaxed)
    }

    fn worth(&self, words: &Words, bytes: &mut Vec<u8>) -> Option<Worth> {
        let part = read(&self.file, bytes).ok().and_then(|()| Part::read(bytes, self.seed));
        let worth = part.map(|part| part.worth(words));
        if worth.is_none() {
            self.is_broken.store(true, Ordering::Relaxed);
        }
        worth
    }
}

/// Reads the whole file into `bytes`.
fn read(file: &File, bytes: &mut Vec<u8>) -> io::Result<()> {
    let length = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
    bytes.resize(length, 0);
    file.read_exact_at(bytes, 0)
}

impl TextIndex {
    pub(super) fn parts(&self) -> Parts {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn set(&self, parts: Vec<Arc<Held>>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(parts);
    }

    /// Returns the candidate filter for these words.
    pub(crate) fn hints(&self, words: &Words) -> Hints {
        let parts = if words.is_empty() { Parts::default() } else { self.parts() };
        let end = parts.last().map_or(0, |part| part.stretch.upto.saturating_add(1));
        let grains = usize::try_from(end.div_ceil(GRAIN)).unwrap_or(usize::MAX);
        let worth = vec![0; grains.div_ceil(64)];
        let (words, left, bytes) = (words.clone(), parts.len(), Vec::new());
        Hints { words, parts, left, bytes, end, from: end, worth }
    }
}

/// A lazy filter of candidate entries. Segments are read on demand, from newest to oldest like the search itself.
#[derive(Debug)]
pub(crate) struct Hints {
    words: Words,
    parts: Parts,
    /// The number of unread segments.
    left: usize,
    /// Reused read buffer. Allocating a new one would cost as much as the read.
    bytes: Vec<u8>,
    /// The first index after the last segment.
    end: u64,
    /// The bitmap is valid from this index on.
    from: u64,
    /// One bit per [`GRAIN`], set if one of its messages may contain all words.
    worth: Vec<u64>,
}

impl Hints {
    /// Whether a message in this index range may contain all words.
    pub(crate) fn may_hold(&mut self, indexes: &RangeInclusive<u64>) -> bool {
        let (first, last) = (*indexes.start(), *indexes.end());
        if last >= self.end {
            return true;
        }
        while first < self.from && self.left > 0 {
            self.learn();
        }
        let (first, last) = (first / GRAIN, last / GRAIN);
        (first / 64..=last / 64).any(|word| {
            let bits = usize::try_from(word).ok().and_then(|at| self.worth.get(at));
            let from = if word == first / 64 { first % 64 } else { 0 };
            let upto = if word == last / 64 { last % 64 } else { 63 };
            let asked = u64::MAX << from & u64::MAX >> (63 - upto);
            bits.is_none_or(|bits| bits & asked != 0)
        })
    }

    /// Reads the newest unread segment.
    fn learn(&mut self) {
        self.left -= 1;
        let Some(part) = self.parts.get(self.left).cloned() else { return };
        let Stretch { after, upto, .. } = part.stretch;
        // Gaps between segments are candidates.
        self.mark(upto + 1, self.from);
        match part.worth(&self.words, &mut self.bytes) {
            Some(worth) => {
                worth
                    .blocks()
                    .for_each(|(first, end)| self.mark(first.max(after + 1), end.min(upto + 1)));
            }
            None => self.mark(after + 1, upto + 1),
        }
        self.from = after + 1;
        if self.left == 0 {
            self.mark(1, self.from);
            self.from = 0;
        }
    }

    /// Marks `first..end` as candidates.
    fn mark(&mut self, first: u64, end: u64) {
        if first < end {
            for grain in first / GRAIN..=(end - 1) / GRAIN {
                let word = usize::try_from(grain / 64).ok().and_then(|at| self.worth.get_mut(at));
                if let Some(bits) = word {
                    *bits |= 1 << (grain % 64);
                }
            }
        }
    }
}
