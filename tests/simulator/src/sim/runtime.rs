//! Runs the production step machines of one node, for all scenarios. This file stands in for the threads: it turns each
//! of them into timer events, and collects everything that the node does as [`Output`]s for the scenario to check.

mod archiver;
mod host;

use std::{collections::BTreeSet, sync::Arc};

use election::{Micros, NodeId, Ticket, VoterId};
use replicated_log::{
    StateGuard, StateMachine,
    archiver::{Archiver, Work},
    boot::{Loaded, Shared},
    clock::Clock,
    datadir::free_space::FreeSpace,
    error::CoreError,
    node::{Node, PeerEvent, Request},
    peers::Reports,
};
use replication::{Effect, Input, Lane, Replica, Watermarks, codec::Packet};
use wal::{Entry, Store};

pub(super) use self::archiver::Resync;
use self::{
    archiver::ArchiverThread,
    host::{Outputs, SimHost},
};
use super::{
    clock::{Clocks, SimTime},
    disk::SimDisk,
    rng::Rng,
};

/// The delay before the apply thread tries a corrupt entry again.
const APPLY_RETRY_US: u64 = 20_000;
/// The longest time for which a node leaves its inputs waiting, so that it handles several at once.
const BATCH_US_MAX: u64 = 300;

/// The current speed of a node's surroundings. Times are upper limits, in microseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Delays {
    /// The range of the time that an fsync takes.
    pub(crate) sync_us: (u64, u64),
    /// The time until another thread applies or reads entries.
    pub(crate) thread_us: u64,
    /// The time of one piece of the archiver's work.
    pub(crate) archive_us: u64,
    /// The round-trip and fsync times that the node measures.
    pub(crate) measured_us: (u64, u64),
}

/// The moment at which a node runs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    pub(crate) at: Micros,
    pub(crate) clocks: Clocks,
    pub(crate) delays: Delays,
}

/// The next turn of one of a node's threads. A number identifies a timer that a later one may replace.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Timer {
    Node(u64),
    Synced,
    Apply,
    Fetch,
    Archiver(u64),
}

/// Something that a node has done, or needs.
#[derive(Debug)]
pub(crate) enum Output<O> {
    /// The scenario must pass this timer back at this time.
    Timer(Micros, Timer),
    Send(VoterId, Lane, Packet),
    /// The nodes to dial from now on.
    Peers(BTreeSet<NodeId>),
    /// An effect of the core, other than a message.
    Effect(Effect),
    Durable(Ticket),
    Applied {
        entry: Entry,
        outcome: Option<O>,
        hash: u64,
        /// False if the next command shares its entry.
        is_last: bool,
    },
    Archived(Work),
    /// The log now begins at this index.
    Purged(u64),
    /// A state transfer is complete, so the node must be restarted.
    Transferred,
    /// The state is wrong, so the node must be restarted.
    Rebuild,
    /// The new contents of the file `SEEN`.
    Watermarks(Watermarks),
    Fence(Option<NodeId>),
    /// A read has hit a corrupt entry.
    Unreadable,
    Count(&'static str),
    /// The process ends.
    Failed(CoreError),
}

/// The behaviour of a node's threads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Threads {
    /// The operations that the log's writer queues.
    pub(crate) queued_ops_max: usize,
    /// Per-mille probability that an input waits for others.
    pub(crate) batch_per_mille: u64,
}

/// A running node.
pub(crate) struct Runtime<S: StateMachine> {
    pub(crate) me: VoterId,
    pub(crate) shared: Shared<S>,
    pub(crate) node: Node<SimHost<S>>,
    archiver: ArchiverThread<S::Outcome>,
    outputs: Outputs<S::Outcome>,
    time: Arc<SimTime>,
    rng: Rng,
    batch_per_mille: u64,
    /// The time and number of the node's timer.
    wake: (Option<Micros>, u64),
    /// Inputs wait for the node's timer.
    is_batching: bool,
    is_syncing: bool,
    is_applying: bool,
    is_fetching: bool,
    durable: Ticket,
    /// The index that the archiver wants purged once this ticket is durable.
    purge: Option<(u64, Ticket)>,
    has_failed: bool,
}

