//! How the cluster stands: on how many disks a write is, which losses are survived now, and who must be
//! started when nothing is served.
//!
//! What always holds: a loss that is called survived is survived. A loss is a process that ends; while one of
//! the last two is paused or cut off, nothing is served.

use std::collections::BTreeMap;

use replication::{ClusterConfig, Mode};
use serde::{Deserialize, Serialize};

use super::{failover::FailedFence, words};

/// A voter that is silent for so long may be off: it is normally heard every 50 ms.
pub(super) const SILENT_MS: u64 = 200;
/// A voter that is silent for so long does not come back in a moment.
pub(super) const GONE_MS: u64 = 1_000;
/// From leaving out a silent voter to being ready for the next loss.
const MOMENT_MS: u64 = 300;
/// If a silent voter is still not left out this long after its time, something else is in the way.
const OVERDUE_MS: u64 = 2_000;

/// The voters and their rules: what a node tells of the configuration that is in force with it.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(super) struct Voting {
    /// Term and index of the configuration's entry: the later term, then the later index, is the newer one.
    pub(super) at: (u64, u64),
    mode: VotingMode,
    pub(super) voters: Vec<u64>,
    auto_shrink: bool,
    pub(super) dead_after_ms: u64,
    solo_after_ms: u64,
    /// The copies that the operator wants: a node that is alone takes no writes where this is 2.
    min_copies: u8,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
enum VotingMode {
    Majority,
    Pair,
    Armed { survivor: u64 },
    Fenced,
    Solo,
}

/// What is known of the voters now.
#[derive(Clone, Debug)]
pub(super) struct Scene {
    pub(super) voting: Voting,
    /// The leader, if it is heard.
    pub(super) leader: Option<u64>,
    /// The leader's configuration is committed, and it could make the next one.
    pub(super) is_settled: bool,
    /// For how long voters have been silent; one that is not listed answers.
    pub(super) silent_ms: BTreeMap<u64, u64>,
    /// The voters that may go on alone, with proof that the other one of a fenced pair is off.
    pub(super) alone: Vec<u64>,
    /// The voters that make nothing durable because their disks are full.
    pub(super) full: Vec<u64>,
    /// The voters that could not go on alone: they lack a part of their logs, or are to stop.
    pub(super) unfit: Vec<u64>,
    /// The voters that cannot read all of their logs.
    pub(super) lacking: Vec<u64>,
    /// Pairs of nodes of which the first hears nothing from the second.
    pub(super) apart: Vec<(u64, u64)>,
    /// Members that are not reached, voters or not.
    pub(super) down: Vec<u64>,
    /// This node is in the cluster, or hears from it: otherwise the others may serve without its knowing.
    pub(super) is_told: bool,
    /// The voters that run with another disk than the one that votes. They count as silent.
    pub(super) lost_disks: Vec<u64>,
    /// The reachable node with the most data.
    pub(super) best_copy: Option<u64>,
    /// Fence commands whose last run failed.
    pub(super) failed_fences: Vec<FailedFence>,
}

/// The cluster now.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Standing {
    pub(crate) voters: Vec<u64>,
    pub(crate) serves: bool,
    /// On how many disks an acknowledged write is, at least.
    pub(crate) copies: usize,
    /// The maximal sets of voters whose loss at once is survived.
    pub(crate) survives: Vec<Vec<u64>>,
    /// In how many seconds the next loss is survived, while none is now.
    pub(crate) ready_in_s: Option<u64>,
    /// The smallest sets of nodes that bring chat back when they are started.
    pub(crate) needs: Vec<Vec<u64>>,
    /// No leader can be elected without a disk that is lost.
    pub(crate) needs_recovery: bool,
    /// The whole standing in words.
    pub(crate) summary: String,
}

impl Voting {
    pub(super) fn new(config: &ClusterConfig, at: (u64, u64)) -> Self {
        let settings = config.settings;
        Self {
            at,
            mode: match config.mode {
                Mode::Majority => VotingMode::Majority,
                Mode::Pair => VotingMode::Pair,
                Mode::Armed { survivor } => VotingMode::Armed { survivor: survivor.0 },
                Mode::Fenced => VotingMode::Fenced,
                Mode::Solo => VotingMode::Solo,
            },
            voters: config.voters.iter().map(|member| member.node.0).collect(),
            auto_shrink: settings.auto_shrink,
            dead_after_ms: settings.dead_after.0 / 1_000,
            solo_after_ms: settings.solo_after.0 / 1_000,
            min_copies: settings.min_copies,
        }
    }

    pub(super) const fn mode_name(&self) -> &'static str {
        match self.mode {
            VotingMode::Majority => "majority",
            VotingMode::Pair => "pair",
            VotingMode::Armed { .. } => "armed",
            VotingMode::Fenced => "fenced",
            VotingMode::Solo => "solo",
        }
    }

    /// How many voters hold what is committed, at least.
    fn copies(&self) -> usize {
        match self.mode {
            VotingMode::Majority => self.voters.len() / 2 + 1,
            VotingMode::Pair | VotingMode::Armed { .. } | VotingMode::Fenced => 2,
            VotingMode::Solo => 1,
        }
    }
}

