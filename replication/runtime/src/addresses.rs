//! The differences between the addresses that an operator has configured and those that the cluster has stored.
//!
//! A node dials both, so a cluster that has moved finds its members, and a stale configuration does no harm.

use std::fmt;

use election::NodeId;
use replication::{ClusterConfig, Member};

/// One address of a member that is configured differently than it is stored.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Difference<'a> {
    pub node: NodeId,
    /// `peer` or `client`.
    pub kind: &'static str,
    pub configured: &'a str,
    pub stored: &'a str,
}

/// Compares the configured addresses that are not empty with the stored ones.
#[must_use]
pub fn differences<'a>(configured: &'a [Member], config: &'a ClusterConfig) -> Vec<Difference<'a>> {
    let pairs = configured.iter().filter_map(|it| Some((it, config.member(it.node)?)));
    let all = pairs.flat_map(|(Member { node, peer, client, .. }, stored)| {
        [("peer", peer, &stored.peer), ("client", client, &stored.client)]
            .map(|(kind, configured, stored)| Difference { node: *node, kind, configured, stored })
    });
    all.filter(|it| !it.configured.is_empty() && it.configured != it.stored).collect()
}

impl fmt::Display for Difference<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, kind, configured, stored } = self;
        write!(
            f,
            "the {kind} address of node {node} is configured as {configured}, but stored as {stored}"
        )
    }
}