impl<S: StateMachine> Runtime<S> {
    /// Starts a node from its loaded data.
    pub(crate) fn start(
        loaded: Loaded<S>,
        (disk, watermarks): (&SimDisk, Watermarks),
        threads: Threads,
        now: &Moment,
        mut rng: Rng,
    ) -> Self {
        let (time, outputs) = (SimTime::at(now), Outputs::default());
        let clock = Arc::new(Clock::new(Arc::<SimTime>::clone(&time)));
        loaded.restore_clock(&clock, &watermarks);
        let (me, boot) = (loaded.me(), loaded.boot(watermarks.committed, rng.next_u128()));
        let replica = Replica::new(clock.now(), boot);
        let reports = Reports::new(me.node, loaded.setup.level, Arc::clone(&clock));
        let (shared, log) = loaded.share(clock, reports, Arc::new(outputs.clone()));
        let host = SimHost::new(
            log,
            shared.store.clone(),
            threads.queued_ops_max,
            outputs.clone(),
            rng.fork(),
        );
        let archiver = Archiver::new(&shared, archiver::host(&outputs, disk));
        let mut runtime = Self {
            me,
            node: Node::new(shared.clone(), replica, watermarks, host),
            archiver: ArchiverThread::new(archiver, shared.history.clone(), outputs.clone()),
            shared,
            outputs,
            time,
            rng,
            batch_per_mille: threads.batch_per_mille,
            wake: (None, 0),
            is_batching: false,
            is_syncing: false,
            is_applying: false,
            is_fetching: false,
            durable: Ticket(0),
            purge: None,
            has_failed: false,
        };
        runtime.run(now, |it| it.node.start(free_space(disk)));
        runtime
    }

    pub(crate) fn next_output(&self) -> Option<Output<S::Outcome>> {
        self.outputs.pop()
    }

    pub(crate) const fn replica(&self) -> &Replica {
        self.node.replica()
    }

    pub(crate) const fn store(&self) -> &Store {
        &self.shared.store
    }

