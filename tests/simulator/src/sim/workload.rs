//! Simulated clients. They register, join channels, send messages and files, edit and delete messages, set read
//! markers, read, and delete their accounts. A request is retried with the same id on a random node until it gets a
//! response.
//!
//! A client has several operations in flight. Its sends are chained by `after_request`, so their order must survive
//! every retry. Each response is checked against the ledger, which records the outcome of each request.

mod channels;
mod client;
pub(super) mod uploads;

use std::collections::BTreeMap;

use bytes::Bytes;
use chat::{
    Accepted, AccountId, Action, Body, Command, CommandResponse, Login, MessageId, Outcome,
    Register, Rejection, RequestId, SessionId, Setting, Target, TeamAction,
};
use election::{Micros, NodeId};

use self::uploads::Upload;
use super::{
    clock::{Queue, WALL_EPOCH_US},
    erasure::tagged_body,
    event_loop::Event,
    invariants::{Checked, violated},
    linearizability::{LinearizabilityChecker, ReadResult},
    request_ledger::Ledger,
    rng::Rng,
};

/// Mean interval between operations across all clients: 22 to 40 per second.
const INTERVAL_US: (u64, u64) = (25_000, 45_000);
/// Maximum in-flight operations per client.
const IN_FLIGHT_MAX: usize = 40;
/// The channel that everyone joins.
pub(super) const LOBBY: &str = "lobby";
/// The token with which the first client registers as the owner.
pub(super) const OWNER_TOKEN: [u8; 32] = [0xaa; 32];

/// A client event.
#[derive(Clone, Debug)]
pub(crate) enum ClientEvent {
    /// The client may start a new operation.
    Begin { client: usize },
    /// A request reaches a node.
    Request { key: AttemptId, node: NodeId },
    /// A response reaches the client.
    CommandResponse { key: AttemptId, reply: Reply },
    /// The attempt times out.
    Timeout { key: AttemptId },
}

/// One attempt at one operation.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct AttemptId {
    pub(crate) client: usize,
    pub(crate) operation: u64,
    pub(crate) attempt: u32,
}

/// A node's response to an attempt.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Reply {
    /// The write was committed at this index, with this outcome.
    Outcome { index: u64, outcome: Outcome },
    /// The read saw the state as of index `folded`. `lobby` is its view of the lobby channel, if the reader has
    /// access.
    Read { folded: u64, lobby: Option<ReadResult<RequestId>> },
    /// The request was temporarily rejected or its outcome is unknown, so the client should retry.
    Retry,
}

/// A request to a node.
#[derive(Clone, Debug)]
pub(crate) enum ClientRequest {
    Write { request: RequestId, body: Bytes },
    Read { reader: Option<AccountId> },
}

/// All clients, and the responses that they received.
#[derive(Debug)]
pub(crate) struct Workload {
    rng: Rng,
    clients: Vec<Client>,
    nodes: Vec<NodeId>,
    pub(crate) ledger: Ledger,
    /// The invite for new accounts, if registration needs one.
    pub(crate) invite: Option<chat::TokenHash>,
    /// Whether the owner has yet to turn the undo period off. Nobody writes until then, because that would delay it.
    pub(crate) awaits_set_up: bool,
    /// The linearizability checker for the clients' sends and reads in the lobby channel.
    pub(crate) lobby: LinearizabilityChecker<RequestId>,
    /// The highest index that any client has observed, in a write acknowledgement or a read.
    known: u64,
    begun: u64,
    acknowledged: u64,
    /// Number of message bodies generated.
    texts: u64,
    /// Messages that any client knows of.
    messages: Vec<MessageId>,
    think_us: u64,
    timeout_us: u64,
    /// Maximum number of in-flight writes per client.
    window: usize,
    /// A client abandons an operation after this time.
    abandon_after_us: u64,
    /// Number of abandoned operations.
    abandoned: u64,
    /// The total number of operations after which clients stop. It is set when the faults heal.
    quota: Option<u64>,
}

