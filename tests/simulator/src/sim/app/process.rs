//! Starts, reopens and stops the node of a program, and checks its outputs.

use std::{fmt::Debug, mem, sync::Arc};

use bytes::Bytes;
use election::{Micros, NodeId};
use replicated_log::{
    StateMachine,
    app::level_of,
    archiver::Work,
    boot::{Disk, Loaded},
    error::{CoreError, StartError, StateError},
    node::Request,
    scrub::ScrubPass,
    setup::Setup,
    shared_entry::Commands,
};
use replication::{Effect, Halt, STAMP_BYTES, codec};
use wal::EntryKind;

use super::{
    AppWorld, Event, Host,
    program::{Outcome, Program, VERSION},
};
use crate::sim::{
    invariants::{Checked, Violation, violated},
    mesh::Mesh as _,
    network::Route,
    node::member,
    runtime::{Delays, Moment, Output, Resync, Runtime, Timer},
};

const TICK_US: u64 = 50_000;
const SCRUB_STEP_BYTES: u64 = 32 << 10;
/// The time after which a service manager starts a program again.
const RESTART_US: u64 = 100_000;
const DELAYS: Delays =
    Delays { sync_us: (200, 3_000), thread_us: 1_000, archive_us: 10_000, measured_us: (0, 0) };

#[derive(Clone, Copy, Debug)]
pub(super) enum ProcessEvent {
    Timer(Timer),
    Tick,
    /// The node has a better state on its disk.
    Reopen,
}

/// The way in which a program ends.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Stop {
    Close,
    /// Its node has failed, which its callers learn.
    Failure,
    Kill,
    PowerLoss,
}

/// A running node.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) runtime: Runtime<Program>,
    scrub: ScrubPass,
    /// The position of the next command in its entry.
    position: u64,
}

impl AppWorld {
    /// Makes this host the one whose code is running, and returns its time.
    pub(super) fn enter(&self, node: NodeId) -> Moment {
        let Host { version, clocks, .. } = self.hosts[&node];
        VERSION.set(version);
        Moment { at: self.queue.now(), clocks, delays: DELAYS }
    }

    fn schedule(&mut self, node: NodeId, at: Micros, event: ProcessEvent) {
        let incarnation = self.hosts[&node].incarnation;
        self.queue.at(at, Event::Process { node, incarnation, event });
    }

    fn setup_of(&self, node: NodeId) -> Arc<Setup> {
        let host = &self.hosts[&node];
        let mut setup = self.setup.of_node(node, level_of(host.version));
        setup.limits.entry_bytes_max = setup.limits.entry_bytes_max.min(setup.log.entry_bytes_max);
        let others = self.ids().into_iter().filter(|other| *other != node);
        let seeds = others.map(|other| (other, member(other).peer)).collect();
        Arc::new(Setup { joined: host.was_wiped, seeds, ..setup })
    }

    /// Starts a program, or opens its node again.
    pub(super) fn start(&mut self, node: NodeId) -> Checked {
        let host = self.hosts.get_mut(&node).expect("hosts are never removed");
        if host.process.is_some() || host.resync.is_some() || self.queue.now() < host.off_until {
            return Ok(());
        }
        host.incarnation += 1;
        if host.handle.is_none() {
            host.clocks.boot(self.queue.now(), &mut self.rng);
            self.open_handle(node);
        }
        let (now, setup, host) = (self.enter(node), self.setup_of(node), &self.hosts[&node]);
        let (disk, store) = (host.disk.clone(), self.rng.next_u128());
        let open = || Disk::open(disk.io(), Arc::clone(&setup), store);
        let loaded = open().and_then(|opened| {
            let archive = opened.archive()?;
            opened.load(archive, Program::initial())
        });
        match loaded {
            Ok(loaded) => self.run_loaded(node, loaded, &now)?,
            Err(error) if error.needs_resync() && host.was_damaged => match open() {
                Ok(opened) => {
                    let resync =
                        Resync::start::<Program>(&setup, (opened, &disk), &now, self.rng.fork());
                    self.host(node).resync = Some(resync);
                    self.trace.count("an app had lost its checkpoints");
                }
                Err(error) => return self.disk_failed(node, &error),
            },
            Err(StartError::Log(_) | StartError::Core(CoreError::State(StateError::Log(_))))
                if host.was_damaged && !host.expects_errors() =>
            {
                return self.wipe(node);
            }
            Err(
                StartError::Log(error) | StartError::Core(CoreError::State(StateError::Log(error))),
            ) => {
                return self.disk_failed(node, &error);
            }
            Err(error) => return violated(format!("node {node} does not start: {error:?}")),
        }
        self.handle_outputs(node)
    }

