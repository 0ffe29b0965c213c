//! The node's main step machine: feeds inputs to a [`Replica`] and executes its effects through a [`Host`].
//!
//! Invariants:
//! - persist operations go to the log in ticket order;
//! - an effect with `after = n` is released only once everything up to ticket `n` is fsynced;
//! - other messages are sent immediately, except commit notifications (`node/commit_notify.rs`);
//! - after an error nothing is retried and nothing more is sent.
//!
//! ```text
//!  peers ─────packets──►┐                      ┌──► log writer ──durable─────────┐
//!  clients ──requests──►│ Node: owns the       │──► peers (lanes)                │
//!  deadline ───────────►│ Replica              │──► Applier ──► responses        │
//!           ┌──────────►┘                      └──► status                       │
//!           └────────────────────────────────────────────────────────────────────┘
//! ```

mod background;
mod checkpoint;
mod commit_notify;
mod commit_rate;
pub mod corruption;
mod fork;
mod gather;
mod guests;
mod host;
mod housekeeping;
mod level_hold;
mod links;
mod packing;
mod peer_events;
mod proposals;
mod request;
mod stats;
mod stuck;
mod voter_changes;
mod wal_queue;
mod watermarks;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use bytes::Bytes;
use election::{Index, Micros, NodeId, Ticket, VoterId};
use replication::{
    BatchInput, DiskSpace, Effect, Effects, FetchId, Halt, Input, Lane, Message, Outcome,
    ProposalId, ReadId, Replica, ReserveFilter, Role, Watermarks, codec::Packet,
};
use tokio::sync::oneshot;

use self::{
    background::BackgroundQueue, commit_notify::CommitNotifier, commit_rate::Load,
    wal_queue::WalQueue, watermarks::WatermarkStore,
};
pub use self::{
    host::{Broadcast, Fetch, Host, PeerEvent, Sample},
    request::{Pace, Request},
};
use crate::{
    StateMachine,
    applier::{Proposers, Responder, Responders},
    boot::Shared,
    datadir::free_space::FreeSpace,
    error::CoreError,
    peers::CoreStatus,
};

/// Maximum requests, and maximum peer events, that are handled between two deadline checks.
const INPUTS_PER_ITERATION_MAX: usize = 1_024;

/// The outcome type of a host's state machine.
pub type OutcomeOf<H> = <<H as Host>::Machine as StateMachine>::Outcome;

/// The result of [`Node::step`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Flow {
    Continue,
    /// The periodic work was done, which has moved the deadline.
    NewInterval,
    /// [`Request::Stop`] has arrived.
    Stop,
}

/// The step machine that runs a replica.
pub struct Node<H: Host> {
    pub host: H,
    shared: Shared<H::Machine>,
    replica: Replica,
    wal_queue: WalQueue,
    watermarks: WatermarkStore,
    /// Inputs collected during this iteration.
    inputs: Vec<BatchInput>,
    /// The proposals of this iteration, which become one input.
    open_batch: Vec<(Bytes, Responder<OutcomeOf<H>>)>,
    held_proposals: BackgroundQueue<(Bytes, Responder<OutcomeOf<H>>)>,
    held_reads: BackgroundQueue<BatchInput>,
    gather: gather::Gather,
    should_gather: bool,
    housekeeping: housekeeping::Schedule,
    effects: Effects,
    view: CoreStatus,
    space: FreeSpace,
    durable: Ticket,
    /// Messages that wait for durability, by ticket.
    awaiting_fsync: BTreeMap<Ticket, Vec<(VoterId, Lane, Message)>>,
    proposals: proposals::Proposals<Proposers<OutcomeOf<H>>>,
    /// The number of their commands.
    pending_commands: usize,
    changes: BTreeMap<ProposalId, oneshot::Sender<Outcome>>,
    /// Proposals committed in this iteration. The applier responds to them.
    committed: Vec<Responders<OutcomeOf<H>>>,
    /// The commit index last passed to the applier.
    notified_commit: Index,
    reads: BTreeMap<ReadId, oneshot::Sender<Option<u64>>>,
    ready_read: Option<ReadId>,
    next_id: u64,
    load: Load,
    commit_notifier: CommitNotifier,
    /// Report intervals since the last report.
    intervals_since_report: u32,
    /// Whether the leader has sent a message since the last [`Sample`].
    has_leader_contact: bool,
    /// The clock knows the timestamps that this node issues as the leader.
    has_timestamp: bool,
    links: links::Measurements,
    /// Nodes that have been connected at least once.
    seen_peers: BTreeSet<NodeId>,
    /// The guests that are recorded as connected, so that a state transfer can use them.
    guest_sources: BTreeSet<NodeId>,
    /// The fence timeout that the core was last given for each peer.
    fence_timeouts_ms: BTreeMap<NodeId, u64>,
    /// The connected peers that shared this node's history at the last check.
    broadcast_peers: Vec<VoterId>,
    /// Whether the core holds the feature level.
    is_level_held: bool,
    stuck: stuck::StuckDetector,
    logged: corruption::LoggedProblems,
    checkpoints: checkpoint::CheckpointSchedule,
    halted: Option<Halt>,
    is_stopping: bool,
}

