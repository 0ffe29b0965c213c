//! Detection of a data directory that was restored from an older copy.
//!
//! A restored store cannot know which votes it granted, or which entries were committed on its acknowledgement. Its
//! peers remember its durable state (`crate::watermarks`), and report what they saw on every new link, before they
//! request a vote.
//!
//! Invariants:
//! - a log that lacks what a peer saw in it is treated as one that lost its end (`super::repair`). The node does
//!   not campaign, and its peers repair it. It grants no vote in any term that a peer saw it reach, and none to a
//!   log that may be shorter than its own was;
//! - a sole voter halts instead: no peer can repair it, and none needs its vote to continue;
//! - a sole voter leads only after it has listened for a moment, even if it needs no report (`super::disk_check`). So
//!   does a sole founder with an empty log, which may be a copy of the unused directory.

use election::{EntryId, Index, Micros, Term, Ticket, VoterId};

use super::Core;
use crate::{Effects, Fork, Halt, Message, Now, Watermark};

/// The time that a sole voter waits at startup for peers to report a rollback. Peers that know it redial at least
/// this often.
const STARTUP_WAIT: Micros = Micros::from_millis(1_000);

#[derive(Debug)]
pub(crate) struct RollbackState {
    /// The id of this start of the data directory: see [`Watermark::run`].
    run: u64,
    /// The newest entry that was persisted as committed.
    committed: EntryId,
    /// The end of a sole voter's startup wait; `None` once it has passed.
    wait_until: Option<Micros>,
    /// Whether a peer has already reported a rollback to this process. One report is enough.
    was_reported: bool,
    /// The newest committed entry that a peer has seen on this store.
    pub(super) seen: EntryId,
}

impl RollbackState {
    pub(crate) const fn new(now: Now, run: u64, committed: EntryId) -> Self {
        let wait_until = Some(now.monotonic.plus(STARTUP_WAIT));
        let seen = EntryId { term: Term(0), index: Index(0) };
        Self { run, committed, wait_until, was_reported: false, seen }
    }
}

impl Core {
    /// The end of the startup wait, if this node is the sole voter.
    pub(crate) fn startup_wait_deadline(&self) -> Option<Micros> {
        let until = self.rollback.wait_until.filter(|_| self.is_only_voter())?;
        Some(until.plus(self.slack))
    }

    /// Whether this sole voter is still waiting for rollback reports.
    pub(crate) fn is_in_startup_wait(&mut self, now: Now) -> bool {
        self.rollback.wait_until.take_if(|until| until.plus(self.slack) <= now.monotonic);
        self.startup_wait_deadline().is_some()
    }

    /// Halts an empty sole founder if a peer has committed entries: another copy of its directory has founded
    /// the cluster. That copy had another store id, so no watermark applies. This counts as a fork, whose marker keeps
    /// the node from starting while the peers are down.
    pub(crate) fn halt_if_founded_elsewhere(
        &mut self,
        by: VoterId,
        commit: Index,
        effects: &mut Effects,
    ) {
        let last = self.log.last().index;
        // The log of a cluster that was restored from a backup begins after its checkpoint.
        let is_sole_founder = last < self.log.first()
            && self.log.config_index() == Index(0)
            && self.is_only_voter()
            && self.is_self_voter();
        if is_sole_founder && commit > last {
            let fork = Fork { differs_at: last.next(), common: Index(0) };
            self.halt(Halt::Forked { by: by.node, fork }, effects);
        }
    }

    pub(crate) fn is_only_voter(&self) -> bool {
        self.electorate.voters() == [self.me.node]
    }

    /// This store's durable watermark, for peers to remember.
    pub(crate) fn watermark(&self) -> Watermark {
        let held = self.commit.min(self.log.durable());
        let is_written = self.tickets.hard_state <= self.tickets.durable;
        Watermark {
            run: self.rollback.run,
            term: if is_written { self.term } else { Term(0) },
            held: self.log.id_of(held).unwrap_or_default(),
        }
    }

    /// Restores the commit index from the persisted hint, so that a committed entry is not truncated after a
    /// restart.
    pub(crate) fn restore_commit_hint(&mut self, now: Now, effects: &mut Effects) {
        let known = self.rollback.committed;
        if self.log.holds(known) {
            self.verified = self.verified.max(known.index);
            self.set_commit(known.index, effects);
        } else if self.lacks(known) && !self.is_only_voter() {
            self.doubt_end(now, effects);
        }
    }

    /// Whether the log has this committed entry, or had it before it was purged.
    pub(super) fn has(&self, held: EntryId) -> bool {
        held.index <= self.commit
            || held.index <= self.log.last().index && !self.log.contradicts(held)
    }

    /// Whether this committed entry is missing and not already known to be lost.
    fn lacks(&self, held: EntryId) -> bool {
        !self.has(held) && !self.log.faulty().is_end_in_doubt()
    }

    /// Records a peer's watermark of this store. Any rollback that it shows has been handled.
    pub(crate) fn note_watermark(&mut self, from: VoterId, seen: Watermark) {
        self.rollback.seen = self.rollback.seen.max(seen.held);
        self.note_witness(from);
    }

    /// Whether this store holds less than a peer saw it hold.
    pub(crate) fn is_older_than(&self, seen: Watermark) -> bool {
        let is_copy = !self.rollback.was_reported && seen.is_no_earlier_than(self.rollback.run);
        is_copy || seen.term > self.term || self.lacks(seen.held)
    }

    /// Handles a peer's report of a rollback. The reported term has already been adopted.
    pub(crate) fn on_rollback(
        &mut self,
        now: Now,
        by: VoterId,
        seen: Watermark,
        effects: &mut Effects,
    ) {
        let message = Message::RolledBack { held: seen.held };
        // The message waits for no write, and may be the last that this process sends.
        self.send_to(by, message, Ticket(0), effects);
        self.rollback.was_reported = true;
        if self.is_only_voter() {
            self.halt(Halt::RolledBack { by: by.node, held: seen.held }, effects);
        } else {
            self.doubt_end(now, effects);
        }
    }

    /// Marks the end of the log as in doubt: it may have held more entries, up to the current term.
    pub(super) fn doubt_end(&mut self, now: Now, effects: &mut Effects) {
        if !self.log.faulty().is_end_in_doubt() {
            self.persist(now, wal::Op::Doubt, effects);
            self.repair.request_now(now.monotonic);
        }
        self.log.doubt(self.term);
    }
}
