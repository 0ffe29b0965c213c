//! The driver of a node in the scenario of slow links. No node restarts, so the disk is only a delay.

use std::collections::BTreeMap;

use election::{EntryId, HardState, Index, Micros, NodeId, StoreId, Ticket, VoterId};
use replication::{
    Boot, ClusterConfig, ENTRY_OVERHEAD_BYTES, Effect, Effects, Input, LINEAGE_LEVEL, Limits,
    Lineage, LinkMeter, Message, Now, Replica, Timing,
};

use super::WanWorld;
use crate::sim::{
    clock::WALL_EPOCH_US,
    invariants::{Checked, violated},
    trace,
};

/// The interval at which the real driver samples its links.
const TICK_US: u64 = 50_000;
/// The size of a message without its payload, including the packet's headers.
const MESSAGE_BYTES: usize = 100;

pub(super) enum Event {
    Wake,
    Tick,
    Synced(Ticket),
    Arrive { from: NodeId, connection: u64, message: Message },
}

pub(super) struct Node {
    pub(super) replica: Replica,
    pub(super) meter: LinkMeter,
    issued: Ticket,
    durable: Ticket,
    /// Messages that wait for an fsync.
    held: Vec<(Ticket, NodeId, Message)>,
    wake_at: Option<Micros>,
}

pub(super) fn identity(node: NodeId) -> VoterId {
    VoterId { node, store: StoreId(node.0.into()) }
}

impl Node {
    pub(super) fn new(id: NodeId, genesis: &ClusterConfig, seed: u64) -> Self {
        let boot = Boot {
            me: identity(id),
            genesis: genesis.clone(),
            hard_state: HardState::default(),
            bindings: BTreeMap::new(),
            joined: false,
            first: Index(1),
            commit: Index(0),
            committed: EntryId::default(),
            run: 1,
            last: EntryId::default(),
            term_runs: Vec::new(),
            configs: Vec::new(),
            lineage: Lineage::default(),
            faulty: Vec::new(),
            ticket: Ticket(0),
            seed,
            level: LINEAGE_LEVEL,
            timing: Timing::default(),
            limits: Limits::default(),
        };
        Self {
            replica: Replica::new(Now::default(), boot),
            meter: LinkMeter::default(),
            issued: Ticket(0),
            durable: Ticket(0),
            held: Vec::new(),
            wake_at: None,
        }
    }
}

impl WanWorld {
    pub(super) fn handle(&mut self, id: NodeId, event: Event) -> Checked {
        let now = self.queue.now();
        match event {
            Event::Wake if self.node(id).wake_at.take_if(|at| *at <= now).is_some() => {
                self.input(id, Input::Wake)
            }
            Event::Tick => self.measure(id),
            Event::Synced(ticket) => self.synced(id, ticket),
            Event::Arrive { from, connection, message }
                if self.links.connection((from, id)) == Some(connection) =>
            {
                if matches!(message, Message::Conflict { .. }) {
                    self.queued.remove(&(id, from));
                }
                self.input(id, Input::Message { from: identity(from), message })
            }
            Event::Wake | Event::Arrive { .. } => Ok(()),
        }
    }

    fn measure(&mut self, id: NodeId) -> Checked {
        let (now, fsync) = (self.queue.now(), Micros(self.fsync_us));
        self.queue.after(TICK_US, (id, Event::Tick));
        self.node(id).meter.advance(now, |_| true);
        for peer in self.ids() {
            if let Some((sample, rtts)) = self.links.sample(now, (id, peer)) {
                self.node(id).meter.record_with(peer, sample, rtts);
            }
        }
        let node = self.node(id);
        let latency = node.meter.latency(fsync, node.replica.status().leader);
        self.input(id, Input::Latency(latency))
    }

