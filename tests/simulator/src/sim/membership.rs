//! Simulated operator actions: membership changes, disk replacement, draining and leadership transfer.
//!
//! Invariants:
//! - a disk is wiped only if it belongs to a member of the newest committed configuration, and only if a commit
//!   quorum of disks remains;
//! - a removed node returns, if at all, with an empty disk and thus a new identity.

use election::{NodeId, VoterId};
use replicated_log::node::Request;
use replication::{Change, ClusterConfig, Halt, Mode, Outcome, ProposeError};
use tokio::sync::oneshot;

use super::{
    event_loop::{Event, World},
    invariants::{Checked, Violation, quorums, violated},
    node::{Node, member},
};

/// Maximum number of nodes in a seed, including removed ones.
pub(super) const NODES_MAX: u64 = 7;
/// Maximum number of voters.
const VOTERS_MAX: usize = 5;
/// Minimum and maximum delay before a wiped node restarts with an empty disk.
const RETURN_US: (u64, u64) = (100_000, 1_000_000);

impl World {
    /// Requests a random membership change on a random node.
    pub(super) fn change_members(&mut self) -> Result<bool, Violation> {
        let config = self.checkers.newest_config().clone();
        let lost: Vec<NodeId> = self.lost_voters(&config);
        let voters: Vec<NodeId> = config.voters.iter().map(|member| member.node).collect();
        let change = match self.rng.below(4) {
            _ if !lost.is_empty() => Change::Replace(*self.rng.pick(&lost), None),
            0 | 1 => match self.draw_unused_id(&config) {
                Some(node) if config.voters.len() + config.learners.len() < VOTERS_MAX => {
                    self.create_node(node);
                    Change::Add(member(node))
                }
                Some(_) | None => Change::Remove(*self.rng.pick(&voters)),
            },
            2 => Change::Replace(*self.rng.pick(&voters), None),
            _ => Change::Remove(*self.rng.pick(&voters)),
        };
        let change = self.draw_setting().unwrap_or(change);
        self.request_if_tolerated(&config, change)
    }

    /// Requests a change, unless the cluster would then have more faults than it tolerates.
    pub(super) fn request_if_tolerated(
        &mut self,
        config: &ClusterConfig,
        change: Change,
    ) -> Result<bool, Violation> {
        let is_smaller = matches!(change, Change::Remove(_));
        if is_smaller && config.voters.iter().any(|voter| self.nodes[&voter.node].may_need_repair())
        {
            // A smaller cluster tolerates fewer damaged voters.
            return Ok(false);
        }
        if self.clocks_allow(config, &change) { self.request_change(change) } else { Ok(false) }
    }

    /// Whether the median clock stays correct after this change, even if any other node is lost.
    fn clocks_allow(&self, config: &ClusterConfig, change: &Change) -> bool {
        let leaving = match change {
            Change::Remove(node) | Change::Replace(node, _) => *node,
            Change::Add(_) | Change::Transfer(_) | Change::Set(_) => return true,
        };
        let all = config.voters.iter().chain(&config.known);
        let remaining = all.map(|member| member.node).filter(|node| *node != leaving);
        let (wrong, right): (Vec<NodeId>, Vec<NodeId>) =
            remaining.partition(|node| self.nodes[node].clocks.is_wrong());
        wrong.is_empty() || wrong.len() + 1 < right.len()
    }

    /// Requests a leadership transfer.
    pub(super) fn transfer(&mut self) -> Result<bool, Violation> {
        let to = if self.rng.chance(500) { Some(self.draw_node()) } else { None };
        self.request_change(Change::Transfer(to))
    }

    /// Drains a random node.
    pub(super) fn drain_one(&mut self) -> Result<bool, Violation> {
        let (Some(at), node) = (self.draw_up(), self.draw_node()) else {
            return Ok(false);
        };
        self.trace_event("drain", at, node.0, 0);
        self.request(at, Request::Drain { node, undo: false })?;
        Ok(true)
    }

