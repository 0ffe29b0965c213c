//! Forked peers in reports and in the cluster status.

use std::collections::BTreeMap;

use election::{Index, NodeId, StoreId, VoterId};
use replication::ClusterConfig;
use serde::{Deserialize, Serialize};

use super::{PeerRecord, Report, Reports};

/// A store that the reporting node found to have a forked history.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub struct ReportedFork {
    node: u64,
    store: u128,
    index: u64,
}

/// A member whose disk holds another history.
#[derive(Clone, Copy, Debug, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ForkView {
    /// The member's node id.
    pub node: u64,
    /// An index at which the two histories differ.
    pub index: u64,
}

impl Report {
    /// Adds the stores that the node found to have a forked history.
    pub fn with_forks(mut self, forks: impl Iterator<Item = (VoterId, Index)>) -> Self {
        let reported = |(store, index): (VoterId, Index)| ReportedFork {
            node: store.node.0,
            store: store.store.0,
            index: index.0,
        };
        self.extension.forks = forks.map(reported).collect();
        self
    }
}

impl Reports {
    /// The number of members whose history has forked.
    pub fn fork_count(&self, config: &ClusterConfig) -> u64 {
        reported_forks(&self.nodes(), config).len() as u64
    }
}

/// Returns the forks that any node reports, except those whose store was replaced or whose node was removed.
pub(super) fn reported_forks(
    nodes: &BTreeMap<NodeId, PeerRecord>,
    config: &ClusterConfig,
) -> Vec<ForkView> {
    let reports = nodes.values().filter_map(|record| record.report.as_ref());
    let is_member = |fork: &&ReportedFork| {
        let member = config.member(NodeId(fork.node));
        member.is_some_and(|member| member.store == Some(StoreId(fork.store)))
    };
    let forks = reports.flat_map(|(report, _)| &report.extension.forks).filter(is_member);
    let by_node: BTreeMap<u64, u64> = forks.map(|fork| (fork.node, fork.index)).collect();
    by_node.into_iter().map(|(node, index)| ForkView { node, index }).collect()
}