    fn run_loaded(&mut self, node: NodeId, loaded: Loaded<Program>, now: &Moment) -> Checked {
        check_stored_commands(&loaded)?;
        self.ledger.check_state(loaded.start.state.summary())?;
        loaded
            .archive
            .checkpoints()
            .into_iter()
            .try_for_each(|id| self.ledger.on_checkpoint(id))?;
        self.trace_event("start", node, loaded.start.at.index.0, self.hosts[&node].version.into());
        let host = self.hosts.get_mut(&node).expect("hosts are never removed");
        let files = (&host.disk, host.watermarks.clone());
        let runtime = Runtime::start(loaded, files, self.setup.threads, now, self.rng.fork());
        runtime.shared.reports.hold.store(host.hold).expect("it has no file");
        let scrub = ScrubPass::new(runtime.store(), runtime.shared.history.clone());
        host.process = Some(Process { runtime, scrub, position: 0 });
        self.schedule(node, now.at, ProcessEvent::Tick);
        Ok(())
    }

    /// Ends a program, and starts it again after `off_us`.
    pub(super) fn stop(&mut self, node: NodeId, how: Stop, off_us: u64) -> Checked {
        self.trace_event("stop", node, how as u64, off_us);
        let on_at = self.queue.now().plus(Micros(off_us));
        self.queue.at(on_at, Event::Start(node));
        if how == Stop::Close {
            self.close_node(node)?;
        }
        let host = self.host(node);
        (host.process, host.resync, host.off_until) = (None, None, on_at.max(host.off_until));
        if mem::take(&mut host.is_disk_failing) || how == Stop::PowerLoss {
            host.disk.crash();
            host.watermarks.own = None;
        } else {
            host.disk.kill();
        }
        self.network.node_down(node, &mut self.queue);
        self.close_handle(node, matches!(how, Stop::Kill | Stop::PowerLoss))
    }

    fn close_node(&mut self, node: NodeId) -> Checked {
        self.enter(node);
        let host = self.host(node);
        host.resync = None;
        match host.process.take().map(|it| it.runtime.close()) {
            Some(Ok((_, watermarks))) => host.watermarks = watermarks,
            Some(Err(error)) => return self.disk_failed(node, &error),
            None => {}
        }
        self.network.node_closes(node, &mut self.queue);
        Ok(())
    }

    fn reopen(&mut self, node: NodeId) -> Checked {
        self.trace_event("reopen", node, 0, 0);
        self.trace.count("an app reopened after a state transfer");
        self.close_node(node)?;
        let calls = self.handle(node).into_iter().flat_map(|it| it.calls.values_mut());
        calls.for_each(|pending| pending.was_reopened = true);
        let open_us = self.rng.below(RESTART_US);
        self.queue.after(open_us, Event::Start(node));
        self.handle_outputs(node)
    }

    fn disk_failed(&mut self, node: NodeId, error: &dyn Debug) -> Checked {
        let host = &self.hosts[&node];
        if !host.expects_errors() && !host.was_damaged {
            return violated(format!("unexpected disk error on node {node}: {error:?}"));
        }
        self.trace.detail(error);
        self.trace.count("a disk error stopped an app");
        self.stop(node, Stop::Failure, RESTART_US)
    }

    /// Passes a request to a node. Without a process it is dropped.
    pub(super) fn request(&mut self, node: NodeId, request: Request<Outcome>) -> Checked {
        let now = self.enter(node);
        match &mut self.host(node).process {
            Some(process) => process.runtime.on_request(&now, request),
            None => drop(request),
        }
        self.handle_outputs(node)
    }

    pub(super) fn process_event(
        &mut self,
        node: NodeId,
        incarnation: u64,
        event: ProcessEvent,
    ) -> Checked {
        let (now, host) = (self.enter(node), self.host(node));
        match (event, &mut host.process, &mut host.resync) {
            (_, None, None) => return Ok(()),
            _ if host.incarnation != incarnation => return Ok(()),
            (ProcessEvent::Timer(timer), Some(process), _) => process.runtime.on_timer(&now, timer),
            (ProcessEvent::Timer(timer), _, Some(resync)) => resync.on_timer(&now, timer),
            (ProcessEvent::Tick, ..) => return self.tick(node, &now),
            (ProcessEvent::Reopen, ..) => return self.reopen(node),
        }
        self.handle_outputs(node)
    }

    /// Does the periodic work around a node, and checks its state as a stale read sees it.
    fn tick(&mut self, node: NodeId, now: &Moment) -> Checked {
        self.schedule(node, now.at.plus(Micros(TICK_US)), ProcessEvent::Tick);
        let host = self.hosts.get_mut(&node).expect("hosts are never removed");
        let Process { runtime, scrub, .. } = host.process.as_mut().expect("it has ticks");
        self.ledger.check_state(runtime.state().summary())?;
        if let Some(warning) = runtime.shared.history.comparison_report().warning {
            return violated(format!("node {node} raises a false alarm: {warning}"));
        }
        host.hold = runtime.shared.reports.newest_hold();
        runtime.shared.reports.hold.store(host.hold).expect("it has no file");
        if host.was_damaged && !host.is_disk_failing {
            let findings = scrub.step(SCRUB_STEP_BYTES).findings;
            self.trace.add("the scrub found damage under an app", findings.len() as u64);
        }
        runtime.on_space(now, &host.disk);
        if self.is_stormy() && self.rng.chance(60) {
            return self.request(node, Request::Checkpoint);
        }
        self.handle_outputs(node)
    }

