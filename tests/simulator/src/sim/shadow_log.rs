//! Shadow model of a node's log, computed from the operations that its replica requested.
//!
//! It never reads the disk. It tracks which operations were requested and which were reported durable. After a
//! restart, the real log must contain all durable operations, followed by any prefix of the others.

use std::collections::{BTreeMap, VecDeque};

use election::Ticket;
use wal::{HardState, Op};

use super::invariants::{Checked, Violation, violated};

/// The term and checksum of an entry, which are enough to compare it with another.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Mark {
    pub(crate) term: u64,
    pub(crate) checksum: u32,
}

/// The placeholder for an entry that the log reports as faulty.
pub(crate) const UNREADABLE: Mark = Mark { term: 0, checksum: 0 };

/// Disk faults in addition to losing unsynced data.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum DiskDamage {
    None,
    /// Unsynced data may be garbage, so its contents and length may be unknown.
    Garbled,
    /// Any data may be corrupted, even if it was synced.
    Damaged,
}

/// The logical contents of a log: entries, term, vote and bindings.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Image {
    /// Entry `i` is at position `i - 1`.
    pub(crate) entries: Vec<Mark>,
    pub(crate) hard_state: HardState,
    /// The log reports that its tail may be incomplete.
    pub(crate) is_end_unknown: bool,
    /// The store id of each node; the first binding wins.
    pub(crate) bindings: BTreeMap<u64, u128>,
}

/// The shadow of one node's log.
#[derive(Debug, Default)]
pub(crate) struct Shadow {
    /// The log after every requested operation.
    pub(crate) requested: Image,
    /// The log after every operation that was reported durable.
    pub(crate) durable: Image,
    /// Changes requested but not yet reported durable.
    pending: VecDeque<(Ticket, Change)>,
    /// Truncated entries. They reappear if corruption destroys the truncation record.
    truncated: BTreeMap<u64, Vec<Mark>>,
    newest: Ticket,
}

#[derive(Clone, Debug)]
enum Change {
    Append(Mark),
    Repair(u64, Mark),
    EndUnknown(bool),
    TruncateAfter(u64),
    HardState(HardState),
    Bind(u64, u128),
}

impl Image {
    /// The index of the last entry.
    pub(crate) fn last(&self) -> u64 {
        u64::try_from(self.entries.len()).expect("a length fits in `u64`")
    }

    /// Returns the entry at `index`, if it exists and is readable.
    pub(crate) fn at(&self, index: u64) -> Option<Mark> {
        self.raw_at(index).filter(|mark| *mark != UNREADABLE)
    }

    fn raw_at(&self, index: u64) -> Option<Mark> {
        let slot = usize::try_from(index.checked_sub(1)?).expect("an index fits in `usize`");
        self.entries.get(slot).copied()
    }

    /// Whether every entry is readable.
    pub(crate) fn is_whole(&self) -> bool {
        !self.is_end_unknown && !self.entries.contains(&UNREADABLE)
    }

    /// Whether this equals `whole` except for reported losses. If the tail is in doubt, truncated entries may have
    /// reappeared.
    fn is_damaged_copy_of(&self, whole: &Self, truncated: &BTreeMap<u64, Vec<Mark>>) -> bool {
        let same = |(mark, index): (&Mark, u64)| {
            let was_truncated = || truncated.get(&index).is_some_and(|marks| marks.contains(mark));
            *mark == UNREADABLE
                || whole.raw_at(index) == Some(*mark)
                || self.is_end_unknown && was_truncated()
        };
        self.entries.iter().zip(1..).all(same)
            && (self.last() == whole.last() || self.is_end_unknown)
    }

    /// Whether this equals `whole` except for unreadable entries after `durable` and a tail in doubt.
    fn is_garbled_copy_of(&self, whole: &Self, durable: u64) -> bool {
        let same = |((&mark, &was), index): ((&Mark, &Mark), u64)| {
            mark == was || mark == UNREADABLE && index > durable
        };
        self.last() == whole.last()
            && self.entries.iter().zip(&whole.entries).zip(1..).all(same)
            && self.is_end_unknown >= whole.is_end_unknown
            && self.bindings == whole.bindings
    }

    fn apply(&mut self, change: &Change) {
        match change {
            Change::Append(mark) => self.entries.push(*mark),
            Change::Repair(index, mark) => {
                let slot = usize::try_from(*index - 1).expect("an index fits in `usize`");
                self.entries[slot] = *mark;
            }
            Change::EndUnknown(is_unknown) => self.is_end_unknown = *is_unknown,
            Change::TruncateAfter(last) => {
                self.entries.truncate(usize::try_from(*last).expect("an index fits in `usize`"));
            }
            Change::HardState(state) => self.hard_state = *state,
            Change::Bind(node, store) => {
                self.bindings.entry(*node).or_insert(*store);
            }
        }
    }
}

