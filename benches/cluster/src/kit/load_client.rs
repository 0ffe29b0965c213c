//! Minimal-overhead load clients: one thread for all, one connection each, and pre-encoded messages in which only a
//! counter changes.
//!
//! Invariants: a client sends another message only when one is acknowledged, and a rejected message or closed
//! connection ends the run.

use std::{
    collections::VecDeque,
    io::{ErrorKind, Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context as _, Result, bail, ensure};
use benches::millis;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};

/// Bytes read at once.
const READ_BYTES: usize = 64 << 10;
/// The response timeout.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The placeholder for the request id in a frame.
const NO_ID: &str = "00000000-0000-7000-8000-000000000000";
/// The digits of the id that hold the counter.
const COUNT_DIGITS: usize = 12;

/// A client's wire protocol, which is the only difference between the compared systems.
pub(crate) trait Wire {
    /// The bytes of the next send.
    fn next(&mut self) -> Result<&[u8]>;

    /// Parses received bytes. Returns the number of acknowledged messages, and the bytes consumed.
    ///
    /// # Errors
    /// A message was rejected.
    fn receive(&mut self, bytes: &[u8]) -> Result<(usize, usize)>;
}

/// One client.
#[derive(Debug)]
pub(crate) struct Sender<W> {
    stream: TcpStream,
    wire: W,
    /// An incomplete response.
    rest: Vec<u8>,
    /// The times at which the messages in flight were sent.
    sent: VecDeque<Instant>,
    outgoing: Vec<u8>,
}

/// The wire protocol of a Holdfast WebSocket.
#[derive(Debug)]
pub(crate) struct Socket {
    /// The encoded frame of the next message.
    frame: Vec<u8>,
    id_at: usize,
    count: u64,
}

/// The results of a run.
#[derive(Debug)]
pub(crate) struct Sends {
    /// The latency from each send to its acknowledgement, in milliseconds.
    pub(crate) samples: Vec<f64>,
    /// The run's duration.
    pub(crate) span: Duration,
}

impl<W: Wire> Sender<W> {
    /// Creates a client on a connection that has completed its handshake.
    ///
    /// # Errors
    /// The socket cannot be configured.
    pub(crate) fn new(stream: TcpStream, wire: W) -> Result<Self> {
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        Ok(Self { stream, wire, rest: Vec::new(), sent: VecDeque::new(), outgoing: Vec::new() })
    }

    /// Sends this many messages with one write.
    fn send(&mut self, count: usize) -> Result<()> {
        self.outgoing.clear();
        for _ in 0..count {
            self.outgoing.extend_from_slice(self.wire.next()?);
        }
        self.sent.resize(self.sent.len() + count, Instant::now());
        self.stream.write_all(&self.outgoing).context("the messages in flight must fit the socket")
    }

    /// Reads from the socket. Returns the number of acknowledged messages.
    fn receive(&mut self, buffer: &mut [u8]) -> Result<usize> {
        let count = match self.stream.read(buffer) {
            Ok(0) => bail!("the node hung up"),
            Ok(count) => count,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(0),
            Err(error) => return Err(error.into()),
        };
        if self.rest.is_empty() {
            let (acknowledged, consumed) = self.wire.receive(&buffer[..count])?;
            self.rest.extend_from_slice(&buffer[consumed..count]);
            return Ok(acknowledged);
        }
        self.rest.extend_from_slice(&buffer[..count]);
        let (acknowledged, consumed) = self.wire.receive(&self.rest)?;
        self.rest.drain(..consumed);
        Ok(acknowledged)
    }
}

impl Sender<Socket> {
    /// Opens a plaintext WebSocket with this token.
    ///
    /// # Errors
    /// The node rejects the connection.
    pub(crate) fn open(node: SocketAddr, token: &str, to: &str, text: &str) -> Result<Self> {
        let mut stream = TcpStream::connect(node)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let head = format!(
            "GET /v1/events HTTP/1.1\r\nHost: {node}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\
             Authorization: Bearer {token}\r\n\r\n"
        );
        stream.write_all(head.as_bytes())?;
        read_handshake(&mut stream)?;
        Self::new(stream, Socket::new(to, text)?)
    }
}

/// Reads the upgrade response and the first frame.
fn read_handshake(stream: &mut TcpStream) -> Result<()> {
    let mut received = Vec::new();
    let mut buffer = [0; 1024];
    loop {
        let count = stream.read(&mut buffer)?;
        ensure!(count > 0, "the node hung up: {}", String::from_utf8_lossy(&received));
        received.extend_from_slice(&buffer[..count]);
        let text = String::from_utf8_lossy(&received);
        if text.contains(r#"{"type":"ready""#) && text.ends_with('}') {
            ensure!(text.starts_with("HTTP/1.1 101"), "no WebSocket: {text}");
            return Ok(());
        }
    }
}