    pub(super) fn handle_outputs(&mut self, node: NodeId) -> Checked {
        loop {
            let Host { process, resync, .. } = &self.hosts[&node];
            let output = process.as_ref().and_then(|it| it.runtime.next_output());
            match output.or_else(|| resync.as_ref()?.next_output()) {
                Some(output) => self.handle_output(node, output)?,
                None => return self.poll_calls(node).and_then(|()| self.poll_reads(node)),
            }
        }
    }

    fn handle_output(&mut self, node: NodeId, output: Output<Outcome>) -> Checked {
        match output {
            Output::Timer(at, timer) => self.schedule(node, at, ProcessEvent::Timer(timer)),
            Output::Send(to, lane, packet) => {
                let from = self.identity(node).expect("only a process sends");
                let bytes = codec::encode(&packet).expect("a node keeps to the limits");
                self.network.send(Route { from, to, lane }, bytes, &mut self.queue);
            }
            Output::Effect(Effect::Role { term, leader, .. }) => {
                self.trace_event("role", node, term.0, leader.map_or(0, |it| it.0));
            }
            Output::Effect(Effect::Config(config)) => self.trace.detail(&(node, config)),
            Output::Effect(Effect::Persist { op: wal::Op::Repair(_), .. }) => {
                self.trace.count("an entry of an app was repaired");
            }
            Output::Applied { entry, outcome, is_last, .. } => {
                let process = self.host(node).process.as_mut().expect("only a process applies");
                let position = process.position;
                process.position = if is_last { 0 } else { position + 1 };
                self.ledger.on_applied((&entry, position), outcome, &mut self.trace)?;
                self.check_hold()?;
            }
            Output::Archived(work) => self.on_archived(node, work)?,
            Output::Transferred => {
                let leave_us = self.rng.below(RESTART_US);
                self.schedule(node, self.queue.now().plus(Micros(leave_us)), ProcessEvent::Reopen);
            }
            Output::Watermarks(watermarks) => self.host(node).watermarks = watermarks,
            Output::Failed(CoreError::State(StateError::Log(error))) => {
                self.disk_failed(node, &error)?;
            }
            Output::Failed(CoreError::Halted { halt: Halt::Removed, .. })
                if self.victim == Some(node) =>
            {
                self.wipe(node)?;
            }
            Output::Failed(CoreError::Halted { halt: Halt::TooOld { .. }, .. }) => {
                self.on_too_old(node)?;
            }
            Output::Unreadable if self.hosts[&node].was_damaged => {}
            Output::Failed(_) | Output::Unreadable | Output::Rebuild => {
                return violated(format!("node {node} fails: {output:?}"));
            }
            Output::Effect(_)
            | Output::Durable(_)
            | Output::Peers(_)
            | Output::Purged(_)
            | Output::Fence(_)
            | Output::Count(_) => {}
        }
        Ok(())
    }

    fn on_archived(&mut self, node: NodeId, work: Work) -> Checked {
        if let Work::Checkpoint(id) = work {
            self.trace_event("checkpoint", node, id.index, id.checksum.into());
            return self.ledger.on_checkpoint(id);
        }
        let process = self.hosts[&node].process.as_ref();
        let failure = process.and_then(|it| it.runtime.shared.history.check_report().failure);
        // A node that has crashed during a check suspects a lack of memory, and delays the next one.
        let failure = failure.filter(|it| !it.reason.contains("verify_checkpoints"));
        if matches!(work, Work::Disputed) || failure.is_some() {
            return violated(format!("node {node} doubts a checkpoint: {work:?}, {failure:?}"));
        }
        Ok(())
    }
}

impl Host {
    /// Whether calls to its disk may fail.
    fn expects_errors(&self) -> bool {
        self.is_disk_failing || self.disk.free_bytes().is_some()
    }
}

/// Shows the readable commands after the loaded state to the state machine, as `open` does.
fn check_stored_commands(loaded: &Loaded<Program>) -> Checked {
    let reader = loaded.log.reader();
    let indexes = loaded.start.at.index.0 + 1..=loaded.recovery.last.0;
    let entries = indexes.map_while(|index| reader.entry(index).ok().flatten());
    let mut commands = entries.filter(|it| it.kind == EntryKind::Command).flat_map(|entry| {
        let body = entry.payload.slice(STAMP_BYTES..);
        let shared = Commands::of(&body).map(|it| Vec::from_iter(it.map(Bytes::copy_from_slice)));
        shared.unwrap_or_else(|| vec![body])
    });
    let checked = loaded.start.state.check_commands(&mut commands);
    checked.map_err(|error| Violation(format!("a node refuses its own log: {error}")))
}
