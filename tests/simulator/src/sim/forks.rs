//! The fork scenario: operators restore old disk snapshots and fence commands falsely report success, so that nodes
//! commit conflicting histories.
//!
//! The main scenario checks that there is one history, which these faults break on purpose. Here the checks are:
//! - no node ever serves an entry from a history other than its own (`forks/histories.rs`);
//! - a node halts with a fork error only if its history has really forked, and both histories contain the entry
//!   that it reports as the last common one;
//! - once the network has healed, every running node knows which other nodes have a different history.
//!
//! Half of the seeds have a careful operator, and must never fork (`forks/restores.rs`).
//!
//! The nodes run the production code of the replicated log. The state is a running hash and the
//! list of live entries, because a chat client could not follow two histories.
//!
//! A second run keeps that hash in a database (`forks/on_disk.rs`), and sends batches. The database must always have the
//! value of the node's own history, and equal histories must have equal checkpoints.
//!
//! A third run has one history, and damages the states instead (`forks/disputes.rs`).
//!
//! Each can also run with an upgrade to a version that shares entries (`forks/sharing.rs`).

mod batches;
mod database;
mod disputes;
mod histories;
mod on_disk;
mod process;
mod restores;
mod sharing;
mod state;

use std::collections::BTreeMap;

use chat::limits::NEWEST_LEVEL;
use election::{Micros, NodeId, VoterId};
use replicated_log::node::PeerEvent;
use replication::{ClusterConfig, Settings, Watermarks};

pub(super) use self::sharing::{SHARING_EVERY, run_sharing};
use self::{
    disputes::Disputes,
    histories::{Histories, Tip},
    process::Process,
    restores::{Careful, Snapshot},
};
use super::{
    Options, Report,
    clock::Queue,
    disk::SimDisk,
    fault_mix::NetworkConditions,
    invariants::{Checked, Violation, violated},
    mesh::Mesh,
    network::{NetEvent, Network},
    node::{Setup, genesis},
    panics,
    rng::Rng,
    trace::{self, Trace},
};

/// One seed in this many also runs with a database.
pub(super) const DATABASE_EVERY: u64 = 4;
/// Duration of the fault-injection phase.
const STORM_US: u64 = 25_000_000;
/// Duration of the fault-free phase, in which nodes reconnect and compare their histories.
const CALM_US: u64 = 6_000_000;
/// Extra time to connect and compare histories, for a process that started just before the fault-free phase ended.
const COMPARE_US: u64 = 1_000_000;

#[derive(Debug)]
enum Event {
    Net(NetEvent),
    Start(NodeId),
    /// An event for one process. It is ignored if that process has ended.
    Process {
        node: NodeId,
        incarnation: u64,
        event: process::ProcessEvent,
    },
    Fault,
    Reconnect(NodeId),
    Upgrade(NodeId),
    SpaceFreed(NodeId),
}

impl From<NetEvent> for Event {
    fn from(event: NetEvent) -> Self {
        Self::Net(event)
    }
}

/// A node's data directory, which is what a virtual machine snapshot captures.
#[derive(Debug)]
struct DataDir {
    disk: SimDisk,
    /// The file `SEEN`, and the boot record, which no snapshot restores.
    watermarks: Watermarks,
    has_fork_marker: bool,
}

#[derive(Debug)]
struct Machine<const IS_ON_DISK: bool> {
    data: DataDir,
    snapshot: Option<Snapshot>,
    incarnation: u64,
    /// The machine is not started before this time.
    off_until: Micros,
    /// An I/O error is the power cut that was scheduled.
    is_power_failing: bool,
    /// The log of the last process, which may have installed a checkpoint just before such a cut.
    last_tips: BTreeMap<u64, Tip>,
    /// Whether its program is the version that shares entries.
    is_upgraded: bool,
    process: Option<Process<IS_ON_DISK>>,
}

#[derive(Debug)]
struct ForkWorld<const IS_ON_DISK: bool> {
    queue: Queue<Event>,
    rng: Rng,
    setup: Setup,
    machines: BTreeMap<NodeId, Machine<IS_ON_DISK>>,
    network: Network,
    histories: Histories,
    /// The end of the history in each checkpoint, by its index and checksum.
    checkpoints: BTreeMap<(u64, u32), Tip>,
    /// Whether nodes have a fence command that reports success without powering anything off.
    fence_lies: bool,
    /// Whether nodes write the file `SEEN`. Without it, a restarted node regards all entries after its newest
    /// checkpoint as uncommitted.
    writes_watermarks: bool,
    /// Only if the operator does nothing that may fork the history.
    careful: Option<Careful>,
    /// Only in the scenario of wrong states.
    disputes: Option<Disputes>,
    /// Only in a run with sharing: the time from which a machine gets the new version when it starts.
    upgrade_at: Option<Micros>,
    faults: u64,
    trace: Trace,
}

