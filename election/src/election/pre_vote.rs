//! The pre-vote: a node raises its term only when a quorum would vote for it (Raft thesis §9.6).

use alloc::collections::BTreeSet;

use super::{Election, send};
use crate::{
    Effects, Message, Micros, NodeId, Role, Term, VoterId, message::VoteRequest, role::State,
};

/// The nodes that this one has let campaign first for a term.
#[derive(Clone, Debug, Default)]
pub(super) struct Yielded {
    term: Term,
    to: BTreeSet<NodeId>,
    last_at: Option<Micros>,
}

impl Election {
    /// Responds to a pre-vote without changing the term or the vote. A non-voter campaigns if its log is newer than
    /// the candidate's, because that log may keep every voter from winning.
    pub(super) fn pre_vote(&mut self, now: Micros, request: VoteRequest, effects: &mut Effects) {
        let VoteRequest { from, term, last } = request;
        let has_leader = self.has_live_leader(now);
        let granted = !has_leader && self.can_vote_for(from, term) && last >= self.possible_last;
        let term = if granted { term } else { self.term() };
        send(effects, from.node, Message::PreVoteResponse { term, granted });
        if granted {
            self.yield_to(now, request);
        }
        let is_learner = self.electable && !self.electorate.contains(self.me.node);
        if is_learner && !has_leader && last < self.last && self.role() == Role::Follower {
            self.campaign(now, effects);
        }
    }

    pub(super) fn pre_vote_granted(
        &mut self,
        now: Micros,
        from: VoterId,
        term: Term,
        effects: &mut Effects,
    ) {
        let (requested_term, is_yielding) = (self.term().next(), now < self.yields_until());
        let State::PreCandidate(candidacy) = &mut self.state else { return };
        // A grant that is ignored here is requested again.
        if term != requested_term || is_yielding {
            return;
        }
        candidacy.granted.insert(from.node);
        if self.electorate.elects(|node| candidacy.granted.contains(&node)) {
            self.become_candidate(now, false, effects);
        }
    }

    /// Handles a rejected pre-vote. If this node is an election quorum by itself, it waits a full election timeout
    /// before it campaigns, because the leader may still be alive.
    pub(super) fn pre_vote_rejected(&mut self, now: Micros) {
        let timeout = self.timer.randomized_timeout(0);
        if let State::PreCandidate(candidacy) = &mut self.state
            && !candidacy.rejected
            && self.electorate.elects(|node| candidacy.granted.contains(&node))
        {
            candidacy.rejected = true;
            candidacy.resend_at = now.plus(timeout);
        }
    }

    /// Gives a node whose pre-vote was granted one slot to request its votes, so that the two do not split them. If
    /// both are campaigning, the newer log goes first, and then the lower id.
    ///
    /// A node yields once per term and rival. Otherwise a peer that can send but not receive would block every
    /// election.
    fn yield_to(&mut self, now: Micros, rival: VoteRequest) {
        let goes_first = self.role() == Role::PreCandidate
            && self.last >= rival.last
            && self.me.node < rival.from.node;
        if goes_first || rival.term < self.yielded.term {
            return;
        }
        if rival.term > self.yielded.term {
            self.yielded = Yielded { term: rival.term, ..Yielded::default() };
        }
        if self.yielded.to.insert(rival.from.node) {
            self.yielded.last_at = Some(now);
        }
    }

    /// The end of the wait for another candidate. Like every timeout, it follows the current latency.
    pub(super) fn yields_until(&self) -> Micros {
        self.yielded.last_at.map_or(Micros(0), |at| at.plus(self.timer.timing().slot))
    }
}
