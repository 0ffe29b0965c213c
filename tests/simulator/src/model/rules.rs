//! The rules that can be dropped, and the search bounds.

use std::fmt;

use super::state::{Config, ENTRIES_MAX, NODES_MAX, TERMS_MAX};

/// A variant with one rule dropped. Each must lead to a violation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Naive {
    /// Trap 1: a crash forgets the vote.
    VoteForgotten,
    /// Trap 5: a crash takes an entry that was acknowledged.
    AcknowledgedEarly,
    /// Trap 13: a vote for a log that ends before the voter's corrupted entries.
    VoteOverTheLost,
    /// Trap 13: a candidate that cannot read all of its log.
    StandsOverTheLost,
    /// Trap 18: an empty disk reuses the id of a lost one.
    SameNumber,
    /// Trap 19: a candidate uses the genesis membership.
    MembersOfTheGenesis,
    /// Trap 20: a change before the one before it is committed.
    TwoChanges,
    /// Trap 20: a change before an entry of the own term is committed (Ongaro, 2015).
    NoOwnEntry,
    /// Trap 21: a change to quorums that do not intersect the old ones.
    QuorumsApart,
    /// Trap 22: a configuration stays active after its entry is truncated.
    ConfigStays,
    /// Trap 25: the copy of a learner counts.
    LearnerCounts,
    /// Trap 31: an append of an older term is taken in.
    OldAppend,
    /// Trap 33: entries of older terms commit by counting.
    CommitByCounting,
    /// Trap 36: every append truncates the entries after it.
    TruncatesAlways,
    /// Raft 5.4.1: a vote for any log.
    VoteForAnyLog,
}

impl Naive {
    /// Every one of them.
    pub const ALL: [Self; 15] = [
        Self::VoteForgotten,
        Self::AcknowledgedEarly,
        Self::VoteOverTheLost,
        Self::StandsOverTheLost,
        Self::SameNumber,
        Self::MembersOfTheGenesis,
        Self::TwoChanges,
        Self::NoOwnEntry,
        Self::QuorumsApart,
        Self::ConfigStays,
        Self::LearnerCounts,
        Self::OldAppend,
        Self::CommitByCounting,
        Self::TruncatesAlways,
        Self::VoteForAnyLog,
    ];
}

impl Naive {
    /// Bounds within which the violation lies.
    #[must_use]
    pub const fn bounds(self) -> Bounds {
        match self {
            Self::VoteForgotten | Self::SameNumber => Bounds { faults: 1, ..Bounds::of(3, 2, 1) },
            Self::AcknowledgedEarly | Self::VoteOverTheLost | Self::StandsOverTheLost => {
                Bounds { faults: 1, ..Bounds::of(3, 2, 2) }
            }
            Self::OldAppend | Self::TruncatesAlways | Self::VoteForAnyLog => Bounds::of(3, 2, 2),
            Self::CommitByCounting => Bounds::of(3, 4, 1),
            Self::MembersOfTheGenesis | Self::TwoChanges => {
                Bounds { changes: 2, ..Bounds::of(3, 2, 3) }
            }
            Self::NoOwnEntry => Bounds { changes: 1, ..Bounds::of(4, 3, 1) },
            Self::QuorumsApart => Bounds { changes: 1, armed: true, ..Bounds::of(3, 2, 2) },
            Self::ConfigStays => Bounds { voters: 2, changes: 1, ..Bounds::of(3, 3, 3) },
            Self::LearnerCounts => Bounds { voters: 3, ..Bounds::of(4, 2, 1) },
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
    /// Entries in a log.
    pub entries: u8,
    /// Configurations in a log.
    pub changes: usize,
    /// Corrupted entries, or crashes and wipes in a naive variant.
    pub faults: u8,
    /// Whether to include armed pairs, whose survivor may continue as sole voter.
    pub armed: bool,
}

impl Bounds {
    /// Returns bounds without membership changes or faults.
    #[must_use]
    pub const fn of(nodes: usize, terms: u8, entries: u8) -> Self {
        Self { nodes, voters: nodes, terms, entries, changes: 0, faults: 0, armed: false }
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

/// Checks that bounds fit a model. Terms and entries are each passed with their maximum.
pub(super) fn check_capacity(
    (nodes, voters): (usize, usize),
    (terms, terms_max): (u8, usize),
    (entries, entries_max): (u8, usize),
) -> Result<(), String> {
    let fits = usize::from(terms) <= terms_max && usize::from(entries) <= entries_max;
    if fits && nodes <= NODES_MAX && (1..=nodes).contains(&voters) {
        return Ok(());
    }
    let most = format!("{NODES_MAX} nodes, {terms_max} terms and {entries_max} entries");
    Err(format!("at most {most}, and one voter at least"))
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { nodes, voters, terms, entries, changes, faults, armed } = self;
        write!(f, "{nodes} nodes, {voters} voters, {terms} terms, {entries} entries, ")?;
        write!(f, "{changes} changes, {faults} faults")?;
        f.write_str(if *armed { ", armed pairs" } else { "" })
    }
}