/// Runs the fork scenario of one seed.
pub(super) fn run<const IS_ON_DISK: bool>(seed: u64, options: &Options) -> Report {
    let flag = if IS_ON_DISK { " --database" } else { " --forks" };
    ForkWorld::<IS_ON_DISK>::new(seed, options, false).report(seed, flag)
}

/// Runs the scenario of wrong states, in memory or on disk.
pub(super) fn run_disputes(seed: u64, options: &Options) -> Report {
    if seed.is_multiple_of(2) {
        ForkWorld::<false>::new(seed, options, true).report(seed, " --disputes")
    } else {
        ForkWorld::<true>::new(seed, options, true).report(seed, " --disputes")
    }
}

impl<const IS_ON_DISK: bool> ForkWorld<IS_ON_DISK> {
    fn new(seed: u64, options: &Options, has_disputes: bool) -> Self {
        let mut rng = Rng::new(!seed ^ u64::from(has_disputes) << 63);
        let sizes = if has_disputes { [1, 2, 3, 3, 5] } else { [2, 3, 3, 4, 5] };
        let ids: Vec<NodeId> = (1..=*rng.pick(&sizes)).map(NodeId).collect();
        let disputes = has_disputes.then(|| Disputes::draw(&ids, &mut rng));
        let is_calm = disputes.as_ref().is_some_and(|it| it.is_calm);
        let auto_shrink = !has_disputes || !is_calm && rng.chance(500);
        let (dead_after, solo_after) = (Micros::from_millis(400), Micros::from_millis(400));
        let settings = Settings { auto_shrink, dead_after, solo_after, ..Settings::default() };
        let genesis = ClusterConfig { level: NEWEST_LEVEL, ..genesis(&ids, settings) };
        let mut machine = |id: &NodeId| {
            let disk = SimDisk::new(rng.next_u64());
            let data = DataDir { disk, watermarks: Watermarks::default(), has_fork_marker: false };
            (
                *id,
                Machine {
                    data,
                    snapshot: None,
                    incarnation: 0,
                    off_until: Micros(0),
                    is_power_failing: false,
                    last_tips: BTreeMap::new(),
                    is_upgraded: false,
                    process: None,
                },
            )
        };
        let machines = ids.iter().map(&mut machine).collect();
        let conditions = NetworkConditions {
            latency_us: [*rng.pick(&[500, 5_000]), *rng.pick(&[500, 5_000]), 500],
            drop_per_mille: *rng.pick(&[0, 0, 50]),
            reorder_per_mille: *rng.pick(&[0, 100]),
            // A long timeout keeps a link open while the history forks.
            idle_us: *rng.pick(&[100_000, 100_000, 10_000_000]),
            redial_us: 200_000,
            ..NetworkConditions::CALM
        };
        let is_careful = rng.chance(500) && !has_disputes;
        Self {
            queue: Queue::new(),
            setup: Setup::draw(NEWEST_LEVEL, &genesis, &mut rng),
            machines,
            network: Network::new(
                &ids,
                if is_calm { NetworkConditions::CALM } else { conditions },
                rng.fork(),
            ),
            histories: Histories::default(),
            checkpoints: BTreeMap::new(),
            fence_lies: rng.chance(400) && !has_disputes && !is_careful,
            writes_watermarks: rng.chance(700) || is_careful,
            careful: is_careful.then(Careful::default),
            disputes,
            upgrade_at: None,
            faults: 0,
            trace: Trace::new(seed, options.print_events),
            rng,
        }
    }

    /// A panic counts as a violation.
    fn report(mut self, seed: u64, flag: &str) -> Report {
        let violation = match panics::caught(|| self.run()) {
            Ok(Ok(())) => None,
            Ok(Err(Violation(reason))) | Err(reason) => Some(reason),
        };
        Report {
            nodes: self.machines.len() as u64,
            faults: self.faults,
            ..Report::of_scenario(seed, flag, &self.trace, self.queue.now(), violation)
        }
    }

    fn run(&mut self) -> Checked {
        for node in self.ids() {
            self.queue.after(0, Event::Start(node));
        }
        self.network.dial_all(&mut self.queue);
        if self.disputes.is_some() {
            self.queue.after(disputes::HEALTHY_US, Event::Fault);
            self.run_until(STORM_US)?;
            return self.check_healing();
        }
        self.queue.after(1_000_000, Event::Fault);
        self.run_until(STORM_US + CALM_US)?;
        self.check_waits_have_ended()?;
        self.check_forks_are_known()
    }