impl<H: Host> Node<H> {
    /// Creates a node that has yet to [start](Self::start).
    pub fn new(
        shared: Shared<H::Machine>,
        mut replica: Replica,
        watermarks: Watermarks,
        host: H,
    ) -> Self {
        replica.prefer_survivor(shared.setup.preferred_survivor);
        replica.check_disk(&watermarks);
        let (view, reader) = (CoreStatus::of(&replica), &shared.store.reader);
        // Reads since the recovery may have found more damage than the core knows of.
        let logged = corruption::LoggedProblems::new(replica.status().faulty);
        Self {
            host,
            replica,
            wal_queue: WalQueue::default(),
            watermarks: WatermarkStore::new(watermarks),
            inputs: Vec::new(),
            open_batch: Vec::new(),
            held_proposals: BackgroundQueue::new(),
            held_reads: BackgroundQueue::new(),
            gather: gather::Gather::default(),
            should_gather: false,
            housekeeping: housekeeping::Schedule::default(),
            effects: Effects::new(),
            space: FreeSpace::UNLIMITED,
            durable: Ticket(0),
            awaiting_fsync: BTreeMap::new(),
            proposals: proposals::Proposals::new(),
            pending_commands: 0,
            changes: BTreeMap::new(),
            committed: Vec::new(),
            notified_commit: view.commit,
            reads: BTreeMap::new(),
            ready_read: None,
            next_id: 1,
            load: Load::new(view.commit, &shared.setup.tuning),
            commit_notifier: CommitNotifier::default(),
            intervals_since_report: 0,
            has_leader_contact: false,
            has_timestamp: false,
            links: links::Measurements::default(),
            seen_peers: BTreeSet::new(),
            guest_sources: BTreeSet::new(),
            fence_timeouts_ms: BTreeMap::new(),
            broadcast_peers: Vec::new(),
            is_level_held: false,
            stuck: stuck::StuckDetector::default(),
            logged,
            checkpoints: checkpoint::CheckpointSchedule::new(reader, shared.clock.monotonic()),
            halted: None,
            is_stopping: false,
            view,
            shared,
        }
    }

    /// Takes the first step.
    ///
    /// # Errors
    /// See [`Node::step`].
    pub fn start(&mut self, space: FreeSpace) -> Result<(), CoreError> {
        self.replica.set_level_floor(self.shared.reports.hold.floor.max(H::Machine::FLOOR_LEVEL));
        self.update_level_hold(&self.replica.status().config);
        self.check_corruption()?;
        self.renew_entropy();
        self.push_input(Input::Wake);
        self.on_space(space);
        self.process_inputs()
    }

    /// Takes what waits in the host's queues, and passes it to the core in one batch with the inputs since the last
    /// step. Call it after every event, and at the [deadline](Self::deadline).
    ///
    /// # Errors
    /// The log failed or the core halted. In both cases the node must send nothing more.
    pub fn step(&mut self) -> Result<Flow, CoreError> {
        let is_drained = self.drain()?;
        let now = self.shared.clock.monotonic();
        if !self.is_stopping {
            self.finish_iteration(now, is_drained)?;
        }
        if self.is_stopping {
            Ok(Flow::Stop)
        } else if self.housekeeping.start_if_due(now) {
            self.do_housekeeping().map(|()| Flow::NewInterval)
        } else {
            Ok(Flow::Continue)
        }
    }

    /// The time of the next step, if no event comes first.
    pub fn deadline(&self) -> Micros {
        let own = [
            self.held_proposals.deadline(),
            self.held_reads.deadline(),
            self.gather.deadline(),
            self.commit_notifier.deadline(),
            self.housekeeping.deadline(),
        ];
        own.into_iter().fold(self.replica.deadline(), Micros::min)
    }

