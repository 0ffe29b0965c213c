//! The failover section of a node's report: its heartbeat, its fence command and its clock.
//!
//! These types are sent between nodes as postcard, which is positional. Do not add, reorder or skip fields.

use std::collections::BTreeMap;

use election::{Micros, NodeId};
use replication::ClusterConfig;
use serde::{Deserialize, Serialize};

use super::{PeerRecord, Report, Reports};
use crate::clock::ClockGap;

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct FailoverReport {
    pub heartbeat_ms: u64,
    pub fence: Option<FenceStatus>,
    /// The peers on the same host. Their locks replace the fence command.
    pub locks: Vec<u64>,
    pub clock_gap: Option<ClockGap>,
}

/// The state of a node's fence command since the node started.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FenceStatus {
    /// `[cluster] fence_timeout_ms`; null if it is not set.
    pub timeout_ms: Option<u64>,
    /// The nodes against which the last run failed.
    pub failures: Vec<FenceFailure>,
    /// The last drill; null if there was none.
    pub drill: Option<FenceDrill>,
}

/// A failed run of a fence command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FenceFailure {
    /// The node that was to be switched off.
    pub node: u64,
    /// The reason, such as the exit status.
    pub error: String,
}

/// A run of a fence command that an operator requested.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FenceDrill {
    /// The drill's number, counted from 1 at each start of the node that runs it.
    pub number: u64,
    /// The node to switch off.
    pub node: u64,
    /// Whether the drill has ended.
    pub done: bool,
    /// The reason why it failed; null while it runs and after a success.
    pub error: Option<String>,
}

/// A fence failure as the cluster status uses it.
#[derive(Clone, Debug)]
pub struct FailedFence {
    pub by: u64,
    pub node: u64,
    pub error: String,
    /// A failover between these two nodes uses a lock, not the command.
    pub has_lock: bool,
}

impl Report {
    pub fn with_failover(mut self, failover: FailoverReport, clock_gap: Option<ClockGap>) -> Self {
        self.extension.failover = Some(FailoverReport { clock_gap, ..failover });
        self
    }
}

impl PeerRecord {
    fn failover(&self) -> Option<&FailoverReport> {
        self.report.as_ref()?.0.extension.failover.as_ref()
    }
}

impl Reports {
    pub(crate) fn has_clock_gap(&self, node: NodeId) -> bool {
        let is_unconfirmed = |Report { extension, .. }: &Report| {
            extension.failover.as_ref().is_some_and(|it| it.clock_gap.is_some())
        };
        super::reported(&self.nodes(), is_unconfirmed).contains(&node.0)
    }

    /// The fence timeout in a peer's last report.
    pub fn fence_timeout_ms(&self, node: NodeId) -> Option<u64> {
        self.nodes().get(&node)?.failover()?.fence.as_ref()?.timeout_ms
    }

    /// The longest heartbeat interval of the connected nodes, including this one.
    pub fn slowest_heartbeat_ms(&self) -> Option<u64> {
        self.nodes()
            .values()
            .filter_map(PeerRecord::failover)
            .map(|report| report.heartbeat_ms)
            .max()
    }

    /// Whether a peer reported after `until` over a link that was up at `since`, so that it has not restarted.
    pub fn stayed_up(&self, node: NodeId, since: Micros, until: Micros) -> bool {
        self.nodes().get(&node).is_some_and(|record| {
            record.linked.is_some_and(|linked| linked <= since) && record.last > Some(until)
        })
    }
}

/// The reported fence failures against members of the cluster.
pub(super) fn failed_fences(
    nodes: &BTreeMap<NodeId, PeerRecord>,
    config: &ClusterConfig,
) -> Vec<FailedFence> {
    let mut failed = Vec::new();
    for (by, report) in nodes.iter().filter_map(|(by, record)| Some((by.0, record.failover()?))) {
        for FenceFailure { node, error } in report.fence.iter().flat_map(|fence| &fence.failures) {
            if config.member(NodeId(*node)).is_some() {
                let has_lock = report.locks.contains(node);
                failed.push(FailedFence { by, node: *node, error: error.clone(), has_lock });
            }
        }
    }
    failed
}
