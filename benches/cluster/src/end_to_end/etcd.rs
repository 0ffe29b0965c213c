//! etcd with three members. Each client puts its own key.
//!
//! A put is one gRPC call whose frames differ only in the stream id, so no library is needed.

use std::{
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use anyhow::{Result, ensure};

use super::{Load, Row, comparison::System, holdfast::text};
use crate::kit::{
    etcd::Etcd,
    load_client::{Sender, Wire},
    server::Server,
};

/// The HTTP/2 client connection preface.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The flow control window, larger than a run ever needs.
const WINDOW_BYTES: u32 = 1 << 30;

/// Frame types and flags.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const GO_AWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;
const ACK: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const FRAME_HEAD_BYTES: usize = 9;

impl System for Etcd {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn row(&self, load: Load, span: Duration) -> Result<Row> {
        let text = text();
        let open = |client: usize| open(self.nodes[client % self.nodes.len()], client, &text);
        let senders = (0..load.clients).map(open).collect::<Result<Vec<_>>>()?;
        let pids: Vec<u32> = self.servers.iter().map(Server::pid).collect();
        Row::measured(senders, load.in_flight, &pids, span)
    }
}

fn open(node: SocketAddr, client: usize, text: &str) -> Result<Sender<Puts>> {
    let mut stream = TcpStream::connect(node)?;
    let hello =
        [PREFACE, &frame(SETTINGS, 0, &[]), &frame(WINDOW_UPDATE, 0, &WINDOW_BYTES.to_be_bytes())];
    stream.write_all(&hello.concat())?;
    // The server's settings are irrelevant here, but must be acknowledged.
    let mut settings = [0; FRAME_HEAD_BYTES];
    stream.read_exact(&mut settings)?;
    ensure!(settings[3] == SETTINGS, "the server does not speak HTTP/2");
    let length = usize::from(u16::from_be_bytes([settings[1], settings[2]]));
    stream.read_exact(&mut vec![0; length])?;
    stream.write_all(&frame(SETTINGS, ACK, &[]))?;
    Sender::new(stream, Puts::new(node, client, text)?)
}

/// The puts of one client.
struct Puts {
    /// The frames of the next put.
    call: Vec<u8>,
    /// The offsets of the stream id in those frames.
    streams: [usize; 2],
    stream: u32,
    /// The DATA frames of responses that have not ended yet. An error response has none.
    data_frames: usize,
}

impl Puts {
    fn new(node: SocketAddr, client: usize, text: &str) -> Result<Self> {
        // HPACK: `:method: POST` and `:scheme: http` are fully indexed. The other headers have at most an indexed
        // name.
        let mut head = vec![0x83, 0x86];
        let node = node.to_string();
        for (name, value) in [
            (&b"\x04"[..], "/etcdserverpb.KV/Put"),
            (b"\x01", &node),
            (b"\x0f\x10", "application/grpc"),
            (b"\x00\x02te", "trailers"),
        ] {
            head.extend_from_slice(name);
            head.push(u8::try_from(value.len())?);
            head.extend_from_slice(value.as_bytes());
        }
        let key = format!("client-{client}");
        let mut put = vec![0x0a, u8::try_from(key.len())?];
        put.extend_from_slice(key.as_bytes());
        let length = u16::try_from(text.len())?;
        ensure!((128..1 << 14).contains(&length), "a length of two bytes");
        put.extend([0x12, u8::try_from(length & 0x7f)? | 0x80, u8::try_from(length >> 7)?]);
        put.extend_from_slice(text.as_bytes());
        let mut message = vec![0];
        message.extend(u32::try_from(put.len())?.to_be_bytes());
        message.extend(put);
        let mut call = frame(HEADERS, END_HEADERS, &head);
        let data = call.len();
        call.extend(frame(DATA, END_STREAM, &message));
        let streams = [0, data].map(|at| at + FRAME_HEAD_BYTES - size_of::<u32>());
        Ok(Self { call, streams, stream: 1, data_frames: 0 })
    }
}

impl Wire for Puts {
    fn next(&mut self) -> Result<&[u8]> {
        for at in self.streams {
            self.call[at..at + size_of::<u32>()].copy_from_slice(&self.stream.to_be_bytes());
        }
        self.stream += 2;
        Ok(&self.call)
    }

    fn receive(&mut self, bytes: &[u8]) -> Result<(usize, usize)> {
        let (mut acknowledged, mut at) = (0, 0);
        while let Some([_, high, low, kind, flags, ..]) =
            bytes[at..].first_chunk::<FRAME_HEAD_BYTES>()
        {
            let end = at + FRAME_HEAD_BYTES + usize::from(u16::from_be_bytes([*high, *low]));
            if end > bytes.len() {
                break;
            }
            ensure!(![RESET, GO_AWAY].contains(kind), "etcd ends the connection");
            self.data_frames += usize::from(*kind == DATA);
            if *kind == HEADERS && flags & END_STREAM != 0 {
                ensure!(self.data_frames > 0, "etcd refuses a put");
                (acknowledged, self.data_frames) = (acknowledged + 1, self.data_frames - 1);
            }
            at = end;
        }
        Ok((acknowledged, at))
    }
}

/// Encodes an HTTP/2 frame with stream id 0.
fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX).to_be_bytes();
    let mut frame = vec![length[1], length[2], length[3], kind, flags, 0, 0, 0, 0];
    frame.extend_from_slice(payload);
    frame
}