    /// Whether a request should wake the node. Otherwise it waits in its queue for the next round of replication.
    pub const fn takes_requests(&self) -> bool {
        !self.gather.is_waiting()
    }

    /// Whether the load is so high that it pays to let inputs pile up before a step.
    pub const fn is_busy(&self) -> bool {
        self.load.is_high()
    }

    pub const fn replica(&self) -> &Replica {
        &self.replica
    }

    pub const fn status(&self) -> &CoreStatus {
        &self.view
    }

    /// Ends the node, and returns its host with the watermarks to store. Operations in the overflow queue were never
    /// acknowledged.
    pub fn close(mut self) -> (H, Watermarks) {
        self.watermarks.record_own(&self.replica, None);
        (self.host, self.watermarks.into_inner())
    }

    /// Queues an input, such as the result of a fence request. The core receives all inputs of a step as one batch.
    pub fn push_input(&mut self, input: Input) {
        self.inputs.push(input.into());
    }

    /// Records that everything up to this ticket is fsynced.
    pub fn on_durable(&mut self, upto: Ticket) {
        self.durable = self.durable.max(upto);
        self.push_input(Input::Durable(self.durable));
        let waiting = self.awaiting_fsync.split_off(&Ticket(self.durable.0 + 1));
        for (to, lane, message) in
            std::mem::replace(&mut self.awaiting_fsync, waiting).into_values().flatten()
        {
            self.host.send(to, lane, Packet::Core(message));
        }
    }

    /// Receives the result of [`Host::fetch`].
    ///
    /// # Errors
    /// The disk has failed.
    pub fn on_fetched(
        &mut self,
        fetch: FetchId,
        read: Result<Vec<wal::Entry>, wal::Error>,
    ) -> Result<(), CoreError> {
        let entries = match read {
            // The next corruption check reports this to the core.
            Err(wal::Error::Faulty { .. } | wal::Error::Purged { .. }) => Vec::new(),
            read => read?,
        };
        self.push_input(Input::Fetched { fetch, entries });
        Ok(())
    }

    /// Receives a new measurement of the free disk space.
    pub fn on_space(&mut self, space: FreeSpace) {
        self.space = space;
        let filter: ReserveFilter = if self.opts_in() {
            packing::may_use_reserve::<H::Machine>
        } else {
            H::Machine::may_use_reserve
        };
        self.replica.set_reserve_filter(space.has_reserve_left().then_some(filter));
        let before = std::mem::replace(&mut self.view.disk_space, space.level());
        if before != space.level() {
            self.push_input(Input::Space(space.level()));
            if before == DiskSpace::Enough {
                self.shared.history.compact_soon();
            }
        }
    }

    /// Processes the collected inputs, and those whose wait is over.
    fn finish_iteration(&mut self, now: Micros, mut is_drained: bool) -> Result<(), CoreError> {
        // Check the deadline last, so that a stalled node does not time out on peers whose messages are still
        // queued.
        if now >= self.replica.deadline() {
            self.push_input(Input::Wake);
        }
        self.held_proposals.release_due(now, &mut self.open_batch);
        self.held_reads.release_due(now, &mut self.inputs);
        self.process_inputs()?;
        if self.gather.is_due(now, self.view.commit) {
            self.gather.release(&mut self.inputs);
            is_drained = self.drain()?;
            if self.is_stopping {
                return Ok(());
            }
            self.process_inputs()?;
        }
        // A full round gains nothing by waiting, so the next one follows at once.
        if self.should_gather && is_drained {
            self.gather.start(now, self.view.commit);
        }
        while let Some((to, notification)) = self.commit_notifier.due(now) {
            self.host.send(to, notification.lane(), Packet::Core(notification));
        }
        Ok(())
    }

    /// Handles the events that wait in the host's queues. Returns false if the limit has left some there.
    fn drain(&mut self) -> Result<bool, CoreError> {
        if self.is_stopping {
            return Ok(true);
        }
        if let Some(ticket) = self.host.poll_durable()? {
            self.on_durable(ticket);
        }
        let mut events = 0;
        while events < INPUTS_PER_ITERATION_MAX
            && let Some(event) = self.host.poll_peer_event()
        {
            events += 1;
            self.on_peer(event);
        }
        let requests = if self.takes_requests() {
            self.host.poll_requests(INPUTS_PER_ITERATION_MAX)
        } else {
            Vec::new()
        };
        let is_drained = events.max(requests.len()) < INPUTS_PER_ITERATION_MAX;
        for request in requests {
            self.on_request(request);
        }
        Ok(is_drained)
    }