#[derive(Debug)]
struct Client {
    name: String,
    /// Number of accounts that this client has deleted.
    deleted: u64,
    session: Option<(AccountId, SessionId)>,
    is_in_lobby: bool,
    /// A second session, from a login that has not been logged out yet.
    spare_session: Option<SessionId>,
    last_send: Option<RequestId>,
    upload: Option<Upload>,
    /// The channel, other than the lobby, that this client last tried to create or join.
    channel: Option<String>,
    sends: u64,
    next_operation: u64,
    in_flight: BTreeMap<u64, Operation>,
    node: NodeId,
}

#[derive(Debug)]
struct Operation {
    attempt: u32,
    begun_at: Micros,
    kind: Kind,
    /// The newest index known to any client at the start. A read must not return older state.
    known_at_begin: u64,
}

#[derive(Debug)]
enum Kind {
    Write { request: RequestId, bytes: Bytes, dependency: Dependency },
    Read { reader: Option<AccountId> },
}

/// The consequence of abandoning a write.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Dependency {
    /// The client cannot proceed without this write, so it never abandons it.
    Required,
    /// Later sends are chained to this one, so they are abandoned with it.
    Send { to_lobby: bool },
    /// The write can be abandoned on its own.
    Independent,
}

impl ClientEvent {
    /// Returns the node that handles this event, if any.
    pub(crate) const fn node(&self) -> Option<NodeId> {
        match self {
            Self::Request { node, .. } => Some(*node),
            Self::Begin { .. } | Self::CommandResponse { .. } | Self::Timeout { .. } => None,
        }
    }
}

impl Workload {
    pub(crate) fn new(nodes: &[NodeId], count: Option<u64>, mut rng: Rng) -> Self {
        let count = count.unwrap_or_else(|| *rng.pick(&[2, 4, 5, 8]));
        let client = |number: u64| Client {
            name: format!("user-{number}"),
            deleted: 0,
            session: None,
            is_in_lobby: false,
            spare_session: None,
            last_send: None,
            upload: None,
            channel: None,
            sends: 0,
            next_operation: 0,
            in_flight: BTreeMap::new(),
            node: nodes[rng.slot(nodes.len())],
        };
        let clients = (0..count).map(client).collect();
        Self {
            clients,
            nodes: nodes.to_vec(),
            ledger: Ledger::default(),
            invite: None,
            awaits_set_up: false,
            lobby: LinearizabilityChecker::default(),
            known: 0,
            begun: 0,
            acknowledged: 0,
            texts: 0,
            messages: Vec::new(),
            think_us: count * rng.within(INTERVAL_US.0, INTERVAL_US.1),
            timeout_us: *rng.pick(&[100_000, 300_000, 1_000_000, 3_000_000]),
            window: rng.slot(4) + 1,
            abandon_after_us: *rng.pick(&[300_000, 1_000_000, 3_000_000]),
            abandoned: 0,
            quota: None,
            rng,
        }
    }

    /// Adds a node that clients can use.
    pub(crate) fn add_node(&mut self, node: NodeId) {
        self.nodes.push(node);
    }

    /// Schedules the first operation of every client.
    pub(crate) fn begin(&mut self, queue: &mut Queue<Event>) {
        for client in 0..self.clients.len() {
            let first_us = self.rng.below(500_000);
            queue.after(first_us, Event::Client(ClientEvent::Begin { client }));
        }
    }

    /// Makes clients stop starting operations once the total reaches `quota`.
    pub(crate) fn finish(&mut self, quota: u64) {
        self.quota = Some(quota);
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.quota.is_some_and(|quota| self.begun >= quota) && self.waiting() == 0
    }

    pub(crate) fn waiting(&self) -> usize {
        self.clients.iter().map(|client| client.in_flight.len()).sum()
    }

    pub(crate) const fn abandoned(&self) -> u64 {
        self.abandoned
    }

    /// Returns the clients' current accounts.
    pub(crate) fn accounts(&self) -> impl Iterator<Item = AccountId> {
        self.sessions().map(|(account, _)| account)
    }

    pub(crate) fn sessions(&self) -> impl Iterator<Item = (AccountId, SessionId)> {
        self.clients.iter().filter_map(|client| client.session).filter(|_| !self.awaits_set_up)
    }

