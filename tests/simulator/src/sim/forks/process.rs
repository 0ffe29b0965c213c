//! A process of the fork scenario: checks its outputs against the tree of histories, and simulates the files `SEEN` and
//! `FORKED`.

use std::{collections::BTreeMap, fmt::Debug, sync::Arc};

use bytes::Bytes;
use election::{Micros, NodeId, Term};
use replicated_log::{
    Pace,
    archiver::Work,
    boot::Disk,
    error::{CoreError, StartError},
    node::Request,
};
use replication::{Effect, FenceMethod, Halt, Input, Role, codec};
use tokio::sync::oneshot;
use wal::{Entry, Op, Store};

use super::{
    Event, ForkWorld, STORM_US, batches::Batches, database::Files, histories::Tip, state::State,
};
use crate::sim::{
    clock::Clocks,
    invariants::{Checked, Violation, violated},
    mesh::Mesh as _,
    network::Route,
    runtime::{Delays, Moment, Output, Runtime, Timer},
};

/// The interval at which a node may receive a write.
const TICK_US: u64 = 50_000;
const DELAYS: Delays =
    Delays { sync_us: (200, 3_000), thread_us: 100, archive_us: 20_000, measured_us: (0, 0) };

#[derive(Clone, Copy, Debug)]
pub(super) enum ProcessEvent {
    Timer(Timer),
    Tick,
    /// The fence command reports that this node is off.
    FenceReports(NodeId),
}

/// A running node, and what its outputs have shown so far.
#[derive(Debug)]
pub(super) struct Process<const IS_ON_DISK: bool> {
    pub(super) runtime: Runtime<State<IS_ON_DISK>>,
    /// The end of the history that it has applied.
    pub(super) applied: Tip,
    /// The running hash of the log at each index, starting at the checkpoint.
    tips: BTreeMap<u64, Tip>,
    role: Role,
    term: Term,
    batches: Batches,
    pub(super) is_on_apply_thread: bool,
    pub(super) has_begun_transfer: bool,
    pub(super) has_doubted_log: bool,
}

impl<const IS_ON_DISK: bool> Process<IS_ON_DISK> {
    fn log_tip(&self) -> Tip {
        self.tips.values().next_back().copied().unwrap_or_default()
    }
}

impl From<wal::Error> for Violation {
    fn from(error: wal::Error) -> Self {
        Self(format!("a healthy disk failed: {error:?}"))
    }
}

impl<const IS_ON_DISK: bool> ForkWorld<IS_ON_DISK> {
    pub(super) fn running(&mut self, node: NodeId) -> &mut Process<IS_ON_DISK> {
        self.machine(node).process.as_mut().expect("only a running process has effects")
    }

    const fn moment(&self) -> Moment {
        Moment { at: self.queue.now(), clocks: Clocks::EXACT, delays: DELAYS }
    }

    fn schedule(&mut self, node: NodeId, at: Micros, event: ProcessEvent) {
        self.queue
            .at(at, Event::Process { node, incarnation: self.machines[&node].incarnation, event });
    }

