//! Length-prefixed raft-rs messages over plain TCP, with one connection per direction.

use std::{
    io::{BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::mpsc::SyncSender,
    thread,
};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use protobuf::Message as _;
use raft::eraftpb::Message;

use super::{Input, spawn};

pub(super) struct Network {
    peers: Vec<Peer>,
}

struct Peer {
    id: u64,
    address: SocketAddr,
    stream: Option<TcpStream>,
    /// The messages of one call, which share a write.
    buffer: Vec<u8>,
}

impl Network {
    /// Listens on this node's address. The address of node 1 comes first.
    pub(super) fn start(
        me: u64,
        addresses: &[SocketAddr],
        inputs: &SyncSender<Input>,
    ) -> Result<Self> {
        let (listener, inputs) =
            (TcpListener::bind(addresses[usize::try_from(me)? - 1])?, inputs.clone());
        spawn(move || {
            loop {
                let (stream, inputs) = (listener.accept()?.0, inputs.clone());
                // A connection ends when the benchmark ends its peer.
                thread::spawn(move || receive(stream, &inputs));
            }
        });
        let peers = (1..).zip(addresses).filter(|(id, _)| *id != me);
        let peers =
            peers.map(|(id, &address)| Peer { id, address, stream: None, buffer: Vec::new() });
        Ok(Self { peers: peers.collect() })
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
                peer.stream = Some(stream);
            }
            peer.stream.take_if(|stream| stream.write_all(&peer.buffer).is_err());
        }
        Ok(())
    }
}

fn receive(stream: TcpStream, inputs: &SyncSender<Input>) -> Result<()> {
    let mut stream = BufReader::with_capacity(64 << 10, stream);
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
