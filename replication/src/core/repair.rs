//! Repair of a damaged log from other nodes (traps 11 to 14, 17, 37).
//!
//! A lost entry is restored from any log that provably has the same one. Two logs with an entry of the same index
//! and term are equal up to it (log matching). So the request names an *anchor*, the first entry at or after the
//! lost range whose term is known, and only a peer that has the anchor may supply entries. If the lost range is at
//! the end of the log and its terms are unknown, it has no anchor, and is repaired by the leader's appends
//! (`super::follower`).
//!
//! ```text
//!   damaged node                                               any member, the leader first
//!     |-- RepairRequest { first..=last, anchor } ------------------------>|
//!     |<- RepairResponse { holds: true, entries } ------------------------|  repair, in any order
//!     |<- RepairResponse { holds: false, end } (the current leader) ------|  anchor uncommitted: truncate
//!     |<- RepairResponse { end } (the leader) ----------------------------|  nothing after `end` is committed
//! ```
//!
//! Invariants:
//! - while an entry is faulty or the end is in doubt, this node does not campaign, and votes for no log that ends
//!   before the last entry it may have lost;
//! - a faulty entry is replaced by the same entry, or truncated because the leader has a different entry or none.
//!   That leader's term is persisted here first. It is never dropped just because it is unreadable;
//! - the end stays in doubt until the leader has reported the end of its log to this process, this log matches up
//!   to there, and an entry of the leader's term is committed;
//! - unreadable entries are never published as committed.

use std::collections::{BTreeMap, BTreeSet};

use election::{EntryId, Index, Micros, NodeId, Term, VoterId};
use wal::{Entry, EntryKind, FaultyRange};

use super::{
    Core,
    backoff::Backoff,
    electorate,
    leader::fitting,
    log::{Log, id},
};
use crate::{ClusterConfig, DiskSpace, Effect, Effects, FetchId, Message, Now};

/// The empty range, requested when no lost entry has an anchor. The response only reports the end of the peer's
/// log.
const END_ONLY: (u64, u64) = (1, 0);

#[derive(Debug, Default)]
pub(crate) struct Repair {
    in_flight: Option<PendingRepair>,
    backoff: Backoff,
    /// No request is sent before this time.
    request_at: Micros,
    /// The index at which the search for the next range starts.
    from: u64,
    /// A counter of failed requests, used to rotate through the peers.
    turn: usize,
    /// The nodes that could not supply each requested range.
    refused: BTreeMap<(u64, u64), BTreeSet<NodeId>>,
    /// The end of the current leader's log, as it reported.
    end: Option<(Term, Index)>,
    /// Peers' requests that are waiting for a disk read.
    served: BTreeMap<NodeId, Served>,
}

#[derive(Clone, Copy, Debug)]
struct PendingRepair {
    request_id: u64,
    to: NodeId,
    since: Micros,
    anchor: EntryId,
    first: u64,
    last: u64,
}

/// A repair request that this node is serving.
#[derive(Clone, Copy, Debug)]
struct Served {
    fetch: FetchId,
    request_id: u64,
    anchor: EntryId,
    first: Index,
}

impl Repair {
    pub(super) const fn request_now(&mut self, now: Micros) {
        self.request_at = now;
    }
}

/// The fields of a repair request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepairQuery {
    pub(crate) id: u64,
    pub(crate) first: Index,
    pub(crate) last: Index,
    pub(crate) anchor: EntryId,
}

/// The fields of a repair response.
#[derive(Debug)]
pub(crate) struct RepairReply {
    pub(crate) id: u64,
    pub(crate) term: Term,
    pub(crate) end: Option<Index>,
    pub(crate) holds: bool,
    /// The index of the first entry. It is past the requested range if the responder has purged all of it.
    pub(crate) first: Index,
    pub(crate) entries: Vec<Entry>,
}

