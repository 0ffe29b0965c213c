//! The main event loop of one seed: a cluster, its clients and its faults.
//!
//! A seed has two phases. In the first, called the storm, faults are injected from a mix that changes every few
//! seconds, and only safety invariants are checked. In the second, all faults heal. Within a time limit the cluster
//! must then elect a leader, finish all client operations and converge to the same index and hash.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use election::{Micros, NodeId};

use super::{
    Options, Report,
    clock::Queue,
    duties::{Duties, push::Pushes, scheduled::Planner, wrong_clocks::WrongClocks},
    fault_mix::{Fault, Mix},
    feature_levels::{Levels, oldest_build},
    fencing::{FenceEvent, Survival},
    generated::Generated,
    import::Importer,
    invariants::{Checked, Checkers, Violation, violated},
    liveness::LivenessCheck,
    network::{Admission, NetEvent, Network, Packet},
    node::{Failure, Node, genesis},
    panics,
    rng::Rng,
    runtime::Timer,
    time_checks::TimeChecks,
    tolerance::ToleranceCheck,
    trace::{self, Trace},
    workload::{ClientEvent, Workload, initial_state},
};

/// Minimum duration of the storm, the phase in which faults are injected.
pub(super) const STORM_US_MIN: u64 = 30_000_000;
/// The storm continues until this many faults were injected.
const FAULTS_MIN: u64 = 20;
/// The storm continues until this many operations were started.
const OPERATIONS_MIN: u64 = 100;
/// Maximum duration of the storm.
const STORM_US_MAX: u64 = 120_000_000;
/// Minimum average rate of operations during the storm.
const OPERATIONS_PER_S: u64 = 20;
/// Time limit for a healed cluster to elect a leader, finish all work and converge.
const RECOVERY_US_MAX: u64 = 10_000_000;
/// Extra time for auto-shrinking clusters, which re-add a flapping node with increasing delay.
const GROWTH_US_MAX: u64 = 20_000_000;
/// Minimum number of operations that clients start after the faults heal.
const RECOVERY_OPERATIONS: u64 = 20;

/// A scheduled event.
#[derive(Debug)]
pub(crate) enum Event {
    Net(NetEvent),
    /// The next turn of one of a node's threads.
    Timer {
        node: NodeId,
        incarnation: u64,
        timer: Timer,
    },
    /// A node's periodic work.
    Tick {
        node: NodeId,
        incarnation: u64,
    },
    Restart {
        node: NodeId,
    },
    /// The end of a node's graceful shutdown.
    ShutdownComplete {
        node: NodeId,
        incarnation: u64,
    },
    /// A full disk has free space again.
    SpaceFreed {
        node: NodeId,
    },
    Fence(FenceEvent),
    Client(ClientEvent),
    Fault {
        mix_number: u64,
    },
    /// A new leader crashes, if it still leads.
    Depose {
        node: NodeId,
        incarnation: u64,
        mix_number: u64,
    },
    NextMix,
    /// The next step of an operator who replaces every founder.
    ReplaceFounders,
    Reconnect {
        partition: u64,
    },
    /// Checks whether the storm or the recovery is over.
    CheckProgress,
}

