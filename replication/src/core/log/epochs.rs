//! The epochs of the local log, and their comparison with another node's claims.
//!
//! Invariant: a lost entry may have started an epoch, so the log claims nothing about the indexes from there to
//! the next epoch that it knows.

use election::Index;
use wal::Entry;

use super::Log;
use crate::{EpochId, EpochSpan, Lineage};

impl Log {
    /// The log with this lineage. Its part up to `checkpoint` comes from a checkpoint, and has no gaps.
    pub(crate) fn with_lineage(self, lineage: Lineage, checkpoint: Index) -> Self {
        Self { lineage, lineage_checkpoint: checkpoint, ..self }
    }

    /// The newest known epoch that starts at or before `index`. The span ends early if entries are lost.
    pub(crate) fn epoch(&self, index: Index) -> Option<EpochSpan> {
        let span = self.lineage.span(index)?;
        Some(span.up_to(self.readable_from(span.first.max(self.lineage_checkpoint))))
    }

    /// The first index at which this log provably differs from the log that `span` describes.
    pub(crate) fn conflict(&self, span: EpochSpan) -> Option<Index> {
        let is_first_lost =
            span.first > self.lineage_checkpoint && self.faulty.get(span.first.0).is_some();
        self.lineage.conflict(span.up_to(self.last.index), is_first_lost)
    }

    /// The index up to which this log provably equals the log that `span` describes.
    pub(crate) fn confirms(&self, span: EpochSpan) -> Option<Index> {
        let own = self.epoch(span.first).filter(|own| own.id != EpochId::GENESIS)?;
        let is_same = (own.first, own.id) == (span.first, span.id) && span.first <= span.last;
        is_same.then(|| own.last.min(span.last))
    }

    /// The first index at which this log provably differs from the leader's, given an append: `epoch` covers the
    /// entry before `entries`, and the entries themselves start the later epochs.
    pub(crate) fn append_conflict(&self, epoch: EpochSpan, entries: &[Entry]) -> Option<Index> {
        let mut span = epoch;
        // Skip new entries, which are the usual case.
        for entry in entries.iter().take_while(|entry| entry.index <= self.last.index.0) {
            let index = Index(entry.index);
            if let Some(id) = EpochId::of(entry) {
                if let Some(conflict) = self.conflict(span) {
                    return Some(conflict);
                }
                span = EpochSpan { id, first: index, last: index };
            } else if span.last.0.checked_add(1) == Some(entry.index) {
                span.last = index;
            }
        }
        self.conflict(span)
    }
}
