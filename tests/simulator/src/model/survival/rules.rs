//! The rules that can be dropped, and the search bounds.

use std::fmt;

use super::{
    super::{rules::check_capacity, state::Config},
    state::{ENTRIES_MAX, TERMS_MAX},
};

/// A variant with one rule dropped or one transition added. Each must lead to a violation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Naive {
    /// A leader that receives no messages becomes sole voter, in any mode.
    TrustsItsEars,
    /// Either node of a pair becomes sole voter without proof.
    EitherOfAPair,
    /// The leader of a pair becomes sole voter before the pair is committed.
    PairNotCommitted,
    /// The leader of a fenced pair removes its peer without proof, at an operator's request.
    FencedWithoutProof,
    /// Any node whose log contains the fenced configuration has the solo right.
    RightByHolding,
    /// The solo right survives a restart.
    RightOutlivesAStart,
    /// Messages and votes are still exchanged between the fence request and the change.
    WordMeanwhile,
    /// A node that only pauses is taken for dead.
    PausedForDead,
    /// A node keeps its solo right after giving consent.
    KeepsRightAfterWord,
    /// A node waives its right, but regains it under the same configuration.
    RegainsRightAfterWord,
    /// Consent survives a restart of the node that gave it.
    WordOutlivesAStart,
    /// Consent outlives the configuration in which it was given.
    WordOutlivesItsPair,
    /// From a majority straight to an armed pair.
    ArmsAMajority,
    /// From an armed pair straight to a majority.
    GrowsArmed,
    /// From a fenced pair straight to a majority.
    GrowsFenced,
    /// From a fenced pair to an armed one.
    ArmsFenced,
    /// An armed pair has the other one for its survivor.
    SwapsTheSurvivor,
    /// The other one of an armed pair goes on alone.
    OtherOfArmed,
    /// One voter makes the newcomer the survivor.
    ArmsTheNewcomer,
}

impl Naive {
    /// Every one of them.
    pub const ALL: [Self; 19] = [
        Self::TrustsItsEars,
        Self::EitherOfAPair,
        Self::PairNotCommitted,
        Self::FencedWithoutProof,
        Self::RightByHolding,
        Self::RightOutlivesAStart,
        Self::WordMeanwhile,
        Self::PausedForDead,
        Self::KeepsRightAfterWord,
        Self::RegainsRightAfterWord,
        Self::WordOutlivesAStart,
        Self::WordOutlivesItsPair,
        Self::ArmsAMajority,
        Self::GrowsArmed,
        Self::GrowsFenced,
        Self::ArmsFenced,
        Self::SwapsTheSurvivor,
        Self::OtherOfArmed,
        Self::ArmsTheNewcomer,
    ];

    /// Whether this variant makes a transition that the quorums forbid.
    pub(super) fn takes(self, old: Config, new: Config) -> bool {
        let [before, after] = [old, new].map(|config| config.voters().len());
        let [was_armed, is_armed] = [old, new].map(|config| config.survivor().is_some());
        let grows = before == 2 && after == 3;
        match self {
            Self::ArmsAMajority => before == 3 && is_armed,
            Self::GrowsArmed => was_armed && grows,
            Self::GrowsFenced => old.is_fenced() && grows,
            Self::ArmsFenced => old.is_fenced() && is_armed,
            Self::SwapsTheSurvivor => was_armed && is_armed,
            Self::OtherOfArmed => was_armed && after == 1,
            Self::ArmsTheNewcomer => before == 1 && is_armed,
            Self::FencedWithoutProof => old.is_fenced() && after == 1,
            Self::TrustsItsEars
            | Self::EitherOfAPair
            | Self::PairNotCommitted
            | Self::RightByHolding
            | Self::RightOutlivesAStart
            | Self::WordMeanwhile
            | Self::PausedForDead
            | Self::KeepsRightAfterWord
            | Self::RegainsRightAfterWord
            | Self::WordOutlivesAStart
            | Self::WordOutlivesItsPair => false,
        }
    }

    /// Bounds within which the violation lies.
    #[must_use]
    pub const fn bounds(self) -> Bounds {
        match self {
            Self::TrustsItsEars
            | Self::EitherOfAPair
            | Self::PairNotCommitted
            | Self::ArmsAMajority => Bounds::of(3, 2, 3),
            Self::GrowsArmed | Self::GrowsFenced => Bounds { voters: 2, ..Bounds::of(3, 2, 4) },
            Self::ArmsTheNewcomer => Bounds { voters: 1, ..Bounds::of(2, 2, 4) },
            Self::ArmsFenced
            | Self::SwapsTheSurvivor
            | Self::OtherOfArmed
            | Self::FencedWithoutProof
            | Self::RightByHolding
            | Self::RightOutlivesAStart
            | Self::WordMeanwhile
            | Self::PausedForDead
            | Self::KeepsRightAfterWord
            | Self::WordOutlivesAStart => Bounds::of(2, 2, 4),
            Self::RegainsRightAfterWord => Bounds::of(2, 3, 4),
            Self::WordOutlivesItsPair => Bounds::of(2, 2, 5),
        }
    }
}

/// Search bounds.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Nodes, voters or not.
    pub nodes: usize,
    /// Number of initial voters.
    pub voters: usize,
    /// Elections.
    pub terms: u8,
    /// Entries in a log: configurations and what each leader begins with.
    pub entries: u8,
    /// An election is one step; otherwise votes come one by one.
    pub at_once: bool,
    /// Also entries of clients, leaders without a vote, and configurations that leave the quorums as they are.
    pub more: bool,
}

impl Bounds {
    /// So many nodes, terms and entries.
    #[must_use]
    pub const fn of(nodes: usize, terms: u8, entries: u8) -> Self {
        Self { nodes, voters: nodes, terms, entries, at_once: false, more: false }
    }

    /// Checks that the bounds fit the model's fixed-size state.
    ///
    /// # Errors
    /// A message that lists the limits.
    pub fn check(&self) -> Result<(), String> {
        let (terms, entries) = ((self.terms, TERMS_MAX), (self.entries, ENTRIES_MAX));
        check_capacity((self.nodes, self.voters), terms, entries)
    }

    /// The genesis.
    pub(super) fn genesis(&self) -> Config {
        Config::genesis(self.nodes, self.voters)
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { nodes, voters, terms, entries, at_once, more } = self;
        write!(f, "{nodes} nodes, {voters} voters down to one and back, ")?;
        write!(f, "{terms} terms, {entries} entries, ")?;
        f.write_str(if *at_once { "elections at once" } else { "single votes" })?;
        f.write_str(if *more { ", and more" } else { "" })
    }
}
