//! Liveness check at the end of a seed: one persistent fault in an otherwise healthy cluster.
//!
//! The earlier faults are transient and only delay progress. A persistent fault tests two more properties: a leader
//! that cannot make progress is replaced, and a leader that can make progress stays in office.

use election::{Micros, NodeId, Term};
use replication::{Change, DiskSpace};

use super::{
    event_loop::{Event, World},
    invariants::{Checked, Violation, violated},
    network::Pair,
    node::Node,
};

/// Duration of the fault in election timeouts, in addition to the disk stall limit.
const TIMEOUTS: u64 = 20;
/// Number of extra client operations during the fault, for faults that need traffic.
const OPERATIONS: u64 = 30;
/// Polling interval during a leadership transfer. It is shorter than a vote's round trip, so the fault starts
/// before the election ends.
const WATCH_US: u64 = 100;

/// The time for which a node remembers a peak of the round-trip time.
const PEAK_MEMORY_US: u64 = 10_000_000;

/// The persistent fault.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum PersistentFault {
    /// The leader and one follower are partitioned from each other only (trap 27).
    PartitionedFrom(NodeId),
    /// The leader can send but receives nothing (trap 28).
    ReceivesNothing,
    /// The leader is isolated from its peers but reachable by clients (trap 40).
    Isolated,
    /// This node's disk is stalled: the leader (trap 32), or either node of a fenced pair.
    Stalled(NodeId),
    /// The target of a leadership transfer can no longer send (trap 29).
    CannotSend(NodeId),
}

/// The progress of the liveness check.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum LivenessCheck {
    #[default]
    NotStarted,
    /// A leadership transfer is in progress; the fault starts when the target campaigns.
    Transferring {
        to: NodeId,
        leader: NodeId,
        term: Term,
        /// Deadline for the target to campaign.
        until: Micros,
    },
    InProgress {
        fault: PersistentFault,
        leader: NodeId,
        term: Term,
        /// The highest committed index when the fault began.
        newest: u64,
        /// Whether the leader found corruption in its log during the fault, which allows it to step down.
        may_step_down: bool,
    },
    Over,
}

impl World {
    /// Starts the liveness check once all nodes have converged. Returns false if it is over or not applicable.
    pub(super) fn begin_liveness_check(&mut self) -> Result<bool, Violation> {
        if self.liveness != LivenessCheck::NotStarted {
            return Ok(false);
        }
        self.liveness = LivenessCheck::Over;
        if !self.network.is_calm(self.queue.now()) {
            return Ok(false);
        }
        self.clear_repaired();
        let leader = self.stable_leader();
        // A leader that finds corruption in its log transfers leadership.
        let leader = leader.filter(|(_, leader)| !self.nodes[leader].may_need_repair());
        let Some((term, leader)) = leader else { return Ok(false) };
        let others: Vec<NodeId> = self.other_voters(leader);
        // The other voters can replace the leader only if they are connected to each other.
        if !self.network.are_connected(&others) {
            return Ok(false);
        }
        if let [other] = others[..] {
            return Ok(self.stall_one_of_pair([leader, other], term));
        }
        if others.is_empty() {
            return Ok(false);
        }
        let other = *self.rng.pick(&others);
        let fault = match self.rng.below(5) {
            0 => PersistentFault::PartitionedFrom(other),
            1 => PersistentFault::ReceivesNothing,
            2 => PersistentFault::Stalled(leader),
            3 => PersistentFault::Isolated,
            _ => {
                let until = self.queue.now().plus(Micros(self.fault_duration_us(leader)));
                self.liveness = LivenessCheck::Transferring { to: other, leader, term, until };
                self.request_change_at(leader, Change::Transfer(Some(other)))?;
                self.queue.after(WATCH_US, Event::CheckProgress);
                return Ok(true);
            }
        };
        self.start_persistent_fault(fault, leader, term);
        Ok(true)
    }

