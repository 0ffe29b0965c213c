//! The simulated [`Host`]: queues in place of channels, and a list of outputs in place of sockets.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    error::Error,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use election::{Micros, NodeId, Ticket, VoterId};
use replicated_log::{
    Batch, Observer, StateMachine,
    error::CoreError,
    node::{Fetch, Host, PeerEvent, Request},
    peers::links::Cause,
};
use replication::{
    CommittedBatch, Effect, FenceMethod, Lane, LinkEvent, LinkSample, RttSamples, TransferRequest,
    Watermarks, codec::Packet, serve_transfer,
};
use wal::{Busy, Log, Op, Store};

use super::{Moment, Output};
use crate::sim::rng::Rng;

/// The reads for lagging peers that may be queued. It is small, so that the queue fills.
const FETCHES_MAX: usize = 2;

/// Samples the link to a peer at a virtual time.
type LinkSampler = Box<dyn FnMut(Micros, NodeId) -> Option<(LinkSample, RttSamples)>>;

/// The outputs of all threads of one node, in order.
pub(super) struct Outputs<O>(Arc<Mutex<VecDeque<Output<O>>>>);

pub(crate) struct SimHost<S: StateMachine> {
    /// The ways in which this node can prove that a peer is down.
    pub(crate) fence_methods: BTreeMap<NodeId, FenceMethod>,
    /// Replaces the constant round-trip time of [`Delays`](super::Delays).
    pub(crate) link_sampler: Option<LinkSampler>,
    /// Without an idle CPU, the node gathers proposals whenever its load is high.
    pub(crate) has_idle_cpu: bool,
    pub(super) peer_events: VecDeque<PeerEvent>,
    pub(super) requests: VecDeque<Request<S::Outcome>>,
    pub(super) durable: Option<Ticket>,
    /// The inputs that the node has taken from these queues.
    pub(super) polled: usize,
    pub(super) fetches: VecDeque<Fetch>,
    pub(super) log: Log,
    /// The last ticket that the log has accepted.
    pub(super) submitted: Ticket,
    /// The operations since the last write.
    queued_ops: usize,
    queued_ops_max: usize,
    store: Store,
    /// The connected peers and guests.
    pub(crate) links: BTreeSet<NodeId>,
    at: Micros,
    measured_us: (u64, u64),
    /// The error of a read for a peer.
    error: Option<wal::Error>,
    outputs: Outputs<S::Outcome>,
    rng: Rng,
}

impl<O> Outputs<O> {
    pub(super) fn push(&self, output: Output<O>) {
        self.lock().push_back(output);
    }