impl Core {
    /// The time of the next request or retry.
    pub(crate) fn repair_deadline(&self) -> Option<Micros> {
        let is_due = !self.log.is_intact() && self.others().next().is_some();
        let in_flight = self.repair.in_flight.map(|in_flight| {
            in_flight.since.plus(self.repair.backoff.apply(self.request_timeout()))
        });
        is_due.then(|| in_flight.unwrap_or(self.repair.request_at))
    }

    /// Handles newly found faulty ranges.
    pub(crate) fn damaged(&mut self, now: Now, ranges: &[FaultyRange]) {
        let mut has_changed = false;
        for range in ranges {
            has_changed |= self.log.mark_faulty(range, self.term);
        }
        if !has_changed {
            return;
        }
        // Earlier responses predate this damage.
        (self.repair.in_flight, self.repair.end) = (None, None);
        self.repair.refused.clear();
        self.repair.request_at = now.monotonic;
    }

    /// Requests lost entries, one request at a time.
    pub(crate) fn request_repair(&mut self, now: Now, effects: &mut Effects) {
        if self.repair_deadline().is_none_or(|due| now.monotonic < due) {
            return;
        }
        if self.repair.in_flight.take().is_some() {
            self.repair.backoff.grow();
            self.repair.turn += 1;
        }
        self.repair.request_at = now.monotonic.plus(self.timing.append_retry);
        let Some(to) = self.repair_source() else { return };
        let (first, last, anchor) = self.wanted().unwrap_or_else(|| {
            let (first, last) = END_ONLY;
            (first, last, EntryId::default())
        });
        let request_id = self.next_request_id();
        self.repair.in_flight =
            Some(PendingRepair { request_id, to, since: now.monotonic, anchor, first, last });
        let (first, last) = (Index(first), Index(last));
        let epoch = self.epoch_for(to, anchor.index).map(|span| span.up_to(anchor.index));
        let message = Message::RepairRequest { id: request_id, first, last, anchor, epoch };
        self.send(to, message, self.tickets.hard_state, effects);
    }

    /// Chooses the node to query: the leader, or else each peer in turn.
    fn repair_source(&self) -> Option<NodeId> {
        let is_other = |node: &NodeId| *node != self.me.node && self.is_connected(*node);
        let leader = self.leader.filter(|_| self.repair.turn.is_multiple_of(2));
        let others: Vec<NodeId> = self.others().collect();
        let turns = others.iter().cycle().skip(self.repair.turn % others.len().max(1));
        leader.filter(is_other).or_else(|| turns.copied().take(others.len()).find(is_other))
    }

    /// The nodes that may have the lost entries: voters first, then learners, then known nodes. The anchor
    /// validates a response, so the responder need not be a voter.
    pub(super) fn others(&self) -> impl Iterator<Item = NodeId> {
        let config = self.log.config();
        let members = config.voters.iter().chain(&config.learners).chain(&config.known);
        members.map(|member| member.node).filter(|node| *node != self.me.node)
    }

    /// The next range that has an anchor.
    fn wanted(&mut self) -> Option<(u64, u64, EntryId)> {
        let from = self.repair.from;
        let ranges = self.log.faulty().list();
        let anchored = |range: &FaultyRange| {
            let anchor = (range.last != u64::MAX).then(|| self.log.anchor(range)).flatten()?;
            let anchor = self.voter_end_within(range).unwrap_or(anchor);
            Some((range.first, range.last.min(anchor.index.0), anchor))
        };
        let later = ranges.iter().filter(|range| range.first >= from).find_map(anchored);
        let wanted = later.or_else(|| ranges.iter().find_map(anchored));
        if later.is_none() {
            self.repair.from = 0;
        }
        wanted
    }

