//! Cluster health: the number of copies of a write, the failures that are currently tolerated, and the nodes to
//! start when the cluster is down.
//!
//! Invariant: fault tolerance is never overstated. A failure here means that the process exits.
//! While one of the last two voters is paused or partitioned, the cluster is unavailable.

use std::collections::BTreeMap;

use replication::{ClusterConfig, Mode};
use serde::{Deserialize, Serialize};

use super::{failover::FailedFence, links::Cause, problems::NodeProblem};

/// Silence after which a voter may be down. It normally responds every 50 ms.
pub const SILENT_MS: u64 = 200;
/// Silence after which a voter is not expected back soon.
pub const DOWN_MS: u64 = 1_000;
/// Time from removing an unresponsive voter until the next failure is tolerated.
const REMOVAL_MS: u64 = 300;
/// If removing an unresponsive voter is overdue by this much, something else is blocking it.
const OVERDUE_MS: u64 = 2_000;

/// The voters and quorum rules of a node's current configuration, as it reports them.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Voting {
    /// Term and index of the configuration entry. Configurations are ordered by this pair.
    pub at: (u64, u64),
    pub mode: VotingMode,
    pub voters: Vec<u64>,
    pub auto_shrink: bool,
    pub dead_after_ms: u64,
    pub solo_after_ms: u64,
    /// The configured minimum number of copies. If it is 2, a sole voter rejects writes.
    pub min_copies: u8,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub enum VotingMode {
    Majority,
    Pair,
    Armed { survivor: u64 },
    Fenced,
    Solo,
}

/// The members that have yet to confirm a node's disk after a reboot, and the number of them that it needs.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct PeerWait {
    pub nodes: Vec<u64>,
    pub count: usize,
}

/// This node's current view of the voters.
#[derive(Clone, Debug)]
pub struct VoterView {
    pub voting: Voting,
    /// The leader, if it is reachable.
    pub leader: Option<u64>,
    /// The leader's configuration is committed, so it can propose another.
    pub is_settled: bool,
    /// The voters before that configuration, while it is not committed. Nodes that lack it still use their quorum.
    pub previous_voters: Option<Vec<u64>>,
    /// The quorum may be changing in a way that the leader's report does not describe.
    pub has_unknown_change: bool,
    /// Duration of each voter's silence. Unlisted voters are responsive.
    pub silent_ms: BTreeMap<u64, u64>,
    /// The voters of a fenced pair that may continue as sole voter with proof that the other is down.
    pub may_go_solo: Vec<u64>,
    /// The voters that make nothing durable because their disks are full.
    pub full: Vec<u64>,
    /// The voters that cannot become sole voter, because their log is corrupt, they are draining, or they are about to
    /// change the configuration.
    pub cannot_go_solo: Vec<u64>,
    /// The voters that cannot read all of their logs.
    pub corrupt: Vec<u64>,
    /// Pairs of nodes in which the first receives nothing from the second.
    pub unreachable: Vec<(u64, u64)>,
    /// Unreachable members, including non-voters.
    pub down: Vec<u64>,
    /// Whether this node is a member or in contact with the cluster. Otherwise the others may be serving without
    /// its knowledge.
    pub is_informed: bool,
    /// The voters that run on a different store than the configuration names. They count as unresponsive.
    pub lost_disks: Vec<u64>,
    /// The reachable node with the most data.
    pub best_copy: Option<u64>,
    /// The nodes that take no part in elections until their peers have confirmed their disks.
    pub waits: BTreeMap<u64, PeerWait>,
    /// Fence commands whose last run failed.
    pub failed_fences: Vec<FailedFence>,
    pub problems: Vec<NodeProblem>,
}

/// The cluster's current availability and fault tolerance.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ClusterHealth {
    pub voters: Vec<u64>,
    pub serves: bool,
    /// The minimum number of disks that hold an acknowledged write.
    pub copies: usize,
    /// The maximal sets of voters whose simultaneous failure is tolerated.
    pub survives: Vec<Vec<u64>>,
    /// Seconds until another failure is tolerated, if none is now.
    pub ready_in_s: Option<u64>,
    /// The minimal sets of nodes that restore service when started.
    pub needs: Vec<Vec<u64>>,
    /// No leader can be elected without a disk that is lost.
    pub needs_recovery: bool,
    /// The voters whose wait for their peers keeps the cluster down.
    pub waiting: Vec<u64>,
}

