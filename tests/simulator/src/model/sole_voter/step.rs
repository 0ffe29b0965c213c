//! The transitions of the sole-voter model.

use std::fmt;

use super::{
    super::{
        explore::TransitionSystem,
        quorums::{Pairs, Quorums},
        state::{Config, Entry, Set, number},
        step::Violation,
    },
    naive_variants::{Bounds, Naive},
    state::{Node, State},
};

/// One step.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Step {
    /// A node campaigns in its next term, and wins if it needs no other vote.
    Campaign {
        node: usize,
    },
    /// A node durably grants its vote.
    Vote {
        node: usize,
        candidate: usize,
    },
    /// A node wins an election in one step, with a minimal quorum of votes.
    Elect {
        node: usize,
        term: u8,
        votes: Set,
    },
    /// A leader syncs everything that it has sent.
    Sync {
        node: usize,
    },
    /// A node persists this leader's log up to `end` and acknowledges it.
    Accept {
        node: usize,
        leader: usize,
        end: u8,
    },
    /// A leader appends a client entry or a configuration.
    Append {
        node: usize,
        config: Config,
    },
    /// The leader appends a configuration with itself as sole voter.
    BecomeSoleVoter {
        node: usize,
    },
    /// A node fences its peer successfully. The peer may restart afterwards.
    Fence {
        node: usize,
    },
    /// The peer consents and waives its solo right. `is_old` marks stale consent, which only naive variants accept.
    Consent {
        node: usize,
        is_old: bool,
    },
    /// A message from the peer arrives, which cancels the fence request or makes it irrelevant.
    ReceiveFromPeer {
        node: usize,
    },
    Crash {
        node: usize,
    },
}

#[derive(Debug)]
pub(super) struct Model {
    bounds: Bounds,
    naive: Option<Naive>,
    quorums: Quorums,
}

impl TransitionSystem for Model {
    type State = State;
    type Step = Step;
    type Violation = Violation;

    fn steps(&self, state: &State, steps: &mut Vec<Step>) {
        steps.clear();
        for node in 0..self.bounds.nodes {
            self.elections(state, node, steps);
            self.proofs(state, node, steps);
            let mut started = state.nodes[node];
            started.restart(self.is_variant(Naive::SoloRightSurvivesRestart));
            if started != state.nodes[node] {
                steps.push(Step::Crash { node });
            }
            if state.nodes[node].leads {
                self.leader_steps(state, node, steps);
            }
        }
    }

    /// Applies a step, then forgets the leaders of terms that all nodes have left.
    fn after(&self, state: &State, step: Step) -> (State, Option<Violation>) {
        let mut next = *state;
        let violation = match step {
            Step::Campaign { node } => {
                let me = &mut next.nodes[node];
                me.follow();
                (me.term, me.voted, me.votes) = (me.term + 1, true, Set::of(node));
                self.count(&mut next, node)
            }
            Step::Vote { node, candidate } => {
                vote(&mut next, node, state.nodes[candidate].term);
                next.nodes[candidate].votes.insert(node);
                self.count(&mut next, candidate)
            }
            Step::Elect { node, term, votes } => {
                let voters = (0..self.bounds.nodes).filter(|voter| votes.contains(*voter));
                voters.for_each(|voter| vote(&mut next, voter, term));
                next.nodes[node].votes = votes;
                self.count(&mut next, node)
            }
            Step::Sync { node } => {
                next.nodes[node].unsynced = 0;
                self.commit(&mut next, node)
            }
            Step::Accept { node, leader, end } => self.accept(&mut next, node, leader, end),
            Step::Append { node, config } => self.append(&mut next, node, config),
            Step::BecomeSoleVoter { node } => {
                self.append(&mut next, node, Config::new(Set::of(node), None))
            }
            Step::Fence { node } => {
                let other = self.other(state, node).expect("the node has a peer");
                if !self.is_variant(Naive::PausedCountsAsFenced) {
                    next.nodes[other].restart(self.is_variant(Naive::SoloRightSurvivesRestart));
                }
                next.nodes[node].proof = number(other) + 1;
                None
            }
            Step::Consent { node, is_old } => {
                let other = self.other(state, node).expect("the node has a peer");
                if !is_old {
                    self.give_consent(&mut next.nodes[other], self.active_config(state, node).0);
                }
                next.nodes[node].proof = number(other) + 1;
                None
            }
            Step::ReceiveFromPeer { node } => {
                next.nodes[node].proof = 0;
                None
            }
            Step::Crash { node } => {
                next.nodes[node].restart(self.is_variant(Naive::SoloRightSurvivesRestart));
                None
            }
        };
        let left = next.nodes[..self.bounds.nodes].iter().map(|node| node.term).min().unwrap_or(0);
        next.terms_with_leader &= u16::MAX << left;
        (next, violation)
    }

