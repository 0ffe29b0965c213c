//! Snapshots of disks, their restores, and the operator who ends a rebooted node's wait for its peers.
//!
//! A careless operator restores any disk, and soon tells every waiting node to continue. A careful one avoids only what
//! the manual lists as able to fork, and starts the hosts in any order. The cluster must then keep one history.

use std::collections::BTreeMap;

use election::{Index, NodeId};
use replicated_log::node::Request;
use replication::{Message, Watermark, codec::Packet};
use tokio::sync::oneshot;

use super::{CALM_US, DataDir, ForkWorld, STORM_US, histories::Tip};
use crate::sim::{
    invariants::{Checked, violated},
    mesh::Mesh as _,
    rng::Rng,
};

/// The share of the stops after which the host boots again. After the others, only the process restarts.
const REBOOT_PER_MILLE: u64 = 750;

#[derive(Debug)]
pub(super) struct Snapshot {
    data: DataDir,
    /// The end of its log is at most this.
    last: Index,
}

#[derive(Debug, Default)]
pub(super) struct Careful {
    /// The node whose disk is an older copy, and the entry with which it is repaired.
    restored: Option<(NodeId, Index)>,
    /// The hash of the history at each committed index.
    committed: BTreeMap<u64, u64>,
    /// A restored disk has missed a greeting on a link that stayed up.
    has_lost_greeting: bool,
    has_forked: bool,
}

impl DataDir {
    fn copy(&self, rng: &mut Rng) -> Self {
        Self { disk: self.disk.fork(rng.next_u64()), watermarks: self.watermarks.clone(), ..*self }
    }
}

impl<const IS_ON_DISK: bool> ForkWorld<IS_ON_DISK> {
    /// Snapshots the disk of every node whose voter set has shrunk, since such a node may be elected by a minority after
    /// a restore. Other nodes are snapshotted at random.
    pub(super) fn take_snapshots(&mut self) {
        let (members, is_careful) = (self.machines.len(), self.careful.is_some());
        for machine in self.machines.values_mut().filter(|it| !it.is_power_failing) {
            let Some(process) = &machine.process else { continue };
            let status = process.runtime.replica().status();
            // A careful operator has to keep such a snapshot until the peers have seen more.
            let other_per_mille = if is_careful && machine.snapshot.is_some() { 0 } else { 200 };
            if status.config.voters.len() < members.max(3) || self.rng.chance(other_per_mille) {
                let data = machine.data.copy(&mut self.rng);
                machine.snapshot = Some(Snapshot { data, last: status.last.index });
            }
        }
    }

    /// Restores a node from its snapshot, and usually starts it while most others are off.
    pub(super) fn restore(&mut self, drawn: NodeId, others_off_us: u64) {
        let node = match &self.careful {
            None => Some(drawn),
            Some(Careful { restored: None, .. }) => {
                let safe =
                    Vec::from_iter(self.ids().into_iter().filter(|node| self.is_witnessed(*node)));
                (!safe.is_empty()).then(|| *self.rng.pick(&safe))
            }
            Some(_) => None,
        };
        let Some((node, Some(snapshot))) = node.map(|it| (it, &self.machines[&it].snapshot)) else {
            return;
        };
        let mut restored = snapshot.data.copy(&mut self.rng);
        self.trace_event("restore", node, 0, 0);
        self.trace.count("a disk was restored from a snapshot");
        if self.careful.is_some() {
            self.trace.count("a careful operator restored a disk");
            let last = self.running(node).runtime.replica().status().last.index;
            self.careful.iter_mut().for_each(|it| it.restored = Some((node, last)));
        }
        let is_alone = self.rng.chance(800);
        for other in self.ids().into_iter().filter(|other| is_alone && *other != node) {
            let off_us = self.rng.within(others_off_us / 8, others_off_us);
            self.stop(other, off_us);
        }
        self.stop(node, 1_000);
        restored.watermarks.own = self.machines[&node].data.watermarks.own;
        self.machine(node).data = restored;
    }

