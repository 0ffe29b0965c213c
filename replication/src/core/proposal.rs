//! Pending proposals of local clients, whether appended here or forwarded.
//!
//! Invariants: each gets exactly one outcome. It is `Committed` only when the local commit index has passed that
//! exact entry. It is `Unknown` as soon as the entry can no longer be tracked, at most one election after its
//! leader was lost.

use std::collections::BTreeMap;

use election::{EntryId, Index, Micros, Term};

use super::{backoff::Backoff, log::Log};
use crate::{Effect, Effects, Outcome, ProposalId, ProposeError};

/// The time allowed for each forwarded byte, which is that of 20 kB/s. A proposal that times out is proposed again,
/// and the copy would only queue behind a first one that is still being sent.
const TIME_PER_BYTE: Micros = Micros(50);

#[derive(Debug)]
struct Forwarded {
    id: ProposalId,
    since: Micros,
    bytes: usize,
    /// The bytes that the leader must receive before it can respond: in a batch, the first has those of all.
    message_bytes: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Proposals {
    /// Forwarded proposals without a response, by request id and so in time order.
    forwarded: BTreeMap<u64, Forwarded>,
    pub(crate) forwarded_bytes: usize,
    /// The time at which the oldest forwarded proposal last got its response.
    advanced_at: Micros,
    backoff: Backoff,
    /// Proposals by their position in the leader's log.
    appended: BTreeMap<(Index, Term), ProposalId>,
    /// The deadline for proposals whose leader was lost. Until then they may still commit.
    expires_at: Option<Micros>,
    /// The term of the newest entry known to be committed.
    committed_term: Term,
}

pub(crate) fn reply(id: ProposalId, outcome: Outcome, effects: &mut Effects) {
    effects.push(Effect::Reply { id, outcome });
}

impl Proposals {
    pub(crate) fn len(&self) -> usize {
        self.forwarded.len() + self.appended.len()
    }

    pub(crate) fn record_request(
        &mut self,
        now: Micros,
        request_id: u64,
        id: ProposalId,
        bytes: usize,
    ) {
        self.forwarded
            .insert(request_id, Forwarded { id, since: now, bytes, message_bytes: bytes });
        self.forwarded_bytes += bytes;
    }

    /// Adds `bytes` to the message of a request, unless it would exceed `bytes_max`. Returns whether it did.
    pub(crate) fn join_request(&mut self, request_id: u64, bytes: usize, bytes_max: usize) -> bool {
        let first = self.forwarded.get_mut(&request_id);
        let first = first.filter(|first| first.message_bytes + bytes <= bytes_max);
        first.map(|first| first.message_bytes += bytes).is_some()
    }

    pub(crate) fn record_append(&mut self, at: EntryId, id: ProposalId) {
        self.appended.insert((at.index, at.term), id);
    }

    /// Handles the leader's response.
    pub(crate) fn on_response(
        &mut self,
        now: Micros,
        request_id: u64,
        outcome: Result<EntryId, ProposeError>,
        effects: &mut Effects,
    ) {
        let Some(Forwarded { id, bytes, .. }) = self.forwarded.remove(&request_id) else { return };
        self.forwarded_bytes -= bytes;
        self.backoff.reset();
        // A proposal that was overtaken has been dropped, so this response does not extend its wait.
        if self.forwarded.range(..request_id).next().is_none() {
            self.advanced_at = now;
        }
        match outcome {
            Ok(at) => {
                // Two proposals cannot share a position, so the leader is wrong about one of them.
                if let Some(other) = self.appended.insert((at.index, at.term), id) {
                    reply(other, Outcome::Unknown, effects);
                }
            }
            Err(error) => reply(id, Outcome::NotAccepted(error), effects),
        }
    }

    /// Resolves the proposals up to `commit`.
    pub(crate) fn committed(&mut self, commit: Index, log: &Log, effects: &mut Effects) {
        while let Some(entry) = self.appended.first_entry() {
            let (index, term) = *entry.key();
            if index > commit {
                break;
            }
            let is_in_log = log.holds(EntryId { term, index });
            let outcome = if is_in_log { Outcome::Committed(index) } else { Outcome::Unknown };
            reply(entry.remove(), outcome, effects);
        }
        self.superseded(log.term_of(commit).unwrap_or_default(), effects);
    }

    /// Fails the proposals of terms before `term`, which can never commit after an entry of `term`. So a client of
    /// a dead leader gets its outcome at the next leader's first commit.
    fn superseded(&mut self, term: Term, effects: &mut Effects) {
        if term <= self.committed_term {
            return;
        }
        self.committed_term = term;
        for (_, id) in self.appended.extract_if(.., |(_, appended), _| *appended < term) {
            reply(id, Outcome::Unknown, effects);
        }
    }

    /// Fails the proposals after `index`, which were truncated.
    pub(crate) fn truncated(&mut self, index: Index, effects: &mut Effects) {
        for id in self.appended.split_off(&(index.next(), Term(0))).into_values() {
            reply(id, Outcome::Unknown, effects);
        }
    }

    /// Handles the loss of the leader, whose responses will not arrive.
    pub(crate) fn leader_lost(&mut self, expires_at: Micros, effects: &mut Effects) {
        self.responses_lost(effects);
        if !self.appended.is_empty() {
            self.expires_at.get_or_insert(expires_at);
        }
    }

    /// Fails the forwarded proposals that were in flight on a lost link.
    pub(crate) fn responses_lost(&mut self, effects: &mut Effects) {
        self.forwarded_bytes = 0;
        self.backoff.reset();
        for Forwarded { id, .. } in std::mem::take(&mut self.forwarded).into_values() {
            reply(id, Outcome::Unknown, effects);
        }
    }

    pub(crate) fn deadline(&self, timeout: Micros) -> Option<Micros> {
        [self.forward_deadline(timeout), self.expires_at].into_iter().flatten().min()
    }

    fn forward_deadline(&self, timeout: Micros) -> Option<Micros> {
        let oldest = self.forwarded.values().next()?;
        let timeout =
            self.backoff.apply(timeout).plus(TIME_PER_BYTE.times(oldest.message_bytes as u64));
        Some(oldest.since.max(self.advanced_at).plus(timeout))
    }

    /// Fails the proposals that timed out. `lead` is the current leader's term.
    pub(crate) fn expire(
        &mut self,
        now: Micros,
        timeout: Micros,
        lead: Option<Term>,
        effects: &mut Effects,
    ) {
        let before = self.forwarded.len();
        while self.forward_deadline(timeout).is_some_and(|deadline| deadline <= now)
            && let Some((_, oldest)) = self.forwarded.pop_first()
        {
            self.forwarded_bytes -= oldest.bytes;
            reply(oldest.id, Outcome::Unknown, effects);
        }
        if self.forwarded.len() < before {
            self.backoff.grow();
        }
        if self.expires_at.is_some_and(|at| at <= now) {
            self.expires_at = None;
            for (_, id) in self.appended.extract_if(.., |(_, term), _| Some(*term) != lead) {
                reply(id, Outcome::Unknown, effects);
            }
        }
    }
}
