//! The election state machine: the handling of every input in every role.

use alloc::collections::BTreeSet;

use self::pre_vote::Yielded;
use crate::{
    Effect, Effects, Electorate, EntryId, HardState, Input, Latency, Message, Micros, NodeId, Role,
    Term, Timing, VoterId,
    message::VoteRequest,
    role::{Candidate, Follower, Leader, PreCandidate, State},
    timer::Timer,
};

mod pre_vote;

const NEVER: Micros = Micros(u64::MAX);

/// The maximum time added to an election round after earlier rounds failed, in election timeouts.
const GRACE_MAX: u64 = 3;

/// One node's election state.
#[derive(Clone, Debug)]
pub struct Election {
    me: VoterId,
    hard_state: HardState,
    last: EntryId,
    /// The last entry that the log may have held; no lower than `last`.
    possible_last: EntryId,
    electorate: Electorate,
    electable: bool,
    skip_check_quorum: bool,
    state: State,
    timer: Timer,
    /// The term of the most recent known leader.
    last_leader_term: Term,
    yielded: Yielded,
    announced: (Role, Term, Option<NodeId>),
}

impl Election {
    /// Creates a follower without a leader. It cannot campaign until it receives [`Input::Last`] and
    /// [`Input::Electable`].
    #[must_use]
    pub fn new(
        me: VoterId,
        hard_state: HardState,
        electorate: Electorate,
        timing: Timing,
        seed: u64,
    ) -> Self {
        let state = State::Follower(Follower {
            leader: None,
            last_contact: Micros(0),
            timeout: NEVER,
            suspected: false,
            campaign_at: NEVER,
        });
        Self {
            me,
            hard_state,
            last: EntryId::default(),
            possible_last: EntryId::default(),
            electorate,
            electable: false,
            skip_check_quorum: false,
            state,
            timer: Timer::new(timing, seed),
            last_leader_term: hard_state.term,
            yielded: Yielded::default(),
            announced: (Role::Follower, hard_state.term, None),
        }
    }

    /// Handles one input and appends the resulting effects.
    pub fn handle(&mut self, now: Micros, input: Input, effects: &mut Effects) {
        match input {
            Input::Wake => self.wake(now, effects),
            Input::Message { from, message } => self.message(now, from, message, effects),
            Input::LeaderContact { leader, term } => {
                self.on_leader_contact(now, leader, term, effects);
            }
            Input::Responded { from } => self.on_response(now, from),
            Input::TermSeen(term) => self.term_seen(now, term, effects),
            Input::HardStateDurable => self.own_vote_durable(now),
            Input::LinkLost(peer) => self.leader_gone(now, peer, false, effects),
            Input::SteppedDown(peer) => self.leader_gone(now, peer, true, effects),
            Input::TimeoutNow => self.on_timeout_now(now, effects),
            Input::StepDown => self.step_down(now),
            Input::Last(last) => (self.last, self.possible_last) = (last, last),
            Input::PossibleLast(possible_last) => self.possible_last = possible_last,
            Input::Electorate(electorate) => self.set_electorate(now, electorate),
            Input::SkipCheckQuorum(skip_check_quorum) => self.skip_check_quorum = skip_check_quorum,
            Input::Electable(electable) => self.set_electable(now, electable),
            Input::Latency(latency) => self.set_latency(now, latency),
        }
        self.announce(effects);
    }

    /// Returns the time by which the caller must send [`Input::Wake`].
    #[must_use]
    pub fn deadline(&self) -> Micros {
        match &self.state {
            State::Follower(_) if !self.may_campaign() => NEVER,
            State::Follower(follower) => follower.campaign_at.max(self.yields_until()),
            State::PreCandidate(candidacy) => candidacy.resend_at,
            State::Candidate(candidacy) => candidacy.resend_at.min(candidacy.timeout_at),
            State::Leader(leader) => leader.check_at,
        }
    }

    /// Returns the current role.
    #[must_use]
    pub const fn role(&self) -> Role {
        self.state.role()
    }

    /// The newest term seen.
    #[must_use]
    pub const fn term(&self) -> Term {
        self.hard_state.term
    }

    /// Returns the effective timeouts: the configured ones, adapted to measured latency.
    #[must_use]
    pub const fn timing(&self) -> &Timing {
        self.timer.timing()
    }

