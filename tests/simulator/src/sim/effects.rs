//! Checks the outputs of a node in the main scenario as they happen, and delivers its packets and timers.

use bytes::Bytes;
use election::{EntryId, Index, NodeId, StoreId, Term, Ticket, VoterId};
use replication::{ClusterConfig, Effect, Lane, Message, ProposalId, ReadId, Role, codec};
use wal::{Entry, EntryKind, Op};

use super::{
    event_loop::{Event, World},
    invariants::{Checked, CommitAdvance, Violation, violated},
    network::Route,
    runtime::{Output, Resync},
    shadow_log::Mark,
    trace::hash_bytes,
};

/// The probability that a new disk loses its leader while its log ends in a configuration with the old disk.
const ISOLATE_NEW_STORE_PER_MILLE: u64 = 500;

impl World {
    /// Handles everything that a node has done since the last call, unless it ends on the way.
    pub(super) fn handle_outputs(&mut self, id: NodeId) -> Checked {
        loop {
            let node = &self.nodes[&id];
            let output = node.process.as_ref().and_then(|process| process.runtime.next_output());
            match output.or_else(|| node.resync.as_ref().and_then(Resync::next_output)) {
                Some(output) => self.handle_output(id, output)?,
                None if node.is_up() => return self.poll_responses(id),
                None => return Ok(()),
            }
        }
    }

    fn handle_output(&mut self, id: NodeId, output: Output<chat::Outcome>) -> Checked {
        match output {
            Output::Timer(at, timer) => {
                self.queue.at(
                    at,
                    Event::Timer { node: id, incarnation: self.nodes[&id].incarnation, timer },
                );
            }
            Output::Send(to, lane, packet) => self.transmit(id, to, lane, &packet)?,
            Output::Peers(listed) => self.set_peers(id, listed),
            Output::Effect(effect) => self.check_effect(id, effect)?,
            Output::Durable(ticket) => {
                self.node_mut(id).shadow.mark_durable(ticket);
                self.trace_event("durable", id, ticket.0, 0);
                self.check_vote(id)?;
            }
            Output::Applied { entry, outcome, hash, .. } => {
                self.check_applied(id, &entry, outcome, hash)?;
            }
            Output::Archived(work) => self.check_archived(id, work)?,
            Output::Purged(first) => self.check_purged(id, first)?,
            Output::Transferred => self.finish_transfer(id)?,
            Output::Rebuild => self.rebuild(id)?,
            Output::Watermarks(watermarks) => self.node_mut(id).watermarks = watermarks,
            Output::Fence(peer) => self.request_fence(id, peer),
            Output::Unreadable => self.detected_corruption(id)?,
            Output::Count(what) => self.trace.count(what),
            Output::Failed(error) => self.failed(id, error)?,
        }
        Ok(())
    }

    fn check_effect(&mut self, id: NodeId, effect: Effect) -> Checked {
        match effect {
            Effect::Persist { ticket, op } => self.persist(id, ticket, &op)?,
            Effect::Role { role, term, leader } => {
                self.trace_event("role", id, term.0, leader.map_or(0, |leader| leader.0));
                self.count_role(id, role, term);
                let process = self.running(id);
                (process.role, process.term) = (role, term.0);
                if matches!(role, Role::PreCandidate | Role::Candidate)
                    && self.is_replaying_old_store(id)
                {
                    return violated(format!(
                        "node {id} campaigns for a store that it has replaced"
                    ));
                }
                if role == Role::Leader {
                    self.check_leader(id, term.0)?;
                }
            }
            Effect::Commit(index) => self.commit(id, index.0)?,
            Effect::ReadReady { id: ReadId(number), .. }
            | Effect::ReadFailed { id: ReadId(number) }
            | Effect::Reply { id: ProposalId(number), .. } => {
                if !self.running(id).calls.answered.insert(number) {
                    return violated(format!("node {id} responds twice to request {number}"));
                }
            }
            Effect::Config(config) => {
                self.trace_event("config", id, config.predecessor.0, 0);
                self.trace.detail(&config);
            }
            Effect::ShutdownAllowed => self.finish_shutdown(id),
            Effect::Transfer { from } => {
                self.trace_event("behind", id, from.node.0, 0);
                if self.nodes[&id].peers.is_guest(from.node) {
                    self.trace.count("a node needed the checkpoint of a guest");
                }
            }
            // These show in other outputs.
            Effect::Send { .. } | Effect::Fetch { .. } | Effect::Fence(_) | Effect::Halt(_) => {}
        }
        Ok(())
    }

