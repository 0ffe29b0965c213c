//! The driver: feeds inputs to a [`Replica`] and executes its effects.
//!
//! Invariants:
//! - persist operations go to the log in ticket order;
//! - an effect with `after = n` is released only once everything up to ticket `n` is fsynced;
//! - other messages are sent immediately, except commit notifications (`driver/commit_notify.rs`);
//! - an I/O error ends the process: nothing is retried and nothing more is sent.
//!
//! ```text
//!  transport ──events──►┐                      ┌──► wal writer thread ──durable──┐
//!  services ──requests─►│ driver: one task,    │──► transport (lanes)            │
//!  deadline ───────────►│ owns the Replica     │──► fold thread ──► responses    │
//!           ┌──────────►┘                      └──► status (watch)               │
//!           └────────────────────────────────────────────────────────────────────┘
//! ```

#[path = "node/background.rs"]
mod background;
#[path = "node/checkpoint.rs"]
mod checkpoint;
#[path = "node/commit_notify.rs"]
mod commit_notify;
#[path = "node/commit_rate.rs"]
mod commit_rate;
#[path = "node/corruption.rs"]
pub(crate) mod corruption;
#[path = "threads/disk_space.rs"]
pub mod disk_space;
#[path = "error.rs"]
mod error;
#[path = "threads/fence_command.rs"]
pub mod fence_command;
#[path = "threads/fencing.rs"]
pub mod fencing;
#[path = "threads/fetch.rs"]
pub mod fetch;
#[path = "node/fork.rs"]
mod fork;
#[path = "node/gather.rs"]
mod gather;
#[path = "node/housekeeping.rs"]
mod housekeeping;
#[path = "node/level_hold.rs"]
mod level_hold;
#[path = "node/links.rs"]
mod links;
#[path = "threads/broadcast.rs"]
pub mod presence;
#[path = "node/request.rs"]
mod request;
#[path = "node/stats.rs"]
mod stats;
#[path = "node/stuck.rs"]
mod stuck;
#[path = "node/voter_changes.rs"]
mod voter_changes;
#[path = "node/wal_queue.rs"]
pub mod wal_queue;
#[path = "node/watermarks.rs"]
pub mod watermarks;

use std::{collections::BTreeMap, pin::pin, sync::Arc, time::Duration};

use bytes::Bytes;
use election::{Index, Micros, NodeId, Ticket, VoterId};
use replication::{
    Effect, Effects, FetchId, Halt, Input, Lane, LinkEvent, Message, Outcome, ProposalId, ReadId,
    Replica, Role, codec::Packet, quic, quic::Transport,
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::{spawn_blocking, yield_now},
    time::{Instant, sleep, sleep_until},
};

use self::{
    background::BackgroundQueue,
    commit_notify::CommitNotifier,
    commit_rate::Load,
    fencing::Fencing,
    fetch::{Fetch, Fetched, Fetches},
    presence::PresenceRelay,
    wal_queue::WalQueue,
    watermarks::{WatermarkStore, log_rollback, on_fatal},
};
pub use self::{
    error::CoreError,
    request::{Pace, Request},
};
use crate::{
    clock::Clock,
    datadir::free_space::FreeSpace,
    fold::{ApplyLock, Fold, Responder},
    history::{History, transfer_server::TransferServer},
    metrics::{Leadership, Metrics},
    peers::{CoreStatus, Reports},
};

/// Capacity of the transport event queue. A full queue applies backpressure to the peers' streams.
pub const PEER_EVENTS_MAX: usize = quic::EVENTS_MAX;
/// Maximum inputs handled between two deadline checks.
const INPUTS_PER_ITERATION_MAX: usize = 256;

/// The WAL's fsync progress, or the error that stopped it.
#[derive(Clone, Debug)]
pub enum Durability {
    /// Everything up to this ticket is fsynced.
    Upto(u64),
    /// The log is poisoned.
    Failed(String),
}

