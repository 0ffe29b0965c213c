//! A new node's files: derived from the inviting node's, and stored on the invited host.

use std::{collections::BTreeMap, net::SocketAddr, path::Path, sync::Arc};

use election::StoreId;
use engine::{
    config::{ClientUrl, ClusterNode, Config, HostPort},
    durable_fs::{self, Access},
    genesis::{ClusterId, Genesis},
    joining::{
        message::{Contents, FILES_BYTES_MAX, NodeFiles},
        token::Token,
    },
};
use toml::{Table, Value};
use wal::{Identity, Io, Log, RealIo};

use super::{channel, host::Host};
use crate::{
    NodeError,
    certs::{Authority, ca_key_path, check_node_certificate},
    cli::{
        certs,
        init::PlannedNode,
        install::LOG_LOCK,
        node_files::{self, set_key},
    },
    run::{boot::log_options, join::adopt_genesis},
};

/// Refuses the public name as a node's address.
pub(super) fn check_address(
    address: &HostPort,
    public: Option<&ClientUrl>,
) -> Result<(), NodeError> {
    if public.is_some_and(|public| public.at.host == address.host) {
        return Err(NodeError::Usage(format!(
            "{} is the team's public name, which resolves to every host: use the host's own name or IP address",
            address.host
        )));
    }
    Ok(())
}

/// Returns the files of `node`, which joins the cluster of `config`. `members` may include it.
pub(super) fn derive(
    config: &Config,
    node: &ClusterNode,
    mut members: Vec<ClusterNode>,
) -> Result<NodeFiles, NodeError> {
    members.retain(|member| member.id != node.id);
    members.push(node.clone());
    members.sort_by_key(|member| member.id);
    let mut table = node_files::copy_config(config, &members)?;
    set_key(&mut table, "node.id", node.id.0.cast_signed());
    let planned = PlannedNode::beside(config, node.id, node.peer.clone());
    set_key(&mut table, "listen.peer", SocketAddr::new(planned.listen, node.peer.port).to_string());
    // A port that only a proxy on the same host reaches must not open to the network.
    if !config.listen.client.ip().is_loopback() || planned.listen.is_loopback() {
        set_key(
            &mut table,
            "listen.client",
            SocketAddr::new(planned.listen, planned.client_port()).to_string(),
        );
    }
    if let Some(cluster) = table.get_mut("cluster").and_then(Value::as_table_mut) {
        cluster.remove("fence");
        cluster.remove("fence_timeout_ms");
    }
    let mut shared = BTreeMap::new();
    for file in node_files::shared(config).into_iter().filter(|file| file.path.exists()) {
        shared.insert(file.name.to_owned(), Contents(node_files::read(&file.path)?));
        if let Some(key) = file.key {
            set_key(&mut table, key, file.name);
        }
    }
    if shared.values().map(|file| file.0.len()).sum::<usize>() > FILES_BYTES_MAX {
        return Err(NodeError::Usage(format!(
            "the keys and certificates in {} exceed {} MB: remove unused root certificates",
            config.file.display(),
            FILES_BYTES_MAX >> 20
        )));
    }
    let text = table.to_string();
    Config::parse(Path::new("the new host's node.toml"), &text)?;
    let data_dir = &config.node.data_dir;
    let genesis = Genesis::load(data_dir)?.ok_or_else(|| NodeError::NoGenesis(data_dir.clone()))?;
    Ok(NodeFiles {
        config: text,
        cluster: certs::read(&config.tls.cert)?.cluster.0,
        shared,
        genesis: Some(Contents(genesis.encode())),
    })
}

/// Writes a node's directory into the empty `dir`, with a new key.
pub(super) fn write(
    files: &NodeFiles,
    token: &Token,
    host: &Host,
    dir: &Path,
) -> Result<(), NodeError> {
    let config = Config::parse(&dir.join("node.toml"), &files.config)?;
    let (expected, tls) = (node_files::shared(&config), &config.tls);
    let own = [(&tls.cert, "node.pem"), (&tls.key, "node.key"), (&config.node.data_dir, "data")];
    // The sender chooses no path.
    let mut paths = expected.iter().map(|file| (&file.path, file.name)).chain(own);
    if paths.any(|(path, name)| *path != dir.join(name)) || config.own().peer != token.address {
        return Err(channel::not_understood());
    }
    for (name, contents) in &files.shared {
        let file =
            expected.iter().find(|file| file.name == name).ok_or_else(channel::not_understood)?;
        durable_fs::create_file(&file.path, &contents.0, Access::Private)?;
    }
    let authority = Authority::load(&tls.ca, &ca_key_path(&config))?;
    if authority.fingerprint() != token.authority {
        return Err(NodeError::Usage(
            "the files are from another cluster than the token; nothing was changed".to_owned(),
        ));
    }
    let urls = [&config.own().client].into_iter().chain(&config.cluster.public);
    let mut hosts: Vec<_> = [&token.address]
        .into_iter()
        .chain(urls.map(|url| &url.at))
        .map(|at| at.host.clone())
        .collect();
    hosts.dedup();
    let issued = authority.issue(ClusterId(files.cluster), config.node.id, &hosts)?;
    durable_fs::create_file(&tls.cert, issued.cert_pem.as_bytes(), Access::Public)?;
    durable_fs::create_file(&tls.key, issued.key_pem.as_bytes(), Access::Private)?;
    check_node_certificate(&config, None)?;

    let mut table: Table = files.config.parse().map_err(|_invalid| channel::not_understood())?;
    if config.backup.dir.is_some() {
        set_key(&mut table, "backup.dir", host.backup_dir());
    }
    let text = format!(
        "# Node {} of cluster {}. See node.example.toml for all keys.\n\n{table}",
        config.node.id, config.cluster.name
    );
    durable_fs::create_dir(&config.node.data_dir)?;
    Ok(durable_fs::create_file(&config.file, text.as_bytes(), Access::Public)?)
}

/// Returns the genesis for the node of `config`, if `invite` has sent one.
pub(super) fn genesis(files: &NodeFiles, config: &Config) -> Result<Option<Genesis>, NodeError> {
    let adopt = |bytes: &Contents| adopt_genesis(config, ClusterId(files.cluster), &bytes.0);
    files.genesis.as_ref().map(adopt).transpose().map_err(|problem| {
        NodeError::Usage(format!("the inviting node's genesis is invalid: {problem}"))
    })
}

/// Creates the admitted store in the empty data directory of `config`.
pub(super) fn create_store(
    config: &Config,
    genesis: &Genesis,
    store: StoreId,
) -> Result<(), NodeError> {
    let dir = &config.node.data_dir;
    // A log without a genesis would count as damaged.
    durable_fs::replace_file(&Genesis::path(dir), &genesis.encode(), Access::Private)?;
    let io: Arc<dyn Io> = Arc::new(RealIo::new(dir).map_err(NodeError::io("open", dir))?);
    let identity = Identity { cluster: genesis.cluster.0, node: genesis.node.0, store: store.0 };
    Log::create(&io, identity, &log_options(config)).map_err(NodeError::Log)?;
    // That file shows that a node has run, and a repeated `join` would then refuse to replace the directory.
    Ok(durable_fs::remove_file(&dir.join(LOG_LOCK))?)
}
