//! `node init`: creates all files of a new cluster in one directory.
//!
//! ```text
//! DIR/ca/ca.pem ca.key       the key can issue node certificates: keep it off the nodes
//! DIR/node-N/                one per node: copy it to its host
//!     node.toml node.pem browser.pem node.key seal.key metrics.token ca.pem data/genesis
//! DIR/chatctl.toml           endpoints and CA, for chatctl
//! DIR/owner-token            one-time sign-up token; written last, so it marks a complete directory
//! ```
//! Each file is fsynced before the next is written, and none is overwritten.

#[cfg(test)]
mod tests;

use std::{
    fs,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::{Path, PathBuf},
};

use chat::Registration;
use election::{Micros, NodeId};
use engine::{
    backup::parts,
    config::{ClientUrl, ClusterNode, Config, HostPort, METRICS_TOKEN_FILE, TlsClient},
    durable_fs,
    durable_fs::Access,
    genesis::{ClusterId, Genesis, GenesisNode, VOTERS_MAX, random_u128, token_hash},
    program_name::PROGRAM,
    seal::{SEAL_KEY_FILE, SealKey},
};
use replication::Settings;

use crate::{
    NodeError,
    certs::{Authority, CA_KEY_FILE, client_port, public_key},
    cli::{
        args::InitArgs,
        certs,
        container::DATA_DIR,
        install::BACKUP_DIR,
        manifests::{Container, local_url},
        node_files,
        public::{ACME_CA, Public},
    },
};

const DEV_SEGMENT_BYTES: u64 = 16 << 20;
const DEV_DEAD_AFTER: Micros = Micros::from_millis(500);

/// A cluster to create.
#[derive(Debug)]
pub(crate) struct Plan {
    /// Its name.
    pub(crate) name: String,
    /// Its nodes, ascending from 1.
    pub(crate) nodes: Vec<PlannedNode>,
    /// The sign-up policy for everyone except the owner.
    pub(crate) registration: Registration,
    /// The key that every node gets.
    pub(crate) seal_key: SealKey,
}

/// A node to create.
#[derive(Clone, Debug)]
pub(crate) struct PlannedNode {
    /// The node id.
    pub(crate) id: NodeId,
    /// The peer address. Clients use the next port.
    pub(crate) peer: HostPort,
    /// The IP address to listen on for peers and clients.
    pub(crate) listen: IpAddr,
    /// Whether this is a `node dev` node: plain HTTP on loopback, and small segments because all nodes share a disk.
    pub(crate) dev: bool,
    /// The team's public URL. Unless it is forwarded, every node serves clients on its port.
    pub(crate) public: Option<Public>,
    /// Set for a cluster's node in a container, whose data is on a volume.
    pub(crate) container: Option<Container>,
}

/// A cluster, the CA that issues its node certificates, and the secrets that its nodes share.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Signer<'a> {
    pub(crate) cluster: ClusterId,
    pub(crate) authority: &'a Authority,
    /// `None` for a cluster that was created without one.
    pub(crate) seal_key: Option<&'a SealKey>,
    /// The content of `metrics.token`, if the cluster has one.
    pub(crate) metrics_token: Option<&'a [u8]>,
}

/// The paths within a cluster directory.
#[derive(Debug)]
pub(crate) struct Layout {
    dir: PathBuf,
}

/// Runs `node init` and returns its output.
pub(crate) fn command(args: &InitArgs) -> Result<String, NodeError> {
    let nodes = args.containers.nodes(&args.name, &args.nodes, args.public.check()?)?;
    let registration = args.registration.into();
    let plan = Plan { name: args.name.clone(), nodes, registration, seal_key: SealKey::generate() };
    let layout = Layout::new(&args.dir);
    let token = create(&layout, &plan)?;
    let start = args.containers.write(&layout, &plan)?;
    let url = args.public.public.clone().or_else(|| plan.nodes.first().map(PlannedNode::endpoint));
    let url = url.map(|url| url.to_string()).unwrap_or_default();
    let dir = args.dir.display();
    Ok(format!(
        "Created cluster \"{}\" of {} node{} in {dir}.\n\n{}\
         Set up the team in a browser:   {url}/#setup={token}\n\
         Or sign up as the owner:        chatctl --config {dir}/chatctl.toml register NAME --invite \
         \"$(cat {dir}/owner-token)\"\n\n{}",
        plan.name,
        plan.nodes.len(),
        if plan.nodes.len() == 1 { "" } else { "s" },
        start.unwrap_or_else(|| start_instructions(&args.dir, &plan)),
        ca_warning(&args.dir),
    ))
}

