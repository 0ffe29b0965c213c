//! Turns a node's configuration and genesis into the parameters of its replicated log.

use std::{fs, io, os::unix::fs::MetadataExt as _, path::Path, sync::Arc};

use election::Micros;
use engine::{
    allocator::NodeMemory,
    backup::contents::Contents,
    config::{Config, size},
    feature_level,
    genesis::Genesis,
    monitor::NodeMonitor,
    peers::checksums,
    program_name::PROGRAM,
};
use machine::Chat;
use replicated_log::{
    Launch,
    backup::{self, Seed},
    setup::{Setup, Tuning, timing},
    threads::{Deployment, boot_record},
};
use replication::{Limits, Member, quic::TlsOptions};
use rustix::{
    fs::{Access, access},
    io::Errno,
    process::geteuid,
};

use super::join;
use crate::{certs, error::NodeError};

/// Damage to the state is found at a checkpoint. In a quiet team, it would otherwise outlast all scheduled backups.
const CHECKPOINT_INTERVAL: Micros = Micros::from_millis(24 * 3_600_000);

/// Describes the replicated log of the node in `config`.
pub(super) fn launch(
    config: &Config,
    monitor: &NodeMonitor,
) -> Result<(Genesis, Launch<Chat>), NodeError> {
    let deployment = Deployment { monitor: Arc::new(monitor.clone()), ..deployment(config)? };
    let genesis = own_genesis(config)?;
    let (data_dir, digest) =
        (config.node.data_dir.clone(), genesis.backup.filter(|_| !genesis.joined));
    let launch = Launch {
        setup: setup(config, &genesis),
        deployment,
        initial: Chat::new(genesis.chat()),
        clock: monitor.clock.log_clock(),
        prepare: Box::new(move |disk, archive| {
            let Some(expected) = digest else { return Ok(()) };
            backup::import(&data_dir, disk, archive, &format!("{PROGRAM} restore"), |path| {
                let Contents { id, live, level, digest, .. } = Contents::without_pieces(path)?;
                Ok((digest == expected).then_some(Seed { id, live, level }))
            })
        }),
        fork_advice: format!("See `{PROGRAM} salvage --help`."),
        closes_itself: false,
    };
    if config.cluster.fence.is_some() && config.cluster.fence_timeout_ms.is_none() {
        tracing::warn!(
            "cluster.fence_timeout_ms is not set: a fence command that takes longer than 2 s can switch off both \
             nodes of a partitioned pair"
        );
    }
    Ok((genesis, launch))
}

/// Reads the genesis, and checks that it and the certificate belong to this node.
fn own_genesis(config: &Config) -> Result<Genesis, NodeError> {
    let data_dir = &config.node.data_dir;
    let genesis = Genesis::load(data_dir)?.ok_or_else(|| NodeError::NoGenesis(data_dir.clone()))?;
    genesis.check_owner(config)?;
    certs::check_node_certificate(config, Some(&genesis))?;
    Ok(genesis)
}

fn setup(config: &Config, genesis: &Genesis) -> Arc<Setup> {
    let Config { storage, cluster, .. } = config;
    // A node that is alone in its genesis, but whose `node.toml` names others, may be an old copy: the cluster may
    // have grown since.
    let may_be_stale_copy = genesis.nodes.len() == 1 && cluster.nodes.len() > 1;
    Arc::new(Setup {
        node: config.node.id,
        cluster: genesis.cluster.0,
        genesis: genesis.config(),
        genesis_bytes: genesis.encode().into(),
        joined: genesis.joined || may_be_stale_copy,
        seeds: join::others(config).collect(),
        addresses: addresses(config),
        level: feature_level::supported(),
        // The chat passes through all levels again after a restore.
        restored_level: 0,
        timing: timing(config.timing.heartbeat_ms, config.timing.election_ms),
        limits: Limits::default(),
        log: log_options(config),
        checkpoint_bytes: storage.checkpoint_bytes,
        check_memory: storage.verify_checkpoints.then(|| Arc::new(NodeMemory) as _),
        fence_timeout_ms: cluster.fence.as_ref().and(cluster.fence_timeout_ms),
        preferred_survivor: cluster.preferred_survivor,
        tuning: Tuning { checkpoint_interval: Some(CHECKPOINT_INTERVAL), ..Tuning::default() },
    })
}

pub(crate) fn log_options(Config { storage, .. }: &Config) -> wal::Options {
    wal::Options {
        segment_bytes: storage.segment_bytes,
        spare_segments: size(storage.spare_segments),
        ..wal::Options::default()
    }
}

/// The addresses in `node.toml`. A proxy's URL is left out, because it is used in place of the stored one.
fn addresses(config: &Config) -> Vec<Member> {
    let forwarded = config.forwarded_client_urls();
    let members = config.cluster.nodes.iter().map(|node| {
        let is_forwarded = forwarded.iter().any(|(id, _)| *id == node.id);
        let client = if is_forwarded { String::new() } else { node.client.to_string() };
        Member { node: node.id, store: None, peer: node.peer.to_string(), client }
    });
    members.collect()
}

/// Fails if this user may not use the data directory. Otherwise the error would name some file in it.
pub(super) fn check_access(dir: &Path) -> Result<(), NodeError> {
    if access(dir, Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK) != Err(Errno::ACCESS) {
        return Ok(());
    }
    let metadata = fs::metadata(dir).map_err(NodeError::io("open", dir))?;
    let (owner, mode, me) = (metadata.uid(), metadata.mode() & 0o777, geteuid().as_raw());
    let fix = if owner == me { "chmod u+rwx".to_owned() } else { format!("chown -R {me}") };
    let problem = format!(
        "Permission denied: its owner is user {owner}, its mode is {mode:o}, and the node runs as user {me}; correct \
         that with `{fix}`"
    );
    let error = io::Error::new(io::ErrorKind::PermissionDenied, problem);
    Err(NodeError::io("use the data directory", dir)(error))
}

/// Describes the node's place on this host, without metrics.
pub(super) fn deployment(config: &Config) -> Result<Deployment, NodeError> {
    let others = config.cluster.nodes.iter().filter(|node| node.id != config.node.id);
    Ok(Deployment {
        data_dir: config.node.data_dir.clone(),
        runtime_dir: boot_record::default_directory(),
        listen: config.listen.peer,
        tls: read_tls(config)?,
        reserve_bytes: config.storage.reserve_bytes,
        scrub_bytes_per_s: config.storage.scrub_bytes_per_s,
        queued_requests: size(config.limits.queued_requests),
        fence: config.cluster.fence.clone(),
        peer_directories: others
            .filter_map(|node| Some((node.id, node.data_dir.clone()?)))
            .collect(),
        checksums: checksums(config),
        monitor: Arc::new(()),
    })
}

/// Reads the CA, certificate and key for peer connections.
pub(super) fn read_tls(config: &Config) -> Result<TlsOptions, NodeError> {
    let read = |path: &Path| tls_common::read_pem(path).map_err(NodeError::io("read", path));
    Ok(TlsOptions {
        ca_pem: read(&config.tls.ca)?,
        cert_pem: read(&config.tls.cert)?,
        key_pem: read(&config.tls.key)?,
    })
}
