//! `node certs`: issues, renews and shows certificates in the directory that `node init` made.

use std::{
    fmt::Write as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

use election::NodeId;
use engine::{
    config::{CLUSTER_NODES_MAX, Config, HostPort, NODE_ID_MAX, TlsClient},
    durable_fs,
    durable_fs::Access,
    genesis::{ClusterId, Genesis},
    pem,
    program_name::PROGRAM,
};

use crate::{
    NodeError,
    certs::{
        Authority, DAY_SECONDS, NodeCertificate, check_issued, describe, format_time, parse,
        public_key, read_certificates, read_chain, unix_seconds,
    },
    cli::{
        args::CertsCommand,
        container::DATA_DIR,
        init,
        init::{Layout, PlannedNode},
        install::Owner,
        manifests::Container,
        public::Public,
        seal,
    },
};

/// The hosts' own `node.toml` files have these sections, so a new node directory cannot copy them.
pub(crate) const SHARED_SECTIONS_NOTICE: &str = "A new node.toml has no [sso], [email], [outbound], [previews], [push] or \
    [backup] section. If your nodes had any, copy them and the files that they name. `chatctl doctor` compares \
    the nodes.\n\n";

/// Runs the command and returns its output.
pub(crate) fn command(command: &CertsCommand) -> Result<String, NodeError> {
    match command {
        CertsCommand::Issue { dir, node, at } => issue(dir, NodeId(*node), at),
        CertsCommand::Renew { dir, node } => renew(dir, node.map(NodeId)),
        CertsCommand::ReplaceCa { dir } => replace_ca(dir),
        CertsCommand::Seal { dir } => seal::command(dir),
        CertsCommand::Show { dir, node } => show(dir, node.map(NodeId)),
    }
}

fn issue(dir: &Path, node: NodeId, at: &HostPort) -> Result<String, NodeError> {
    let layout = Layout::new(dir);
    let (config, cluster) = founding_node(&layout)?;
    let node_dir = layout.node(node);
    if !(1..=NODE_ID_MAX).contains(&node.0) {
        return Err(NodeError::Usage(format!("--node {node}: allowed ids are 1 to {NODE_ID_MAX}")));
    }
    if node_dir.exists() || config.cluster.nodes.iter().any(|known| known.id == node) {
        let problem = "node ids are never reused, so choose the next free one";
        return Err(NodeError::Usage(format!("node {node} already exists; {problem}")));
    }
    if !layout.ca_key().is_file() {
        return Err(NodeError::Usage(format!(
            "{} is missing: run this command on the host that stores the cluster's CA",
            layout.ca_key().display()
        )));
    }
    // A node added to a `node dev` cluster serves plain HTTP on loopback, like the others.
    let public = Public::of(&config);
    let dev = config.tls.client == TlsClient::Off
        && at.ip().is_some_and(|ip| ip.is_loopback())
        && !public.as_ref().is_some_and(Public::is_proxied);
    public.as_ref().and_then(Public::acme_ca).map(|file| read_certificates(file)).transpose()?;
    let seal_key = seal::cluster_key(dir)?;
    let names = config.listen.names.clone();
    let container = is_in_container(&config).then_some(Container { published_port: None, names });
    let planned = PlannedNode { dev, public, container, ..PlannedNode::public(node, at.clone()) };
    let mut nodes = config.cluster.nodes.clone();
    for node_dir in layout.node_dirs()? {
        let own = Config::read(&node_dir.join("node.toml"))?.own().clone();
        if nodes.iter().all(|known| known.id != own.id) {
            nodes.push(own);
        }
    }
    nodes.push(planned.listed());
    if nodes.len() > CLUSTER_NODES_MAX {
        return Err(NodeError::Usage(format!("a cluster has at most {CLUSTER_NODES_MAX} nodes")));
    }
    let authority = Authority::load(&layout.ca_cert(), &layout.ca_key())?;
    let trial = authority.issue(cluster, config.node.id, &[])?;
    trusted_chain(&layout, &config, &trial.cert_pem)?;
    let token = init::metrics_token(&config)?;
    let signer = init::Signer {
        cluster,
        authority: &authority,
        seal_key: seal_key.as_ref(),
        metrics_token: token.as_deref(),
    };
    init::write_node(&layout, &planned, &config.cluster.name, &nodes, signer)?;
    let start = if planned.container.is_some() {
        Owner::of(&config.tls.key)?.apply(&node_dir)?;
        "Add a container for it to the manifest, start it".to_owned()
    } else {
        format!(
            "Copy it to {}, run `{PROGRAM} --config {}/node.toml` there",
            at.host,
            node_dir.display()
        )
    };
    let node_dir = node_dir.display();
    Ok(format!(
        "Created {node_dir}.\n\n{SHARED_SECTIONS_NOTICE}{start}, and add it to the \
         cluster:\n  chatctl cluster add {node} --peer {} --client {}\n",
        planned.peer,
        planned.client()
    ))
}

/// Renews the certificates of one node or of all, and returns the output.
pub(crate) fn renew(dir: &Path, only: Option<NodeId>) -> Result<String, NodeError> {
    let layout = Layout::new(dir);
    let authority = Authority::load(&layout.ca_cert(), &layout.ca_key())?;
    // Every certificate is checked before the first file is replaced.
    let mut renewed = Vec::new();
    for node_dir in node_dirs(dir, only)? {
        let config = Config::read(&node_dir.join("node.toml"))?;
        let old = read(&config.tls.cert)?;
        let key = public_key(&config.tls.key)?;
        let pem = authority.certify(old.cluster, old.node, &hosts(&old, &config), &key)?;
        renewed.push((trusted_chain(&layout, &config, &pem)?, config));
    }
    let mut text = String::new();
    for (pem, config) in renewed {
        durable_fs::replace_file(&config.tls.cert, pem.as_bytes(), Access::Public)?;
        let new = read(&config.tls.cert)?;
        let path = config.tls.cert.display();
        write_line(&mut text, format_args!("{path}: valid until {}", format_time(new.not_after_s)));
    }
    text.push_str("\nCopy each certificate to its host, replacing the old one.\n");
    Ok(text)
}

/// The names of a node's next certificate. The old ones stay, so that it can be installed before a move.
fn hosts(old: &NodeCertificate, config: &Config) -> Vec<String> {
    let mut hosts = old.hosts.clone();
    for host in [&config.own().peer.host, &config.own().client.at.host] {
        if !hosts.contains(host) {
            hosts.push(host.clone());
        }
    }
    hosts
}

/// Creates a new CA for the same cluster. The nodes get new keys too, because they are stored beside the CA's. After an
/// interruption, it can simply be run again.
fn replace_ca(dir: &Path) -> Result<String, NodeError> {
    let layout = Layout::new(dir);
    let (first, cluster) = founding_node(&layout)?;
    let (authority, ca) = Authority::create(cluster, &first.cluster.name)?;
    let mut files = Vec::new();
    for node_dir in node_dirs(dir, None)? {
        let config = Config::read(&node_dir.join("node.toml"))?;
        let old = read(&config.tls.cert)?;
        let new = authority.issue(cluster, old.node, &hosts(&old, &config))?;
        let tls = config.tls;
        files.extend([
            (tls.ca, ca.cert_pem.clone(), Access::Public),
            (tls.cert, new.cert_pem, Access::Public),
            (tls.key, new.key_pem, Access::Private),
        ]);
    }
    durable_fs::replace_file(&layout.ca_key(), ca.key_pem.as_bytes(), Access::Private)?;
    files.push((layout.ca_cert(), ca.cert_pem, Access::Public));
    let mut text = String::new();
    for (path, pem, access) in files {
        // A container's user must still be able to read its key.
        let owner = Owner::of(&path)?;
        durable_fs::replace_file(&path, pem.as_bytes(), access)?;
        owner.apply(&path)?;
        write_line(&mut text, format_args!("{}: replaced", path.display()));
    }
    Ok(format!(
        "{text}\nStop all nodes, copy each node's three files to its host, and start them again. Clients that trust \
         the cluster's CA need the new {}.\n",
        layout.ca_cert().display()
    ))
}

/// Returns a chain for a new certificate that the node of `config` accepts: the certificate alone, or followed by
/// the intermediates of the node's current one.
fn trusted_chain(layout: &Layout, config: &Config, leaf_pem: &str) -> Result<String, NodeError> {
    const END: &str = "-----END CERTIFICATE-----";
    let current = pem::read(&config.tls.cert).unwrap_or_default();
    let current = String::from_utf8_lossy(&current);
    let intermediates = current.split_once(END).map_or("", |(_, rest)| rest.trim_start());
    // A missing or unreadable CA file is reported as such.
    read_certificates(&config.tls.ca)?;
    let chains = [leaf_pem.to_owned(), format!("{leaf_pem}{intermediates}")];
    chains.into_iter().find(|chain| check_issued(config, chain).is_ok()).ok_or_else(|| {
        let problem = format!(
            "node {} does not trust this CA, so nothing was written: use the CA of this cluster, or \
             first add this one to {} on every node",
            config.node.id,
            config.tls.ca.display()
        );
        NodeError::Certificate { path: layout.ca_cert(), problem }
    })
}

fn show(dir: &Path, only: Option<NodeId>) -> Result<String, NodeError> {
    let now_s = unix_seconds(SystemTime::now());
    let mut text = String::new();
    for node_dir in node_dirs(dir, only)? {
        let path = node_dir.join("node.pem");
        let certificate = read(&path)?;
        let day = i64::try_from(DAY_SECONDS).unwrap_or(i64::MAX);
        let days = (certificate.not_after_s - now_s).div_euclid(day);
        write_line(
            &mut text,
            format_args!(
                "{}: node {} of cluster {}, hosts {}, valid until {} ({days} days)",
                path.display(),
                certificate.node,
                certificate.cluster,
                certificate.hosts.join(", "),
                format_time(certificate.not_after_s)
            ),
        );
    }
    Ok(text)
}

/// Reads a node certificate.
pub(crate) fn read(path: &Path) -> Result<NodeCertificate, NodeError> {
    let certificates = read_chain(path)?;
    let certificate = parse(path, &certificates[0])?;
    describe(&certificate)
        .map_err(|problem| NodeError::Certificate { path: path.to_path_buf(), problem })
}

fn is_in_container(config: &Config) -> bool {
    config.node.data_dir == Path::new(DATA_DIR)
}

/// The configuration and cluster id of one of the cluster's initial nodes.
fn founding_node(layout: &Layout) -> Result<(Config, ClusterId), NodeError> {
    for node_dir in layout.node_dirs()? {
        let config = Config::read(&node_dir.join("node.toml"))?;
        // A container's data is on its volume.
        if is_in_container(&config) {
            let cluster = read(&config.tls.cert)?.cluster;
            return Ok((config, cluster));
        }
        if let Some(genesis) = Genesis::load(&config.node.data_dir)? {
            return Ok((config, genesis.cluster));
        }
    }
    Err(NodeError::Usage(format!(
        "{} contains no node with a genesis: pass the directory created by `{PROGRAM} init`",
        layout.dir().display()
    )))
}

fn node_dirs(dir: &Path, only: Option<NodeId>) -> Result<Vec<PathBuf>, NodeError> {
    let layout = Layout::new(dir);
    let dirs = match only {
        Some(node) => vec![layout.node(node)],
        None => layout.node_dirs()?,
    };
    match dirs.first() {
        Some(node_dir) if node_dir.is_dir() => Ok(dirs),
        Some(node_dir) => {
            Err(NodeError::Usage(format!("there is no directory {}", node_dir.display())))
        }
        None => Err(NodeError::Usage(format!("{} contains no node directories", dir.display()))),
    }
}

fn write_line(text: &mut String, line: std::fmt::Arguments<'_>) {
    writeln!(text, "{line}").expect("writing to a string cannot fail");
}
