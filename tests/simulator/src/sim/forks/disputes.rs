//! The scenario of wrong states: flipped bits and faulty builds, on one history.
//!
//! A flip hits the live state, the database of a stopped node, or the copies that a check makes. It shows only in
//! checkpoints, or also in outcomes. A faulty build computes another state, or its loader drops a field. Most seeds add
//! crashes, power cuts, partitions and a lack of memory. The checks are:
//! - every installed checkpoint equals the fold of the log, unless nothing could have shown its error;
//! - a node rebuilds only after a fault, and at most once per installed checkpoint or backoff;
//! - once the faults have ended, every node has the right state and purges its log, without an operator;
//! - healthy voters replay nothing, unless one is alone or another has skipped that checkpoint.

use std::{collections::BTreeMap, sync::Arc};

use election::{Micros, NodeId};
use replicated_log::{
    archiver::Work,
    database::Directories as _,
    setup::Setup,
    start::{Levels, Start},
};
use wal::CheckpointId;

use super::{
    Event, ForkWorld, STORM_US,
    database::{Database, Files},
    state::{Build, CopyFlip, HOST, Host, State},
};
use crate::sim::{
    invariants::{Checked, Violation, violated},
    memory::Shortage,
    mesh::Mesh as _,
    rng::Rng,
};

/// The time before the first fault, in which the cluster is healthy.
pub(super) const HEALTHY_US: u64 = 4_000_000;
/// The time after the last fault by which all nodes must have healed, and purged what they had. The slowest networks
/// need half of it for the entries that have piled up.
const HEALING_US_MAX: u64 = 90_000_000;
/// It is longer than a rebuild takes, so that a loop would show.
const BACKOFF: (Micros, Micros) = (Micros::from_millis(1_000), Micros::from_millis(2_000));
/// The longest time from a restart to the installation of a checkpoint that the node has missed.
const RESTART_TIME: Micros = Micros::from_millis(1_500);

/// The faults of this scenario, and what the checks know about them.
#[derive(Debug)]
pub(super) struct Disputes {
    /// No other fault keeps the nodes from comparing every checkpoint.
    pub(super) is_calm: bool,
    /// The build that some nodes run for a time. They are a minority, or one node of one or two.
    faulty_build: Build,
    hosts: BTreeMap<NodeId, HostFaults>,
    has_fault: bool,
    /// A wrong checkpoint was installed where the manual says that nothing protects against it.
    pub(super) is_unprotected: bool,
}

#[derive(Debug, Default)]
struct HostFaults {
    build: Build,
    may_get_faulty_build: bool,
    /// `verify_checkpoints` is off.
    makes_no_copies: bool,
    memory: Arc<Shortage>,
    /// The state was flipped, and has not been seen to be right since.
    is_flipped: bool,
    /// Copies are flipped until this time.
    copy_flip: Option<(CopyFlip, Micros)>,
    /// That may have happened in this process.
    has_flipped_copy: bool,
    /// The node has refused a wrong checkpoint of its own because of a dispute.
    is_warned: bool,
    /// The time of the last rebuild, and the newest checkpoint then.
    rebuilt: Option<(Micros, u64)>,
}

impl Disputes {
    pub(super) fn draw(ids: &[NodeId], rng: &mut Rng) -> Self {
        let faulty_build = *rng.pick(&[Build::Right, Build::Diverging, Build::Lossy]);
        // A sole node's reproducible error is its own majority.
        let faulty = if ids.len() == 1 && faulty_build == Build::Diverging {
            0
        } else {
            ((ids.len() - 1) / 2).max(1)
        };
        let (first, is_calm) = (rng.slot(ids.len()), rng.chance(300));
        // Only a majority of right nodes can show such a node its error.
        let is_unverified = ids.len() >= 3 && faulty_build == Build::Right && rng.chance(400);
        let host = |(slot, id): (usize, &NodeId)| {
            let rank = (slot + first) % ids.len();
            let (may_get_faulty_build, makes_no_copies) =
                (rank < faulty, is_unverified && rank == 0);
            (*id, HostFaults { may_get_faulty_build, makes_no_copies, ..HostFaults::default() })
        };
        let hosts = ids.iter().enumerate().map(host).collect();
        Self { is_calm, faulty_build, hosts, has_fault: false, is_unprotected: false }
    }