/// The whole simulation state.
#[derive(Debug)]
pub(crate) struct World {
    pub(super) queue: Queue<Event>,
    pub(super) rng: Rng,
    pub(super) nodes: BTreeMap<NodeId, Node>,
    pub(super) network: Network,
    pub(super) workload: Workload,
    pub(super) checkers: Checkers,
    /// The state after every entry that any node has applied. It is folded here, without the replicated log.
    pub(super) reference: chat::State,
    /// The commands among those entries, with their outcomes.
    pub(super) commands: BTreeMap<u64, (Bytes, chat::Outcome)>,
    pub(super) levels: Levels,
    /// This and the next four exist only in the scenario of duties.
    pub(super) duties: Option<Duties>,
    pub(super) pushes: Option<Pushes>,
    pub(super) importer: Option<Importer>,
    pub(super) generated: Option<Generated>,
    pub(super) planner: Option<Planner>,
    /// Only in the scenario of wrong clocks, which has `duties` but no clients.
    pub(super) wrong_clocks: Option<WrongClocks>,
    pub(super) survival: Survival,
    /// The founders, while an operator is to replace them all.
    pub(super) retiring: Vec<NodeId>,
    /// Until this time, a pending fence command may power a node off.
    pub(super) commands_until: Micros,
    pub(super) trace: Trace,
    pub(super) mix: Mix,
    /// The sequence number of the current fault mix. Fault events scheduled under an earlier mix are ignored.
    pub(super) mix_number: u64,
    pub(super) faults: u64,
    /// Active partitions, with the directions that each blocks.
    pub(super) partitions: BTreeMap<u64, Vec<(NodeId, NodeId)>>,
    /// A bit of some state has been flipped.
    pub(super) has_flipped: bool,
    pub(super) is_healed: bool,
    pub(super) tolerance: ToleranceCheck,
    pub(super) liveness: LivenessCheck,
    pub(super) time_checks: TimeChecks,
    pub(super) healed_at: Micros,
    /// The start of the recovery time limit. Every later disturbance resets it.
    pub(super) calm_since: Micros,
    begun_in_storm: u64,
    /// Extra time for the recovery, because the storm has lengthened the timeouts.
    slowed_us: u64,
    /// The highest committed index at the time when the clients finished.
    pub(super) quiet_since: Option<u64>,
    is_over: bool,
    /// Disabled faults.
    pub(super) without: BTreeSet<Fault>,
    /// Overrides the duration of the storm.
    pub(super) storm_us: Option<u64>,
    /// Whether the minimum-activity check is skipped, for example because options restrict this seed.
    is_reduced: bool,
}

impl From<NetEvent> for Event {
    fn from(event: NetEvent) -> Self {
        Self::Net(event)
    }
}

impl World {
    /// Creates the cluster for a seed, without running any event. No node starts with a build below `oldest_build`.
    pub(super) fn new(seed: u64, options: &Options, oldest_build: u16) -> Self {
        let mut rng = Rng::new(seed);
        let size = options.nodes.unwrap_or_else(|| *rng.pick(&[1, 2, 3, 3, 3, 4, 5, 5]));
        let ids: Vec<NodeId> = (1..=size).map(NodeId).collect();
        let (survival, settings) = Survival::draw(seed, options.survival);
        let genesis = genesis(&ids, settings);
        let nodes = Node::cluster(&ids, &genesis, oldest_build, &mut rng);
        let network = Network::new(&ids, Mix::CALM.conditions, rng.fork());
        let workload = Workload::new(&ids, options.clients, rng.fork());
        Self {
            queue: Queue::new(),
            nodes,
            network,
            workload,
            checkers: Checkers::new(&genesis),
            reference: initial_state().0,
            commands: BTreeMap::new(),
            levels: Levels::new(oldest_build),
            duties: None,
            pushes: None,
            importer: None,
            generated: None,
            planner: None,
            wrong_clocks: None,
            survival,
            retiring: Vec::new(),
            commands_until: Micros(0),
            trace: Trace::new(seed, options.print_events),
            mix: Mix::CALM,
            mix_number: 0,
            faults: 0,
            partitions: BTreeMap::new(),
            has_flipped: false,
            is_healed: false,
            tolerance: ToleranceCheck::NotStarted,
            liveness: LivenessCheck::NotStarted,
            time_checks: TimeChecks::default(),
            healed_at: Micros(0),
            calm_since: Micros(0),
            begun_in_storm: 0,
            slowed_us: 0,
            quiet_since: None,
            is_over: false,
            without: options.without.clone(),
            storm_us: options.storm_ms.map(|ms| ms * 1_000),
            is_reduced: !options.as_flags().is_empty(),
            rng,
        }
    }

