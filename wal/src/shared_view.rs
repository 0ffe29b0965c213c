//! The in-memory state shared by the writer and readers: the queue, the tail cache and the positions of older
//! entries.
//!
//! Invariants:
//! - every unwritten entry is in the tail;
//! - positions are used only below the tail, where they refer to current entries;
//! - everything read under one lock is consistent;
//! - the lock is never held during I/O.

mod entries;
mod queue;
mod tail;

use std::{
    collections::BTreeMap,
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
};

use bytes::{Bytes, BytesMut};

pub(crate) use self::{
    entries::Entries,
    queue::{Content, Pending},
};
use self::{queue::Queue, tail::Tail};
use crate::{
    Entry, Error, FAULTY_RANGES_MAX, FaultyKind, FaultyRange, HardState, Op, Options, RepairError,
    faulty::Faulty,
    format::{
        batch::{FRAME_HEADER_BYTES, Record},
        cursor::{len_u64, to_usize},
        segment::Segment,
    },
    log::terms::Terms,
    reader::{
        fetch::{Extent, entry_bytes},
        positions::Positions,
    },
    writer::group_commit::Signals,
};

/// Consecutive short payloads share an allocation of this size.
const PAYLOADS_BYTES: usize = 16 * 1024;

/// The view and its lock.
#[derive(Debug)]
pub(crate) struct Shared {
    view: Mutex<View>,
    /// Signalled when the writer thread has something to do.
    pub(crate) changed: Condvar,
}

impl Shared {
    pub(crate) fn new(view: View) -> Self {
        Self { view: Mutex::new(view), changed: Condvar::new() }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, View> {
        // A panic under the lock is a caller's failed assertion, raised before any change.
        self.view.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Releases the lock until `changed` is signalled. May wake spuriously.
    pub(crate) fn wait<'a>(&self, view: MutexGuard<'a, View>) -> MutexGuard<'a, View> {
        self.changed.wait(view).unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether `new` may follow `old`: terms never decrease, and there is one vote per term.
pub(crate) fn may_follow(old: HardState, new: HardState) -> bool {
    new.term > old.term
        || (new.term == old.term && (old.voted_for.is_none() || new.voted_for == old.voted_for))
}

#[derive(Debug)]
struct Cached {
    entry: Entry,
    /// The entry's sequence number in the queue.
    number: u64,
}

/// The view's size limits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ViewLimits {
    tail_cache_bytes: usize,
    entry_bytes_max: usize,
}

impl ViewLimits {
    pub(crate) const fn of(options: &Options) -> Self {
        let Options { tail_cache_bytes, entry_bytes_max, .. } = *options;
        Self { tail_cache_bytes, entry_bytes_max }
    }
}

/// The state shared by the writer and readers.
#[derive(Debug)]
pub(crate) struct View {
    /// A write or sync failed: nothing can be trusted any more.
    pub(crate) poisoned: bool,
    /// The first failure, which is returned to waiters.
    failure: Option<Error>,
    /// Control state for the writer thread.
    pub(crate) signals: Signals,
    pub(crate) terms: Terms,
    bounds: ViewLimits,
    hard_state: HardState,
    pub(crate) positions: Positions,
    /// The segments in use, in the order of their batches. All but the last are full.
    pub(crate) used: Vec<Arc<Segment>>,
    /// Number of segments purged since the log was opened.
    pub(crate) dropped: usize,
    /// Number of spare segments.
    pub(crate) spares: usize,
    tail: Tail,
    /// The memory for the next payloads that are pushed.
    payloads: BytesMut,
    /// Faulty entries found by readers and not yet passed to the writer.
    found: Faulty,
    /// Repaired entries that are not yet written.
    repairs: BTreeMap<u64, Cached>,
    pub(crate) queue: Queue,
    last_ticket: u64,
    /// Number of write rounds started, wrapping.
    round: u32,
    /// Total records queued and written.
    staged: u64,
    written: u64,
}

/// The locations of a range of entries: first on disk, then in memory.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) on_disk: Vec<Extent>,
    pub(crate) in_memory: Vec<Entry>,
}