    pub(crate) fn state(&self) -> StateGuard<'_, S> {
        self.shared.applier.state()
    }

    /// Whether the archiver has no work, now or later.
    pub(crate) const fn is_archiver_idle(&self) -> bool {
        self.archiver.is_idle()
    }

    pub(crate) fn on_peer(&mut self, now: &Moment, event: PeerEvent) {
        self.node.host.receive(event);
        self.run(now, |it| it.wake_node(now));
    }

    pub(crate) fn on_request(&mut self, now: &Moment, request: Request<S::Outcome>) {
        self.node.host.requests.push_back(request);
        self.run(now, |it| it.wake_node(now));
    }

    /// Passes the result of a fence request to the node.
    pub(crate) fn on_proof(&mut self, now: &Moment, proof: Input) {
        self.node.push_input(proof);
        self.run(now, |it| it.wake_node(now));
    }

    /// Passes a measurement of the disk to the node, and lets the other threads see work that the caller has queued.
    pub(crate) fn on_space(&mut self, now: &Moment, disk: &SimDisk) {
        let space = free_space(disk);
        let is_new = space.level() != self.node.status().disk_space;
        self.node.on_space(space);
        self.run(now, |it| if is_new { it.wake_node(now) } else { Ok(()) });
    }

    pub(crate) fn on_timer(&mut self, now: &Moment, timer: Timer) {
        if matches!(timer, Timer::Node(number) if number != self.wake.1) {
            return;
        }
        self.run(now, |it| match timer {
            Timer::Node(_) => {
                (it.wake.0, it.is_batching) = (None, false);
                it.step_node()
            }
            Timer::Synced => it.synced(now),
            Timer::Apply => it.apply(now),
            Timer::Fetch => it.fetch(now),
            Timer::Archiver(number) => {
                let upto = it.archiver.on_timer(now, number, &mut it.rng)?;
                it.purge = upto.map(|upto| (upto, it.node.host.submitted)).or(it.purge);
                if upto == Some(0) && it.durable < it.node.host.submitted {
                    it.outputs.push(Output::Count("a checkpoint waited for the log"));
                }
                it.purge_if_durable(now)
            }
        });
    }

    /// Closes the log, and returns its last durable ticket with the contents of the file `SEEN`.
    pub(crate) fn close(self) -> Result<(Ticket, Watermarks), wal::Error> {
        let (host, watermarks) = self.node.close();
        host.log.close()?;
        Ok((host.submitted, watermarks))
    }

    /// Does some work at this moment, and then schedules the threads that have more.
    fn run(&mut self, now: &Moment, work: impl FnOnce(&mut Self) -> Result<(), CoreError>) {
        if self.has_failed {
            return;
        }
        self.time.set(now);
        self.node.host.set_time(now);
        let result =
            work(self).and_then(|()| self.node.host.take_error()).and_then(|()| self.schedule(now));
        if let Err(error) = result {
            self.has_failed = true;
            self.outputs.push(Output::Failed(error));
        }
    }

    fn schedule(&mut self, now: &Moment) -> Result<(), CoreError> {
        let host = &self.node.host;
        let has_inputs =
            !host.peer_events.is_empty() || !host.requests.is_empty() && self.node.takes_requests();
        let deadline = now.clocks.when(self.node.deadline()).max(now.at);
        self.wake_at(if has_inputs && !self.is_batching { now.at } else { deadline });
        if self.shared.applier.has_work() && !std::mem::replace(&mut self.is_applying, true) {
            self.start_timer(now, now.delays.thread_us, Timer::Apply);
        }
        if !self.node.host.fetches.is_empty() && !std::mem::replace(&mut self.is_fetching, true) {
            self.start_timer(now, now.delays.thread_us, Timer::Fetch);
        }
        self.archiver.wake_if_changed(now);
        if !self.is_syncing && self.node.host.write()? {
            self.is_syncing = true;
            let sync_us = self.rng.within(now.delays.sync_us.0, now.delays.sync_us.1);
            self.outputs.push(Output::Timer(now.at.plus(Micros(sync_us)), Timer::Synced));
        }
        Ok(())
    }

    fn start_timer(&mut self, now: &Moment, delay_us_max: u64, timer: Timer) {
        let delay_us = self.rng.within(delay_us_max / 4, delay_us_max);
        self.outputs.push(Output::Timer(now.at.plus(Micros(delay_us)), timer));
    }

    /// Only an earlier time replaces the node's timer. A later one is set after the timer has fired.
    fn wake_at(&mut self, at: Micros) {
        if self.wake.0.is_none_or(|set| at < set) {
            self.wake = (Some(at), self.wake.1 + 1);
            self.outputs.push(Output::Timer(at, Timer::Node(self.wake.1)));
        }
    }

    fn wake_node(&mut self, now: &Moment) -> Result<(), CoreError> {
        if !self.is_batching && (self.node.is_busy() || self.rng.chance(self.batch_per_mille)) {
            self.is_batching = true;
            let delay_us = self.rng.below(BATCH_US_MAX);
            self.wake_at(now.at.plus(Micros(delay_us)));
        }
        if self.is_batching { Ok(()) } else { self.step_node() }
    }

    fn step_node(&mut self) -> Result<(), CoreError> {
        if !self.node.takes_requests() && !self.node.host.requests.is_empty() {
            self.outputs.push(Output::Count("a request waited for the previous round"));
        }
        self.node.host.polled = 0;
        self.node.step()?;
        if self.node.host.polled > 1 {
            self.outputs.push(Output::Count("a node handled several inputs at once"));
        }
        Ok(())
    }

    fn synced(&mut self, now: &Moment) -> Result<(), CoreError> {
        let ticket = Ticket(self.node.host.log.sync()?);
        assert!(ticket > self.durable, "a sync made nothing durable after {ticket:?}");
        (self.durable, self.is_syncing, self.node.host.durable) = (ticket, false, Some(ticket));
        self.outputs.push(Output::Durable(ticket));
        self.purge_if_durable(now)?;
        self.wake_node(now)
    }

    fn purge_if_durable(&mut self, now: &Moment) -> Result<(), CoreError> {
        let Some((upto, _)) = self.purge.take_if(|(_, ticket)| *ticket <= self.durable) else {
            return Ok(());
        };
        let (log, before) = (&mut self.node.host.log, self.shared.store.reader.bounds().0);
        let first = log.purge(upto)?;
        if first > before {
            self.outputs.push(Output::Purged(first));
        }
        log.upkeep()?;
        self.archiver.purged(now, first);
        Ok(())
    }

    fn apply(&mut self, now: &Moment) -> Result<(), CoreError> {
        self.is_applying = !self.shared.applier.step()?;
        if self.is_applying {
            self.outputs.push(Output::Unreadable);
            self.start_timer(now, APPLY_RETRY_US, Timer::Apply);
        }
        Ok(())
    }

    fn fetch(&mut self, now: &Moment) -> Result<(), CoreError> {
        self.is_fetching = false;
        let Some(fetch) = self.node.host.fetches.pop_front() else { return Ok(()) };
        let read = fetch.read(&self.shared.store.reader);
        if matches!(read, Err(wal::Error::Faulty { .. })) {
            self.outputs.push(Output::Unreadable);
        }
        self.outputs.push(Output::Count("a leader fetched old entries"));
        self.node.on_fetched(fetch.id, read)?;
        self.wake_node(now)
    }
}

impl<S: StateMachine> std::fmt::Debug for Runtime<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.node.fmt(f)
    }
}

/// Free space below this counts as low. Like the reserve of a real node, it is large enough for several segments.
pub(crate) const RESERVE_BYTES: u64 = 1024 * 1024;

fn free_space(disk: &SimDisk) -> FreeSpace {
    let limited =
        |free_bytes| FreeSpace { free_bytes, total_bytes: 1 << 30, reserve_bytes: RESERVE_BYTES };
    disk.free_bytes().map_or(FreeSpace::UNLIMITED, limited)
}
