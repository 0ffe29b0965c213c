//! Recovery of a damaged log while there is no leader (trap 13).
//!
//! A node that cannot read its whole log neither campaigns nor votes for a log that may be shorter than its own
//! was. With too many such nodes, no leader would ever be elected. Usually they have lost no acknowledged entry,
//! but cannot know that: a write torn by a power failure can look exactly like corruption. So a damaged node asks
//! every voter how far it can read.
//!
//! ```text
//!   damaged node                                             every voter
//!     |-- RecoveryRequest { term } ------------------------------->|  has no leader: adopts the term
//!     |<- RecoveryResponse { term, readable, held, config } -------|  once term and log are durable
//! ```
//!
//! Let `d` be the newest term in which this store can have acknowledged a lost entry, and `B` the newest entry that
//! any voter can read. Invariants, once all voters (including this node) have responded from terms after `d`:
//! - No responder will acknowledge anything more in a term up to `d`, because its newer term was durable before it
//!   responded. So everything committed in those terms is already in the logs.
//! - Some voter has a readable copy of every lost entry that was committed. The entry was on a commit quorum, which
//!   intersects every election quorum, and the voters that lost nothing form an election quorum as long as the
//!   cluster's fault tolerance is not exceeded. A damaged voter reports only what it can read: an unreadable entry
//!   counts as neither present nor absent.
//! - The same holds for the first entry of the leader that committed it. So `B` is of that term or a later one, and
//!   the log that ends in `B` has everything committed up to `d` (leader completeness).
//! - A candidate whose log ends at or after `B` therefore has every lost entry that matters, and may get this
//!   node's vote. If another voter can read further than this node, recovery concludes nothing more.
//! - Otherwise, no entry lost here after `B` was ever committed. Those entries are truncated, their bytes stay in
//!   the damaged segment, and the node can campaign again.
//! - A lost entry that is followed by readable ones is truncated together with them if no other voter's log reaches
//!   it. Then neither it nor any later entry was committed, no peer could repair it, and the later entries would
//!   block every election.
//! - A lost entry of unknown term can be repaired only from a log that has its anchor. If no other voter's log reaches
//!   the anchor, that is truncated for the same reasons. The lost entry stays, now at the end of the log.
//!
//! All this assumes that the fault tolerance was not exceeded. If it is known to be exceeded, nothing is concluded,
//! and the cluster stays down until a voter with the missing entries returns or an operator intervenes. This is the
//! case when a committed entry is missing, or when a commit quorum certainly had entries after `B` (`held`) and
//! lost them. So an acknowledged entry can be dropped only if every disk of a commit quorum lost it, and on one of
//! them the loss looks like a torn write. In a pair, a loss on one voter exceeds the tolerance if that voter may
//! have become sole voter: its lost entries may include that configuration, which no other disk had.
//!
//! The voters queried are those of the newest configuration that any responder can read. The lost entries may
//! contain one newer configuration, which is uncommitted (otherwise a voter could read it, as above). Adjacent
//! configurations have intersecting quorums (`Electorate::may_become`). The argument therefore holds for the
//! queried configuration, the one before it and the one after it.
//!
//! Recovery deliberately waits for every voter, even if the responders that never had an entry already intersect
//! every commit quorum. The lost part may contain the next configuration (for example, from four voters to three,
//! of which two commit), so only a majority would be enough. That majority can elect a leader without this node,
//! and the leader repairs it. For the same reason, a voter that has a leader reports this and adopts no term, so a
//! damaged node never deposes a leader.

use std::collections::{BTreeMap, BTreeSet};

use election::{EntryId, Index, Micros, NodeId, Term, VoterId};
use wal::{FaultyKind, FaultyRange};

use super::{Core, electorate};
use crate::{ClusterConfig, Effects, LostRange, Message, Now};

#[derive(Debug, Default)]
pub(crate) struct RecoveryState {
    /// No request is sent before this time.
    request_at: Micros,
    /// The first valid request id. Earlier ones predate the current damage or the last leader contact.
    first: u64,
    /// The latest response from each voter.
    responses: BTreeMap<NodeId, VoterReport>,
    discarded_from: Option<Index>,
}

/// A voter's response to `RecoveryRequest`.
#[derive(Clone, Debug)]
struct VoterReport {
    from: VoterId,
    term: Term,
    readable: EntryId,
    held: EntryId,
    config_index: Index,
    config: ClusterConfig,
}

impl RecoveryState {
    /// Creates the state. Only ids above `last_request_id` are valid.
    pub(crate) fn new(last_request_id: u64) -> Self {
        Self { first: last_request_id + 1, ..Self::default() }
    }
}

impl Core {
    pub(crate) fn recovery_deadline(&self) -> Option<Micros> {
        self.needs_recovery().then_some(self.recovery.request_at)
    }

