//! Lineage: the sequence of epochs that identifies a history, like the timeline history of Postgres.
//!
//! A restored disk or a fence command that falsely reports success can start a second history. Terms cannot tell
//! the two apart, because both may use the same term. So from [`LINEAGE_LEVEL`] on, the first entry of every term
//! and every configuration entry carries a random id, and starts an *epoch* that lasts until the next such entry.
//!
//! Invariant: two logs that cover an index with the same epoch are equal up to that index. The entries before the
//! first id belong to the genesis epoch, which all histories of a cluster share and which therefore proves nothing.

use std::collections::VecDeque;

use bytes::Bytes;
use election::Index;
use serde::{Deserialize, Serialize};
use wal::{Entry, EntryKind};

use crate::ClusterConfig;

/// The feature level from which entries carry epoch ids and nodes compare their lineages.
pub const LINEAGE_LEVEL: u16 = 7;

/// The number of epochs that a lineage keeps. Older ones count as unknown.
pub const EPOCHS_MAX: usize = 16_384;

/// The random id of an epoch.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct EpochId(pub u128);

impl EpochId {
    /// The id of the epoch that covers all entries written before [`LINEAGE_LEVEL`].
    pub const GENESIS: Self = Self(0);

    /// The id of the epoch that `entry` starts, if it starts one.
    #[must_use]
    pub fn of(entry: &Entry) -> Option<Self> {
        match entry.kind {
            EntryKind::NoOp => Some(Self(u128::from_be_bytes(entry.payload[..].try_into().ok()?))),
            EntryKind::Config => ClusterConfig::decode(&entry.payload).ok()?.epoch,
            EntryKind::Command | EntryKind::Checkpoint => None,
        }
    }

    /// The payload of the no-op entry that starts a term with this epoch.
    pub(crate) fn payload(self) -> Bytes {
        Bytes::copy_from_slice(&self.0.to_be_bytes())
    }
}

/// A claim about one log: an epoch starts at `first`, and no other starts up to `last`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EpochSpan {
    /// The epoch.
    pub id: EpochId,
    /// The index of the entry that starts the epoch; 0 for the genesis epoch.
    pub first: Index,
    /// The last index that the claim covers. The epoch may last longer.
    pub last: Index,
}

impl EpochSpan {
    /// Limits this span to end at `last`.
    #[must_use]
    pub fn up_to(self, last: Index) -> Self {
        Self { last: self.last.min(last), ..self }
    }

    pub(crate) fn covers(self, index: Index) -> bool {
        (self.first..=self.last).contains(&index)
    }
}

/// The newest [`EPOCHS_MAX`] epochs of a log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Lineage {
    /// The first index and the id of each epoch, in ascending order of index.
    epochs: VecDeque<(Index, EpochId)>,
}

impl Default for Lineage {
    fn default() -> Self {
        Self { epochs: [(Index(0), EpochId::GENESIS)].into() }
    }
}

impl Lineage {
    /// Records the epoch that `entry` starts, if it starts one. A repaired entry may arrive out of order.
    pub fn record(&mut self, entry: &Entry) {
        let Some(id) = EpochId::of(entry) else { return };
        let first = Index(entry.index);
        if let Err(position) = self.epochs.binary_search_by_key(&first, |(first, _)| *first) {
            self.epochs.insert(position, (first, id));
        }
        if self.epochs.len() > EPOCHS_MAX {
            self.epochs.pop_front();
        }
    }

    /// Forgets the epochs that start after `index`.
    pub(crate) fn truncate_after(&mut self, index: Index) {
        self.epochs.truncate(self.count_up_to(index));
    }

    /// The span of the epoch that covers `index`. The newest epoch has no end, so callers limit it with
    /// [`EpochSpan::up_to`]. `None` if the epoch is older than the list.
    #[must_use]
    pub fn span(&self, index: Index) -> Option<EpochSpan> {
        let next = self.count_up_to(index);
        let &(first, id) = self.epochs.get(next.checked_sub(1)?)?;
        let last = self.epochs.get(next).map_or(u64::MAX, |(next, _)| next.0 - 1);
        Some(EpochSpan { id, first, last: Index(last) })
    }

    /// The first index in `span` at which this lineage provably differs from it. The caller limits the span to the
    /// entries that this lineage describes. `is_first_lost` is set if the local entry at `span.first` is
    /// unreadable. Its absence from the lineage then proves nothing.
    pub(crate) fn conflict(&self, span: EpochSpan, is_first_lost: bool) -> Option<Index> {
        if span.first > span.last {
            return None;
        }
        let own = self.span(span.first).filter(|_| !is_first_lost);
        if own.is_some_and(|own| (own.first, own.id) != (span.first, span.id)) {
            return Some(span.first);
        }
        let next = self.epochs.get(self.count_up_to(span.first));
        next.map(|(first, _)| *first).filter(|first| *first <= span.last)
    }

    fn count_up_to(&self, index: Index) -> usize {
        self.epochs.partition_point(|(first, _)| *first <= index)
    }

    pub(crate) fn to_wire(&self) -> Vec<EpochV1> {
        self.epochs.iter().map(|(first, id)| (first.0, id.0.to_be_bytes())).collect()
    }

    /// `None` unless the epochs are in ascending order and within the limit.
    pub(crate) fn from_wire(epochs: Vec<EpochV1>) -> Option<Self> {
        let is_valid =
            (1..=EPOCHS_MAX).contains(&epochs.len()) && epochs.is_sorted_by(|a, b| a.0 < b.0);
        let epoch = |(first, id)| (Index(first), EpochId(u128::from_be_bytes(id)));
        is_valid.then(|| Self { epochs: epochs.into_iter().map(epoch).collect() })
    }
}