/// Returns the instructions for starting a new cluster.
pub(crate) fn start_instructions(dir: &Path, plan: &Plan) -> String {
    let first = plan.nodes.first().map_or("", |node| node.peer.host.as_str());
    let public = plan.public().map(|it| it.instructions("each host")).unwrap_or_default();
    format!(
        "{public}Copy each node to its host:     scp -r {}/node-1 {first}:\n\
         Start it there:                 {PROGRAM} --config node-1/node.toml\n\
         Or install it as a service:     {PROGRAM} install node-1\n",
        dir.display()
    )
}

pub(crate) fn ca_warning(dir: &Path) -> String {
    format!(
        "Keep {}/ca off the nodes: anyone with its key can issue node certificates.\n",
        dir.display()
    )
}

/// The backup from which a new cluster is restored.
#[derive(Debug)]
pub(crate) struct Restored<'a> {
    /// The directory with its restore point and pieces.
    pub(crate) dir: &'a Path,
    /// The backup's digest, which is stored in the genesis.
    pub(crate) digest: [u8; 32],
    /// The cluster settings to start with, in place of the defaults.
    pub(crate) settings: Option<Settings>,
}

/// Creates a cluster directory and returns the owner's sign-up token.
pub(crate) fn create(layout: &Layout, plan: &Plan) -> Result<String, NodeError> {
    let owner_token = format!("{:032x}", random_u128());
    check_plan(plan)?;
    ensure_empty_dir(&layout.dir)?;
    create_cluster(layout, plan, &owner_token, None)?;
    let token = format!("{owner_token}\n");
    durable_fs::create_file(&layout.owner_token(), token.as_bytes(), Access::Private)?;
    Ok(owner_token)
}

/// Fills a prepared cluster directory from a backup, in which the owner already has an account.
pub(crate) fn restore(
    layout: &Layout,
    plan: &Plan,
    restored: &Restored<'_>,
) -> Result<(), NodeError> {
    // The owner token is discarded.
    create_cluster(layout, plan, &format!("{:032x}", random_u128()), Some(restored))
}

fn create_cluster(
    layout: &Layout,
    plan: &Plan,
    owner_token: &str,
    restored: Option<&Restored<'_>>,
) -> Result<(), NodeError> {
    let cluster = ClusterId(random_u128());
    let authority = create_authority(layout, cluster, &plan.name)?;
    let metrics_token = format!("{:032x}\n", random_u128());
    let signer = Signer {
        cluster,
        authority: &authority,
        seal_key: Some(&plan.seal_key),
        metrics_token: Some(metrics_token.as_bytes()),
    };
    let listed: Vec<ClusterNode> = plan.nodes.iter().map(PlannedNode::listed).collect();
    let genesis = genesis(cluster, plan, owner_token, restored);
    for node in &plan.nodes {
        write_node(layout, node, &plan.name, &listed, signer)?;
        let data = layout.data(node.id);
        if let Some(restored) = restored {
            parts::link(restored.dir, &data)?;
        }
        let genesis = Genesis { node: node.id, ..genesis.clone() };
        durable_fs::create_file(&Genesis::path(&data), &genesis.encode(), Access::Private)?;
    }
    let mut urls: Vec<ClientUrl> = plan.nodes.iter().map(PlannedNode::endpoint).collect();
    urls.dedup();
    write_chatctl(layout, &urls, plan.nodes.iter().all(PlannedNode::uses_cluster_ca))
}

