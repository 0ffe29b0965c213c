//! What a node starts from: its genesis, its log, its identity.
//!
//! A data directory is first started exactly once: then the store id is drawn, and it is durable
//! before anybody hears it.

use std::{
    net::SocketAddr,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use election::{EntryId, HardState, Index, Micros, NodeId, StoreId, Term, Ticket, VoterId};
use replication::{
    Boot as ReplicaBoot, ClusterConfig, Limits, Lineage, Memory, Replica, Timing,
    quic::{self, QueueBounds, TlsOptions},
};
use tokio::sync::mpsc;
use wal::{Archive, Io, Log, RealIo, Recovery};

use crate::{
    alive::Alive,
    certs,
    clock::Clock,
    config::Config,
    error::NodeError,
    errors::FileError,
    genesis::{Genesis, random_u128},
    history::{Start, StateError},
    level,
    memory::MemoryFile,
    metrics::{Disk, TimedIo},
    restore,
    run::promise,
};

/// What the disk gives a node to start with.
pub(super) struct Boot {
    pub(super) me: VoterId,
    pub(super) replica: Replica,
    pub(super) log: Log,
    pub(super) archive: Archive,
    /// Where the fold begins.
    pub(super) start: Start,
    /// The genesis, for nodes that join.
    pub(super) genesis: Bytes,
    /// The chat before the first entry.
    pub(super) chat: chat::Genesis,
    /// The lock by which others on this machine know that the node lives; none where the disk has no room for it.
    pub(super) alive: Option<Alive>,
    cluster: u128,
    run: u64,
    /// What this node remembers of the others' disks.
    pub(super) memory: (Option<MemoryFile>, Memory),
    tls: TlsOptions,
}

/// How much may wait for each peer: several appends of the largest size, and few control messages.
pub(super) const QUEUES: QueueBounds =
    QueueBounds { control_bytes: 1 << 20, log_bytes: 16 << 20, bulk_bytes: 4 << 20 };

impl Boot {
    /// What the transport starts with.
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

/// A data directory that is this node's own, and its log.
pub(super) struct Opened {
    pub(super) genesis: Genesis,
    pub(super) io: Arc<dyn Io>,
    pub(super) log: Log,
    options: wal::Options,
    recovery: Recovery,
    took: Duration,
}

impl Opened {
    /// Open the data directory that `config` names; at its first start, make the log.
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
        let begun = Instant::now();
        let (log, recovery) = Log::open(Arc::clone(&io), options.clone())?;
        let took = begun.elapsed();
        check_identity(config, &genesis, &recovery)?;
        Ok(Self { genesis, io, log, options, recovery, took })
    }

    /// The archive behind the log. [`StateError::NoState`] when nobody can say what that is.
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

/// Open the data directory that `config` names; gives what the node starts with.
pub(super) fn open(config: &Config, clock: &Clock, metrics: &Disk) -> Result<Boot, NodeError> {
    let data_dir = &config.node.data_dir;
    let tls = read_tls(config)?;
    let opened = Opened::new(config, metrics)?;
    // The check writes to the directory, which is known to be this node's own only now.
    promise::check(data_dir);
    let archive = opened.archive()?;
    let Opened { genesis, log, recovery, took, .. } = opened;
    restore::take_up(data_dir, (&genesis, recovery.last.0 == 0), &archive)?;
    let chat = genesis.chat();
    let start = Start::read(&archive, recovery.first_index..=recovery.last.0, chat)?;
    let (held, base) = (recovery.last.0, (start.at.index.0, start.at.term.0));
    let alone = alone(config.node.id, &genesis, &recovery, &start);
    // Other nodes may have the entries that this log lost; but entries that only this log has are not given up for
    // a checkpoint.
    if alone.as_ref().is_some_and(|config| config.names_one_node() || held < base.0) {
        recovery.check_whole()?;
    }
    // Other nodes know which end of the log was committed, and give back the live entries.
    if alone.is_some() && held < base.0 && archive.upto() < held {
        archive.take_over(&log.reader(), start.state.live().collect(), base.0)?;
    }
    let (log, recovery, lineage) = start.head.continue_log(log, recovery, start.at)?;
    // Reading the lineage can find damage that opening the log did not.
    if alone.is_some_and(|config| config.names_one_node()) {
        recovery.check_whole()?;
    }
    if recovery.last == base && held != base.0 {
        tracing::info!(index = base.0, held, "the log begins anew behind the checkpoint");
    }
    metrics.opened(took, recovery.scanned_bytes, log.reader());
    for wal::Found { path, damage, .. } in &recovery.rebuilt {
        tracing::warn!(path = %path.display(), %damage, "a file of the log was lost and made anew");
    }
    for wal::FaultyRange { first, last, kind, .. } in &recovery.faulty {
        tracing::error!(first, last, ?kind, "entries cannot be read: asking the other nodes");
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
        tracing::debug!(
            "the file system of the log does not write past the page cache: through it"
        );
    }
    let me = VoterId { node: config.node.id, store: StoreId(recovery.identity.store) };
    let alive = claim(data_dir, me.store)?;
    let memory = remembered(data_dir);
    // The run's number: how often the directory was opened, and a mark by which two copies of the directory
    // differ.
    let run = u64::from(recovery.epoch) << 32 | random_u64()? >> 32;
    let boot = replica_boot(config, &genesis, (me, run), (&recovery, &start), memory.1.committed)?;
    let boot = ReplicaBoot { lineage, ..boot };
    Ok(Boot {
        me,
        genesis: genesis.encode().into(),
        chat,
        alive,
        cluster: genesis.cluster.0,
        run,
        memory,
        tls,
        // However long the start took: a lone voter listens for other nodes from now on, when they can reach it.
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

/// Take the lock `ALIVE` before anything leaves the process: a node that goes on alone may hold it for a moment.
fn claim(data_dir: &Path, disk: StoreId) -> Result<Option<Alive>, NodeError> {
    match Alive::claim(data_dir, disk) {
        Ok(alive) => Ok(Some(alive)),
        Err(error) if error.kind() == std::io::ErrorKind::StorageFull => {
            tracing::warn!(%error, "nodes on this machine cannot see whether this one is off");
            Ok(None)
        }
        Err(error) => Err(NodeError::io("lock", data_dir)(error)),
    }
}

/// What this node remembers of the others. A full disk, on which the file cannot be made, stops no node.
fn remembered(data_dir: &Path) -> (Option<MemoryFile>, Memory) {
    match MemoryFile::open(data_dir) {
        Ok((file, memory)) => (Some(file), memory),
        Err(error) => {
            tracing::warn!(%error, "what the other nodes' disks hold is not remembered before the next start");
            (None, Memory::default())
        }
    }
}

/// The files that this node and its peers know each other by.
pub(super) fn read_tls(config: &Config) -> Result<TlsOptions, NodeError> {
    let read = |path: &Path| crate::pem::read(path).map_err(NodeError::io("read", path));
    Ok(TlsOptions {
        ca_pem: read(&config.tls.ca)?,
        cert_pem: read(&config.tls.cert)?,
        key_pem: read(&config.tls.key)?,
    })
}

/// The newest configuration on the disk, if this node is its only voter.
fn alone(me: NodeId, genesis: &Genesis, found: &Recovery, start: &Start) -> Option<ClusterConfig> {
    // A log that lost its end can be older than the checkpoint.
    let later = found.configs.last().filter(|entry| entry.index > start.at.index.0);
    let newest = match later.or_else(|| start.head.configs.last()) {
        // A configuration that cannot be read is reported later.
        Some(entry) => ClusterConfig::decode(&entry.payload).ok()?,
        None => genesis.config(),
    };
    newest.voters.iter().map(|member| member.node).eq([me]).then_some(newest)
}

/// The log must be this node's own: a directory copied from another host is refused untouched.
fn check_identity(config: &Config, genesis: &Genesis, found: &Recovery) -> Result<(), NodeError> {
    let identity = found.identity;
    if identity.cluster == genesis.cluster.0 && identity.node == config.node.id.0 {
        return Ok(());
    }
    Err(FileError::ForeignData {
        path: config.node.data_dir.clone(),
        found: format!("node {} of cluster {:032x}", identity.node, identity.cluster),
        wanted: format!("node {} of cluster {}", config.node.id, genesis.cluster),
    }
    .into())
}

fn replica_boot(
    config: &Config,
    genesis: &Genesis,
    (me, run): (VoterId, u64),
    (recovery, start): (&Recovery, &Start),
    committed: EntryId,
) -> Result<ReplicaBoot, NodeError> {
    let configs = start.head.configs_with(start.at.index, &recovery.configs);
    let configs = configs.map_err(|(index, error)| NodeError::UnreadableConfig {
        index,
        reason: error.to_string(),
    })?;
    let (last_index, last_term) = recovery.last;
    // A node that is alone in its genesis, but whose `node.toml` names others, may be an old copy: the cluster may
    // have grown since.
    let is_late_alone = genesis.nodes.len() == 1 && config.cluster.nodes.len() > 1;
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
        joined: genesis.joined || is_late_alone,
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
        level: level::understood(),
        timing: timing(config.timing.heartbeat_ms, config.timing.election_ms),
        limits: Limits::default(),
    })
}

/// What follows from the two settings: a leader must hear several heartbeats answered before it may
/// take its voters for silent, however slow they are set.
fn timing(heartbeat_ms: u64, election_ms: u64) -> Timing {
    let default = Timing::default();
    let election_timeout = Micros::from_millis(election_ms);
    Timing {
        heartbeat: Micros::from_millis(heartbeat_ms),
        election_timeout,
        quorum_silence: default.quorum_silence.max(election_timeout.plus(election_timeout)),
        ..default
    }
}

fn random_u64() -> Result<u64, NodeError> {
    getrandom::u64().map_err(|error| {
        let source = std::io::Error::other(error.to_string());
        NodeError::System { action: "draw a random number", source }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_starts_where_nothing_can_be_remembered() {
        let dir = tempfile::tempdir().unwrap();
        let (file, memory) = remembered(&dir.path().join("no-such-folder"));
        assert!(file.is_none());
        assert_eq!(memory, Memory::default());
    }

    #[test]
    fn a_leader_bears_the_silence_between_slow_heartbeats() {
        assert_eq!(timing(50, 150), Timing::default());
        for (heartbeat_ms, election_ms) in [(5, 10), (150, 300), (5_000, 10_000), (5_000, 60_000)] {
            let timing = timing(heartbeat_ms, election_ms);
            assert!(timing.quorum_silence >= Micros::from_millis(4 * heartbeat_ms));
            assert!(timing.quorum_silence > timing.election_timeout);
        }
    }
}