    /// The leader that this node follows, or itself when it leads.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        match &self.state {
            State::Follower(follower) => follower.leader.map(|leader| leader.node),
            State::Leader(_) => Some(self.me.node),
            State::PreCandidate(_) | State::Candidate(_) => None,
        }
    }

    /// Whether this node has a live leader, and so rejects attempts to depose it.
    #[must_use]
    pub fn has_live_leader(&self, now: Micros) -> bool {
        match &self.state {
            State::Leader(_) => true,
            State::Follower(follower) => {
                follower.leader.is_some()
                    && !follower.suspected
                    && now.since(follower.last_contact) < self.timer.timing().election_timeout
            }
            State::PreCandidate(_) | State::Candidate(_) => false,
        }
    }

    fn wake(&mut self, now: Micros, effects: &mut Effects) {
        if now < self.deadline() {
            return;
        }
        match &mut self.state {
            State::Follower(_) => self.campaign(now, effects),
            // This node is an election quorum by itself, and its pre-vote got no response.
            State::PreCandidate(candidacy)
                if self.electorate.elects(|n| candidacy.granted.contains(&n)) =>
            {
                self.become_candidate(now, false, effects);
            }
            State::PreCandidate(candidacy) => {
                candidacy.resend_at = now.plus(self.timer.resend_delay());
                self.send_requests(effects);
            }
            State::Candidate(candidacy) if candidacy.timeout_at <= now => {
                self.campaign(now, effects);
            }
            State::Candidate(candidacy) => {
                candidacy.resend_at = now.plus(self.timer.resend_delay());
                self.send_requests(effects);
            }
            State::Leader(_) => self.check_quorum(now),
        }
    }

    fn message(&mut self, now: Micros, from: VoterId, message: Message, effects: &mut Effects) {
        match message {
            Message::PreVote { term, last } => {
                self.pre_vote(now, VoteRequest { from, term, last }, effects);
            }
            Message::PreVoteResponse { term, granted: true } => {
                self.pre_vote_granted(now, from, term, effects);
            }
            Message::Vote { term, last, transfer } => {
                self.vote(now, VoteRequest { from, term, last }, transfer, effects);
            }
            Message::VoteResponse { term, granted: true } if term == self.term() => {
                self.vote_granted(now, from);
            }
            Message::VoteResponse { term, granted: false } if term == self.term() => {
                self.vote_rejected(now);
            }
            Message::PreVoteResponse { term, granted: false } => {
                self.term_seen(now, term, effects);
                self.pre_vote_rejected(now);
            }
            Message::VoteResponse { term, .. } => self.term_seen(now, term, effects),
        }
    }

    fn vote(&mut self, now: Micros, request: VoteRequest, transfer: bool, effects: &mut Effects) {
        let VoteRequest { from, term, last } = request;
        // A leadership transfer counts only if it comes from the leader of this node's current term.
        let is_transfer = transfer && term <= self.term().next();
        let rejected = self.has_live_leader(now) && !is_transfer;
        let granted = !rejected && self.can_vote_for(from, term) && last >= self.possible_last;
        if granted {
            let hard_state = HardState { term, voted_for: Some(from) };
            if hard_state != self.hard_state {
                self.persist(hard_state, effects);
                let timeout = self.timer.randomized_timeout(self.rank(None));
                self.become_follower(now, now.plus(timeout).plus(self.grace()));
            }
        } else if !rejected {
            self.term_seen(now, term, effects);
        }
        send(effects, from.node, Message::VoteResponse { term: self.term(), granted });
    }

    fn vote_granted(&mut self, now: Micros, from: VoterId) {
        if let Some(votes) = self.votes() {
            votes.insert(from.node);
            self.count_votes(now);
        }
    }

    /// Shortens a round in which the vote may be split. One slot is enough for a winner to announce itself, and late
    /// votes still count during the next pre-vote. After several failed rounds, a slow disk is the likelier cause.
    fn vote_rejected(&mut self, now: Micros) {
        if self.grace() == Micros(0)
            && let State::Candidate(candidacy) = &mut self.state
            && candidacy.granted.contains(&self.me.node)
        {
            candidacy.timeout_at = candidacy.timeout_at.min(now.plus(self.timer.stagger(1)));
        }
    }

    /// Returns the votes of the current term. The node can win with them until it campaigns in the next term.
    fn votes(&mut self) -> Option<&mut BTreeSet<NodeId>> {
        match &mut self.state {
            State::Candidate(candidacy) => Some(&mut candidacy.granted),
            State::PreCandidate(candidacy) => candidacy.votes.as_mut(),
            State::Follower(_) | State::Leader(_) => None,
        }
    }

    fn own_vote_durable(&mut self, now: Micros) {
        let (grace, me) = (self.grace(), self.me);
        let is_mine = self.hard_state.voted_for == Some(me);
        if !is_mine || self.votes().is_none_or(|votes| !votes.insert(me.node)) {
            return;
        }
        let State::Candidate(candidacy) = &mut self.state else { return self.count_votes(now) };
        // The election could not be won without this vote, so the round's timeout starts now.
        let count = u64::try_from(self.electorate.voters().len()).unwrap_or(u64::MAX);
        let rank = self.timer.random_rank(count);
        let timeout = self.timer.randomized_timeout(rank);
        candidacy.timeout_at = now.plus(timeout).plus(grace);
        self.count_votes(now);
    }

    /// Returns the extra time for a round after several failed ones. Without it, a disk that needs longer than a
    /// round to persist a vote would block every election.
    fn grace(&self) -> Micros {
        let lost = self.term().0.saturating_sub(self.last_leader_term.0).saturating_sub(1);
        let more = match lost {
            0 | 1 => 0,
            2 => 1,
            _ => GRACE_MAX,
        };
        Micros(self.timer.timing().election_timeout.0.saturating_mul(more))
    }

    fn count_votes(&mut self, now: Micros) {
        let votes = self.votes().cloned().unwrap_or_default();
        // Until its own vote is durable, the candidate has no record of the term that it would lead.
        let durable = votes.contains(&self.me.node);
        if durable && self.electorate.elects(|node| votes.contains(&node)) {
            assert_eq!(self.hard_state.voted_for, Some(self.me), "a leader voted for itself");
            let last_contact = self.electorate.voters().iter().map(|node| (*node, now)).collect();
            let check_at = now.plus(self.timer.timing().slot);
            self.last_leader_term = self.term();
            self.state = State::Leader(Leader { last_contact, check_at });
        }
    }

    fn on_leader_contact(
        &mut self,
        now: Micros,
        leader: VoterId,
        term: Term,
        effects: &mut Effects,
    ) {
        if term < self.term() || (term == self.term() && self.role() == Role::Leader) {
            return;
        }
        self.term_seen(now, term, effects);
        self.last_leader_term = term;
        if let State::Follower(follower) = &mut self.state
            && follower.leader == Some(leader)
        {
            follower.last_contact = now;
            follower.suspected = false;
            follower.campaign_at = now.plus(follower.timeout);
            return;
        }
        let rank = self.rank(Some(leader.node));
        let timeout = self.timer.randomized_timeout(rank);
        self.state = State::Follower(Follower {
            leader: Some(leader),
            last_contact: now,
            timeout,
            suspected: false,
            campaign_at: now.plus(timeout),
        });
    }

    fn on_response(&mut self, now: Micros, from: NodeId) {
        if let State::Leader(leader) = &mut self.state
            && let Some(last_contact) = leader.last_contact.get_mut(&from)
        {
            *last_contact = now;
        }
    }

    /// Adopts a higher term without voting in it (trap 29). A follower's timer keeps running, because a new term
    /// does not imply a leader.
    fn term_seen(&mut self, now: Micros, term: Term, effects: &mut Effects) {
        if term <= self.term() {
            return;
        }
        self.persist(HardState { term, voted_for: None }, effects);
        let campaign_at = match &self.state {
            State::Follower(follower) => follower.campaign_at,
            // This node was about to be elected in an older term: try again soon.
            State::PreCandidate(_) | State::Candidate(_) => now.plus(self.timer.jitter()),
            State::Leader(_) => now.plus(self.timer.randomized_timeout(self.rank(None))),
        };
        self.become_follower(now, campaign_at);
    }

    /// Handles a lost link to the leader or, with `stepped_down`, its resignation. Voters campaign in rank order,
    /// starting now.
    fn leader_gone(
        &mut self,
        now: Micros,
        peer: NodeId,
        stepped_down: bool,
        effects: &mut Effects,
    ) {
        let rank = self.rank(Some(peer));
        let wait = self.timer.slots(rank);
        let State::Follower(follower) = &mut self.state else { return };
        if follower.leader.is_none_or(|leader| leader.node != peer) {
            return;
        }
        follower.suspected = true;
        follower.campaign_at = follower.campaign_at.min(now.plus(wait));
        if stepped_down {
            follower.leader = None;
        }
        self.wake(now, effects);
    }

    fn on_timeout_now(&mut self, now: Micros, effects: &mut Effects) {
        if self.may_campaign() && self.role() != Role::Leader {
            self.become_candidate(now, true, effects);
        }
    }

    fn step_down(&mut self, now: Micros) {
        if self.role() == Role::Leader {
            let campaign_at =
                now.plus(self.timer.randomized_timeout(self.rank(Some(self.me.node))));
            self.become_follower(now, campaign_at);
        }
    }

    /// Raft's check-quorum. A leader without an election quorum steps down, or its heartbeats would keep the others
    /// from electing a new one (trap 28).
    fn check_quorum(&mut self, now: Micros) {
        let quorum_timeout = self.timer.timing().quorum_timeout;
        let slot = self.timer.timing().slot;
        let State::Leader(leader) = &mut self.state else { return };
        let me = self.me.node;
        let is_responsive = |node: NodeId| {
            node == me
                || leader
                    .last_contact
                    .get(&node)
                    .is_some_and(|last_contact| now.since(*last_contact) < quorum_timeout)
        };
        if self.skip_check_quorum || self.electorate.elects(is_responsive) {
            leader.check_at = now.plus(slot);
        } else {
            self.step_down(now);
        }
    }

    fn set_electorate(&mut self, now: Micros, electorate: Electorate) {
        if let State::Leader(leader) = &mut self.state {
            for voter in electorate.voters() {
                leader.last_contact.entry(*voter).or_insert(now);
            }
            leader.last_contact.retain(|node, _| electorate.contains(*node));
        }
        self.electorate = electorate;
        let (is_sole_voter, may_campaign) = (self.is_sole_voter(), self.may_campaign());
        match &mut self.state {
            State::PreCandidate(_) | State::Candidate(_) if !may_campaign => {
                self.become_follower(now, NEVER);
            }
            State::Follower(follower) if is_sole_voter => follower.campaign_at = now,
            State::PreCandidate(candidacy) if is_sole_voter => candidacy.resend_at = now,
            State::Candidate(candidacy) if is_sole_voter => candidacy.timeout_at = now,
            State::Follower(_)
            | State::PreCandidate(_)
            | State::Candidate(_)
            | State::Leader(_) => {}
        }
    }

    fn set_electable(&mut self, now: Micros, electable: bool) {
        if self.electable == electable {
            return;
        }
        self.electable = electable;
        let is_sole_voter = self.is_sole_voter();
        let timeout = self.timer.randomized_timeout(self.rank(None));
        match &mut self.state {
            State::Follower(follower) if is_sole_voter => follower.campaign_at = now,
            State::Follower(follower) => follower.campaign_at = now.plus(timeout),
            State::PreCandidate(_) | State::Candidate(_) => self.become_follower(now, NEVER),
            State::Leader(_) => {}
        }
    }

    /// Adapts the timeouts. A follower or leader applies them to its current wait immediately.
    fn set_latency(&mut self, now: Micros, latency: Latency) {
        let before = self.timer.timing().election_timeout;
        if !self.timer.set_latency(latency) {
            return;
        }
        if let State::Leader(leader) = &mut self.state {
            leader.check_at = leader.check_at.min(now.plus(self.timer.timing().slot));
        }
        let rank = self.rank(self.leader());
        let timeout = self.timer.randomized_timeout(rank);
        let State::Follower(follower) = &mut self.state else { return };
        if follower.leader.is_some() && !follower.suspected {
            follower.timeout = timeout;
            follower.campaign_at = follower.last_contact.plus(timeout);
        } else if self.timer.timing().election_timeout < before {
            follower.campaign_at = follower.campaign_at.min(now.plus(timeout));
        }
    }

    fn campaign(&mut self, now: Micros, effects: &mut Effects) {
        if self.is_sole_voter() {
            return self.become_candidate(now, false, effects);
        }
        let votes = self.votes().map(core::mem::take);
        let granted = BTreeSet::from([self.me.node]);
        // A node that needs no other vote goes on when this wait ends, so a live leader needs time to object.
        let is_quorum = self.electorate.elects(|node| node == self.me.node);
        let resend_at =
            now.plus(if is_quorum { self.timer.stagger(1) } else { self.timer.resend_delay() });
        let candidacy = PreCandidate { granted, resend_at, rejected: false, votes };
        self.state = State::PreCandidate(candidacy);
        self.send_requests(effects);
    }

    /// Becomes a candidate in the next term.
    fn become_candidate(&mut self, now: Micros, transfer: bool, effects: &mut Effects) {
        assert!(self.electable, "only an electable node becomes a candidate");
        self.persist(HardState { term: self.term().next(), voted_for: Some(self.me) }, effects);
        let resend_at = now.plus(self.timer.resend_delay());
        // The round starts when the own vote is durable. The vote of another term would only queue behind it.
        let timeout_at = NEVER;
        let granted = BTreeSet::new();
        self.state = State::Candidate(Candidate { granted, transfer, resend_at, timeout_at });
        self.send_requests(effects);
    }

    /// Sends a pre-vote or vote request to the voters that have not granted it yet.
    fn send_requests(&self, effects: &mut Effects) {
        let last = self.last;
        let (granted, message) = match &self.state {
            State::PreCandidate(candidacy) => {
                (&candidacy.granted, Message::PreVote { term: self.term().next(), last })
            }
            State::Candidate(Candidate { granted, transfer, .. }) => {
                (granted, Message::Vote { term: self.term(), last, transfer: *transfer })
            }
            State::Follower(_) | State::Leader(_) => return,
        };
        for voter in self.electorate.voters() {
            if *voter != self.me.node && !granted.contains(voter) {
                send(effects, *voter, message);
            }
        }
    }

    fn become_follower(&mut self, now: Micros, campaign_at: Micros) {
        self.state = State::Follower(Follower {
            leader: None,
            last_contact: now,
            timeout: NEVER,
            suspected: false,
            campaign_at,
        });
    }

    fn persist(&mut self, hard_state: HardState, effects: &mut Effects) {
        let newer = hard_state.term > self.hard_state.term;
        let first_vote =
            hard_state.term == self.hard_state.term && self.hard_state.voted_for.is_none();
        assert!(
            newer || first_vote,
            "the term never decreases, and a vote never changes within a term"
        );
        self.hard_state = hard_state;
        effects.push(Effect::Persist(hard_state));
    }

    fn announce(&mut self, effects: &mut Effects) {
        let (role, term, leader) = (self.role(), self.term(), self.leader());
        if self.announced != (role, term, leader) {
            self.announced = (role, term, leader);
            effects.push(Effect::Role { role, term, leader });
        }
    }

    /// Whether this node's vote in `term` is unused or already belongs to `candidate`.
    fn can_vote_for(&self, candidate: VoterId, term: Term) -> bool {
        let vote = self.hard_state.voted_for;
        term > self.term() || (term == self.term() && vote.is_none_or(|voted| voted == candidate))
    }

    /// Whether this node is the sole voter.
    fn is_sole_voter(&self) -> bool {
        self.electorate.voters() == [self.me.node]
    }

    /// Whether this node may campaign on its own initiative.
    fn may_campaign(&self) -> bool {
        self.electable && self.electorate.contains(self.me.node)
    }

    /// Returns this node's position among the voters. If `gone` is known, the voter after it has rank 0.
    fn rank(&self, gone: Option<NodeId>) -> u64 {
        let voters = self.electorate.voters();
        let position_of = |node| voters.iter().position(|voter| *voter == node);
        let Some(mine) = position_of(self.me.node) else { return 0 };
        let rank = match gone.and_then(position_of) {
            Some(gone) => (mine + voters.len() - gone + voters.len() - 1) % voters.len(),
            None => mine,
        };
        u64::try_from(rank).unwrap_or(u64::MAX)
    }
}

fn send(effects: &mut Effects, to: NodeId, message: Message) {
    effects.push(Effect::Send { to, message });
}