    pub(super) fn start(&mut self, node: NodeId) -> Checked {
        let level = self.install_version(node);
        self.enter(node, false);
        let (now, machine) = (self.moment(), &self.machines[&node]);
        if machine.process.is_some() || machine.data.has_fork_marker || now.at < machine.off_until {
            return Ok(());
        }
        let setup = self.setup.of_node(node, level);
        let setup = Arc::new(self.disputes.iter().fold(setup, |setup, it| it.adjust(setup)));
        let loaded =
            Disk::open(machine.data.disk.io(), setup, self.rng.next_u128()).and_then(|mut disk| {
                disk.directories = Arc::new(Files(machine.data.disk.io()));
                let archive = disk.archive()?;
                disk.load(archive, State::<IS_ON_DISK>::default())
            });
        // A sole voter whose restored log is in doubt does not let a checkpoint replace it. It needs an operator.
        if matches!(loaded, Err(StartError::Log(wal::Error::Faulty { .. }))) {
            self.trace.count("a restored sole voter refused to start");
            return Ok(());
        }
        let loaded = loaded.and_then(|loaded| {
            let newest = loaded.archive.checkpoints().first().map(|id| (id.index, id.checksum));
            let indexes = newest.map_or(0, |id| id.0) + 1..=loaded.recovery.last.0;
            let store = Store { archive: loaded.archive.clone(), reader: loaded.log.reader() };
            Ok((newest, store.pick(&Vec::from_iter(indexes))?, loaded))
        });
        let (newest, entries, loaded) = match loaded {
            Ok(loaded) => loaded,
            Err(error) => return self.failed(node, &error),
        };
        let mut tip = newest.map_or_else(Tip::default, |id| {
            *self.checkpoints.entry(id).or_insert_with(|| machine.last_tips[&id.0])
        });
        if loaded.start.at.index.0 > tip.index {
            self.trace.count("a database was reopened");
        }
        let mut tips = BTreeMap::from([(tip.index, tip)]);
        for entry in entries {
            tip = tip.then(&entry);
            tips.insert(entry.index, tip);
        }
        let applied = tips.get(&loaded.start.at.index.0).copied();
        let applied =
            applied.ok_or_else(|| Violation(format!("node {node} starts outside its log")))?;
        let (term, has_doubted_log) =
            (Term(loaded.recovery.hard_state.term), !loaded.recovery.faulty.is_empty());
        let files = (&machine.data.disk, machine.data.watermarks.clone());
        let mut runtime = Runtime::start(loaded, files, self.setup.threads, &now, self.rng.fork());
        let methods = self
            .ids()
            .into_iter()
            .filter(|_| self.fence_lies)
            .map(|peer| (peer, FenceMethod::Command));
        runtime.node.host.fence_methods = methods.collect();
        self.machine(node).incarnation += 1;
        self.machine(node).process = Some(Process {
            runtime,
            applied,
            tips,
            role: Role::Follower,
            term,
            batches: Batches::default(),
            is_on_apply_thread: false,
            has_begun_transfer: false,
            has_doubted_log,
        });
        self.trace_event("start", node, tip.index, 0);
        self.schedule(node, now.at.plus(Micros(TICK_US)), ProcessEvent::Tick);
        self.check_no_copy_is_left(node)?;
        self.check_start(node)?;
        self.handle_outputs(node)?;
        self.check_reads(node)
    }

    fn failed(&mut self, node: NodeId, error: &dyn Debug) -> Checked {
        if !self.machine(node).is_power_failing {
            return violated(format!("node {node} fails: {error:?}"));
        }
        self.trace.count("the power failed under a database");
        self.stop(node, 1_000);
        Ok(())
    }

    /// Switches a machine off, and on again after `off_us`.
    pub(super) fn stop(&mut self, node: NodeId, off_us: u64) {
        self.trace_event("stop", node, off_us, 0);
        self.machine(node).off_until = self.queue.now().plus(Micros(off_us));
        self.queue.after(off_us, Event::Start(node));
        let was_failing = std::mem::take(&mut self.machine(node).is_power_failing);
        if self.end_process(node) || was_failing {
            self.machine(node).data.disk.crash();
        }
        self.maybe_reboot(node);
    }

    /// Returns whether there was one.
    pub(super) fn end_process(&mut self, node: NodeId) -> bool {
        let Some(process) = self.machine(node).process.take() else { return false };
        self.histories.remember(node, process.log_tip());
        self.machine(node).last_tips = process.tips;
        self.network.node_down(node, &mut self.queue);
        true
    }

    /// Gives a node an input, if it is running.
    pub(super) fn with_runtime(
        &mut self,
        node: NodeId,
        input: impl FnOnce(&mut Runtime<State<IS_ON_DISK>>, &Moment),
    ) -> Checked {
        let now = self.moment();
        self.enter(node, false);
        if let Some(process) = &mut self.machine(node).process {
            input(&mut process.runtime, &now);
        }
        self.handle_outputs(node)
    }

