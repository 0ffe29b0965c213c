//! The peer table: admission, and the choice of one connection per peer as its link.
//!
//! A cluster node that is not listed as a peer is a guest. A limited number of guests may connect, and they are
//! never dialled. A guest's messages reach the core, since it may be a leader that this node does not know yet. Its
//! service requests are dropped, and its link causes no events, except in a process that only fetches its data.
//!
//! A peer's link changes and events are delivered under one lock. So the driver sees `Up` before a link's first
//! message, nothing after its end, and never two links to one peer at once.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError, RwLock,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use election::{NodeId, VoterId};
use quinn::Endpoint;
use tokio::{
    runtime::Handle,
    sync::{mpsc, watch},
    task::AbortHandle,
    time::Instant,
};
use tracing::debug;

use super::{
    Addresses, DialFailure, Event, QueueLimits,
    dial::keep_dialling,
    error::{CloseCode, LinkError},
    identity::Credentials,
    last_append::LastAppend,
    link::Link,
};
use crate::{Lane, LinkEvent, codec::Packet};

/// The maximum number of concurrent guests.
pub const GUESTS_MAX: usize = 8;
/// Two connections that came up within this may have been dialled at the same time.
const SIMULTANEOUS: Duration = Duration::from_millis(2_500);
/// The minimum interval between warnings about refused connections.
const WARNING_INTERVAL_MS: u64 = 1_000;

/// The state shared by all tasks of a transport.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) me: VoterId,
    pub(super) cluster: u128,
    pub(super) epoch: u64,
    pub(super) local: SocketAddr,
    pub(super) queues: QueueLimits,
    /// The idle timeout, if it is longer than the default.
    pub(super) idle_ms: u32,
    pub(super) endpoint: Endpoint,
    pub(super) runtime: Handle,
    pub(super) addresses: watch::Sender<Addresses>,
    events: mpsc::Sender<Event>,
    credentials: RwLock<Arc<Credentials>>,
    peers: RwLock<BTreeMap<NodeId, Arc<Peer>>>,
    links: AtomicU64,
    last_append: LastAppend,
    guests: Arc<AtomicUsize>,
    /// Whether the peers have been set. No connection is accepted before that.
    open: AtomicBool,
    closed: AtomicBool,
    started: Instant,
    warned_ms: AtomicU64,
}

/// One other node.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) node: NodeId,
    state: Mutex<State>,
    /// The link that may deliver events. Locked during each delivery.
    delivery: tokio::sync::Mutex<Option<ActiveLink>>,
    pub(super) linked: watch::Sender<bool>,
}

/// The link whose events are currently delivered.
#[derive(Debug)]
struct ActiveLink {
    link: u64,
    /// The guest slot, while the peer is a guest.
    guest: Option<GuestSlot>,
}

/// A guard that holds one of the [`GUESTS_MAX`] slots.
#[derive(Debug)]
pub(super) struct GuestSlot(Arc<AtomicUsize>);

impl GuestSlot {
    fn take(count: &Arc<AtomicUsize>) -> Option<Self> {
        let before = count.fetch_add(1, Ordering::Relaxed);
        let slot = Self(Arc::clone(count));
        (before < GUESTS_MAX).then_some(slot)
    }
}

impl Drop for GuestSlot {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Debug, Default)]
struct State {
    /// The peer's addresses, the preferred one first. It has none if it is not a member.
    addresses: Vec<String>,
    dialler: Option<AbortHandle>,
    link: Option<Arc<Link>>,
    failure: Option<DialFailure>,
}

impl State {
    const fn is_member(&self) -> bool {
        !self.addresses.is_empty()
    }
}

impl Node {
    pub(super) fn new(
        options: super::Options,
        endpoint: Endpoint,
        local: SocketAddr,
        credentials: Credentials,
        runtime: Handle,
        idle_ms: u32,
    ) -> Self {
        let super::Options { me, cluster, epoch, events, queues, .. } = options;
        Self {
            me,
            cluster,
            epoch,
            local,
            queues,
            idle_ms,
            endpoint,
            runtime,
            addresses: watch::Sender::default(),
            events,
            credentials: RwLock::new(Arc::new(credentials)),
            peers: RwLock::default(),
            links: AtomicU64::new(1),
            last_append: LastAppend::default(),
            guests: Arc::default(),
            open: AtomicBool::new(false),
            closed: AtomicBool::new(false),
            started: Instant::now(),
            warned_ms: AtomicU64::new(0),
        }
    }

