//! The driver: feeds one [`Replica`] its inputs and does what it says, literally.
//!
//! What always holds (the driver's contract):
//! - persist operations go to the log in ticket order;
//! - an effect with `after = n` leaves only when everything up to ticket `n` is fsynced;
//! - a message leaves at once otherwise, but for a notice of the commit index (`driver/notice.rs`);
//! - an I/O error ends the process: nothing is retried, nothing more is sent.
//!
//! ```text
//!  transport ──events──►┐                      ┌──► wal writer thread ──durable──┐
//!  services ──requests─►│ driver: one task,    │──► transport (lanes)            │
//!  deadline ───────────►│ owns the Replica     │──► fold thread ──► answers      │
//!           ┌──────────►┘                      └──► status (watch)               │
//!           └────────────────────────────────────────────────────────────────────┘
//! ```

pub(crate) mod damage;
mod error;
pub(crate) mod fence;
pub(crate) mod fetch;
mod fork;
mod history;
pub(crate) mod line;
mod load;
mod measure;
pub(crate) mod memory;
mod notice;
pub(crate) mod proof;
pub(crate) mod space;

use std::{collections::BTreeMap, pin::pin, sync::Arc, time::Duration};

use bytes::Bytes;
use election::{Index, Micros, NodeId, Ticket, VoterId};
use replication::{
    Change, ClusterConfig, Effect, Effects, Halt, Input, Lane, LinkEvent, Message, Outcome,
    ProposalId, ReadId, Replica, Role, Room,
    codec::Packet,
    quic::{self, Transport},
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::{spawn_blocking, yield_now},
    time::{Instant, MissedTickBehavior, sleep},
};

pub use self::error::CoreError;
use self::{
    fetch::{Fetch, Fetched, Fetches},
    line::Line,
    load::Load,
    memory::{Remembered, last_words, tell_of_older},
    notice::Notices,
    proof::Proofs,
};
use crate::{
    clock::Clock,
    fold::{Answer, Fold, Refused, Turn, deliver},
    history::{History, answers::Answers},
    metrics::{Metrics, Recent},
    peers::{CoreStatus, Reports},
};

/// Events of the transport that wait for the driver; a full queue slows the peers' streams.
pub(crate) const PEER_EVENTS_MAX: usize = quic::EVENTS_MAX;
/// Inputs handled between two looks at the deadline.
const INPUTS_PER_TURN_MAX: usize = 256;
/// How often the peers hear how this node does, when that changes.
const REPORT_INTERVAL: Duration = Duration::from_millis(50);

/// What a gateway asks of the driver.
#[derive(Debug)]
pub(crate) enum Request {
    /// Put a command into the log; answered once it is folded, or with why not.
    Propose { body: Bytes, answer: Answer },
    /// Tell the index that a linearizable read must wait for; none: no leader confirmed itself.
    Read { answer: oneshot::Sender<Option<u64>> },
    /// Change the cluster; answered once that is committed, or with why not.
    Reconfigure { change: Change, answer: oneshot::Sender<Outcome> },
    /// Have this node or another lead no more, or undo that.
    Drain { node: NodeId, undo: bool },
    /// Hand leadership over and take no more proposals.
    Leave,
    /// End the loop.
    Stop,
}

/// The newest ticket that the log has fsynced, or the error that ended it.
#[derive(Clone, Debug)]
pub(crate) enum Durability {
    /// Everything up to this ticket.
    Upto(u64),
    /// The log is poisoned.
    Failed(String),
}