    fn synced(&mut self, id: NodeId, ticket: Ticket) -> Checked {
        let node = self.node(id);
        node.durable = ticket;
        let (issued, released) =
            (node.issued, Vec::from_iter(node.held.extract_if(.., |held| held.0 <= ticket)));
        if issued > ticket {
            self.queue.after(self.fsync_us, (id, Event::Synced(issued)));
        }
        released.into_iter().try_for_each(|(_, to, message)| self.transmit(id, to, message))?;
        self.input(id, Input::Durable(ticket))
    }

    pub(super) fn input(&mut self, id: NodeId, input: Input) -> Checked {
        let (monotonic, mut effects) = (self.queue.now(), Effects::new());
        let node = self.node(id);
        node.replica.handle(
            Now { monotonic, wall: monotonic.plus(Micros(WALL_EPOCH_US)) },
            input,
            &mut effects,
        );
        let deadline = node.replica.deadline().max(monotonic);
        if deadline.0 < u64::MAX && node.wake_at.is_none_or(|at| deadline < at) {
            node.wake_at = Some(deadline);
            self.queue.at(deadline, (id, Event::Wake));
        }
        effects.into_iter().try_for_each(|effect| self.execute(id, effect))
    }

    fn execute(&mut self, id: NodeId, effect: Effect) -> Checked {
        match effect {
            Effect::Persist { ticket, .. } => {
                let node = self.node(id);
                if std::mem::replace(&mut node.issued, ticket) == node.durable {
                    self.queue.after(self.fsync_us, (id, Event::Synced(ticket)));
                }
            }
            Effect::Send { to, message, after, .. } if after > self.node(id).durable => {
                self.node(id).held.push((after, to.node, message));
            }
            Effect::Send { to, message, .. } => self.transmit(id, to.node, message)?,
            Effect::Role { term, leader, .. } => {
                let event = trace::Event {
                    what: "role",
                    node: id.0,
                    first: term.0,
                    second: leader.map_or(0, |it| it.0),
                };
                self.trace.event(self.queue.now(), event);
                if self.stable_term.is_some_and(|stable| term > stable) {
                    return violated(format!("load made node {id} start an election"));
                }
            }
            Effect::Config(config) if self.stable_term.is_some() && !config.known.is_empty() => {
                return violated(format!("load made node {id} remove a healthy voter"));
            }
            Effect::Reply { .. } => self.pending -= 1,
            Effect::Config(_) | Effect::Commit(_) => {}
            // The whole log fits in memory, and nothing reads, stops or fences.
            Effect::Fetch { .. }
            | Effect::Transfer { .. }
            | Effect::ReadReady { .. }
            | Effect::ReadFailed { .. }
            | Effect::Fence(_)
            | Effect::ShutdownAllowed
            | Effect::Halt(_) => {
                return violated(format!("unexpected on node {id}: {effect:?}"));
            }
        }
        Ok(())
    }

    fn transmit(&mut self, from: NodeId, to: NodeId, message: Message) -> Checked {
        let Some(connection) = self.links.connection((from, to)) else { return Ok(()) };
        let mut bytes = MESSAGE_BYTES;
        if let Message::Forward { body, .. } = &message {
            bytes += body.len();
        }
        // A node drops appends until its peers have confirmed its identity.
        if let Message::Append { term, entries, .. } = &message
            && self.nodes[&to].replica.is_named()
        {
            for entry in entries {
                bytes += entry.payload.len() + ENTRY_OVERHEAD_BYTES;
                if self.queued.insert((from, to), (*term, entry.index))
                    >= Some((*term, entry.index))
                {
                    return violated(format!(
                        "node {from} queued entry {} twice for node {to}",
                        entry.index
                    ));
                }
            }
        }
        let arrival = self.links.send(self.queue.now(), (from, to), message.lane(), bytes as u64);
        self.queue.at(arrival, (to, Event::Arrive { from, connection, message }));
        Ok(())
    }

    fn node(&mut self, id: NodeId) -> &mut Node {
        self.nodes.get_mut(&id).expect("nodes are never removed")
    }
}