    pub(crate) fn is_registering(&self) -> bool {
        self.sessions().count() < self.clients.len()
    }

    pub(crate) const fn begun(&self) -> u64 {
        self.begun
    }

    pub(crate) const fn acknowledged(&self) -> u64 {
        self.acknowledged
    }

    /// Returns an attempt's request, or `None` if the client no longer waits for it.
    pub(crate) fn request_for(&self, key: AttemptId) -> Option<ClientRequest> {
        let operation = self.clients[key.client].in_flight.get(&key.operation)?;
        if operation.attempt != key.attempt {
            return None;
        }
        Some(match &operation.kind {
            Kind::Write { request, bytes, .. } => {
                ClientRequest::Write { request: *request, body: bytes.clone() }
            }
            Kind::Read { reader } => ClientRequest::Read { reader: *reader },
        })
    }

    /// Starts a client's next operation if it has capacity, and schedules the one after it.
    pub(crate) fn begin_one(&mut self, client: usize, queue: &mut Queue<Event>) {
        if self.quota.is_some_and(|quota| self.begun >= quota) {
            return;
        }
        let think_us = self.rng.within(self.think_us / 2, self.think_us * 3 / 2);
        queue.after(think_us, Event::Client(ClientEvent::Begin { client }));
        let actor = &self.clients[client];
        if actor.in_flight.len() >= IN_FLIGHT_MAX {
            return;
        }
        // Registering and joining come first, one at a time. A client whose write window is full reads instead.
        let window = if actor.is_in_lobby { self.window } else { 1 };
        let kind = if actor.writes() < window {
            self.draw(client, queue.now())
        } else {
            Kind::Read { reader: actor.reader() }
        };
        let actor = &mut self.clients[client];
        let operation = actor.next_operation;
        actor.next_operation += 1;
        if let Kind::Read { reader: Some(_) } = kind {
            self.lobby.read_begins(call(client, operation));
        }
        let known_at_begin = self.known;
        let begun_at = queue.now();
        actor.in_flight.insert(operation, Operation { attempt: 0, begun_at, kind, known_at_begin });
        self.begun += 1;
        self.attempt(AttemptId { client, operation, attempt: 0 }, queue);
    }

    /// Retries a timed-out or rejected attempt on a random node, or abandons the operation if it is too old.
    pub(crate) fn retry(&mut self, key: AttemptId, queue: &mut Queue<Event>) {
        let client = &mut self.clients[key.client];
        let Some(operation) = client.in_flight.get_mut(&key.operation) else {
            return;
        };
        if operation.attempt != key.attempt {
            return;
        }
        operation.attempt += 1;
        client.node = *self.rng.pick(&self.nodes);
        let waited_us = queue.now().since(operation.begun_at).0;
        if self.quota.is_none() && waited_us >= self.abandon_after_us {
            match operation.kind {
                Kind::Write { dependency: Dependency::Required, .. } => {}
                Kind::Write { dependency: Dependency::Send { .. }, .. } => {
                    return self.abandon_sends(key.client);
                }
                Kind::Write { dependency: Dependency::Independent, .. } | Kind::Read { .. } => {
                    client.in_flight.remove(&key.operation);
                    self.abandoned += 1;
                    return;
                }
            }
        }
        let next = AttemptId { attempt: operation.attempt, ..key };
        self.attempt(next, queue);
    }

    /// Abandons all in-flight sends of a client. Its next send starts a new chain.
    fn abandon_sends(&mut self, client: usize) {
        let client = &mut self.clients[client];
        client.last_send = None;
        for (_, operation) in client.in_flight.extract_if(.., |_, operation| operation.is_send()) {
            if let Kind::Write { request, .. } = operation.kind {
                self.ledger.abandoned(request);
                self.abandoned += 1;
            }
        }
    }