/// The parts that a driver is made of.
pub(crate) struct Parts {
    pub(crate) me: VoterId,
    pub(crate) replica: Replica,
    /// What this node knows of the others' disks.
    pub(crate) remembered: Remembered,
    /// How this node proves that another one is off.
    pub(crate) proofs: Proofs,
    pub(crate) line: Line,
    pub(crate) reader: wal::Reader,
    pub(crate) fetches: Fetches,
    pub(crate) fetched: mpsc::Receiver<Fetched>,
    pub(crate) durability: watch::Receiver<Durability>,
    /// How much room the disk has for more entries.
    pub(crate) space: watch::Receiver<Room>,
    pub(crate) transport: Arc<Transport>,
    /// The nodes to ask for admission while no configuration names this one.
    pub(crate) seeds: Vec<(NodeId, String)>,
    /// The genesis of the cluster, for nodes that join.
    pub(crate) genesis: Bytes,
    pub(crate) peer_events: mpsc::Receiver<quic::Event>,
    pub(crate) requests: mpsc::Receiver<Request>,
    pub(crate) fold: Arc<Fold>,
    pub(crate) turn: Turn,
    pub(crate) history: History,
    /// Answers peers that take a checkpoint.
    pub(crate) answers: Answers,
    /// A checkpoint is due after so many bytes of the log.
    pub(crate) checkpoint_bytes: u64,
    /// Free space that is not for writes.
    pub(crate) reserve_bytes: u64,
    pub(crate) view: watch::Sender<CoreStatus>,
    pub(crate) reports: Arc<Reports>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) metrics: Metrics,
}

/// The loop around one replica.
pub(crate) struct Driver {
    parts: Parts,
    /// What has come in during this turn.
    inputs: Vec<Input>,
    effects: Effects,
    view: CoreStatus,
    durable: Ticket,
    /// Messages that wait for durability, by ticket.
    held: BTreeMap<Ticket, Vec<(VoterId, Lane, Message)>>,
    proposals: BTreeMap<ProposalId, Answer>,
    changes: BTreeMap<ProposalId, oneshot::Sender<Outcome>>,
    /// Proposals that were committed in this turn, for the fold to answer.
    committed: Vec<(u64, Answer)>,
    /// The commit index that the fold was told.
    told: Index,
    reads: BTreeMap<ReadId, oneshot::Sender<Option<u64>>>,
    goal_read: Option<ReadId>,
    next_id: u64,
    load: Load,
    notices: Notices,
    /// Report intervals since the last report.
    unreported: u32,
    round_trips: Recent,
    /// Report intervals since the core was last told how quick the world is.
    unpaced: u32,
    known: damage::Known,
    past: history::Past,
    halted: Option<Halt>,
}

impl Driver {
    /// A driver that has not run yet.
    pub(crate) fn new(parts: Parts) -> Self {
        let view = parts.view.borrow().clone();
        let known = damage::Known::new(parts.reader.faulty());
        let past = history::Past::new(&parts.reader);
        let told = view.commit;
        Self {
            parts,
            view,
            inputs: Vec::new(),
            effects: Effects::new(),
            durable: Ticket(0),
            held: BTreeMap::new(),
            proposals: BTreeMap::new(),
            changes: BTreeMap::new(),
            committed: Vec::new(),
            told,
            reads: BTreeMap::new(),
            goal_read: None,
            next_id: 1,
            load: Load::new(told),
            notices: Notices::default(),
            unreported: 0,
            round_trips: Recent::default(),
            unpaced: 0,
            known,
            past,
            halted: None,
        }
    }

    /// Run until asked to stop.
    ///
    /// # Errors
    /// The log failed, or the core halted: in both cases nothing more may leave this process.
    pub(crate) async fn run(mut self) -> Result<(), CoreError> {
        if let Err(error) = self.turns().await {
            return Err(last_words(error).await);
        }
        self.parts.remembered.close(self.parts.replica.seen()).await;
        let line = self.parts.line;
        let stopped = spawn_blocking(move || line.stop()).await;
        Ok(stopped.map_err(|_panic| CoreError::Ended("log"))??)
    }

