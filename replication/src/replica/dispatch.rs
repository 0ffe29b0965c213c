//! Dispatch of peer messages to their handlers in the election and the core.
//!
//! Invariant: the election sees the term of a leader's message or a follower's response before the core handles it.

use election::{EntryId, Index, Term, VoterId};

use super::Replica;
use crate::{
    Effects, EpochSpan, Message, Now, ShrinkMessage,
    core::{
        follower::{Append, Heartbeat},
        forward::Origin,
        leader::{Conflict, HeartbeatReply},
        repair::{RepairQuery, RepairReply},
    },
};

impl Replica {
    /// Passes a message from a trusted peer to its handler.
    pub(super) fn dispatch(
        &mut self,
        now: Now,
        from: VoterId,
        message: Message,
        effects: &mut Effects,
    ) {
        if !self.core.accepts_message(now, from, &message, effects) {
            return;
        }
        match message {
            Message::Election(message) => {
                self.elect(now, election::Input::Message { from, message }, effects);
            }
            Message::Heartbeat { .. } | Message::Append { .. } | Message::Behind { .. } => {
                self.on_leader_message(now, from, message, effects);
            }
            Message::HeartbeatResponse { term, round, wall, fitness, level } => {
                if self.is_response_to_leader(now, from, term, effects) {
                    let reply = HeartbeatReply { round, wall, fitness, level };
                    self.core.on_heartbeat_response(now, from, reply, effects);
                }
            }
            Message::Appended { .. } | Message::Conflict { .. } | Message::Regressed { .. } => {
                self.on_append_response(now, from, &message, effects);
            }
            Message::Forward { id, body } => {
                let origin = Origin { node: from.node, request_id: id };
                self.core.on_forward(now, origin, body, effects);
            }
            Message::ForwardBatch { id, bodies } => {
                let origin = Origin { node: from.node, request_id: id };
                self.core.on_forward_batch(now, origin, bodies, effects);
            }
            Message::ForwardedBatch { id, at, count } => {
                self.core.on_forwarded_batch(now, id, at, count, effects);
            }
            Message::Reconfigure { id, change } => {
                let origin = Origin { node: from.node, request_id: id };
                self.core.on_reconfigure(now, origin, change, effects);
            }
            Message::Forwarded { id, outcome } => {
                self.core.on_backlog_delivered(from.node);
                self.core.on_forwarded(now, id, outcome, effects);
            }
            Message::Read { id } => self.core.on_read(from.node, id, effects),
            Message::ReadResponse { id, index } => {
                self.core.on_read_response(from.node, id, index, effects);
            }
            Message::TimeoutNow { term } => self.on_timeout_now(now, from, term, effects),
            Message::Drain { undo } => self.core.drain(now, self.core.me.node, undo, effects),
            Message::RepairRequest { .. }
            | Message::RepairResponse { .. }
            | Message::RecoveryRequest { .. }
            | Message::RecoveryResponse { .. } => {
                // Repair and recovery also work without a leader.
                self.on_repair_message(now, from, message, effects);
            }
            Message::Bind { .. }
            | Message::Bound { .. }
            | Message::Named { .. }
            | Message::Removed { .. }
            | Message::Watermark(_)
            | Message::RolledBack { .. } => self.on_identity_message(now, from, &message, effects),
            Message::Shrink(reported) => self.on_shrink_message(now, from, reported, effects),
            // `Replica::receive` has handled it.
            Message::Lineage(_) => {}
        }
    }

    /// Handles a leader's heartbeats, appends and notices of a purged log.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the caller passes only leader messages")]
    fn on_leader_message(
        &mut self,
        now: Now,
        from: VoterId,
        message: Message,
        effects: &mut Effects,
    ) {
        match message {
            Message::Heartbeat { term, commit, round, matched } => {
                if self.follows(now, from, term, effects) {
                    let heartbeat = Heartbeat { commit, round, matched };
                    self.core.on_heartbeat(now, from, heartbeat, effects);
                } else {
                    self.core.respond_to_heartbeat(now, from, round, effects);
                }
            }
            Message::Append { term, previous, commit, entries, epoch } => {
                if self.follows(now, from, term, effects) {
                    let mut append = Append { previous, commit, entries };
                    if let Some(epoch) = epoch {
                        self.check_epoch(now, epoch, &mut append, effects);
                    }
                    self.core.on_append(now, from, append, effects);
                } else {
                    self.core.refuse_append(from, previous, EntryId::default(), effects);
                }
            }
            Message::Behind { term, base } => {
                let is_from_leader = self.follows(now, from, term, effects);
                if is_from_leader {
                    self.core.on_behind(from, base, effects);
                }
            }
            _ => {}
        }
    }

    /// Drops local entries of another history before an append is handled.
    fn check_epoch(
        &mut self,
        now: Now,
        epoch: EpochSpan,
        append: &mut Append,
        effects: &mut Effects,
    ) {
        self.core.drop_foreign_tail(now, epoch, append, effects);
        // The epoch check covers only this append, so commit no further.
        let last = append.entries.last().map_or(append.previous.index, |last| Index(last.index));
        append.commit = append.commit.min(last);
    }