impl View {
    pub(crate) fn new(
        bounds: ViewLimits,
        terms: Terms,
        hard_state: HardState,
        positions: Positions,
    ) -> Self {
        Self {
            poisoned: false,
            failure: None,
            signals: Signals::default(),
            terms,
            bounds,
            hard_state,
            positions,
            used: Vec::new(),
            dropped: 0,
            spares: 0,
            tail: Tail::default(),
            payloads: BytesMut::new(),
            found: Faulty::default(),
            repairs: BTreeMap::new(),
            queue: Queue::default(),
            last_ticket: 0,
            round: 0,
            staged: 0,
            written: 0,
        }
    }

    /// Queues `op`. Readers see it immediately.
    pub(crate) fn stage(&mut self, ticket: u64, op: Op) {
        if !matches!(op, Op::Append(_)) {
            self.take_ticket(ticket);
        }
        match op {
            Op::Append(entries) => self.stage_entries(ticket, entries.into()),
            Op::TruncateAfter(index) => {
                assert!(index >= self.terms.base.0, "purged entries cannot be truncated");
                self.terms.truncate_after(index);
                self.found.truncate_after(index);
                self.repairs.split_off(&index.saturating_add(1));
                self.tail.truncate_after(index);
                self.push(ticket, Record::TruncateAfter(index));
            }
            Op::HardState(state) => {
                assert!(
                    may_follow(self.hard_state, state),
                    "{state:?} cannot follow {:?}",
                    self.hard_state
                );
                self.hard_state = state;
                self.push(ticket, Record::HardState(state));
            }
            Op::Bind { node, store } => self.push(ticket, Record::Bind { node, store }),
            Op::Repair(entry) if !self.needs_repair(&entry) => {
                self.queue.push(ticket, Content::Nothing);
            }
            Op::Repair(entry) => {
                let admitted = self.can_repair(&entry);
                assert!(admitted.is_ok(), "an entry that cannot repair the log: {admitted:?}");
                self.terms.repair(entry.index, entry.term);
                self.found.repair(entry.index, entry.term);
                let cached = Cached { entry: entry.clone(), number: self.staged + 1 };
                self.repairs.insert(entry.index, cached);
                self.push(ticket, Record::Repaired(entry));
            }
            Op::Doubt => {
                let (last, term) = self.terms.last;
                self.terms.faulty.doubt_end(last.saturating_add(1), term);
                let in_doubt = self.terms.faulty.list().pop();
                self.push(ticket, Record::Faulty(in_doubt.expect("a doubt was just noted")));
            }
            Op::Settle => {
                self.terms.faulty.settle();
                self.push(ticket, Record::Settled);
            }
        }
    }

    /// Copies a payload, mostly without an allocation.
    pub(crate) fn copy_payload(&mut self, payload: &[u8]) -> Bytes {
        if self.payloads.capacity() < payload.len() {
            self.payloads = BytesMut::with_capacity(payload.len().max(PAYLOADS_BYTES));
        }
        self.payloads.extend_from_slice(payload);
        self.payloads.split().freeze()
    }

    /// [`Op::Append`].
    pub(crate) fn stage_entries(&mut self, ticket: u64, entries: Entries) {
        self.take_ticket(ticket);
        if entries.is_empty() {
            return self.queue.push(ticket, Content::Nothing);
        }
        let mut last = self.terms.last;
        for entry in entries.iter() {
            self.assert_follows(entry, last);
            last = (entry.index, entry.term);
        }
        entries.iter().for_each(|entry| self.terms.push(entry.index, entry.term));
        self.staged += len_u64(entries.len());
        self.tail.push(entries.clone(), self.staged);
        self.queue.push(ticket, Content::Entries(entries));
    }

    fn take_ticket(&mut self, ticket: u64) {
        let before = self.last_ticket;
        assert!(ticket > 0, "tickets count from 1");
        assert!(before == 0 || ticket == before + 1, "ticket {ticket} is out of order");
        self.last_ticket = ticket;
    }

    /// Whether this entry is still lost, and not purged or readable with this term.
    fn needs_repair(&self, entry: &Entry) -> bool {
        let is_readable = self.terms.faulty.get(entry.index).is_none()
            && self.terms.term_of(entry.index) == Some(entry.term);
        entry.index > self.terms.base.0 && !is_readable
    }

    /// Drops the first `count` segments in use, and every entry up to `base`.
    pub(crate) fn purge(&mut self, base: (u64, u64), count: usize) {
        self.terms.purge(base);
        self.found.purge(base.0);
        self.repairs = self.repairs.split_off(&base.0.saturating_add(1));
        self.positions.purge(base.0);
        self.tail.purge(base.0);
        self.used.drain(..count);
        self.dropped += count;
    }

