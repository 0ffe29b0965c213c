//! Loads a node's genesis, log and identity at startup.
//!
//! The store id is generated at a data directory's first start, and is durable before any peer sees it.

use std::{
    net::SocketAddr,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use election::{EntryId, HardState, Index, Micros, NodeId, StoreId, Term, Ticket, VoterId};
use engine::{
    clock::Clock,
    config::Config,
    datadir::{liveness_lock::LivenessLock, peer_watermarks::WatermarkFile},
    feature_level,
    file_error::FileError,
    genesis::{Genesis, random_u128},
    history::{Start, StateError},
    metrics::{Disk, TimedIo},
};
use replication::{
    Boot as ReplicaBoot, ClusterConfig, Limits, Lineage, Replica, Timing, Watermarks,
    quic::{self, QueueLimits, TlsOptions},
};
use tokio::sync::mpsc;
use wal::{Archive, Io, Log, RealIo, Recovery};

use crate::{certs, cli::restore, error::NodeError, run::fsync_check};

/// The state loaded from disk at startup.
pub(super) struct Boot {
    pub(super) me: VoterId,
    pub(super) replica: Replica,
    pub(super) log: Log,
    pub(super) archive: Archive,
    /// The fold's initial state.
    pub(super) start: Start,
    /// The genesis, for nodes that join.
    pub(super) genesis: Bytes,
    /// The initial chat state.
    pub(super) chat: chat::Genesis,
    /// The liveness lock. `None` if the disk is too full to create it.
    pub(super) lock: Option<LivenessLock>,
    cluster: u128,
    run: u64,
    /// The watermarks of the peers' stores.
    pub(super) peer_watermarks: (Option<WatermarkFile>, Watermarks),
    tls: TlsOptions,
}

/// Queue limits per peer: several maximum-size appends, and a few control messages.
pub(super) const QUEUES: QueueLimits =
    QueueLimits { control_bytes: 1 << 20, log_bytes: 16 << 20, bulk_bytes: 4 << 20 };

impl Boot {
    pub(super) fn transport_options(
        &self,
        listen: SocketAddr,
        events: mpsc::Sender<quic::Event>,
    ) -> quic::Options {
        quic::Options {
            me: self.me,
            cluster: self.cluster,
            listen,
            tls: self.tls.clone(),
            epoch: self.run,
            events,
            queues: QUEUES,
        }
    }
}

/// A data directory that has been verified to belong to this node, and its log.
pub(super) struct Opened {
    pub(super) genesis: Genesis,
    pub(super) io: Arc<dyn Io>,
    pub(super) log: Log,
    options: wal::Options,
    recovery: Recovery,
    took: Duration,
}

impl Opened {
    /// Opens the data directory in `config`, creating the log at the first start.
    pub(super) fn new(config: &Config, metrics: &Disk) -> Result<Self, NodeError> {
        let data_dir = &config.node.data_dir;
        let genesis = Genesis::load(data_dir)?;
        let genesis = genesis.ok_or_else(|| NodeError::NoGenesis(data_dir.clone()))?;
        genesis.check_owner(config)?;
        certs::check_node_certificate(config, Some(&genesis))?;
        let options = log_options(config);
        let failed = |source| wal::Error::Io { action: "open", path: data_dir.clone(), source };
        let disk = RealIo::new(data_dir).map_err(failed)?;
        let io: Arc<dyn Io> = Arc::new(TimedIo::new(disk, metrics.clone()));
        if !Log::exists(&io)? {
            let (cluster, node) = (genesis.cluster.0, config.node.id.0);
            let identity = wal::Identity { cluster, node, store: random_u128() };
            Log::create(&io, identity, &options)?;
        }
        let started = Instant::now();
        let (log, recovery) = Log::open(Arc::clone(&io), options.clone())?;
        let took = started.elapsed();
        check_identity(config, &genesis, &recovery)?;
        Ok(Self { genesis, io, log, options, recovery, took })
    }

    /// Opens the archive. Fails with [`StateError::NoState`] if it is corrupt.
    pub(super) fn archive(&self) -> Result<Archive, StateError> {
        let archive = Archive::open(Arc::clone(&self.io), self.recovery.identity, &self.options);
        archive.map_err(|error| {
            let is_damaged = matches!(
                &error,
                wal::Error::Damaged { damage, .. } if *damage != wal::Damage::Misplaced
            );
            if !is_damaged {
                return error.into();
            }
            tracing::error!(error = &error as &dyn std::error::Error, "archive");
            StateError::NoState
        })
    }
}

/// Opens the data directory in `config` and loads the startup state.
pub(super) fn open(config: &Config, clock: &Clock, metrics: &Disk) -> Result<Boot, NodeError> {
    let data_dir = &config.node.data_dir;
    let tls = read_tls(config)?;
    let opened = Opened::new(config, metrics)?;
    // The check writes to the directory, so it runs only after ownership is verified.
    fsync_check::check(data_dir);
    let archive = opened.archive()?;
    let Opened { genesis, log, recovery, took, .. } = opened;
    restore::import_backup(data_dir, &genesis, recovery.last.0 == 0, &archive)?;
    let chat = genesis.chat();
    let start = Start::read(&archive, recovery.first_index..=recovery.last.0, chat)?;
    let (held, base) = (recovery.last.0, (start.at.index.0, start.at.term.0));
    let sole_voter_config = sole_voter_config(config.node.id, &genesis, &recovery, &start);
    // A sole voter needs an intact log if no other node can repair it, or if the checkpoint is about to replace
    // entries that only this log had.
    if sole_voter_config.as_ref().is_some_and(|config| config.is_single_node() || held < base.0) {
        recovery.check_whole()?;
    }
    // Only a sole voter does this. Otherwise the peers know which tail was committed and supply the live entries.
    if sole_voter_config.is_some() && held < base.0 && archive.upto() < held {
        archive.take_over(&log.reader(), start.state.live().collect(), base.0)?;
    }
    let (log, recovery, lineage) = start.head.continue_log(log, recovery, start.at)?;
    // Reading the lineage can find damage that opening the log did not.
    if sole_voter_config.is_some_and(|config| config.is_single_node()) {
        recovery.check_whole()?;
    }
    if recovery.last == base && held != base.0 {
        tracing::info!(index = base.0, held, "the log restarts after the checkpoint");
    }
    metrics.record_open(took, recovery.scanned_bytes, log.reader());
    for wal::Found { path, damage, .. } in &recovery.rebuilt {
        tracing::warn!(path = %path.display(), %damage, "a log file was lost and has been recreated");
    }
    for wal::FaultyRange { first, last, kind, .. } in &recovery.faulty {
        tracing::error!(
            first,
            last,
            ?kind,
            "entries cannot be read: fetching them from the other nodes"
        );
    }
    let (last_index, last_term) = recovery.last;
    tracing::info!(
        last_index,
        last_term,
        tail = ?recovery.tail,
        scanned_bytes = recovery.scanned_bytes,
        ?took,
        "log open"
    );
    if !log.writes_directly() {
        tracing::debug!("the log's file system does not support direct I/O: using the page cache");
    }
    let me = VoterId { node: config.node.id, store: StoreId(recovery.identity.store) };
    let lock = acquire_liveness_lock(data_dir, me.store)?;
    let watermarks = open_watermarks(data_dir);
    // The run id: the directory's open count, and random bits that distinguish two copies of the directory.
    let run = u64::from(recovery.epoch) << 32 | random_u64()? >> 32;
    let committed = watermarks.1.committed;
    let stored = StoredState { genesis: &genesis, recovery: &recovery, start: &start, committed };
    let boot = replica_boot(config, &stored, me, run)?;
    let boot = ReplicaBoot { lineage, ..boot };
    Ok(Boot {
        me,
        genesis: genesis.encode().into(),
        chat,
        lock,
        cluster: genesis.cluster.0,
        run,
        peer_watermarks: watermarks,
        tls,
        // Read the clock now: a sole voter's wait for other nodes starts once they can reach it, however long
        // startup took.
        replica: Replica::new(clock.now(), boot),
        log,
        archive,
        start,
    })
}

fn log_options(config: &Config) -> wal::Options {
    let storage = &config.storage;
    wal::Options {
        segment_bytes: storage.segment_bytes,
        spare_segments: usize::try_from(storage.spare_segments).unwrap_or(usize::MAX),
        ..wal::Options::default()
    }
}

/// Acquires the liveness lock before any message is sent. A fencing node may hold it briefly.
fn acquire_liveness_lock(
    data_dir: &Path,
    disk: StoreId,
) -> Result<Option<LivenessLock>, NodeError> {
    match LivenessLock::claim(data_dir, disk) {
        Ok(lock) => Ok(Some(lock)),
        Err(error) if error.kind() == std::io::ErrorKind::StorageFull => {
            tracing::warn!(%error, "cannot create the liveness lock: nodes on this host cannot detect whether this one is down");
            Ok(None)
        }
        Err(error) => Err(NodeError::io("lock", data_dir)(error)),
    }
}

/// Opens the watermark file. The node still starts if a full disk prevents creating it.
fn open_watermarks(data_dir: &Path) -> (Option<WatermarkFile>, Watermarks) {
    match WatermarkFile::open(data_dir) {
        Ok((file, watermarks)) => (Some(file), watermarks),
        Err(error) => {
            tracing::warn!(%error, "cannot open the watermark file: peer watermarks are not saved until the next start");
            (None, Watermarks::default())
        }
    }
}

/// Reads the CA, certificate and key for peer connections.
pub(super) fn read_tls(config: &Config) -> Result<TlsOptions, NodeError> {
    let read = |path: &Path| engine::pem::read(path).map_err(NodeError::io("read", path));
    Ok(TlsOptions {
        ca_pem: read(&config.tls.ca)?,
        cert_pem: read(&config.tls.cert)?,
        key_pem: read(&config.tls.key)?,
    })
}

/// The newest configuration on the disk, if this node is its only voter.
fn sole_voter_config(
    me: NodeId,
    genesis: &Genesis,
    recovery: &Recovery,
    start: &Start,
) -> Option<ClusterConfig> {
    // A log that lost its end can be older than the checkpoint.
    let later = recovery.configs.last().filter(|entry| entry.index > start.at.index.0);
    let newest = match later.or_else(|| start.head.configs.last()) {
        // A configuration that cannot be read is reported later.
        Some(entry) => ClusterConfig::decode(&entry.payload).ok()?,
        None => genesis.config(),
    };
    newest.voters.iter().map(|member| member.node).eq([me]).then_some(newest)
}

/// Rejects a log that belongs to another node or cluster.
fn check_identity(
    config: &Config,
    genesis: &Genesis,
    recovery: &Recovery,
) -> Result<(), NodeError> {
    let identity = recovery.identity;
    if identity.cluster == genesis.cluster.0 && identity.node == config.node.id.0 {
        return Ok(());
    }
    Err(FileError::ForeignData {
        path: config.node.data_dir.clone(),
        found: format!("node {} of cluster {:032x}", identity.node, identity.cluster),
        expected: format!("node {} of cluster {}", config.node.id, genesis.cluster),
    }
    .into())
}

/// The state on disk from which the replica starts.
struct StoredState<'a> {
    genesis: &'a Genesis,
    recovery: &'a Recovery,
    start: &'a Start,
    committed: EntryId,
}

