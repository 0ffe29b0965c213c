//! The application's metrics and its wording of log messages.

use std::{fmt, time::Duration};

use election::{NodeId, Term};
use replication::{Lane, Outcome, Role};
use wal::{Op, Reader, ScrubStep};

use super::timed_io::FileKind;
use crate::{
    node::Sample,
    notice::Notice,
    peers::health::{ClusterHealth, VoterView},
};

/// Receives measurements from a node's threads. No method may block.
pub trait Monitor: fmt::Debug + Send + Sync {
    /// The log is open, after this time and after reading this many bytes.
    fn opened(&self, _took: Duration, _scanned_bytes: u64, _log: Reader) {}
    /// An operation is about to be submitted to the log.
    fn submitted(&self, _ticket: u64, _op: &Op) {}
    /// The role, the term or the leader has changed.
    fn role_changed(&self, _before: Leadership, _after: Leadership) {}
    /// A consensus message was sent.
    fn sent(&self, _lane: Lane) {}
    fn proposals_ended(&self, _outcome: Outcome, _count: u64) {}
    /// Everything up to this ticket is fsynced.
    fn durable(&self, _ticket: u64) {}
    /// A file was synced, with this many bytes written since its last sync.
    fn synced(&self, _kind: FileKind, _took: Duration, _written: u64) {}
    fn free_space(&self, _bytes: u64) {}
    fn scrubbed(&self, _step: &ScrubStep) {}
    fn sample(
        &self,
        _sample: Sample<'_>,
        _queues: QueueLengths,
        _rtt: &dyn Fn(NodeId) -> Option<Duration>,
    ) {
    }

    fn notice(&self, notice: Notice<'_>) {
        notice.log();
    }

    /// Says why the cluster is down, and how to restore it.
    fn describe_outage(&self, health: &ClusterHealth, _voters: &VoterView) -> String {
        health.describe_outage()
    }
}

/// The monitor of an application without metrics.
impl Monitor for () {}

/// This node's role and its view of the leader in one term.
#[derive(Clone, Copy, Debug)]
pub struct Leadership {
    pub role: Role,
    pub term: Term,
    pub leader: Option<NodeId>,
}

/// The node's queue lengths.
#[derive(Clone, Copy, Debug, Default)]
pub struct QueueLengths {
    /// Bytes queued for the WAL writer.
    pub queue_bytes: usize,
    /// Operations in the writer's queue and the overflow queue.
    pub queue_ops: usize,
    /// Proposals without an outcome.
    pub proposals: usize,
}
