//! Detects divergence between this node's state and the voters'.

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

impl HashComparison {
    /// Ranks results, so that the worst of several can be selected.
    pub const fn severity(&self) -> u8 {
        match self {
            Self::Agrees => 0,
            Self::Split { .. } => 1,
            Self::Diverged { .. } => 2,
        }
    }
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