impl Scene {
    pub(super) fn standing(&self) -> Standing {
        let mut standing = Standing {
            voters: self.voting.voters.clone(),
            serves: self.serves(),
            copies: self.voting.copies(),
            survives: self.survived(),
            ready_in_s: None,
            needs: self.needs(),
            needs_recovery: false,
            summary: String::new(),
        };
        // Starting a node does not bring its lost disk back.
        let is_intact = |set: &Vec<u64>| !set.iter().any(|node| self.lost_disks.contains(node));
        if standing.needs.iter().any(is_intact) {
            standing.needs.retain(is_intact);
        } else {
            standing.needs_recovery =
                !standing.needs.is_empty() && self.fences_lost_disk().is_none();
        }
        standing.ready_in_s = self.ready_in_s(&standing);
        standing.summary = words::summary(&standing, self);
        standing
    }

    fn silence(&self, node: u64) -> u64 {
        self.silent_ms.get(&node).copied().unwrap_or(0)
    }

    /// Voters that have been silent for less than this.
    pub(super) fn heard_within(&self, ms: u64) -> Vec<u64> {
        self.voting.voters.iter().copied().filter(|node| self.silence(*node) < ms).collect()
    }

    /// The other one of two voters.
    fn other(&self, node: u64) -> Option<u64> {
        self.voting.voters.iter().copied().find(|voter| *voter != node)
    }

    fn holds(&self, nodes: &[u64]) -> usize {
        nodes.iter().filter(|node| !self.full.contains(node)).count()
    }

    /// With how many of these can one of them write? The leader hears all who are there; whoever has yet to answer
    /// it may speak and hear nobody.
    fn reach(&self, one: u64, of: &[u64]) -> usize {
        let is_apart = |other: &u64| {
            let pair = [one, *other];
            let has = |from: u64, to: u64| self.apart.contains(&(from, to));
            let is_unproven = |node: &u64| self.leader.is_some_and(|leader| has(leader, *node));
            let is_parted =
                !pair.map(Some).contains(&self.leader) && (has(one, *other) || has(*other, one));
            one != *other && (is_parted || pair.iter().any(is_unproven))
        };
        let reached: Vec<u64> = of.iter().copied().filter(|other| !is_apart(other)).collect();
        self.holds(&reached)
    }

    /// Does a node lead that enough voters answer?
    fn serves(&self) -> bool {
        self.leader.is_some() && self.heard_within(SILENT_MS).len() >= self.voting.copies()
    }

    fn survived(&self) -> Vec<Vec<u64>> {
        let Some(leader) = self.leader else { return Vec::new() };
        let here = self.heard_within(SILENT_MS);
        if self.voting.mode == VotingMode::Majority {
            let quorum = self.voting.copies();
            return largest(&here, |left| left.iter().any(|one| self.reach(*one, left) >= quorum));
        }
        if here.len() < 2 || self.voting.min_copies > 1 {
            return Vec::new();
        }
        let goes_on = |node: &u64| {
            let may = match self.voting.mode {
                // In a pair, only the leader can go on alone: the other voter would need both votes.
                VotingMode::Pair => self.voting.auto_shrink && self.is_settled && *node == leader,
                VotingMode::Armed { survivor } => self.is_settled && *node == survivor,
                VotingMode::Fenced => self.alone.contains(node) && !self.cannot_fence(*node),
                VotingMode::Majority | VotingMode::Solo => false,
            };
            may && !self.full.contains(node) && !self.unfit.contains(node)
        };
        let lost = here.iter().filter(|node| self.other(**node).is_some_and(|it| goes_on(&it)));
        lost.map(|node| vec![*node]).collect()
    }

    /// The voter of a fenced pair that can continue alone once its peer, whose disk is lost, is off; and that peer.
    pub(super) fn fences_lost_disk(&self) -> Option<(u64, u64)> {
        let [lost] = *self.lost_disks else { return None };
        let voter = self.other(lost).filter(|_| self.voting.mode == VotingMode::Fenced)?;
        let is_able =
            self.alone.contains(&voter) && !self.cannot_fence(voter) && !self.down.contains(&voter);
        is_able.then_some((voter, lost))
    }

    /// Whether this voter of a pair depends on a fence command that failed against the other one.
    fn cannot_fence(&self, voter: u64) -> bool {
        let mut failures = self.failed_fences.iter().filter(|failed| !failed.has_lock);
        failures.any(|failed| failed.by == voter && Some(failed.node) == self.other(voter))
    }

    /// In how many seconds the next loss is survived: silent voters are left out one by one, if enough others are
    /// there.
    fn ready_in_s(&self, standing: &Standing) -> Option<u64> {
        let is_bare = standing.serves && standing.survives.is_empty();
        let is_smallest = self.voting.min_copies > 1 && self.voting.voters.len() <= 3;
        let shrinks =
            self.voting.auto_shrink && self.voting.mode == VotingMode::Majority && !is_smallest;
        let silent = self.voting.voters.iter().map(|node| self.silence(*node));
        let last = silent.filter(|ms| *ms >= SILENT_MS).min()?;
        let due = self.voting.dead_after_ms;
        let is_due = is_bare && shrinks && last < due + OVERDUE_MS;
        is_due.then(|| (due + MOMENT_MS).saturating_sub(last).div_ceil(1_000).max(1))
    }