/// Creates and stores the cluster's CA.
pub(crate) fn create_authority(
    layout: &Layout,
    cluster: ClusterId,
    name: &str,
) -> Result<Authority, NodeError> {
    let (authority, issued) = Authority::create(cluster, name)?;
    durable_fs::create_dir(&layout.dir.join("ca"))?;
    durable_fs::create_file(&layout.ca_cert(), issued.cert_pem.as_bytes(), Access::Public)?;
    durable_fs::create_file(&layout.ca_key(), issued.key_pem.as_bytes(), Access::Private)?;
    Ok(authority)
}

/// Creates a node's directory, with an empty data directory.
pub(crate) fn write_node(
    layout: &Layout,
    node: &PlannedNode,
    cluster_name: &str,
    listed: &[ClusterNode],
    signer: Signer<'_>,
) -> Result<(), NodeError> {
    let backups: String =
        backup_toml(BACKUP_DIR).lines().map(|line| format!("# {line}\n")).collect();
    let toml = format!(
        "{}# To take hourly backups, each of which writes only what changed, uncomment these lines.\n{backups}",
        node_toml(node, cluster_name, listed)
    );
    let mut hosts = vec![node.peer.host.clone()];
    hosts.extend(node.public.as_ref().map(|public| public.url.at.host.clone()));
    if let Some(Container { names, .. }) = &node.container {
        hosts.push("localhost".to_owned());
        hosts.extend(names.iter().filter(|name| **name != node.peer.host).cloned());
    }
    write_node_dir(layout, node.id, &hosts, &toml, signer)?;
    if let Some(file) = node.public.as_ref().and_then(Public::acme_ca) {
        let roots = bounded_read::file(file).map_err(NodeError::io("read", file))?;
        durable_fs::create_file(&layout.node(node.id).join(ACME_CA), &roots, Access::Public)?;
    }
    Ok(())
}

/// Creates a node's directory with a certificate for `hosts`, the given `node.toml` and an empty data directory.
pub(crate) fn write_node_dir(
    layout: &Layout,
    node: NodeId,
    hosts: &[String],
    toml: &str,
    signer: Signer<'_>,
) -> Result<(), NodeError> {
    let node_dir = layout.node(node);
    let issued = signer.authority.issue(signer.cluster, node, hosts)?;
    let ca =
        bounded_read::file(layout.ca_cert()).map_err(NodeError::io("read", layout.ca_cert()))?;
    durable_fs::create_dir(&node_dir)?;
    durable_fs::create_dir(&layout.data(node))?;
    durable_fs::create_file(&node_dir.join("ca.pem"), &ca, Access::Public)?;
    durable_fs::create_file(
        &node_dir.join("node.pem"),
        issued.cert_pem.as_bytes(),
        Access::Public,
    )?;
    durable_fs::create_file(
        &node_dir.join("node.key"),
        issued.key_pem.as_bytes(),
        Access::Private,
    )?;
    let (own, key) =
        (certs::read(&node_dir.join("node.pem"))?, public_key(&node_dir.join("node.key"))?);
    let short = client_port::issue(signer.authority, &own, &key)?;
    durable_fs::create_file(&node_dir.join(client_port::FILE), short.as_bytes(), Access::Public)?;
    if let Some(token) = signer.metrics_token {
        durable_fs::create_file(&node_dir.join(METRICS_TOKEN_FILE), token, Access::Private)?;
    }
    if let Some(key) = signer.seal_key {
        key.create(&node_dir.join(SEAL_KEY_FILE))?;
    }
    Ok(durable_fs::create_file(&node_dir.join("node.toml"), toml.as_bytes(), Access::Public)?)
}