    fn write(&self, state: &State, bytes: &mut Vec<u8>) {
        state.write(self.bounds.nodes, self.bounds.voters, bytes);
        if self.is_variant(Naive::ConsentSurvivesRestart)
            || self.is_variant(Naive::ConsentOutlivesConfig)
        {
            bytes.extend(state.nodes.map(|node| node.waived));
        }
    }

    fn committed(state: &State) -> u8 {
        state.committed.len()
    }

    fn configs(state: &State) -> Vec<Config> {
        state.committed.all_configs()
    }

    fn is_disruptive(step: Step) -> bool {
        matches!(step, Step::Campaign { .. } | Step::Elect { .. } | Step::Crash { .. })
    }

    fn describe(step: Step, before: &State, after: &State) -> String {
        let right = |state: &State, node: usize| state.nodes[node].right;
        let right_gained = if let Step::Accept { node, .. } = step
            && right(after, node) > right(before, node)
        {
            ", and gains the solo right"
        } else {
            ""
        };
        let elected = if after.terms_with_leader > before.terms_with_leader {
            ", and so is elected"
        } else {
            ""
        };
        let end = after.committed.len();
        let progress = if end > before.committed.len() {
            format!(": committed up to {end}")
        } else {
            String::new()
        };
        format!("{step}{right_gained}{elected}{progress}")
    }
}

impl Model {
    pub(super) fn new(bounds: Bounds, naive: Option<Naive>) -> Self {
        bounds.check().expect("these bounds fit the model");
        Self { bounds, naive, quorums: Quorums::of(bounds.nodes, Pairs::Fenced) }
    }

    fn is_variant(&self, naive: Naive) -> bool {
        self.naive == Some(naive)
    }

    /// Returns the index and value of the node's active configuration.
    fn active_config(&self, state: &State, node: usize) -> (u8, Config) {
        let log = &state.nodes[node].log;
        log.configs().next().unwrap_or_else(|| (0, self.bounds.genesis()))
    }

    fn other(&self, state: &State, node: usize) -> Option<usize> {
        self.active_config(state, node).1.other(node)
    }

    /// Whether this process may become sole voter once it has proof.
    fn has_right(&self, state: &State, node: usize) -> bool {
        let (at, config) = self.active_config(state, node);
        let right = state.nodes[node].right == at || self.is_variant(Naive::SoloRightFromLog);
        config.is_fenced() && right && config.voters().contains(node)
    }

    /// Returns the configuration whose quorum this node needs to be elected. With the solo right and proof, its own
    /// vote is enough.
    fn electing(&self, state: &State, node: usize) -> Config {
        let config = self.active_config(state, node).1;
        let either = self.is_variant(Naive::SoloWithoutProof) && config.other(node).is_some();
        if either || state.nodes[node].proof != 0 && self.has_right(state, node) {
            return Config::new(Set::of(node), None);
        }
        config
    }

    /// Whether a fence request blocks messages between these two nodes.
    fn is_blocked(&self, state: &State, one: usize, two: usize) -> bool {
        let has_proof = |node: usize, other: usize| state.nodes[node].has_proof_of(other);
        !self.is_variant(Naive::MessagesDuringFencing)
            && (has_proof(one, two) || has_proof(two, one))
    }

