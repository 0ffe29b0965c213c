//! The entries that wait for their upload, divided into tails, and the gap that a full backup must close.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use replicated_log::backup::PieceBuilder;
use wal::Entry;

use super::{BACKLOG_BYTES_MAX, SECOND_US, Standing};
use crate::{Base, Mark, TailName, stamp_us, tail::TAIL_BYTES_MAX};

/// This leaves space for the header, the encryption, and the last entry's prefix.
const PIECE_BYTES_MAX: u64 = TAIL_BYTES_MAX as u64 - (64 << 10);

pub(super) struct Backlog {
    /// The last entry that was read or skipped.
    read: Mark,
    /// The time at which all applied entries were last read.
    caught_up_us: u64,
    is_caught_up: bool,
    /// The batches that take no more entries, oldest first.
    closed: VecDeque<Batch<Bytes>>,
    open: Option<Batch<PieceBuilder>>,
    /// The time at which a batch was last closed because it was due.
    closed_us: u64,
    /// The entry at which the tails in the bucket should end.
    shipped: u64,
    base: Option<Base>,
    gap: Option<Gap>,
}

/// The entries of one tail. They are copies, because the log's own buffers can keep an erased file on the disk.
#[derive(Clone)]
pub(super) struct Batch<T> {
    pub(super) before: Mark,
    pub(super) after: Mark,
    pub(super) hash: Option<u64>,
    /// The time of the last command, or else that of the reading.
    pub(super) time_us: u64,
    /// The time of the first entry that is not bookkeeping.
    since_us: Option<u64>,
    pub(super) piece: T,
}

#[derive(Clone, Copy)]
struct Gap {
    /// A backup at or after this entry closes it.
    entry: u64,
    /// The time at which it begins.
    since_us: u64,
}

impl Backlog {
    pub(super) const fn new(read: Mark, now_us: u64) -> Self {
        Self {
            read,
            caught_up_us: now_us,
            is_caught_up: true,
            closed: VecDeque::new(),
            open: None,
            closed_us: 0,
            shipped: read.entry,
            base: None,
            gap: None,
        }
    }

    /// The mark after which entries are to be read now.
    pub(super) fn wanted(&mut self, applied: u64, now_us: u64) -> Option<Mark> {
        self.is_caught_up = self.read.entry >= applied;
        if self.is_caught_up {
            self.caught_up_us = now_us;
            return None;
        }
        let closed: usize = self.closed.iter().map(|it| it.piece.len()).sum();
        let bytes = closed as u64 + self.open.as_ref().map_or(0, |it| it.piece.bytes());
        (bytes < BACKLOG_BYTES_MAX).then_some(self.read)
    }

    /// Adds the entries after `from`, each with whether it is bookkeeping. The state had `hash` after `applied`.
    pub(super) fn append<'a>(
        &mut self,
        from: Mark,
        entries: impl Iterator<Item = (&'a Entry, bool)>,
        (applied, hash): (u64, u64),
        now_us: u64,
    ) {
        // A restart has come between.
        if from != self.read {
            return;
        }
        for (entry, is_bookkeeping) in entries {
            let room = |it: &Batch<PieceBuilder>| PIECE_BYTES_MAX.saturating_sub(it.piece.bytes());
            if self.open.as_ref().is_some_and(|it| room(it) < entry.payload.len() as u64) {
                self.close();
            }
            let (before, after) = (self.read, self.read.next(entry));
            let batch = self.open.get_or_insert_with(|| {
                let piece = PieceBuilder::default();
                Batch { before, after, hash: None, time_us: now_us, since_us: None, piece }
            });
            batch.piece.add(entry);
            (batch.after, batch.hash) = (after, (entry.index == applied).then_some(hash));
            batch.time_us = stamp_us(entry).unwrap_or(batch.time_us);
            if !is_bookkeeping {
                batch.since_us.get_or_insert_with(|| batch.time_us.min(now_us));
            }
            self.read = after;
        }
    }

    /// Continues after `to`, because the entries after `from` are purged.
    pub(super) fn skip(&mut self, from: Mark, to: Mark) {
        if from == self.read {
            self.close();
            self.read = to;
            self.note_gap(to.entry, self.caught_up_us);
        }
    }

    /// Reads again from the end of the tails in the bucket.
    pub(super) fn restart(&mut self, end: Mark) {
        (self.read, self.shipped, self.open) = (end, end.entry, None);
        self.closed.clear();
    }

    pub(super) fn note_gap(&mut self, entry: u64, since_us: u64) {
        let old = self.open_gap().unwrap_or(Gap { entry, since_us });
        self.gap = Some(Gap { entry: entry.max(old.entry), since_us: since_us.min(old.since_us) });
    }

    /// Notes a gap unless these tails lead from the base to all that was uploaded.
    pub(super) fn check(&mut self, names: &BTreeSet<TailName>) {
        let Some(base) = &self.base else { return };
        let reach = TailName::reach(names, base.mark.entry);
        if reach.map_or(base.mark.entry, |it| it.last) < self.shipped {
            self.note_gap(self.shipped, reach.map_or(0, |it| it.time_s.saturating_mul(SECOND_US)));
        }
    }

    pub(super) fn set_base(&mut self, base: Base) {
        if self.base.as_ref().is_none_or(|it| it.mark.entry <= base.mark.entry) {
            self.base = Some(base);
        }
    }

    pub(super) fn is_due(&self, now_us: u64, lag_us: u64) -> bool {
        // A clock that is set back must not stop the uploads, and old timestamps must not cause one for each entry.
        let has_waited = |since_us: u64| now_us.abs_diff(since_us) >= lag_us;
        let since_us = self.open.as_ref().and_then(|it| it.since_us);
        !self.closed.is_empty() || since_us.is_some_and(has_waited) && has_waited(self.closed_us)
    }

    /// The next batch to upload. It stays the same until it is confirmed.
    pub(super) fn oldest(&mut self, now_us: u64) -> Option<Batch<Bytes>> {
        if self.closed.is_empty() {
            self.close();
            self.closed_us = now_us;
        }
        self.closed.front().cloned()
    }

    pub(super) fn confirm(&mut self) {
        self.shipped = self.closed.pop_front().map_or(self.shipped, |it| it.after.entry);
    }

    pub(super) fn standing(&self) -> Standing {
        let Some(base) = &self.base else {
            return Standing { needs_backup: true, ..Standing::default() };
        };
        let closed = self.closed.iter().map(|it| (it.after, it.since_us));
        let batches = closed.chain(self.open.iter().map(|it| (it.after, it.since_us)));
        let waiting = batches.filter(|it| it.0.entry > base.mark.entry).filter_map(|it| it.1);
        let unread = (!self.is_caught_up).then_some(self.caught_up_us);
        let since_us = waiting.chain(unread).chain(self.open_gap().map(|it| it.since_us)).min();
        Standing {
            base: Some(base.clone()),
            needs_backup: self.open_gap().is_some(),
            pending_since_us: since_us.map(|it| it.max(base.time_us)),
        }
    }

    fn open_gap(&self) -> Option<Gap> {
        self.gap.filter(|gap| self.base.as_ref().is_none_or(|it| it.mark.entry < gap.entry))
    }

    fn close(&mut self) {
        let Some(Batch { before, after, hash, time_us, since_us, piece }) = self.open.take() else {
            return;
        };
        let batch = |(_, piece)| Batch { before, after, hash, time_us, since_us, piece };
        self.closed.extend(piece.finish().map(batch));
    }
}