    /// Runs the seed.
    pub(crate) fn run(&mut self) -> Checked {
        for node in self.nodes.keys().copied().collect::<Vec<_>>() {
            let first_start_us = self.rng.below(100_000);
            self.queue.after(first_start_us, Event::Restart { node });
        }
        self.network.dial_all(&mut self.queue);
        if self.wrong_clocks.is_none() {
            self.workload.begin(&mut self.queue);
        }
        self.queue.after(1_000_000, Event::NextMix);
        self.plan_founder_replacement();
        self.queue.after(self.storm_us.unwrap_or(STORM_US_MIN), Event::CheckProgress);
        while !self.is_over {
            let Some(event) = self.queue.next() else {
                return violated("the event queue is empty".into());
            };
            self.handle_event(event)?;
        }
        self.final_checks()
    }

    /// Builds the seed's report.
    pub(crate) fn report(&mut self, seed: u64, flags: String, violation: Option<String>) -> Report {
        self.trace.add("messages lost, duplicated or reordered", self.network.message_faults);
        self.trace.add("an operation was abandoned", self.workload.abandoned());
        self.trace.add("a split vote", self.checkers.split_votes());
        self.trace.add("operations acknowledged", self.workload.acknowledged());
        Report {
            seed,
            nodes: u64::try_from(self.nodes.len()).expect("the number is small"),
            virtual_us: self.queue.now().0,
            faults: self.faults,
            operations: self.workload.acknowledged(),
            hash: self.trace.hash(),
            counters: self.trace.counters().clone(),
            tail: if violation.is_some() { self.trace.tail() } else { Vec::new() },
            violation,
            flags,
        }
    }

    /// Records an event in the trace.
    pub(super) fn trace_event(
        &mut self,
        what: &'static str,
        node: NodeId,
        first: u64,
        second: u64,
    ) {
        let event = trace::Event { what, node: node.0, first, second };
        self.trace.event(self.queue.now(), event);
    }

    /// Returns the running nodes.
    pub(super) fn nodes_up(&self) -> Vec<NodeId> {
        self.nodes.iter().filter(|(_, node)| node.is_up()).map(|(&id, _)| id).collect()
    }

    /// Returns the node with the highest term among those that consider themselves leader.
    pub(super) fn leader(&self) -> Option<NodeId> {
        let leads = self.nodes.iter().filter_map(|(&id, node)| Some((node.leads()?, id)));
        leads.max().map(|(_, id)| id)
    }

    pub(super) fn node_mut(&mut self, id: NodeId) -> &mut Node {
        self.nodes.get_mut(&id).expect("nodes are never removed")
    }

    fn handle_event(&mut self, event: Event) -> Checked {
        if let Some(until) = self.paused(&event) {
            self.queue.at(until, event);
            return Ok(());
        }
        match event {
            Event::Net(event) => self.network_event(event),
            Event::Timer { node, incarnation, timer } => self.on_timer(node, incarnation, timer),
            Event::Tick { node, incarnation } => self.tick(node, incarnation),
            Event::Restart { node } => self.start(node),
            Event::ShutdownComplete { node, incarnation } => {
                self.complete_shutdown(node, incarnation)
            }
            Event::SpaceFreed { node } => {
                self.free_disk(node);
                Ok(())
            }
            Event::Fence(event) => self.fence_event(event),
            Event::Client(event) => self.client_event(event),
            Event::Fault { mix_number } => {
                if mix_number == self.mix_number {
                    self.inject_fault()
                } else {
                    Ok(())
                }
            }
            Event::Depose { node, incarnation, mix_number } => {
                self.depose(node, incarnation, mix_number);
                Ok(())
            }
            Event::NextMix => {
                self.next_mix();
                Ok(())
            }
            Event::ReplaceFounders => self.replace_founders(),
            Event::Reconnect { partition } => {
                self.end_partition(partition);
                Ok(())
            }
            Event::CheckProgress => self.check_progress(),
        }
    }