    /// Serves a peer's repair request.
    pub(crate) fn on_repair_request(
        &mut self,
        from: VoterId,
        query: RepairQuery,
        effects: &mut Effects,
    ) {
        let RepairQuery { id: request_id, first, last, anchor } = query;
        // Purged entries are committed, and a checkpoint restores them.
        let is_purged = first <= last && last < self.log.first() || self.is_purged(anchor);
        if is_purged && self.lead.is_some() {
            return self.send_behind(from.node, effects);
        }
        let first_retained = first.max(self.log.first());
        let mut first = first_retained;
        while let Some(lost) = self.log.faulty().get(first.0) {
            first = Index(lost.last.saturating_add(1));
        }
        let last = last.min(anchor.index).min(self.log.readable_from(Index(first.0 - 1)));
        let mut served = Served { fetch: FetchId(self.fetches + 1), request_id, anchor, first };
        if !self.log.holds(anchor) || first > last {
            // An entry that is lost here too must not be reported as purged.
            served.first = first_retained;
            return self.send_repair_response(from.node, served, Vec::new(), effects);
        }
        if let Some(recent) = self.log.recent(first) {
            let wanted = recent.take_while(|entry| entry.index <= last.0);
            let count = fitting(wanted.clone(), &self.limits);
            let entries = wanted.take(count).cloned().collect();
            return self.send_repair_response(from.node, served, entries, effects);
        }
        self.fetches += 1;
        self.repair.served.insert(from.node, served);
        let bytes_max = u32::try_from(self.limits.append_bytes_max).unwrap_or(u32::MAX);
        effects.push(Effect::Fetch { fetch: served.fetch, first, last, bytes_max });
    }

    /// Whether this log can no longer tell if it had the anchor.
    fn is_purged(&self, anchor: EntryId) -> bool {
        anchor != EntryId::default() && anchor.index.0 < self.log.first().0 - 1
    }

    /// Refuses a repair request from another history. Its anchor proves nothing, even if a local entry has the same
    /// index and term.
    pub(crate) fn refuse_repair(
        &self,
        to: NodeId,
        request_id: u64,
        first: Index,
        effects: &mut Effects,
    ) {
        let end = self.lead.is_some().then(|| self.log.last().index);
        let (term, first, entries) = (self.term, first.max(Index(1)), Vec::new());
        let message =
            Message::RepairResponse { id: request_id, term, end, holds: false, first, entries };
        self.send(to, message, self.tickets.hard_state, effects);
    }

    /// Completes a repair request if the entries were read for one. Returns whether they were.
    pub(crate) fn on_fetched_for_repair(
        &mut self,
        fetch: FetchId,
        entries: &mut Vec<Entry>,
        effects: &mut Effects,
    ) -> bool {
        let mut served = self.repair.served.iter();
        let Some((&to, &served)) = served.find(|(_, served)| served.fetch == fetch) else {
            return false;
        };
        self.repair.served.remove(&to);
        // The purge may have come during the read. If a leader denied a committed anchor, the requester would halt.
        if self.is_purged(served.anchor) && self.lead.is_some() {
            self.send_behind(to, effects);
            return true;
        }
        let mut entries = std::mem::take(entries);
        entries.truncate(fitting(entries.iter(), &self.limits));
        let expected = (served.first.0..)
            .zip(&entries)
            .all(|(index, entry)| entry.index == index && self.log.holds(id(entry)));
        if !expected {
            entries.clear();
        }
        self.send_repair_response(to, served, entries, effects);
        true
    }

    fn send_repair_response(
        &self,
        to: NodeId,
        served: Served,
        entries: Vec<Entry>,
        effects: &mut Effects,
    ) {
        let Served { request_id, anchor, first, .. } = served;
        let holds = self.log.holds(anchor);
        let end = self.lead.is_some().then(|| self.log.last().index);
        let entries = if holds { entries } else { Vec::new() };
        let message =
            Message::RepairResponse { id: request_id, term: self.term, end, holds, first, entries };
        self.send(to, message, self.tickets.hard_state, effects);
    }