    pub(super) fn pop(&self) -> Option<Output<O>> {
        self.lock().pop_front()
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Output<O>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<O> Default for Outputs<O> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<O> Clone for Outputs<O> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: StateMachine> Observer<S> for Outputs<S::Outcome> {
    fn applied(&self, batch: Batch<'_, S>) {
        for ((entry, result), next) in batch.entries.iter().zip(batch.results).zip(1..) {
            let is_last = batch.entries.get(next).is_none_or(|it| it.index > entry.index);
            let (outcome, hash) = (result.outcome.clone(), result.hash.unwrap_or(0));
            self.push(Output::Applied { entry: entry.clone(), outcome, hash, is_last });
        }
    }

    fn panicked(&self, _: &(dyn Error + 'static)) {
        // The seed's report has the message of the first panic.
        std::panic::resume_unwind(Box::new(()));
    }
}

impl<S: StateMachine> SimHost<S> {
    pub(super) const fn new(
        log: Log,
        store: Store,
        queued_ops_max: usize,
        outputs: Outputs<S::Outcome>,
        rng: Rng,
    ) -> Self {
        Self {
            fence_methods: BTreeMap::new(),
            link_sampler: None,
            has_idle_cpu: false,
            peer_events: VecDeque::new(),
            requests: VecDeque::new(),
            durable: None,
            polled: 0,
            fetches: VecDeque::new(),
            log,
            submitted: Ticket(0),
            queued_ops: 0,
            queued_ops_max,
            store,
            links: BTreeSet::new(),
            at: Micros(0),
            measured_us: (0, 0),
            error: None,
            outputs,
            rng,
        }
    }

    pub(super) const fn set_time(&mut self, now: &Moment) {
        (self.at, self.measured_us) = (now.at, now.delays.measured_us);
    }

    pub(super) fn receive(&mut self, event: PeerEvent) {
        if let PeerEvent::Link(peer, LinkEvent::Up(_)) = event {
            self.links.insert(peer);
        } else if let PeerEvent::Link(peer, _) = event {
            self.links.remove(&peer);
        }
        self.peer_events.push_back(event);
    }

    /// Writes the queued operations, without syncing them. Returns whether there were any.
    pub(super) fn write(&mut self) -> Result<bool, wal::Error> {
        if std::mem::take(&mut self.queued_ops) == 0 {
            return Ok(false);
        }
        self.log.upkeep()?;
        self.log.write().map(|()| true)
    }

    /// A real node's writer would hit the same error, so it ends the process.
    pub(super) fn take_error(&mut self) -> Result<(), CoreError> {
        self.error.take().map_or(Ok(()), |error| Err(error.into()))
    }

    fn count<T>(&mut self, input: Option<T>) -> Option<T> {
        self.polled += usize::from(input.is_some());
        input
    }
}

impl<S: StateMachine> Host for SimHost<S> {
    type Machine = S;

    fn poll_durable(&mut self) -> Result<Option<Ticket>, CoreError> {
        let ticket = self.durable.take();
        Ok(self.count(ticket))
    }

    fn poll_peer_event(&mut self) -> Option<PeerEvent> {
        let event = self.peer_events.pop_front();
        self.count(event)
    }

    fn poll_requests(&mut self, count_max: usize) -> Vec<Request<S::Outcome>> {
        let count = self.requests.len().min(count_max);
        self.polled += count;
        self.requests.drain(..count).collect()
    }

    fn random(&mut self) -> u128 {
        self.rng.next_u128()
    }

    fn is_short_of_cpu(&mut self) -> bool {
        !self.has_idle_cpu
    }

    fn submit(&mut self, ticket: Ticket, op: Op) -> Result<(), Busy> {
        if self.queued_ops == self.queued_ops_max {
            self.outputs.push(Output::Count("the log's queue overflowed"));
            return Err(Busy(op));
        }
        self.log.stage(ticket.0, op);
        (self.submitted, self.queued_ops) = (ticket, self.queued_ops + 1);
        Ok(())
    }

    fn fetch(&mut self, fetch: Fetch) -> bool {
        let has_room = self.fetches.len() < FETCHES_MAX;
        self.fetches.extend(has_room.then_some(fetch));
        has_room
    }

    fn fsync_times(&mut self) -> (Duration, Option<Duration>) {
        let time = Duration::from_micros(self.measured_us.1);
        (time, Some(time))
    }

    fn store_watermarks(&mut self, watermarks: &Watermarks) -> bool {
        self.outputs.push(Output::Watermarks(watermarks.clone()));
        true
    }

    fn send(&mut self, to: VoterId, lane: Lane, packet: Packet) {
        self.outputs.push(Output::Send(to, lane, packet));
    }

    fn set_peers(&mut self, peers: Vec<(NodeId, String)>) {
        self.outputs.push(Output::Peers(peers.into_iter().map(|(node, _)| node).collect()));
    }

    fn measure_link(&mut self, peer: NodeId) -> Result<(LinkSample, RttSamples), Option<Cause>> {
        if let Some(sample) = &mut self.link_sampler {
            return sample(self.at, peer).ok_or(None);
        }
        let (rtt, mut rtts) = (Micros(self.measured_us.0), RttSamples::default());
        rtts.add(rtt, false);
        self.links
            .contains(&peer)
            .then(|| (LinkSample { rtt, ..LinkSample::default() }, rtts))
            .ok_or(None)
    }

    fn serve_transfer(&mut self, from: VoterId, request: TransferRequest) {
        match serve_transfer(&self.store.archive, &self.store.reader, request) {
            Ok(response) => self.send(from, Lane::Bulk, Packet::TransferResponse(response)),
            Err(error) => self.error = Some(error),
        }
    }

    fn fence_method(&self, peer: NodeId) -> Option<FenceMethod> {
        self.fence_methods.get(&peer).copied()
    }

    fn fence(&mut self, node: Option<NodeId>) {
        self.outputs.push(Output::Fence(node));
    }

    fn observe_committed(&mut self, batch: CommittedBatch) {
        batch.replies().for_each(|reply| self.observe(&reply));
    }

    fn observe(&mut self, effect: &Effect) {
        if !matches!(effect, Effect::Send { .. }) {
            self.outputs.push(Output::Effect(effect.clone()));
        }
    }
}
