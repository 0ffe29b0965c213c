//! Startup parameters of a replica: persistent state, timing and limits.

use std::collections::BTreeMap;

use election::{EntryId, HardState, Index, Micros, NodeId, StoreId, Term, Ticket, VoterId};
use wal::FaultyRange;

use crate::{
    ClusterConfig, Lineage,
    codec::{APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, PAYLOAD_BYTES_MAX},
};

/// The state that a node loads from its data directory at startup.
#[derive(Clone, Debug)]
pub struct Boot {
    /// This node's id and store id.
    pub me: VoterId,
    /// The configuration at index 0, as `node init` wrote it.
    pub genesis: ClusterConfig,
    /// Term and vote.
    pub hard_state: HardState,
    /// Store bindings recorded by `Op::Bind`. A node that is listed here is bound. Otherwise this is its first
    /// start, and it must be bound by its peers before it votes.
    pub bindings: BTreeMap<NodeId, StoreId>,
    /// Whether this data directory joined an existing cluster, with only the genesis copied from a peer. Such a
    /// node is not a genesis voter, whatever its id: it neither binds nor is bound, and waits until a later
    /// configuration names it.
    pub joined: bool,
    /// The first index still in the log; 1 if the log was never purged.
    pub first: Index,
    /// The index of the fold's initial state, which is known to be committed. At least `first - 1`; 0 if the fold
    /// starts empty.
    pub commit: Index,
    /// The last persisted hint of the newest entry that is committed and durable here. A stale or missing hint only
    /// costs time.
    pub committed: EntryId,
    /// The id of this start of the data directory: see [`Watermark::run`](crate::Watermark::run).
    pub run: u64,
    /// The last entry of the log; term 0 and index 0 when there is none.
    pub last: EntryId,
    /// The first index of each term in the log, ascending. The list starts with the entry before `first`.
    pub term_runs: Vec<(Index, Term)>,
    /// Every configuration entry, including those before `first`, ascending.
    pub configs: Vec<(Index, ClusterConfig)>,
    /// The epochs of the checkpoint and of the log after it.
    pub lineage: Lineage,
    /// The unreadable ranges found when the log was opened.
    pub faulty: Vec<FaultyRange>,
    /// The newest durable ticket; the first operation gets the next one.
    pub ticket: Ticket,
    /// The seed of the replica's random number generator. Differs at each start.
    pub seed: u64,
    /// The newest feature level that this build understands.
    pub level: u16,
    /// Timeouts and intervals.
    pub timing: Timing,
    /// Size and queue limits.
    pub limits: Limits,
}

/// Timeouts and intervals. The timeouts are lower bounds, which grow with the measured latency.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Timing {
    /// The heartbeat interval.
    pub heartbeat: Micros,
    /// The time without a message from the leader after which a follower of rank 0 campaigns. A voter also refuses
    /// votes for this long after a message from the leader.
    pub election_timeout: Micros,
    /// The delay between the campaigns of successive ranks.
    pub slot: Micros,
    /// The maximum random delay added to a campaign.
    pub jitter: Micros,
    /// A leader steps down if no election quorum has responded for this long.
    pub quorum_timeout: Micros,
    /// The time after which an empty append checks whether unacknowledged ones were dropped.
    pub append_retry: Micros,
    /// The timeout of a request to the leader.
    pub request_timeout: Micros,
    /// A leader steps down if its disk completes no write for this long (trap 32).
    pub disk_stall: Micros,
    /// A learner is promoted to voter after keeping up for this long (trap 25).
    pub promote_after: Micros,
}

/// Size and queue limits. Sizes count the payload plus [`crate::ENTRY_OVERHEAD_BYTES`] per entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Limits {
    /// Payload bytes of one entry, including the timestamp.
    pub entry_bytes_max: usize,
    /// Bytes of one append (at least one entry always fits).
    pub append_bytes_max: usize,
    /// Entries of one append.
    pub append_entries_max: usize,
    /// Bytes sent to a peer and not acknowledged.
    pub inflight_bytes_max: usize,
    /// Appends sent to a peer and not acknowledged. The default leaves the limit to the bytes, except for tiny appends,
    /// whose frames and responses would otherwise fill their lanes.
    pub inflight_appends_max: usize,
    /// Bytes of the leader's own entries that wait for commit.
    pub uncommitted_bytes_max: usize,
    /// Proposals of this node's clients that wait for their outcome.
    pub pending_proposals_max: usize,
    /// Reads that wait for a quorum round.
    pub pending_reads_max: usize,
    /// Bytes of recent entries kept in memory; more only while they are not yet durable.
    pub tail_bytes_max: usize,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Micros::from_millis(50),
            election_timeout: Micros::from_millis(150),
            slot: Micros::from_millis(40),
            jitter: Micros::from_millis(30),
            quorum_timeout: Micros::from_millis(300),
            append_retry: Micros::from_millis(150),
            request_timeout: Micros::from_millis(500),
            disk_stall: Micros::from_millis(1_000),
            promote_after: Micros::from_millis(2_000),
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            entry_bytes_max: 64 << 10,
            append_bytes_max: 256 << 10,
            append_entries_max: 1_024,
            inflight_bytes_max: 4 << 20,
            inflight_appends_max: 1_024,
            uncommitted_bytes_max: 16 << 20,
            pending_proposals_max: 16_384,
            pending_reads_max: 16_384,
            tail_bytes_max: 16 << 20,
        }
    }
}

impl Limits {
    /// Asserts that all limits fit in a frame and are large enough to allow progress.
    pub(crate) fn check(&self) {
        assert!(self.append_bytes_max <= APPEND_BYTES_MAX, "an append fits a frame");
        assert!(self.append_entries_max <= APPEND_ENTRIES_MAX, "an append fits a frame");
        assert!(self.entry_bytes_max <= PAYLOAD_BYTES_MAX, "an entry fits a frame");
        let windows = [self.append_entries_max, self.inflight_bytes_max, self.inflight_appends_max];
        assert!(windows.iter().all(|max| *max > 0), "flow control windows must not be zero");
    }
}
