//! A simulated network on virtual time (turmoil). The real transport runs over a socket that delays, drops,
//! duplicates and reorders datagrams.
//!
//! Everything except TLS keys and QUIC connection ids is determined by the seed.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    rc::Rc,
    sync::{Arc, Mutex},
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use election::{NodeId, Random};
use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};
use tokio::{sync::mpsc, time::Instant};
use turmoil::{Sim, net::UdpSocket};

use super::fixtures::{CLUSTER, Ca, QUEUES, voter};
use crate::{
    Lane, LinkEvent,
    codec::Packet,
    quic::{EVENTS_MAX, Event, Options, TlsOptions, Transport, endpoint::BATCH_BYTES_MAX},
};

const PORT: u16 = 7410;
const ORDERS_MAX: usize = 1_024;
const TICK: Duration = Duration::from_millis(1);
const SPAN: Duration = Duration::from_millis(10);
/// The largest UDP payload in an Ethernet frame.
const ETHERNET_BYTES: usize = 1_472;
/// The largest UDP payload in a jumbo frame.
pub(super) const JUMBO_BYTES: usize = 8_972;
/// The datagrams that can wait in front of an uplink.
const QUEUED_MAX: usize = 4_096;

/// Loss, duplication and bandwidth of the network.
#[derive(Debug)]
pub(super) struct NetworkFaults {
    pub(super) lost_percent: u64,
    pub(super) repeated_percent: u64,
    /// The bytes that one node may send per [`SPAN`]. The excess is dropped.
    pub(super) bytes_per_span: usize,
    /// The rate of each node's uplink. The excess waits in a long queue.
    pub(super) uplink_bytes_per_s: Option<u32>,
    /// Larger datagrams are dropped.
    pub(super) datagram_bytes_max: usize,
    /// The datagrams that a socket accepts in one batch.
    pub(super) batch_datagrams_max: usize,
    /// The size of the largest batch so far.
    pub(super) largest_batch_bytes: usize,
    random: Random,
}

/// A node with a transport, and a driver that only records events.
struct Process {
    node: u64,
    cluster: u128,
    tls: TlsOptions,
    faults: Arc<Mutex<NetworkFaults>>,
    runs: Cell<u64>,
    /// Whether the driver has stopped reading events.
    is_paused: Cell<bool>,
    received_events: RefCell<Vec<(Duration, Event)>>,
    orders: RefCell<Option<mpsc::Sender<Order>>>,
}

type Order = Box<dyn FnOnce(&Transport)>;

/// The nodes and the network between them.
pub(super) struct Network {
    pub(super) sim: Sim<'static>,
    pub(super) faults: Arc<Mutex<NetworkFaults>>,
    processes: BTreeMap<u64, Rc<Process>>,
}

impl Network {
    /// Starts a full mesh of nodes with certificates from one CA.
    pub(super) fn new(count: u64, seed: u64) -> Self {
        let ca = Ca::new();
        Self::with((1..=count).map(|node| (node, CLUSTER, ca.node(node))).collect(), seed)
    }

    /// Nodes of these clusters, with these certificates.
    pub(super) fn with(nodes: Vec<(u64, u128, TlsOptions)>, seed: u64) -> Self {
        let mut sim = turmoil::Builder::new()
            .tick_duration(TICK)
            .min_message_latency(Duration::from_millis(1))
            .max_message_latency(Duration::from_millis(4))
            .simulation_duration(Duration::from_secs(3_600))
            .udp_capacity(4_096)
            .rng_seed(seed)
            .build();
        let faults = NetworkFaults {
            lost_percent: 0,
            repeated_percent: 0,
            bytes_per_span: usize::MAX,
            uplink_bytes_per_s: None,
            datagram_bytes_max: ETHERNET_BYTES,
            batch_datagrams_max: 1,
            largest_batch_bytes: 0,
            random: Random::new(seed),
        };
        let faults = Arc::new(Mutex::new(faults));
        let all: Vec<u64> = nodes.iter().map(|(node, ..)| *node).collect();
        let mut processes = BTreeMap::new();
        for (node, cluster, tls) in nodes {
            let process = Rc::new(Process {
                node,
                cluster,
                tls,
                faults: Arc::clone(&faults),
                runs: Cell::new(0),
                is_paused: Cell::new(false),
                received_events: RefCell::default(),
                orders: RefCell::default(),
            });
            processes.insert(node, Rc::clone(&process));
            let peers: Vec<u64> = all.iter().copied().filter(|peer| *peer != node).collect();
            sim.host(name(node), move || run_process(Rc::clone(&process), peers.clone()));
        }
        Self { sim, faults, processes }
    }