    pub(super) fn adjust(&self, mut setup: Setup) -> Setup {
        let host = &self.hosts[&setup.node];
        setup.check_memory = (!host.makes_no_copies).then(|| Arc::clone(&host.memory) as _);
        (setup.tuning.check_backoff, setup.tuning.hash_sample_interval) = (BACKOFF, 64);
        setup
    }

    fn host(&mut self, node: NodeId) -> &mut HostFaults {
        self.hosts.get_mut(&node).expect("hosts are never removed")
    }
}

impl<const IS_ON_DISK: bool> ForkWorld<IS_ON_DISK> {
    const fn disputes(&mut self) -> &mut Disputes {
        self.disputes.as_mut().expect("this is the scenario of wrong states")
    }

    /// Makes the state machine's code behave as it does on this node. Only the archiver works on copies.
    pub(super) fn enter(&mut self, node: NodeId, is_archiver: bool) {
        let now = self.queue.now();
        let plain = Host {
            may_share: self.upgrade_at.is_some(),
            is_upgraded: self.machines[&node].is_upgraded,
            ..Host::default()
        };
        HOST.set(self.disputes.as_mut().map_or(plain, |disputes| {
            let host = disputes.host(node);
            let flip = host.copy_flip.filter(|(_, until)| is_archiver && now < *until);
            host.has_flipped_copy |= flip.is_some();
            Host {
                is_compared: true,
                build: host.build,
                copy_flip: flip.map(|(flip, _)| flip),
                ..plain
            }
        }));
    }

    pub(super) fn inject_wrong_state(&mut self, node: NodeId, lasts_us: u64) -> Checked {
        let (kind, damage) = (self.rng.below(12), self.rng.next_u64() | 1);
        self.trace_event("wrong state", node, kind, lasts_us);
        let until = self.queue.now().plus(Micros(lasts_us));
        self.disputes().has_fault = true;
        let Disputes { is_calm, faulty_build, .. } = *self.disputes();
        match kind {
            0..2 => self.flip(node, [damage, 0]),
            2 => self.flip(node, [0, damage]),
            3 if IS_ON_DISK && !self.machine(node).is_power_failing => {
                return self.flip_database(node, damage);
            }
            4 => {
                let flip =
                    *self.rng.pick(&[CopyFlip::OnApply, CopyFlip::OnApply, CopyFlip::OnLoad]);
                self.disputes().host(node).copy_flip = Some((flip, until));
            }
            5 if self.disputes().host(node).may_get_faulty_build => {
                self.install(node, faulty_build);
            }
            3 | 5 | 6 => {}
            _ if is_calm => {}
            7..9 => self.stop(node, lasts_us),
            9 => {
                self.partition(node, true);
                self.queue.after(lasts_us, Event::Reconnect(node));
            }
            10 if IS_ON_DISK => return self.inject_database_fault(node),
            _ => self.disputes().host(node).memory.set(damage % 4),
        }
        Ok(())
    }

    fn flip(&mut self, node: NodeId, damage: [u64; 2]) {
        // In a calm seed, only one node is wrong at a time, so that a majority can always tell which.
        if self.may_flip(node)
            && let Some(process) = &self.machines[&node].process
        {
            process.runtime.shared.applier.damage_for_test(|state| state.damage(damage));
            self.disputes().host(node).is_flipped = true;
        }
    }

    fn may_flip(&mut self, node: NodeId) -> bool {
        let disputes = self.disputes();
        let mut others = disputes.hosts.iter().filter(|(id, _)| **id != node);
        !disputes.hosts.values().any(|host| host.makes_no_copies)
            || !disputes.is_calm
            || others.all(|(_, host)| !host.is_flipped)
    }

    /// Changes a row of a stopped node, in a way that its database does not notice.
    fn flip_database(&mut self, node: NodeId, damage: u64) -> Checked {
        if !self.may_flip(node) {
            return Ok(());
        }
        self.stop(node, 1_000);
        self.disputes().host(node).is_flipped = true;
        let files = Files(self.machine(node).data.disk.io());
        let flip = |name: String| {
            let database = Database::open(&files.path(&name))?;
            let Ok([index, hash, count]) = database.read() else { return Ok(()) };
            database.commit([index, hash, count ^ damage])?;
            database.0.sync_data()
        };
        let flipped = files.list().and_then(|names| names.into_iter().try_for_each(flip));
        flipped.map_err(|error| Violation(format!("a healthy disk failed: {error}")))
    }