    fn run_until(&mut self, end_us: u64) -> Checked {
        while self.queue.now().0 < end_us
            && let Some(event) = self.queue.next()
        {
            match event {
                Event::Net(event) => self.network_event(event)?,
                Event::Start(node) => self.start(node)?,
                Event::Process { node, incarnation, event } => {
                    self.process_event(node, incarnation, event)?;
                }
                Event::Fault => self.inject_fault()?,
                Event::Upgrade(node) => self.upgrade(node),
                Event::SpaceFreed(node) => self.report_space(node, 1 << 30)?,
                Event::Reconnect(node) => self.partition(node, false),
            }
        }
        Ok(())
    }

    fn machine(&mut self, node: NodeId) -> &mut Machine<IS_ON_DISK> {
        self.machines.get_mut(&node).expect("machines are never removed")
    }

    fn trace_event(&mut self, what: &'static str, node: NodeId, first: u64, second: u64) {
        self.trace.event(self.queue.now(), trace::Event { what, node: node.0, first, second });
    }

    fn inject_fault(&mut self) -> Checked {
        let left_us = STORM_US.saturating_sub(self.queue.now().0);
        if left_us == 0 {
            return Ok(());
        }
        let ids = self.ids();
        let node = *self.rng.pick(&ids);
        let lasts_us = self.rng.within(500_000, 8_000_000).min(left_us);
        self.faults += 1;
        let next_us = self.rng.within(200_000, 2_000_000);
        self.queue.after(next_us, Event::Fault);
        if self.disputes.is_some() {
            return self.inject_wrong_state(node, lasts_us);
        }
        if self.upgrade_at.is_some() {
            self.inject_proposal_fault(lasts_us)?;
        }
        match self.rng.below(10) {
            0..3 => self.stop(node, lasts_us),
            3..5 => {
                self.partition(node, true);
                self.queue.after(lasts_us, Event::Reconnect(node));
            }
            5..8 => self.take_snapshots(),
            _ => self.restore(node, lasts_us),
        }
        if IS_ON_DISK {
            let node = *self.rng.pick(&ids);
            self.inject_database_fault(node)?;
        }
        Ok(())
    }

    fn partition(&mut self, node: NodeId, blocks: bool) {
        self.trace_event("partition", node, u64::from(blocks), 0);
        self.isolate(node, blocks);
    }

    fn check_forks_are_known(&mut self) -> Checked {
        let unnoticed = self.unnoticed_forks();
        if unnoticed.is_empty() {
            return Ok(());
        }
        self.run_until(self.queue.now().0 + COMPARE_US)?;
        match self.unnoticed_forks().into_iter().find(|pair| unnoticed.contains(pair)) {
            Some([(one, _), (other, _)]) => {
                violated(format!("node {one} has not noticed the fork from node {other}"))
            }
            None => Ok(()),
        }
    }

    /// Returns the pairs of running processes whose histories differ although the first has not detected it. A
    /// process is identified by node id and incarnation.
    fn unnoticed_forks(&mut self) -> Vec<[(NodeId, u64); 2]> {
        let running = || {
            let machines = self.machines.values();
            machines.filter_map(|machine| Some((machine.process.as_ref()?, machine.incarnation)))
        };
        let mut unnoticed = Vec::new();
        for ((one, incarnation), (other, other_incarnation)) in
            running().flat_map(|one| running().map(move |other| (one, other)))
        {
            if !self.histories.differ(one.applied, other.applied) {
                continue;
            }
            if !one.runtime.replica().forks().iter().any(|(peer, _)| *peer == other.runtime.me) {
                unnoticed.push([
                    (one.runtime.me.node, incarnation),
                    (other.runtime.me.node, other_incarnation),
                ]);
            } else if one.runtime.replica().status().leader.is_some() {
                self.trace.count("a node kept serving despite a fork");
            }
        }
        unnoticed
    }
}

impl<const IS_ON_DISK: bool> Mesh for ForkWorld<IS_ON_DISK> {
    type Event = Event;

    fn network(&mut self) -> (&mut Network, &mut Queue<Event>) {
        (&mut self.network, &mut self.queue)
    }

    fn ids(&self) -> Vec<NodeId> {
        self.machines.keys().copied().collect()
    }

    fn identity(&self, node: NodeId) -> Option<VoterId> {
        self.machines[&node].process.as_ref().map(|process| process.runtime.me)
    }

    fn on_peer(&mut self, node: NodeId, event: PeerEvent) -> Checked {
        self.with_runtime(node, |runtime, now| runtime.on_peer(now, event))
    }
}