    /// Returns when the event's node resumes, if it is paused.
    fn paused(&self, event: &Event) -> Option<Micros> {
        let node = match event {
            Event::Timer { node, .. }
            | Event::Tick { node, .. }
            | Event::ShutdownComplete { node, .. } => *node,
            Event::Net(NetEvent::Up { at, .. } | NetEvent::Lost { at, .. }) => *at,
            Event::Net(NetEvent::Arrive(packet)) => packet.to.node,
            Event::Client(event) => event.node()?,
            Event::Fence(event) => event.node()?,
            Event::Net(NetEvent::Dial(_) | NetEvent::Idle { .. })
            | Event::Restart { .. }
            | Event::SpaceFreed { .. }
            | Event::Fault { .. }
            | Event::Depose { .. }
            | Event::NextMix
            | Event::ReplaceFounders
            | Event::Reconnect { .. }
            | Event::CheckProgress => return None,
        };
        let until = self.nodes.get(&node)?.paused_until;
        (until > self.queue.now()).then_some(until)
    }

    fn network_event(&mut self, event: NetEvent) -> Checked {
        match event {
            NetEvent::Dial(pair) => {
                self.dial(pair);
                Ok(())
            }
            NetEvent::Up { at, peer, epoch } => self.link_up(at, peer, epoch),
            NetEvent::Lost { at, peer, epoch, stepped_down } => {
                if self.network.learn_lost(at, peer, epoch) {
                    self.link_lost(at, peer, stepped_down)?;
                }
                Ok(())
            }
            NetEvent::Idle { pair, epoch } => {
                self.network.idle(pair, epoch, &mut self.queue);
                Ok(())
            }
            NetEvent::Arrive(packet) => self.arrive(packet),
        }
    }

    fn arrive(&mut self, packet: Packet) -> Checked {
        match self.network.admit(&packet) {
            Admission::Drop => Ok(()),
            Admission::Deliver => self.receive(packet),
            Admission::UpFirst(epoch) => {
                self.link_up(packet.to.node, packet.from.node, epoch)?;
                self.receive(packet)
            }
        }
    }

    fn client_event(&mut self, event: ClientEvent) -> Checked {
        match event {
            ClientEvent::Begin { client } => {
                self.workload.begin_one(client, &mut self.queue);
                Ok(())
            }
            ClientEvent::Request { key, node } => match self.workload.request_for(key) {
                Some(client_request) => self.handle_request(node, key, client_request),
                None => Ok(()),
            },
            ClientEvent::CommandResponse { key, reply } => {
                let client = u64::try_from(key.client).expect("the number is small");
                self.trace_event("answer", NodeId(0), client, key.operation);
                self.workload.handle_response(key, reply, &mut self.queue)
            }
            ClientEvent::Timeout { key } => {
                self.workload.retry(key, &mut self.queue);
                Ok(())
            }
        }
    }

    /// Heals all faults when the storm is over, and stops when recovery is complete.
    fn check_progress(&mut self) -> Checked {
        let now = self.queue.now();
        if !self.is_healed {
            let enough = self.faults >= FAULTS_MIN && self.workload.begun() >= OPERATIONS_MIN;
            if enough || now.0 >= self.storm_us.unwrap_or(STORM_US_MAX) {
                self.heal();
                (self.healed_at, self.calm_since) = (now, now);
                self.slowed_us = self.slow_measurements_us();
                self.begun_in_storm = self.workload.begun();
                let missing = OPERATIONS_MIN.saturating_sub(self.workload.acknowledged());
                self.workload.finish(self.workload.begun() + missing.max(RECOVERY_OPERATIONS));
                self.trace_event("heal", NodeId(0), self.faults, self.workload.begun());
            }
            self.queue.after(500_000, Event::CheckProgress);
            return Ok(());
        }
        if self.has_outlived_wrong_clocks()? {
            self.end_early();
            return Ok(());
        } else if self.time_checks.awaits_idleness() {
            self.is_over = self.is_idle()?;
            return Ok(());
        } else if self.continue_tolerance_check()? {
            self.calm_since = now;
            return Ok(());
        } else if matches!(self.liveness, LivenessCheck::InProgress { .. }) {
            self.end_liveness_check()?;
            self.calm_since = now;
        } else if matches!(self.liveness, LivenessCheck::Transferring { .. }) {
            self.watch_leader_transfer();
            self.calm_since = now;
            return Ok(());
        } else if self.workload.is_finished()
            && self.retiring.is_empty()
            && self.is_grown()
            && self.has_converged()
            && self.is_imported()
            && self.is_pushed()
            && self.is_all_posted()
            && self.has_done_its_duties()?
        {
            if self.begin_tolerance_check()? || self.begin_liveness_check()? || !self.is_erased()? {
                return Ok(());
            }
            self.is_over = self.is_idle()?;
            return Ok(());
        }
        // Messages that the storm has delayed block later ones.
        if !self.network.is_calm(now) || self.waits_for_slow_clocks() {
            self.calm_since = now;
        }
        let growth_us = if self.survival == Survival::Never { 0 } else { GROWTH_US_MAX };
        if now.since(self.calm_since).0 > RECOVERY_US_MAX + growth_us + self.slowed_us {
            self.clear_repaired();
            if !self.has_quorum() {
                self.trace.count("no quorum survived the faults");
                self.end_early();
                return Ok(());
            }
            return violated(format!("no recovery: {}", self.describe()));
        }
        self.replace_lost()?;
        self.end_drains()?;
        self.request_checkpoint_after_flip()?;
        self.queue.after(50_000, Event::CheckProgress);
        Ok(())
    }

