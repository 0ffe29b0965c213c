//! What a replica starts with: what its disk holds, how long things take, and how much there may be of them.

use std::collections::BTreeMap;

use election::{EntryId, HardState, Index, Micros, NodeId, StoreId, Term, Ticket, VoterId};
use wal::FaultyRange;

use crate::{
    ClusterConfig, Lineage,
    codec::{APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, PAYLOAD_BYTES_MAX},
};

/// What a node finds in its data directory when it starts.
#[derive(Clone, Debug)]
pub struct Boot {
    /// This node and its disk.
    pub me: VoterId,
    /// The configuration at index 0, as `node init` wrote it.
    pub genesis: ClusterConfig,
    /// Term and vote.
    pub hard_state: HardState,
    /// Which node is which disk, as remembered by `Op::Bind`. A node that finds itself in here is
    /// bound; one that does not is at its first start and asks the others before it votes.
    pub bindings: BTreeMap<NodeId, StoreId>,
    /// Whether this directory joined a cluster that had been founded: it got the genesis from a peer and holds
    /// nothing else of what was before. Such a node has no part in the genesis, whatever its number: it binds
    /// nobody there, nobody binds it, and it waits until a later configuration names it.
    pub joined: bool,
    /// The first entry that the log can still be asked for; 1 in a log that was never purged.
    pub first: Index,
    /// What is committed for certain: the entry at which the fold's first state stands. At least the entry before
    /// the first; 0 where the fold starts from nothing.
    pub commit: Index,
    /// The newest entry that this node knew to be committed, and durable here, when it last wrote that
    /// down; a lower one, or none, costs nothing but time.
    pub committed: EntryId,
    /// Which start of the data directory this is, of all that peers saw: see [`Seen::run`](crate::Seen::run).
    pub run: u64,
    /// The last entry of the log; term 0 and index 0 when there is none.
    pub last: EntryId,
    /// The first index of each run of entries of one term, from the entry before `first` on, ascending.
    pub term_runs: Vec<(Index, Term)>,
    /// All configuration entries that ever were in the log, ascending: also those before `first`.
    pub configs: Vec<(Index, ClusterConfig)>,
    /// The epochs of the checkpoint and of the log after it.
    pub lineage: Lineage,
    /// What the log holds and cannot read, as opening it found.
    pub faulty: Vec<FaultyRange>,
    /// The newest durable ticket; the first operation gets the next one.
    pub ticket: Ticket,
    /// The seed of everything that the replica draws at random; another one at each start.
    pub seed: u64,
    /// The newest feature level that this build understands.
    pub level: u16,
    /// How long things take.
    pub timing: Timing,
    /// How much there may be of messages, entries and requests.
    pub limits: Limits,
}

/// How long things take.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Timing {
    /// From one heartbeat to the next.
    pub heartbeat: Micros,
    /// Silence of the leader after which a follower of rank 0 asks for an election; also the span in
    /// which a voter that heard the leader refuses to elect another.
    pub election_timeout: Micros,
    /// Ranks stand for election this much apart.
    pub slot: Micros,
    /// At most this much is added at random.
    pub jitter: Micros,
    /// A leader that for so long has not heard an election quorum steps down.
    pub quorum_silence: Micros,
    /// An append unanswered for so long is probed for again.
    pub append_retry: Micros,
    /// A question to a leader unanswered for so long is given up.
    pub answer: Micros,
    /// A leader whose disk made nothing durable for so long steps down (trap 32).
    pub disk_stall: Micros,
    /// A learner that has kept up for so long becomes a voter (trap 25).
    pub promote_after: Micros,
}

/// How much there may be. Sizes count payload and [`crate::ENTRY_OVERHEAD_BYTES`] per entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Limits {
    /// Payload bytes of one entry, the stamp included.
    pub entry_bytes_max: usize,
    /// Bytes of one append (at least one entry always fits).
    pub append_bytes_max: usize,
    /// Entries of one append.
    pub append_entries_max: usize,
    /// Bytes sent to a peer and not acknowledged.
    pub inflight_bytes_max: usize,
    /// Appends sent to a peer and not acknowledged.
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
            quorum_silence: Micros::from_millis(300),
            append_retry: Micros::from_millis(150),
            answer: Micros::from_millis(500),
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
            inflight_appends_max: 16,
            uncommitted_bytes_max: 16 << 20,
            pending_proposals_max: 16_384,
            pending_reads_max: 16_384,
            tail_bytes_max: 16 << 20,
        }
    }
}

impl Limits {
    /// Checks that all limits are within the bounds of a frame, and none is so small that nothing would ever move.
    pub(crate) fn check(&self) {
        assert!(self.append_bytes_max <= APPEND_BYTES_MAX, "an append fits a frame");
        assert!(self.append_entries_max <= APPEND_ENTRIES_MAX, "an append fits a frame");
        assert!(self.entry_bytes_max <= PAYLOAD_BYTES_MAX, "an entry fits a frame");
        let windows = [self.append_entries_max, self.inflight_bytes_max, self.inflight_appends_max];
        assert!(windows.iter().all(|max| *max > 0), "a window lets something through");
    }
}