    /// Two linked nodes with no recorded messages.
    pub(super) fn pair(seed: u64) -> Self {
        let mut network = Self::new(2, seed);
        network.linked();
        network
    }

    /// Runs until all nodes are linked, and clears the recorded messages.
    pub(super) fn linked(&mut self) {
        let all: Vec<u64> = self.processes.keys().copied().collect();
        self.until("all links", Duration::from_secs(10), |network| {
            all.iter().all(|node| {
                let peers = all.iter().filter(|peer| *peer != node);
                peers.into_iter().all(|peer| network.is_linked(*node, *peer))
            })
        });
        // Duplicate connections are resolved by then.
        self.run(Duration::from_millis(200));
        for (node, process) in &self.processes {
            // After a simultaneous dial a link may have come up and been replaced. Keep only the current state.
            let peers = all.iter().filter(|peer| *peer != node);
            let last = peers.map(|peer| {
                let (at, event) = *self.link_events(*node, *peer).last().unwrap();
                (at, Event::Link { peer: NodeId(*peer), event })
            });
            let last = last.collect();
            *process.received_events.borrow_mut() = last;
        }
    }

    /// Disables reordering between two nodes.
    pub(super) fn keep_order(&self, a: u64, b: u64) {
        self.sim.set_link_latency(name(a), name(b), Duration::from_millis(2));
    }

    /// Sets the round-trip time between two nodes.
    pub(super) fn set_rtt(&self, a: u64, b: u64, rtt: Duration) {
        self.sim.set_link_latency(name(a), name(b), rtt / 2);
    }

