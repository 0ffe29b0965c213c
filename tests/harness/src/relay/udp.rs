//! Relays datagrams. Each leaves from its sender's public port, so that the response passes the relay too.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use tokio::{
    net::UdpSocket,
    sync::mpsc,
    time::{Instant, sleep_until},
};

use super::{IN_FLIGHT_MAX, Network, Port, State};

/// The largest datagram that Ethernet carries.
const DATAGRAM_BYTES_MAX: usize = 1_472;

/// The senders, by hidden address.
pub(super) type Routes = BTreeMap<SocketAddr, Sender>;

#[derive(Debug)]
pub(super) struct Sender {
    node: u64,
    public: Arc<UdpSocket>,
    busy_until: Instant,
    links: BTreeMap<SocketAddr, mpsc::Sender<(Instant, Vec<u8>)>>,
}

pub(super) fn listen(network: &Network, port: Port) {
    let socket = std::net::UdpSocket::bind(port.public).expect("the node's port is free");
    socket.set_nonblocking(true).expect("a new socket");
    let socket = Arc::new(UdpSocket::from_std(socket).expect("a new socket"));
    let sender = Sender {
        node: port.node,
        public: Arc::clone(&socket),
        busy_until: Instant::now(),
        links: BTreeMap::new(),
    };
    network.state().udp.insert(port.hidden, sender);
    let network = network.clone();
    tokio::spawn(async move {
        let mut buffer = [0; DATAGRAM_BYTES_MAX + 1];
        while let Ok((length, from)) = socket.recv_from(&mut buffer).await {
            // Up to version 0.5, a node with an empty disk dials from a temporary port.
            if !network.state().udp.contains_key(&from) {
                listen(&network, Port { node: 0, public: (from.ip(), 0).into(), hidden: from });
            }
            forward(&mut network.state(), from, port, &buffer[..length]);
        }
    });
}

fn forward(state: &mut State, from: SocketAddr, to: Port, datagram: &[u8]) {
    let sender = state.udp.get_mut(&from).expect("every sender has a public port");
    let conditions = *state.exceptions.get(&(sender.node, to.node)).unwrap_or(&state.conditions);
    *state.bytes_to.entry(to.node).or_default() += datagram.len() as u64;
    let is_lost = datagram.len() > DATAGRAM_BYTES_MAX
        || sender.busy_until > Instant::now() + conditions.queue
        || fastrand::u64(..100) < conditions.loss_percent;
    if is_lost {
        return;
    }
    let link = sender.links.entry(to.hidden).or_insert_with(|| {
        let (link, in_flight) = mpsc::channel(IN_FLIGHT_MAX);
        tokio::spawn(deliver(Arc::clone(&sender.public), to.hidden, in_flight));
        link
    });
    drop(
        link.try_send((
            conditions.arrival(&mut sender.busy_until, datagram.len()),
            datagram.to_vec(),
        )),
    );
}

async fn deliver(
    socket: Arc<UdpSocket>,
    to: SocketAddr,
    mut in_flight: mpsc::Receiver<(Instant, Vec<u8>)>,
) {
    while let Some((arrival, datagram)) = in_flight.recv().await {
        if arrival > Instant::now() {
            sleep_until(arrival).await;
        }
        // The receiver may be down.
        drop(socket.send_to(&datagram, to).await);
    }
}