    /// Handles responses to appends.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the caller passes only append responses")]
    fn on_append_response(
        &mut self,
        now: Now,
        from: VoterId,
        message: &Message,
        effects: &mut Effects,
    ) {
        let (Message::Appended { term, .. }
        | Message::Conflict { term, .. }
        | Message::Regressed { term, .. }) = *message
        else {
            return;
        };
        if !self.is_response_to_leader(now, from, term, effects) {
            return;
        }
        match *message {
            Message::Appended { matched, .. } => {
                self.core.on_appended(now, from, matched, effects);
            }
            Message::Conflict { refused, hint, .. } => {
                self.core.on_conflict(now, from, Conflict { refused, hint }, effects);
            }
            Message::Regressed { matched, end, .. } => self.core.on_regressed(from, matched, end),
            _ => {}
        }
    }

    /// Handles messages about shrinking and becoming sole voter.
    fn on_shrink_message(
        &mut self,
        now: Now,
        from: VoterId,
        reported: ShrinkMessage,
        effects: &mut Effects,
    ) {
        match reported {
            ShrinkMessage::Fenced { term, at } => {
                if self.follows(now, from, term, effects) {
                    self.core.on_fenced(at);
                }
            }
            ShrinkMessage::FenceState { can_fence, solo, shutting_down } => {
                let has_solo_right = solo == self.core.log.config_index() && solo > Index(0);
                self.core.on_fence_state(from.node, &can_fence, has_solo_right, shutting_down);
            }
            ShrinkMessage::Released { term } => self.core.on_released(from, term, effects),
            ShrinkMessage::ConsentRequest { at } => {
                self.core.on_consent_request(now, from, at, effects);
            }
            ShrinkMessage::Consent { at } => self.core.on_consent(now, from.node, at),
        }
    }

    /// Handles messages about store identity and rollback.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the caller passes only identity messages")]
    fn on_identity_message(
        &mut self,
        now: Now,
        from: VoterId,
        message: &Message,
        effects: &mut Effects,
    ) {
        match *message {
            Message::Bind { joined } => self.core.on_bind(now, from, joined, effects),
            Message::Bound { node, store } => {
                self.core.on_bound(now, from, VoterId { node, store }, effects);
            }
            Message::Named { store, at } => self.core.on_named(store, at),
            Message::Removed { committed } => self.core.on_removed(committed, effects),
            Message::Watermark(seen) => {
                if self.core.is_older_than(seen) {
                    self.elect(now, election::Input::TermSeen(seen.term), effects);
                    self.core.on_rollback(now, from, seen, effects);
                }
                self.core.note_watermark(from, seen);
            }
            // The driver reports `RolledBack` to the operator.
            _ => {}
        }
    }

    /// Handles messages about damaged logs.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the caller passes only repair messages")]
    fn on_repair_message(
        &mut self,
        now: Now,
        from: VoterId,
        message: Message,
        effects: &mut Effects,
    ) {
        match message {
            Message::RepairRequest { id, first, epoch: Some(epoch), .. }
                if self.core.log.conflict(epoch).is_some() =>
            {
                self.core.refuse_repair(from.node, id, first, effects);
            }
            Message::RepairRequest { id, first, last, anchor, .. } => {
                self.core.on_repair_request(from, RepairQuery { id, first, last, anchor }, effects);
            }
            Message::RepairResponse { id, term, end, holds, first, entries } => {
                let reply = RepairReply { id, term, end, holds, first, entries };
                self.core.on_repair_response(now, from, reply, effects);
            }
            Message::RecoveryRequest { id, term } => {
                let has_leader = self.election.has_live_leader(now.monotonic);
                if !has_leader {
                    self.elect(now, election::Input::TermSeen(term), effects);
                }
                self.core.on_recovery_request(from, id, has_leader, effects);
            }
            Message::RecoveryResponse { .. } if !self.election.has_live_leader(now.monotonic) => {
                self.core.on_recovery_response(now, from, message, effects);
            }
            _ => {}
        }
    }

    fn on_timeout_now(&mut self, now: Now, from: VoterId, term: Term, effects: &mut Effects) {
        if term == self.core.term && self.core.leader == Some(from.node) {
            self.core.note_handover();
            self.elect(now, election::Input::TimeoutNow, effects);
        }
    }

    /// Handles contact from a leader of `term`, and returns whether this node follows it. It does not if the term
    /// is older, or if this node leads it.
    fn follows(&mut self, now: Now, leader: VoterId, term: Term, effects: &mut Effects) -> bool {
        self.elect(now, election::Input::LeaderContact { leader, term }, effects);
        let follows = term == self.core.term && self.core.leader == Some(leader.node);
        if follows {
            self.core.leader_store = Some(leader.store);
        }
        follows
    }

    /// Whether this is a response to this node as leader of the current term. A higher term is adopted from any
    /// response.
    fn is_response_to_leader(
        &mut self,
        now: Now,
        from: VoterId,
        term: Term,
        effects: &mut Effects,
    ) -> bool {
        self.elect(now, election::Input::TermSeen(term), effects);
        let is_own_term = term == self.core.term && self.core.lead.is_some();
        if is_own_term {
            self.elect(now, election::Input::Responded { from: from.node }, effects);
        }
        is_own_term
    }
}