/// Gives a node the CA's key, with which it invites others and signs its client port's certificate.
pub(crate) fn share_ca_key(layout: &Layout, node: NodeId) -> Result<(), NodeError> {
    let (key, node_dir) = (node_files::read(&layout.ca_key())?, layout.node(node));
    durable_fs::replace_file(&node_dir.join(CA_KEY_FILE), &key, Access::Private)?;
    let unused = node_dir.join(client_port::FILE);
    if unused.exists() {
        durable_fs::remove_file(&unused)?;
    }
    Ok(())
}

/// Reads a node's metrics token, which a new node shares so that one Prometheus job scrapes both.
pub(crate) fn metrics_token(config: &Config) -> Result<Option<Vec<u8>>, NodeError> {
    let file = &config.metrics.token_file;
    file.is_file()
        .then(|| bounded_read::file(file).map_err(NodeError::io("read", file)))
        .transpose()
}

/// Writes `chatctl.toml`.
pub(crate) fn write_chatctl(
    layout: &Layout,
    nodes: &[ClientUrl],
    uses_cluster_ca: bool,
) -> Result<(), NodeError> {
    let text = chatctl_toml(nodes, uses_cluster_ca.then_some(Path::new("ca/ca.pem")));
    Ok(durable_fs::create_file(&layout.dir.join("chatctl.toml"), text.as_bytes(), Access::Public)?)
}

pub(crate) fn chatctl_toml(nodes: &[ClientUrl], ca: Option<&Path>) -> String {
    let urls: String = nodes.iter().map(|url| format!("  \"{url}\",\n")).collect();
    let ca = ca
        .map(|file| format!("ca = {}\n", toml::Value::from(file.display().to_string())))
        .unwrap_or_default();
    format!(
        "# chatctl --config FILE, or HOLDFAST_CONFIG. Paths are relative to this file.\n\
         endpoints = [\n{urls}]\n{ca}"
    )
}

impl Plan {
    /// The public URL, which is the same for all nodes.
    pub(crate) fn public(&self) -> Option<&Public> {
        self.nodes.first()?.public.as_ref()
    }
}

impl PlannedNode {
    /// A node that others reach at `peer`. It listens on all addresses, or on loopback when `peer`
    /// is a loopback address.
    pub(crate) fn public(id: NodeId, peer: HostPort) -> Self {
        let listen = match peer.ip() {
            Some(ip) if ip.is_loopback() => ip,
            // A name may have addresses of either family, and this wildcard covers both.
            Some(IpAddr::V6(_)) | None => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
            Some(IpAddr::V4(_)) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        };
        Self { id, peer, listen, dev: false, public: None, container: None }
    }

    /// A further node of the cluster to which `config` belongs.
    pub(crate) fn beside(config: &Config, id: NodeId, peer: HostPort) -> Self {
        // A node added to a `node dev` cluster serves plain HTTP on loopback, like the others.
        let public = Public::of(config);
        let dev = config.tls.client == TlsClient::Off
            && peer.ip().is_some_and(|ip| ip.is_loopback())
            && !public.as_ref().is_some_and(Public::is_proxied);
        Self { dev, public, ..Self::public(id, peer) }
    }

    /// One node per address, numbered from 1.
    pub(crate) fn all(peers: &[HostPort], public: Option<&Public>) -> Vec<Self> {
        let node = |(id, at): (u64, &HostPort)| Self {
            public: public.cloned(),
            ..Self::public(NodeId(id), at.clone())
        };
        (1..).zip(peers).map(node).collect()
    }

    /// The client URL.
    pub(crate) fn client(&self) -> ClientUrl {
        if let Some(public) = self.public.as_ref().filter(|public| public.is_forwarded) {
            return public.url.clone();
        }
        if self.published_port().is_some() {
            return local_url(self.published_port());
        }
        let at = HostPort { host: self.peer.host.clone(), port: self.client_port() };
        ClientUrl { https: !self.dev, at }
    }

    /// The URL at which the operator reaches the node. A container's own name does not resolve outside.
    fn endpoint(&self) -> ClientUrl {
        let is_private = self.container.is_some() && self.public.is_none();
        if is_private { local_url(self.published_port()) } else { self.client() }
    }