    /// Whether every majority of the members has a node that knows this one to be newer than its snapshot. They have
    /// also seen its present configuration, since a sole voter's later entries are on one disk only.
    fn is_witnessed(&self, node: NodeId) -> bool {
        let machine = &self.machines[&node];
        let (Some(process), Some(snapshot)) = (&machine.process, &machine.snapshot) else {
            return false;
        };
        let status = process.runtime.replica().status();
        let is_newer = |seen: Watermark| seen.held.index > snapshot.last;
        let witnesses =
            self.machines.values().filter_map(|peer| peer.data.watermarks.of(status.me));
        let witnesses =
            witnesses.filter(|seen| is_newer(*seen) && seen.held.index >= status.config_index);
        witnesses.count() >= self.machines.len().div_ceil(2)
            && machine.data.watermarks.own.is_none_or(is_newer)
            && process.runtime.shared.setup.preferred_survivor != Some(node)
    }

    pub(super) fn maybe_reboot(&mut self, node: NodeId) {
        if self.rng.chance(REBOOT_PER_MILLE) {
            self.machine(node).data.watermarks.own = None;
        }
    }

    /// Runs at each tick of a node, and returns the operator's request to it.
    pub(super) fn operate(&mut self, node: NodeId) -> Option<Request<u64>> {
        let replica = self.running(node).runtime.replica();
        let (checked, is_waiting) = (replica.checked_watermark(), replica.awaited().is_some());
        let per_mille = match &mut self.careful {
            None => 100,
            Some(Careful { restored, .. }) => {
                restored.take_if(|(it, last)| {
                    *it == node && checked.is_some_and(|own| own.held.index >= *last)
                });
                let is_copy = restored.is_some_and(|(it, _)| it == node);
                if is_copy && is_waiting {
                    self.trace.count("a restored disk waited for its peers");
                }
                if is_copy || self.queue.now().0 > STORM_US { 0 } else { 10 }
            }
        };
        (is_waiting && self.rng.chance(per_mille))
            .then(|| Request::ContinueAlone { responder: oneshot::channel().0 })
    }

    /// A greeting is the first message of a reliable stream, so a real node gets it before any vote request, or loses the
    /// link. Without it, a disk that need not wait cannot know that it is a copy.
    pub(super) fn on_silent_drop(&mut self, to: NodeId, packet: &Packet) {
        if let Some(careful) = &mut self.careful
            && careful.restored.is_some_and(|(node, _)| node == to)
            && matches!(packet, Packet::Core(Message::Watermark(_)))
        {
            careful.has_lost_greeting = true;
            self.trace.count("a restored disk lost a greeting");
        }
    }

    /// With a careful operator, all nodes commit the same entry at each index.
    pub(super) fn check_one_history(&mut self, node: NodeId, tip: Tip) -> Checked {
        let Some(careful) = &mut self.careful else { return Ok(()) };
        careful.has_forked |= *careful.committed.entry(tip.index).or_insert(tip.hash) != tip.hash;
        if !careful.has_forked || careful.has_lost_greeting {
            return Ok(());
        }
        violated(format!("one history: node {node} commits a second entry {}", tip.index))
    }

    /// With a careful operator, no node is left waiting while enough of its peers run.
    pub(super) fn check_waits_have_ended(&self) -> Checked {
        let has_one_history = self.careful.as_ref().is_some_and(|it| !it.has_forked);
        let runs = |node: &&NodeId| {
            let machine = &self.machines[*node];
            machine.process.is_some() && machine.off_until.0 < STORM_US + CALM_US / 2
        };
        for (node, machine) in self.machines.iter().filter(|it| has_one_history && runs(&it.0)) {
            let awaited = machine.process.as_ref().and_then(|it| it.runtime.replica().awaited());
            if let Some(awaited) =
                awaited.filter(|it| it.nodes.iter().filter(runs).count() >= it.count)
            {
                return violated(format!(
                    "node {node} still waits, although its peers run: {awaited:?}"
                ));
            }
        }
        Ok(())
    }
}