    /// Processes a response, even one to an earlier attempt.
    pub(crate) fn handle_response(
        &mut self,
        key: AttemptId,
        reply: Reply,
        queue: &mut Queue<Event>,
    ) -> Checked {
        let client = &mut self.clients[key.client];
        let Some(operation) = client.in_flight.get(&key.operation) else {
            return Ok(());
        };
        match (reply, &operation.kind) {
            (Reply::Retry, _) => {
                self.retry(key, queue);
                Ok(())
            }
            // Both rejections are temporary. A request id can be ahead of log time while a slow clock dominates the
            // median.
            (
                Reply::Outcome {
                    outcome: Err(Rejection::OutOfOrder | Rejection::RequestIdAhead),
                    ..
                },
                _,
            ) => {
                self.retry(key, queue);
                Ok(())
            }
            (Reply::Outcome { index, outcome }, Kind::Write { request, dependency, .. }) => {
                let first = self.ledger.acknowledged(*request, index, outcome)?;
                if first <= operation.known_at_begin {
                    return violated(format!(
                        "linearizable writes: {request:?} took effect at {first}, but index {} was \
                         acknowledged before it began",
                        operation.known_at_begin
                    ));
                }
                if let Ok(Accepted { response: CommandResponse::Sent { id, seq, .. }, .. }) =
                    outcome
                {
                    self.messages.push(id);
                    if *dependency == (Dependency::Send { to_lobby: true }) {
                        self.lobby.send_returns(*request, seq);
                    }
                }
                client.in_flight.remove(&key.operation);
                client.learn(outcome);
                self.known = self.known.max(index);
                self.acknowledged += 1;
                Ok(())
            }
            (Reply::Read { folded, lobby }, Kind::Read { reader }) => {
                if folded < operation.known_at_begin {
                    return violated(format!(
                        "linearizable reads: a read that began after index {} was acknowledged sees only {folded}",
                        operation.known_at_begin
                    ));
                }
                if let (Some(_), Some(seen)) = (reader, lobby) {
                    self.lobby.read_returns(call(key.client, key.operation), seen);
                }
                client.in_flight.remove(&key.operation);
                self.known = self.known.max(folded);
                self.acknowledged += 1;
                Ok(())
            }
            (Reply::Outcome { .. }, Kind::Read { .. })
            | (Reply::Read { .. }, Kind::Write { .. }) => {
                violated(format!("{key:?} got the wrong kind of response: {reply:?}"))
            }
        }
    }

    fn attempt(&mut self, key: AttemptId, queue: &mut Queue<Event>) {
        let node = self.clients[key.client].node;
        // The back-off grows with each attempt.
        let pause_us = u64::from(key.attempt.min(10)) * self.rng.below(10_000);
        let travel_us = pause_us + self.rng.within(50, 2_000);
        queue.after(travel_us, Event::Client(ClientEvent::Request { key, node }));
        // Cap the timeout at the operation's own deadline, because an operation that waits longer would block later
        // ones.
        let waited_us = self.clients[key.client].waited_us(key.operation, queue.now());
        let left_us = self.abandon_after_us.checked_sub(waited_us).filter(|_| self.quota.is_none());
        let timeout_us = left_us.map_or(self.timeout_us, |left| left.min(self.timeout_us));
        queue.after(travel_us + timeout_us, Event::Client(ClientEvent::Timeout { key }));
    }