    fn grants(&self, state: &State, node: usize, candidate: usize, term: u8) -> bool {
        let [me, other] = [node, candidate].map(|node| &state.nodes[node]);
        let can_vote = term > me.term || (term == me.term && !me.voted);
        let blocked = self.is_blocked(state, node, candidate);
        can_vote && other.log.last() >= me.log.last() && !blocked
    }

    fn elections(&self, state: &State, node: usize, steps: &mut Vec<Step>) {
        let me = &state.nodes[node];
        let config = self.active_config(state, node).1;
        // Non-voters may campaign too, because one of them may have the only log that can win an election.
        let may_campaign = config.voters().contains(node) || self.bounds.extra_steps;
        if !may_campaign || me.log.len() >= self.bounds.entries {
            return;
        }
        if self.bounds.atomic_elections {
            return self.elections_at_once(state, node, steps);
        }
        if me.term < self.bounds.terms {
            steps.push(Step::Campaign { node });
        }
        if me.votes != Set::default() {
            let others = (0..self.bounds.nodes).filter(|other| *other != node);
            let voters = others.filter(|other| self.grants(state, *other, node, me.term));
            steps.extend(voters.map(|voter| Step::Vote { node: voter, candidate: node }));
        }
    }

    /// Adds the elections that `node` can win with a minimal quorum, in the highest term of those voters or the
    /// next one.
    fn elections_at_once(&self, state: &State, node: usize, steps: &mut Vec<Step>) {
        let electing = self.electing(state, node);
        let wins = |votes: Set| self.quorums.elects(electing, votes);
        for votes in (1..1_u8 << self.bounds.nodes).map(Set) {
            let others =
                || (0..self.bounds.nodes).filter(|other| *other != node && votes.contains(*other));
            if !votes.contains(node) || !wins(votes) || others().any(|o| wins(votes.without(o))) {
                continue;
            }
            let mine = state.nodes[node].term;
            let newest = others().map(|other| state.nodes[other].term).max().unwrap_or(0).max(mine);
            for term in newest.max(mine + 1)..=self.bounds.terms.min(newest + 1) {
                if others().all(|other| self.grants(state, other, node, term)) {
                    steps.push(Step::Elect { node, term, votes });
                }
            }
        }
    }

    fn proofs(&self, state: &State, node: usize, steps: &mut Vec<Step>) {
        let me = &state.nodes[node];
        let (at, config) = self.active_config(state, node);
        let is_done = me.log.common(&state.committed) >= at;
        if me.proof != 0 && (config.is_fenced() || is_done) {
            steps.push(Step::ReceiveFromPeer { node });
        }
        if me.proof == 0 && self.has_right(state, node) {
            steps.push(Step::Fence { node });
            self.consents(state, node, steps);
        }
    }

    /// Adds the steps in which `node` receives its peer's consent. The peer consents only under the same active
    /// configuration. It never retracts, so consent may arrive late or twice. Consent from before the peer's last
    /// restart is not accepted.
    fn consents(&self, state: &State, node: usize, steps: &mut Vec<Step>) {
        let (at, config) = self.active_config(state, node);
        let Some(other) = config.other(node) else { return };
        let peer = &state.nodes[other];
        if self.active_config(state, other).0 == at || peer.waived() == at {
            steps.push(Step::Consent { node, is_old: false });
        }
        let is_old = self.is_variant(Naive::ConsentSurvivesRestart)
            && peer.waived_before_restart() == at
            || self.is_variant(Naive::ConsentOutlivesConfig) && (1..at).contains(&peer.waived());
        if is_old {
            steps.push(Step::Consent { node, is_old });
        }
    }

    fn give_consent(&self, peer: &mut Node, at: u8) {
        if self.is_variant(Naive::KeepsRightAfterConsent) {
            return;
        }
        peer.waived = at;
        if peer.right == at {
            peer.right = 0;
        }
    }

    /// Whether the node can still gain the right under this configuration.
    fn may_regain(&self, node: &Node, at: u8) -> bool {
        node.waived() != at || self.is_variant(Naive::RegainsRightAfterConsent)
    }

