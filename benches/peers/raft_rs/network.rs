//! Length-prefixed raft-rs messages over TCP, with one connection per direction.

use std::{
    io::{self, BufReader, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::mpsc::SyncSender,
    thread,
};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use protobuf::Message as _;
use raft::eraftpb::Message;

use super::{Input, spawn, tls::Configs};

const READ_BYTES: usize = 64 << 10;

pub(super) struct Network {
    peers: Vec<Peer>,
    tls: Option<Configs>,
}

struct Peer {
    id: u64,
    address: SocketAddr,
    stream: Option<Box<dyn Write + Send>>,
    /// The messages of one call, which share a write.
    buffer: Vec<u8>,
}

impl Network {
    /// Listens on this node's address. The address of node 1 comes first.
    pub(super) fn start(
        me: u64,
        addresses: &[SocketAddr],
        inputs: &SyncSender<Input>,
        tls: Option<Configs>,
    ) -> Result<Self> {
        let (listener, inputs) =
            (TcpListener::bind(addresses[usize::try_from(me)? - 1])?, inputs.clone());
        let server = tls.clone();
        spawn(move || {
            loop {
                let (stream, inputs) = (listener.accept()?.0, inputs.clone());
                let stream = Buffered(BufReader::with_capacity(READ_BYTES, stream));
                // A connection ends when the benchmark ends its peer.
                match server.as_ref() {
                    Some(tls) => {
                        let stream = tls.accept(stream)?;
                        thread::spawn(move || receive(stream, &inputs))
                    }
                    None => thread::spawn(move || receive(stream, &inputs)),
                };
            }
        });
        let peers = (1..).zip(addresses).filter(|(id, _)| *id != me);
        let peers =
            peers.map(|(id, &address)| Peer { id, address, stream: None, buffer: Vec::new() });
        Ok(Self { peers: peers.collect(), tls })
    }

    /// Messages for a peer that does not listen are lost, which Raft tolerates.
    pub(super) fn send(&mut self, messages: Vec<Message>) -> Result<()> {
        for peer in &mut self.peers {
            peer.buffer.clear();
            for message in messages.iter().filter(|message| message.to == peer.id) {
                peer.buffer.extend(message.compute_size().to_le_bytes());
                message.write_to_vec(&mut peer.buffer)?;
            }
            if peer.stream.is_none()
                && let Ok(stream) = TcpStream::connect(peer.address)
            {
                stream.set_nodelay(true)?;
                peer.stream = Some(match &self.tls {
                    Some(tls) => Box::new(tls.connect(stream)?),
                    None => Box::new(stream),
                });
            }
            peer.stream.take_if(|stream| stream.write_all(&peer.buffer).and_then(|()| stream.flush()).is_err());
        }
        Ok(())
    }
}

/// A socket whose reads are buffered, because rustls reads only 4 KiB at a time.
struct Buffered(BufReader<TcpStream>);

impl Read for Buffered {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Write for Buffered {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.get_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn receive(mut stream: impl Read, inputs: &SyncSender<Input>) -> Result<()> {
    loop {
        let mut length = [0; 4];
        stream.read_exact(&mut length)?;
        let mut frame = vec![0; usize::try_from(u32::from_le_bytes(length))?];
        stream.read_exact(&mut frame)?;
        // The entries share the frame's memory.
        let message = Message::parse_from_carllerche_bytes(&Bytes::from(frame))?;
        inputs.send(Input::Message(message)).ok().context("no Raft thread")?;
    }
}