    /// Wipes a random node's disk, if the cluster tolerates the loss. The node restarts with an empty disk.
    pub(super) fn wipe_one(&mut self) -> bool {
        let node = self.draw_node();
        let config = self.checkers.newest_config();
        let is_member = self.nodes[&node].identity().is_some_and(|id| is_member_of(config, id));
        if !is_member || !self.may_be_damaged(node) {
            return false;
        }
        self.stop(node);
        self.replace_disk(node);
        true
    }

    /// After the faults have healed, requests the replacement of one member with a lost disk. If there is none,
    /// re-enables auto-shrinking if necessary.
    pub(super) fn replace_lost(&mut self) -> Checked {
        let config = self.checkers.newest_config();
        let lost = self.lost_voters(config).into_iter().chain(self.lost_non_voters(config)).next();
        if let Some(node) = lost {
            self.request_change(Change::Replace(node, None))?;
        } else if let Some(change) = self.reenable_auto_shrink() {
            self.request_change(change)?;
        }
        Ok(())
    }

    /// Makes drained nodes eligible for leadership again, by undoing the drain or by restarting them.
    pub(super) fn end_drains(&mut self) -> Checked {
        let drained = |node: &&Node| {
            let process = node.process.as_ref();
            process.is_some_and(|process| process.runtime.replica().status().draining)
        };
        let drained: Vec<NodeId> =
            self.nodes.values().filter(drained).map(|node| node.id).collect();
        for id in drained {
            if id.0 % 2 == 0 {
                self.crash(id);
            } else {
                self.request(id, Request::Drain { node: id, undo: true })?;
            }
        }
        Ok(())
    }

    /// Counts the outcome of a configuration change.
    pub(super) fn count_change_outcome(&mut self, outcome: Outcome) {
        self.trace.count(match outcome {
            Outcome::Committed(_) => "a configuration change was committed",
            Outcome::NotAccepted(ProposeError::ConfigPending) => {
                "a configuration change was rejected while another was pending"
            }
            Outcome::NotAccepted(ProposeError::WouldSplit) => {
                "a configuration change was rejected for disjoint quorums"
            }
            Outcome::NotAccepted(ProposeError::NoQuorum) => {
                "a configuration change would leave no quorum"
            }
            Outcome::NotAccepted(ProposeError::LastVoter) => {
                "the removal of the last voter was rejected"
            }
            Outcome::NotAccepted(_) => "a configuration change was rejected",
            Outcome::Unknown => "a configuration change had an unknown outcome",
        });
    }

    /// Checks that a replica halts only for a valid reason, and never while the cluster depends on it.
    pub(super) fn halted(&mut self, id: NodeId, why: Halt) -> Checked {
        let config = self.checkers.newest_config();
        let node = &self.nodes[&id];
        let me = node.identity().expect("the node has started");
        let is_member = config.member(id).is_some_and(|member| member.store == Some(me.store));
        match why {
            Halt::TooOld { level } => return self.too_old(id, level),
            Halt::Removed if !is_member => self.trace.count("a removed node stopped"),
            Halt::Removed
            | Halt::BoundElsewhere { .. }
            | Halt::Diverged { .. }
            | Halt::Forked { .. }
            | Halt::DuplicateProcess { .. }
            | Halt::RolledBack { .. } => {
                return violated(format!("node {id} halts: {why:?}"));
            }
        }
        self.stop(id);
        self.replace_disk(id);
        Ok(())
    }

    /// Returns the voters whose disks have been wiped.
    pub(super) fn lost_voters(&self, config: &ClusterConfig) -> Vec<NodeId> {
        let voters = config.voters.iter().map(|member| member.node);
        voters.filter(|node| self.is_lost(config, *node)).collect()
    }

    pub(super) fn is_lost(&self, config: &ClusterConfig, id: NodeId) -> bool {
        let node = &self.nodes[&id];
        let store = config.member(id).and_then(|member| member.store);
        // A member without a store id stands for the node's original disk, which any wipe has destroyed.
        node.was_wiped() && (store.is_none() || node.identity().map(|id| id.store) != store)
    }

    pub(super) fn replace_disk(&mut self, id: NodeId) {
        let seed = self.rng.next_u64();
        self.node_mut(id).wipe(seed);
        let back_us = self.rng.within(RETURN_US.0, RETURN_US.1);
        self.queue.after(back_us, Event::Restart { node: id });
        self.trace_event("wipe", id, 0, 0);
        // The node has to catch up from scratch, so restart the recovery time limit.
        self.calm_since = self.queue.now();
    }