    /// Sets the nodes to dial and accept. All others are guests.
    pub(super) fn set_peers(self: &Arc<Self>, listed: Vec<(NodeId, String)>) {
        let mut named = BTreeMap::<NodeId, Vec<String>>::new();
        for (node, address) in listed.into_iter().filter(|(node, _)| *node != self.me.node) {
            named.entry(node).or_default().push(address);
        }
        let mut peers = self.peers.write().unwrap_or_else(PoisonError::into_inner);
        let all: BTreeSet<NodeId> = named.keys().chain(peers.keys()).copied().collect();
        for node in all {
            let peer = peers.entry(node).or_insert_with(|| Arc::new(Peer::new(node)));
            peer.set_addresses(self, named.get(&node).cloned().unwrap_or_default());
        }
        self.addresses.send_if_modified(|known| {
            known
                .extract_if(.., |name, _| !named.values().any(|listed| listed.contains(name)))
                .count()
                > 0
        });
        self.open.store(true, Ordering::Relaxed);
    }

    /// Returns the peer with this node id, and a guest slot if it is not a member.
    pub(super) fn peer(&self, node: NodeId) -> Result<(Arc<Peer>, Option<GuestSlot>), LinkError> {
        let mut peers = self.peers.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(peer) = peers.get(&node).filter(|peer| peer.state().is_member()) {
            return Ok((Arc::clone(peer), None));
        }
        if node == self.me.node || !self.open.load(Ordering::Relaxed) {
            return Err(LinkError::NotMember(node));
        }
        let slot = GuestSlot::take(&self.guests).ok_or(LinkError::GuestLimit(node))?;
        // Peers are never removed. Their number is limited by the node ids that the cluster CA has certified.
        let peer = peers.entry(node).or_insert_with(|| Arc::new(Peer::new(node)));
        Ok((Arc::clone(peer), Some(slot)))
    }

    pub(super) fn send(&self, to: VoterId, lane: Lane, packet: Packet) {
        if let Some(link) = self.link(to.node).filter(|link| link.voter == to) {
            link.send(lane, packet, &self.last_append);
        }
    }

    pub(super) fn link(&self, node: NodeId) -> Option<Arc<Link>> {
        let peers = self.peers.read().unwrap_or_else(PoisonError::into_inner);
        peers.get(&node)?.state().link.clone()
    }

    pub(super) fn dial_failure(&self, node: NodeId) -> Option<DialFailure> {
        let peers = self.peers.read().unwrap_or_else(PoisonError::into_inner);
        peers.get(&node)?.state().failure
    }