fn replica_boot(
    config: &Config,
    stored: &StoredState<'_>,
    me: VoterId,
    run: u64,
) -> Result<ReplicaBoot, NodeError> {
    let &StoredState { genesis, recovery, start, committed } = stored;
    let configs = start.head.configs_with(start.at.index, &recovery.configs);
    let configs = configs.map_err(|(index, error)| NodeError::UnreadableConfig {
        index,
        reason: error.to_string(),
    })?;
    let (last_index, last_term) = recovery.last;
    // A node that is alone in its genesis, but whose `node.toml` names others, may be an old copy: the cluster may
    // have grown since.
    let may_be_stale_copy = genesis.nodes.len() == 1 && config.cluster.nodes.len() > 1;
    Ok(ReplicaBoot {
        me,
        genesis: genesis.config(),
        hard_state: HardState {
            term: Term(recovery.hard_state.term),
            voted_for: recovery
                .hard_state
                .voted_for
                .map(|vote| VoterId { node: NodeId(vote.node), store: StoreId(vote.store) }),
        },
        bindings: recovery
            .bindings
            .iter()
            .map(|(node, store)| (NodeId(*node), StoreId(*store)))
            .collect(),
        joined: genesis.joined || may_be_stale_copy,
        first: Index(recovery.first_index),
        commit: start.at.index,
        committed,
        run,
        last: EntryId { term: Term(last_term), index: Index(last_index) },
        term_runs: recovery
            .term_runs
            .iter()
            .map(|(index, term)| (Index(*index), Term(*term)))
            .collect(),
        configs,
        lineage: Lineage::default(),
        faulty: recovery.faulty.clone(),
        ticket: Ticket(0),
        seed: random_u64()?,
        level: feature_level::supported(),
        timing: timing(config.timing.heartbeat_ms, config.timing.election_ms),
        limits: Limits::default(),
    })
}