    async fn turns(&mut self) -> Result<(), CoreError> {
        self.renew_entropy();
        self.give(Input::Wake);
        self.on_space();
        self.perform()?;
        let mut report = tokio::time::interval(REPORT_INTERVAL);
        report.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // The deadline moves with every message, mostly to later. The alarm is set anew only after it went off, or
        // when it would be late: that costs less than setting it each time, though it wakes in vain now and then.
        let mut alarm = pin!(sleep(Duration::ZERO));
        loop {
            let deadline = self.parts.replica.deadline().min(self.notices.deadline());
            let wake = Instant::from_std(self.parts.clock.instant(deadline));
            if alarm.is_elapsed() || wake < alarm.deadline() {
                alarm.as_mut().reset(wake);
            }
            tokio::select! {
                biased;
                () = &mut alarm => {}
                changed = self.parts.durability.changed() => {
                    changed.map_err(|_closed| CoreError::Ended("log"))?;
                    self.on_durable()?;
                }
                Ok(()) = self.parts.space.changed() => self.on_space(),
                Some(event) = self.parts.peer_events.recv() => self.on_peer(event),
                Some(proof) = self.parts.proofs.answer() => self.give(proof),
                Some(fetched) = self.parts.fetched.recv() => self.on_fetched(fetched)?,
                Some(request) = self.parts.requests.recv() => {
                    if self.on_request(request) {
                        return Ok(());
                    }
                }
                _ = report.tick() => {
                    self.look_for_damage()?;
                    self.compare_hashes()?;
                    self.look_at_history();
                    self.renew_entropy();
                    self.record_forks();
                    self.ask_for_goal();
                    self.report();
                    let clock_ahead_s = self.parts.clock.median_ahead_s();
                    self.parts.remembered.keep_time(self.parts.clock.trusted_us());
                    self.parts.remembered.keep(self.parts.replica.seen(), clock_ahead_s);
                    self.load.look(self.view.commit);
                    self.notices.look(self.load.is_steady());
                }
            }
            if self.load.is_high() {
                // Other tasks that are ready go first: a turn costs much the same for one input and for many.
                yield_now().await;
            }
            if self.drain()? {
                return Ok(());
            }
            // The deadline is looked at last, so that a node that was held up does not take unread messages for
            // silence.
            let now = self.parts.clock.now().monotonic;
            if now >= self.parts.replica.deadline() {
                self.give(Input::Wake);
            }
            self.perform()?;
            while let Some((to, notice)) = self.notices.due(now) {
                self.send(to, notice.lane(), notice);
            }
        }
    }

