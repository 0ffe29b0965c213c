//! Corruption handling: unreadable log entries, and state that diverges from the other nodes.
//!
//! Invariants:
//! - the core learns of corruption found by a reader or the scrub before anything relies on those entries;
//! - a node stops if it has no peer to repair from, or if its state at some index differs from the majority's;
//! - a node whose checkpoint is outvoted accepts no proposal, and gives out no outcome or read index.

use election::{Index, Micros};
use replication::{Input, LostRange, Status};
use wal::{FaultyKind, FaultyRange};

use super::{Host, Node};
use crate::{
    boot::Shared, check::Outvoted, clock::ClockGap, error::CoreError, notice::Notice,
    peers::HashComparison,
};

/// Time that nodes may disagree without a majority for any state before they all stop.
const SPLIT_MAX: Micros = Micros::from_millis(5_000);

/// Problems that were already logged, so that each is logged once.
#[derive(Debug, Default)]
pub(super) struct LoggedProblems {
    faulty: Vec<FaultyRange>,
    /// Entries that no node could provide.
    unreadable: Vec<LostRange>,
    /// The first entry that was abandoned.
    abandoned_from: Option<Index>,
    /// Start of the period without a majority for any state.
    split: Option<Micros>,
    has_clock_gap: bool,
}

impl LoggedProblems {
    pub(super) const fn new(faulty: Vec<FaultyRange>) -> Self {
        Self {
            faulty,
            unreadable: Vec::new(),
            abandoned_from: None,
            split: None,
            has_clock_gap: false,
        }
    }
}

/// Counts unreadable entries. An uncertain log tail counts as one.
pub fn count(ranges: &[FaultyRange]) -> u64 {
    let entries = ranges.iter().map(|range| match range.kind {
        FaultyKind::EndUnknown => 1,
        FaultyKind::Corrupt | FaultyKind::Suspect => range.last - range.first + 1,
    });
    entries.sum()
}

impl<H: Host> Node<H> {
    /// Reports newly found corruption to the core.
    pub(super) fn check_corruption(&mut self) -> Result<(), CoreError> {
        // With operations in the overflow queue the core is ahead of the log, so the two cannot be compared.
        if !self.wal_queue.is_drained() {
            return Ok(());
        }
        let ranges = self.shared.store.reader.faulty();
        if ranges == self.logged.faulty {
            return Ok(());
        }
        if let Some(range) = ranges.first().copied().filter(|_| self.view.config.is_single_node()) {
            return Err(wal::Error::Faulty { index: range.first, range }.into());
        }
        let (before, now) = (count(&self.logged.faulty), count(&ranges));
        if now == 0 {
            tracing::info!("the log is repaired");
        } else if now > before {
            tracing::error!(
                entries = now,
                "part of the log is unreadable; requesting it from other nodes"
            );
        }
        self.logged.faulty.clone_from(&ranges);
        self.push_input(Input::Damaged { ranges });
        Ok(())
    }

    /// Logs, once, the entries that no node can read and those that were abandoned.
    pub(super) fn log_lost_entries(&mut self, status: &Status) {
        if status.unrecoverable != self.logged.unreadable {
            let is_sole_voter = status.config.voters.len() == 1;
            for lost in &status.unrecoverable {
                self.host.notice(Notice::EntriesLost { lost, is_sole_voter });
            }
            self.logged.unreadable.clone_from(&status.unrecoverable);
        }
        if status.discarded_from != self.logged.abandoned_from {
            self.logged.abandoned_from = status.discarded_from;
            if let Some(first) = status.discarded_from {
                tracing::warn!(
                    "discarding entries from {first} on: they may have been lost here, no voter has them, \
                     and none was ever acknowledged"
                );
            }
        }
    }

    /// Returns the clock's gap, and reports it when it is new.
    pub(super) fn check_clock_gap(&mut self) -> Option<ClockGap> {
        let gap = self.shared.clock.gap();
        let had_gap = std::mem::replace(&mut self.logged.has_clock_gap, gap.is_some());
        if let Some(gap) = gap.as_ref().filter(|_| !had_gap) {
            self.host.notice(Notice::ClockGap(gap));
        }
        gap
    }

    /// Checks this node's checkpoints and state hashes against those of its peers.
    pub(super) fn compare_states(&mut self) -> Result<(), CoreError> {
        self.compare_checkpoints();
        let compared = self.compare_hashes();
        if self.view.is_outvoted || compared.is_err() {
            self.shared.history.distrust_database()?;
        }
        compared
    }

    fn compare_checkpoints(&mut self) {
        let Shared { applier, history, reports, setup, .. } = &self.shared;
        let has_caught_up = self.view.ready_index.is_some_and(|it| applier.applied() >= it.0);
        let (last, config) = (has_caught_up.then(|| applier.urgency().last), &self.view.config);
        let outvoted =
            history.compare_checkpoints(last, |index, own| reports.tally(index, own, config));
        // Unless other voters are that majority, this node may have the only log that can win an election.
        let is_sole_voter = matches!(&config.voters[..], [voter] if voter.node == setup.node);
        let yields = outvoted == Outvoted::Now && !is_sole_voter;
        self.view.is_outvoted = outvoted != Outvoted::No;
        if self.view.is_outvoted {
            applier.drop_proposers();
        }
        if self.replica.set_outvoted(yields) {
            self.push_input(Input::Wake);
        }
    }

    fn compare_hashes(&mut self) -> Result<(), CoreError> {
        let voters = Vec::from_iter(self.view.config.voters.iter().map(|member| member.node));
        let Shared { applier, history, reports, clock, .. } = &self.shared;
        match reports.compare_hashes(applier.applied(), |index| applier.hash_at(index), &voters) {
            HashComparison::Agrees => {
                self.logged.split = None;
                Ok(())
            }
            HashComparison::Diverged { index } => Err(CoreError::DivergedState { index }),
            HashComparison::Split { index } => {
                // The right node may be the first to stop, which ends the split. The wrong one must heal nevertheless.
                let since = *self.logged.split.get_or_insert_with(|| {
                    tracing::warn!(index, "this node's state hash differs from a voter's");
                    history.request_comparison(applier.urgency().last);
                    clock.monotonic()
                });
                let has_lasted = clock.monotonic().since(since) >= SPLIT_MAX;
                if has_lasted { Err(CoreError::SplitState { index }) } else { Ok(()) }
            }
        }
    }
}
