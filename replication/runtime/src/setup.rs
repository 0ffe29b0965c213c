//! The parameters of a node's step machines.

use std::sync::Arc;

use bytes::Bytes;
use election::{Micros, NodeId};
use replication::{ClusterConfig, Limits, Timing};

use crate::{check::Memory, start::Levels};

/// The parameters of one node.
#[derive(Clone, Debug)]
pub struct Setup {
    pub node: NodeId,
    pub cluster: u128,
    /// The configuration at index 0.
    pub genesis: ClusterConfig,
    /// The application's description of the cluster, which a joining node can request.
    pub genesis_bytes: Bytes,
    /// The node did not found the cluster, or may be an old copy of one that did. It never bootstraps a cluster.
    pub joined: bool,
    /// The nodes to contact while this one is not in the configuration.
    pub seeds: Vec<(NodeId, String)>,
    /// The addresses that the operator has configured. They are dialled in addition to the stored ones.
    pub addresses: Vec<replication::Member>,
    /// The highest feature level that this node supports.
    pub level: u16,
    /// See [`Levels::restored`].
    pub restored_level: u16,
    pub timing: Timing,
    pub limits: Limits,
    pub log: wal::Options,
    /// Log bytes between checkpoints.
    pub checkpoint_bytes: u64,
    /// The memory into which each new checkpoint is loaded before the node relies on it, or `None` for no such check.
    pub check_memory: Option<Arc<dyn Memory>>,
    /// The time limit of this node's fence command, if it has one with a limit.
    pub fence_timeout_ms: Option<u64>,
    /// See [`Replica::prefer_survivor`](replication::Replica::prefer_survivor).
    pub preferred_survivor: Option<NodeId>,
    pub tuning: Tuning,
}

impl Setup {
    pub(crate) const fn levels(&self) -> Levels {
        Levels { restored: self.restored_level, supported: self.level }
    }
}

/// Thresholds and pauses that no operator sets. A simulator shrinks them, so that a short run with little load
/// reaches every path.
#[derive(Clone, Copy, Debug)]
pub struct Tuning {
    /// Commits per 50 ms above which the load is high. 64 clients cause several times as many, one client half as many.
    pub high_load_entries: u64,
    /// Commits per 50 ms above which writes are back to back, which takes a program rather than people typing.
    pub steady_load_entries: u64,
    /// The largest batch that the consensus thread applies itself.
    pub inline_entries_max: u64,
    /// The entries between two samples of the state's hash. It is the same on all nodes.
    pub hash_sample_interval: u64,
    /// The bytes that one step of a compaction reads and writes.
    pub compaction_step_bytes: usize,
    /// The time without progress after which a state transfer or a repair tries another node.
    pub response_timeout: Micros,
    /// The delay before a checkpoint or a compaction that lacked disk space is retried.
    pub disk_full_retry: Micros,
    /// The first and the longest backoff after no connected node could repair a part.
    pub repair_backoff: (Micros, Micros),
    /// The first and the longest backoff after a checkpoint has failed its check.
    pub check_backoff: (Micros, Micros),
    /// The first backoff after that check has ended the process.
    pub crash_backoff: Micros,
    /// The pause between two compactions that split history files of an older layout.
    pub split_interval: Micros,
    /// The longest delay between a checkpoint and the erasure of dead entries, whatever the state machine allows.
    pub erase_delay_max: Micros,
    /// The longest time for which a node runs without a checkpoint, which is when it finds damage to its state.
    pub checkpoint_interval: Option<Micros>,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            high_load_entries: 200,
            steady_load_entries: 25,
            inline_entries_max: 256,
            hash_sample_interval: 1_024,
            compaction_step_bytes: 1 << 20,
            response_timeout: Micros::from_millis(10_000),
            disk_full_retry: Micros::from_millis(5_000),
            repair_backoff: (Micros::from_millis(10_000), Micros::from_millis(300_000)),
            check_backoff: (Micros::from_millis(10_000), Micros::from_millis(3_600_000)),
            crash_backoff: Micros::from_millis(600_000),
            split_interval: Micros::from_millis(10_000),
            erase_delay_max: Micros(u64::MAX),
            checkpoint_interval: None,
        }
    }
}

/// Derives the timers from the two settings. The quorum timeout always spans several heartbeats, however slow they
/// are, and no other timer gives up on a leader before the election timeout does.
#[must_use]
pub fn timing(heartbeat_ms: u64, election_ms: u64) -> Timing {
    let default = Timing::default();
    let election_timeout = Micros::from_millis(election_ms);
    Timing {
        heartbeat: Micros::from_millis(heartbeat_ms),
        election_timeout,
        quorum_timeout: default.quorum_timeout.max(election_timeout.plus(election_timeout)),
        request_timeout: default.request_timeout.max(election_timeout.times(2)),
        disk_stall: default.disk_stall.max(election_timeout),
        ..default
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quorum_timeout_spans_several_slow_heartbeats() {
        assert_eq!(timing(50, 150), Timing::default());
        for (heartbeat_ms, election_ms) in [(5, 10), (150, 300), (5_000, 10_000), (5_000, 60_000)] {
            let timing = timing(heartbeat_ms, election_ms);
            assert!(timing.quorum_timeout >= Micros::from_millis(4 * heartbeat_ms));
            assert!(timing.quorum_timeout > timing.election_timeout);
            assert!(timing.request_timeout.min(timing.disk_stall) >= timing.election_timeout);
        }
    }
}
