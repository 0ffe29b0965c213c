//! Proposals from local clients, and their forwarding to the leader.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{BufMut, Bytes, BytesMut};
use election::{EntryId, Index, NodeId};
use wal::EntryKind;

use super::{Core, proposal::reply, timestamp::Timestamp};
use crate::{
    DiskSpace, ENTRY_OVERHEAD_BYTES, Effect, Effects, Message, Mode, Now, Outcome, ProposalId,
    ProposeError, STAMP_BYTES, codec::FORWARD_BATCH_MAX,
};

/// The number of request ids remembered per link; a batch counts with its first. A forward that this many later ones
/// have overtaken is dropped without a response, and its client retries.
const SEEN_MAX: usize = 256;
/// The commands of one batch take at most this many bytes. The leader can append none before it has received all.
const BATCH_BYTES_MAX: usize = 64 * 1024;
/// Consecutive payloads share an allocation of this size, which is freed when the last of them leaves the caches.
const PAYLOADS_BYTES: usize = 16 * 1024;

/// The origin of a forwarded proposal or membership change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    pub(crate) node: NodeId,
    pub(crate) request_id: u64,
}

/// Deduplicates forwarded proposals.
///
/// A sender's request ids increase, and no message outlives its link. So it is enough to keep the highest ids of
/// the current link, and to treat all lower ones as duplicates.
#[derive(Debug, Default)]
pub(crate) struct SeenForwards(BTreeMap<NodeId, BTreeSet<u64>>);

impl SeenForwards {
    /// Records a request id, and returns whether it is new.
    pub(super) fn is_new(&mut self, from: NodeId, request_id: u64) -> bool {
        let ids = self.0.entry(from).or_default();
        let is_full = ids.len() == SEEN_MAX;
        if is_full && ids.first().is_some_and(|lowest| request_id < *lowest) {
            return false;
        }
        let is_new = ids.insert(request_id);
        if is_new && is_full {
            ids.pop_first();
        }
        is_new
    }

    /// Forgets the peer's ids on a new link, since messages from the old link can no longer arrive.
    pub(super) fn link_up(&mut self, peer: NodeId) {
        self.0.remove(&peer);
    }
}

impl Core {
    /// Handles proposals from local clients, which have consecutive ids.
    pub(crate) fn propose(
        &mut self,
        now: Now,
        first: ProposalId,
        bodies: impl IntoIterator<Item = Bytes>,
        effects: &mut Effects,
    ) {
        let timestamp = self.timestamp(now);
        for (id, body) in (first.0..=u64::MAX).map(ProposalId).zip(bodies) {
            // A lane that overflows closes the link to the leader.
            let is_lane_busy =
                self.proposals.forwarded_bytes > self.limits.uncommitted_bytes_max / 2;
            let accepted = if body.len() + STAMP_BYTES > self.limits.entry_bytes_max {
                Err(ProposeError::TooLarge)
            } else if self.proposals.len() >= self.limits.pending_proposals_max || is_lane_busy {
                Err(ProposeError::Busy)
            } else if self.lead.is_some() {
                self.append_command(now, timestamp, body, effects)
                    .map(|at| self.proposals.record_append(at, id, effects))
            } else {
                self.forward(now, id, body, effects)
            };
            if let Err(error) = accepted {
                reply(id, Outcome::NotAccepted(error), effects);
            }
        }
    }

    fn forward(
        &mut self,
        now: Now,
        id: ProposalId,
        body: Bytes,
        effects: &mut Effects,
    ) -> Result<(), ProposeError> {
        let leader = self.reachable_leader().ok_or(ProposeError::NoLeader)?;
        let request_id = self.next_request_id();
        self.proposals.record_request(now.monotonic, request_id, id, body.len());
        if let Some(body) = self.extend_forward(request_id, body, effects) {
            let message = Message::Forward { id: request_id, body };
            // A forward promises nothing, so it waits for no fsync, and a slow local disk delays no client.
            self.send(leader, message, self.tickets.hard_state, effects);
        }
        Ok(())
    }

    /// Adds a proposal to the previous forward, if that is the last effect and has room. Otherwise returns the body.
    fn extend_forward(
        &mut self,
        request_id: u64,
        body: Bytes,
        effects: &mut Effects,
    ) -> Option<Bytes> {
        let Some(Effect::Send { message, .. }) = effects.last_mut() else { return Some(body) };
        let (first, count) = if let Message::Forward { id, .. } = message {
            (*id, 1)
        } else if let Message::ForwardBatch { id, bodies } = message {
            (*id, bodies.len())
        } else {
            return Some(body);
        };
        let follows = first + count as u64 == request_id && count < FORWARD_BATCH_MAX;
        if !follows || !self.proposals.join_request(first, body.len(), BATCH_BYTES_MAX) {
            return Some(body);
        }
        if let Message::Forward { body: before, .. } = message {
            *message =
                Message::ForwardBatch { id: first, bodies: vec![std::mem::take(before), body] };
        } else if let Message::ForwardBatch { bodies, .. } = message {
            bodies.push(body);
        }
        None
    }

