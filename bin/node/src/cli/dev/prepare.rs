//! Checks before startup that the directory holds a complete cluster and that its ports are free.

use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket},
    ops::Range,
    path::{Path, PathBuf},
};

use election::NodeId;
use engine::{
    config::{Config, HostPort, TlsClient},
    program_name::PROGRAM,
    seal::SealKey,
};

use crate::{
    NodeError,
    cli::{
        args::DevArgs,
        init,
        init::{Layout, Plan, PlannedNode},
    },
};

const NODES_DEFAULT: u8 = 5;
const BASE_PORT_DEFAULT: u16 = 7400;
const PORTS_PER_NODE: u16 = 10;
/// Ports that Linux does not give to outgoing connections, so a killed node finds its own free again.
const SPARE_PORTS: Range<u16> = 61_000..65_000;

/// A cluster on this machine.
#[derive(Debug)]
pub(super) struct Cluster {
    /// Its directory, absolute.
    pub(super) dir: PathBuf,
    /// Its nodes, ascending.
    pub(super) nodes: Vec<Config>,
    /// The owner's sign-up token; it works once.
    pub(super) owner_token: String,
}

/// Creates the cluster if needed, and validates it.
pub(super) fn prepare(args: &DevArgs) -> Result<Cluster, NodeError> {
    let layout = Layout::new(&absolute(&args.dir)?);
    if args.fresh {
        clear(&layout)?;
    }
    if is_empty(layout.dir())? {
        let plan = plan(args);
        init::create(&layout, &plan)?;
    }
    let cluster = load(&layout)?;
    check_options(args, &cluster)?;
    check_ports(&cluster.nodes)?;
    Ok(cluster)
}

impl Cluster {
    /// A node's directory.
    pub(super) fn node_dir(&self, node: NodeId) -> PathBuf {
        Layout::new(&self.dir).node(node)
    }

    /// A node's log file.
    pub(super) fn log(&self, node: NodeId) -> PathBuf {
        self.node_dir(node).join("node.log")
    }

    /// The file that holds a running node's process id.
    pub(super) fn pid_file(&self, node: NodeId) -> PathBuf {
        self.node_dir(node).join("pid")
    }
}

/// Returns a base port whose ports for this many nodes are free.
pub(super) fn free_base_port(nodes: u8) -> Result<u16, NodeError> {
    let is_free = |base: &u16| {
        (1..=nodes).map(|node| base + PORTS_PER_NODE * u16::from(node)).all(|port| {
            UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
                && TcpListener::bind((Ipv4Addr::LOCALHOST, port + 1)).is_ok()
        })
    };
    let bases = SPARE_PORTS.step_by(100);
    // Processes that search at the same time begin at different places.
    let (count, first) = (bases.len(), std::process::id() as usize % bases.len());
    let found = bases.cycle().skip(first).take(count).find(is_free);
    found.ok_or_else(|| NodeError::Usage("no free ports were found: pass --base-port".to_owned()))
}

fn plan(args: &DevArgs) -> Plan {
    let base = args.base_port.unwrap_or(BASE_PORT_DEFAULT);
    let loopback = IpAddr::V4(Ipv4Addr::LOCALHOST);
    let node = |number: u8| PlannedNode {
        public: None,
        container: None,
        id: NodeId(u64::from(number)),
        peer: HostPort {
            host: loopback.to_string(),
            port: base + PORTS_PER_NODE * u16::from(number),
        },
        listen: loopback,
        dev: true,
    };
    let nodes = (1..=args.nodes.unwrap_or(NODES_DEFAULT)).map(node).collect();
    Plan {
        name: "dev".to_owned(),
        nodes,
        // Only this machine can reach the nodes.
        registration: chat::Registration::Open,
        seal_key: SealKey::generate(),
    }
}

fn load(layout: &Layout) -> Result<Cluster, NodeError> {
    let dir = layout.dir();
    let Ok(owner_token) = bounded_read::text_file(layout.owner_token()) else {
        return Err(NodeError::Usage(format!(
            "{} holds an incomplete cluster (owner-token is missing): recreate it with `{PROGRAM} dev --fresh`",
            dir.display()
        )));
    };
    let mut nodes = Vec::new();
    for node_dir in layout.node_dirs()? {
        let config = Config::load(&node_dir.join("node.toml"))?;
        check_is_dev_node(&config)?;
        nodes.push(config);
    }
    Ok(Cluster { dir: dir.to_path_buf(), nodes, owner_token: owner_token.trim_end().to_owned() })
}