    fn leader_steps(&self, state: &State, node: usize, steps: &mut Vec<Step>) {
        let me = &state.nodes[node];
        if me.unsynced > 0 {
            steps.push(Step::Sync { node });
        }
        for other in (0..self.bounds.nodes).filter(|other| *other != node) {
            let follower = &state.nodes[other];
            let accepts = follower.term < me.term || follower.term == me.term && !follower.leads;
            if !accepts || self.is_blocked(state, node, other) {
                continue;
            }
            let same = follower.log.common(&me.log);
            let has_update =
                me.matched[other] < same || self.grants_right(state, node, other, same);
            let first = if has_update { same } else { same + 1 };
            let ends = first..=me.log.len();
            steps.extend(ends.map(|end| Step::Accept { node: other, leader: node, end }));
        }
        if me.log.len() < self.bounds.entries {
            self.appends(state, node, steps);
        }
    }

    fn appends(&self, state: &State, node: usize, steps: &mut Vec<Step>) {
        let me = &state.nodes[node];
        let (at, config) = self.active_config(state, node);
        if self.bounds.extra_steps {
            steps.push(Step::Append { node, config: Config::default() });
        }
        let may_be_sole_voter = config.survivor() == Some(node)
            || self.has_right(state, node) && me.proof != 0
            || self.is_variant(Naive::SoloOnSilence)
            || self.is_variant(Naive::SoloWithoutProof) && config.other(node).is_some()
            || self.is_variant(Naive::SoloBeforePairCommits) && is_plain_pair(config, node);
        if may_be_sole_voter && config.voters().len() > 1 {
            steps.push(Step::BecomeSoleVoter { node });
        }
        if me.commit == 0 || me.commit < at || !config.voters().contains(node) {
            return;
        }
        // A fenced pair shrinks to one voter only with proof, which is the step above.
        let has_proof = |next: &Config| !config.is_fenced() || next.voters().len() > 1;
        let legal = self.quorums.next(config, true).iter().filter(|next| has_proof(next));
        let near = self.quorums.next(config, false).iter();
        let naive = near
            .filter(|next| self.naive.is_some_and(|naive| naive.allows_transition(config, **next)));
        let same = self.bounds.extra_steps.then_some(&config);
        // A leader does not remove itself.
        let next = legal.chain(naive).chain(same).filter(|next| next.voters().contains(node));
        steps.extend(next.map(|next| Step::Append { node, config: *next }));
    }

    /// Makes the candidate leader if it has a quorum, and appends its first entry.
    fn count(&self, state: &mut State, node: usize) -> Option<Violation> {
        if !self.quorums.elects(self.electing(state, node), state.nodes[node].votes) {
            return None;
        }
        let me = &mut state.nodes[node];
        (me.votes, me.leads) = (Set::default(), true);
        let term = me.term;
        if state.terms_with_leader >> term & 1 == 1 {
            return Some(Violation::TwoLeaders { term });
        }
        state.terms_with_leader |= 1 << term;
        check_leader_completeness(state, node)
            .or_else(|| self.append(state, node, Config::default()))
    }

    fn append(&self, state: &mut State, node: usize, config: Config) -> Option<Violation> {
        let me = &mut state.nodes[node];
        me.log.push(Entry { term: me.term, config });
        me.unsynced += 1;
        self.commit(state, node)
    }

    /// Whether this leader grants `node` the solo right once their logs match up to `end`.
    fn grants_right(&self, state: &State, leader: usize, node: usize, end: u8) -> bool {
        let (at, config) = self.active_config(state, leader);
        let follower = &state.nodes[node];
        let is_new = follower.right != at && at <= end && self.may_regain(follower, at);
        let shares_config =
            config.other(leader) == Some(node) && self.active_config(state, node).0 == at;
        is_new && shares_config && self.has_right(state, leader)
    }