    /// Restarts a node with another build.
    fn install(&mut self, node: NodeId, build: Build) {
        if self.disputes().host(node).build != build {
            self.trace.count(if build == Build::Right {
                "a faulty build was corrected"
            } else {
                "a faulty build ran"
            });
            self.stop(node, 1_000);
            let host = self.disputes().host(node);
            // A database keeps the errors of the former build.
            (host.build, host.is_flipped) = (build, host.is_flipped || IS_ON_DISK);
        }
    }

    fn has_right_state(&self, node: NodeId) -> bool {
        let process = self.machines[&node].process.as_ref();
        process.is_some_and(|it| it.runtime.state().is_at(it.applied))
    }

    pub(super) fn may_show_wrong_state(&self, node: NodeId) -> bool {
        self.disputes.as_ref().is_some_and(|disputes| {
            let host = &disputes.hosts[&node];
            host.is_flipped || host.build != Build::Right || disputes.is_unprotected
        })
    }

    /// Checks a node that has just started.
    pub(super) fn check_start(&mut self, node: NodeId) -> Checked {
        if self.disputes.is_none() {
            return Ok(());
        }
        for id in self.running(node).runtime.store().archive.checkpoints() {
            self.check_installed(node, id)?;
        }
        let is_wrong = IS_ON_DISK && !self.has_right_state(node);
        let host = self.disputes().host(node);
        (host.is_flipped, host.has_flipped_copy) = (host.is_flipped && is_wrong, false);
        Ok(())
    }

    pub(super) fn check_dispute_work(&mut self, node: NodeId, work: Work) -> Checked {
        let Some(Disputes { has_fault, is_calm, .. }) = self.disputes else { return Ok(()) };
        match work {
            Work::Checkpoint(id) => return self.check_installed(node, id),
            Work::Replay if is_calm && !has_fault && self.could_be_confirmed(node) => {
                return violated(format!("node {node} replays in a healthy cluster"));
            }
            Work::Replay => self.trace.count("a checkpoint was replayed"),
            Work::Disputed | Work::CheckFailed if !has_fault => {
                return violated(format!("node {node} raises a false alarm: {work:?}"));
            }
            Work::Disputed => {
                self.trace.count("a checkpoint was disputed");
                // The disputed checkpoint is only known to be wrong if the state at the last one already was.
                let is_wrong = self.running(node).runtime.node.status().is_outvoted
                    && self.disputes().host(node).build == Build::Diverging
                    && !self.has_right_state(node);
                self.disputes().host(node).is_warned |= is_wrong;
            }
            Work::CheckFailed
            | Work::DiskFull
            | Work::Compaction
            | Work::Compacted { .. }
            | Work::Repair => {}
        }
        Ok(())
    }

    /// The indexes of the checkpoints that a node offers for comparison, newest first.
    fn compared_indexes(&self, node: NodeId) -> Vec<u64> {
        let process = self.machines[&node].process.iter();
        let checksums =
            process.flat_map(|it| it.runtime.shared.history.comparison_report().checksums);
        checksums.map(|it| it.0).collect()
    }

    /// Whether a node reports later checkpoints, but not this one.
    fn has_skipped(&self, node: NodeId, index: u64) -> bool {
        let indexes = self.compared_indexes(node);
        indexes.first() > Some(&index) && !indexes.contains(&index)
    }

    /// Whether the node has peers, and none has skipped its newest checkpoint for a later one.
    fn could_be_confirmed(&self, node: NodeId) -> bool {
        let newest = self.compared_indexes(node).first().copied().unwrap_or(0);
        self.machines.len() > 1 && !self.machines.keys().any(|it| self.has_skipped(*it, newest))
    }

