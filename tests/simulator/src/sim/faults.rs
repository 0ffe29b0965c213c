//! Fault injection and healing: crashes, partitions, pauses, resets and slow disks.

use election::{Micros, NodeId};
use replicated_log::node::Request;
use replication::Lane;

use super::{
    event_loop::{Event, World},
    fault_mix::{Fault, Mix},
    fencing::Survival,
    invariants::{Checked, Violation},
    network::Pair,
    node::DiskFault,
};

/// Maximum number of simultaneous partitions.
const PARTITIONS_MAX: usize = 4;

impl World {
    /// Injects a fault and schedules the next one.
    pub(super) fn inject_fault(&mut self) -> Checked {
        if self.is_healed {
            return Ok(());
        }
        let Some(fault) = self.mix.weights.pick(&mut self.rng) else {
            return Ok(());
        };
        let injected = match fault {
            Fault::CrashOne => self.crash_some(1),
            Fault::CrashTwo => self.crash_some(2),
            Fault::CrashLeader => self.crash_leader(),
            Fault::CrashSeveral => {
                let count = self.rng.slot(self.nodes.len()) + 1;
                self.crash_some(count)
            }
            Fault::CrashAll => self.crash_some(self.nodes.len()),
            Fault::PartitionOneWay => self.partition_one_way(),
            Fault::PartitionNode => self.partition_groups(1),
            Fault::PartitionHalves => self.partition_groups(self.nodes.len() / 2),
            Fault::PartitionBridge => self.partition_bridge(),
            Fault::BreakConnection => self.break_connection(),
            Fault::ResetLane => self.reset_lane(),
            Fault::Pause => self.pause(),
            Fault::SlowDisk => self.slow_disk(),
            Fault::FailDisk => self.fail_disk(),
            Fault::FullDisk => self.fill_disk(),
            Fault::LowMemory => self.exhaust_memory(),
            Fault::Flip => self.flip_state(),
            Fault::JumpClock => self.jump_clock(),
            Fault::Leave => self.leave()?,
            Fault::Transfer => self.transfer()?,
            Fault::Drain => self.drain_one()?,
            Fault::Members => self.change_members()?,
            Fault::Wipe => self.wipe_one(),
            Fault::Corruption => self.inject_corruption(),
            Fault::Garbage | Fault::ShortLeadership | Fault::Network => {
                unreachable!("properties of the mix have weight 0")
            }
        };
        if injected {
            self.record_fault(fault);
        }
        self.next_fault();
        Ok(())
    }

    fn record_fault(&mut self, fault: Fault) {
        self.faults += 1;
        self.trace_event(fault.name(), NodeId(0), self.faults, 0);
        self.trace.count(fault.name());
    }

    /// Schedules the next fault.
    pub(super) fn next_fault(&mut self) {
        let interval_us = self.mix.interval_us;
        if interval_us < u64::MAX {
            let wait_us = self.rng.within(interval_us / 4, interval_us * 2);
            self.queue.after(wait_us, Event::Fault { mix_number: self.mix_number });
        }
    }

    /// Schedules an early crash of a new leader, which leaves uncommitted entries to its successor.
    pub(super) fn schedule_leader_crash(&mut self, node: NodeId) {
        if self.mix.leader_lifetime_us > 0 {
            let leader_lifetime_us = self.rng.below(self.mix.leader_lifetime_us);
            let incarnation = self.nodes[&node].incarnation;
            self.queue.after(
                leader_lifetime_us,
                Event::Depose { node, incarnation, mix_number: self.mix_number },
            );
        }
    }

    /// Crashes a leader as scheduled by `schedule_leader_crash`, if it still leads and the fault mix is unchanged.
    pub(super) fn depose(&mut self, id: NodeId, incarnation: u64, mix_number: u64) {
        let node = &self.nodes[&id];
        if mix_number == self.mix_number
            && incarnation == node.incarnation
            && node.leads().is_some()
        {
            self.crash(id);
            self.record_fault(Fault::ShortLeadership);
        }
    }

