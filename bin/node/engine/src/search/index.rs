//! The search index: its segments, and the log ranges that may match a query.
//!
//! Invariant: unindexed entries are always candidates. So are all entries of an unreadable segment, which is then
//! rebuilt.

use std::{
    collections::BTreeMap,
    io,
    ops::{Range, RangeInclusive},
    path::PathBuf,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use fixedbitset::FixedBitSet;

use super::{
    Words, clamp,
    dictionary::{Dictionary, SegmentSet},
    segment::{LogRange, Segment},
    terms::{Clause, clauses},
};

/// A smaller segment is soon merged into another, and its own terms are quick to scan.
const DICTIONARY_BODIES_MIN: u64 = 16_384;
/// The size at which the dictionaries take no more segments. A query scans the terms of each further one.
const DICTIONARY_BYTES_MAX: usize = 32 << 20;

/// A dictionary, and the segment behind each of its bits.
#[derive(Clone, Debug, Default)]
struct Group {
    dictionary: Arc<Dictionary>,
    members: BTreeMap<SegmentSet, Arc<SegmentFile>>,
}

impl Group {
    fn bit_of(&self, segment: &Arc<SegmentFile>) -> Option<SegmentSet> {
        self.members.iter().find(|(_, member)| Arc::ptr_eq(member, segment)).map(|(bit, _)| *bit)
    }

    fn free_bit(&self) -> Option<SegmentSet> {
        (0..SegmentSet::BITS).map(|slot| 1 << slot).find(|bit| !self.members.contains_key(bit))
    }
}

/// Brings the dictionaries up to date with `segments`.
fn regroup(groups: &mut Vec<Group>, segments: &[Arc<SegmentFile>], bytes_max: usize) {
    for Group { dictionary, members } in groups.iter_mut() {
        let gone =
            members.extract_if(.., |_, member| !segments.iter().any(|it| Arc::ptr_eq(it, member)));
        let gone = gone.fold(0, |all, (bit, _)| all | bit);
        if gone != 0 {
            *dictionary = dictionary.without(gone).into();
        }
    }
    for file in segments.iter().filter(|it| it.range.bodies >= DICTIONARY_BODIES_MIN) {
        let is_full = groups.iter().map(|it| it.dictionary.bytes()).sum::<usize>() >= bytes_max;
        if is_full || groups.iter().any(|group| group.bit_of(file).is_some()) {
            continue;
        }
        if groups.iter().all(|group| group.free_bit().is_none()) {
            groups.push(Group::default());
        }
        if let Some(terms) = file.segment.terms()
            && let Some((bit, group)) = groups.iter_mut().find_map(|it| Some((it.free_bit()?, it)))
        {
            group.dictionary = group.dictionary.with(bit, &terms).into();
            group.members.insert(bit, Arc::clone(file));
        }
    }
}

/// The shared list of segments that searches use.
#[derive(Clone, Debug, Default)]
pub struct TextIndex {
    segments: Arc<Mutex<Segments>>,
    groups: Arc<Mutex<Vec<Group>>>,
}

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
    fn candidates(&self, clauses: &[Clause], buffer: &mut Vec<u8>) -> FixedBitSet {
        let all = 0..u64::MAX;
        let blocks = self.segment.candidates(clauses, buffer).unwrap_or_else(|| {
            self.is_broken.store(true, Ordering::Relaxed);
            vec![all.clone()]
        });
        if blocks.is_empty() {
            return FixedBitSet::default();
        }
        let size = self.offsets(all).end;
        let mut candidates = FixedBitSet::with_capacity(size);
        blocks
            .into_iter()
            .for_each(|block| candidates.insert_range(clamp(self.offsets(block), size)));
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
        Arc::clone(&self.segments.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn set(&self, segments: Vec<Arc<SegmentFile>>) {
        *self.segments.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(segments);
        let mut groups = self.groups();
        regroup(&mut groups, &self.segments(), DICTIONARY_BYTES_MAX);
        *self.groups.lock().unwrap_or_else(PoisonError::into_inner) = groups;
    }

    fn groups(&self) -> Vec<Group> {
        self.groups.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the candidate filter for these words.
    pub(crate) fn candidate_filter(&self, words: &Words) -> CandidateFilter {
        let (clauses, ruled_out, buffer) = (clauses(words), 0..0, Vec::new());
        let segments = if clauses.is_empty() { Segments::default() } else { self.segments() };
        let candidates = vec![None; segments.len()];
        let groups = self.groups().into_iter().map(|group| (group, None)).collect();
        CandidateFilter { clauses, segments, groups, candidates, ruled_out, buffer }
    }
}

/// A lazy filter of candidate entries. A segment is read when the search first reaches one of its entries.
#[derive(Debug)]
pub struct CandidateFilter {
    clauses: Vec<Clause>,
    segments: Segments,
    /// The groups, each with the segments that may match once its dictionary has been scanned.
    groups: Vec<(Group, Option<SegmentSet>)>,
    /// The candidates of each segment that has been read.
    candidates: Vec<Option<FixedBitSet>>,
    /// The entries of the adjacent segments that were last found to have no candidates.
    ruled_out: Range<u64>,
    /// Reused read buffer.
    buffer: Vec<u8>,
}

impl CandidateFilter {
    /// Whether a message in this index range may contain all words.
    #[inline]
    pub(crate) fn may_match(&mut self, indexes: &RangeInclusive<u64>) -> bool {
        // A scan asks for every 32 messages, and mostly about the same segments as before.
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
                let lacks_words = self.groups.iter_mut().any(|(group, found)| {
                    let scan = || group.dictionary.segments(&self.clauses);
                    group
                        .bit_of(segment)
                        .is_some_and(|bit| *found.get_or_insert_with(scan) & bit == 0)
                });
                let candidates = if lacks_words {
                    FixedBitSet::default()
                } else {
                    segment.candidates(&self.clauses, &mut self.buffer)
                };
                if candidates.is_clear() {
                    let (start, end) = (segment.range.after + 1, segment.range.upto + 1);
                    let is_adjacent = end == self.ruled_out.start;
                    self.ruled_out = start..if is_adjacent { self.ruled_out.end } else { end };
                }
                candidates
            });
            if candidates
                .contains_any_in_range(clamp(segment.offsets(first..last + 1), candidates.len()))
            {
                return true;
            }
            last = segment.range.after;
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::{Filters, Query, segment::SegmentBuilder};

    /// Returns more segments than one dictionary holds. Segment `N` covers entry `N`, and has the word `wNx`.
    fn segments(dir: &tempfile::TempDir) -> Vec<Arc<SegmentFile>> {
        let segment = |index: u64| {
            let (mut builder, path) =
                (SegmentBuilder::after(index - 1), dir.path().join(index.to_string()));
            builder.push(index, 0, &format!("hay w{index}x"));
            std::fs::write(&path, builder.finish(index, 0).1).unwrap();
            let mut file = SegmentFile::open(path, 0).unwrap().unwrap();
            file.range.bodies = DICTIONARY_BODIES_MIN;
            Arc::new(file)
        };
        (1..=70).map(segment).collect()
    }

    #[test]
    fn a_query_reads_only_the_segments_that_have_its_words() {
        let (dir, index) = (tempfile::tempdir().unwrap(), TextIndex::default());
        let segments = segments(&dir);
        index.set(segments[..66].to_vec());
        index.set(segments[2..].to_vec());
        // A segment that is read now counts as a candidate.
        segments.iter().for_each(|it| std::fs::write(&it.path, "").unwrap());
        for (query, expected) in [
            ("absent", None),
            ("w1x", None),
            ("hay w9x", Some(9)),
            ("w67x", Some(67)),
            ("w70x", Some(70)),
        ] {
            let mut filter =
                index.candidate_filter(&Query::parse(query, Filters::default()).unwrap().words);
            assert!((3..=70).filter(|at| filter.may_match(&(*at..=*at))).eq(expected), "{query}");
        }
    }

    #[test]
    fn full_dictionaries_take_no_more_segments() {
        let (segments, mut groups) = (segments(&tempfile::tempdir().unwrap()), Vec::new());
        regroup(&mut groups, &segments[..5], usize::MAX);
        let bytes = groups[0].dictionary.bytes();
        for (bytes_max, count) in [(bytes, 5), (bytes + 1, 6)] {
            regroup(&mut groups, &segments, bytes_max);
            assert_eq!(groups[0].members.len(), count);
        }
    }
}