    /// The port of the container's host that forwards to the node, if there is one.
    pub(crate) fn published_port(&self) -> Option<u16> {
        self.container.as_ref()?.published_port
    }

    /// The public port, if the node itself listens on it.
    fn public_port(&self) -> Option<u16> {
        self.public.as_ref().filter(|public| !public.is_forwarded).map(|public| public.url.at.port)
    }

    pub(crate) fn client_port(&self) -> u16 {
        self.public_port().unwrap_or(self.peer.port + 1)
    }

    /// Whether the client URL is served with the node's own certificate.
    fn uses_cluster_ca(&self) -> bool {
        let is_public =
            |public: &Public| public.is_forwarded || public.url.at.host == self.peer.host;
        !self.dev && !self.public.as_ref().is_some_and(is_public)
    }

    /// The node's entry in `[[cluster.nodes]]`.
    pub(crate) fn listed(&self) -> ClusterNode {
        // The node directories are siblings.
        let data_dir = self.dev.then(|| PathBuf::from(format!("../node-{}/data", self.id)));
        ClusterNode { id: self.id, peer: self.peer.clone(), client: self.client(), data_dir }
    }
}

impl Layout {
    pub(crate) fn new(dir: &Path) -> Self {
        Self { dir: dir.to_path_buf() }
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    pub(crate) fn ca_cert(&self) -> PathBuf {
        self.dir.join("ca").join("ca.pem")
    }

    pub(crate) fn ca_key(&self) -> PathBuf {
        self.dir.join("ca").join("ca.key")
    }

    /// A node's directory.
    pub(crate) fn node(&self, node: NodeId) -> PathBuf {
        self.dir.join(format!("node-{node}"))
    }

    pub(crate) fn data(&self, node: NodeId) -> PathBuf {
        self.node(node).join("data")
    }

    pub(crate) fn owner_token(&self) -> PathBuf {
        self.dir.join("owner-token")
    }

    /// All node directories, ascending by id.
    pub(crate) fn node_dirs(&self) -> Result<Vec<PathBuf>, NodeError> {
        let failed = || NodeError::io("read", &self.dir);
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&self.dir).map_err(failed())? {
            let name = entry.map_err(failed())?.file_name();
            let number = name.to_str().and_then(|name| name.strip_prefix("node-"));
            numbers.extend(number.and_then(|number| number.parse::<u64>().ok()));
        }
        numbers.sort_unstable();
        Ok(numbers.into_iter().map(|number| self.node(NodeId(number))).collect())
    }
}

pub(crate) fn check_plan(plan: &Plan) -> Result<(), NodeError> {
    let count = plan.nodes.len();
    if !(1..=VOTERS_MAX).contains(&count) {
        return Err(NodeError::Usage(format!(
            "--nodes lists {count} nodes: 1 to {VOTERS_MAX} are allowed, and 3 or 5 are recommended"
        )));
    }
    for (at, node) in plan.nodes.iter().enumerate() {
        if plan.nodes.iter().take(at).any(|other| other.peer == node.peer) {
            return Err(NodeError::Usage(format!(
                "--nodes lists {} twice: each node needs its own address",
                node.peer
            )));
        }
        let is_same_host = |other: &PlannedNode| other.peer.host == node.peer.host;
        if let Some(port) = node.public_port()
            && plan.nodes.iter().take(at).any(is_same_host)
        {
            return Err(NodeError::Usage(format!(
                "--nodes lists {} twice: with --public every node serves clients on port {port}, so each needs a \
                 host of its own",
                node.peer.host
            )));
        }
    }
    Ok(())
}