    pub(super) fn process_event(
        &mut self,
        node: NodeId,
        incarnation: u64,
        event: ProcessEvent,
    ) -> Checked {
        let (now, machine) = (self.moment(), &self.machines[&node]);
        if machine.process.is_none() || machine.incarnation != incarnation {
            return Ok(());
        }
        self.enter(node, matches!(event, ProcessEvent::Timer(Timer::Archiver(_))));
        match event {
            ProcessEvent::Timer(timer) => {
                self.running(node).is_on_apply_thread = matches!(timer, Timer::Apply);
                self.running(node).runtime.on_timer(&now, timer);
            }
            ProcessEvent::Tick => {
                self.schedule(node, now.at.plus(Micros(TICK_US)), ProcessEvent::Tick);
                // The full load is more than the slowest networks carry, so a lagging node would never compare.
                let is_healing = self.disputes.is_some() && now.at.0 > STORM_US;
                if self.sends_batches() && self.rng.chance(100) && !is_healing {
                    let (mut rng, process) = (self.rng.fork(), self.running(node));
                    process.runtime.on_request(&now, process.batches.draw(&mut rng));
                }
                let (body, responder) = (
                    Bytes::copy_from_slice(&self.rng.next_u64().to_le_bytes()),
                    oneshot::channel().0,
                );
                let write = self
                    .rng
                    .chance(if is_healing { 50 } else { 500 })
                    .then_some(Request::Propose { body, responder, pace: Pace::Now });
                let checkpoint = self.rng.chance(30).then_some(Request::Checkpoint);
                let others = [self.lookalike(), checkpoint, self.operate(node)];
                for request in write.into_iter().chain(others.into_iter().flatten()) {
                    self.running(node).runtime.on_request(&now, request);
                }
            }
            ProcessEvent::FenceReports(other) => {
                self.trace.add(
                    "a fence command lied",
                    u64::from(self.machines[&other].process.is_some()),
                );
                self.running(node).runtime.on_proof(&now, Input::Fenced(other));
            }
        }
        self.handle_outputs(node)
    }

    fn handle_outputs(&mut self, node: NodeId) -> Checked {
        while let Some(output) =
            self.machines[&node].process.as_ref().and_then(|it| it.runtime.next_output())
        {
            match output {
                Output::Timer(at, timer) => self.schedule(node, at, ProcessEvent::Timer(timer)),
                Output::Send(to, lane, packet) => {
                    self.trace.detail(&(node, to.node, &packet));
                    let (from, bytes) = (
                        self.running(node).runtime.me,
                        codec::encode(&packet).expect("a node keeps to the limits"),
                    );
                    let drops = self.network.silent_drops;
                    self.network.send(Route { from, to, lane }, bytes, &mut self.queue);
                    if self.network.silent_drops > drops {
                        self.on_silent_drop(to.node, &packet);
                    }
                }
                Output::Effect(effect) => self.record_effect(node, &effect),
                Output::Applied { entry, outcome, is_last, .. } => {
                    self.on_applied(node, &entry, outcome, is_last)?;
                }
                Output::Archived(work) => self.on_archived(node, work)?,
                Output::Purged(_) => self.check_reads(node)?,
                Output::Transferred => {
                    self.trace.count("a checkpoint was transferred in the fork scenario");
                    self.stop(node, 1_000);
                }
                Output::Rebuild => self.rebuild(node)?,
                Output::Watermarks(watermarks) if self.writes_watermarks => {
                    self.machine(node).data.watermarks = watermarks;
                }
                Output::Fence(Some(other)) => {
                    self.schedule(
                        node,
                        self.queue.now().plus(Micros(100_000)),
                        ProcessEvent::FenceReports(other),
                    );
                }
                Output::Failed(CoreError::Halted { halt, .. }) => self.halted(node, &halt)?,
                Output::Failed(CoreError::DivergedState { .. } | CoreError::SplitState { .. }) => {
                    self.on_other_hash(node)?;
                }
                Output::Failed(_) | Output::Unreadable => self.failed(node, &output)?,
                Output::Durable(_)
                | Output::Peers(_)
                | Output::Watermarks(_)
                | Output::Fence(None)
                | Output::Count(_) => {}
            }
        }
        let may_be_wrong = self.may_show_wrong_state(node);
        let Some(process) = self.machines.get_mut(&node).and_then(|it| it.process.as_mut()) else {
            return Ok(());
        };
        process.is_on_apply_thread = false;
        if !process.runtime.state().is_at(process.applied) && !may_be_wrong {
            return violated(format!(
                "node {node} shows a wrong state at {}",
                process.applied.index
            ));
        }
        process.batches.check_responses(&mut self.trace)
    }

    fn on_archived(&mut self, node: NodeId, work: Work) -> Checked {
        let compared = self.running(node).runtime.shared.history.comparison_report();
        self.trace.detail(&(self.queue.now(), node, work, compared));
        let Work::Checkpoint(id) = work else { return self.check_dispute_work(node, work) };
        let tip = self.running(node).tips[&id.index];
        self.checkpoints.insert((id.index, id.checksum), tip);
        self.check_dispute_work(node, work)?;
        let is_unprotected = self.disputes.as_ref().is_some_and(|it| it.is_unprotected);
        if self.checkpoints.values().filter(|other| **other == tip).count() > 1 && !is_unprotected {
            return violated(format!("one history has two checkpoints at {}", id.index));
        }
        Ok(())
    }

