//! The production [`Host`]: channels to the other threads, and the QUIC transport.

use std::{
    sync::Arc,
    task::{Context, Waker},
    time::Duration,
};

use election::{NodeId, Ticket, VoterId};
use replication::{
    Effect, FenceMethod, Lane, LinkSample, Outcome, RttSamples, TransferRequest, Watermarks,
    codec::Packet,
    quic::{self, DialFailure, Transport},
};
use tokio::{
    sync::{mpsc, watch},
    task::{JoinHandle, spawn_blocking},
    time::sleep,
};
use wal::{Busy, Op, Writer};

use super::{
    Leadership, Monitor, QueueLengths,
    broadcast::BroadcastRelay,
    fencing::Fencing,
    fetch::{Fetched, Fetches},
    platform, random_u128,
    timed_io::SyncTimes,
    transfer_server::TransferServer,
    watermark_writer::WatermarkWriter,
};
use crate::{
    StateMachine,
    datadir::free_space::FreeSpace,
    error::CoreError,
    file_error::chain,
    node::{Broadcast, Fetch, Host, PeerEvent, Request, Sample},
    notice::Notice,
    peers::{
        CoreStatus, Reports,
        failover::FailoverReport,
        health::{ClusterHealth, VoterView},
        links::Cause,
    },
};

/// The pause after a hold could not be stored.
const HOLD_RETRY_PAUSE: Duration = Duration::from_secs(10);

/// The newest fsynced ticket, or the error that stopped the log.
pub(super) type Durability = Result<Ticket, String>;

pub(super) struct ThreadHost<S: StateMachine> {
    pub(super) writer: Writer,
    pub(super) durability: watch::Receiver<Durability>,
    pub(super) fetches: Fetches,
    pub(super) fetched: mpsc::Receiver<Fetched>,
    pub(super) sync_times: SyncTimes,
    /// The last result of [`platform::thread_times_ns`].
    pub(super) thread_times_ns: (u64, u64),
    pub(super) space: watch::Receiver<FreeSpace>,
    pub(super) watermarks: WatermarkWriter,
    pub(super) storing_hold: Option<JoinHandle<()>>,
    pub(super) transfer_server: TransferServer,
    pub(super) transport: Arc<Transport>,
    pub(super) peer_events: mpsc::Receiver<quic::Event>,
    pub(super) relay: BroadcastRelay,
    pub(super) requests: mpsc::Receiver<Request<S::Outcome>>,
    pub(super) fencing: Fencing,
    pub(super) leadership: Leadership,
    pub(super) status: watch::Sender<CoreStatus>,
    pub(super) forks: watch::Sender<Vec<NodeId>>,
    pub(super) reports: Arc<Reports>,
    pub(super) monitor: Arc<dyn Monitor>,
}

impl<S: StateMachine> ThreadHost<S> {
    pub(super) fn take_durable(&mut self) -> Result<Ticket, CoreError> {
        self.durability.borrow_and_update().clone().map_err(CoreError::LogFailed)
    }
}

impl<S: StateMachine> Host for ThreadHost<S> {
    type Machine = S;

    fn poll_durable(&mut self) -> Result<Option<Ticket>, CoreError> {
        self.durability.has_changed().unwrap_or(false).then(|| self.take_durable()).transpose()
    }

    fn poll_peer_event(&mut self) -> Option<PeerEvent> {
        self.peer_events.try_recv().ok().map(PeerEvent::from)
    }

    fn poll_requests(&mut self, count_max: usize) -> Vec<Request<S::Outcome>> {
        let mut requests = Vec::with_capacity(self.requests.len().min(count_max));
        if requests.capacity() > 0 {
            // This frees all slots under one lock. The event loop registers its own waker again before it waits.
            let context = &mut Context::from_waker(Waker::noop());
            let _count = self.requests.poll_recv_many(context, &mut requests, count_max);
        }
        requests
    }

    fn random(&mut self) -> u128 {
        random_u128()
    }

    fn is_short_of_cpu(&mut self) -> bool {
        let Some((ran, waited)) = platform::thread_times_ns() else { return false };
        let (ran_before, waited_before) =
            std::mem::replace(&mut self.thread_times_ns, (ran, waited));
        waited.saturating_sub(waited_before) > ran.saturating_sub(ran_before)
    }

    fn submit(&mut self, ticket: Ticket, op: Op) -> Result<(), Busy> {
        self.writer.submit(ticket.0, op)
    }

    fn fetch(&mut self, fetch: Fetch) -> bool {
        self.fetches.enqueue(fetch)
    }

    fn fsync_times(&mut self) -> (Duration, Option<Duration>) {
        self.sync_times.p99_and_median()
    }

    fn store_watermarks(&mut self, watermarks: &Watermarks) -> bool {
        self.watermarks.try_store(watermarks)
    }

    fn store_hold(&mut self) {
        if self.storing_hold.as_ref().is_none_or(JoinHandle::is_finished) {
            self.storing_hold = Some(tokio::spawn(store_newest_hold(Arc::clone(&self.reports))));
        }
    }