    /// Passes the queued inputs to the core and executes its effects in order.
    fn process_inputs(&mut self) -> Result<(), CoreError> {
        self.wal_queue.advance(|ticket, op| self.host.submit(ticket, op));
        self.close_batch();
        while !self.inputs.is_empty() {
            let now = self.shared.clock.now();
            let committed =
                self.replica.handle_batches(now, self.inputs.drain(..), &mut self.effects);
            for effect in std::mem::take(&mut self.effects) {
                self.host.observe(&effect);
                self.execute(now.monotonic, effect);
            }
            // A new leader's duties must not start by its own clock.
            if self.view.role == Role::Leader && !self.has_timestamp {
                self.publish_timestamp(now);
            }
            for batch in committed {
                self.host.observe_committed(batch);
                self.complete_batch(batch);
            }
        }
        // While operations are in the overflow queue, log readers may miss an entry or see one that was
        // overwritten.
        let mut readable_commit =
            if self.wal_queue.is_drained() { self.view.commit } else { self.notified_commit };
        // A quorum need not include this node's fsync, but a database that is ahead of its log cannot be reopened.
        if H::Machine::IS_ON_DISK {
            readable_commit =
                readable_commit.min(self.replica.watermark().held.index).max(self.notified_commit);
        }
        if readable_commit > self.notified_commit || !self.committed.is_empty() {
            self.notified_commit = readable_commit;
            let oldest = self.proposals.oldest().map(|after| after.0);
            self.shared.applier.commit(readable_commit.0, self.committed.drain(..), oldest)?;
        }
        self.view.level = self.replica.level();
        self.view.previous_voters = self.replica.previous_voters();
        self.view.awaited = self.replica.awaited();
        self.view.is_joining = self.view.role == Role::Learner && !self.replica.is_named();
        self.host.publish(&self.view);
        match self.halted.take() {
            Some(halt) => Err(CoreError::Halted { node: self.shared.setup.node, halt }),
            None => Ok(()),
        }
    }

    fn execute(&mut self, now: Micros, effect: Effect) {
        match effect {
            Effect::Persist { ticket, op } => {
                fork::log_truncation(&op);
                self.gather.on_persist(&op);
                self.wal_queue.submit(ticket, op, |ticket, op| self.host.submit(ticket, op));
            }
            Effect::Send { to, lane, message, after } => {
                self.housekeeping.on_send(&message);
                watermarks::log_rollback(self.shared.setup.node, &message);
                if after > self.durable {
                    self.awaiting_fsync.entry(after).or_default().push((to, lane, message));
                } else if let Some(message) = self.commit_notifier.send_or_delay(now, to, message) {
                    self.host.send(to, lane, Packet::Core(message));
                }
            }
            Effect::Role { role, term, leader } => {
                tracing::info!(?role, %term, leader = leader.map(|node| node.0), "role");
                (self.view.role, self.view.term, self.view.leader) = (role, term, leader);
            }
            Effect::Commit(index) => self.view.commit = index,
            Effect::ReadReady { id, index } => self.complete_read(id, Some(index.0)),
            Effect::ReadFailed { id } => self.complete_read(id, None),
            Effect::Reply { id, outcome } => {
                self.complete_proposals(id, 1, outcome);
            }
            Effect::Fetch { fetch, first, last, bytes_max } => {
                let request = Fetch { id: fetch, first, last, bytes_max };
                if !self.host.fetch(request) {
                    // An empty result makes the core retry later.
                    self.push_input(Input::Fetched { fetch, entries: Vec::new() });
                }
            }
            Effect::Transfer { from } => {
                self.add_guest_source(from);
                self.shared.history.transfer(from, || self.replica.committed());
            }
            Effect::Config(config) => {
                self.log_voter_changes(&config);
                self.connect(&config);
                self.shared.clock.set_voters(config.voters.len(), config.target_size.into());
                self.view.config = Arc::new(config);
            }
            Effect::Fence(node) => self.host.fence(node),
            Effect::ShutdownAllowed => self.view.may_shut_down = true,
            Effect::Halt(halt) => self.halted = Some(halt),
        }
    }
}

impl<H: Host> fmt::Debug for Node<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node").field("status", &self.view).finish_non_exhaustive()
    }
}
