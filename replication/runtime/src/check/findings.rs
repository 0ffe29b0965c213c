//! The evidence that a running node's own state is wrong: it differs from the checkpoint that it was loaded from, or
//! its checkpoints differ from those of the voters.
//!
//! Invariant: a fault lasts until the process ends, because every later state is derived from the wrong one.

use wal::CheckpointId;

use super::{CheckError, Encoding};
use crate::peers::{HashComparison, storage::ComparisonReport};

/// The checkpoints that a node reports. With two, nodes have one in common while one of them writes the next.
const CHECKSUMS_MAX: usize = 2;

#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The checkpoints that this process has started from or installed, newest first, and whether each is canonical.
    checkpoints: Vec<(CheckpointId, bool)>,
    /// The index of the canonical checkpoint that has lost something when the node started from it.
    lossy_start: Option<u64>,
    /// The index of a canonical checkpoint for which a majority has other bytes.
    pub(crate) outvoted: Option<u64>,
    /// The index of the first checkpoint that is not canonical, and has encoded to other bytes after a load.
    reencoded: Option<u64>,
    /// The index of the newest compared checkpoint, if it differs from a voter's without being outvoted.
    disputed: Option<u64>,
    has_logged_dispute: bool,
}

impl Findings {
    pub(crate) fn on_checkpoint(&mut self, id: CheckpointId, is_canonical: bool) {
        self.checkpoints.insert(0, (id, is_canonical));
        self.checkpoints.truncate(CHECKSUMS_MAX);
    }

    /// Records the comparison of the state that the node has started from with its checkpoint.
    pub(crate) fn on_start(
        &mut self,
        id: CheckpointId,
        is_canonical: bool,
        compared: &Result<Encoding, CheckError>,
    ) {
        self.on_checkpoint(id, is_canonical);
        match compared {
            Ok(encoding) => self.on_load(id.index, *encoding),
            Err(_) => self.on_lossy_start(id.index),
        }
    }

    fn on_lossy_start(&mut self, index: u64) {
        self.lossy_start = Some(index);
        tracing::error!(
            index,
            "the checkpoint that this node started from failed its check: {}. It is kept with the log after it, so the \
             log grows and deleted data is not erased",
            CheckError::Lossy
        );
    }

    pub(crate) fn on_load(&mut self, index: u64, encoding: Encoding) {
        if encoding == Encoding::Differs && self.reencoded.is_none() {
            self.reencoded = Some(index);
            tracing::warn!("{}", describe_reencoded(index));
        }
    }

    pub(crate) fn on_comparison(&mut self, comparison: HashComparison) {
        let is_canonical = |index| self.checkpoints.iter().any(|it| it.0.index == index && it.1);
        self.disputed = match comparison {
            _ if self.outvoted.is_some() => None,
            HashComparison::Agrees => None,
            HashComparison::Diverged { index } if is_canonical(index) => {
                tracing::error!(index, "a checkpoint failed its check: {}", CheckError::Outvoted);
                self.outvoted = Some(index);
                None
            }
            HashComparison::Diverged { index } | HashComparison::Split { index } => {
                if !std::mem::replace(&mut self.has_logged_dispute, true) {
                    tracing::warn!("{}", describe_disputed(index));
                }
                Some(index)
            }
        };
    }

    /// The checkpoint that has shown the state to be wrong, and the reason.
    pub(crate) fn fault(&self) -> Option<(u64, CheckError)> {
        let lossy = self.lossy_start.map(|index| (index, CheckError::Lossy));
        lossy.or_else(|| self.outvoted.map(|index| (index, CheckError::Outvoted)))
    }

    pub(crate) fn report(&self) -> ComparisonReport {
        let disputed = self.disputed.map(describe_disputed);
        ComparisonReport {
            checksums: self.checkpoints.iter().map(|(id, _)| (id.index, id.checksum)).collect(),
            warning: disputed.or_else(|| self.reencoded.map(describe_reencoded)),
        }
    }
}

fn describe_reencoded(index: u64) -> String {
    format!(
        "the checkpoint at index {index} encodes to other bytes after it is loaded: its encoding varies, or the loader \
         drops data"
    )
}

fn describe_disputed(index: u64) -> String {
    format!(
        "the checkpoint at index {index} differs between nodes, so they may serve different data"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_against_a_canonical_checkpoint_is_a_fault_and_only_a_fault_lasts() {
        let (odd, split) =
            (HashComparison::Diverged { index: 3 }, HashComparison::Split { index: 3 });
        for (is_canonical, comparison, is_fault) in
            [(true, odd, true), (true, split, false), (false, odd, false)]
        {
            let mut findings = Findings::default();
            for index in 1..=3 {
                findings.on_checkpoint(
                    CheckpointId { index, term: 1, bytes: 1, checksum: 7 },
                    is_canonical,
                );
            }
            assert_eq!(findings.report().checksums, [(3, 7), (2, 7)]);
            findings.on_comparison(comparison);
            assert_eq!(findings.report().warning.is_none(), is_fault);
            findings.on_comparison(HashComparison::Agrees);
            assert_eq!((findings.fault().is_some(), findings.report().warning), (is_fault, None));
        }
    }
}
