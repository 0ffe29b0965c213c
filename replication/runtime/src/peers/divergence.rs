//! Detects divergence between this node's state and the voters'.
//!
//! Every report has the sender's applied index with its hash, and the receiver compares that with its own hash at the
//! same index. No two reports need name the same index, because a running hash that is equal at one index was equal
//! before it. Under heavy load the receiver no longer has that hash, so a report also has a sample, at an index for
//! which all nodes keep their hashes much longer.

use std::collections::BTreeMap;

use super::Report;

/// The hashes of one peer that can wait for this node to apply their entries.
const PENDING_MAX: usize = 32;

/// The comparison of one peer's hashes with this node's.
#[derive(Debug, Default)]
pub(super) struct PeerHashes {
    pending: BTreeMap<u64, u64>,
    /// The newest index that was compared.
    compared: u64,
    /// The first index at which the hashes have differed since they were last equal.
    differs_from: Option<u64>,
}

impl PeerHashes {
    pub(super) fn record(&mut self, report: &Report) {
        // A state machine without a hash reports 0, and no sample.
        if report.hash != 0 || report.hash_sample.0 > 0 {
            self.pending.extend([report.hash_sample, (report.applied, report.hash)]);
        }
        // A node that lags reaches the oldest first.
        while self.pending.len() > PENDING_MAX {
            self.pending.pop_last();
        }
    }

    /// Compares the hashes up to `applied`. `own` returns this node's hash at an index, if it has one.
    pub(super) fn compare(&mut self, applied: u64, own: &dyn Fn(u64) -> Option<u64>) {
        for (index, hash) in self.pending.extract_if(..=applied, |_, _| true) {
            if index >= self.compared
                && let Some(own) = own(index)
            {
                self.compared = index;
                self.differs_from = (own != hash).then_some(self.differs_from.unwrap_or(index));
            }
        }
    }
}

/// Combines the comparisons with the other voters. `voters` also counts this node, and those without a comparison.
pub(super) fn compare_peers(
    peers: &[&PeerHashes],
    is_voter: bool,
    voters: usize,
) -> HashComparison {
    let Some(index) = peers.iter().filter_map(|peer| peer.differs_from).max() else {
        return HashComparison::Agrees;
    };
    let known = peers.iter().filter(|peer| peer.differs_from.is_some() || peer.compared >= index);
    // Voters that differ from this node count as one side: if they are a majority, its state can have none.
    let sides = known.map(|peer| u64::from(peer.differs_from.is_some()));
    compare_hashes(index, 0, &Vec::from_iter(sides.chain(is_voter.then_some(0))), voters)
}

/// The result of comparing this node's state hash with the voters'.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum HashComparison {
    /// No voter contradicts this node's state.
    Agrees,
    /// A majority has another state at this index.
    Diverged {
        /// The index at which the states differ.
        index: u64,
    },
    /// Some voter has another state at this index, and no state has a majority.
    Split {
        /// The index at which the states differ.
        index: u64,
    },
}

/// Compares this node's hash at `index` with those that voters reported. `reported` includes this node's own if it
/// is a voter.
pub(super) fn compare_hashes(
    index: u64,
    own: u64,
    reported: &[u64],
    voters: usize,
) -> HashComparison {
    let has_majority = |hash: u64| {
        let count = reported.iter().filter(|reported| **reported == hash).count();
        count * 2 > voters
    };
    let mut others = reported.iter().copied().filter(|hash| *hash != own).peekable();
    if others.peek().is_none() || has_majority(own) {
        return HashComparison::Agrees;
    }
    if others.any(has_majority) {
        HashComparison::Diverged { index }
    } else {
        HashComparison::Split { index }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A peer that has reported these hashes to a node whose hash is its index, and that has applied 100 entries.
    fn peer(reported: &[(u64, u64)]) -> PeerHashes {
        let mut peer = PeerHashes::default();
        for &(applied, hash) in reported {
            peer.record(&Report { applied, hash, hash_sample: (1, 1), ..Report::default() });
            peer.compare(100, &Some);
        }
        peer
    }

    #[test]
    fn voters_need_not_report_the_same_index() {
        let (split, odd) =
            (HashComparison::Split { index: 7 }, HashComparison::Diverged { index: 8 });
        for (other, comparison) in [
            (&[(9, 9)][..], HashComparison::Agrees),
            (&[(7, 7), (101, 0)], HashComparison::Agrees),
            (&[(6, 6)], split),
            (&[], split),
            (&[(8, 0)], odd),
            (&[(8, 0), (9, 9)], HashComparison::Agrees),
        ] {
            let peers = [&peer(&[(7, 0), (20, 0)]), &peer(other)];
            assert_eq!(compare_peers(&peers, true, 3), comparison, "{other:?}");
        }
    }

    #[test]
    fn a_node_that_lags_compares_a_sample_when_it_gets_there() {
        let mut peer = PeerHashes::default();
        for sample in (1..1_000).map(|it| it * 1_024) {
            peer.record(&Report {
                applied: sample + 9,
                hash_sample: (sample, 0),
                ..Report::default()
            });
        }
        assert_eq!(peer.pending.len(), PENDING_MAX);
        peer.compare(50_000, &|index| index.is_multiple_of(1_024).then_some(1));
        assert_eq!(peer.differs_from, Some(1_024));
    }

    /// Trap 45: a diverged node stops, and without a majority no node serves.
    #[test]
    fn state_that_differs_from_the_majority_has_diverged() {
        let index = 1_024;
        let odd = HashComparison::Diverged { index };
        let split = HashComparison::Split { index };
        for (own, reported, voters, comparison) in [
            (1, vec![1], 3, HashComparison::Agrees),
            (1, vec![1, 1, 1], 3, HashComparison::Agrees),
            (1, vec![1, 2, 1], 3, HashComparison::Agrees),
            (2, vec![1, 2, 1], 3, odd),
            (2, vec![1, 1], 3, odd),
            (2, vec![1, 2], 3, split),
            (2, vec![1, 2, 3], 3, split),
            (2, vec![1, 1, 2], 5, split),
            (2, vec![1, 1, 1, 2], 5, odd),
            (2, vec![1, 2], 2, split),
        ] {
            assert_eq!(
                compare_hashes(index, own, &reported, voters),
                comparison,
                "{own} in {reported:?}"
            );
        }
    }
}