impl Shadow {
    /// Records a requested operation. Entries must be contiguous, terms must not decrease, and a vote must not
    /// change within its term.
    pub(crate) fn request(&mut self, ticket: Ticket, op: &Op) -> Checked {
        if ticket.0 != self.newest.0 + 1 {
            return violated(format!("ticket {} follows {}", ticket.0, self.newest.0));
        }
        self.newest = ticket;
        match op {
            Op::Append(entries) => {
                for (next, entry) in (self.requested.last() + 1..).zip(entries) {
                    if entry.index != next || !entry.is_intact() {
                        return violated(format!("entry {} is appended at {next}", entry.index));
                    }
                    let mark = Mark { term: entry.term, checksum: entry.checksum };
                    self.change(ticket, Change::Append(mark));
                }
            }
            Op::TruncateAfter(last) => {
                for index in last + 1..=self.requested.last() {
                    self.truncated.entry(index).or_default().extend(self.requested.at(index));
                }
                self.change(ticket, Change::TruncateAfter(*last));
            }
            Op::HardState(state) => {
                check_step(self.requested.hard_state, *state)?;
                self.change(ticket, Change::HardState(*state));
            }
            Op::Bind { node, store } => self.change(ticket, Change::Bind(*node, *store)),
            Op::Repair(entry) => {
                let mark = Mark { term: entry.term, checksum: entry.checksum };
                let found = self.requested.raw_at(entry.index);
                if !entry.is_intact() || found != Some(UNREADABLE) && found != Some(mark) {
                    return violated(format!("{mark:?} repairs {found:?} at {}", entry.index));
                }
                self.change(ticket, Change::Repair(entry.index, mark));
            }
            Op::Doubt => self.change(ticket, Change::EndUnknown(true)),
            Op::Settle => self.change(ticket, Change::EndUnknown(false)),
        }
        Ok(())
    }

    fn change(&mut self, ticket: Ticket, change: Change) {
        self.requested.apply(&change);
        self.pending.push_back((ticket, change));
    }

    /// Marks all operations up to `ticket` as durable.
    pub(crate) fn mark_durable(&mut self, ticket: Ticket) {
        while self.pending.front().is_some_and(|(pending, _)| *pending <= ticket) {
            if let Some((_, change)) = self.pending.pop_front() {
                self.durable.apply(&change);
            }
        }
    }

    /// Records a purge. The purged prefix is replaced with the committed entries, which also clears any unreadable
    /// entries in it.
    pub(crate) fn purged(&mut self, committed: &[Mark]) {
        for image in [&mut self.requested, &mut self.durable] {
            let known = image.entries.len().min(committed.len());
            image.entries[..known].copy_from_slice(&committed[..known]);
        }
    }

    /// Resets the shadow after the log was rebased to a transferred checkpoint.
    pub(crate) fn reset_to(&mut self, image: Image) {
        (self.requested, self.durable) = (image.clone(), image);
        self.pending.clear();
        self.truncated.clear();
    }

    /// Checks that a recovered log contains all durable changes and a prefix of the others. Entries are compared
    /// one by one, because the log may split an append. Term and vote have their own file, so they may be newer
    /// than the entries. Returns the number of lost changes, and resets the tickets.
    pub(crate) fn restart(
        &mut self,
        recovered: Image,
        damage: DiskDamage,
    ) -> Result<usize, Violation> {
        let mut image = self.durable.clone();
        let mut kept = 0;
        while !self.may_find(&image, kept, &recovered, damage) {
            let Some((_, change)) = self.pending.get(kept) else {
                return Err(self.mismatch(&recovered));
            };
            image.apply(change);
            kept += 1;
        }
        let lost = self.pending.len() - kept;
        self.requested = recovered.clone();
        self.durable = recovered;
        self.pending.clear();
        self.newest = Ticket(0);
        Ok(lost)
    }

    /// Whether the recovered log `found` matches `image`, which includes the first `kept` pending changes. Its term
    /// and vote may also come from a later pending change.
    fn may_find(&self, image: &Image, kept: usize, found: &Image, damage: DiskDamage) -> bool {
        let is_found = |change: &Change| matches!(change, Change::HardState(state) if *state == found.hard_state);
        let is_same = image.entries == found.entries
            && image.is_end_unknown == found.is_end_unknown
            && image.bindings == found.bindings;
        let may_be = match damage {
            DiskDamage::None => false,
            DiskDamage::Garbled => found.is_garbled_copy_of(image, self.durable.last()),
            DiskDamage::Damaged => found.is_damaged_copy_of(image, &self.truncated),
        };
        (is_same || may_be)
            && (image.hard_state == found.hard_state
                || self.pending.iter().skip(kept).any(|(_, change)| is_found(change)))
    }

    fn mismatch(&self, recovered: &Image) -> Violation {
        let Image { hard_state: durable, .. } = self.durable;
        Violation(format!(
            "recovery found {} entries (unreadable: {:?}, end unknown: {}) and {:?}; durable: {} \
             entries and {durable:?}; requested: {} entries and {:?}",
            recovered.last(),
            (1..=recovered.last()).filter(|&at| recovered.at(at).is_none()).collect::<Vec<_>>(),
            recovered.is_end_unknown,
            recovered.hard_state,
            self.durable.last(),
            self.requested.last(),
            self.requested.hard_state,
        ))
    }
}

fn check_step(old: HardState, new: HardState) -> Checked {
    if new.term < old.term {
        return violated(format!("the term goes back from {} to {}", old.term, new.term));
    }
    if new.term == old.term && old.voted_for.is_some() && new.voted_for != old.voted_for {
        return violated(format!("the vote of term {} changes", new.term));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
