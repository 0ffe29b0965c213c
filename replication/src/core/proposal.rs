//! Pending proposals of local clients, whether appended here or forwarded.
//!
//! Invariants: each gets exactly one outcome. It is `Committed` only when the local commit index has passed that
//! exact entry. It is `Unknown` as soon as the entry can no longer be tracked, at most one election after its
//! leader was lost.

mod positions;

use std::{collections::BTreeMap, ops::RangeInclusive};

use election::{EntryId, Index, Micros, Term};

use self::positions::{Positions, Run};
use super::{backoff::Backoff, log::Log};
use crate::{CommittedBatch, Effect, Effects, Outcome, ProposalId, ProposeError};

/// The time allowed for each forwarded byte, which is that of 20 kB/s. A proposal that times out is proposed again,
/// and the copy would only queue behind a first one that is still being sent.
const TIME_PER_BYTE: Micros = Micros(50);
const ALL: RangeInclusive<Index> = Index(0)..=Index(u64::MAX);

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
    appended: Positions,
    /// The batches that the current inputs have committed, each with the number of effects before it.
    pub(crate) commits: Vec<(usize, CommittedBatch)>,
    /// The deadline for proposals whose leader was lost. Until then they may still commit.
    expires_at: Option<Micros>,
    /// The term of the newest entry known to be committed.
    committed_term: Term,
}

pub(crate) fn reply(id: ProposalId, outcome: Outcome, effects: &mut Effects) {
    effects.push(Effect::Reply { id, outcome });
}

fn reply_unknown(runs: impl IntoIterator<Item = Run>, effects: &mut Effects) {
    for single in runs.into_iter().flat_map(Run::singles) {
        reply(single.first, Outcome::Unknown, effects);
    }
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

    pub(crate) fn record_append(&mut self, at: EntryId, id: ProposalId, effects: &mut Effects) {
        // Two proposals cannot share a position, so a leader was wrong about the earlier one.
        reply_unknown(self.appended.insert(at, id), effects);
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
            Ok(at) => self.record_append(at, id, effects),
            Err(error) => reply(id, Outcome::NotAccepted(error), effects),
        }
    }

    /// Resolves the proposals up to `commit`.
    pub(crate) fn committed(&mut self, commit: Index, log: &Log, effects: &mut Effects) {
        for run in self.appended.take(Index(0)..=commit, |_| true) {
            self.resolve(run, log, effects);
        }
        self.superseded(log.term_of(commit).unwrap_or_default(), effects);
    }

    /// Terms never decrease along the log, so a log that holds both ends of a run holds all of it.
    fn resolve(&mut self, run: Run, log: &Log, effects: &mut Effects) {
        let is_in_log = log.holds(run.at) && log.holds(run.last());
        if is_in_log {
            let batch = CommittedBatch { first: run.first, index: run.at.index, count: run.count };
            self.commits.push((effects.len(), batch));
        } else if run.count == 1 {
            reply(run.first, Outcome::Unknown, effects);
        } else {
            run.singles().for_each(|single| self.resolve(single, log, effects));
        }
    }

    /// Fails the proposals of terms before `term`, which can never commit after an entry of `term`. So a client of
    /// a dead leader gets its outcome at the next leader's first commit.
    fn superseded(&mut self, term: Term, effects: &mut Effects) {
        if term <= self.committed_term {
            return;
        }
        self.committed_term = term;
        reply_unknown(self.appended.take(ALL, |appended| appended < term), effects);
    }

    /// Fails the proposals after `index`, which were truncated.
    pub(crate) fn truncated(&mut self, index: Index, effects: &mut Effects) {
        reply_unknown(self.appended.take(index.next()..=*ALL.end(), |_| true), effects);
    }

    /// Handles the loss of the leader, whose responses will not arrive.
    pub(crate) fn leader_lost(&mut self, expires_at: Micros, effects: &mut Effects) {
        self.responses_lost(effects);
        if self.appended.len() > 0 {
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
            reply_unknown(self.appended.take(ALL, |term| Some(term) != lead), effects);
        }
    }
}