    /// Runs a closure on a node's transport, and returns its result after one step.
    pub(super) fn query<T: 'static>(
        &mut self,
        node: u64,
        query: impl FnOnce(&Transport) -> T + 'static,
    ) -> T {
        let result = Rc::new(Cell::new(None));
        let slot = Rc::clone(&result);
        self.order(node, move |transport| slot.set(Some(query(transport))));
        self.sim.step().unwrap();
        result.take().unwrap()
    }

    /// Runs until the condition holds, and returns the elapsed time.
    pub(super) fn until(
        &mut self,
        what: &str,
        limit: Duration,
        so: impl Fn(&Self) -> bool,
    ) -> Duration {
        let begun = self.sim.elapsed();
        while !so(self) {
            let took = self.sim.elapsed() - begun;
            assert!(took < limit, "{what}: not within {limit:?}; {:?}", self.links());
            self.sim.step().unwrap();
        }
        self.sim.elapsed() - begun
    }

    pub(super) fn run(&mut self, span: Duration) {
        let end = self.sim.elapsed() + span;
        while self.sim.elapsed() < end {
            self.sim.step().unwrap();
        }
    }

    /// Runs a closure on a node's transport, inside its simulated host.
    pub(super) fn order(&self, node: u64, order: impl FnOnce(&Transport) + 'static) {
        let orders = self.processes[&node].orders.borrow();
        assert!(orders.as_ref().unwrap().try_send(Box::new(order)).is_ok(), "node {node} runs");
    }

    pub(super) fn send(&self, from: u64, to: u64, lane: Lane, packet: Packet) {
        self.order(from, move |transport| transport.send(voter(to), lane, packet));
    }

    /// Stops or resumes reading a node's events.
    pub(super) fn pause_events(&self, node: u64, is_paused: bool) {
        self.processes[&node].is_paused.set(is_paused);
        // Wake the driver so that it sees the change.
        self.order(node, |_| {});
    }

    pub(super) fn is_linked(&self, node: u64, peer: u64) -> bool {
        matches!(self.link_events(node, peer).last(), Some((_, LinkEvent::Up(_))))
    }

    /// The link events that a node received for a peer.
    pub(super) fn link_events(&self, node: u64, peer: u64) -> Vec<(Duration, LinkEvent)> {
        let received_events = self.processes[&node].received_events.borrow();
        let events = received_events.iter().filter_map(|(at, event)| {
            let Event::Link { peer: found, event } = event else { return None };
            (*found == NodeId(peer)).then_some((*at, *event))
        });
        events.collect()
    }

    /// Takes the events recorded since the last call, with their times.
    pub(super) fn take(&self, node: u64) -> Vec<(Duration, Event)> {
        let mut received_events = self.processes[&node].received_events.borrow_mut();
        let taken = received_events.clone();
        received_events.retain(|(_, event)| matches!(event, Event::Link { .. }));
        taken
    }

    /// Kills a process without notifying its peers.
    pub(super) fn kill(&mut self, node: u64) {
        self.sim.crash(name(node));
        *self.processes[&node].orders.borrow_mut() = None;
        self.processes[&node].received_events.borrow_mut().clear();
    }

    /// Restarts a killed process.
    pub(super) fn restart(&mut self, node: u64) {
        self.sim.bounce(name(node));
    }

    fn links(&self) -> Vec<(u64, u64, bool)> {
        let all: Vec<u64> = self.processes.keys().copied().collect();
        let pairs = all.iter().flat_map(|node| all.iter().map(move |peer| (*node, *peer)));
        let links = pairs.filter(|(node, peer)| node != peer);
        links.map(|(node, peer)| (node, peer, self.is_linked(node, peer))).collect()
    }
}

pub(super) fn name(node: u64) -> String {
    format!("n{node}")
}

/// The main function of a simulated process.
async fn run_process(me: Rc<Process>, peers: Vec<u64>) -> turmoil::Result {
    me.runs.set(me.runs.get() + 1);
    let (events, mut received) = mpsc::channel(EVENTS_MAX);
    let (orders, mut ordered) = mpsc::channel::<Order>(ORDERS_MAX);
    *me.orders.borrow_mut() = Some(orders);
    let options = Options {
        me: voter(me.node),
        cluster: me.cluster,
        listen: SocketAddr::from(([0, 0, 0, 0], PORT)),
        tls: me.tls.clone(),
        epoch: me.runs.get(),
        events,
        queues: QUEUES,
    };
    let socket = Socket::bind(options.listen, Arc::clone(&me.faults)).await?;
    let transport = Transport::start_on(options, 0, |_| Ok(Arc::new(socket)))?;
    let address = |peer| (NodeId(peer), format!("{}:{PORT}", turmoil::lookup(name(peer))));
    transport.set_peers(peers.into_iter().map(address).collect());
    loop {
        tokio::select! {
            Some(order) = ordered.recv() => order(&transport),
            Some(event) = received.recv(), if !me.is_paused.get() => {
                me.received_events.borrow_mut().push((turmoil::sim_elapsed().unwrap(), event));
            }
            else => return Ok(()),
        }
    }
}

/// Adapts a simulated socket for quinn.
#[derive(Debug)]
struct Socket {
    udp: Arc<UdpSocket>,
    received: Mutex<mpsc::Receiver<(Bytes, SocketAddr)>>,
    faults: Arc<Mutex<NetworkFaults>>,
    /// The start of the current interval, and the bytes sent in it.
    sent: Mutex<(Instant, usize)>,
    /// The queue in front of the uplink, with the time at which each datagram leaves it.
    uplink: mpsc::Sender<(Instant, Bytes, SocketAddr)>,
    busy_until: Mutex<Instant>,
}

