//! Coverage counters for rare events.
//!
//! Counting does not affect the run, with one exception: a new leader may be isolated when that is likely to
//! produce the scenario in figure 8 of the Raft paper.

use election::{NodeId, Term, VoterId};
use replication::{ClusterConfig, Message, Role, ShrinkMessage};

use super::{event_loop::World, fencing::step, node::Proposal};

/// Per-mille probability of isolating a leader when that may cause figure 8.
const FIGURE_8_PER_MILLE: u64 = 700;

impl World {
    /// Counts a leader's role change.
    pub(super) fn count_role(&mut self, id: NodeId, role: Role, term: Term) {
        let process = self.running(id);
        if process.role != Role::Leader || role == Role::Leader {
            return;
        }
        let (is_same_term, has_reads) = (process.term == term.0, !process.calls.reads.is_empty());
        if is_same_term {
            self.trace.count("a leader without a quorum stepped down");
        }
        if has_reads {
            self.trace.count("a leader was deposed while reads waited for it");
        }
    }

    /// Counts the cases in which a new leader finds an uncommitted entry of an older term on a commit quorum. Such
    /// an entry must not be committed by counting replicas (Raft paper, figure 8; trap 33).
    pub(super) fn count_old_majorities(&mut self, leader: NodeId) {
        let next = self.checkers.newest() + 1;
        let log = &self.nodes[&leader].shadow.requested;
        let electorate = self.checkers.active_quorums(log);
        let copies = self.nodes.values().map(|node| node.shadow.durable.at(next));
        let on_majority = copies.flatten().find(|&mark| {
            electorate.commits(|voter| self.nodes[&voter].shadow.durable.at(next) == Some(mark))
        });
        let Some(mark) = on_majority else { return };
        if log.at(next) != Some(mark) {
            return self.trace.count("figure 8: an old entry on a majority is overwritten");
        }
        let may_overwrite = self.nodes.values().any(|node| {
            let log = &node.shadow.durable;
            log.at(next) != Some(mark)
                && log.at(log.last()).is_some_and(|last| last.term > mark.term)
        });
        self.trace.count("an old entry on a majority waited for an entry of the leader's term");
        if may_overwrite {
            self.trace.count("an old entry on a majority may yet be overwritten");
            self.maybe_isolate(leader, FIGURE_8_PER_MILLE);
        }
    }

    /// Counts a new leader that is not a voter in its own configuration.
    pub(super) fn count_non_voting_leader(&mut self, leader: NodeId) {
        let log = &self.nodes[&leader].shadow.requested;
        if !self.checkers.active_quorums(log).contains(leader) {
            self.trace.count("a learner led until a voter had its log");
        }
    }

    /// Counts a leader whose election timeout has adapted to the measured latency.
    pub(super) fn count_adapted_timing(&mut self, id: NodeId) {
        if self.running(id).runtime.replica().status().election_timeout
            != self.nodes[&id].timing().election_timeout
        {
            self.trace.count("the timing changed");
        }
    }

    /// Counts a truncation that undoes a configuration.
    pub(super) fn count_truncation(&mut self, id: NodeId, last: u64) {
        let log = &self.nodes[&id].shadow.requested;
        if self.checkers.is_configured_after(last, log) {
            self.trace.count("a configuration was undone");
        }
    }

    /// Counts the kind of configuration change that a leader appends.
    pub(super) fn count_change(&mut self, before: &ClusterConfig, after: &ClusterConfig) {
        if let Some(what) = step(before, after) {
            self.trace.count(what);
        }
        let learned = |node| before.learners.iter().any(|member| member.node == node);
        if after.voters.iter().any(|member| learned(member.node)) {
            self.trace.count("a learner was promoted");
        }
        let is_gone = |node: NodeId| after.member(node).is_none();
        if before.voters.iter().any(|member| is_gone(member.node)) {
            self.trace.count("a voter was removed");
        }
        let has_founder = |config: &ClusterConfig| {
            self.retiring.iter().any(|node| config.member(*node).is_some())
        };
        if has_founder(before) && !has_founder(after) {
            self.trace.count("every founder was replaced");
        }
    }

    /// Counts a sole voter that adds a second voter while it shuts down.
    pub(super) fn count_successor(
        &mut self,
        id: NodeId,
        before: &ClusterConfig,
        after: &ClusterConfig,
    ) {
        let process = self.nodes[&id].process.as_ref();
        let is_stopping =
            process.is_some_and(|process| process.runtime.replica().status().draining);
        if is_stopping && (before.voters.len(), after.voters.len()) == (1, 2) {
            self.trace.count("a stopping sole voter added a successor");
        }
    }

    /// Counts rare messages as they are sent.
    pub(super) fn count_message(&mut self, from: NodeId, to: VoterId, message: &Message) {
        if let Message::Election(election::Message::Vote { transfer: true, .. }) = message {
            self.trace.count("a leadership transfer was accepted");
        }
        if matches!(message, Message::Named { .. }) && self.nodes[&to.node].peers.is_guest(from) {
            self.trace.count("a node was admitted by a guest");
        }
        if let Message::Shrink(ShrinkMessage::Consent { .. }) = message {
            self.trace.count("a node with a stalled disk waived its solo right");
        }
        if let Message::Election(election::Message::PreVoteResponse { granted: false, .. }) =
            message
            && self.refuses_due_to_corruption(from, to)
        {
            self.trace.count("a vote was refused because of possibly lost entries");
        }
    }

    /// Whether `voter` has no leader, has corrupted entries, and would otherwise vote for `candidate`.
    fn refuses_due_to_corruption(&self, voter: NodeId, candidate: VoterId) -> bool {
        let (voter, candidate) = (&self.nodes[&voter], &self.nodes[&candidate.node]);
        let both = voter.process.as_ref().zip(candidate.process.as_ref());
        voter.may_need_repair()
            && both.is_some_and(|(voter, candidate)| {
                let (voter, candidate) =
                    (voter.runtime.replica().status(), candidate.runtime.replica().status());
                !voter.faulty.is_empty() && voter.leader.is_none() && candidate.last >= voter.last
            })
    }

    /// Counts a forwarded write that commits under a later leader.
    pub(super) fn count_committed(&mut self, id: NodeId, call: &Proposal) {
        let process = self.running(id);
        if process.term > call.term && process.role != Role::Leader {
            self.trace.count("a forwarded write was answered under another leader");
        }
    }
}
