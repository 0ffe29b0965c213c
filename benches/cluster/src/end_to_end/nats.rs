//! NATS `JetStream` with three servers and one file-backed stream of three replicas. Each client publishes to its
//! own subject.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use harness::cluster::free_ports;
use tempfile::TempDir;

use super::{Load, NODES, Row, comparison::System, holdfast::text};
use crate::kit::{
    load_client::{Sender, Wire},
    server::{Server, program, retry},
};

/// The response timeout.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The first version that can sync every write.
const SYNC_ALWAYS_SINCE: [u32; 3] = [2, 10, 0];
const STREAM: &str = r#"{"name":"chat","subjects":["chat.*"],"storage":"file","retention":"limits","num_replicas":3}"#;

/// A running cluster.
pub(super) struct Nats {
    /// The nodes' client addresses, with the leader first.
    nodes: Vec<SocketAddr>,
    servers: Vec<Server>,
    is_synced: bool,
    _dir: TempDir,
}

impl Nats {
    /// Starts the servers. If `is_synced` is set, they sync every write.
    pub(super) fn start(is_synced: bool) -> Result<Self> {
        let program = program("nats-server", "nats-server")?;
        let version = String::from_utf8(Command::new(&program).arg("-v").output()?.stdout)?;
        let numbers =
            version.split(|it: char| !it.is_ascii_digit()).filter_map(|it| it.parse::<u32>().ok());
        let has_option = numbers.take(3).ge(SYNC_ALWAYS_SINCE);
        ensure!(!is_synced || has_option, "{} has no `sync_interval: always`", version.trim());
        let option = if is_synced { ", sync_interval: always" } else { "" };
        let dir = tempfile::tempdir()?;
        let ports: Vec<u16> = free_ports(2 * NODES).iter().map(|port| port + 1).collect();
        let (clients, peers) = ports.split_at(NODES);
        let routes: Vec<String> =
            peers.iter().map(|port| format!("\"nats://127.0.0.1:{port}\"")).collect();
        let start = |number: usize| -> Result<Server> {
            let data = dir.path().join(format!("n{number}"));
            let text = format!(
                "server_name: n{number}\nlisten: \"127.0.0.1:{}\"\njetstream {{ store_dir: {data:?}{option} }}\n\
                 cluster {{ name: c, listen: \"127.0.0.1:{}\", routes: [{}] }}\n",
                clients[number],
                peers[number],
                routes.join(", ")
            );
            let file = dir.path().join(format!("n{number}.conf"));
            fs::write(&file, text)?;
            let arguments = ["-c".to_owned(), file.to_string_lossy().into_owned()];
            Server::start(&program, &arguments, &dir.path().join(format!("n{number}.log")))
        };
        let servers = (0..NODES).map(start).collect::<Result<Vec<_>>>()?;
        let mut nodes: Vec<SocketAddr> =
            clients.iter().map(|port| SocketAddr::from(([127, 0, 0, 1], *port))).collect();
        retry("NATS does not create the stream", || {
            request(nodes[0], "$JS.API.STREAM.CREATE.chat", STREAM)
        })?;
        let leader = retry("the stream has no leader", || {
            let info = request(nodes[0], "$JS.API.STREAM.INFO.chat", "")?;
            let (_, name) = info.split_once("\"leader\":\"n").context("no leader yet")?;
            Ok(name.split('"').next().context("a name ends")?.parse::<usize>()?)
        })?;
        nodes.swap(0, leader);
        Ok(Self { nodes, servers, is_synced, _dir: dir })
    }
}

impl System for Nats {
    fn name(&self) -> &'static str {
        if self.is_synced { "synced NATS" } else { "NATS" }
    }

    fn row(&self, load: Load, span: Duration) -> Result<Row> {
        let text = text();
        let open = |client: usize| -> Result<Sender<Publishes>> {
            let (stream, inbox) = connected(self.nodes[client % self.nodes.len()])?;
            Sender::new(stream, Publishes(publish(&format!("chat.{client}"), &inbox, &text)))
        };
        let senders = (0..load.clients).map(open).collect::<Result<Vec<_>>>()?;
        let pids: Vec<u32> = self.servers.iter().map(Server::pid).collect();
        Row::measured(senders, load.in_flight, &pids, span)
    }
}

/// Opens a connection and returns it with its reply subject.
fn connected(node: SocketAddr) -> Result<(TcpStream, String)> {
    let mut stream = TcpStream::connect(node)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    // Include the server's port, because connections to different servers may have the same local port.
    let inbox = format!("_INBOX.{}-{}", node.port(), stream.local_addr()?.port());
    let hello = format!("CONNECT {{\"verbose\":false}}\r\nSUB {inbox} 1\r\nPING\r\n");
    stream.write_all(hello.as_bytes())?;
    let mut received = String::new();
    while !received.ends_with("PONG\r\n") {
        let mut buffer = [0; 1_024];
        let count = stream.read(&mut buffer)?;
        ensure!(count > 0, "the server hung up: {received}");
        received.push_str(&String::from_utf8_lossy(&buffer[..count]));
    }
    Ok((stream, inbox))
}

fn publish(subject: &str, inbox: &str, text: &str) -> Vec<u8> {
    format!("PUB {subject} {inbox} {}\r\n{text}\r\n", text.len()).into_bytes()
}

/// Sends a `JetStream` API request and returns the response.
fn request(node: SocketAddr, subject: &str, payload: &str) -> Result<String> {
    let (mut stream, inbox) = connected(node)?;
    stream.write_all(&publish(subject, &inbox, payload))?;
    let mut received = Vec::new();
    loop {
        let mut buffer = [0; 4_096];
        let count = stream.read(&mut buffer)?;
        ensure!(count > 0, "the server hung up");
        received.extend_from_slice(&buffer[..count]);
        if let (Some(response), _) = parse_response(&received)? {
            return Ok(String::from_utf8(response.to_vec())?);
        }
    }
}

/// The message that one client publishes repeatedly.
struct Publishes(Vec<u8>);

impl Wire for Publishes {
    fn next(&mut self) -> Result<&[u8]> {
        Ok(&self.0)
    }

    fn receive(&mut self, bytes: &[u8]) -> Result<(usize, usize)> {
        let (mut acknowledged, mut at) = (0, 0);
        loop {
            let (response, consumed) = parse_response(&bytes[at..])?;
            at += consumed;
            if response.is_none() {
                return Ok((acknowledged, at));
            }
            acknowledged += 1;
        }
    }
}

/// Returns the first complete response and the bytes consumed. All other protocol messages are single lines.
fn parse_response(bytes: &[u8]) -> Result<(Option<&[u8]>, usize)> {
    let mut at = 0;
    while let Some(length) = bytes[at..].windows(2).position(|end| end == b"\r\n") {
        let line = &bytes[at..at + length];
        let begin = at + length + 2;
        ensure!(!line.starts_with(b"-ERR"), "{}", String::from_utf8_lossy(line));
        if !line.starts_with(b"MSG ") {
            at = begin;
            continue;
        }
        let size = line.rsplit(|byte| *byte == b' ').next().unwrap_or_default();
        let size: usize = std::str::from_utf8(size)?.parse()?;
        let Some(payload) = bytes.get(begin..begin + size) else { break };
        if bytes.len() < begin + size + 2 {
            break;
        }
        let is_refused = payload.windows(8).any(|part| part == br#""error":"#);
        ensure!(!is_refused, "NATS refuses it: {}", String::from_utf8_lossy(payload));
        return Ok((Some(payload), begin + size + 2));
    }
    Ok((None, at))
}
