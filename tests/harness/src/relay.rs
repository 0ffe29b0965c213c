//! A wide-area network on loopback: a relay that delays, limits, drops and counts the traffic of real processes.
//!
//! Each process listens on a hidden port, and the relay holds the port under which the others know it. The relay has
//! its own thread, so a test that blocks does not stop the network.

mod tcp;
mod udp;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::{
    runtime::{Builder, Runtime},
    time::Instant,
};

/// The packets in flight on one link. Further ones are lost.
const IN_FLIGHT_MAX: usize = 16_384;

/// The properties of a link.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conditions {
    /// The round-trip time. Each packet's delay varies by 10 %, without reordering.
    pub rtt: Duration,
    /// The share of datagrams that are lost in each direction.
    pub loss_percent: u64,
    /// The rate of the sender's uplink, which its links share.
    pub bits_per_s: Option<u64>,
    /// The length of the queue in front of that uplink. Datagrams that would wait longer are dropped.
    pub queue: Duration,
}

impl Conditions {
    /// A link that carries nothing.
    pub const CUT: Self = Self::new(0, 100);

    /// A link of unlimited rate.
    #[must_use]
    pub const fn new(rtt_ms: u64, loss_percent: u64) -> Self {
        Self {
            rtt: Duration::from_millis(rtt_ms),
            loss_percent,
            bits_per_s: None,
            queue: Duration::ZERO,
        }
    }

    /// Limits the rate.
    #[must_use]
    pub const fn limited(self, bits_per_s: u64, queue_ms: u64) -> Self {
        Self { bits_per_s: Some(bits_per_s), queue: Duration::from_millis(queue_ms), ..self }
    }

    /// Sends bytes over an uplink that is busy until `busy_until`, and returns when they arrive.
    fn arrival(self, busy_until: &mut Instant, bytes: usize) -> Instant {
        let sending_s = self.bits_per_s.map_or(0.0, |rate| 8.0 * bytes as f64 / rate as f64);
        *busy_until = Instant::now().max(*busy_until) + Duration::from_secs_f64(sending_s);
        *busy_until + self.rtt.mul_f64(0.45 + fastrand::f64() / 10.0)
    }
}

/// One process behind the relay.
#[derive(Clone, Copy, Debug)]
pub struct Port {
    /// Its node id.
    pub node: u64,
    /// The address that the others use.
    pub public: SocketAddr,
    /// The address on which it listens.
    pub hidden: SocketAddr,
}

/// A running relay.
#[derive(Debug)]
pub struct Relay {
    network: Network,
    runtime: Option<Runtime>,
}

#[derive(Clone, Debug, Default)]
struct Network(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    conditions: Conditions,
    /// The conditions from one node to another, where they differ.
    exceptions: BTreeMap<(u64, u64), Conditions>,
    bytes_to: BTreeMap<u64, u64>,
    udp: udp::Routes,
}

impl Network {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Relay {
    /// Relays datagrams between these processes.
    #[must_use]
    pub fn udp(ports: &[Port], conditions: Conditions) -> Self {
        Self::start(ports, conditions, udp::listen)
    }

    /// Relays connections to these processes. Only the round-trip time and the rate apply, to each connection alone.
    #[must_use]
    pub fn tcp(ports: &[Port], conditions: Conditions) -> Self {
        Self::start(ports, conditions, tcp::listen)
    }

    fn start(ports: &[Port], conditions: Conditions, listen: fn(&Network, Port)) -> Self {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a thread for the relay");
        let network = Network::default();
        network.state().conditions = conditions;
        for port in ports {
            assert!(port.public.ip().is_loopback() && port.hidden.ip().is_loopback(), "{port:?}");
            let _entered = runtime.enter();
            listen(&network, *port);
        }
        Self { network, runtime: Some(runtime) }
    }

    /// Sets the conditions of all links.
    pub fn set_all(&self, conditions: Conditions) {
        let mut state = self.network.state();
        (state.conditions, state.exceptions) = (conditions, BTreeMap::new());
    }

    /// Sets the conditions for datagrams in one direction.
    pub fn set_direction(&self, from: u64, to: u64, conditions: Conditions) {
        self.network.state().exceptions.insert((from, to), conditions);
    }

    /// Sets the conditions for datagrams between one node and each of the others, in both directions.
    pub fn set_between(&self, node: u64, others: &[u64], conditions: Conditions) {
        for other in others {
            self.set_direction(node, *other, conditions);
            self.set_direction(*other, node, conditions);
        }
    }

    /// The bytes that were sent to a node, including those that were then dropped.
    #[must_use]
    pub fn bytes_to(&self, node: u64) -> u64 {
        self.network.state().bytes_to.get(&node).copied().unwrap_or(0)
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        // A plain drop would panic inside the test's own runtime.
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}
