//! The nodes in the scenario of slow links, with production's defaults. They never restart.

use std::{cell::RefCell, rc::Rc, sync::Arc};

use election::{Micros, NodeId, StoreId, Term, VoterId};
use replicated_log::{
    Applied, CheckpointError, Chunks, Sink, StateMachine, Unsupported,
    boot::Disk,
    node::{PeerEvent, Request},
    peers::links::LinkState,
    setup::Setup,
};
use replication::{
    ClusterConfig, ENTRY_OVERHEAD_BYTES, Effect, Lane, Message, Watermarks, codec::Packet,
};

use super::{WanWorld, links::Links};
use crate::sim::{
    clock::Clocks,
    disk::SimDisk,
    invariants::{Checked, violated},
    node::default_setup,
    rng::Rng,
    runtime::{Delays, Moment, Output, Runtime, Threads, Timer},
    trace,
};

/// The size of a message without its payload, including the packet's headers.
const MESSAGE_BYTES: usize = 100;

pub(super) enum Event {
    Timer(Timer),
    Arrive { from: NodeId, connection: u64, packet: Packet },
}

/// A state machine without a state.
#[derive(Clone, Debug)]
pub(super) struct Stateless;

impl StateMachine for Stateless {
    type Outcome = ();
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, _: &[u8]) -> Result<Applied<Self>, Unsupported> {
        Ok(Applied::new(()))
    }

    fn write_checkpoint(&self, _: &mut Sink<'_>) -> Result<(), wal::Error> {
        Ok(())
    }

    fn read_checkpoint(_: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        Ok(Self)
    }

    fn is_canonical(&self, _: u16) -> bool {
        false
    }

    fn difference(&self, _: &Self) -> Option<String> {
        None
    }
}

pub(super) fn identity(node: NodeId) -> VoterId {
    VoterId { node, store: StoreId(node.0.into()) }
}

pub(super) const fn moment(at: Micros, fsync_us: u64) -> Moment {
    let delays = Delays {
        sync_us: (fsync_us, fsync_us),
        thread_us: 100,
        archive_us: 100,
        measured_us: (0, fsync_us),
    };
    Moment { at, clocks: Clocks::EXACT, delays }
}

pub(super) fn start(
    id: NodeId,
    genesis: &ClusterConfig,
    links: &Rc<RefCell<Links>>,
    now: &Moment,
    mut rng: Rng,
) -> Runtime<Stateless> {
    let log = wal::Options {
        segment_bytes: 1 << 20,
        small_segment_bytes: 1 << 20,
        spare_segments: 0,
        ..wal::Options::default()
    };
    let (disk, setup) =
        (SimDisk::new(rng.next_u64()), Arc::new(Setup { log, ..default_setup(id, genesis) }));
    let opened = Disk::open(disk.io(), setup, identity(id).store.0).expect("the disk works");
    let archive = opened.archive().expect("the disk works");
    let loaded = opened.load(archive, Stateless).expect("the disk is empty");
    let threads = Threads { queued_ops_max: usize::MAX, batch_per_mille: 0 };
    let mut runtime = Runtime::start(loaded, (&disk, Watermarks::default()), threads, now, rng);
    let links = Rc::clone(links);
    runtime.node.host.link_sampler =
        Some(Box::new(move |at, peer| links.borrow_mut().sample(at, (id, peer))));
    runtime
}

/// The longest round trip that a node reports.
pub(super) fn measured_rtt(node: &Runtime<Stateless>) -> Micros {
    let members = node.shared.reports.overview(node.node.status()).members;
    let own = members
        .into_iter()
        .find(|it| it.member.node == node.me.node)
        .and_then(|it| it.report?.extension.links);
    let rtts = own.into_iter().flat_map(|own| own.links).map(|(_, link)| match link {
        LinkState::Up { rtt_us, .. } => rtt_us,
        LinkState::Down(_) => 0,
    });
    Micros(rtts.max().unwrap_or(0))
}