    /// Stalls the disk of one node of a pair, if either may become sole voter.
    fn stall_one_of_pair(&mut self, pair: [NodeId; 2], term: Term) -> bool {
        let is_whole = |node: &Node| {
            let process = node.process.as_ref();
            let has_solo_right =
                process.is_some_and(|it| it.runtime.replica().status().has_solo_right);
            has_solo_right && !node.may_need_repair()
        };
        let is_calm = self.queue.now() >= self.commands_until;
        if !is_calm || !pair.iter().all(|node| is_whole(&self.nodes[node])) {
            return false;
        }
        let stalled = *self.rng.pick(&pair);
        self.start_persistent_fault(PersistentFault::Stalled(stalled), pair[0], term);
        true
    }

    /// Blocks the transfer target's messages as soon as it campaigns.
    pub(super) fn watch_leader_transfer(&mut self) {
        let LivenessCheck::Transferring { to, leader, term, until } = self.liveness else { return };
        if self.nodes[&to].term() > Some(term) && self.leader() == Some(leader) {
            self.start_persistent_fault(PersistentFault::CannotSend(to), leader, term);
        } else if self.queue.now() >= until || self.leader() != Some(leader) {
            self.liveness = LivenessCheck::Over;
            self.queue.after(WATCH_US, Event::CheckProgress);
        } else {
            self.queue.after(WATCH_US, Event::CheckProgress);
        }
    }

    /// Injects the fault and schedules the check of its outcome.
    fn start_persistent_fault(&mut self, fault: PersistentFault, leader: NodeId, term: Term) {
        let newest = self.checkers.newest();
        let lasts_us = self.fault_duration_us(leader);
        // Keep connections open for the whole fault, so that nodes cannot rely on the transport to detect it.
        self.network.conditions.idle_us = lasts_us * 10;
        match fault {
            PersistentFault::PartitionedFrom(other) => {
                self.block_directions(vec![(leader, other), (other, leader)]);
            }
            PersistentFault::ReceivesNothing => {
                let everyone: Vec<NodeId> = self.nodes.keys().copied().collect();
                let others = everyone.into_iter().filter(|&node| node != leader);
                self.block_directions(others.map(|node| (node, leader)).collect());
            }
            PersistentFault::Isolated => {
                let everyone: Vec<NodeId> = self.nodes.keys().copied().collect();
                let others = everyone.into_iter().filter(|&node| node != leader);
                let both = |node| [(node, leader), (leader, node)];
                self.block_directions(others.flat_map(both).collect());
                self.add_operations();
            }
            PersistentFault::CannotSend(node) => {
                let others = self.nodes.keys().copied().filter(|&other| other != node);
                self.block_directions(others.map(|other| (node, other)).collect());
                self.add_operations();
            }
            PersistentFault::Stalled(stalled) => {
                for node in self.nodes.values_mut() {
                    node.slow_until = Micros(0);
                }
                self.mix.slow_sync_us = lasts_us;
                self.node_mut(stalled).slow_until = self.queue.now().plus(Micros(lasts_us));
                // A stall is only noticed while the disk has writes to sync.
                self.add_operations();
            }
        }
        self.trace_event("trouble", leader, term.0, lasts_us);
        self.liveness =
            LivenessCheck::InProgress { fault, leader, term, newest, may_step_down: false };
        self.queue.after(lasts_us, Event::CheckProgress);
    }