    /// Queries the voters unless there is a leader. If all have responded but the term is still too old, returns
    /// the term to adopt before they are queried again.
    pub(crate) fn run_recovery(
        &mut self,
        now: Now,
        has_leader: bool,
        effects: &mut Effects,
    ) -> Option<Term> {
        if has_leader || !self.needs_recovery() {
            // The leader will repair this log, which supersedes the responses.
            self.recovery.responses.clear();
            self.recovery.first = self.last_request_id + 1;
            self.recovery.request_at = now.monotonic.plus(self.timing.append_retry);
            return None;
        }
        let doubt = self.log.doubt_term();
        if self.term <= doubt && self.newest_readable(Term(0)).is_some() {
            self.recovery.request_at = now.monotonic;
            return Some(doubt.next());
        }
        if now.monotonic >= self.recovery.request_at {
            self.recovery.request_at = now.monotonic.plus(self.timing.append_retry);
            let message = Message::RecoveryRequest { id: self.next_request_id(), term: self.term };
            for voter in self.newest_voters() {
                self.send_to(voter, message.clone(), self.tickets.hard_state, effects);
            }
        }
        None
    }

    /// Whether the log is damaged and there are other voters to query.
    fn needs_recovery(&self) -> bool {
        self.is_damaged() && self.lead.is_none() && !self.is_only_voter()
    }

    /// Reports to a damaged node how far this log is readable. Its term was already adopted, unless there is a
    /// leader.
    pub(crate) fn on_recovery_request(
        &self,
        from: VoterId,
        id: u64,
        has_leader: bool,
        effects: &mut Effects,
    ) {
        let (term, readable, held) = (self.term, self.log.readable_last(), self.log.held_last());
        let config_index = self.log.config_index();
        let config = self.log.config().encode().into();
        let message = Message::RecoveryResponse {
            id,
            term,
            has_leader,
            readable,
            held,
            config_index,
            config,
        };
        self.send_to(from, message, self.tickets.issued, effects);
    }

    /// Handles a voter's response while this node has no leader.
    pub(crate) fn on_recovery_response(
        &mut self,
        now: Now,
        from: VoterId,
        message: Message,
        effects: &mut Effects,
    ) {
        let Message::RecoveryResponse {
            id,
            term,
            has_leader,
            readable,
            held,
            config_index,
            config,
        } = message
        else {
            return;
        };
        let is_queried = (self.recovery.first..=self.last_request_id).contains(&id);
        if !is_queried || !self.needs_recovery() {
            return;
        }
        self.recovery.responses.remove(&from.node);
        let Ok(config) = ClusterConfig::decode(&config) else { return };
        if has_leader || electorate(&config).is_err() {
            return;
        }
        if self.newest_voters().contains(&from) {
            let response = VoterReport { from, term, readable, held, config_index, config };
            self.recovery.responses.insert(from.node, response);
            self.conclude(now, effects);
        }
    }

    /// The newest configuration in this log or any responder's.
    fn newest_config(&self) -> (Index, &ClusterConfig) {
        let remote = self
            .recovery
            .responses
            .values()
            .map(|response| (response.config_index, &response.config));
        let own = (self.log.config_index(), self.log.config());
        remote.fold(own, |newest, remote| if remote.0 > newest.0 { remote } else { newest })
    }

    /// The other voters of that configuration whose store ids are known.
    fn newest_voters(&self) -> Vec<VoterId> {
        let (_, config) = self.newest_config();
        let others = config.voters.iter().filter(|member| member.node != self.me.node);
        let known = others.filter_map(|member| match member.store {
            Some(store) => Some(VoterId { node: member.node, store }),
            None => self.identity(member.node),
        });
        known.collect()
    }

    /// The newest entry that any voter can read, if every voter has responded from a term after `term`.
    fn newest_readable(&self, term: Term) -> Option<EntryId> {
        let (index, config) = self.newest_config();
        let own = (self.me, self.term, self.log.readable_last());
        let readable = |node: NodeId| {
            let response = self.recovery.responses.get(&node).filter(|_| node != self.me.node);
            let response =
                response.map(|response| (response.from, response.term, response.readable));
            let (from, response_term, readable) = response.unwrap_or(own);
            let counts =
                from.node == node && response_term > term && self.config_names(index, config, from);
            counts.then_some(readable)
        };
        let mut newest = EntryId::default();
        for member in &config.voters {
            newest = newest.max(readable(member.node)?);
        }
        Some(newest)
    }