impl ClusterHealth {
    /// Says in general words how to restore a cluster that is down.
    #[must_use]
    pub fn describe_outage(&self) -> String {
        if self.needs_recovery {
            return "the cluster is down: no leader can be elected without a disk that is lost"
                .to_owned();
        }
        let set = |nodes: &Vec<u64>| {
            Vec::from_iter(nodes.iter().map(|node| format!("node {node}"))).join(" and ")
        };
        let start = Vec::from_iter(self.needs.iter().map(set)).join(", or ");
        if self.waiting.is_empty() {
            return format!("the cluster is down: start {start}");
        }
        let waiting = set(&self.waiting);
        format!(
            "the cluster is down: after a reboot, the others must confirm that the disk of {waiting} is no older copy. \
             Start {start}. If they are lost, or no disk was restored, call `continue_alone` on {waiting}"
        )
    }
}

impl Voting {
    pub fn new(config: &ClusterConfig, at: (u64, u64)) -> Self {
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

    pub const fn mode_name(&self) -> &'static str {
        match self.mode {
            VotingMode::Majority => "majority",
            VotingMode::Pair => "pair",
            VotingMode::Armed { .. } => "armed",
            VotingMode::Fenced => "fenced",
            VotingMode::Solo => "solo",
        }
    }

    /// Returns the minimum number of voters that hold a committed entry.
    fn copies(&self) -> usize {
        match self.mode {
            VotingMode::Majority => self.voters.len() / 2 + 1,
            VotingMode::Pair | VotingMode::Armed { .. } | VotingMode::Fenced => 2,
            VotingMode::Solo => 1,
        }
    }
}

impl VoterView {
    pub fn health(&self) -> ClusterHealth {
        let mut health = ClusterHealth {
            voters: self.voting.voters.clone(),
            serves: self.serves(),
            copies: self.voting.copies(),
            survives: self.tolerated_failures(),
            ready_in_s: None,
            needs: self.needs(),
            needs_recovery: false,
            waiting: self.waiting(),
        };
        // Starting a node does not bring its lost disk back.
        let is_intact = |set: &Vec<u64>| !set.iter().any(|node| self.lost_disks.contains(node));
        if health.needs.iter().any(is_intact) {
            health.needs.retain(is_intact);
        } else if health.waiting.is_empty() {
            health.needs_recovery = !health.needs.is_empty() && self.fences_lost_disk().is_none();
        }
        health.ready_in_s = self.ready_in_s(&health);

        health
    }

    /// Whether this node votes only in a configuration that is not committed yet.
    pub fn is_being_promoted(&self, node: u64) -> bool {
        self.voting.voters.contains(&node)
            && self.previous_voters.as_ref().is_some_and(|voters| !voters.contains(&node))
    }

    fn silence(&self, node: u64) -> u64 {
        self.silent_ms.get(&node).copied().unwrap_or(0)
    }

    /// Voters that have been silent for less than this.
    pub fn responsive_within(&self, ms: u64) -> Vec<u64> {
        self.voting.voters.iter().copied().filter(|node| self.silence(*node) < ms).collect()
    }

    /// Returns the other voter of a pair.
    fn other(&self, node: u64) -> Option<u64> {
        self.voting.voters.iter().copied().find(|voter| *voter != node)
    }

    /// Counts the nodes whose disks can store entries.
    fn count_writable(&self, nodes: &[u64]) -> usize {
        nodes.iter().filter(|node| self.is_writable(**node)).count()
    }

    fn is_writable(&self, node: u64) -> bool {
        let is_stalled =
            |problem: &NodeProblem| problem.node == node && problem.cause == Cause::Disk;
        // A node with a damaged log does not campaign, and may refuse its vote.
        !self.corrupt.contains(&node)
            && !self.waits.contains_key(&node)
            && !self.full.contains(&node)
            && !self.problems.iter().any(is_stalled)
    }

    /// The reason why this node cannot be reached, if it may be running.
    pub fn network_problem(&self, node: u64) -> Option<&NodeProblem> {
        let mut problems = self.problems.iter();
        problems.find(|it| it.node == node && !matches!(it.cause, Cause::Process | Cause::Disk))
    }

    /// Counts the nodes in `of` that `one` could replicate to. The leader is in contact with every running node. A
    /// node that has not responded to it yet may be able to send but not receive.
    fn count_reachable(&self, one: u64, of: &[u64]) -> usize {
        let is_unreachable = |other: &u64| {
            let pair = [one, *other];
            let has = |from: u64, to: u64| self.unreachable.contains(&(from, to));
            let is_unproven = |node: &u64| self.leader.is_some_and(|leader| has(leader, *node));
            let is_partitioned =
                !pair.map(Some).contains(&self.leader) && (has(one, *other) || has(*other, one));
            one != *other && (is_partitioned || pair.iter().any(is_unproven))
        };
        let reached: Vec<u64> = of.iter().copied().filter(|other| !is_unreachable(other)).collect();
        self.count_writable(&reached)
    }

