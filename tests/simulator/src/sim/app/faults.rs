//! Injects the faults of the scenario. Each ends with the storm at the latest.

use election::NodeId;
use replication::{Change, Lane, Role};

use super::{AppWorld, Event, STORM_US, process::Stop};
use crate::sim::{
    corruption::{damage_checkpoints, damage_sector},
    invariants::Checked,
    mesh::Mesh as _,
    runtime::RESERVE_BYTES,
};

impl AppWorld {
    pub(super) fn inject_fault(&mut self) -> Checked {
        let left_us = STORM_US.saturating_sub(self.queue.now().0);
        if left_us == 0 {
            return Ok(());
        }
        let next_us = self.rng.within(100_000, 1_500_000);
        self.queue.after(next_us, Event::Fault);
        let (drawn, other) = (self.draw_node(), self.draw_node());
        let node = self.leader().filter(|_| self.rng.chance(300)).unwrap_or(drawn);
        let (kind, lasts_us) =
            (self.rng.below(17), self.rng.log_uniform(20_000, 6_000_000).min(left_us));
        self.faults += 1;
        self.trace_event("fault", node, kind, lasts_us);
        match kind {
            0..3 => {
                let how =
                    *self.rng.pick(&[Stop::Close, Stop::Kill, Stop::PowerLoss, Stop::PowerLoss]);
                self.stop(node, how, lasts_us)?;
            }
            3 if self.rng.chance(300) => {
                for node in self.ids() {
                    let off_us = self.rng.below(lasts_us);
                    self.stop(node, Stop::PowerLoss, off_us)?;
                }
            }
            3..6 => self.partition(node, lasts_us),
            // This is long enough for the others to purge their logs.
            6 => self.partition(drawn, left_us.min(7_000_000)),
            7 if node != other => {
                self.network.block(node, other, &mut self.queue);
                self.queue.after(lasts_us, Event::Unblock(node, other));
            }
            8 if node != other => {
                self.network.reset_lane(node, other, Lane::Log);
                self.network.reset_lane(other, node, Lane::Log);
            }
            7..10 => self.reconfigure(node, Change::Transfer(Some(other)))?,
            10 => self.fail_disk(node),
            11 => {
                let left_bytes = *self.rng.pick(&[0, RESERVE_BYTES * 3 / 4, RESERVE_BYTES * 3 / 4]);
                self.host(node).disk.set_free_bytes(left_bytes);
                self.queue.after(lasts_us, Event::SpaceFreed(node));
            }
            12 | 13 if self.has_wrong_clocks => self.set_clock(node),
            _ => self.harm_victim(lasts_us)?,
        }
        Ok(())
    }

    /// Returns a node that takes itself for the leader.
    fn leader(&self) -> Option<NodeId> {
        let mut processes = self.hosts.values().filter_map(|host| host.process.as_ref());
        let leader = processes.find(|it| it.runtime.replica().status().role == Role::Leader);
        leader.map(|it| it.runtime.me.node)
    }

    fn partition(&mut self, node: NodeId, lasts_us: u64) {
        self.isolate(node, true);
        self.queue.after(lasts_us, Event::Reconnect(node));
    }

    /// Makes one of the next calls to the disk fail, or cuts the power during it.
    fn fail_disk(&mut self, node: NodeId) {
        let (kind, calls) = (self.rng.below(3), self.rng.below(20));
        let host = self.host(node);
        host.is_disk_failing = true;
        match kind {
            0 => host.disk.fail_write_after(calls),
            1 => host.disk.fail_sync_after(calls),
            _ => host.disk.cut_power_after(calls),
        }
    }

    /// Any number of clocks may be wrong, because no promise of a call depends on the true time.
    fn set_clock(&mut self, node: NodeId) {
        let clocks = &mut self.hosts.get_mut(&node).expect("hosts are never removed").clocks;
        if self.rng.chance(400) {
            clocks.set_wrong(&mut self.rng);
            self.trace.count("a clock was set wrong under an app");
        } else {
            clocks.jump(&mut self.rng);
        }
    }

    /// Corrupts or wipes the victim's disk, or removes it from the cluster, if it is a voter.
    fn harm_victim(&mut self, off_us: u64) -> Checked {
        let Some(node) = self.victim.filter(|it| self.is_voter(*it)) else { return Ok(()) };
        let disk = self.hosts[&node].disk.clone();
        match self.rng.below(8) {
            0 => return self.wipe(node),
            1 => {
                let at = self.draw_node();
                return self.reconfigure(at, Change::Remove(node));
            }
            2 => {
                disk.set_garbage(true);
                self.stop(node, Stop::PowerLoss, off_us)?;
                disk.set_garbage(false);
            }
            3 => {
                self.stop(node, Stop::PowerLoss, off_us)?;
                damage_checkpoints(&disk);
            }
            kind => {
                if kind > 5 {
                    self.stop(node, Stop::PowerLoss, off_us)?;
                }
                damage_sector(&disk, &mut self.rng);
            }
        }
        self.host(node).was_damaged = true;
        Ok(())
    }
}
