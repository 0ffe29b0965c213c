//! Runs a scenario with a rolling upgrade to a version whose commands share entries.
//!
//! The tree of histories unpacks entries by its own record of the level, so every node's state shows whether each command
//! was applied once and in order. `batches.rs` checks that each proposer has its own outcome.
//!
//! The scenario's own faults are joined by those that refuse proposals or leave their outcome unknown.

use bytes::Bytes;
use chat::limits::NEWEST_LEVEL;
use election::{Micros, NodeId};
use replicated_log::{Pace, node::Request, shared_entry::pack};
use replication::{Change, Lane};
use tokio::sync::oneshot;

use super::{Event, ForkWorld, STORM_US};
use crate::sim::{
    Options, Report, disk::SimDisk, invariants::Checked, mesh::Mesh as _, runtime::RESERVE_BYTES,
};

/// One seed in this many also runs with sharing.
pub(in crate::sim) const SHARING_EVERY: u64 = 2;
pub(super) const SHARING_LEVEL: u16 = NEWEST_LEVEL + 1;

/// Runs the scenario of forks or that of wrong states, in memory or on disk.
pub(in crate::sim) fn run_sharing(seed: u64, options: &Options) -> Report {
    let variant = seed / SHARING_EVERY;
    let has_disputes = variant % 4 > 1;
    if variant.is_multiple_of(2) {
        ForkWorld::<false>::new(seed, options, has_disputes)
            .with_upgrade()
            .report(seed, " --sharing")
    } else {
        ForkWorld::<true>::new(seed, options, has_disputes)
            .with_upgrade()
            .report(seed, " --sharing")
    }
}

impl<const IS_ON_DISK: bool> ForkWorld<IS_ON_DISK> {
    fn with_upgrade(mut self) -> Self {
        // A calm run of wrong states allows no restart.
        let is_calm = self.disputes.as_ref().is_some_and(|it| it.is_calm);
        let at_us = if is_calm || self.rng.chance(300) {
            0
        } else {
            self.rng.within(STORM_US / 5, STORM_US / 3)
        };
        self.upgrade_at = Some(Micros(at_us));
        for node in self.ids().into_iter().filter(|_| at_us > 0) {
            let delay_us = self.rng.below(STORM_US / 6);
            self.queue.after(at_us + delay_us, Event::Upgrade(node));
        }
        self
    }

    /// Restarts a machine that still runs the old version.
    pub(super) fn upgrade(&mut self, node: NodeId) {
        if !self.machines[&node].is_upgraded && self.machines[&node].process.is_some() {
            self.stop(node, 1_000);
        }
    }

    /// Installs the new version if that is due, and returns the level of the machine's program.
    pub(super) fn install_version(&mut self, node: NodeId) -> u16 {
        let is_due = self.upgrade_at.is_some_and(|at| at <= self.queue.now());
        let machine = self.machine(node);
        machine.is_upgraded |= is_due && machine.process.is_none();
        if machine.is_upgraded { SHARING_LEVEL } else { NEWEST_LEVEL }
    }

    /// Fills a disk, moves the leadership or resets a lane.
    pub(super) fn inject_proposal_fault(&mut self, lasts_us: u64) -> Checked {
        let ids = self.ids();
        let [node, other] = [(); 2].map(|()| *self.rng.pick(&ids));
        match self.rng.below(4) {
            0 => {
                self.queue.after(lasts_us / 2, Event::SpaceFreed(node));
                self.report_space(node, RESERVE_BYTES * 3 / 4)
            }
            1 => {
                let (change, responder) = (Change::Transfer(Some(other)), oneshot::channel().0);
                self.with_runtime(node, |it, now| {
                    it.on_request(now, Request::Reconfigure { change, responder });
                })
            }
            2 if node != other => {
                self.network.reset_lane(node, other, Lane::Log);
                self.network.reset_lane(other, node, Lane::Log);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Only the measurement changes. The main scenario has the writes that fail.
    pub(super) fn report_space(&mut self, node: NodeId, free_bytes: u64) -> Checked {
        let measured = SimDisk::new(0);
        measured.set_free_bytes(free_bytes);
        self.with_runtime(node, |it, now| it.on_space(now, &measured))
    }

    /// A command that looks like a shared entry. The old version applies it as one command, and the new one refuses it.
    pub(super) fn lookalike(&mut self) -> Option<Request<u64>> {
        self.upgrade_at.filter(|_| self.rng.chance(50))?;
        let halves = [(); 2].map(|()| Bytes::copy_from_slice(&self.rng.next_u64().to_le_bytes()));
        let (_, body) = pack(halves.iter().map(|it| &it[..]), usize::MAX)?;
        Some(Request::Propose { body, responder: oneshot::channel().0, pace: Pace::Now })
    }
}