    /// Starts the next phase with a new fault mix. One phase in four is calm.
    pub(super) fn next_mix(&mut self) {
        if self.is_healed {
            return;
        }
        self.mix_number += 1;
        let is_calm = self.rng.chance(250);
        let is_attrition = self.survival != Survival::Never && self.rng.chance(400);
        let mix = if is_attrition {
            Mix::attrition(&mut self.rng).without(&self.without)
        } else if is_calm {
            Mix::CALM
        } else {
            Mix::draw(&mut self.rng, &self.without)
        };
        self.set_mix(mix);
        let length_us = self.rng.within(1_000_000, 6_000_000) * if is_attrition { 2 } else { 1 };
        self.queue.after(length_us, Event::NextMix);
        self.next_fault();
    }

    /// Ends all faults and injects no new ones.
    pub(super) fn heal(&mut self) {
        self.is_healed = true;
        self.mix_number += 1;
        self.set_mix(Mix::CALM);
        for node in self.nodes.values_mut() {
            node.disk.clear_faults();
            node.disk.set_capacity(None);
            node.memory.set(0);
        }
        let partitions: Vec<u64> = self.partitions.keys().copied().collect();
        for partition in partitions {
            self.end_partition(partition);
        }
    }

    /// Heals a partition, unless it is already healed.
    pub(super) fn end_partition(&mut self, partition: u64) {
        for (from, to) in self.partitions.remove(&partition).unwrap_or_default() {
            self.network.unblock(from, to, &mut self.queue);
        }
    }

    fn set_mix(&mut self, mix: Mix) {
        self.mix = mix;
        self.network.conditions = mix.conditions;
    }

    fn crash_some(&mut self, count: usize) -> bool {
        let mut up = self.nodes_up();
        let count = count.min(up.len());
        for _ in 0..count {
            let victim = up.swap_remove(self.rng.slot(up.len()));
            self.crash(victim);
        }
        count > 0
    }

    fn crash_leader(&mut self) -> bool {
        let Some(leader) = self.leader() else {
            return false;
        };
        self.crash(leader);
        true
    }

    pub(super) fn crash(&mut self, node: NodeId) {
        self.stop(node);
        self.corrupt_after_crash(node);
        let down_us = self.rng.within(1_000, self.mix.restart_us.max(1_001));
        self.queue.after(down_us, Event::Restart { node });
    }

    fn partition_one_way(&mut self) -> bool {
        let Some([one, other]) = self.draw_pair().map(Pair::nodes) else {
            return false;
        };
        let direction = if self.rng.chance(500) { (one, other) } else { (other, one) };
        self.partition(vec![direction])
    }

    /// Partitions `size` nodes from the others, usually in both directions.
    fn partition_groups(&mut self, size: usize) -> bool {
        let (group, others) = self.draw_group(size);
        let (inward, outward) =
            *self.rng.pick(&[(true, true), (true, true), (true, false), (false, true)]);
        let mut directions = Vec::new();
        for &inside in &group {
            for &outside in &others {
                if inward {
                    directions.push((outside, inside));
                }
                if outward {
                    directions.push((inside, outside));
                }
            }
        }
        self.partition(directions)
    }

    /// May isolate a node at a delicate moment, such as a leader that begins a term or a configuration change.
    pub(super) fn maybe_isolate(&mut self, victim: NodeId, per_mille: u64) {
        let may_be = !self.is_healed && !self.without.contains(&Fault::PartitionNode);
        if !may_be || !self.rng.chance(per_mille) {
            return;
        }
        let others = self.nodes.keys().copied().filter(|&node| node != victim);
        let ways: Vec<_> = others.flat_map(|node| [(victim, node), (node, victim)]).collect();
        if self.partition(ways) {
            self.record_fault(Fault::PartitionNode);
        }
    }

    /// Partitions two groups from each other, leaving one node connected to both.
    fn partition_bridge(&mut self) -> bool {
        let (group, mut others) = self.draw_group((self.nodes.len() - 1) / 2);
        others.pop();
        let across = |&inside: &NodeId| {
            others.iter().flat_map(move |&outside| [(inside, outside), (outside, inside)])
        };
        self.partition(group.iter().flat_map(across).collect())
    }

    fn partition(&mut self, directions: Vec<(NodeId, NodeId)>) -> bool {
        if self.partitions.len() >= PARTITIONS_MAX || directions.is_empty() {
            return false;
        }
        for &(from, to) in &directions {
            self.network.block(from, to, &mut self.queue);
        }
        let partition = self.faults;
        self.partitions.insert(partition, directions);
        let lasts_us = self.rng.within(self.mix.partition_us / 4, self.mix.partition_us);
        self.queue.after(lasts_us, Event::Reconnect { partition });
        true
    }