    /// Whether there is a leader with a responsive quorum.
    fn serves(&self) -> bool {
        self.leader.is_some() && self.responsive_within(SILENT_MS).len() >= self.voting.copies()
    }

    fn tolerated_failures(&self) -> Vec<Vec<u64>> {
        let Some(leader) = self.leader.filter(|_| !self.has_unknown_change) else {
            return Vec::new();
        };
        let mut responsive = self.responsive_within(SILENT_MS);
        responsive.retain(|node| !self.is_being_promoted(*node));
        if self.voting.mode == VotingMode::Majority {
            let previous = self.previous_voters.as_ref().map_or(0, |voters| voters.len() / 2 + 1);
            let quorum = self.voting.copies().max(previous);
            return largest(&responsive, |remaining| {
                remaining.iter().any(|one| self.count_reachable(*one, remaining) >= quorum)
            });
        }
        if responsive.len() < 2 || self.voting.min_copies > 1 {
            return Vec::new();
        }
        let can_go_solo = |node: &u64| {
            let may = match self.voting.mode {
                // In a pair, only the leader can become sole voter: the other node would need both votes.
                VotingMode::Pair => self.voting.auto_shrink && self.is_settled && *node == leader,
                VotingMode::Armed { survivor } => self.is_settled && *node == survivor,
                VotingMode::Fenced => self.may_go_solo.contains(node) && !self.cannot_fence(*node),
                VotingMode::Majority | VotingMode::Solo => false,
            };
            may && self.is_writable(*node) && !self.cannot_go_solo.contains(node)
        };
        let lost =
            responsive.iter().filter(|node| self.other(**node).is_some_and(|it| can_go_solo(&it)));
        lost.map(|node| vec![*node]).collect()
    }

    /// Returns `(voter, peer)` if the peer in a fenced pair has lost its disk, and the voter can continue alone once
    /// the peer is down.
    pub fn fences_lost_disk(&self) -> Option<(u64, u64)> {
        let [lost] = *self.lost_disks else { return None };
        let voter = self.other(lost).filter(|_| self.voting.mode == VotingMode::Fenced)?;
        let is_able = self.may_go_solo.contains(&voter)
            && !self.cannot_fence(voter)
            && !self.down.contains(&voter);
        is_able.then_some((voter, lost))
    }

    /// Whether this voter of a pair depends on a fence command that failed against the other one.
    fn cannot_fence(&self, voter: u64) -> bool {
        let mut failures = self.failed_fences.iter().filter(|failed| !failed.has_lock);
        failures.any(|failed| failed.by == voter && Some(failed.node) == self.other(voter))
    }

    /// Returns the seconds until another failure is tolerated. Unresponsive voters are removed one at a time, if
    /// enough others remain.
    fn ready_in_s(&self, health: &ClusterHealth) -> Option<u64> {
        let has_no_redundancy = health.serves && health.survives.is_empty();
        let is_smallest = self.voting.min_copies > 1 && self.voting.voters.len() <= 3;
        let shrinks =
            self.voting.auto_shrink && self.voting.mode == VotingMode::Majority && !is_smallest;
        let silent = self.voting.voters.iter().map(|node| self.silence(*node));
        let last = silent.filter(|ms| *ms >= SILENT_MS).min()?;
        let due = self.voting.dead_after_ms;
        let is_due = has_no_redundancy && shrinks && last < due + OVERDUE_MS;
        is_due.then(|| (due + REMOVAL_MS).saturating_sub(last).div_ceil(1_000).max(1))
    }

    /// Returns the voters that wait for their peers, if nothing else keeps the cluster from electing a leader.
    fn waiting(&self) -> Vec<u64> {
        if self.waits.is_empty() || self.leader.is_some() {
            return Vec::new();
        }
        let responsive = self.responsive_within(DOWN_MS);
        let (waiting, ready): (Vec<u64>, Vec<u64>) =
            responsive.iter().partition(|node| self.waits.contains_key(node));
        let is_cause = self.can_continue(&responsive) && !self.can_continue(&ready);
        if is_cause { waiting } else { Vec::new() }
    }