    const fn sends_batches(&self) -> bool {
        IS_ON_DISK || self.upgrade_at.is_some()
    }

    /// `entry` is as an observer sees it, with one command.
    fn on_applied(
        &mut self,
        node: NodeId,
        entry: &Entry,
        outcome: Option<u64>,
        is_last: bool,
    ) -> Checked {
        if IS_ON_DISK {
            self.check_applied_to_database(node, entry.index)?;
        }
        if let Some(command) = outcome.filter(|_| self.sends_batches()) {
            let process = self.running(node);
            let pending_max = process.runtime.shared.setup.limits.pending_proposals_max;
            process.batches.on_applied(entry.index, command, pending_max)?;
        }
        let process = self.running(node);
        process.applied = process.applied.then_single(entry, &entry.payload);
        if !is_last {
            self.trace.count("a command shared its entry");
            return Ok(());
        }
        let (tip, term) = (process.applied, process.term);
        self.histories.commit(tip, term);
        self.trace_event("commit", node, tip.index, tip.hash);
        self.check_one_history(node, tip)?;
        self.histories.check_state(node, tip)
    }

    fn record_effect(&mut self, node: NodeId, effect: &Effect) {
        self.trace.detail(&(node, effect));
        let machine = self.machines.get_mut(&node).expect("machines are never removed");
        let process = machine.process.as_mut().expect("only a running process has effects");
        process.has_begun_transfer |= matches!(effect, Effect::Transfer { .. });
        process.has_doubted_log |= matches!(effect, Effect::Persist { op: Op::Doubt, .. });
        if let Effect::Persist { op: Op::Append(entries), .. } = effect {
            for entry in entries {
                let (parent, tip) = (process.log_tip(), process.log_tip().then(entry));
                process.tips.insert(entry.index, tip);
                if process.role == Role::Leader {
                    self.histories.extend(parent, tip);
                }
            }
        } else if let Effect::Persist { op: Op::TruncateAfter(last), .. } = effect {
            self.histories.remember(node, process.log_tip());
            process.tips.retain(|index, _| index <= last);
        } else if let Effect::Role { role, term, leader } = *effect {
            (process.role, process.term) = (role, term);
            self.trace_event("role", node, term.0, leader.map_or(0, |leader| leader.0));
        }
    }

    /// Checks that all live entries on this node are readable and belong to its own history.
    fn check_reads(&self, node: NodeId) -> Checked {
        let Some(Process { runtime, applied, .. }) = &self.machines[&node].process else {
            return Ok(());
        };
        let mut live = runtime.state().live.clone();
        live.retain(|index| *index <= applied.index);
        let entries = runtime.store().pick(&live)?;
        self.histories.check_state(node, *applied)?;
        self.histories.check_entries(node, *applied, &entries)?;
        if entries.len() < live.len() {
            return violated(format!(
                "one history: node {node} lacks entries that are live in its state"
            ));
        }
        Ok(())
    }

    fn halted(&mut self, node: NodeId, halt: &Halt) -> Checked {
        self.trace.detail(halt);
        if let Some((peer, fork)) = halt.fork() {
            let process = self.running(node);
            let own = process.log_tip();
            let last_term =
                process.runtime.store().reader.term_of(own.index).map_or(process.term, Term);
            let current = self.machines[&peer].process.as_ref().map(Process::log_tip);
            let common = |tip| self.histories.ancestor(tip, fork.common.0);
            let is_true = |tip: Tip| {
                self.histories.is_fork(own, last_term, tip) && common(own) == common(tip)
            };
            if !self.histories.former_tips(peer).chain(current).any(is_true) {
                return violated(format!(
                    "node {node} stops for a fork that does not exist: {halt:?}"
                ));
            }
            self.trace.count("a forked node stopped");
            if fork.common.next() == fork.differs_at {
                self.trace.count("the start of a fork was found exactly");
            }
        }
        self.machine(node).data.has_fork_marker =
            halt.fork().is_some() || matches!(halt, Halt::RolledBack { .. });
        // Without a marker the node is started again, as a service manager would do.
        self.stop(node, 1_000_000);
        Ok(())
    }
}