impl WanWorld {
    pub(super) fn handle(&mut self, id: NodeId, event: Event) -> Checked {
        match event {
            Event::Timer(timer) => self.run_node(id, |node, now| node.on_timer(now, timer)),
            Event::Arrive { from, connection, packet }
                if self.links.borrow().connection((from, id)) == Some(connection) =>
            {
                if matches!(packet, Packet::Core(Message::Conflict { .. })) {
                    self.queued.remove(&(id, from));
                }
                self.on_peer(id, PeerEvent::Packet(identity(from), packet))
            }
            Event::Arrive { .. } => Ok(()),
        }
    }

    pub(super) fn on_peer(&mut self, id: NodeId, event: PeerEvent) -> Checked {
        self.run_node(id, |node, now| node.on_peer(now, event))
    }

    pub(super) fn request(&mut self, id: NodeId, request: Request<()>) -> Checked {
        self.run_node(id, |node, now| node.on_request(now, request))
    }

    fn run_node(
        &mut self,
        id: NodeId,
        work: impl FnOnce(&mut Runtime<Stateless>, &Moment),
    ) -> Checked {
        work(
            self.nodes.get_mut(&id).expect("nodes are never removed"),
            &moment(self.queue.now(), self.fsync_us),
        );
        while let Some(output) = self.nodes[&id].next_output() {
            match output {
                Output::Timer(at, timer) => self.queue.at(at, (id, Event::Timer(timer))),
                Output::Send(to, lane, packet) => self.transmit(id, to.node, lane, packet)?,
                Output::Effect(effect) => self.check_effect(id, &effect)?,
                Output::Durable(_)
                | Output::Peers(_)
                | Output::Applied { .. }
                | Output::Archived(_)
                | Output::Watermarks(_)
                | Output::Count(_) => {}
                // The log is too short for a checkpoint, and nothing fails or fences.
                Output::Purged(_)
                | Output::Transferred
                | Output::Rebuild
                | Output::Fence(_)
                | Output::Unreadable
                | Output::Failed(_) => {
                    return violated(format!("unexpected on node {id}: {output:?}"));
                }
            }
        }
        Ok(())
    }

    fn check_effect(&mut self, id: NodeId, effect: &Effect) -> Checked {
        if let Effect::Role { term, leader, .. } = *effect {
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
        } else if let Effect::Config(config) = effect
            && self.stable_term.is_some()
            && !config.known.is_empty()
        {
            return violated(format!("load made node {id} remove a healthy voter"));
        }
        Ok(())
    }

    fn transmit(&mut self, from: NodeId, to: NodeId, lane: Lane, packet: Packet) -> Checked {
        let Some(connection) = self.links.borrow().connection((from, to)) else { return Ok(()) };
        let mut bytes = MESSAGE_BYTES;
        if let Packet::Core(Message::Forward { body, .. }) | Packet::Report(body) = &packet {
            bytes += body.len();
        } else if let Packet::Core(Message::ForwardBatch { bodies, .. }) = &packet {
            bytes += bodies.iter().map(bytes::Bytes::len).sum::<usize>();
        }
        // On the slowest links the load lasts long enough for the leader to move to a better placed node.
        if matches!(packet, Packet::Core(Message::TimeoutNow { .. }))
            && self.links.borrow().is_better_placed(to, from)
        {
            self.stable_term = self.stable_term.map(|_| Term(self.term().0 + 1));
        }
        // A node drops appends until its peers have confirmed its identity.
        if let Packet::Core(Message::Append { term, entries, .. }) = &packet
            && self.nodes[&to].replica().is_named()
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
        let arrival =
            self.links.borrow_mut().send(self.queue.now(), (from, to), lane, bytes as u64);
        self.queue.at(arrival, (to, Event::Arrive { from, connection, packet }));
        Ok(())
    }
}