/// The dependencies of a [`Driver`].
#[expect(missing_debug_implementations, reason = "it holds handles that cannot be printed")]
pub struct Parts {
    /// This node's id and store id.
    pub me: VoterId,
    /// The consensus core.
    pub replica: Replica,
    /// The persisted watermarks of the peers' stores.
    pub watermarks: WatermarkStore,
    /// Obtains proof that another node is down.
    pub fencing: Fencing,
    /// The queue to the WAL writer.
    pub wal_queue: WalQueue,
    /// Read access to the log.
    pub reader: wal::Reader,
    /// Reads entries for lagging peers.
    pub fetches: Fetches,
    /// The results of those reads.
    pub fetched: mpsc::Receiver<Fetched>,
    /// The log's fsync progress.
    pub durability: watch::Receiver<Durability>,
    /// The free disk space.
    pub space: watch::Receiver<FreeSpace>,
    /// The QUIC connections to peers.
    pub transport: Arc<Transport>,
    /// Seed nodes to contact for admission while this node is not in the configuration.
    pub seeds: Vec<(NodeId, String)>,
    /// The genesis of the cluster, for nodes that join.
    pub genesis: Bytes,
    /// Messages and connection changes from the transport.
    pub peer_events: mpsc::Receiver<quic::Event>,
    /// Carries presence packets between the service layer and the peers.
    pub presence: PresenceRelay,
    /// Requests from the service layer.
    pub requests: mpsc::Receiver<Request>,
    /// The chat state and the requests that wait for it.
    pub fold: Arc<Fold>,
    /// The lock held by whichever thread applies entries.
    pub apply_lock: ApplyLock,
    /// The handle of the thread that writes checkpoints and history files.
    pub history: History,
    /// Serves state transfers to peers.
    pub transfer_server: TransferServer,
    /// Log bytes between checkpoints.
    pub checkpoint_bytes: u64,
    /// Publishes the core's status.
    pub view: watch::Sender<CoreStatus>,
    /// The status reports of this node and its peers.
    pub reports: Arc<Reports>,
    /// The node's clocks.
    pub clock: Arc<Clock>,
    /// The node's metrics.
    pub metrics: Metrics,
}

/// The event loop that runs a replica.
#[expect(missing_debug_implementations, reason = "it holds handles that cannot be printed")]
pub struct Driver {
    parts: Parts,
    /// Inputs collected during this iteration.
    inputs: Vec<Input>,
    held_proposals: BackgroundQueue<Input>,
    held_reads: BackgroundQueue<Input>,
    gather: gather::Gather,
    housekeeping: housekeeping::Schedule,
    effects: Effects,
    view: CoreStatus,
    durable: Ticket,
    /// Messages that wait for durability, by ticket.
    awaiting_fsync: BTreeMap<Ticket, Vec<(VoterId, Lane, Message)>>,
    proposals: BTreeMap<ProposalId, Responder>,
    changes: BTreeMap<ProposalId, oneshot::Sender<Outcome>>,
    /// Proposals committed in this iteration. The fold responds to them.
    committed: Vec<(u64, Responder)>,
    /// The commit index last passed to the fold.
    notified_commit: Index,
    reads: BTreeMap<ReadId, oneshot::Sender<Option<u64>>>,
    ready_read: Option<ReadId>,
    next_id: u64,
    load: Load,
    commit_notifier: CommitNotifier,
    /// Report intervals since the last report.
    intervals_since_report: u32,
    links: links::Measurements,
    hold: level_hold::LevelHold,
    stuck: stuck::StuckDetector,
    logged: corruption::LoggedProblems,
    checkpoints: checkpoint::CheckpointSchedule,
    halted: Option<Halt>,
}

impl Driver {
    /// Creates a driver that has not started yet.
    pub fn new(parts: Parts) -> Self {
        let view = parts.view.borrow().clone();
        let logged = corruption::LoggedProblems::new(parts.reader.faulty());
        let checkpoints = checkpoint::CheckpointSchedule::new(&parts.reader);
        let notified_commit = view.commit;
        Self {
            parts,
            view,
            inputs: Vec::new(),
            held_proposals: BackgroundQueue::new(),
            held_reads: BackgroundQueue::new(),
            gather: gather::Gather::default(),
            housekeeping: housekeeping::Schedule::default(),
            effects: Effects::new(),
            durable: Ticket(0),
            awaiting_fsync: BTreeMap::new(),
            proposals: BTreeMap::new(),
            changes: BTreeMap::new(),
            committed: Vec::new(),
            notified_commit,
            reads: BTreeMap::new(),
            ready_read: None,
            next_id: 1,
            load: Load::new(notified_commit),
            commit_notifier: CommitNotifier::default(),
            intervals_since_report: 0,
            links: links::Measurements::default(),
            hold: level_hold::LevelHold::default(),
            stuck: stuck::StuckDetector::default(),
            logged,
            checkpoints,
            halted: None,
        }
    }

