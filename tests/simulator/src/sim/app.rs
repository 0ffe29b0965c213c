//! The scenario of an `App`: the library's typed front on the real step machines, through faults and an upgrade.
//!
//! Each process has a handle with the production `Caller`, which `app/calls.rs` drives as `Replicated` does. The checks:
//! - a call takes effect at most once: exactly once if it has a reply, and never if its error says so (`app/ledger.rs`);
//! - replies and reads are linearizable, and the time and the version never step back;
//! - no node meets an unknown command, and all nodes have equal outcomes and checkpoints (`app/process.rs`);
//! - after the faults every call is answered, and the sessions keep no replies (`app/ending.rs`).

mod calls;
mod ending;
mod faults;
mod ledger;
mod operator;
mod process;
mod program;
mod reads;
mod versions;
mod workload;

use std::collections::BTreeMap;

use election::{Micros, NodeId, VoterId};
use replicated_log::{datadir::level_hold::Hold, node::PeerEvent};
use replication::{LINEAGE_LEVEL, Settings, Watermarks};

use self::{
    calls::{CallId, Handle, Step},
    ledger::Ledger,
    operator::Operator,
    process::{Process, ProcessEvent},
    program::Outcome,
    workload::Workload,
};
use super::{
    Options, Report,
    clock::{Clocks, Queue},
    disk::SimDisk,
    fault_mix::NetworkConditions,
    invariants::{Checked, Violation},
    mesh::Mesh,
    network::{NetEvent, Network},
    node::{Setup, genesis},
    panics,
    rng::Rng,
    runtime::Resync,
    trace::{self, Trace},
};

/// The scenario runs for one seed in this many.
pub(super) const EVERY: u64 = 4;
/// Duration of the fault-injection phase.
const STORM_US: u64 = 20_000_000;

#[derive(Debug)]
enum Event {
    Net(NetEvent),
    Start(NodeId),
    /// An event for one process, which is ignored if that has ended. So are the next four.
    Process {
        node: NodeId,
        incarnation: u64,
        event: ProcessEvent,
    },
    Load {
        node: NodeId,
        handle: u64,
    },
    CallerTick {
        node: NodeId,
        handle: u64,
    },
    Call(NodeId, CallId, Step),
    Read(NodeId, u64),
    /// An attempt whose caller was told that its outcome is unknown reaches a node.
    LateAttempt(Vec<u8>),
    Fault,
    Reconnect(NodeId),
    Unblock(NodeId, NodeId),
    SpaceFreed(NodeId),
    Operate,
}

impl From<NetEvent> for Event {
    fn from(event: NetEvent) -> Self {
        Self::Net(event)
    }
}

/// A simulated host.
#[derive(Debug)]
struct Host {
    disk: SimDisk,
    /// The file `SEEN`.
    watermarks: Watermarks,
    /// The file `HOLD_LEVEL`.
    hold: Hold,
    clocks: Clocks,
    /// The `App::VERSION` of its program.
    version: u16,
    incarnation: u64,
    /// The program is not started before this time.
    off_until: Micros,
    /// An I/O error or a power cut is scheduled.
    is_disk_failing: bool,
    was_damaged: bool,
    was_wiped: bool,
    process: Option<Process>,
    /// The process, while it has no state and only fetches one.
    resync: Option<Resync<Outcome>>,
    /// It outlasts the reopening of its node.
    handle: Option<Handle>,
}

#[derive(Debug)]
struct AppWorld {
    queue: Queue<Event>,
    rng: Rng,
    setup: Setup,
    hosts: BTreeMap<NodeId, Host>,
    network: Network,
    workload: Workload,
    operator: Operator,
    ledger: Ledger,
    /// The only node whose disk is corrupted or wiped, so that enough intact copies always remain.
    victim: Option<NodeId>,
    has_wrong_clocks: bool,
    faults: u64,
    trace: Trace,
}

/// Runs the scenario for one seed. A panic counts as a violation.
pub(super) fn run(seed: u64, options: &Options) -> Report {
    let mut world = AppWorld::new(seed, options);
    let violation = match panics::caught(|| world.run()) {
        Ok(Ok(())) => None,
        Ok(Err(Violation(reason))) | Err(reason) => Some(reason),
    };
    Report {
        nodes: world.hosts.len() as u64,
        faults: world.faults,
        operations: world.ledger.effect_count(),
        ..Report::of_scenario(seed, " --app", &world.trace, world.queue.now(), violation)
    }
}