    /// Ends a run without waiting for its clients. What has happened so far is still checked.
    pub(super) const fn end_early(&mut self) {
        (self.is_over, self.is_reduced) = (true, true);
    }

    /// Whether every member has folded all committed entries to the right state. Hashes are compared during the fold.
    fn has_converged(&self) -> bool {
        let newest = self.checkers.newest();
        let mut members = self.nodes.values().filter(|node| self.must_converge(node));
        members.all(|node| node.folded() == Some(newest) && !node.has_flip_or_dispute())
    }

    pub(super) fn describe(&self) -> String {
        let nodes: Vec<String> = self.nodes.values().map(Node::describe).collect();
        format!(
            "{} operations pending, highest commit index {}; {}",
            self.workload.waiting(),
            self.checkers.newest(),
            nodes.join("; ")
        )
    }

    fn final_checks(&mut self) -> Checked {
        let is_whole = !self.is_reduced;
        let has_little_activity =
            self.faults < FAULTS_MIN || self.workload.acknowledged() < OPERATIONS_MIN;
        if is_whole && has_little_activity {
            return violated(format!(
                "too little activity: {} faults, {} operations",
                self.faults,
                self.workload.acknowledged()
            ));
        }
        let storm_s = self.healed_at.0 / 1_000_000;
        if is_whole && self.begun_in_storm < storm_s * OPERATIONS_PER_S {
            let begun = self.begun_in_storm;
            return violated(format!("too little activity: {begun} operations in {storm_s} s"));
        }
        let newest = self.checkers.newest();
        for node in self.nodes.values().filter(|node| node.folded() == Some(newest)) {
            match self.check_history(node.id) {
                // Corruption that no read has detected yet.
                Err(Failure::Disk(wal::Error::Faulty { .. } | wal::Error::Rotten { .. }))
                    if node.damaged_at.is_some() => {}
                Ok(()) => {}
                Err(Failure::Invariant(violation)) => return Err(violation),
                Err(Failure::Disk(error)) => {
                    return violated(format!("node {}: {error:?}", node.id));
                }
            }
        }
        self.workload.lobby.check()
    }
}

/// Runs the main scenario for one seed.
pub(crate) fn run(seed: u64, options: &Options) -> Report {
    run_world(World::new(seed, options, oldest_build(seed)), seed, options)
}

/// Runs a world to its end and returns its report. A panic counts as a violation.
pub(super) fn run_world(mut world: World, seed: u64, options: &Options) -> Report {
    let violation = match panics::caught(|| world.run()) {
        Ok(Ok(())) => None,
        Ok(Err(Violation(reason))) | Err(reason) => Some(reason),
    };
    world.report(seed, options.as_flags(), violation)
}