    /// Checks that this entry may replace a lost one.
    pub(crate) fn can_repair(&self, entry: &Entry) -> Result<(), RepairError> {
        let index = entry.index;
        self.terms.faulty.admits(index, entry.term)?;
        if entry.payload.len() > self.bounds.entry_bytes_max {
            return Err(RepairError::TooLarge { index });
        }
        if entry.is_intact() { Ok(()) } else { Err(RepairError::Damaged { index }) }
    }

    /// Marks the entry at `index`, read from `extent`, as faulty. Returns `None` if it was replaced meanwhile or the
    /// range limit is reached.
    pub(crate) fn found_faulty(&mut self, index: u64, extent: &Extent) -> Option<FaultyRange> {
        let is_older = index < self.tail.first();
        let in_force =
            is_older && !self.repairs.contains_key(&index) && self.positions.is_in(index, extent);
        let term = self.terms.term_of(index)?;
        let kind = FaultyKind::Corrupt;
        let range = FaultyRange { first: index, last: index, term_min: term, term_max: term, kind };
        if !in_force || self.terms.faulty.list().len() >= FAULTY_RANGES_MAX {
            return None;
        }
        self.terms.faulty.mark(range);
        self.found.mark(range);
        Some(range)
    }

    /// Marks the entries of `first..=last` in `segment` as lost, and returns the first and last affected, if any.
    /// The work is per term, not per entry.
    pub(crate) fn lose(
        &mut self,
        segment: &Arc<Segment>,
        first: u64,
        last: u64,
    ) -> Option<(u64, u64)> {
        // Entries that are still in memory are not lost.
        let on_disk = self.tail.first() - 1;
        let last = last.min(self.terms.last.0).min(on_disk);
        let mut lost: Option<(u64, u64)> = None;
        for (first, last) in self.positions.in_segment(segment, first, last) {
            let mut next = first;
            while next <= last {
                let Some(end) = self.lose_from(next, last) else { return lost };
                if !self.repairs.contains_key(&next) {
                    lost = Some((lost.map_or(next, |lost| lost.0), end));
                }
                next = end + 1;
            }
        }
        lost
    }

    /// Marks one uniform run from `first`, up to `last`, as lost and returns the next index. Returns `None` at the
    /// range limit.
    fn lose_from(&mut self, first: u64, last: u64) -> Option<u64> {
        let (term, run_last) = self.terms.run_of(first);
        let mut last = last.min(run_last);
        match self.repairs.range(first..=last).next() {
            Some((&index, _)) if index == first => return Some(first),
            Some((&index, _)) => last = index - 1,
            None => {}
        }
        match self.terms.faulty.next_from(first) {
            Some(range) if range.contains(first) => return Some(last.min(range.last)),
            Some(range) => last = last.min(range.first - 1),
            None => {}
        }
        if self.terms.faulty.list().len() >= FAULTY_RANGES_MAX {
            return None;
        }
        let kind = FaultyKind::Corrupt;
        let range = FaultyRange { first, last, term_min: term, term_max: term, kind };
        self.terms.faulty.mark(range);
        self.found.mark(range);
        Some(last)
    }

    /// Takes the newly found faulty ranges, unless they would exceed the range limit. The count includes the
    /// `listed` ranges and the splits that queued repairs may cause.
    pub(crate) fn take_found(&mut self, listed: usize) -> Vec<FaultyRange> {
        let found = self.found.list();
        if found.is_empty() {
            return found;
        }
        let repairs = self.queue.repairs();
        if listed + repairs + found.len() > FAULTY_RANGES_MAX {
            return Vec::new();
        }
        self.found = Faulty::default();
        found
    }

    fn assert_follows(&self, entry: &Entry, last: (u64, u64)) {
        let Entry { index, term, .. } = *entry;
        let follows = index == last.0 + 1 && term >= last.1;
        assert!(follows, "entry {index} of term {term} cannot follow {last:?}");
        assert!(
            entry.payload.len() <= self.bounds.entry_bytes_max,
            "an entry exceeds the size limit"
        );
        // The checksum was computed when the entry was created, or verified when it was received: see `Op`.
        debug_assert!(entry.is_intact(), "entry {} fails its checksum", entry.index);
    }

    fn push(&mut self, ticket: u64, record: Record) {
        self.staged += 1;
        self.queue.push(ticket, Content::Record(record));
    }