    /// Whether the node's newest configuration names another store under its id, as it does while a new disk catches up.
    fn is_replaying_old_store(&self, id: NodeId) -> bool {
        let node = &self.nodes[&id];
        let member = self.checkers.active_config(&node.shadow.requested).member(id);
        let stores = member.and_then(|member| member.store).zip(node.identity());
        stores.is_some_and(|(named, me)| named != me.store)
    }

    fn check_leader(&mut self, id: NodeId, term: u64) -> Checked {
        self.check_own_vote(id, term)?;
        if self.checkers.leads(id, term, &self.nodes[&id].shadow.requested)? {
            self.trace.count("a new leader");
            self.count_old_majorities(id);
            self.count_non_voting_leader(id);
            self.count_adapted_timing(id);
            self.maybe_isolate(id, self.mix.isolate_per_mille[0]);
            self.schedule_leader_crash(id);
        }
        Ok(())
    }

    /// Checks an operation for the log, and records it in the shadow log.
    fn persist(&mut self, id: NodeId, ticket: Ticket, op: &Op) -> Checked {
        let node = self.nodes.get_mut(&id).expect("nodes are never removed");
        let commit = node.process.as_ref().map_or(0, |process| process.commit);
        let before = node.shadow.requested.last();
        if let Op::TruncateAfter(last) = op {
            self.count_truncation(id, *last);
        }
        let shadow = &mut self.node_mut(id).shadow;
        shadow
            .request(ticket, op)
            .map_err(|Violation(reason)| Violation(format!("node {id}: {reason}")))?;
        match op {
            Op::Append(entries) => self.check_appended(id, before, entries)?,
            Op::TruncateAfter(last) if *last < commit => {
                return violated(format!("node {id} truncates to {last}, committed {commit}"));
            }
            Op::TruncateAfter(_) => self.trace.count("a suffix was truncated"),
            Op::Repair(entry) => {
                let mark = Mark { term: entry.term, checksum: entry.checksum };
                self.checkers.repaired(id, entry.index, mark)?;
                self.trace.count("a lost entry was repaired");
            }
            Op::Doubt => self.trace.count("a node marked its log tail as in doubt"),
            Op::Settle => self.trace.count("a log tail in doubt was resolved"),
            Op::HardState(_) | Op::Bind { .. } => {}
        }
        self.trace.detail(&op);

        self.trace_event("persist", id, ticket.0, before);
        Ok(())
    }

    /// Checks entries that are appended after index `before`.
    fn check_appended(&mut self, id: NodeId, before: u64, entries: &[Entry]) -> Checked {
        let mut previous = self.nodes[&id].shadow.requested.at(before).map(|mark| mark.term);
        if before == 0 {
            previous = Some(0);
        }
        for entry in entries {
            let mark = Mark { term: entry.term, checksum: entry.checksum };
            self.checkers.appended(id, entry.index, mark, previous)?;
            previous = Some(entry.term);
            if entry.kind == EntryKind::Config {
                let config = ClusterConfig::decode(&entry.payload)
                    .map_err(|error| Violation(format!("node {id} appends {error}")))?;
                let at = EntryId { term: Term(entry.term), index: Index(entry.index) };
                self.check_config(id, at, &config)?;
                let log = &self.nodes[&id].shadow.requested;
                self.checkers.configured(id, at, &config, log)?;
            }
        }
        if entries.iter().any(|entry| entry.kind == EntryKind::Config)
            && self.is_replaying_old_store(id)
        {
            self.maybe_isolate(id, ISOLATE_NEW_STORE_PER_MILLE);
        }
        Ok(())
    }

    /// Checks that a durable vote is the only one in its term, even if it was never sent.
    fn check_vote(&mut self, id: NodeId) -> Checked {
        let node = &self.nodes[&id];
        let wal::HardState { term, voted_for } = node.shadow.durable.hard_state;
        let Some((me, vote)) = node.identity().zip(voted_for) else { return Ok(()) };
        let candidate = VoterId { node: NodeId(vote.node), store: StoreId(vote.store) };
        self.checkers.votes(me, term, candidate)
    }