    /// Handle what has come in meanwhile, without waiting. Says whether to stop.
    fn drain(&mut self) -> Result<bool, CoreError> {
        for _ in 0..INPUTS_PER_TURN_MAX {
            if self.parts.durability.has_changed().unwrap_or(false) {
                self.on_durable()?;
            }
            let event = self.parts.peer_events.try_recv();
            let request = self.parts.requests.try_recv();
            if event.is_err() && request.is_err() {
                break;
            }
            if let Ok(event) = event {
                self.on_peer(event);
            }
            if let Ok(request) = request
                && self.on_request(request)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Keep an input for the core, which gets all of this turn's together.
    fn give(&mut self, input: Input) {
        self.inputs.push(input);
    }

    fn on_space(&mut self) {
        self.view.room = *self.parts.space.borrow_and_update();
        self.give(Input::Space(self.view.room));
    }

    fn on_durable(&mut self) -> Result<(), CoreError> {
        let durability = self.parts.durability.borrow_and_update().clone();
        let upto = match durability {
            Durability::Upto(ticket) => Ticket(ticket),
            Durability::Failed(reason) => return Err(CoreError::LogFailed(reason)),
        };
        self.durable = self.durable.max(upto);
        self.give(Input::Durable(self.durable));
        let waiting = self.held.split_off(&Ticket(self.durable.0 + 1));
        for (to, lane, message) in
            std::mem::replace(&mut self.held, waiting).into_values().flatten()
        {
            self.send(to, lane, message);
        }
        Ok(())
    }

    fn on_fetched(&mut self, (fetch, read): Fetched) -> Result<(), CoreError> {
        let entries = match read {
            // The core hears of the damage at the next look.
            Err(wal::Error::Faulty { .. } | wal::Error::Purged { .. }) => Vec::new(),
            read => read?,
        };
        self.give(Input::Fetched { fetch, entries });
        Ok(())
    }

    fn send(&self, to: VoterId, lane: Lane, message: Message) {
        self.parts.metrics.core.sent(lane);
        self.parts.transport.send(to, lane, Packet::Core(message));
    }

    fn on_peer(&mut self, event: quic::Event) {
        match event {
            quic::Event::Message { from, message } => {
                if matches!(message, Message::Bind { .. }) {
                    self.parts.reports.knocked(from);
                }
                tell_of_older(from.node, &message);
                self.notices.heard(from, &message);
                self.give(Input::Message { from, message });
            }
            quic::Event::Report { from, .. } | quic::Event::Given { from, .. }
                if !self.trusts(from) => {}
            // A node that has lost its checkpoints asks without comparing; it checks what it receives.
            quic::Event::Want { from, .. } if self.is_forked(from) => {}
            quic::Event::Report { from, bytes } => self.on_report(from, &bytes),
            quic::Event::OldProtocol { from } => self.give(Input::OldProtocol(from)),
            quic::Event::Twin { by } => self.halted = Some(Halt::Twin { by }),
            quic::Event::GenesisQuestion { from } => {
                let genesis = Packet::Genesis(self.parts.genesis.clone());
                self.parts.transport.send(from, Lane::Bulk, genesis);
            }
            // This node has a genesis of its own.
            quic::Event::Genesis { .. } => {}
            quic::Event::Want { from, want } => self.parts.answers.ask(from, want),
            quic::Event::Given { from: _, given } => self.parts.history.given(given),
            quic::Event::Link { peer, event } => {
                match event {
                    LinkEvent::Up(voter) => {
                        // The greeting goes before any message that asks the peer for a vote.
                        if let Some(greeting) = self.parts.remembered.greeting(voter) {
                            self.send(voter, Lane::Control, greeting);
                        }
                        self.parts.reports.connected(voter);
                        let proves = self.parts.proofs.meet(voter);
                        self.give(proves);
                    }
                    LinkEvent::Lost | LinkEvent::SteppedDown => self.parts.reports.lost(peer),
                }
                tracing::debug!(%peer, ?event, "link");
                self.give(Input::Link { peer, event });
            }
        }
    }

    /// Do what a gateway asks. Says whether to stop.
    fn on_request(&mut self, request: Request) -> bool {
        match request {
            Request::Propose { body, answer } => {
                let id = ProposalId(self.fresh_id());
                self.proposals.insert(id, answer);
                self.give(Input::Propose { id, body });
            }
            Request::Read { answer } => {
                let id = ReadId(self.fresh_id());
                self.reads.insert(id, answer);
                self.give(Input::Read { id });
            }
            Request::Reconfigure { change, answer } => {
                let id = ProposalId(self.fresh_id());
                self.changes.insert(id, answer);
                self.give(Input::Reconfigure { id, change });
            }
            Request::Drain { node, undo } => self.give(Input::Drain { node, undo }),
            Request::Leave => self.give(Input::Leave),
            Request::Stop => return true,
        }
        false
    }

    fn fresh_id(&mut self) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        id
    }

    /// Have the core take what has come in, and do what it decided, in order.
    fn perform(&mut self) -> Result<(), CoreError> {
        self.parts.line.advance();
        while !self.inputs.is_empty() {
            let now = self.parts.clock.now();
            self.parts.replica.handle_all(now, self.inputs.drain(..), &mut self.effects);
            for effect in std::mem::take(&mut self.effects) {
                self.perform_one(now.monotonic, effect)?;
            }
        }
        // While operations wait behind the line, readers of the log may lack an entry there, or find one that was
        // overwritten.
        let seen = if self.parts.line.is_seen() { self.view.commit } else { self.told };
        if seen > self.told || !self.committed.is_empty() {
            self.told = seen;
            self.parts.fold.commit(seen.0, self.committed.drain(..), &self.parts.turn)?;
        }
        self.view.level = self.parts.replica.level();
        self.view.is_guest = self.view.role == Role::Learner && !self.parts.replica.is_named();
        self.publish();
        match self.halted.take() {
            Some(halt) => Err(CoreError::Halted { node: self.parts.me.node, halt }),
            None => Ok(()),
        }
    }

    fn perform_one(&mut self, now: Micros, effect: Effect) -> Result<(), CoreError> {
        match effect {
            Effect::Persist { ticket, op } => {
                self.parts.metrics.disk.submitted(ticket.0, &op);
                fork::log_truncation(&op);
                self.parts.line.submit(ticket, op);
            }
            Effect::Send { to, lane, message, after } => {
                if after > self.durable {
                    self.held.entry(after).or_default().push((to, lane, message));
                } else if let Some(message) = self.notices.pass(now, to, message) {
                    self.send(to, lane, message);
                }
            }
            Effect::Role { role, term, leader } => {
                tracing::info!(?role, %term, leader = leader.map(|node| node.0), "role");
                let before = (self.view.role, self.view.term, self.view.leader);
                self.parts.metrics.core.role(before, (role, term, leader));
                (self.view.role, self.view.term, self.view.leader) = (role, term, leader);
            }
            Effect::Commit(index) => self.view.commit = index,
            Effect::ReadReady { id, index } => self.answer_read(id, Some(index.0)),
            Effect::ReadFailed { id } => self.answer_read(id, None),
            Effect::Reply { id, outcome } => self.answer_proposal(id, outcome),
            Effect::Fetch { fetch, first, last, bytes_max } => {
                let asked = Fetch { name: fetch, first, last, bytes_max };
                if !self.parts.fetches.ask(asked) {
                    // An empty answer has the core look again after a while.
                    self.give(Input::Fetched { fetch, entries: Vec::new() });
                }
            }
            Effect::Transfer { from } => {
                self.parts.history.transfer(from, || self.parts.replica.committed());
            }
            Effect::Config(config) => {
                self.connect(&config);
                self.parts.clock.vote(config.voters.len(), config.target_size.into());
                self.parts.clock.set_has_peers(!config.names_one_node());
                self.view.config = Arc::new(config);
            }
            Effect::Prove(node) => self.parts.proofs.ask(node),
            Effect::Spared => self.view.is_spared = true,
            Effect::Halt(halt) => self.halted = Some(halt),
        }
        Ok(())
    }

    /// Before a node is ready it must have applied everything that was committed when it first knew a leader.
    fn ask_for_goal(&mut self) {
        if self.view.goal.is_none() && self.view.leader.is_some() && self.goal_read.is_none() {
            let id = ReadId(self.fresh_id());
            self.goal_read = Some(id);
            self.give(Input::Read { id });
        }
    }

    fn answer_read(&mut self, id: ReadId, index: Option<u64>) {
        if self.goal_read == Some(id) {
            self.goal_read = None;
            self.view.goal = index.map(Index);
        }
        if let Some(answer) = self.reads.remove(&id) {
            // A reader that has given up needs no answer.
            deliver(answer, index);
        }
    }

    fn answer_proposal(&mut self, id: ProposalId, outcome: Outcome) {
        if let Some(answer) = self.changes.remove(&id) {
            // An operator who has given up needs no answer.
            return deliver(answer, outcome);
        }
        let Some(answer) = self.proposals.remove(&id) else { return };
        self.parts.metrics.core.outcome(outcome);
        let refusal = match outcome {
            Outcome::Committed(index) => {
                self.committed.push((index.0, answer));
                return;
            }
            Outcome::NotAccepted(refusal) => Refused::NotAccepted(refusal),
            Outcome::Unknown => Refused::Unknown,
        };
        // A client that has given up needs no answer.
        deliver(answer, Err(refusal));
    }

    fn connect(&self, config: &ClusterConfig) {
        let me = self.parts.me.node;
        // The voters that a newcomer's configuration names may have left long ago.
        let unknown = |seed: &&(NodeId, String)| config.member(seed.0).is_none();
        let is_member = config.member(me).is_some();
        let seeds = self.parts.seeds.iter().filter(unknown).filter(|_| !is_member).cloned();
        let peers = config
            .voters
            .iter()
            .chain(&config.learners)
            .chain(&config.known)
            .filter(|member| member.node != me)
            .map(|member| (member.node, member.peer.clone()))
            .chain(seeds)
            .collect();
        self.parts.transport.set_peers(peers);
    }

    /// Publish the core's status, if anything changed.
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
