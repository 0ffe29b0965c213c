//! The checks of the links between the nodes, and of their disks' speed.

use super::{CheckResult, Verdict};
use crate::{ClusterStatus, LinkStatus, NodeStatus, command::cluster::links::measurements};

// The supported range of docs/operations/networks.md, with room for the noise of a measurement.
const RTT_MS_MAX: f64 = 330.0;
const LOSS_PERCENT_MAX: f64 = 3.0;
const FSYNC_MS_MAX: f64 = 60.0;

/// One line with the measurements of each node, and one for each fault whose cause is known.
pub(super) fn check(status: &ClusterStatus) -> Vec<CheckResult> {
    let problems = status.problems().into_iter().map(|problem| {
        let check = if problem.cause == "disk" { "disk" } else { "network" };
        CheckResult::new(check, &format!("node {}", problem.node), Verdict::Warn, problem.detail)
            .fix(problem.fix)
    });
    status.nodes.iter().filter_map(check_node).chain(problems).collect()
}

fn check_node(node: &NodeStatus) -> Option<CheckResult> {
    let (detail, links) = (measurements(node)?, node.links());
    let line = |verdict| CheckResult::new("links", &format!("node {}", node.id), verdict, detail);
    let is_poor = |link: &LinkStatus| {
        link.rtt_ms > Some(RTT_MS_MAX) || link.loss_percent > Some(LOSS_PERCENT_MAX)
    };
    Some(if links.iter().any(|link| !link.up) {
        line(Verdict::Warn).fix("see the lines below")
    } else if links.iter().any(is_poor) || node.fsync_ms() > Some(FSYNC_MS_MAX) {
        line(Verdict::Warn)
            .fix("use hosts with at most 300 ms between them, 2 % loss and 50 ms per fsync")
    } else {
        line(Verdict::Pass)
    })
}

/// The next step if the cluster has less redundancy than with all its nodes.
pub(super) fn redundancy_fix(status: &ClusterStatus) -> Option<&'static str> {
    let is_voter = |node: &NodeStatus| node.more.get("part").is_none_or(|part| part == "voter");
    if status.problems().iter().any(|problem| problem.cause != "process") {
        Some("see `network` or `disk` above")
    } else if status.nodes.iter().any(|node| !node.reachable) {
        Some("start the nodes that are down")
    } else if !status.nodes.iter().all(is_voter) {
        Some(
            "not every node is a voter: `chatctl cluster status` shows how far they have caught up",
        )
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn status(second: &Value) -> ClusterStatus {
        let nodes = json!([{"id": 1, "reachable": true, "part": "voter"}, second]);
        serde_json::from_value(json!({"cluster": "x", "nodes": nodes})).unwrap()
    }

    #[test]
    fn a_running_node_that_does_not_vote_is_a_warning() {
        let fix =
            |part| redundancy_fix(&status(&json!({"id": 2, "reachable": true, "part": part})));
        assert!(fix("known").unwrap().starts_with("not every node is a voter"));
        assert_eq!(fix("voter"), None);
    }

    #[test]
    fn a_link_outside_the_supported_range_is_a_warning() {
        for (rtt_ms, verdict) in [(300, Verdict::Pass), (400, Verdict::Warn)] {
            let links = json!([{"node": 1, "up": true, "rtt_ms": rtt_ms, "loss_percent": 1.5}]);
            let lines = check(&status(&json!({"id": 2, "fsync_ms": 0.31, "links": links})));
            let detail = format!("fsync 0.3 ms; to node 1: {rtt_ms} ms, 1.5 % loss");
            assert_eq!((lines[0].verdict, &lines[0].detail), (verdict, &detail));
        }
    }
}