    fn send(&mut self, to: VoterId, lane: Lane, packet: Packet) {
        if let Packet::Presence(bytes) = packet {
            return self.transport.send_presence(to, bytes);
        }
        if matches!(packet, Packet::Core(_)) {
            self.monitor.sent(lane);
        }
        self.transport.send(to, lane, packet);
    }

    fn set_peers(&mut self, peers: Vec<(NodeId, String)>) {
        self.transport.set_peers(peers);
    }

    fn measure_link(&mut self, peer: NodeId) -> Result<(LinkSample, RttSamples), Option<Cause>> {
        match self.transport.sample(peer) {
            Some(sample) => Ok((sample, self.transport.take_rtt_samples(peer).unwrap_or_default())),
            None => Err(self.transport.dial_failure(peer).map(|failure| match failure {
                DialFailure::Dns => Cause::Dns,
                DialFailure::Refused => Cause::Refused,
            })),
        }
    }

    fn serve_transfer(&mut self, from: VoterId, request: TransferRequest) {
        self.transfer_server.enqueue(from, request);
    }

    fn deliver(&mut self, broadcast: Broadcast) {
        self.relay.deliver(broadcast);
    }

    fn find_lock(&mut self, peer: VoterId) {
        self.fencing.find_lock(peer);
    }

    fn fence_method(&self, peer: NodeId) -> Option<FenceMethod> {
        self.fencing.method(peer)
    }

    fn fence(&mut self, node: Option<NodeId>) {
        self.fencing.request(node);
    }

    fn failover(&self) -> FailoverReport {
        self.fencing.report()
    }

    fn publish(&mut self, status: &CoreStatus) {
        self.status.send_if_modified(|published| {
            let changed = published != status;
            if changed {
                published.clone_from(status);
            }
            changed
        });
    }

    fn publish_forks(&mut self, nodes: Vec<NodeId>) {
        self.forks.send_replace(nodes);
    }

    fn observe(&mut self, effect: &Effect) {
        if let Effect::Persist { ticket, op } = effect {
            self.monitor.submitted(ticket.0, op);
        } else if let Effect::Role { role, term, leader } = *effect {
            let after = Leadership { role, term, leader };
            self.monitor.role_changed(std::mem::replace(&mut self.leadership, after), after);
        }
    }

    fn proposals_ended(&mut self, outcome: Outcome, count: u64) {
        self.monitor.proposals_ended(outcome, count);
    }

    fn sample(&mut self, sample: Sample<'_>) {
        let (queue_bytes, operations) = self.writer.queued();
        let queues = QueueLengths {
            queue_bytes,
            queue_ops: operations + sample.overflow,
            proposals: sample.proposals,
        };
        self.monitor.sample(sample, queues, &|peer| self.transport.rtt(peer));
    }

    fn notice(&mut self, notice: Notice<'_>) {
        self.monitor.notice(notice);
    }

    fn describe_outage(&self, health: &ClusterHealth, voters: &VoterView) -> String {
        self.monitor.describe_outage(health, voters)
    }
}

impl From<quic::Event> for PeerEvent {
    fn from(event: quic::Event) -> Self {
        match event {
            quic::Event::Message { from, message } => Self::Packet(from, Packet::Core(message)),
            quic::Event::Report { from, bytes } => Self::Packet(from, Packet::Report(bytes)),
            quic::Event::Presence { from, bytes } => Self::Packet(from, Packet::Presence(bytes)),
            quic::Event::GenesisRequest { from } => Self::Packet(from, Packet::GenesisRequest),
            quic::Event::Genesis { from, bytes } => Self::Packet(from, Packet::Genesis(bytes)),
            quic::Event::TransferRequest { from, request } => {
                Self::Packet(from, Packet::TransferRequest(request))
            }
            quic::Event::TransferResponse { from, response } => {
                Self::Packet(from, Packet::TransferResponse(response))
            }
            quic::Event::DuplicateProcess { by } => Self::DuplicateProcess(by),
            quic::Event::Link { peer, event } => Self::Link(peer, event),
        }
    }
}

pub(super) fn spawn_writer(
    log: wal::Log,
    monitor: Arc<dyn Monitor>,
) -> Result<(Writer, watch::Receiver<Durability>), wal::Error> {
    let (sender, receiver) = watch::channel(Ok(Ticket(0)));
    let notify = move |result: Result<u64, wal::Error>| {
        let result = result.inspect(|ticket| monitor.durable(*ticket));
        drop(sender.send_replace(result.map(Ticket).map_err(|error| chain(&error))));
    };
    Ok((Writer::spawn(log, Box::new(notify))?, receiver))
}

async fn store_newest_hold(reports: Arc<Reports>) {
    if let Ok(Err(error)) = spawn_blocking(move || reports.hold.store(reports.newest_hold())).await
    {
        tracing::warn!(error = chain(&error), "cannot store the hold of the feature level");
        sleep(HOLD_RETRY_PAUSE).await;
    }
}