    pub(crate) fn on_repair_response(
        &mut self,
        now: Now,
        from: VoterId,
        reply: RepairReply,
        effects: &mut Effects,
    ) {
        let is_match = |in_flight: &mut PendingRepair| {
            in_flight.request_id == reply.id && in_flight.to == from.node
        };
        let Some(PendingRepair { anchor, first, last, since, .. }) =
            self.repair.in_flight.take_if(is_match)
        else {
            return;
        };
        // If this response needed the longer timeout, the next one will too.
        if now.monotonic.since(since) < self.request_timeout() {
            self.repair.backoff.reset();
        }
        let end = reply.end.filter(|_| {
            reply.term == self.term && self.leader == Some(from.node) && self.lead.is_none()
        });
        if let Some(end) = end {
            self.repair.end = Some((self.term, end));
        }
        let before = self.log.faulty().clone();
        let has_none = reply.entries.is_empty();
        if first <= last && last < reply.first.0 && self.leader.is_none() {
            // A leader reports purged entries itself (`Message::Behind`). Without a leader, this log may be the
            // only one that can lead.
            effects.push(Effect::Transfer { from });
        }
        if reply.holds {
            self.repair_entries(now, anchor, reply.entries, effects);
        } else if end.is_some() && self.log.holds(anchor) {
            // The responder leads the current term, so it has every committed entry.
            if anchor.index <= self.commit {
                return self.halt_diverged(from, anchor.index, effects);
            }
            self.truncate_after(now, Index(anchor.index.0 - 1), effects);
        }
        self.settle_end_if_proven(now, effects);
        if *self.log.faulty() == before {
            // Another node may have the entries.
            if has_none && (first <= last || self.is_only_voter()) {
                self.repair.refused.entry((first, last)).or_default().insert(from.node);
            }
            self.repair.from = last.saturating_add(1);
            self.repair.turn += 1;
            self.repair.request_at = now.monotonic.plus(self.timing.append_retry);
        } else {
            self.repair.refused.clear();
            self.repair.request_at = now.monotonic;
            self.publish_repaired(effects);
        }
    }

    /// The nodes that could not supply this range.
    pub(super) fn refused(&self, range: &FaultyRange) -> impl Iterator<Item = NodeId> {
        self.repair.refused.get(&(range.first, range.last)).into_iter().flatten().copied()
    }

    /// The non-leaders that responded to a request for the end of the log.
    pub(super) fn refused_end(&self) -> impl Iterator<Item = NodeId> {
        self.repair.refused.get(&END_ONLY).into_iter().flatten().copied()
    }

    /// Repairs entries from a log that has `anchor`.
    fn repair_entries(
        &mut self,
        now: Now,
        anchor: EntryId,
        entries: Vec<Entry>,
        effects: &mut Effects,
    ) {
        if !self.log.holds(anchor) || self.disk_space == DiskSpace::None {
            return;
        }
        for entry in entries {
            if Index(entry.index) <= anchor.index && entry.is_intact() {
                self.repair_one(now, entry, effects);
            }
        }
    }

    /// Repairs one entry, if it is valid at its index.
    pub(super) fn repair_one(&mut self, now: Now, entry: Entry, effects: &mut Effects) {
        let config = match entry.kind {
            EntryKind::Config => match ClusterConfig::decode(&entry.payload) {
                Ok(config) if electorate(&config).is_ok() => Some(config),
                Ok(_) | Err(_) => return,
            },
            EntryKind::Command | EntryKind::NoOp | EntryKind::Checkpoint => None,
        };
        if !self.log.can_repair(&entry) {
            return;
        }
        let ticket = self.persist(now, wal::Op::Repair(entry.clone()), effects);
        if self.log.repair(ticket, &entry, config) {
            self.config_changed(effects);
        }
    }