    /// Checks the outcome of the persistent fault.
    pub(super) fn end_liveness_check(&mut self) -> Checked {
        let LivenessCheck::InProgress { fault, leader, term, newest, may_step_down } =
            self.liveness
        else {
            return Ok(());
        };
        self.liveness = LivenessCheck::Over;
        let current_leader = self.leader();
        match fault {
            PersistentFault::PartitionedFrom(_) => {
                let newest_term = self.nodes.values().filter_map(Node::term).max();
                let stayed = newest_term == Some(term) && current_leader == Some(leader);
                if !stayed && !may_step_down {
                    return violated(format!(
                        "a working leader was replaced: {leader} of {term:?} is partitioned from only one \
                         node, but {current_leader:?} leads and the newest term is {newest_term:?}: {}",
                        self.describe()
                    ));
                }
                self.trace.count("a leader partitioned from a follower continued");
            }
            PersistentFault::CannotSend(node) => {
                // Its messages are lost, but the leader must still learn of the newer term.
                let others = self.nodes.keys().copied().filter(|&other| other != node);
                let links: Vec<Pair> = others.map(|other| Pair::new(node, other)).collect();
                for link in links {
                    self.network.break_connection(link, &mut self.queue);
                }
                self.trace.count("an isolated candidate reconnected");
            }
            PersistentFault::ReceivesNothing
            | PersistentFault::Isolated
            | PersistentFault::Stalled(_) => {
                let faulty_node =
                    if let PersistentFault::Stalled(stalled) = fault { stalled } else { leader };
                if current_leader.is_none_or(|now| now == faulty_node)
                    || self.checkers.newest() <= newest
                {
                    return violated(format!(
                        "a failed leader was not replaced: {leader} of {term:?} has the fault {fault:?}, \
                         {current_leader:?} leads, and the commit index went from {newest} to {}: {}",
                        self.checkers.newest(),
                        self.describe()
                    ));
                }
                self.trace.count(match fault {
                    PersistentFault::Stalled(_)
                        if self.checkers.newest_config().voters.len() == 1 =>
                    {
                        "one of a pair removed a peer with a stalled disk"
                    }
                    PersistentFault::Stalled(_) => "a leader with a stalled disk was replaced",
                    PersistentFault::Isolated => "an isolated leader was replaced",
                    PersistentFault::PartitionedFrom(_)
                    | PersistentFault::ReceivesNothing
                    | PersistentFault::CannotSend(_) => {
                        "a leader that received nothing was replaced"
                    }
                });
            }
        }
        let active: Vec<u64> = self.partitions.keys().copied().collect();
        for partition in active {
            self.end_partition(partition);
        }
        Ok(())
    }

    /// Returns the leader, if all voters of the newest configuration follow it and none is draining.
    pub(super) fn stable_leader(&self) -> Option<(Term, NodeId)> {
        let leader = self.leader()?;
        let term = self.nodes[&leader].leads()?;
        let config = self.checkers.newest_config();
        let follows = |member: &replication::Member| {
            let process = self.nodes.get(&member.node).and_then(|node| node.process.as_ref());
            process.is_some_and(|process| {
                let status = process.runtime.replica().status();
                status.leader == Some(leader)
                    && status.term == term
                    && status.bound
                    // An fsync from the storm may still hang, which would be a second fault.
                    && status.durable >= status.commit
                    && !status.draining
                    && process.runtime.node.status().disk_space == DiskSpace::Enough
                    && status.faulty.is_empty()
                    && status.config == *config
            })
        };
        (config.learners.is_empty() && config.voters.iter().all(follows)).then_some((term, leader))
    }

    /// Makes the clients start more operations during the fault.
    fn add_operations(&mut self) {
        self.workload.finish(self.workload.begun() + OPERATIONS);
        self.workload.begin(&mut self.queue);
    }

    fn other_voters(&self, leader: NodeId) -> Vec<NodeId> {
        let voters = self.checkers.newest_config().voters.iter().map(|member| member.node);
        voters.filter(|&node| node != leader).collect()
    }

    fn fault_duration_us(&self, leader: NodeId) -> u64 {
        let timing = self.nodes[&leader].timing();
        let config = self.checkers.newest_config();
        let solo_us = if config.voters.len() == 2 { config.settings.solo_after.0 * 2 } else { 0 };
        timing.election_timeout.0 * TIMEOUTS
            + timing.quorum_timeout.0
            + timing.disk_stall.0 * 2
            + solo_us
            + self.slow_measurements_us()
    }

    /// The time by which the latency of the storm still lengthens [`TIMEOUTS`] timeouts, until it is forgotten.
    pub(super) fn slow_measurements_us(&self) -> u64 {
        let raised_us = |node: &Node| {
            let in_force = node.process.as_ref()?.runtime.replica().status().election_timeout;
            in_force.0.checked_sub(node.timing().election_timeout.0)
        };
        let raised_us = self.nodes.values().filter_map(raised_us).max().unwrap_or(0);
        PEAK_MEMORY_US.min(raised_us * TIMEOUTS)
    }

    fn block_directions(&mut self, directions: Vec<(NodeId, NodeId)>) {
        for &(from, to) in &directions {
            self.network.block(from, to, &mut self.queue);
        }
        // Use a reserved partition id, so that the end of the check heals it like any other partition.
        self.partitions.insert(u64::MAX, directions);
    }
}