    /// The nodes that must be started; none while those that are there can go on by themselves.
    fn needs(&self) -> Vec<Vec<u64>> {
        let here = self.heard_within(GONE_MS);
        let gone = self.voting.voters.iter().copied().filter(|node| !here.contains(node));
        let gone: Vec<u64> = gone.collect();
        if gone.is_empty() || !self.is_told {
            return Vec::new();
        }
        if self.go_on(&here) {
            // After this time, a voter that may go on alone and has not done so has no proof, or cannot.
            let late = GONE_MS + self.voting.solo_after_ms;
            let is_stuck = self.voting.mode != VotingMode::Majority
                && gone.iter().all(|node| self.silence(*node) >= late);
            return if is_stuck { vec![gone] } else { Vec::new() };
        }
        smallest(&gone, |back| {
            let both: Vec<u64> = here.iter().chain(back).copied().collect();
            match self.voting.mode {
                VotingMode::Majority => both.len() >= self.voting.copies(),
                VotingMode::Armed { survivor } => both.contains(&survivor),
                VotingMode::Pair | VotingMode::Fenced | VotingMode::Solo => {
                    both.len() == self.voting.voters.len()
                }
            }
        })
    }

    /// Can these serve without anybody's help, in a moment?
    fn go_on(&self, here: &[u64]) -> bool {
        let is_every = here.len() == self.voting.voters.len();
        match self.voting.mode {
            VotingMode::Majority => here.len() >= self.voting.copies(),
            VotingMode::Armed { survivor } => here.contains(&survivor),
            VotingMode::Fenced => is_every || here.iter().any(|node| self.alone.contains(node)),
            VotingMode::Pair => {
                let leads = self.leader.is_some_and(|leader| here.contains(&leader));
                is_every || self.voting.auto_shrink && self.is_settled && leads
            }
            VotingMode::Solo => is_every,
        }
    }

    /// Is one node left where the operator wants more copies? It answers reads, and takes no writes.
    pub(super) fn refuses(&self) -> bool {
        self.voting.mode == VotingMode::Solo && self.voting.min_copies > 1
    }

    /// The only voter, when it does not lead because it cannot read all of its log.
    pub(super) fn waits_for_mending(&self) -> Option<u64> {
        let [only] = *self.voting.voters else { return None };
        (self.leader.is_none() && self.lacking.contains(&only)).then_some(only)
    }

    /// Is a voter waited for that may run, and is only not heard? If it were known to be off, the other one of two
    /// would have gone on alone.
    pub(super) fn waits(&self) -> bool {
        let here = self.heard_within(GONE_MS);
        self.voting.mode != VotingMode::Majority && (self.leader.is_some() || self.go_on(&here))
    }
}

/// Every subset of these, and what it leaves.
fn subsets(nodes: &[u64]) -> Vec<(Vec<u64>, Vec<u64>)> {
    let chosen = |bits: u32| {
        let parts = nodes.iter().enumerate().partition::<Vec<_>, _>(|(i, _)| bits >> i & 1 == 1);
        let ids = |part: Vec<(usize, &u64)>| part.into_iter().map(|(_, id)| *id).collect();
        (ids(parts.0), ids(parts.1))
    };
    (0..1_u32 << nodes.len().min(16)).map(chosen).collect()
}

/// The sets, none of them empty, that may go while the rest is enough, without those that are part of others.
fn largest(nodes: &[u64], is_enough: impl Fn(&[u64]) -> bool) -> Vec<Vec<u64>> {
    let subsets = subsets(nodes).into_iter();
    let sets: Vec<Vec<u64>> =
        subsets.filter(|(_, left)| is_enough(left)).map(|(lost, _)| lost).collect();
    let is_largest = |set: &&Vec<u64>| {
        !set.is_empty() && !sets.iter().any(|more| more.len() > set.len() && holds(more, set))
    };
    sets.iter().filter(is_largest).cloned().collect()
}

/// The sets that are enough, without those that have more than they need.
fn smallest(nodes: &[u64], is_enough: impl Fn(&[u64]) -> bool) -> Vec<Vec<u64>> {
    let subsets = subsets(nodes).into_iter();
    let sets: Vec<Vec<u64>> = subsets.map(|(set, _)| set).filter(|set| is_enough(set)).collect();
    let is_smallest =
        |set: &&Vec<u64>| !sets.iter().any(|less| less.len() < set.len() && holds(set, less));
    sets.iter().filter(is_smallest).cloned().collect()
}

fn holds(set: &[u64], part: &[u64]) -> bool {
    part.iter().all(|node| set.contains(node))
}

#[cfg(test)]
mod tests;
