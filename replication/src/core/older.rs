//! Detection of a data directory that was restored from an older copy.
//!
//! A restored store cannot know which votes it granted, or which entries were committed on its acknowledgement. Its
//! peers remember (`crate::seen`), and report that on every new link before they request a vote.
//!
//! Invariants:
//! - a log that lacks what a peer saw in it is treated as one that lost its end (`super::repair`). The node does
//!   not campaign, grants no vote to a log that may be shorter than its own was or in any term up to the one in
//!   which it was seen, and is repaired by its peers;
//! - a sole voter halts instead: no peer can repair it, and none needs its vote to continue;
//! - a sole voter leads only after waiting for reports from its peers.

use election::{EntryId, Micros, Term, Ticket, VoterId};

use super::Core;
use crate::{Effects, Halt, Message, Now, Seen};

/// The time that a sole voter waits at startup for peers to report a rollback. Peers that know it redial at least
/// this often.
pub(crate) const LISTENS: Micros = Micros::from_millis(1_000);

#[derive(Debug)]
pub(crate) struct Past {
    /// The start counter of the data directory.
    run: u64,
    /// The newest entry that was persisted as committed.
    committed: EntryId,
    /// The end of a sole voter's startup wait; `None` once it has passed.
    listens_until: Option<Micros>,
    /// Whether a peer has already reported a rollback to this process. One report is enough.
    was_told: bool,
}

impl Past {
    pub(crate) const fn new(now: Now, run: u64, committed: EntryId, last: EntryId) -> Self {
        // An empty store cannot have been rolled back.
        let listens_until =
            if last.index.0 == 0 { None } else { Some(now.monotonic.plus(LISTENS)) };
        Self { run, committed, listens_until, was_told: false }
    }
}

impl Core {
    /// The end of the startup wait, if this node is the sole voter.
    pub(crate) fn listening_deadline(&self) -> Option<Micros> {
        self.past.listens_until.filter(|_| self.is_only_voter())
    }

    /// Whether this sole voter is still waiting for rollback reports.
    pub(crate) fn listens(&mut self, now: Now) -> bool {
        self.past.listens_until.take_if(|until| *until <= now.monotonic);
        self.listening_deadline().is_some()
    }

    pub(crate) fn is_only_voter(&self) -> bool {
        self.electorate.voters() == [self.me.node]
    }

    /// This store's durable watermark, for peers to remember.
    pub(crate) fn seen(&self) -> Seen {
        let held = self.commit.min(self.log.durable());
        let is_written = self.tickets.hard_state <= self.tickets.durable;
        Seen {
            run: self.past.run,
            term: if is_written { self.term } else { Term(0) },
            held: self.log.id_of(held).unwrap_or_default(),
        }
    }

    /// Restores the commit index from the persisted hint, so that a committed entry is not truncated after a
    /// restart.
    pub(crate) fn know_committed(&mut self, now: Now, effects: &mut Effects) {
        let known = self.past.committed;
        if self.log.holds(known) {
            self.verified = self.verified.max(known.index);
            self.set_commit(known.index, effects);
        } else if self.lacks(known) && !self.is_only_voter() {
            self.doubt_end(now, effects);
        }
    }

    /// Whether this committed entry is missing and not already known to be lost.
    fn lacks(&self, held: EntryId) -> bool {
        let is_there = held.index <= self.log.last().index && !self.log.contradicts(held);
        held.index > self.commit && !is_there && !self.log.faulty().is_end_in_doubt()
    }

    /// Whether this store holds less than a peer saw it hold.
    pub(crate) fn is_older_than(&self, seen: Seen) -> bool {
        let is_copy = !self.past.was_told && seen.is_no_earlier_than(self.past.run);
        is_copy || seen.term > self.term || self.lacks(seen.held)
    }

    /// Handles a peer's report of a rollback. The reported term has already been adopted.
    pub(crate) fn on_older(&mut self, now: Now, by: VoterId, seen: Seen, effects: &mut Effects) {
        let message = Message::Lacks { held: seen.held };
        // The message waits for no write, and may be the last that this process sends.
        self.send_to(by, message, Ticket(0), effects);
        self.past.was_told = true;
        if self.is_only_voter() {
            self.halt(Halt::Older { by: by.node, held: seen.held }, effects);
        } else {
            self.doubt_end(now, effects);
        }
    }

    /// Marks the end of the log as in doubt: it may have held more entries, up to the current term.
    pub(super) fn doubt_end(&mut self, now: Now, effects: &mut Effects) {
        if !self.log.faulty().is_end_in_doubt() {
            self.persist(now, wal::Op::Doubt, effects);
            self.repair.ask_now(now.monotonic);
        }
        self.log.doubt(self.term);
    }
}
