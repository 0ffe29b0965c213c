//! `node certs`: issues, renews and shows certificates in the directory that `node init` made, or in a node's own.

use std::{
    fmt::Write as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

use election::NodeId;
use engine::{
    config::{CLUSTER_NODES_MAX, Config, HostPort, NODE_ID_MAX},
    durable_fs,
    durable_fs::Access,
    program_name::PROGRAM,
};

use crate::{
    NodeError,
    certs::{
        self, Authority, DAY_SECONDS, NodeCertificate, ca_key_path, client_port, describe,
        format_time, parse, public_key, read_certificates, read_chain, unix_seconds,
    },
    cli::{
        args::CertsCommand,
        container::DATA_DIR,
        init,
        init::{Layout, PlannedNode},
        manifests::Container,
        node_files::{Owner, ca_access},
        public::Public,
        seal,
    },
};

/// The hosts' own `node.toml` files have these sections, so a new node directory cannot copy them.
pub(crate) const SHARED_SECTIONS_NOTICE: &str = "A new node.toml has no [ldap], [sso], [email], [outbound], [previews], [push] or \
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
    if is_node_dir(dir) {
        return Err(NodeError::Usage(format!(
            "{} is a node's own directory: add a host with `{PROGRAM} invite {at}`",
            dir.display()
        )));
    }
    let config = nodes(dir, None)?.remove(0);
    let cluster = read(&config.tls.cert)?.cluster;
    let node_dir = layout.node(node);
    if !(1..=NODE_ID_MAX).contains(&node.0) {
        return Err(NodeError::Usage(format!("--node {node}: allowed ids are 1 to {NODE_ID_MAX}")));
    }
    if node_dir.exists() || config.cluster.nodes.iter().any(|known| known.id == node) {
        let problem = "node ids are never reused, so choose the next free one";
        return Err(NodeError::Usage(format!("node {node} already exists; {problem}")));
    }
    let authority = load_authority(&layout.ca_cert(), &layout.ca_key())?;
    let planned = PlannedNode::beside(&config, node, at.clone());
    planned
        .public
        .as_ref()
        .and_then(Public::acme_ca)
        .map(|file| read_certificates(file))
        .transpose()?;
    let seal_key = seal::cluster_key(dir)?;
    let names = config.listen.names.clone();
    let container = is_in_container(&config).then_some(Container { published_port: None, names });
    let planned = PlannedNode { container, ..planned };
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
    let trial = authority.issue(cluster, config.node.id, &[])?;
    trusted_chain(&layout.ca_cert(), &config, &trial.cert_pem)?;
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

/// Renews the certificates of one node or of all, extends their CA, and returns the output.
pub(crate) fn renew(dir: &Path, only: Option<NodeId>) -> Result<String, NodeError> {
    renew_nodes(dir, &nodes(dir, only)?)
}

/// Renews the certificates of these nodes in `dir`, with the addresses in their configurations.
pub(crate) fn renew_nodes(dir: &Path, nodes: &[Config]) -> Result<String, NodeError> {
    let (ca_cert, ca_key) = authority_files(dir, &nodes[0]);
    let authority = load_authority(&ca_cert, &ca_key)?;
    // Every certificate is checked before the first file is replaced.
    let mut renewed = Vec::new();
    for config in nodes {
        let old = read(&config.tls.cert)?;
        let hosts = hosts(&old, config);
        // A CA is replaced after a leak, which may include this node's key.
        let (pem, new_key) = if is_node_dir(dir) && certs::is_from_replaced_ca(config)? {
            let issued = authority.issue(old.cluster, old.node, &hosts)?;
            (issued.cert_pem, Some(issued.key_pem))
        } else {
            (authority.certify(old.cluster, old.node, &hosts, &public_key(&config.tls.key)?)?, None)
        };
        renewed.push((config, old.cluster, trusted_chain(&ca_cert, config, &pem)?, new_key));
    }
    let mut text = String::new();
    for (config, cluster, pem, new_key) in renewed {
        for file in [&ca_cert, &config.tls.ca] {
            if let Some(pem) = authority.extended(file, cluster, &config.cluster.name)? {
                Owner::of(file)?.write(file, pem.as_bytes(), ca_access(pem.as_bytes()))?;
                write_line(&mut text, format_args!("{}: extended", file.display()));
            }
        }
        let (owner, path) = (Owner::of(&config.tls.key)?, &config.tls.cert);
        if let Some(key) = new_key {
            owner.write(&config.tls.key, key.as_bytes(), Access::Private)?;
            write_line(
                &mut text,
                format_args!("{}: replaced, as the CA was", config.tls.key.display()),
            );
        }
        // The old certificate shows that the steps above are due, so it goes last.
        owner.write(path, pem.as_bytes(), Access::Public)?;
        let end = format_time(read(path)?.not_after_s);
        write_line(&mut text, format_args!("{}: valid until {end}", path.display()));
        write_client_port_file(&authority, config)?;
    }
    text.push_str(if is_node_dir(dir) {
        "\nThe node loads the new files within 10 seconds.\n"
    } else {
        "\nCopy each node's ca.pem, node.pem and browser.pem to its host, replacing the old ones.\n"
    });
    Ok(text)
}

/// Writes the client port's certificate for a node that cannot sign its own.
fn write_client_port_file(authority: &Authority, config: &Config) -> Result<(), NodeError> {
    if ca_key_path(config).exists() {
        return Ok(());
    }
    let pem =
        client_port::issue(authority, &read(&config.tls.cert)?, &public_key(&config.tls.key)?)?;
    Owner::of(&config.tls.key)?.write(&client_port::path(config), pem.as_bytes(), Access::Public)
}

/// The CA's certificate and key for the nodes in `dir`.
fn authority_files(dir: &Path, node: &Config) -> (PathBuf, PathBuf) {
    let layout = Layout::new(dir);
    if is_node_dir(dir) {
        (node.tls.ca.clone(), ca_key_path(node))
    } else {
        (layout.ca_cert(), layout.ca_key())
    }
}

pub(crate) fn load_authority(cert: &Path, key: &Path) -> Result<Authority, NodeError> {
    if key.try_exists().is_ok_and(|exists| !exists) {
        return Err(NodeError::Usage(format!(
            "{} is missing: run this command on a host that stores the cluster's CA, or copy ca/ca.key here from \
             the directory that `{PROGRAM} init` created. If that key is lost, use `{PROGRAM} certs replace-ca`. To keep it \
             offline, see /help/operations/membership#with-an-offline-ca on a running node",
            key.display()
        )));
    }
    Authority::load(cert, key)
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
    let nodes = nodes(dir, None)?;
    let old = nodes.iter().map(|config| read(&config.tls.cert)).collect::<Result<Vec<_>, _>>()?;
    let (authority, ca) = Authority::create(old[0].cluster, &nodes[0].cluster.name)?;
    let (ca_cert, ca_key) = authority_files(dir, &nodes[0]);
    let mut text = String::new();
    let mut replace = |owner: Owner, path: &Path, pem: &str, access| {
        write_line(&mut text, format_args!("{}: replaced", path.display()));
        owner.write(path, pem.as_bytes(), access)
    };
    if !is_node_dir(dir) {
        if let Some(lost) = ca_key.parent().filter(|it| !it.exists()) {
            durable_fs::create_dir(lost)?;
        }
        replace(Owner::of(dir)?, &ca_key, &ca.key_pem, Access::Private)?;
        replace(Owner::of(dir)?, &ca_cert, &ca.cert_pem, Access::Public)?;
    }
    for (config, old) in nodes.iter().zip(&old) {
        let new = authority.issue(old.cluster, old.node, &hosts(old, config))?;
        let owner = Owner::of(&config.tls.key)?;
        if is_node_dir(dir) || ca_key_path(config).exists() {
            replace(owner, &ca_key_path(config), &ca.key_pem, Access::Private)?;
        }
        replace(owner, &config.tls.ca, &ca.cert_pem, Access::Public)?;
        replace(owner, &config.tls.cert, &new.cert_pem, Access::Public)?;
        replace(owner, &config.tls.key, &new.key_pem, Access::Private)?;
        write_client_port_file(&authority, config)?;
    }
    let steps = if is_node_dir(dir) {
        format!("copy ca.pem and ca.key to each other host, run `{PROGRAM} certs renew` there")
    } else {
        "copy each node's ca.pem, node.pem, browser.pem and node.key to its host".to_owned()
    };
    Ok(format!(
        "{text}\nStop all nodes, {steps}, and start them again. Clients that trust the cluster's CA need the new {}.\n",
        ca_cert.display()
    ))
}

fn trusted_chain(ca_cert: &Path, config: &Config, leaf_pem: &str) -> Result<String, NodeError> {
    certs::trusted_chain(config, leaf_pem)?.ok_or_else(|| {
        let problem = format!(
            "node {} does not trust this CA, so nothing was written: use the CA of this cluster, or \
             first add this one to {} on every node",
            config.node.id,
            config.tls.ca.display()
        );
        NodeError::Certificate { path: ca_cert.to_path_buf(), problem }
    })
}

fn show(dir: &Path, only: Option<NodeId>) -> Result<String, NodeError> {
    let now_s = unix_seconds(SystemTime::now());
    let mut text = String::new();
    for config in nodes(dir, only)? {
        let path = config.tls.cert;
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

fn is_node_dir(dir: &Path) -> bool {
    dir.join("node.toml").is_file()
}

/// The nodes in the output of `node init`, or the one whose own directory this is. There is at least one.
pub(crate) fn nodes(dir: &Path, only: Option<NodeId>) -> Result<Vec<Config>, NodeError> {
    let (layout, usage) = (Layout::new(dir), |text| Err(NodeError::Usage(text)));
    let dirs = match only.map(|node| layout.node(node)) {
        _ if is_node_dir(dir) => vec![dir.to_path_buf()],
        Some(node_dir) if node_dir.is_dir() => vec![node_dir],
        Some(node_dir) => return usage(format!("there is no directory {}", node_dir.display())),
        None => layout.node_dirs()?,
    };
    let nodes = dirs
        .iter()
        .map(|dir| Config::read(&dir.join("node.toml")))
        .collect::<Result<Vec<_>, _>>()?;
    match nodes.first().map(|first| first.node.id) {
        Some(id) if only.is_some_and(|only| only != id) => {
            usage(format!("{} belongs to node {id}", dirs[0].display()))
        }
        Some(_) => Ok(nodes),
        None => usage(format!(
            "{} contains no node: pass the directory created by `{PROGRAM} init`, or one with a node.toml, such as \
             /etc/holdfast",
            dir.display()
        )),
    }
}

fn write_line(text: &mut String, line: std::fmt::Arguments<'_>) {
    writeln!(text, "{line}").expect("writing to a string cannot fail");
}