    fn check_installed(&mut self, node: NodeId, id: CheckpointId) -> Checked {
        let (host, process) = (HOST.take(), self.running(node));
        let archive = &process.runtime.store().archive;
        let loaded = Start::<State<false>>::from_checkpoint(archive, id, Levels::up_to(u16::MAX));
        HOST.set(host);
        // The power may be failing.
        let Some((loaded, tip)) = loaded.ok().zip(self.checkpoints.get(&(id.index, id.checksum)))
        else {
            return Ok(());
        };
        if loaded.state.is_at(*tip) {
            return Ok(());
        }
        // A database that is reopened has passed the checkpoints before it, and reports none of them.
        let (now, mut peers) = (self.queue.now(), self.machines.iter().filter(|it| *it.0 != node));
        let has_witness = peers.any(|(peer, machine)| {
            now.since(machine.off_until) > RESTART_TIME && !self.has_skipped(*peer, id.index)
        });
        let disputes = self.disputes();
        let host = &disputes.hosts[&node];
        let is_compared = disputes.is_calm && has_witness;
        let needs_voters = host.build == Build::Diverging || host.makes_no_copies;
        if disputes.is_unprotected || needs_voters && !is_compared && !host.is_warned {
            disputes.is_unprotected = true;
            self.trace.count("a wrong checkpoint was installed that no voter had compared");
            return Ok(());
        }
        violated(format!("node {node} has installed a wrong checkpoint at {}: {host:?}", id.index))
    }

    pub(super) fn rebuild(&mut self, node: NodeId) -> Checked {
        self.trace.count(if IS_ON_DISK { "a database was rebuilt" } else { "a state was rebuilt" });
        let (now, runtime) = (self.queue.now(), &self.running(node).runtime);
        let newest = runtime.store().archive.checkpoints().first().map_or(0, |id| id.index);
        let is_outvoted = runtime.node.status().is_outvoted;
        let may_be_wrong = self.may_show_wrong_state(node);
        let Disputes { has_fault, .. } = *self.disputes();
        let host = self.disputes().host(node);
        if !(may_be_wrong || host.has_flipped_copy || has_fault && is_outvoted) {
            return violated(format!("node {node} rebuilds a state that has no fault"));
        }
        if let Some((at, before)) = host.rebuilt.replace((now, newest))
            && before == newest
            && now.since(at) < BACKOFF.0
        {
            return violated(format!("node {node} rebuilds again without a backoff"));
        }
        self.stop(node, 1_000);
        Ok(())
    }

    /// Handles the end of a node whose hash differs. The application opens it again.
    pub(super) fn on_other_hash(&mut self, node: NodeId) -> Checked {
        if !self.disputes.as_ref().is_some_and(|it| it.has_fault) {
            return violated(format!("node {node} takes its hash for wrong"));
        }
        self.trace.count("a node stopped because of its hash");
        self.stop(node, 1_000);
        Ok(())
    }

    /// Ends the faults, and waits until no trace of them is left.
    pub(super) fn check_healing(&mut self) -> Checked {
        for node in self.ids() {
            self.install(node, Build::Right);
            self.disputes().host(node).memory.set(0);
            if self.machine(node).is_power_failing {
                self.stop(node, 1_000);
            }
        }
        let applied =
            self.machines.values().filter_map(|it| Some(it.process.as_ref()?.applied.index));
        let newest = applied.max().unwrap_or(0);
        loop {
            let is_healed = |node: &NodeId| {
                self.machines[node].process.as_ref().is_some_and(|process| {
                    let shared = &process.runtime.shared;
                    shared.store.reader.bounds().0 > newest
                        && shared.history.check_report().failure.is_none()
                        && shared.history.comparison_report().warning.is_none()
                }) && self.has_right_state(*node)
            };
            let Some(node) = self.ids().into_iter().find(|node| !is_healed(node)) else {
                self.trace.count("a cluster has healed its states");
                return Ok(());
            };
            if self.disputes().is_unprotected {
                return Ok(());
            } else if self.queue.now().0 > STORM_US + HEALING_US_MAX {
                let process = self.machines[&node].process.as_ref().map(|it| {
                    let history = &it.runtime.shared.history;
                    (&it.runtime, history.check_report(), history.comparison_report())
                });
                return violated(format!("node {node} does not heal: {process:?}"));
            }
            self.run_until(self.queue.now().0 + 500_000)?;
        }
    }
}