impl Socket {
    /// All request ids of this socket start with the current time.
    fn new(to: &str, text: &str) -> Result<Self> {
        let time = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis();
        let time = format!("{time:012x}");
        let (high, low) = time.split_at(8);
        let id = NO_ID.replacen("00000000-0000", &format!("{high}-{low}"), 1);
        let payload =
            format!(r#"{{"type":"send","request_id":"{id}","to":"{to}","text":"{text}"}}"#);
        let id = payload.find(&id).context("the frame contains the id")?;
        let frame = masked(payload.as_bytes())?;
        let id_at = frame.len() - payload.len() + id;
        Ok(Self { frame, id_at, count: 0 })
    }
}

impl Wire for Socket {
    fn next(&mut self) -> Result<&[u8]> {
        self.count += 1;
        let end = self.id_at + NO_ID.len();
        let mut left = self.count;
        for digit in self.frame[end - COUNT_DIGITS..end].iter_mut().rev() {
            *digit = b"0123456789abcdef"[usize::try_from(left & 15)?];
            left >>= 4;
        }
        Ok(&self.frame)
    }

    fn receive(&mut self, bytes: &[u8]) -> Result<(usize, usize)> {
        read_frames(bytes)
    }
}

/// Runs all senders for `span`, each with this many messages in flight.
///
/// # Errors
/// A message was rejected, or a socket closed.
pub(crate) fn send_for<W: Wire>(
    senders: &mut [Sender<W>],
    in_flight: usize,
    span: Duration,
) -> Result<Sends> {
    send_while(senders, in_flight, |elapsed| elapsed < span)
}

/// Like [`send_for`], for as long as `should_continue` returns true. It receives the elapsed time.
///
/// # Errors
/// A message was rejected, or a socket closed.
pub(crate) fn send_while<W: Wire>(
    senders: &mut [Sender<W>],
    in_flight: usize,
    mut should_continue: impl FnMut(Duration) -> bool,
) -> Result<Sends> {
    let ready = epoll::create(CreateFlags::CLOEXEC)?;
    let start = Instant::now();
    for (index, sender) in senders.iter_mut().enumerate() {
        let data = EventData::new_u64(index as u64);
        epoll::add(&ready, &sender.stream, data, EventFlags::IN)?;
        sender.send(in_flight)?;
    }
    let mut events = Vec::with_capacity(1_024);
    let mut buffer = vec![0; READ_BYTES];
    let (mut samples, mut waiting) = (Vec::new(), senders.len() * in_flight);
    let timeout = TIMEOUT.try_into()?;
    while waiting > 0 {
        events.clear();
        epoll::wait(&ready, rustix::buffer::spare_capacity(&mut events), Some(&timeout))?;
        ensure!(!events.is_empty(), "nothing came within {TIMEOUT:?}");
        for event in &events {
            let sender = &mut senders[usize::try_from(event.data.u64())?];
            let (count, now) = (sender.receive(&mut buffer)?, Instant::now());
            ensure!(count <= sender.sent.len(), "more acknowledgements than messages");
            samples.extend(sender.sent.drain(..count).map(|sent| millis(now - sent)));
            if should_continue(now - start) {
                sender.send(count)?;
            } else {
                waiting -= count;
            }
        }
    }
    let span = start.elapsed();
    for sender in senders {
        epoll::delete(&ready, &sender.stream)?;
    }
    Ok(Sends { samples, span })
}

/// Encodes a client text frame. The all-zero mask allows editing it in place.
fn masked(payload: &[u8]) -> Result<Vec<u8>> {
    let mut frame = vec![0x81];
    match payload.len() {
        length @ ..=125 => frame.push(0x80 | u8::try_from(length)?),
        length => {
            frame.push(0x80 | 126);
            frame.extend(u16::try_from(length)?.to_be_bytes());
        }
    }
    frame.extend([0; 4]);
    frame.extend_from_slice(payload);
    Ok(frame)
}

/// Parses complete frames. Returns the number of acknowledged messages, and the bytes consumed.
fn read_frames(bytes: &[u8]) -> Result<(usize, usize)> {
    let (mut acknowledged, mut at) = (0, 0);
    while let Some([_, length]) = bytes[at..].first_chunk() {
        let (head, length) = match length {
            127 => bail!("no frame is as long as that"),
            126 => match bytes[at..].first_chunk() {
                Some([_, _, high, low]) => (4, usize::from(u16::from_be_bytes([*high, *low]))),
                None => break,
            },
            short => (2, usize::from(*short)),
        };
        let Some(payload) = bytes.get(at + head..at + head + length) else { break };
        acknowledged += usize::from(payload.starts_with(br#"{"type":"sent""#));
        let is_refused = [&br#"{"type":"failed""#[..], br#"{"type":"error""#]
            .iter()
            .any(|start| payload.starts_with(start));
        ensure!(!is_refused, "{}", String::from_utf8_lossy(payload));
        at += head + length;
    }
    Ok((acknowledged, at))
}