    /// Reports the newly readable entries to the fold and to the leader, which must not count lost entries.
    pub(super) fn publish_repaired(&mut self, effects: &mut Effects) {
        self.publish_commit(effects);
        if let Some(leader) = self.leader.filter(|_| self.lead.is_none()) {
            let matched = self.verified.min(self.log.readable_from(self.commit));
            let message = Message::Appended { term: self.term, matched };
            self.send(leader, message, self.tickets.issued, effects);
        }
    }

    /// Marks the end of the log as certain again, once the entries that may be lost are provably uncommitted.
    pub(super) fn settle_end_if_proven(&mut self, now: Now, effects: &mut Effects) {
        if self.log.is_intact() || self.lead.is_some() || self.leader.is_none() {
            return;
        }
        let reported = self.repair.end.filter(|(term, _)| *term == self.term);
        let Some((_, end)) = reported.filter(|(_, end)| *end <= self.verified) else { return };
        let own_committed = self.log.term_of(self.commit) == Some(self.term);
        if !own_committed || self.log.readable_from(Index(0)) < end {
            return;
        }
        let readable = self.log.readable_from(Index(0));
        if readable < self.log.last().index && readable >= self.verified {
            self.truncate_after(now, readable, effects);
        }
        if self.log.faulty().is_end_in_doubt()
            && self.log.readable_from(Index(0)) == self.last().index
        {
            self.persist(now, wal::Op::Settle, effects);
            self.log.settle();
        }
    }

    /// Checks the leader's match index against this log (trap 37). If it is too high, reports the loss, and marks
    /// the end as in doubt so that the node does not vote on a shortened log.
    pub(super) fn check_match_index(
        &mut self,
        now: Now,
        leader: VoterId,
        matched: Index,
        effects: &mut Effects,
    ) {
        let end = self.log.last_known_term_index();
        if matched <= end {
            return;
        }
        if matched > self.log.last().index && !self.log.faulty().is_end_in_doubt() {
            self.doubt_end(now, effects);
        }
        let message = Message::Regressed { term: self.term, matched, end };
        self.send(leader.node, message, self.tickets.issued, effects);
    }

    /// Handles a voter's loss of acknowledged entries. It counts towards no quorum until it has them again.
    pub(crate) fn on_regressed(&mut self, from: VoterId, matched: Index, end: Index) {
        let last = self.log.last().index;
        let Some(lead) = &mut self.lead else { return };
        let Some(progress) = lead.peers.get_mut(&from.node) else { return };
        if progress.acked_store == Some(from.store) && end < matched {
            progress.regressed(matched, end.min(last));
        }
    }

    /// Whether entries are or may be lost. Such a node should not lead, since it cannot replicate them.
    pub(crate) fn is_damaged(&self) -> bool {
        !self.log.is_intact()
    }
}

/// The relation of a leader's entry to the local log.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum EntryMatch {
    /// The entry is already present.
    Held,
    /// The entry replaces a lost one.
    Repairs,
    /// The log has a different entry at that index, or none.
    Differs,
    /// The local entry is lost, and a known one follows it. That one must first be checked against the leader, or
    /// the log could mix two histories.
    Unverified,
}

impl Log {
    /// Classifies an entry, given that this log matches the leader's up to `verified` and up to the previous entry.
    pub(super) fn fit(&self, entry: &Entry, verified: Index, may_write: bool) -> EntryMatch {
        let remote = id(entry);
        let Some(lost) = self.faulty().get(entry.index) else {
            let is_held = remote.index <= verified || self.holds(remote);
            return if is_held { EntryMatch::Held } else { EntryMatch::Differs };
        };
        if self.contradicts(remote) {
            return EntryMatch::Differs;
        }
        let is_same = remote.index <= verified || lost.term().is_some();
        if !is_same && (self.anchor(lost).is_some() || !may_write) {
            return EntryMatch::Unverified;
        }
        if may_write && self.can_repair(entry) { EntryMatch::Repairs } else { EntryMatch::Held }
    }
}
