//! The options of one node, and their validation.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use election::NodeId;
use replication::{ClusterConfig, LINEAGE_LEVEL, Limits, Settings};

use super::{
    Error, ErrorKind,
    identity::{Identity, is_unused, member, port},
    metrics::Counters,
};
use crate::{
    setup::{Setup, Tuning, timing},
    threads::{DatabaseSpace, Deployment, boot_record, memory::HostMemory},
};

/// The lowest feature level. The levels below it lack fork detection.
pub const LEVEL_MIN: u16 = LINEAGE_LEVEL;
/// The requests that may wait for the node. Further callers wait for a place.
const QUEUED_REQUESTS_MAX: usize = 4_096;

/// The options of one node. Start with [`Options::new`], and change the fields that you need.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The directory from [`create_cluster`](super::create_cluster) or [`create_node`](super::create_node).
    pub directory: PathBuf,
    /// The directory for a small file that tells a restart from a reboot: see
    /// [`continue_alone`](crate::ReplicatedLog::continue_alone). It must outlast the process, and must not be part of a
    /// copy of `directory`. The default is below `$RUNTIME_DIRECTORY`, or else below the temporary directory.
    pub runtime_directory: PathBuf,
    /// The UDP address to listen on. The default is the node's address if that is an IP address, and otherwise its port
    /// on all IPv4 interfaces.
    pub listen: Option<SocketAddr>,
    /// Current members with their addresses, in addition to the founders. The members dial a node that they have
    /// admitted, so only a sole founder needs one, when it has lost its checkpoints. Its first `open` refuses them.
    ///
    /// After a move, list the new addresses here: they are dialled in addition to the stored ones, and this node's own
    /// replaces the one in its identity.
    pub seeds: Vec<(u64, String)>,
    /// The highest feature level that this version of the application supports. The default is [`LEVEL_MIN`].
    pub level: u16,
    /// The interval between heartbeats. The default is 50 ms.
    pub heartbeat: Duration,
    /// The shortest silence of a leader that starts an election. It grows with the measured round-trip and fsync
    /// times. The default is 150 ms.
    pub election_timeout: Duration,
    /// The bytes of log between two checkpoints. The default is 48 MiB. A larger state is written less often.
    pub checkpoint_bytes: u64,
    /// Whether each new checkpoint is loaded and compared with the state before the log is compacted. That briefly takes
    /// the memory or the disk space of another state. The default is true.
    pub verify_checkpoints: bool,
    /// Whether a few commands at a time are applied on the thread that sends heartbeats, which lowers the latency. That
    /// pauses by itself after a slow command. Turn it off if a single one can take about 100 ms. The default is true.
    /// A state on disk is never applied there.
    pub apply_inline: bool,
    /// The largest size of a log file: a multiple of 4 KiB, from 1 MiB to 1 GiB. The default is 64 MiB.
    pub segment_bytes: u64,
    /// The free disk space below which commands are refused. The default is 256 MiB.
    pub reserve_bytes: u64,
    /// The rate at which stored data is verified in the background, or 0 for never. The default is 8 MiB per second.
    pub scrub_bytes_per_s: u64,
}

