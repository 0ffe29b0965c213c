//! etcd with three members and default settings.

use std::net::SocketAddr;

use anyhow::{Context as _, Result};
use harness::{
    cluster::free_ports,
    relay::{Conditions, Port, Relay},
};
use tempfile::TempDir;

use super::server::{Server, post, program, retry};

const NODES: usize = 3;

/// A running cluster.
pub(crate) struct Etcd {
    /// The nodes' client addresses, with the leader first.
    pub(crate) nodes: Vec<SocketAddr>,
    /// In the same order.
    pub(crate) servers: Vec<Server>,
    _relay: Option<Relay>,
    _dir: TempDir,
}

impl Etcd {
    /// Starts the members, behind a relay if there are conditions.
    pub(crate) fn start(conditions: Option<Conditions>) -> Result<Self> {
        let program = program("etcd-server", "etcd")?;
        let dir = tempfile::tempdir()?;
        let ports: Vec<u16> = free_ports(3 * NODES).iter().map(|port| port + 1).collect();
        let (clients, peers) = ports.split_at(NODES);
        let (peers, hidden) = peers.split_at(NODES);
        let local = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        let ports = [0, 1, 2].map(|at| Port {
            node: at as u64,
            public: local(peers[at]),
            hidden: local(hidden[at]),
        });
        let relay = conditions.map(|conditions| Relay::tcp(&ports, conditions));
        let listens = if relay.is_some() { hidden } else { peers };
        let member = |(number, port): (usize, &u16)| format!("n{number}=http://127.0.0.1:{port}");
        let all = peers.iter().enumerate().map(member).collect::<Vec<_>>().join(",");
        let start = |number: usize| {
            let client = format!("http://127.0.0.1:{}", clients[number]);
            let peer = format!("http://127.0.0.1:{}", peers[number]);
            let data = dir.path().join(format!("n{number}")).to_string_lossy().into_owned();
            let arguments = [
                ("--name", format!("n{number}")),
                ("--data-dir", data),
                ("--listen-client-urls", client.clone()),
                ("--advertise-client-urls", client),
                ("--listen-peer-urls", format!("http://{}", local(listens[number]))),
                ("--initial-advertise-peer-urls", peer),
                ("--initial-cluster", all.clone()),
                ("--log-level", "error".to_owned()),
            ];
            let arguments = arguments.map(|(name, value)| format!("{name}={value}"));
            Server::start(&program, &arguments, &dir.path().join(format!("n{number}.log")))
        };
        let servers = (0..NODES).map(start).collect::<Result<Vec<_>>>()?;
        let nodes = clients.iter().copied().map(local).collect();
        let mut etcd = Self { nodes, servers, _relay: relay, _dir: dir };
        etcd.find_leader()?;
        Ok(etcd)
    }

    /// Waits for a leader, and moves it to the front.
    pub(crate) fn find_leader(&mut self) -> Result<()> {
        let leads = |node: &SocketAddr| -> Result<bool> {
            let status = post(*node, "/v3/maintenance/status", "{}")?;
            let value = |key: &str| {
                let (_, rest) = status.split_once(&format!("\"{key}\":\""))?;
                rest.split_once('"').map(|(value, _)| value.to_owned())
            };
            Ok(value("leader").context("there is no leader")?
                == value("member_id").unwrap_or_default())
        };
        let leader = retry("etcd elects no leader", || {
            let led = self.nodes.iter().map(leads).collect::<Result<Vec<_>>>()?;
            led.iter().position(|leads| *leads).context("there is no leader")
        })?;
        self.nodes.swap(0, leader);
        self.servers.swap(0, leader);
        Ok(())
    }
}
