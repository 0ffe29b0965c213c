//! The responders of the commands that have no outcome yet, in the batches in which they were proposed.

use std::collections::{BTreeMap, VecDeque};

use election::Index;
use replication::ProposalId;

#[derive(Debug)]
pub(super) struct Proposals<R> {
    /// The batches by their first id. Each has the commit index at its arrival, after which its entries must come.
    batches: BTreeMap<ProposalId, (VecDeque<R>, Index)>,
}

impl<R> Proposals<R> {
    pub(super) const fn new() -> Self {
        Self { batches: BTreeMap::new() }
    }

    /// The commit index at the arrival of the oldest proposal.
    pub(super) fn oldest(&self) -> Option<Index> {
        self.batches.values().next().map(|(_, commit)| *commit)
    }

    pub(super) fn insert(&mut self, first: ProposalId, responders: VecDeque<R>, commit: Index) {
        if !responders.is_empty() {
            self.batches.insert(first, (responders, commit));
        }
    }

    /// Removes the responders from `first` on: at most `count`, and only those of one batch. Returns `None` if `first`
    /// has none.
    pub(super) fn take(&mut self, first: ProposalId, count: u64) -> Option<VecDeque<R>> {
        let (&start, (responders, _)) = self.batches.range(..=first).next_back()?;
        let skip = usize::try_from(first.0 - start.0).ok().filter(|it| *it < responders.len())?;
        let (mut responders, commit) = self.batches.remove(&start)?;
        self.insert(start, responders.drain(..skip).collect(), commit);
        match usize::try_from(count) {
            Ok(part) if part < responders.len() => {
                let taken = responders.drain(..part).collect();
                self.insert(ProposalId(first.0 + count), responders, commit);
                Some(taken)
            }
            _ => Some(responders),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_part_of_a_batch_is_taken_once() {
        let mut proposals = Proposals::new();
        proposals.insert(ProposalId(1), (1..=6).collect(), Index(3));
        proposals.insert(ProposalId(7), (7..=8).collect(), Index(4));
        let cases: [(_, _, &[_]); 6] = [
            (0, 9, &[]),
            (3, 2, &[3, 4]),
            (3, 1, &[]),
            (1, 9, &[1, 2]),
            (5, 9, &[5, 6]),
            (9, 1, &[]),
        ];
        for (first, count, expected) in cases {
            assert_eq!(proposals.take(ProposalId(first), count).unwrap_or_default(), expected);
        }
        assert_eq!(proposals.oldest(), Some(Index(4)));
        assert_eq!(proposals.take(ProposalId(7), 9).unwrap(), [7, 8]);
    }
}