    /// Returns an unused node id: that of a removed, wiped node, or a new one.
    pub(super) fn draw_unused_id(&mut self, config: &ClusterConfig) -> Option<NodeId> {
        let is_out = |node: &&Node| {
            config.member(node.id).is_none()
                && node.was_wiped()
                && !self.retiring.contains(&node.id)
        };
        let out: Vec<NodeId> = self.nodes.values().filter(is_out).map(|node| node.id).collect();
        let next = NodeId(u64::try_from(self.nodes.len()).expect("the number is small") + 1);
        let can_grow = next.0 <= NODES_MAX;
        if !out.is_empty() && (!can_grow || self.rng.chance(500)) {
            return Some(*self.rng.pick(&out));
        }
        can_grow.then_some(next)
    }

    /// Creates the machine for a new node id and schedules its start. The node then waits to be added to the
    /// cluster.
    pub(super) fn create_node(&mut self, id: NodeId) {
        if self.nodes.contains_key(&id) {
            return;
        }
        let mut rng = self.rng.fork();
        let newcomer = self.nodes.values().next().expect("there are nodes").newcomer(id, &mut rng);
        self.network.add(id, &mut self.queue);
        self.nodes.insert(id, newcomer);
        self.workload.add_node(id);
        let start_us = self.rng.below(RETURN_US.1);
        self.queue.after(start_us, Event::Restart { node: id });
    }

    fn request_change(&mut self, change: Change) -> Result<bool, Violation> {
        let Some(at) = self.draw_up() else {
            return Ok(false);
        };
        self.request_change_at(at, change)?;
        Ok(true)
    }

    /// Requests a change on this running node.
    pub(super) fn request_change_at(&mut self, at: NodeId, change: Change) -> Checked {
        let (responder, response) = oneshot::channel();
        self.running(at).calls.changes.push(((), response));
        self.trace_event("change", at, 0, 0);
        self.trace.detail(&change);
        self.request(at, Request::Reconfigure { change, responder })
    }

    /// Whether this node is a member, and so must converge at the end.
    pub(super) fn must_converge(&self, node: &Node) -> bool {
        let config = self.checkers.newest_config();
        node.identity().is_some_and(|id| is_member_of(config, id))
    }

    /// Whether the newest committed configuration, and every later one that is active on some node, has a quorum of
    /// running nodes with their disks. Earlier ones do not count: a lagging node may know only former members.
    pub(super) fn has_quorum(&self) -> bool {
        let newest = self.checkers.newest_config();
        let running = self.nodes.values().filter(|node| node.is_up());
        let active = running.map(|node| self.checkers.active_config(&node.shadow.requested));
        active.filter(|config| config.predecessor > newest.predecessor).chain([newest]).all(
            |config| {
                let responds = |node: NodeId| {
                    let identity =
                        self.nodes[&node].identity().filter(|_| self.nodes[&node].is_up());
                    identity.is_some_and(|id| is_member_of(config, id))
                        && !self.is_lost(config, node)
                };
                // A node whose log tail is uncertain can only continue once every other voter has reported how far its
                // own log is readable.
                let voters = &config.voters;
                let all_respond =
                    voters.len() > 1 && voters.iter().all(|voter| responds(voter.node));
                let can_vote = |node: NodeId| {
                    let Node { damaged_at, is_garbled, .. } = &self.nodes[&node];
                    responds(node) && damaged_at.is_none() && (!is_garbled || all_respond)
                };
                let electorate = quorums(config);
                let has_solo_right = config.settings.auto_shrink && is_armed(config);
                electorate.elects(can_vote) && (has_solo_right || electorate.commits(can_vote))
            },
        )
    }
}

const fn is_armed(config: &ClusterConfig) -> bool {
    matches!(config.mode, Mode::Armed { .. })
}

/// Whether this identity is a member.
fn is_member_of(config: &ClusterConfig, id: VoterId) -> bool {
    // The initial configuration has no store ids, so any disk matches.
    config.member(id.node).is_some_and(|member| member.store.is_none_or(|store| store == id.store))
}