    /// Runs until [`Request::Stop`].
    ///
    /// # Errors
    /// The log failed or the core halted. In both cases the process must send nothing more.
    pub async fn run(mut self) -> Result<(), CoreError> {
        if let Err(error) = self.event_loop().await {
            return Err(on_fatal(error).await);
        }
        self.parts.watermarks.close(self.parts.replica.watermark()).await;
        let wal_queue = self.parts.wal_queue;
        let stopped = spawn_blocking(move || wal_queue.stop()).await;
        Ok(stopped.map_err(|_panic| CoreError::Ended("log"))??)
    }

    async fn event_loop(&mut self) -> Result<(), CoreError> {
        self.parts.replica.set_level_floor(self.parts.reports.hold.floor);
        self.update_level_hold(&self.parts.replica.status().config);
        self.renew_entropy();
        self.push_input(Input::Wake);
        self.on_space();
        self.process_inputs()?;

        // The deadline moves with every message, usually forward. Resetting the timer only after it fires, or when
        // it would fire late, is cheaper than resetting it every time, despite occasional spurious wakeups.
        let mut timer = pin!(sleep(Duration::ZERO));
        loop {
            let wake = self.next_wake();
            if timer.is_elapsed() || wake < timer.deadline() {
                timer.as_mut().reset(wake);
            }
            tokio::select! {
                biased;
                () = &mut timer => {}
                changed = self.parts.durability.changed() => {
                    changed.map_err(|_closed| CoreError::Ended("log"))?;
                    self.on_durable()?;
                }
                Ok(()) = self.parts.space.changed() => self.on_space(),
                Some(event) = self.parts.peer_events.recv() => self.on_peer(event),
                Some(proof) = self.parts.fencing.next_result() => self.push_input(proof),
                Some((fetch, read)) = self.parts.fetched.recv() => self.on_fetched(fetch, read)?,
                Some(request) = self.parts.requests.recv(), if !self.gather.is_waiting() => {
                    if self.on_request(request) {
                        return Ok(());
                    }
                }
                Some(packet) = self.parts.presence.next_outgoing() => self.broadcast_presence(&packet),
            }
            if self.load.is_high() {
                // Yield to other tasks to batch more inputs: an iteration costs about the same for one input or
                // many.
                yield_now().await;
            }
            if self.drain()? {
                return Ok(());
            }
            let now = self.parts.clock.now().monotonic;
            if self.finish_iteration(now)? {
                return Ok(());
            }
            if self.housekeeping.start_if_due(now) {
                self.do_housekeeping()?;
                // A timer that is only reset still wakes the thread at its old time.
                timer.set(sleep_until(self.next_wake()));
            }
        }
    }

    /// Processes the collected inputs, and those whose wait is over. Returns whether to stop.
    fn finish_iteration(&mut self, now: Micros) -> Result<bool, CoreError> {
        // Check the deadline last, so that a stalled node does not time out on peers whose messages are still
        // queued.
        if now >= self.parts.replica.deadline() {
            self.push_input(Input::Wake);
        }
        self.held_proposals.release_due(now, &mut self.inputs);
        self.held_reads.release_due(now, &mut self.inputs);
        self.process_inputs()?;
        if self.gather.is_due(now, self.view.commit) {
            self.gather.release(&mut self.inputs);
            if self.drain()? {
                return Ok(true);
            }
            self.process_inputs()?;
        }
        if self.load.is_high() {
            self.gather.start(now, self.view.commit);
        }
        while let Some((to, notification)) = self.commit_notifier.due(now) {
            self.send(to, notification.lane(), notification);
        }
        Ok(false)
    }