    fn accept(&self, state: &mut State, node: usize, leader: usize, end: u8) -> Option<Violation> {
        let (term, log) = (state.nodes[leader].term, state.nodes[leader].log);
        let me = &mut state.nodes[node];
        if term > me.term {
            (me.term, me.voted) = (term, false);
        }
        me.follow();
        if me.log.common(&log) < end {
            me.log = log.up_to(end);
        }
        if self.grants_right(state, leader, node, end) {
            state.nodes[node].right = self.active_config(state, leader).0;
        }
        let matched = &mut state.nodes[leader].matched[node];
        *matched = end.max(*matched);
        self.commit(state, leader)
    }

    /// Commits every entry that has a commit quorum under the leader's active configuration.
    fn commit(&self, state: &mut State, node: usize) -> Option<Violation> {
        let me = state.nodes[node];
        let (at, config) = self.active_config(state, node);
        let durable = me.log.len() - me.unsynced;
        let held = |other: usize| if other == node { durable } else { me.matched[other] };
        let commits = |end: &u8| {
            let holders = Set::filter(self.bounds.nodes, |other| held(other) >= *end);
            me.log.at(*end).term == me.term && self.quorums.commits(config, holders)
        };
        let end = (me.commit + 1..=me.log.len()).rev().find(commits)?;
        let me = &mut state.nodes[node];
        me.commit = end;
        if end >= at {
            if !config.is_fenced() {
                me.proof = 0;
            } else if self.may_regain(me, at) {
                me.right = at;
            }
        }
        let log = me.log.up_to(end);
        let same = log.common(&state.committed);
        if same < end.min(state.committed.len()) {
            return Some(Violation::Diverged { index: same + 1 });
        }
        if end > state.committed.len() {
            state.committed = log;
        }
        let later = |other: &usize| {
            state.nodes[*other].leads && state.nodes[*other].term > state.nodes[node].term
        };
        (0..self.bounds.nodes)
            .filter(later)
            .find_map(|other| check_leader_completeness(state, other))
    }
}

fn vote(state: &mut State, node: usize, term: u8) {
    let me = &mut state.nodes[node];
    me.follow();
    (me.term, me.voted) = (term, true);
}

fn is_plain_pair(config: Config, node: usize) -> bool {
    config.other(node).is_some() && config.survivor().is_none() && !config.is_fenced()
}

/// Checks leader completeness. A leader only advances its commit index to an entry of its own term, so the term of
/// the last committed entry is also the term in which it was committed.
fn check_leader_completeness(state: &State, leader: usize) -> Option<Violation> {
    let me = &state.nodes[leader];
    let same = me.log.common(&state.committed);
    let is_later = me.term > state.committed.last().0;
    let lacks = is_later && same < state.committed.len();
    lacks.then_some(Violation::Lost { term: me.term, index: same + 1 })
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Campaign { node } => write!(f, "n{} campaigns in its next term", node + 1),
            Self::Vote { node, candidate } => {
                write!(f, "n{} votes for n{}", node + 1, candidate + 1)
            }
            Self::Elect { node, term, votes } => {
                let votes = Config::new(*votes, None);
                write!(f, "n{} campaigns in term {term} with the votes of {votes}", node + 1)
            }
            Self::Sync { node } => write!(f, "the log of n{} is durable", node + 1),
            Self::Accept { node, leader, end } => {
                write!(f, "n{} acknowledges the log of n{} up to {end}", node + 1, leader + 1)
            }
            Self::Append { node, config } if config.is_none() => {
                write!(f, "n{} appends an entry", node + 1)
            }
            Self::Append { node, config } => {
                write!(f, "n{} appends the configuration {config}", node + 1)
            }
            Self::BecomeSoleVoter { node } => {
                write!(f, "n{} appends a configuration with itself as sole voter", node + 1)
            }
            Self::Fence { node } => {
                write!(f, "n{} fences its peer", node + 1)
            }
            Self::Consent { node, is_old: false } => {
                write!(f, "n{} receives its peer's consent", node + 1)
            }
            Self::Consent { node, is_old: true } => {
                write!(f, "n{} accepts stale consent from its peer", node + 1)
            }
            Self::ReceiveFromPeer { node } => {
                write!(f, "n{} receives a message from its peer", node + 1)
            }
            Self::Crash { node } => write!(f, "n{} crashes and restarts", node + 1),
        }
    }
}