    /// Checks that a leader's vote for itself is durable.
    fn check_own_vote(&self, id: NodeId, term: u64) -> Checked {
        let node = &self.nodes[&id];
        let me = node.identity().expect("the node has started");
        let vote = wal::Vote { node: me.node.0, store: me.store.0 };
        let durable = node.shadow.durable.hard_state;
        if durable != (wal::HardState { term, voted_for: Some(vote) }) {
            return violated(format!("{me} leads term {term}, and its disk has {durable:?}"));
        }
        Ok(())
    }

    fn transmit(&mut self, id: NodeId, to: VoterId, lane: Lane, packet: &codec::Packet) -> Checked {
        let from = self.nodes[&id].link_identity().expect("the node has started");
        if let codec::Packet::Core(message) = packet {
            self.check_message(from, to, message)?;
        } else if !matches!(packet, codec::Packet::Report(_)) {
            self.trace.detail(packet);
        }
        let bytes: Bytes = codec::encode(packet).map_err(|error| {
            Violation(format!("node {id} sends a message that cannot be encoded: {error}"))
        })?;
        self.trace_event("send", id, to.node.0, hash_bytes(&bytes));
        self.network.send(Route { from, to, lane }, bytes, &mut self.queue);
        Ok(())
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "only a few messages are checked or counted"
    )]
    fn check_message(&mut self, from: VoterId, to: VoterId, message: &Message) -> Checked {
        self.trace.detail(message);
        self.count_message(from.node, to, message);
        if let Some(term) = promised_term(message) {
            let node = self.node_mut(from.node);
            node.promised_term = node.promised_term.max(term);
        }
        match message {
            Message::Election(election::Message::VoteResponse { term, granted: true }) => {
                self.checkers.votes(from, term.0, to)?;
            }
            Message::HeartbeatResponse { term, level, .. } => {
                self.levels.record_report(from, term.0, *level);
            }
            Message::Conflict { .. } => self.trace.count("a follower reported a log conflict"),
            Message::Forward { .. } => self.trace.count("a write was forwarded"),
            Message::ForwardBatch { .. } => self.trace.count("writes were forwarded in a batch"),
            _ => {}
        }
        Ok(())
    }

    /// Checks and records that a node's commit index has advanced to `index`.
    fn commit(&mut self, id: NodeId, index: u64) -> Checked {
        let process = self.running(id);
        let (before, term) = (process.commit, process.term);
        if index <= before {
            return violated(format!(
                "the commit index of node {id} does not advance: {before} to {index}"
            ));
        }
        process.commit = index;
        let nodes = &self.nodes;
        let durable = |node: NodeId, index, mark| nodes[&node].held(index, mark);
        let log = &nodes[&id].shadow.requested;
        self.checkers.committed(
            CommitAdvance { node: id, term, from: before, to: index },
            log,
            durable,
        )?;
        self.trace_event("commit", id, index, term);
        Ok(())
    }
}

/// Returns the term that must be durable before this message is sent, because the receiver relies on it.
fn promised_term(message: &Message) -> Option<u64> {
    match message {
        Message::Election(election::Message::VoteResponse { term, .. })
        | Message::Heartbeat { term, .. }
        | Message::HeartbeatResponse { term, .. }
        | Message::Append { term, .. }
        | Message::Appended { term, .. }
        | Message::Conflict { term, .. }
        | Message::Behind { term, .. }
        | Message::Regressed { term, .. }
        | Message::RecoveryRequest { term, .. }
        | Message::RecoveryResponse { term, .. }
        | Message::RepairResponse { term, .. } => Some(term.0),
        // A pre-vote carries a term that no node has entered yet. A candidate may request votes while its own vote
        // is still being persisted (see `check_own_vote`). The other messages do not depend on the sender's term.
        Message::Election(election::Message::PreVote { .. })
        | Message::Election(election::Message::Vote { .. })
        | Message::Election(election::Message::PreVoteResponse { .. })
        | Message::Forward { .. }
        | Message::Forwarded { .. }
        | Message::ForwardBatch { .. }
        | Message::ForwardedBatch { .. }
        | Message::Read { .. }
        | Message::ReadResponse { .. }
        | Message::TimeoutNow { .. }
        | Message::Drain { .. }
        | Message::RepairRequest { .. }
        | Message::Bind { .. }
        | Message::Bound { .. }
        | Message::Reconfigure { .. }
        | Message::Named { .. }
        | Message::Removed { .. }
        | Message::Watermark(_)
        | Message::RolledBack { .. }
        | Message::Lineage(_)
        | Message::Shrink(_) => None,
    }
}