    /// Handles proposals forwarded by another node. `from` has the request id of the first.
    pub(crate) fn on_forward_batch(
        &mut self,
        now: Now,
        from: Origin,
        bodies: Vec<Bytes>,
        effects: &mut Effects,
    ) {
        if !self.forwards_seen.is_new(from.node, from.request_id) {
            return;
        }
        let (before, timestamp) = (self.responses.len(), self.timestamp(now));
        for (id, body) in (from.request_id..=u64::MAX).zip(bodies) {
            let outcome = self.append_command(now, timestamp, body, effects);
            let response = match (outcome, self.responses[before..].last_mut()) {
                (Ok(_), Some((_, Message::ForwardedBatch { count, .. }))) if *count < u16::MAX => {
                    *count += 1;
                    continue;
                }
                (Ok(at), _) => Message::ForwardedBatch { id, at, count: 1 },
                (Err(_), _) => Message::Forwarded { id, outcome },
            };
            self.responses.push((from.node, response));
        }
    }

    /// Handles the leader's response to consecutive proposals.
    pub(crate) fn on_forwarded_batch(
        &mut self,
        now: Now,
        first_id: u64,
        at: EntryId,
        count: u16,
        effects: &mut Effects,
    ) {
        for (request_id, index) in
            (first_id..=u64::MAX).zip(at.index.0..=u64::MAX).take(count.into())
        {
            let at = EntryId { index: Index(index), ..at };
            self.proposals.on_response(now.monotonic, request_id, Ok(at), effects);
        }
        self.proposals.committed(self.commit, &self.log, effects);
    }

    /// Handles a proposal forwarded by another node.
    pub(crate) fn on_forward(
        &mut self,
        now: Now,
        from: Origin,
        body: Bytes,
        effects: &mut Effects,
    ) {
        if !self.forwards_seen.is_new(from.node, from.request_id) {
            return;
        }
        let outcome = self.append_command(now, self.timestamp(now), body, effects);
        self.responses.push((from.node, Message::Forwarded { id: from.request_id, outcome }));
    }

    /// Handles the leader's response to a forwarded proposal.
    pub(crate) fn on_forwarded(
        &mut self,
        now: Now,
        request_id: u64,
        outcome: Result<EntryId, ProposeError>,
        effects: &mut Effects,
    ) {
        self.proposals.on_response(now.monotonic, request_id, outcome, effects);
        self.proposals.committed(self.commit, &self.log, effects);
    }

    /// Whether the command with this body is accepted although the disk is short of space.
    pub(super) fn may_use_reserve(&self, body: &[u8]) -> bool {
        self.reserve_filter.is_some_and(|filter| filter(body))
    }

    /// Timestamps a command and appends it, or returns the reason for rejecting it.
    fn append_command(
        &mut self,
        now: Now,
        timestamp: Option<Timestamp>,
        body: Bytes,
        effects: &mut Effects,
    ) -> Result<EntryId, ProposeError> {
        let lead = self.lead.as_ref().ok_or(ProposeError::NoLeader)?;
        let size_bytes = body.len() + STAMP_BYTES;
        // During a leadership transfer, new proposals go to the successor.
        if lead.leader_transfer.is_some() {
            return Err(ProposeError::Draining);
        }
        if self.disk_space != DiskSpace::Enough && !self.may_use_reserve(&body) {
            return Err(ProposeError::NoSpace);
        }
        let copies_min = self.log.config().settings.min_copies;
        if self.electorate.mode() == Mode::Solo && copies_min > 1 {
            return Err(ProposeError::NoQuorum);
        }
        if size_bytes > self.limits.entry_bytes_max {
            return Err(ProposeError::TooLarge);
        }
        let waiting = lead.uncommitted_bytes + size_bytes + ENTRY_OVERHEAD_BYTES;
        if waiting > self.limits.uncommitted_bytes_max {
            return Err(ProposeError::Busy);
        }
        let timestamp = timestamp.ok_or(ProposeError::NoLeader)?.us;
        if self.payloads.capacity() < size_bytes {
            self.payloads = BytesMut::with_capacity(size_bytes.max(PAYLOADS_BYTES));
        }
        self.payloads.put_u64_le(timestamp);
        self.payloads.put_slice(&body);
        let payload = self.payloads.split().freeze();
        Ok(self.append_own(now, EntryKind::Command, payload, effects))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    #[test]
    fn late_duplicate_is_not_proposed_again() {
        let mut seen = SeenForwards::default();
        let bound = u64::try_from(SEEN_MAX).unwrap();
        for request_id in 1..=bound {
            assert!(seen.is_new(PEER, request_id));
            assert!(!seen.is_new(PEER, request_id));
        }
        assert!(!seen.is_new(PEER, 1));
        assert!(seen.is_new(PEER, bound + 2), "one was overtaken");
        assert!(!seen.is_new(PEER, 1), "its id was evicted");
        assert!(seen.is_new(PEER, bound + 1));
        assert!(!seen.is_new(PEER, bound + 1));
        assert_eq!(seen.0[&PEER].len(), SEEN_MAX);
    }

    #[test]
    fn restarted_peer_may_use_lower_ids() {
        let mut seen = SeenForwards::default();
        assert!((900..1_900).all(|request_id| seen.is_new(PEER, request_id)));
        seen.link_up(PEER);
        assert!(seen.is_new(PEER, 5));
        assert!(!seen.is_new(PEER, 5));
    }
}