    fn break_connection(&mut self) -> bool {
        let Some(pair) = self.draw_pair() else {
            return false;
        };
        self.network.break_connection(pair, &mut self.queue);
        true
    }

    fn reset_lane(&mut self) -> bool {
        let Some([one, other]) = self.draw_pair().map(Pair::nodes) else {
            return false;
        };
        let lane = *self.rng.pick(&[Lane::Control, Lane::Log, Lane::Log, Lane::Bulk]);
        self.network.reset_lane(one, other, lane);
        self.network.reset_lane(other, one, lane);
        true
    }

    fn pause(&mut self) -> bool {
        let Some(node) = self.draw_up() else {
            return false;
        };
        let until_us = self.rng.within(1_000, self.mix.pause_us);
        let until = self.queue.now().plus(Micros(until_us));
        self.node_mut(node).paused_until = until;
        true
    }

    /// Makes an upcoming disk call fail, on a running node or during its next recovery. Either one sync or one
    /// write fails, or all calls fail until the machine restarts.
    fn fail_disk(&mut self) -> bool {
        let node = self.draw_node();
        let (way, after) = (self.rng.below(3), self.rng.below(12));
        let node = self.node_mut(node);
        if node.disk_fault.is_some() {
            return false;
        }
        match way {
            0 => node.disk.fail_sync_after(after / 4),
            1 => node.disk.fail_write_after(after / 4),
            _ => node.disk.cut_power_after(after),
        }
        let is_power = way > 1;
        node.disk_fault = Some(if is_power { DiskFault::PowerCut } else { DiskFault::Error });
        true
    }

    fn slow_disk(&mut self) -> bool {
        let node = self.draw_node();
        let lasts_us = self.rng.within(100_000, 3_000_000);
        let until = self.queue.now().plus(Micros(lasts_us));
        self.node_mut(node).slow_until = until;
        true
    }

    /// Steps a random node's wall clock.
    fn jump_clock(&mut self) -> bool {
        let node = self.draw_node();
        let mut rng = self.rng.fork();
        if !self.set_any_clocks(node, 1_000) {
            self.node_mut(node).clocks.jump(&mut rng);
        }
        true
    }
}

impl World {
    /// Shuts a node down gracefully, with leadership transfer, and restarts it later.
    fn leave(&mut self) -> Result<bool, Violation> {
        let Some(node) = self.draw_up() else {
            return Ok(false);
        };
        let longest_us = if self.survival == Survival::Never { 500_000 } else { 3_000_000 };
        let drains_us = self.rng.within(10_000, longest_us);
        let incarnation = self.nodes[&node].incarnation;
        self.queue.after(drains_us, Event::ShutdownComplete { node, incarnation });
        self.trace_event("leave", node, 0, 0);
        self.request(node, Request::Leave)?;
        Ok(true)
    }

    /// Completes a graceful shutdown.
    pub(super) fn complete_shutdown(&mut self, node: NodeId, incarnation: u64) -> Checked {
        if self.nodes[&node].incarnation != incarnation || !self.nodes[&node].is_up() {
            return Ok(());
        }
        self.close(node)?;
        let down_us = self.rng.within(1_000, self.mix.restart_us.max(1_001));
        self.queue.after(down_us, Event::Restart { node });
        Ok(())
    }

    /// Returns `size` random nodes, and the others.
    fn draw_group(&mut self, size: usize) -> (Vec<NodeId>, Vec<NodeId>) {
        let mut others: Vec<NodeId> = self.nodes.keys().copied().collect();
        let group = (0..size).map(|_| others.swap_remove(self.rng.slot(others.len()))).collect();
        (group, others)
    }

    /// Returns a random pair of nodes, or `None` in a single-node cluster.
    fn draw_pair(&mut self) -> Option<Pair> {
        let pairs = self.network.pairs();
        if pairs.is_empty() { None } else { Some(*self.rng.pick(&pairs)) }
    }

    pub(super) fn draw_node(&mut self) -> NodeId {
        let nodes: Vec<NodeId> = self.nodes.keys().copied().collect();
        *self.rng.pick(&nodes)
    }

    pub(super) fn draw_up(&mut self) -> Option<NodeId> {
        let up = self.nodes_up();
        if up.is_empty() { None } else { Some(*self.rng.pick(&up)) }
    }
}