impl Socket {
    async fn bind(listen: SocketAddr, faults: Arc<Mutex<NetworkFaults>>) -> io::Result<Self> {
        let udp = Arc::new(UdpSocket::bind(listen).await?);
        let (hand_on, received) = mpsc::channel(1);
        let from = Arc::clone(&udp);
        tokio::spawn(async move {
            let mut buffer = vec![0; JUMBO_BYTES];
            while let Ok((length, sender)) = from.recv_from(&mut buffer).await {
                let datagram = Bytes::copy_from_slice(&buffer[..length]);
                if hand_on.send((datagram, sender)).await.is_err() {
                    return;
                }
            }
        });
        let (uplink, mut queued) = mpsc::channel::<(Instant, Bytes, SocketAddr)>(QUEUED_MAX);
        let out = Arc::clone(&udp);
        tokio::spawn(async move {
            while let Some((departure, datagram, to)) = queued.recv().await {
                tokio::time::sleep_until(departure).await;
                let _unreachable = out.try_send_to(&datagram, to);
            }
        });
        let (sent, busy_until) = (Mutex::new((Instant::now(), 0)), Mutex::new(Instant::now()));
        Ok(Self { udp, received: Mutex::new(received), faults, sent, uplink, busy_until })
    }

    fn send_datagram(&self, faults: &mut NetworkFaults, datagram: &[u8], to: SocketAddr) {
        let lost = faults.random.up_to(99) < faults.lost_percent;
        let repeated = faults.random.up_to(99) < faults.repeated_percent;
        if lost
            || datagram.len() > faults.datagram_bytes_max
            || !self.has_capacity(datagram.len(), faults.bytes_per_span)
        {
            return;
        }
        for _ in 0..if repeated { 2 } else { 1 } {
            // An unreachable destination or a full queue is just packet loss.
            if let Some(rate) = faults.uplink_bytes_per_s {
                let mut busy_until = self.busy_until.lock().unwrap();
                let sending = Duration::from_secs(datagram.len() as u64) / rate;
                *busy_until = Instant::now().max(*busy_until) + sending;
                let _full =
                    self.uplink.try_send((*busy_until, Bytes::copy_from_slice(datagram), to));
            } else {
                let _unreachable = self.udp.try_send_to(datagram, to);
            }
        }
    }

    /// Counts `bytes` against the bandwidth limit, and returns whether they fit.
    fn has_capacity(&self, bytes: usize, bytes_per_span: usize) -> bool {
        let mut sent = self.sent.lock().unwrap();
        if sent.0.elapsed() >= SPAN {
            *sent = (Instant::now(), 0);
        }
        sent.1 = sent.1.saturating_add(bytes);
        sent.1 <= bytes_per_span
    }
}

impl AsyncUdpSocket for Socket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Writable)
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let mut faults = self.faults.lock().unwrap();
        let batch = transmit.contents;
        faults.largest_batch_bytes = faults.largest_batch_bytes.max(batch.len());
        // The kernel refuses a larger batch, and quinn's socket ignores the error.
        if batch.len() <= BATCH_BYTES_MAX {
            for datagram in batch.chunks(transmit.segment_size.unwrap_or(batch.len())) {
                self.send_datagram(&mut faults, datagram, transmit.destination);
            }
        }
        Ok(())
    }

    fn max_transmit_segments(&self) -> usize {
        self.faults.lock().unwrap().batch_datagrams_max
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let received = self.received.lock().unwrap().poll_recv(context);
        received.map(|received| {
            let (datagram, addr) = received.ok_or_else(|| io::Error::other("the host is gone"))?;
            let len = datagram.len();
            buffers[0][..len].copy_from_slice(&datagram);
            meta[0] = RecvMeta { addr, len, stride: len, ecn: None, dst_ip: None };
            Ok(1)
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.udp.local_addr()
    }

    fn may_fragment(&self) -> bool {
        false
    }
}

#[derive(Debug)]
struct Writable;

impl UdpPoller for Writable {
    fn poll_writable(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