    pub(super) fn credentials(&self) -> Arc<Credentials> {
        Arc::clone(&self.credentials.read().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn set_credentials(&self, credentials: Credentials) {
        *self.credentials.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(credentials);
    }

    /// Stops dialling, closes every connection and stops delivering events.
    pub(super) fn close(&self, code: CloseCode) {
        if self.closed.swap(true, Ordering::Relaxed) {
            return;
        }
        let peers = self.peers.read().unwrap_or_else(PoisonError::into_inner);
        for peer in peers.values() {
            if let Some(dialler) = peer.state().dialler.take() {
                dialler.abort();
            }
        }
        self.endpoint.close(code.into(), b"stopping");
    }

    /// Whether this process only fetches its data. It has no configuration, so any guest may be a member.
    const fn reports_guests(&self) -> bool {
        self.epoch == 0
    }

    pub(super) fn next_link_id(&self) -> u64 {
        self.links.fetch_add(1, Ordering::Relaxed)
    }

    /// Rate-limits warnings about refused connections, so that remote hosts cannot flood the log.
    pub(super) fn may_warn(&self) -> bool {
        let now = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        let last = self.warned_ms.load(Ordering::Relaxed);
        let due = last == 0 || now.saturating_sub(last) >= WARNING_INTERVAL_MS;
        let swap = |_| due.then_some(now.max(1));
        self.warned_ms.try_update(Ordering::Relaxed, Ordering::Relaxed, swap).is_ok()
    }

    /// Reports that a peer rejected this process because another one has its identity.
    pub(super) async fn report_duplicate_process(&self, by: NodeId) {
        if self.emit(Event::DuplicateProcess { by }).await.is_err() {
            debug!(peer = %by, "cannot report a duplicate process: the driver has stopped");
        }
    }

    async fn emit(&self, event: Event) -> Result<(), LinkError> {
        if self.closed.load(Ordering::Relaxed) {
            return Err(LinkError::NoDriver);
        }
        self.events.send(event).await.map_err(|_event| LinkError::NoDriver)
    }
}

impl Peer {
    fn new(node: NodeId) -> Self {
        let (linked, _) = watch::channel(false);
        Self { node, state: Mutex::default(), delivery: tokio::sync::Mutex::default(), linked }
    }

    pub(super) fn addresses(&self) -> Vec<String> {
        self.state().addresses.clone()
    }

    pub(super) fn set_failure(&self, failure: Option<DialFailure>) {
        let mut state = self.state();
        state.failure = failure.filter(|_| state.link.is_none());
    }

    /// Remembers the address of a link that came up, if the peer is listed under a name.
    pub(super) fn record_link(&self, node: &Node, link: &Link) {
        self.set_failure(None);
        // A process with epoch 0 is only fetching its data.
        let is_name = |address: &String| link.epoch > 0 && address.parse::<SocketAddr>().is_err();
        let Some(name) = self.addresses().into_iter().find(is_name) else { return };
        let mut remote = link.connection.remote_address();
        remote.set_ip(remote.ip().to_canonical());
        node.addresses.send_if_modified(|known| known.insert(name, remote) != Some(remote));
    }

    /// Makes `link` this peer's link, unless the current one takes precedence.
    pub(super) async fn register(
        &self,
        node: &Node,
        link: &Arc<Link>,
        slot: Option<GuestSlot>,
    ) -> Result<(), LinkError> {
        if self.has_duplicate_process(link).await {
            return Err(LinkError::DuplicateProcess(self.node));
        }
        let mut delivery = self.delivery.lock().await;
        let (replaced, guest) = {
            let mut state = self.state();
            // The peer may have been added or removed since the hello.
            let guest = if state.is_member() { None } else { slot };
            if !state.is_member() && guest.is_none() {
                return Err(LinkError::NotMember(self.node));
            }
            let current = state.link.as_ref().filter(|old| old.connection.close_reason().is_none());
            if let Some(current) = current {
                let age = link.since.saturating_duration_since(current.since);
                if !Precedence::of(link).beats(Precedence::of(current), age) {
                    return Err(LinkError::Duplicate);
                }
            }
            (state.link.replace(Arc::clone(link)), guest)
        };
        if let Some(old) = replaced {
            old.close(CloseCode::Duplicate, "replaced by another connection");
        }
        let is_reported = guest.is_none() || node.reports_guests();
        *delivery = Some(ActiveLink { link: link.id, guest });
        self.linked.send_replace(true);
        if is_reported { self.emit_link_up(node, link).await } else { Ok(()) }
    }

    /// Whether another live process with the same identity is connected. If so, the new one runs from a copy of the
    /// data directory, and both would acknowledge entries.
    async fn has_duplicate_process(&self, link: &Link) -> bool {
        let current = self.state().link.clone();
        let is_other = |old: &Arc<Link>| old.voter == link.voter && old.epoch != link.epoch;
        match current.filter(is_other) {
            Some(other) => other.is_alive().await,
            None => false,
        }
    }

    async fn emit_link_up(&self, node: &Node, link: &Link) -> Result<(), LinkError> {
        node.emit(Event::Link { peer: self.node, event: LinkEvent::Up(link.voter) }).await
    }

    /// Upgrades a guest connected over `link` to a full peer.
    async fn admit(self: Arc<Self>, node: Arc<Node>, link: Arc<Link>) {
        let mut delivery = self.delivery.lock().await;
        let active = delivery.as_mut().filter(|active| active.link == link.id);
        let slot = active.and_then(|active| active.guest.take());
        if slot.is_some() && self.emit_link_up(&node, &link).await.is_err() {
            debug!(peer = %self.node, "cannot report a new peer: the driver has stopped");
        }
    }

    /// Delivers an event from `link`, if it is still the current link.
    pub(super) async fn deliver(
        &self,
        node: &Node,
        link: &Link,
        event: Event,
    ) -> Result<(), LinkError> {
        let delivery = self.delivery.lock().await;
        match delivery.as_ref() {
            Some(active) if active.link == link.id => {
                if active.guest.is_some() && is_service_request(&event) {
                    debug!(peer = %link.voter, "dropped a service request from a guest");
                    return Ok(());
                }
                node.emit(event).await
            }
            Some(_) | None => Err(LinkError::Duplicate),
        }
    }

    /// Reports the end of `link`, unless another link has replaced it.
    pub(super) async fn unregister(&self, node: &Node, link: &Link, event: LinkEvent) {
        let mut delivery = self.delivery.lock().await;
        if delivery.as_ref().is_none_or(|active| active.link != link.id) {
            return;
        }
        let guest = delivery.take().and_then(|active| active.guest);
        self.state().link = None;
        let link_event = Event::Link { peer: self.node, event };
        let is_reported = guest.is_none() || node.reports_guests();
        if is_reported && node.emit(link_event).await.is_err() {
            debug!(peer = %self.node, "cannot report a lost link: the driver has stopped");
        }
        self.linked.send_replace(false);
    }

    fn set_addresses(self: &Arc<Self>, node: &Arc<Node>, addresses: Vec<String>) {
        let mut state = self.state();
        let wanted = !addresses.is_empty() && !node.closed.load(Ordering::Relaxed);
        let was_member = state.is_member();
        state.addresses = addresses;
        if wanted
            && !was_member
            && let Some(link) = &state.link
        {
            node.runtime.spawn(Arc::clone(self).admit(Arc::clone(node), Arc::clone(link)));
        }
        if !wanted {
            if let Some(dialler) = state.dialler.take() {
                dialler.abort();
            }
            if let Some(link) = state.link.as_ref().filter(|_| was_member) {
                link.close(CloseCode::NotMember, "no longer a member");
            }
        } else if state.dialler.is_none() {
            let dialler = keep_dialling(Arc::clone(node), Arc::clone(self));
            state.dialler = Some(node.runtime.spawn(dialler).abort_handle());
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the event requests a service that is reserved for members.
const fn is_service_request(event: &Event) -> bool {
    matches!(event, Event::Report { .. } | Event::Presence { .. } | Event::TransferRequest { .. })
        || matches!(event, Event::Message { message, .. } if message.is_service_request())
}

/// The tie-breaker between two connections to one peer.
#[derive(Clone, Copy, Debug)]
struct Precedence {
    /// The epoch of the peer's process.
    epoch: u64,
    dialled_by: NodeId,
}

impl Precedence {
    fn of(link: &Link) -> Self {
        Self { epoch: link.epoch, dialled_by: link.dialled_by }
    }

    /// Whether this connection replaces `current`, which came up `age` earlier. Both sides reach the same result. A
    /// later epoch always wins. After a simultaneous dial, the lower node id wins. Otherwise the new connection
    /// wins, because its dialler must have lost the old one.
    fn beats(self, current: Self, age: Duration) -> bool {
        if self.epoch != current.epoch {
            return self.epoch > current.epoch;
        }
        self.dialled_by <= current.dialled_by || age > SIMULTANEOUS
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use election::NodeId;

    use super::{Precedence, SIMULTANEOUS};

    #[test]
    fn both_sides_keep_the_same_connection() {
        let by = |node| Precedence { epoch: 5, dialled_by: NodeId(node) };
        let now = Duration::ZERO;
        assert!(by(1).beats(by(2), now));
        assert!(!by(2).beats(by(1), now));
        // The side that lost the connection has dialled again.
        assert!(by(1).beats(by(1), now));
        assert!(!by(2).beats(by(1), SIMULTANEOUS));
        assert!(by(2).beats(by(1), SIMULTANEOUS + Duration::from_millis(1)));
    }

    #[test]
    fn a_restarted_peer_replaces_its_dead_connection_at_once() {
        let old = Precedence { epoch: 5, dialled_by: NodeId(1) };
        let new = Precedence { epoch: 6, dialled_by: NodeId(2) };
        assert!(new.beats(old, Duration::ZERO));
        assert!(!old.beats(new, Duration::MAX));
    }
}