impl Options {
    /// Returns the default options for the node in this directory.
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self {
            directory: directory.into(),
            runtime_directory: boot_record::default_directory(),
            listen: None,
            seeds: Vec::new(),
            level: LEVEL_MIN,
            heartbeat: Duration::from_millis(50),
            election_timeout: Duration::from_millis(150),
            checkpoint_bytes: 48 << 20,
            verify_checkpoints: true,
            apply_inline: true,
            segment_bytes: wal::Options::default().segment_bytes,
            reserve_bytes: 256 << 20,
            scrub_bytes_per_s: 8 << 20,
        }
    }

    /// Checks the options, and reads the node's identity.
    fn identity(&self, heartbeat_ms: u64, election_ms: u64) -> Result<Identity, Error> {
        if heartbeat_ms < 5 || election_ms > 60_000 || election_ms / 2 < heartbeat_ms {
            return Err(Error::invalid(
                "`heartbeat` must be at least 5 ms, and `election_timeout` at least twice that and at most a minute",
            ));
        } else if self.level < LEVEL_MIN {
            return Err(Error::invalid(format!("`level` must be at least {LEVEL_MIN}")));
        } else if self.checkpoint_bytes < 4_096 {
            return Err(Error::invalid("`checkpoint_bytes` must be at least 4096"));
        } else if let Some((node, address)) =
            self.seeds.iter().find(|(_, address)| port(address).is_none())
        {
            return Err(Error::invalid(format!(
                "the address of seed {node} must be HOST:PORT, not {address:?}"
            )));
        }
        let mut identity = Identity::read(&self.directory)?;
        identity.join_if_log_is_lost(&self.directory)?;
        if let Some((_, address)) = self.seeds.iter().find(|(node, _)| *node == identity.node) {
            identity.address.clone_from(address);
        }
        let (restored, has_others) = (
            identity.cluster.restored_level(),
            self.seeds.iter().any(|seed| seed.0 != identity.node),
        );
        if self.level < restored {
            let text = format!(
                "the cluster was restored at feature level {restored}, but `level` is {}: run a newer version",
                self.level
            );
            return Err(Error::new(ErrorKind::TooOld, text));
        } else if has_others
            && identity.cluster.founders.len() == 1
            && is_unused(&self.directory).map_err(Error::of)?
        {
            return Err(Error::invalid(format!(
                "{} belongs to a sole founder that has never run, but `seeds` names other nodes. To start the cluster, \
                 open it once without them. If the cluster already runs, delete the file UNUSED, and admit this node \
                 with `Change::Replace`",
                self.directory.display()
            )));
        }
        Ok(identity)
    }

    /// Combines the options with the node's identity.
    pub(super) fn resolve(
        self,
        counters: Arc<Counters>,
        is_on_disk: bool,
    ) -> Result<(Arc<Setup>, Deployment, Identity), Error> {
        let [heartbeat_ms, election_ms] = [self.heartbeat, self.election_timeout]
            .map(|span| u64::try_from(span.as_millis()).unwrap_or(u64::MAX));
        let identity = self.identity(heartbeat_ms, election_ms)?;
        let founders = &identity.cluster.founders;
        let seeds: BTreeMap<_, _> = founders
            .iter()
            .chain(&self.seeds)
            .filter(|(node, _)| *node != identity.node)
            .map(|(node, address)| (NodeId(*node), address.clone()))
            .collect();
        let log = wal::Options::default();
        let setup = Setup {
            node: NodeId(identity.node),
            cluster: identity.cluster.id()?,
            genesis: ClusterConfig::genesis(
                founders.iter().map(|(node, address)| member(*node, address)).collect(),
                Settings::default(),
            ),
            genesis_bytes: Bytes::new(),
            // A sole founder that knows of other nodes may be an old copy: the cluster has grown since.
            joined: identity.joined || founders.len() == 1 && !seeds.is_empty(),
            seeds: seeds.into_iter().collect(),
            addresses: self.seeds.iter().map(|(node, address)| member(*node, address)).collect(),
            level: self.level,
            restored_level: identity.cluster.restored_level(),
            timing: timing(heartbeat_ms, election_ms),
            limits: Limits::default(),
            log: wal::Options {
                segment_bytes: self.segment_bytes,
                small_segment_bytes: log.small_segment_bytes.min(self.segment_bytes),
                ..log
            },
            checkpoint_bytes: self.checkpoint_bytes,
            check_memory: self.verify_checkpoints.then(|| {
                if is_on_disk {
                    Arc::new(DatabaseSpace(self.directory.clone())) as _
                } else {
                    Arc::new(HostMemory) as _
                }
            }),
            fence_timeout_ms: None,
            preferred_survivor: None,
            tuning: if self.apply_inline {
                Tuning::default()
            } else {
                Tuning { inline_entries_max: 0, ..Tuning::default() }
            },
        };
        let any =
            || SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port(&identity.address).unwrap_or(0));
        let deployment = Deployment {
            data_dir: self.directory,
            runtime_dir: self.runtime_directory,
            listen: self.listen.or_else(|| identity.address.parse().ok()).unwrap_or_else(any),
            tls: identity.tls(),
            reserve_bytes: self.reserve_bytes,
            scrub_bytes_per_s: self.scrub_bytes_per_s,
            queued_requests: QUEUED_REQUESTS_MAX,
            fence: None,
            peer_directories: BTreeMap::new(),
            checksums: [0; 3],
            monitor: counters,
        };
        Ok((Arc::new(setup), deployment, identity))
    }
}