/// The message by which two nodes compare their committed histories. A node sends it when a link opens, when it
/// commits a new epoch, and periodically.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct LineageReport {
    /// The sender's commit index.
    pub commit: Index,
    /// The sender's epoch at the lower of its own commit index and the last one that the receiver reported. After a
    /// fork was found, it can be the epoch before the fork, so that the two nodes step back to their last common
    /// entry.
    pub span: Option<EpochSpan>,
    /// Whether the sender cannot read the epoch that the receiver needs, so that a retry is useless.
    pub is_unknown: bool,
    /// The sender needs a report in return, because it has not finished its comparison or lacks the greeting.
    pub needs_reply: bool,
    /// An index at which the sender found that the two histories differ.
    pub fork: Option<Index>,
    /// The sender has a working leader.
    pub serves: bool,
}

/// A peer whose committed history differs from the local one.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Fork {
    /// An index at which the histories differ.
    pub differs_at: Index,
    /// The histories are known to be equal up to this index; 0 if that is not known.
    pub common: Index,
}

/// An epoch's first index and big-endian id, as checkpoints store it. Frozen.
pub(crate) type EpochV1 = (u64, [u8; 16]);

/// The wire form of [`EpochSpan`]. Frozen.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub(crate) struct EpochSpanV1 {
    id: [u8; 16],
    first: u64,
    last: u64,
}

/// The wire form of [`LineageReport`]. Frozen.
#[derive(Deserialize, Serialize)]
pub(crate) struct LineageReportV1 {
    commit: u64,
    span: Option<EpochSpanV1>,
    is_unknown: bool,
    needs_reply: bool,
    fork: Option<u64>,
    serves: bool,
}

impl From<EpochSpan> for EpochSpanV1 {
    fn from(EpochSpan { id, first, last }: EpochSpan) -> Self {
        Self { id: id.0.to_be_bytes(), first: first.0, last: last.0 }
    }
}

impl From<EpochSpanV1> for EpochSpan {
    fn from(EpochSpanV1 { id, first, last }: EpochSpanV1) -> Self {
        Self { id: EpochId(u128::from_be_bytes(id)), first: Index(first), last: Index(last) }
    }
}

impl From<LineageReport> for LineageReportV1 {
    fn from(report: LineageReport) -> Self {
        let LineageReport { commit, span, is_unknown, needs_reply, fork, serves } = report;
        let (span, fork) = (span.map(Into::into), fork.map(|index| index.0));
        Self { commit: commit.0, span, is_unknown, needs_reply, fork, serves }
    }
}

impl From<LineageReportV1> for LineageReport {
    fn from(report: LineageReportV1) -> Self {
        let LineageReportV1 { commit, span, is_unknown, needs_reply, fork, serves } = report;
        let (span, fork) = (span.map(Into::into), fork.map(Index));
        Self { commit: Index(commit), span, is_unknown, needs_reply, fork, serves }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lineage(epochs: impl IntoIterator<Item = (u64, u128)>) -> Lineage {
        let mut lineage = Lineage::default();
        for (first, id) in epochs {
            lineage.record(&Entry::new(first, 1, EntryKind::NoOp, EpochId(id).payload()));
        }
        lineage
    }

    fn span(id: u128, first: u64, last: u64) -> EpochSpan {
        EpochSpan { id: EpochId(id), first: Index(first), last: Index(last) }
    }

    #[test]
    fn a_conflict_is_another_id_or_an_epoch_that_only_one_side_has() {
        let own = lineage([(5, 0xa), (9, 0xb)]);
        for (claim, conflict) in [
            (span(0, 0, 4), None),
            (span(0xa, 5, 8), None),
            (span(0xb, 9, 100), None),
            (span(0, 0, 5), Some(5)),
            (span(0xa, 5, 12), Some(9)),
            (span(0xc, 9, 9), Some(9)),
            (span(0xc, 7, 8), Some(7)),
            (span(0xc, 7, 6), None),
        ] {
            assert_eq!(own.conflict(claim, false), conflict.map(Index), "{claim:?}");
        }
        assert_eq!(own.conflict(span(0xc, 7, 8), true), None, "a lost entry is unknown");
        assert_eq!(own.conflict(span(0xc, 7, 9), true), Some(Index(9)));
    }

    #[test]
    fn epochs_beyond_the_limit_are_unknown_and_never_a_conflict() {
        let count = EPOCHS_MAX as u64;
        let full = lineage((1..count).map(|n| (n * 10, n.into())));
        assert_eq!(full.span(Index(3)), Some(span(0, 0, 9)));
        let over = lineage((1..=count).map(|n| (n * 10, n.into())));
        assert_eq!((over.epochs.len(), over.span(Index(9))), (EPOCHS_MAX, None));
        assert_eq!(over.conflict(span(0xdead, 3, 9), false), None);
        assert_eq!(Lineage::from_wire(over.to_wire()), Some(over.clone()));
        let too_many = [(0, [0; 16])].into_iter().chain(over.to_wire()).collect();
        assert_eq!(Lineage::from_wire(too_many), None);
    }

    #[test]
    fn a_repaired_epoch_takes_its_place_and_truncation_removes_it() {
        let mut own = lineage([(9, 0xb), (5, 0xa), (5, 0xa)]);
        assert_eq!(own, lineage([(5, 0xa), (9, 0xb)]));
        own.truncate_after(Index(8));
        assert_eq!(own.span(Index(20)), Some(span(0xa, 5, u64::MAX)));
    }
}
