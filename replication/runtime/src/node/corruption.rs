//! Corruption handling: unreadable log entries, and state that diverges from the other nodes.
//!
//! Invariants:
//! - the core learns of corruption found by a reader or the scrub before anything relies on those entries;
//! - a node stops if it has no peer to repair from, or if its state at some index differs from the majority's.

use std::time::{Duration, Instant};

use election::Index;
use replication::{Input, LostRange, Status};
use wal::{FaultyKind, FaultyRange};

use super::{CoreError, Driver};
use crate::peers::HashComparison;

/// Time that nodes may disagree without a majority for any state before they all stop.
const SPLIT_MAX: Duration = Duration::from_secs(5);

/// Problems that were already logged, so that each is logged once.
#[derive(Debug, Default)]
pub(super) struct LoggedProblems {
    faulty: Vec<FaultyRange>,
    /// Entries that no node could provide.
    unreadable: Vec<LostRange>,
    /// The first entry that was abandoned.
    abandoned_from: Option<Index>,
    /// Start of the period without a majority for any state.
    split: Option<Instant>,
}

impl LoggedProblems {
    pub(super) const fn new(faulty: Vec<FaultyRange>) -> Self {
        Self { faulty, unreadable: Vec::new(), abandoned_from: None, split: None }
    }
}

/// Counts unreadable entries. An uncertain log tail counts as one.
pub(crate) fn count(ranges: &[FaultyRange]) -> u64 {
    let entries = ranges.iter().map(|range| match range.kind {
        FaultyKind::EndUnknown => 1,
        FaultyKind::Corrupt | FaultyKind::Suspect => range.last - range.first + 1,
    });
    entries.sum()
}

impl Driver {
    /// Reports newly found corruption to the core.
    pub(super) fn check_corruption(&mut self) -> Result<(), CoreError> {
        // With operations in the overflow queue the core is ahead of the log, so the two cannot be compared.
        if !self.parts.wal_queue.is_drained() {
            return Ok(());
        }
        let ranges = self.parts.reader.faulty();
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
                tracing::error!("{}", describe_unreadable(lost, is_sole_voter));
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

    /// Checks this node's state hashes against those of its peers.
    pub(super) fn compare_hashes(&mut self) -> Result<(), CoreError> {
        let voters: Vec<_> = self.view.config.voters.iter().map(|member| member.node).collect();
        match self.parts.reports.compare_hashes(&self.parts.fold.hash_samples(), &voters) {
            HashComparison::Agrees => self.logged.split = None,
            HashComparison::Diverged { index } => return Err(CoreError::DivergedState { index }),
            HashComparison::Split { index } => {
                let since = self.logged.split.get_or_insert_with(Instant::now);
                if since.elapsed() >= SPLIT_MAX {
                    return Err(CoreError::SplitState { index });
                }
            }
        }
        Ok(())
    }
}

/// Describes entries that no node can read, and the fix. A sole voter cannot lead until its log is repaired.
fn describe_unreadable(
    LostRange { first, last, queried: peers }: &LostRange,
    is_sole_voter: bool,
) -> String {
    let what = match last {
        Some(last) if last == first => format!("entry {first}"),
        Some(last) => format!("entries {first} to {last}"),
        None => format!("entries from {first} on, if there were any,"),
    };
    let nodes: Vec<String> = peers.iter().map(ToString::to_string).collect();
    let (others, or) = if is_sole_voter {
        (
            "any node",
            ". Chat is down until then; `node recover` creates a new cluster from the remaining data",
        )
    } else {
        ("any voter", "")
    };
    format!(
        "{what} cannot be read here, nor by {others} that responds (asked: {}): start the nodes that are \
         down, or restore the disk of a node that had them{or}",
        nodes.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_names_entries_that_no_voter_can_read() {
        let lost = |first, last| LostRange {
            first: Index(first),
            last,
            queried: vec![election::NodeId(2), election::NodeId(3)],
        };
        for (lost, start) in [
            (lost(7, Some(Index(9))), "entries 7 to 9 cannot be read here, nor by any voter"),
            (lost(7, Some(Index(7))), "entry 7 cannot be read here"),
            (lost(7, None), "entries from 7 on, if there were any, cannot be read here"),
        ] {
            let message = describe_unreadable(&lost, false);
            assert!(message.starts_with(start) && message.contains("(asked: 2, 3)"), "{message}");
            let message = describe_unreadable(&lost, true);
            assert!(message.contains("nor by any node that responds (asked: 2, 3)"), "{message}");
            assert!(
                message.ends_with("`node recover` creates a new cluster from the remaining data"),
                "{message}"
            );
        }
    }
}