    fn next_wake(&self) -> Instant {
        let own = [
            self.held_proposals.deadline(),
            self.held_reads.deadline(),
            self.gather.deadline(),
            self.commit_notifier.deadline(),
            self.housekeeping.deadline(),
        ];
        let earliest = own.into_iter().fold(self.parts.replica.deadline(), Micros::min);
        Instant::from_std(self.parts.clock.instant(earliest))
    }

    /// Handles queued events without blocking. Returns whether to stop.
    fn drain(&mut self) -> Result<bool, CoreError> {
        for _ in 0..INPUTS_PER_ITERATION_MAX {
            if self.parts.durability.has_changed().unwrap_or(false) {
                self.on_durable()?;
            }
            let event = self.parts.peer_events.try_recv();
            let request =
                if self.gather.is_waiting() { None } else { self.parts.requests.try_recv().ok() };
            if event.is_err() && request.is_none() {
                break;
            }
            if let Ok(event) = event {
                self.on_peer(event);
            }
            if let Some(request) = request
                && self.on_request(request)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Queues an input. The core receives all inputs of an iteration as one batch.
    fn push_input(&mut self, input: Input) {
        self.inputs.push(input);
    }

    fn on_durable(&mut self) -> Result<(), CoreError> {
        let durability = self.parts.durability.borrow_and_update().clone();
        let upto = match durability {
            Durability::Upto(ticket) => Ticket(ticket),
            Durability::Failed(reason) => return Err(CoreError::LogFailed(reason)),
        };
        self.durable = self.durable.max(upto);
        self.push_input(Input::Durable(self.durable));
        let waiting = self.awaiting_fsync.split_off(&Ticket(self.durable.0 + 1));
        for (to, lane, message) in
            std::mem::replace(&mut self.awaiting_fsync, waiting).into_values().flatten()
        {
            self.send(to, lane, message);
        }
        Ok(())
    }

    fn on_fetched(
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

    fn send(&self, to: VoterId, lane: Lane, message: Message) {
        self.parts.metrics.core.record_sent(lane);
        self.parts.transport.send(to, lane, Packet::Core(message));
    }

    fn on_peer(&mut self, event: quic::Event) {
        match event {
            quic::Event::Message { from, message } => {
                if matches!(message, Message::Bind { .. }) {
                    self.parts.reports.join_requested(from);
                }
                log_rollback(from.node, &message);
                self.commit_notifier.on_message(from, &message);
                if matches!(message, Message::Forward { .. }) {
                    self.gather.push(Input::Message { from, message }, &mut self.inputs);
                } else {
                    self.push_input(Input::Message { from, message });
                }
            }
            quic::Event::Report { from, .. }
            | quic::Event::Presence { from, .. }
            | quic::Event::TransferResponse { from, .. }
                if !self.trusts(from) => {}
            // A node that has lost its checkpoints skips the history comparison and verifies what it receives.
            quic::Event::TransferRequest { from, .. } if self.is_forked(from) => {}
            quic::Event::Report { from, bytes } => self.on_report(from, &bytes),
            quic::Event::Presence { bytes, .. } => self.parts.presence.on_packet(bytes),
            quic::Event::OldProtocol { from } => self.push_input(Input::OldProtocol(from)),
            quic::Event::DuplicateProcess { by } => {
                self.halted = Some(Halt::DuplicateProcess { by });
            }
            quic::Event::GenesisRequest { from } => {
                let genesis = Packet::Genesis(self.parts.genesis.clone());
                self.parts.transport.send(from, Lane::Bulk, genesis);
            }
            // This node already has a genesis.
            quic::Event::Genesis { .. } => {}
            quic::Event::TransferRequest { from, request } => {
                self.parts.transfer_server.enqueue(from, request);
            }
            quic::Event::TransferResponse { from: _, response } => {
                self.parts.history.on_response(response);
            }
            quic::Event::Link { peer, event } => {
                match event {
                    LinkEvent::Up(voter) => {
                        // The greeting must precede any vote request to this peer.
                        if let Some(greeting) = self.parts.watermarks.greeting(voter) {
                            self.send(voter, Lane::Control, greeting);
                        }
                        self.parts.reports.connected(voter);
                        let methods = self.parts.fencing.on_connected(voter);
                        self.push_input(methods);
                    }
                    LinkEvent::Lost | LinkEvent::SteppedDown => self.parts.reports.lost(peer),
                }
                tracing::debug!(%peer, ?event, "link");
                // The core relies on no message outliving its link.
                self.gather.release(&mut self.inputs);
                self.push_input(Input::Link { peer, event });
            }
        }
    }

    /// Passes the queued inputs to the core and executes its effects in order.
    fn process_inputs(&mut self) -> Result<(), CoreError> {
        self.parts.wal_queue.advance();
        while !self.inputs.is_empty() {
            let now = self.parts.clock.now();
            self.parts.replica.handle_all(now, self.inputs.drain(..), &mut self.effects);
            for effect in std::mem::take(&mut self.effects) {
                self.execute(now.monotonic, effect)?;
            }
        }
        // While operations are in the overflow queue, log readers may miss an entry or see one that was
        // overwritten.
        let readable_commit =
            if self.parts.wal_queue.is_drained() { self.view.commit } else { self.notified_commit };
        if readable_commit > self.notified_commit || !self.committed.is_empty() {
            self.notified_commit = readable_commit;
            self.parts.fold.commit(
                readable_commit.0,
                self.committed.drain(..),
                &self.parts.apply_lock,
            )?;
        }
        self.view.level = self.parts.replica.level();
        self.view.is_joining = self.view.role == Role::Learner && !self.parts.replica.is_named();
        self.publish();
        match self.halted.take() {
            Some(halt) => Err(CoreError::Halted { node: self.parts.me.node, halt }),
            None => Ok(()),
        }
    }

    fn execute(&mut self, now: Micros, effect: Effect) -> Result<(), CoreError> {
        match effect {
            Effect::Persist { ticket, op } => {
                self.parts.metrics.disk.record_submit(ticket.0, &op);
                fork::log_truncation(&op);
                self.gather.on_persist(&op);
                self.parts.wal_queue.submit(ticket, op);
            }
            Effect::Send { to, lane, message, after } => {
                self.housekeeping.on_send(&message);
                if after > self.durable {
                    self.awaiting_fsync.entry(after).or_default().push((to, lane, message));
                } else if let Some(message) = self.commit_notifier.send_or_delay(now, to, message) {
                    self.send(to, lane, message);
                }
            }
            Effect::Role { role, term, leader } => {
                tracing::info!(?role, %term, leader = leader.map(|node| node.0), "role");
                let before = Leadership {
                    role: self.view.role,
                    term: self.view.term,
                    leader: self.view.leader,
                };
                self.parts.metrics.core.record_role(before, Leadership { role, term, leader });
                (self.view.role, self.view.term, self.view.leader) = (role, term, leader);
            }
            Effect::Commit(index) => self.view.commit = index,
            Effect::ReadReady { id, index } => self.complete_read(id, Some(index.0)),
            Effect::ReadFailed { id } => self.complete_read(id, None),
            Effect::Reply { id, outcome } => self.complete_proposal(id, outcome),
            Effect::Fetch { fetch, first, last, bytes_max } => {
                let request = Fetch { id: fetch, first, last, bytes_max };
                if !self.parts.fetches.enqueue(request) {
                    // An empty result makes the core retry later.
                    self.push_input(Input::Fetched { fetch, entries: Vec::new() });
                }
            }
            Effect::Transfer { from } => {
                self.parts.history.transfer(from, || self.parts.replica.committed());
            }
            Effect::Config(config) => {
                self.log_voter_changes(&config);
                self.connect(&config);
                self.parts.clock.set_voters(config.voters.len(), config.target_size.into());
                self.parts.clock.set_has_peers(!config.is_single_node());
                self.view.config = Arc::new(config);
            }
            Effect::Fence(node) => self.parts.fencing.request(node),
            Effect::ShutdownAllowed => self.view.may_shut_down = true,
            Effect::Halt(halt) => self.halted = Some(halt),
        }
        Ok(())
    }

    /// Publishes the core's status if it changed.
    fn publish(&self) {
        self.parts.view.send_if_modified(|published| {
            let changed = *published != self.view;
            if changed {
                published.clone_from(&self.view);
            }
            changed
        });
    }
}
