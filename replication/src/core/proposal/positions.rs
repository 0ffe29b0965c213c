//! The positions of proposals in the leader's log, as runs of consecutive ids at consecutive indexes.
//!
//! Invariants: no run is empty, and the runs of one term do not overlap.

use std::{collections::BTreeMap, ops::RangeInclusive};

use election::{EntryId, Index, Term};

use crate::ProposalId;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Run {
    pub(super) first: ProposalId,
    /// The position of the first.
    pub(super) at: EntryId,
    pub(super) count: u64,
}

impl Run {
    /// The runs of one proposal each that this one consists of.
    pub(super) fn singles(self) -> impl Iterator<Item = Self> {
        (0..self.count).map(move |nth| Self { count: 1, ..self.skip(nth) })
    }

    const fn skip(self, count: u64) -> Self {
        let at = EntryId { index: Index(self.at.index.0 + count), ..self.at };
        Self { first: ProposalId(self.first.0 + count), at, count: self.count - count }
    }

    pub(super) const fn last(self) -> EntryId {
        self.skip(self.count - 1).at
    }
}

#[derive(Debug, Default)]
pub(super) struct Positions {
    runs: BTreeMap<(Term, Index), Run>,
    count: u64,
}

impl Positions {
    pub(super) fn len(&self) -> usize {
        usize::try_from(self.count).unwrap_or(usize::MAX)
    }

    /// Adds a proposal, and returns any that had its position.
    pub(super) fn insert(&mut self, at: EntryId, id: ProposalId) -> Option<Run> {
        self.count += 1;
        if let Some(last) = self.runs.values_mut().next_back()
            && last.at.term == at.term
            && last.at.index.0.checked_add(last.count) == Some(at.index.0)
            && last.first.0.checked_add(last.count) == Some(id.0)
        {
            last.count += 1;
            return None;
        }
        let replaced = self.take(at.index..=at.index, |term| term == at.term).pop();
        self.runs.insert((at.term, at.index), Run { first: id, at, count: 1 });
        replaced
    }

    /// Removes the proposals at these indexes in the selected terms, and returns them by term and index.
    pub(super) fn take(
        &mut self,
        indexes: RangeInclusive<Index>,
        is_selected: impl Fn(Term) -> bool,
    ) -> Vec<Run> {
        let (mut taken, (first, last)) = (Vec::new(), indexes.into_inner());
        let mut next = self.runs.keys().next().copied();
        while let Some((term, _)) = next {
            if is_selected(term) {
                self.split_before(term, first);
                if last.0 < u64::MAX {
                    self.split_before(term, last.next());
                }
                let runs = self.runs.extract_if((term, first)..=(term, last), |_, _| true);
                taken.extend(runs.map(|(_, run)| run));
            }
            let mut later = self.runs.range((term, Index(u64::MAX))..).map(|(key, _)| *key);
            next = later.find(|(later, _)| *later > term);
        }
        self.count -= taken.iter().map(|run| run.count).sum::<u64>();
        taken
    }

    fn split_before(&mut self, term: Term, index: Index) {
        if let Some((_, run)) = self.runs.range_mut((term, Index(0))..(term, index)).next_back()
            && run.last().index >= index
        {
            let rest = run.skip(index.0 - run.at.index.0);
            run.count -= rest.count;
            self.runs.insert((term, index), rest);
        }
    }
}

#[cfg(test)]
mod tests {
    use election::Random;

    use super::*;

    #[test]
    fn runs_behave_like_a_map_of_single_proposals_also_at_the_largest_indexes() {
        for base in [0, u64::MAX - 39] {
            let (mut positions, mut model) = (Positions::default(), BTreeMap::new());
            let (mut random, mut ids) = (Random::new(base), (0..).map(ProposalId));
            for _ in 0..2_000 {
                let (term, first) = (Term(random.next() % 3), base + random.next() % 31);
                let last = first + random.next() % 10;
                if random.next().is_multiple_of(3) {
                    for (index, id) in (first..=last).map(Index).zip(&mut ids) {
                        let replaced = positions.insert(EntryId { term, index }, id);
                        assert_eq!(replaced.map(|run| run.first), model.insert((term, index), id));
                    }
                } else {
                    let indexes = Index(first)..=Index(last);
                    let taken = positions.take(indexes.clone(), |other| other != term);
                    let taken = taken.into_iter().flat_map(Run::singles);
                    let expected =
                        model.extract_if(.., |at, _| at.0 != term && indexes.contains(&at.1));
                    assert!(taken.map(|run| ((run.at.term, run.at.index), run.first)).eq(expected));
                }
                assert_eq!(positions.len(), model.len());
            }
        }
    }
}