    /// Returns the sets of nodes to start. Empty if the running nodes can recover by themselves.
    pub fn needs(&self) -> Vec<Vec<u64>> {
        if let Some(wait) = self.waiting().first().and_then(|node| self.waits.get(node)) {
            return smallest(&wait.nodes, |started| started.len() >= wait.count);
        }
        let responsive = self.responsive_within(DOWN_MS);
        let down_voters =
            self.voting.voters.iter().copied().filter(|node| !responsive.contains(node));
        let down_voters: Vec<u64> = down_voters.collect();
        if down_voters.is_empty() || !self.is_informed {
            return Vec::new();
        }
        if self.can_continue(&responsive) {
            // One of the last two voters normally continues alone after `solo_after`. If it still has not, it is
            // stuck: for example, it cannot prove that its peer is down. The operator must then start that peer.
            let late = DOWN_MS + self.voting.solo_after_ms;
            let is_stuck = self.voting.mode != VotingMode::Majority
                && down_voters.iter().all(|node| self.silence(*node) >= late);
            return if is_stuck { vec![down_voters] } else { Vec::new() };
        }
        smallest(&down_voters, |restarted| {
            let both: Vec<u64> = responsive.iter().chain(restarted).copied().collect();
            match self.voting.mode {
                VotingMode::Majority => both.len() >= self.voting.copies(),
                VotingMode::Armed { survivor } => both.contains(&survivor),
                VotingMode::Pair | VotingMode::Fenced | VotingMode::Solo => {
                    both.len() == self.voting.voters.len()
                }
            }
        })
    }

    /// Whether these nodes can resume serving shortly without intervention.
    fn can_continue(&self, responsive: &[u64]) -> bool {
        let is_all = responsive.len() == self.voting.voters.len();
        match self.voting.mode {
            VotingMode::Majority => responsive.len() >= self.voting.copies(),
            VotingMode::Armed { survivor } => responsive.contains(&survivor),
            VotingMode::Fenced => {
                is_all || responsive.iter().any(|node| self.may_go_solo.contains(node))
            }
            VotingMode::Pair => {
                let leads = self.leader.is_some_and(|leader| responsive.contains(&leader));
                is_all || self.voting.auto_shrink && self.is_settled && leads
            }
            VotingMode::Solo => is_all,
        }
    }

    /// Whether a sole voter rejects writes because of `min_copies`. It still serves reads.
    pub fn rejects_writes(&self) -> bool {
        self.voting.mode == VotingMode::Solo && self.voting.min_copies > 1
    }

    /// Returns the sole voter if it cannot lead until its log is repaired.
    pub fn awaits_repair(&self) -> Option<u64> {
        let [only] = *self.voting.voters else { return None };
        (self.leader.is_none() && self.corrupt.contains(&only)).then_some(only)
    }

    /// Whether the cluster is waiting for a voter that may be running but unreachable. If it were known to be down,
    /// the other voter would have continued alone.
    pub fn awaits_voter(&self) -> bool {
        let responsive = self.responsive_within(DOWN_MS);
        self.voting.mode != VotingMode::Majority
            && (self.leader.is_some() || self.can_continue(&responsive))
    }
}

/// Returns every subset with its complement.
fn subsets(nodes: &[u64]) -> Vec<(Vec<u64>, Vec<u64>)> {
    let chosen = |bits: u32| {
        let parts = nodes.iter().enumerate().partition::<Vec<_>, _>(|(i, _)| bits >> i & 1 == 1);
        let ids = |part: Vec<(usize, &u64)>| part.into_iter().map(|(_, id)| *id).collect();
        (ids(parts.0), ids(parts.1))
    };
    (0..1_u32 << nodes.len().min(16)).map(chosen).collect()
}

/// Returns the maximal non-empty subsets whose complement satisfies `is_enough`.
fn largest(nodes: &[u64], is_enough: impl Fn(&[u64]) -> bool) -> Vec<Vec<u64>> {
    let subsets = subsets(nodes).into_iter();
    let sets: Vec<Vec<u64>> =
        subsets.filter(|(_, remaining)| is_enough(remaining)).map(|(lost, _)| lost).collect();
    let is_largest = |set: &&Vec<u64>| {
        !set.is_empty() && !sets.iter().any(|more| more.len() > set.len() && is_superset(more, set))
    };
    sets.iter().filter(is_largest).cloned().collect()
}

/// Returns the minimal subsets that satisfy `is_enough`.
fn smallest(nodes: &[u64], is_enough: impl Fn(&[u64]) -> bool) -> Vec<Vec<u64>> {
    let subsets = subsets(nodes).into_iter();
    let sets: Vec<Vec<u64>> = subsets.map(|(set, _)| set).filter(|set| is_enough(set)).collect();
    let is_smallest =
        |set: &&Vec<u64>| !sets.iter().any(|less| less.len() < set.len() && is_superset(set, less));
    sets.iter().filter(is_smallest).cloned().collect()
}

fn is_superset(set: &[u64], part: &[u64]) -> bool {
    part.iter().all(|node| set.contains(node))
}
