//! Names the cause of each broken link and stalled disk, from the reports of all reachable nodes.

use std::collections::BTreeMap;

use election::NodeId;
use serde::Serialize;

use super::links::{Cause, LinkState, LinksReport};

/// A fault whose cause is known.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct NodeProblem {
    /// The affected node.
    pub node: u64,
    /// The node that observes the fault.
    pub seen_by: u64,
    /// The cause.
    pub cause: Cause,
    /// A description in English.
    pub detail: String,
    /// The suggested fix.
    pub fix: &'static str,
}

/// Returns the problems that node `me` can infer from these reports, which include its own.
pub(super) fn find(me: u64, reports: &BTreeMap<u64, &LinksReport>) -> Vec<NodeProblem> {
    let mut problems = Vec::new();
    for (&from, report) in reports {
        if report.is_disk_stalled {
            problems.push(describe(from, from, Cause::Disk));
        }
        for &(to, state) in &report.links {
            let LinkState::Down(Some(cause)) = state else { continue };
            let is_reached = reports.values().any(|other| other.rtt(NodeId(to)).is_some());
            // About a node that is gone for all, the others would only repeat what this one sees.
            if from != me && (!is_reached || cause == Cause::Process) {
                continue;
            }
            let cause = if is_reached && matches!(cause, Cause::Udp | Cause::Host) {
                Cause::Link
            } else {
                cause
            };
            let is_reverse = |known: &NodeProblem| {
                (known.node, known.seen_by, known.cause) == (from, to, Cause::Link)
            };
            if cause != Cause::Link || !problems.iter().any(is_reverse) {
                problems.push(describe(to, from, cause));
            }
        }
    }
    problems
}

fn describe(node: u64, seen_by: u64, cause: Cause) -> NodeProblem {
    let (detail, fix) = match cause {
        Cause::Process => (format!("the process of node {node} is not running"), "start it"),
        Cause::Udp => (
            format!("node {node} is running, but node {seen_by} cannot reach it over UDP"),
            "allow UDP on the peer port of both hosts",
        ),
        Cause::Dns => (
            format!("node {seen_by} cannot resolve the name of node {node}"),
            "repair DNS on the first host, or the record of the second",
        ),
        Cause::Host => (
            format!("node {seen_by} cannot reach the host of node {node}"),
            "check that the host is on, and the network between the two",
        ),
        Cause::Refused => (
            format!("the handshake between nodes {seen_by} and {node} fails"),
            "their logs name the certificate or version at fault",
        ),
        Cause::Link => (
            format!("only the link between nodes {seen_by} and {node} is down"),
            "check the route and firewalls between these two hosts",
        ),
        Cause::Disk => {
            (format!("the disk of node {node} is stalled"), "check that host's disk and kernel log")
        }
    };
    NodeProblem { node, seen_by, cause, detail, fix }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UP: LinkState = LinkState::Up { rtt_us: 1, loss_per_mille: 0 };
    const SILENT: LinkState = LinkState::Down(Some(Cause::Udp));

    fn causes(links: &[[(u64, LinkState); 2]]) -> Vec<(u64, u64, Cause)> {
        let reports: Vec<_> = links
            .iter()
            .map(|it| LinksReport { links: it.to_vec(), ..LinksReport::default() })
            .collect();
        find(1, &(1..).zip(&reports).collect())
            .iter()
            .map(|it| (it.seen_by, it.node, it.cause))
            .collect()
    }

    #[test]
    fn each_fault_is_named_once() {
        assert_eq!(causes(&[[(2, UP), (3, SILENT)], [(1, UP), (3, SILENT)]]), [(1, 3, Cause::Udp)]);
        let cut = [[(2, UP), (3, UP)], [(1, UP), (3, SILENT)], [(1, UP), (2, SILENT)]];
        assert_eq!(causes(&cut), [(2, 3, Cause::Link)]);
    }
}
