//! One connection to a peer: authentication, hello, lanes and close.
//!
//! Each side's first stream is its control lane, followed by its log and bulk lanes and, if both sides know it, its
//! presence lane. The first frame on the control lane is the hello. The link comes up, and further frames are read,
//! only after the peer's hello is validated.

use core::fmt;
use std::{
    sync::{Arc, OnceLock, atomic::AtomicU64},
    time::Duration,
};

use bytes::Bytes;
use election::{NodeId, VoterId};
use quinn::{Connection, ConnectionError, Incoming, SendStream, VarInt};
use rustls_pki_types::CertificateDer;
use tokio::{
    task::JoinSet,
    time::{Instant, timeout},
};
use tracing::{debug, info, warn};

use super::{
    Event,
    endpoint::{HalfOpen, KEEP_ALIVE_INTERVAL_MS},
    error::{CloseCode, LinkError},
    identity::{IdentityError, read_identity},
    lane::{Full, Queue, Reader},
    last_append::LastAppend,
    peer::{GuestSlot, Node, Peer},
};
use crate::{
    Lane, LinkEvent,
    codec::{self, Hello, Packet},
};

/// The oldest protocol version spoken, which is that of the previous release.
pub(super) const VERSION_MIN: u16 = 6;
/// The newest protocol version spoken.
pub(super) const VERSION_MAX: u16 = 6;

/// The send queue limit of the presence lane: one packet of the largest size, and the small ones that follow it.
const PRESENCE_QUEUE_BYTES: usize = codec::PRESENCE_BYTES_MAX + 256 * 1024;
/// The stream priority of the presence lane, which is below that of every other lane.
const PRESENCE_PRIORITY: i32 = -1;

/// The timeout of a handshake once the other side has responded. The idle timeout ends a silent one earlier.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(3_000);
/// The timeout of the hello exchange, in addition to its round trips.
pub(super) const HELLO_TIMEOUT: Duration = Duration::from_millis(1_000);

/// The assumed maximum flight time of a packet, unless two round trips are longer.
const IN_FLIGHT: Duration = Duration::from_millis(20);
/// The longest gap between packets from a live peer: slightly more than the keep-alive interval.
const LIVENESS_TIMEOUT: Duration = Duration::from_millis(KEEP_ALIVE_INTERVAL_MS + 100);

/// The longest reason that is sent with a close, in bytes.
const REASON_BYTES_MAX: usize = 200;

/// An authenticated connection.
pub(super) struct Link {
    /// Unique in this process.
    pub(super) id: u64,
    /// The identity of certificate and hello.
    pub(super) voter: VoterId,
    /// The epoch of the peer's process.
    pub(super) epoch: u64,
    /// The node that dialled.
    pub(super) dialled_by: NodeId,
    /// The time at which the hello exchange finished.
    pub(super) since: Instant,
    pub(super) connection: Connection,
    lanes: [Queue; 3],
    presence: Queue,
    /// The byte counter of the peer's bulk lane. Streams carry no name, so its first transfer response identifies it.
    pub(super) bulk_received: OnceLock<Arc<AtomicU64>>,
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Link({} to {})", self.id, self.voter)
    }
}

impl Link {
    /// Queues a packet. Closes the connection if the lane is full.
    pub(super) fn send(&self, lane: Lane, packet: Packet, last_append: &LastAppend) {
        let frame = match last_append.encode(packet) {
            Ok(frame) => frame,
            Err(error) => {
                tracing::error!(peer = %self.voter, ?lane, %error, "dropped a packet: this is a bug");
                return;
            }
        };
        if self.queue(lane).push(frame) == Err(Full) && self.connection.close_reason().is_none() {
            warn!(peer = %self.voter, ?lane, "the lane is full: closing the connection");
            self.close(CloseCode::LaneFull, "a lane is full");
        }
    }

    /// Queues a presence packet, or drops it if its lane is full.
    pub(super) fn send_presence(&self, bytes: Bytes) {
        match codec::encode(&Packet::Presence(bytes)).map(|frame| self.presence.push(frame)) {
            Ok(Ok(())) => {}
            Ok(Err(Full)) => debug!(peer = %self.voter, "the presence lane is full"),
            Err(error) => {
                tracing::error!(peer = %self.voter, %error, "dropped a packet: this is a bug");
            }
        }
    }

    pub(super) fn close(&self, code: CloseCode, reason: &str) {
        close(&self.connection, code, reason);
    }

    /// Whether the peer process is still alive. Waits out the packets in flight, then expects another within
    /// [`LIVENESS_TIMEOUT`].
    pub(super) async fn is_alive(&self) -> bool {
        let received = || {
            let frames = self.connection.stats().frame_rx;
            frames.acks + frames.ping + frames.stream
        };
        tokio::time::sleep(IN_FLIGHT.max(self.connection.rtt() * 2)).await;
        let (before, started) = (received(), Instant::now());
        while self.connection.close_reason().is_none() && started.elapsed() < LIVENESS_TIMEOUT {
            if received() > before {
                return true;
            }
            tokio::time::sleep(IN_FLIGHT).await;
        }
        false
    }