/// Derives the timers from the two settings. The quorum timeout always spans several heartbeats, however slow they
/// are.
fn timing(heartbeat_ms: u64, election_ms: u64) -> Timing {
    let default = Timing::default();
    let election_timeout = Micros::from_millis(election_ms);
    Timing {
        heartbeat: Micros::from_millis(heartbeat_ms),
        election_timeout,
        quorum_timeout: default.quorum_timeout.max(election_timeout.plus(election_timeout)),
        ..default
    }
}

fn random_u64() -> Result<u64, NodeError> {
    getrandom::u64().map_err(|error| {
        let source = std::io::Error::other(error.to_string());
        NodeError::System { action: "generate a random number", source }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_starts_without_a_watermark_file() {
        let dir = tempfile::tempdir().unwrap();
        let (file, watermarks) = open_watermarks(&dir.path().join("no-such-dir"));
        assert!(file.is_none());
        assert_eq!(watermarks, Watermarks::default());
    }

    #[test]
    fn the_quorum_timeout_spans_several_slow_heartbeats() {
        assert_eq!(timing(50, 150), Timing::default());
        for (heartbeat_ms, election_ms) in [(5, 10), (150, 300), (5_000, 10_000), (5_000, 60_000)] {
            let timing = timing(heartbeat_ms, election_ms);
            assert!(timing.quorum_timeout >= Micros::from_millis(4 * heartbeat_ms));
            assert!(timing.quorum_timeout > timing.election_timeout);
        }
    }
}