    /// Draws the client's next operation.
    fn draw(&mut self, client: usize, now: Micros) -> Kind {
        let request = request_id(now, &mut self.rng);
        let Some((account, session)) = self.clients[client].session else {
            let body = self.registration(client);
            return write(request, Body::Register(body), Dependency::Required);
        };
        if !self.clients[client].is_in_lobby {
            let action = if client == 0 && self.awaits_set_up {
                Action::Team(TeamAction::Set(Setting::UndoWithin { within_us: 0 }))
            } else if client == 0 {
                Action::CreateChannel { name: LOBBY.into(), private: false, topic: String::new() }
            } else {
                Action::Join { channel: LOBBY.into() }
            };
            return write(request, Body::Act { account, session, action }, Dependency::Required);
        }
        let mut dependency = Dependency::Independent;
        let action = match self.rng.below(24) {
            0..=9 => {
                dependency = Dependency::Send { to_lobby: true };
                self.lobby.send_begins(request);
                self.send(client, Target::channel(LOBBY), request)
            }
            10..=12 => {
                dependency = Dependency::Send { to_lobby: false };
                let peer = self.rng.slot(self.clients.len());
                self.send(client, Target::user(&format!("user-{peer}")), request)
            }
            13 => Action::Mark { to: Target::channel(LOBBY), upto: self.rng.below(1_000) },
            14..=16 => self.draw_channel_action(client),
            17 => match self.clients[client].spare_session.take() {
                Some(spare) => Action::Logout { session: spare },
                None => {
                    let token_hash = token_hash(&mut self.rng);
                    let login = Login { account, password_generation: 0, token_hash };
                    return write(request, Body::Login(login), Dependency::Independent);
                }
            },
            18 | 19 if !self.messages.is_empty() => self.change(),
            // The first client is never deleted, so that one account can read the history.
            20 if client > 0 && self.rng.chance(250) => {
                // Clearing `is_in_lobby` blocks further writes until the deletion completes.
                dependency = Dependency::Required;
                self.clients[client].is_in_lobby = false;
                Action::DeleteAccount {
                    password_generation: 0,
                    erase_messages: self.rng.chance(500),
                }
            }
            21 | 22 => return self.draw_file(client, request),
            _ => return Kind::Read { reader: Some(account) },
        };
        write(request, Body::Act { account, session, action }, dependency)
    }

    /// Edits or deletes a random message.
    fn change(&mut self) -> Action {
        let message = *self.rng.pick(&self.messages);
        if self.rng.chance(500) {
            self.texts += 1;
            Action::Edit { message, text: tagged_body(self.texts, "edited") }
        } else {
            Action::Delete { message }
        }
    }

    /// Returns a send action that is chained to the client's previous send.
    fn send(&mut self, client: usize, to: Target, request: RequestId) -> Action {
        let padding = usize::try_from(self.rng.log_uniform(1, 400)).expect("at most 400");
        let actor = &mut self.clients[client];
        actor.sends += 1;
        self.ledger.chained(request, client, actor.sends);
        let after_request = actor.last_send.replace(request);
        self.texts += 1;
        let text = format!("{} says {} {}", actor.name, actor.sends, ".".repeat(padding));
        let text = tagged_body(self.texts, &text);
        Action::Send { to, text, reply_to: None, after_request }
    }

    fn registration(&mut self, client: usize) -> Register {
        let Client { name, deleted, .. } = &self.clients[client];
        // The name of a deleted account cannot be reused.
        let name = if *deleted == 0 { name.clone() } else { format!("{name}.{deleted}") };
        Register {
            name,
            password_hash: "$argon2id$simulated".into(),
            invite: (client == 0).then_some(OWNER_TOKEN).or(self.invite),
            token_hash: token_hash(&mut self.rng),
        }
    }
}

impl Operation {
    const fn is_send(&self) -> bool {
        matches!(self.kind, Kind::Write { dependency: Dependency::Send { .. }, .. })
    }
}

fn write(request: RequestId, body: Body, dependency: Dependency) -> Kind {
    Kind::Write { request, bytes: Command::new(request, body).encode().into(), dependency }
}

/// Combines a client and an operation number into a unique call id.
fn call(client: usize, operation: u64) -> u64 {
    u64::try_from(client).expect("the number is small") << 32 | operation
}

/// A fresh `UUIDv7`.
pub(super) fn request_id(now: Micros, rng: &mut Rng) -> RequestId {
    let millis = (WALL_EPOCH_US + now.0) / 1000;
    RequestId::new(millis, rng.next_u128())
}

pub(super) fn token_hash(rng: &mut Rng) -> [u8; 32] {
    let mut hash = [0; 32];
    for byte in &mut hash {
        *byte = rng.next_u64().to_le_bytes()[0];
    }
    hash
}

/// Returns the state before the first entry.
pub(super) fn initial_state() -> machine::Chat {
    machine::Chat::new(chat::Genesis {
        owner_token_hash: Some(OWNER_TOKEN),
        ..chat::Genesis::default()
    })
}