    /// Closes the connection after a stream error, unless it is already closed.
    fn fail(&self, error: &LinkError) {
        if self.connection.close_reason().is_none() {
            warn!(peer = %self.voter, error = error as &dyn std::error::Error, "closing the connection");
            self.close(error.code(), &error.to_string());
        }
    }

    fn queue(&self, lane: Lane) -> &Queue {
        let [control, log, bulk] = &self.lanes;
        match lane {
            Lane::Control => control,
            Lane::Log => log,
            Lane::Bulk => bulk,
        }
    }
}

/// Accepts a peer and serves the connection until it ends. An error means that no link came up.
pub(super) async fn accept(
    node: &Arc<Node>,
    incoming: Incoming,
    half_open: HalfOpen,
) -> Result<(), LinkError> {
    let connection = timeout(HANDSHAKE_TIMEOUT, incoming)
        .await
        .unwrap_or_else(|_| Err(ConnectionError::TimedOut))?;
    serve(Arc::clone(node), connection, Side::Incoming(half_open)).await
}

/// The direction of a connection.
pub(super) enum Side {
    Dialled,
    Incoming(#[expect(dead_code, reason = "held only for its drop guard")] HalfOpen),
}

pub(super) async fn serve(
    node: Arc<Node>,
    connection: Connection,
    side: Side,
) -> Result<(), LinkError> {
    let limit = HELLO_TIMEOUT + connection.rtt() * 4;
    let exchange = timeout(limit, exchange_hellos(&node, &connection, &side))
        .await
        .unwrap_or(Err(LinkError::Timeout { what: "hello", limit }));
    let exchange = match exchange {
        Ok(exchange) => exchange,
        Err(error) => {
            close(&connection, error.code(), &error.to_string());
            return Err(error);
        }
    };
    let HelloExchange { peer, link, slot, sender, reader } = exchange;
    let is_guest = slot.is_some();
    if let Err(error) = peer.register(&node, &link, slot).await {
        if matches!(error, LinkError::DuplicateProcess(_)) {
            tracing::error!(remote = %connection.remote_address(), %error, "refused");
        }
        link.close(error.code(), &error.to_string());
        return Err(error);
    }
    // The connection is no longer half open.
    drop(side);
    peer.record_link(&node, &link);
    info!(peer = %link.voter, remote = %connection.remote_address(), is_guest, "link up");
    let event = run(&node, &peer, &link, sender, reader).await;
    peer.unregister(&node, &link, event).await;
    Ok(())
}

struct HelloExchange {
    peer: Arc<Peer>,
    link: Arc<Link>,
    /// The guest slot, if the peer is a guest.
    slot: Option<GuestSlot>,
    sender: SendStream,
    reader: Reader,
}

/// Exchanges hellos and identifies the peer.
async fn exchange_hellos(
    node: &Node,
    connection: &Connection,
    side: &Side,
) -> Result<HelloExchange, LinkError> {
    let certified = identity(connection, node.cluster)?;
    let (peer, slot) = node.peer(certified)?;

    let mut sender = open(connection, Lane::Control).await?;
    let hello = Hello {
        version_min: VERSION_MIN,
        version_max: VERSION_MAX,
        cluster: node.cluster,
        from: node.me,
        epoch: node.epoch,
    };
    let frame = codec::encode(&Packet::Hello(hello)).expect("a hello is within the size limits");
    sender.write_chunk(frame).await?;

    let mut reader = Reader::new(connection.accept_uni().await?);
    let Packet::Hello(hello) = reader.next().await? else {
        return Err(LinkError::Unexpected("a packet before the hello"));
    };
    check(&hello, node.cluster, certified)?;
    let link = Link {
        id: node.next_link_id(),
        voter: hello.from,
        epoch: hello.epoch,
        dialled_by: match side {
            Side::Dialled => node.me.node,
            Side::Incoming(_) => certified,
        },
        since: Instant::now(),
        connection: connection.clone(),
        lanes: [
            Queue::new(node.queues.control_bytes),
            Queue::new(node.queues.log_bytes),
            Queue::new(node.queues.bulk_bytes),
        ],
        presence: Queue::new(PRESENCE_QUEUE_BYTES),
        bulk_received: OnceLock::new(),
    };
    Ok(HelloExchange { peer, link: Arc::new(link), slot, sender, reader })
}

/// Checks that a hello matches the certificate and offers a supported version.
fn check(hello: &Hello, cluster: u128, certified: NodeId) -> Result<(), LinkError> {
    let &Hello { version_min: min, version_max: max, .. } = hello;
    if min > VERSION_MAX || max < VERSION_MIN || min > max {
        return Err(LinkError::Version { min, max, ours: VERSION_MAX });
    }
    if hello.cluster != cluster {
        let claimed = format!("cluster {:032x}", hello.cluster);
        return Err(LinkError::ForgedHello { claimed });
    }
    if hello.from.node != certified {
        return Err(LinkError::ForgedHello { claimed: format!("node {}", hello.from.node) });
    }
    Ok(())
}

/// The node id in the peer's certificate, which the handshake has verified.
fn identity(connection: &Connection, cluster: u128) -> Result<NodeId, IdentityError> {
    let chain = connection
        .peer_identity()
        .and_then(|identity| identity.downcast::<Vec<CertificateDer<'static>>>().ok());
    let certificate = chain.as_ref().and_then(|chain| chain.first());
    read_identity(certificate.ok_or(IdentityError::Absent)?, cluster)
}

/// Runs the lanes until the connection closes. Returns the resulting event for the core.
async fn run(
    node: &Arc<Node>,
    peer: &Arc<Peer>,
    link: &Arc<Link>,
    sender: SendStream,
    reader: Reader,
) -> LinkEvent {
    let mut writers = JoinSet::new();
    writers.spawn(write(Arc::clone(link), Lane::Control, Some(sender)));
    writers.spawn(write(Arc::clone(link), Lane::Log, None));
    writers.spawn(write(Arc::clone(link), Lane::Bulk, None));
    writers.spawn(write_presence(Arc::clone(link)));
    // Incoming packets are handled the same on every lane.
    let mut readers = JoinSet::new();
    for reader in [Some(reader), None, None, None] {
        readers.spawn(read(Arc::clone(node), Arc::clone(peer), Arc::clone(link), reader));
    }
    let reason = link.connection.closed().await;
    drop(writers);
    // Deliver the messages that arrived before the close.
    while readers.join_next().await.is_some() {}
    info!(peer = %link.voter, %reason, "link lost");
    if is_closed_with(&reason, CloseCode::DuplicateProcess) {
        node.report_duplicate_process(link.voter.node).await;
    }
    if is_closed_with(&reason, CloseCode::SteppedDown) {
        return LinkEvent::SteppedDown;
    }
    LinkEvent::Lost
}

fn is_closed_with(reason: &ConnectionError, code: CloseCode) -> bool {
    matches!(reason, ConnectionError::ApplicationClosed(close) if close.error_code == code.into())
}

/// Writes one lane. The control lane's stream is already open from the hello.
async fn write(link: Arc<Link>, lane: Lane, stream: Option<SendStream>) {
    let stream = match stream {
        Some(stream) => Ok(stream),
        None => open(&link.connection, lane).await,
    };
    let error = match stream {
        Ok(stream) => link.queue(lane).write_to(stream).await,
        Err(error) => error,
    };
    link.fail(&error);
}

async fn write_presence(link: Arc<Link>) {
    let error = match open_with_priority(&link.connection, PRESENCE_PRIORITY).await {
        Ok(stream) => link.presence.write_to(stream).await,
        Err(error) => error,
    };
    link.fail(&error);
}

/// Reads a stream and delivers its packets. Without a `reader`, accepts the peer's next stream.
async fn read(node: Arc<Node>, peer: Arc<Peer>, link: Arc<Link>, reader: Option<Reader>) {
    let from = link.voter;
    let reading = async {
        let mut reader = match reader {
            Some(reader) => reader,
            None => Reader::new(link.connection.accept_uni().await?),
        };
        loop {
            let event = match reader.next().await? {
                Packet::Core(message) => Event::Message { from, message },
                Packet::Report(bytes) => Event::Report { from, bytes },
                Packet::Presence(bytes) => Event::Presence { from, bytes },
                Packet::GenesisRequest => Event::GenesisRequest { from },
                Packet::Genesis(bytes) => Event::Genesis { from, bytes },
                Packet::TransferRequest(request) => Event::TransferRequest { from, request },
                Packet::TransferResponse(response) => {
                    link.bulk_received.get_or_init(|| Arc::clone(&reader.received));
                    Event::TransferResponse { from, response }
                }
                Packet::Hello(_) => return Err(LinkError::Unexpected("a second hello")),
            };
            peer.deliver(&node, &link, event).await?;
        }
    };
    let done: Result<!, LinkError> = reading.await;
    let Err(error) = done;
    link.fail(&error);
}

async fn open(connection: &Connection, lane: Lane) -> Result<SendStream, LinkError> {
    let priority = match lane {
        Lane::Control => 2,
        Lane::Log => 1,
        Lane::Bulk => 0,
    };
    open_with_priority(connection, priority).await
}

async fn open_with_priority(
    connection: &Connection,
    priority: i32,
) -> Result<SendStream, LinkError> {
    let stream = connection.open_uni().await?;
    // Fails only for a stream that has ended, and this one has just been opened.
    stream.set_priority(priority).map_err(quinn::WriteError::from)?;
    Ok(stream)
}

fn close(connection: &Connection, code: CloseCode, reason: &str) {
    let bytes = reason.as_bytes();
    connection.close(VarInt::from(code), bytes.get(..REASON_BYTES_MAX).unwrap_or(bytes));
}
