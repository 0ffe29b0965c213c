//! Moves leadership away from a node that is far from the others, since every commit waits for the leader's round
//! trip to a majority.
//!
//! Invariant: a move at least halves that round trip, so leadership cannot circle.

use election::{Micros, NodeId};
use wal::EntryKind;

use super::{Core, leader_transfer::TransferReason};
use crate::{Fitness, Mode, Now};

/// A smaller gain is not worth an election.
const GAIN_MIN: Micros = Micros::from_millis(20);
/// The time for which another voter must have been better placed.
const MOVE_AFTER: Micros = Micros::from_millis(60_000);

impl Core {
    /// Starts a transfer if another voter has been better placed for long enough.
    pub(crate) fn check_placement(&mut self, now: Now, rtts: &[(NodeId, Micros)]) {
        let better = self.better_placed_voter(now, rtts);
        let is_free = self.may_append_config();
        let Some(lead) = &mut self.lead else { return };
        lead.misplaced_since = better.map(|_| lead.misplaced_since.unwrap_or(now.monotonic));
        let is_due = |since: &mut Micros| is_free && now.monotonic.since(*since) >= MOVE_AFTER;
        if lead.misplaced_since.take_if(is_due).is_some() {
            self.start_transfer(now, TransferReason::Placement, better);
        }
    }

    fn better_placed_voter(&self, now: Now, rtts: &[(NodeId, Micros)]) -> Option<NodeId> {
        let peers = &self.lead.as_ref()?.peers;
        let mut voters = peers.iter().filter(|(node, _)| self.electorate.contains(**node));
        let are_healthy = voters.all(|(node, peer)| {
            peer.fitness == Some(Fitness::default()) && self.is_responsive(now, *node)
        });
        if !are_healthy || self.electorate.mode() != Mode::Majority || self.chosen_for == self.term
        {
            return None;
        }
        let &(_, own) = rtts.iter().find(|(node, _)| *node == self.me.node)?;
        let &(best, rtt) = rtts.iter().min_by_key(|(_, rtt)| *rtt)?;
        (rtt.times(2) < own && rtt.plus(GAIN_MIN) <= own).then_some(best)
    }

    /// Notes whether an operator requested the transfer that this node is about to receive. Such a transfer ends the
    /// old leader's log with an empty no-op (`Core::transfer`).
    pub(crate) fn note_handover(&mut self) {
        let last = self.log.recent(self.log.last().index).and_then(|mut entries| entries.next());
        if last.is_some_and(|entry| entry.kind == EntryKind::NoOp && entry.payload.is_empty()) {
            self.chosen_for = self.term.next();
        }
    }
}