    /// A write or sync failed, so nothing is written any more.
    pub(crate) fn fail(&mut self, error: &Error) {
        self.poisoned = true;
        // Dropping the senders wakes the callers that wait for a purge.
        self.signals.tasks.purges.clear();
        self.failure.get_or_insert_with(|| error.duplicate());
    }

    /// The error that stopped the log.
    pub(crate) fn failure(&self) -> Error {
        self.failure.as_ref().map_or(Error::Poisoned, Error::duplicate)
    }

    pub(crate) const fn last_ticket(&self) -> u64 {
        self.last_ticket
    }

    pub(crate) const fn round(&self) -> u32 {
        self.round
    }

    /// The round to which an operation belongs that is queued now.
    pub(crate) const fn next_round(&self) -> u32 {
        self.round.wrapping_add(1)
    }

    /// Starts a round with everything queued, and returns the number of operations.
    pub(crate) const fn begin_round(&mut self) -> usize {
        self.round = self.next_round();
        self.queue.size().count
    }

    /// Whether the writer thread has work.
    pub(crate) fn has_work(&self) -> bool {
        (self.pending_count() > 0 && !self.signals.is_deferred)
            || self.signals.end.is_some()
            || !self.signals.tasks.is_empty()
    }

    pub(crate) const fn pending_bytes(&self) -> usize {
        self.queue.size().bytes
    }

    pub(crate) const fn pending_count(&self) -> usize {
        self.queue.size().count
    }

    /// Records that a batch was written to `segment`, with its frames at these offsets.
    pub(crate) fn written(&mut self, batch: &[Pending], offsets: &[u64], segment: &Arc<Segment>) {
        let before = self.written;
        for Pending { content, .. } in batch {
            let offsets = &offsets[to_usize(self.written - before)..];
            match content {
                Content::Nothing => {}
                Content::Record(record) => self.record_written(record, offsets[0], segment),
                Content::Entries(entries) => {
                    self.written += len_u64(entries.len());
                    self.positions.extend(segment, entries[0].index, &offsets[..entries.len()]);
                }
            }
        }
        self.tail.evict(self.bounds.tail_cache_bytes, self.written);
    }

    fn record_written(&mut self, record: &Record, offset: u64, segment: &Arc<Segment>) {
        self.written += 1;
        if let Record::TruncateAfter(index) = record {
            self.positions.truncate_after(*index);
        } else if let Record::Repaired(entry) = record
            // The entry may have been purged while its repair was queued.
            && entry.index > self.terms.base.0
        {
            self.positions.repair(segment, entry.index, offset);
            if self.repairs.get(&entry.index).is_some_and(|cached| cached.number == self.written) {
                self.repairs.remove(&entry.index);
            }
        }
    }

    /// Locates `first..=last`, limited by `bytes_max` and the first faulty entry. If `first` is faulty, returns its
    /// range as the error.
    pub(crate) fn plan(
        &self,
        first: u64,
        last: u64,
        bytes_max: usize,
    ) -> Result<Plan, FaultyRange> {
        let mut plan = Plan::default();
        let count_max = bytes_max / FRAME_HEADER_BYTES + 1;
        let mut last =
            last.min(self.terms.last.0).min(first.saturating_add(len_u64(count_max) - 1));
        if first == 0 || first > last {
            return Ok(plan);
        }
        match self.terms.faulty.next_from(first) {
            Some(range) if range.contains(first) => return Err(*range),
            Some(range) => last = last.min(range.first - 1),
            None => {}
        }
        // An entry whose repair is not yet on the disk comes from memory, and ends the on-disk range before it.
        if let Some((&index, cached)) = self.repairs.range(first..=last).next() {
            if index == first {
                plan.in_memory.push(cached.entry.clone());
                return Ok(plan);
            }
            last = index - 1;
        }
        let tail_first = self.tail.first();
        if first < tail_first {
            let last = last.min(tail_first - 1);
            plan.on_disk = self.positions.extents(first, last);
        }
        if last >= tail_first {
            let wanted = to_usize(last - first.max(tail_first) + 1);
            let mut bytes = 0;
            for entry in self.tail.after(first - 1).take(wanted) {
                plan.in_memory.push(entry.clone());
                bytes += entry_bytes(entry);
                if bytes >= bytes_max {
                    break;
                }
            }
        }
        Ok(plan)
    }
}