/// Rejects a node that `node dev` did not create, so that it is never run or deleted.
fn check_is_dev_node(config: &Config) -> Result<(), NodeError> {
    if config.tls.client == TlsClient::Off && config.listen.peer.ip().is_loopback() {
        return Ok(());
    }
    Err(NodeError::Usage(format!(
        "{} was not made by `{PROGRAM} dev`: choose another --dir",
        config.file.display()
    )))
}

fn check_options(args: &DevArgs, cluster: &Cluster) -> Result<(), NodeError> {
    let dir = cluster.dir.display();
    let hint = "omit the option to resume it, or pass --fresh to delete and recreate it";
    let count = cluster.nodes.len();
    if args.nodes.is_some_and(|requested| usize::from(requested) != count) {
        let problem = format!("{dir} holds a cluster of {count} nodes; {hint}");
        return Err(NodeError::Usage(problem));
    }
    for config in &cluster.nodes {
        let offset = u64::from(PORTS_PER_NODE) * config.node.id.0;
        let requested_port = args.base_port.map(|base| u64::from(base) + offset);
        let port = u64::from(config.listen.peer.port());
        if requested_port.is_some_and(|requested_port| requested_port != port) {
            let base = port.saturating_sub(offset);
            let problem = format!("{dir} holds a cluster with base port {base}; {hint}");
            return Err(NodeError::Usage(problem));
        }
    }
    Ok(())
}

fn check_ports(nodes: &[Config]) -> Result<(), NodeError> {
    for config in nodes {
        let (peer, client) = (config.listen.peer, config.listen.client);
        let listen_error =
            |what, address| move |source| NodeError::Listen { what, address, source };
        drop(UdpSocket::bind(peer).map_err(listen_error("peers", peer))?);
        drop(TcpListener::bind(client).map_err(listen_error("clients", client))?);
    }
    Ok(())
}

/// Deletes an existing dev cluster. Fails if the directory contains anything else.
fn clear(layout: &Layout) -> Result<(), NodeError> {
    let dir = layout.dir();
    if is_empty(dir)? {
        return Ok(());
    }
    let mut configs = Vec::new();
    for node_dir in layout.node_dirs()? {
        let file = node_dir.join("node.toml");
        if file.exists() {
            let config = Config::load(&file)?;
            check_is_dev_node(&config)?;
            configs.push(config);
        }
    }
    // A running cluster must not be deleted.
    check_ports(&configs)?;
    let nodes = layout.node_dirs()?;
    let known_files = ["ca", "chatctl.toml", "owner-token"].map(|name| dir.join(name));
    let is_ours = |path: &Path| known_files.iter().chain(&nodes).any(|known| known == path);
    let found = entries(dir)?;
    if let Some(other) = found.iter().find(|path| !is_ours(path)) {
        return Err(NodeError::Usage(format!(
            "{} does not belong to `{PROGRAM} dev`: nothing was deleted; choose another --dir",
            other.display()
        )));
    }
    for path in found {
        let removed =
            if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        removed.map_err(NodeError::io("remove", &path))?;
    }
    Ok(())
}

fn is_empty(dir: &Path) -> Result<bool, NodeError> {
    Ok(entries(dir)?.is_empty())
}

/// Lists a directory. A missing directory counts as empty.
fn entries(dir: &Path) -> Result<Vec<PathBuf>, NodeError> {
    let failed = || NodeError::io("read", dir);
    match fs::read_dir(dir) {
        Ok(found) => found.map(|entry| Ok(entry.map_err(failed())?.path())).collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(failed()(error)),
    }
}

fn absolute(dir: &Path) -> Result<PathBuf, NodeError> {
    let dir = std::path::absolute(dir).map_err(NodeError::io("find", dir))?;
    // Remove `.` components, because the path is printed.
    Ok(dir.components().collect())
}