/// Creates the directory if it is missing. Fails if it is not empty.
pub(crate) fn ensure_empty_dir(dir: &Path) -> Result<(), NodeError> {
    match fs::read_dir(dir).map(Iterator::count) {
        Ok(0) => Ok(()),
        Ok(_) => Err(NodeError::Usage(format!(
            "{} is not empty: nothing was changed; choose a new directory",
            dir.display()
        ))),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            if let Some(parent) = dir.parent().filter(|parent| !parent.is_empty()) {
                fs::create_dir_all(parent).map_err(NodeError::io("create", parent))?;
            }
            Ok(durable_fs::create_dir(dir)?)
        }
        Err(error) => Err(NodeError::io("read", dir)(error)),
    }
}

fn genesis(
    cluster: ClusterId,
    plan: &Plan,
    owner_token: &str,
    restored: Option<&Restored<'_>>,
) -> Genesis {
    let voter = |planned: &PlannedNode| GenesisNode {
        node: planned.id,
        peer: planned.peer.to_string(),
        client: planned.client().to_string(),
    };
    Genesis {
        cluster,
        cluster_name: plan.name.clone(),
        node: NodeId(1),
        joined: false,
        nodes: plan.nodes.iter().map(voter).collect(),
        owner_token_hash: token_hash(owner_token),
        backup: restored.map(|restored| restored.digest),
        settings: restored.and_then(|restored| restored.settings).unwrap_or_else(|| settings(plan)),
        registration: plan.registration,
    }
}

/// The settings of a new cluster: auto-shrink is on. A dev cluster shrinks quickly, so that the demo needs no
/// waiting.
fn settings(plan: &Plan) -> Settings {
    let settings = Settings { auto_shrink: true, ..Settings::default() };
    if plan.nodes.iter().any(|node| node.dev) {
        return Settings { dead_after: DEV_DEAD_AFTER, ..settings };
    }
    settings
}

/// The text of a node's `node.toml`.
pub(crate) fn node_toml(node: &PlannedNode, cluster_name: &str, listed: &[ClusterNode]) -> String {
    let listed: String = listed
        .iter()
        .map(|one| {
            let ClusterNode { id, peer, client, data_dir } = one;
            let data_dir = data_dir.as_ref().map_or_else(String::new, |data_dir| {
                format!("data_dir = \"{}\"\n", data_dir.display())
            });
            format!(
                "[[cluster.nodes]]\nid = {id}\npeer = \"{peer}\"\nclient = \"{client}\"\n{data_dir}\n"
            )
        })
        .collect();
    let peer = SocketAddr::new(node.listen, node.peer.port);
    let client = SocketAddr::new(node.listen, node.client_port());
    let (public, tls_client) = match &node.public {
        Some(public) => (format!("public = \"{}\"\n", public.url.origin()), public.tls_toml()),
        None if node.dev => (String::new(), "\"off\"".to_owned()),
        None => (String::new(), "\"cluster\"".to_owned()),
    };
    let proxies = node.public.as_ref().map(Public::listen_toml).unwrap_or_default();
    let (data_dir, names) = match &node.container {
        Some(Container { names, .. }) => {
            (DATA_DIR, format!("names = {}\n", toml::Value::from(names.clone())))
        }
        None => ("data", String::new()),
    };
    let storage = if node.dev {
        format!("\n[storage]\nsegment_bytes = {DEV_SEGMENT_BYTES}\n")
    } else {
        String::new()
    };
    format!(
        "# Node {id} of cluster {cluster_name}. See node.example.toml for all keys, with their units, \
         defaults and ranges.\n\n\
         [node]\nid = {id}\ndata_dir = \"{data_dir}\"\n\n\
         [cluster]\nname = \"{cluster_name}\"\n{public}\n\
         {listed}\
         [listen]\npeer = \"{peer}\"\nclient = \"{client}\"\n{names}{proxies}\n\
         [tls]\nca = \"ca.pem\"\ncert = \"node.pem\"\nkey = \"node.key\"\nclient = {tls_client}\n{storage}\n",
        id = node.id,
    )
}

/// The section for hourly backups of the last two days.
pub(crate) fn backup_toml(dir: &str) -> String {
    format!("[backup]\ndir = \"{dir}\"\nincremental = true\nevery = \"1h\"\nkeep = 48\n")
}