impl AppWorld {
    fn new(seed: u64, options: &Options) -> Self {
        let mut rng = Rng::new(seed.rotate_left(40) ^ 0xa99);
        let ids: Vec<NodeId> = (1..=*rng.pick(&[1, 2, 3, 3, 3, 3, 4, 5])).map(NodeId).collect();
        let auto_shrink = rng.chance(300);
        let (dead_after, solo_after) = (Micros::from_millis(400), Micros::from_millis(400));
        let settings = Settings { auto_shrink, dead_after, solo_after, ..Settings::default() };
        let victim = (ids.len() > 2 && !auto_shrink && rng.chance(700)).then(|| *rng.pick(&ids));
        let (operator, version) = Operator::draw(&ids, victim, &mut rng);
        let has_wrong_clocks = rng.chance(400);
        let mut host = |id: &NodeId| {
            let host = Host {
                disk: SimDisk::new(rng.next_u64()),
                watermarks: Watermarks::default(),
                hold: Hold::default(),
                clocks: if has_wrong_clocks { Clocks::new(&mut rng) } else { Clocks::EXACT },
                version,
                incarnation: 0,
                off_until: Micros(0),
                is_disk_failing: false,
                was_damaged: false,
                was_wiped: false,
                process: None,
                resync: None,
                handle: None,
            };
            (*id, host)
        };
        let hosts = ids.iter().map(&mut host).collect();
        let conditions = NetworkConditions {
            latency_us: [*rng.pick(&[500, 5_000]), *rng.pick(&[500, 5_000, 20_000]), 500],
            spike_per_mille: *rng.pick(&[0, 10, 100]),
            drop_per_mille: *rng.pick(&[0, 0, 20, 100]),
            duplicate_per_mille: *rng.pick(&[0, 20, 100]),
            reorder_per_mille: *rng.pick(&[0, 100, 500]),
            idle_us: *rng.pick(&[100_000, 1_000_000, 10_000_000]),
            ..NetworkConditions::CALM
        };
        Self {
            queue: Queue::new(),
            setup: Setup::draw(LINEAGE_LEVEL, &genesis(&ids, settings), &mut rng),
            hosts,
            network: Network::new(&ids, conditions, rng.fork()),
            workload: Workload::draw(&mut rng),
            operator,
            ledger: Ledger::default(),
            victim,
            has_wrong_clocks,
            faults: 0,
            trace: Trace::new(seed, options.print_events),
            rng,
        }
    }

    fn run(&mut self) -> Checked {
        for node in self.ids() {
            self.queue.after(0, Event::Start(node));
        }
        self.network.dial_all(&mut self.queue);
        let first_us = self.rng.below(1_000_000);
        self.queue.after(first_us, Event::Fault);
        self.queue.after(first_us, Event::Operate);
        self.run_for(STORM_US)?;
        self.check_ending()
    }

    fn run_for(&mut self, duration_us: u64) -> Checked {
        let end = self.queue.now().plus(Micros(duration_us));
        while self.queue.now() < end
            && let Some(event) = self.queue.next()
        {
            match event {
                Event::Net(event) => self.network_event(event)?,
                Event::Start(node) => self.start(node)?,
                Event::Process { node, incarnation, event } => {
                    self.process_event(node, incarnation, event)?;
                }
                Event::Load { node, handle } => self.load(node, handle)?,
                Event::CallerTick { node, handle } => self.tick_caller(node, handle)?,
                Event::Call(node, call, step) => self.step_call(node, call, step)?,
                Event::Read(node, read) => self.attempt_read(node, read)?,
                Event::LateAttempt(request) => self.deliver_late(request)?,
                Event::Fault => self.inject_fault()?,
                Event::Reconnect(node) => self.isolate(node, false),
                Event::Unblock(from, to) => self.network.unblock(from, to, &mut self.queue),
                Event::SpaceFreed(node) => self.host(node).disk.set_capacity(None),
                Event::Operate => self.operate()?,
            }
        }
        Ok(())
    }

    const fn is_stormy(&self) -> bool {
        self.queue.now().0 < STORM_US
    }

    fn host(&mut self, node: NodeId) -> &mut Host {
        self.hosts.get_mut(&node).expect("hosts are never removed")
    }

    fn draw_node(&mut self) -> NodeId {
        NodeId(self.rng.within(1, self.hosts.len() as u64))
    }

    fn trace_event(&mut self, what: &'static str, node: NodeId, first: u64, second: u64) {
        self.trace.event(self.queue.now(), trace::Event { what, node: node.0, first, second });
    }
}

impl Mesh for AppWorld {
    type Event = Event;

    fn network(&mut self) -> (&mut Network, &mut Queue<Event>) {
        (&mut self.network, &mut self.queue)
    }

    fn ids(&self) -> Vec<NodeId> {
        self.hosts.keys().copied().collect()
    }

    fn identity(&self, node: NodeId) -> Option<VoterId> {
        let Host { process, resync, .. } = &self.hosts[&node];
        process.as_ref().map(|it| it.runtime.me).or_else(|| Some(resync.as_ref()?.me))
    }

    fn on_peer(&mut self, node: NodeId, event: PeerEvent) -> Checked {
        let now = self.enter(node);
        match self.host(node) {
            Host { process: Some(process), .. } => process.runtime.on_peer(&now, event),
            Host { resync: Some(resync), .. } => resync.on_peer(&now, event),
            Host { .. } => {}
        }
        self.handle_outputs(node)
    }
}