    fn conclude(&mut self, now: Now, effects: &mut Effects) {
        if self.awaited().is_some() {
            return;
        }
        let Some(newest) = self.newest_readable(self.log.doubt_term()) else { return };
        let needs_anchor =
            |lost: &FaultyRange| lost.term().is_none() && lost.kind != FaultyKind::EndUnknown;
        let anchors = self.log.holes().filter(needs_anchor).filter_map(|lost| {
            let EntryId { term: Term(term), index: Index(index) } = self.log.anchor(&lost)?;
            Some(FaultyRange { first: index, last: index, term_min: term, term_max: term, ..lost })
        });
        let hole = self.log.holes().chain(anchors).find(|lost| self.is_on_no_other_voter(lost));
        if let Some(lost) = hole {
            // The other lost ranges are handled after the next round of responses.
            self.recovery.discarded_from = Some(Index(lost.first));
            return self.truncate_after(now, Index(lost.first - 1), effects);
        }
        if newest.index < self.commit || newest < self.rollback.seen {
            // A committed entry is still missing, so a node that can read it has not responded yet.
            return;
        }
        let own = self.log.readable_last();
        if !self.is_within_fault_tolerance(newest, self.log.held_last() > newest) {
            return;
        }
        self.log.limit_loss(newest);
        if newest > own || !self.log.is_end_lost() {
            return;
        }
        self.recovery.discarded_from = Some(own.index.next());
        if own.index < self.log.last().index {
            self.truncate_after(now, own.index, effects);
        }
        if self.log.faulty().is_end_in_doubt() {
            self.persist(now, wal::Op::Settle, effects);
            self.log.settle();
        }
    }

    /// Whether the lost range is not known to be committed, and no other voter's log reaches it.
    fn is_on_no_other_voter(&self, lost: &FaultyRange) -> bool {
        let (term, index) = (Term(lost.term_min), Index(lost.first));
        let mut ends = self.recovery.responses.values().map(|response| response.readable);
        index > self.commit
            && ends.all(|end| end.index < index || end.term < term)
            && self
                .is_within_fault_tolerance(self.log.before(lost), lost.kind == FaultyKind::Corrupt)
    }

    /// Whether the voters that certainly lost entries after `newest` are fewer than a commit quorum. `is_lost_here`
    /// is set if this node is one of them. A voter of a pair that lost more entries than the other ever had may
    /// have committed them as sole voter.
    fn is_within_fault_tolerance(&self, newest: EntryId, is_lost_here: bool) -> bool {
        let responses = &self.recovery.responses;
        let is_lost = |node: NodeId| match responses.get(&node) {
            Some(response) => response.held > newest.max(response.readable),
            None => is_lost_here,
        };
        let (_, config) = self.newest_config();
        let may_have_gone_solo = config.voters.iter().any(|member| {
            let held =
                responses.get(&member.node).map_or_else(|| self.log.held_last(), |it| it.held);
            config.may_go_solo(member.node) && is_lost(member.node) && held.index > newest.index
        });
        !may_have_gone_solo && electorate(config).is_ok_and(|voters| !voters.commits(is_lost))
    }

    /// The newest entry of this lost range at which another voter's log ends. That voter lacks the anchor of the whole
    /// range, but can supply it up to there.
    pub(super) fn voter_end_within(&self, lost: &FaultyRange) -> Option<EntryId> {
        let ends = self.recovery.responses.values().map(|response| response.readable);
        ends.filter(|end| (lost.first..=lost.last).contains(&end.index.0) && self.log.holds(*end))
            .max()
    }

    /// The index from which unrecoverable entries were discarded.
    pub(crate) const fn discarded_from(&self) -> Option<Index> {
        self.recovery.discarded_from
    }

    /// The lost ranges that no reachable node could supply.
    pub(crate) fn unrecoverable(&self) -> Vec<LostRange> {
        let voters = self.electorate.voters();
        let is_queried = |node: &NodeId| self.is_only_voter() || voters.contains(node);
        let others: Vec<NodeId> = self.others().filter(is_queried).collect();
        let ranges = self.log.faulty().list().into_iter();
        let unrecoverable = ranges.map(|range| {
            let mut queried: BTreeSet<NodeId> = self.refused(&range).collect();
            if range.first > self.log.readable_last().index.0 {
                let cannot_read = |response: &&VoterReport| response.readable.index.0 < range.first;
                let responses = self.recovery.responses.values();
                queried.extend(responses.filter(cannot_read).map(|response| response.from.node));
                if self.is_only_voter() {
                    // Count any response to an end-of-log request, since no other log can show where a sole voter's
                    // log ended.
                    queried.extend(self.refused_end());
                }
            }
            let last = (range.kind != FaultyKind::EndUnknown).then_some(Index(range.last));
            LostRange { first: Index(range.first), last, queried: queried.into_iter().collect() }
        });
        let is_confirmed = |unrecoverable: &LostRange| {
            let has_responded = |node: &NodeId| unrecoverable.queried.contains(node);
            let connected = others.iter().filter(|node| self.is_connected(**node));
            !unrecoverable.queried.is_empty() && connected.into_iter().all(has_responded)
        };
        unrecoverable.filter(is_confirmed).collect()
    }
}
