//! Lists the nodes' findings. A node's own response is newer than what its peers know, and an admin's has more details.

use jiff::Timestamp;

use super::{CheckResult, NodeView, Verdict};
use crate::{Client, ClusterStatus, NodeFinding, command::cluster::older_nodes};

/// `nodes` has an admin's connections, and is empty for other accounts.
pub(super) async fn collect(
    status: &ClusterStatus,
    views: &[NodeView],
    nodes: &[(&str, Client)],
) -> Vec<CheckResult> {
    let mut lines = Vec::from_iter(older_nodes::findings(status).into_iter().map(line));
    for NodeView { subject, status } in views {
        let found =
            status.findings().unwrap_or_else(|| older_nodes::of_host(status, Timestamp::now()));
        merge(
            &mut lines,
            found.into_iter().map(line).filter(|it| it.subject == *subject).collect(),
        );
    }
    for (subject, client) in nodes {
        // Nodes before 0.6.0 do not have this route, and that release does not name the node.
        let found = client.node_findings().await.unwrap_or_default().into_iter().map(line);
        let found = found.map(|it| match &*it.check {
            "damage" | "address" | "memory" => CheckResult { subject: (*subject).to_owned(), ..it },
            _ => it,
        });
        merge(&mut lines, found.collect());
    }
    lines.extend(rollback_obstacles(nodes).await);
    lines
}

fn line(found: NodeFinding) -> CheckResult {
    let NodeFinding { code, severity, check, failed, node, detail, fix, .. } = found;
    let subject = node.map_or_else(|| "cluster".to_owned(), |id| format!("node {id}"));
    let verdict = if failed { Verdict::Fail } else { Verdict::Warn };
    CheckResult { check, verdict, subject, detail, fix: Some(fix), code, severity, help: None }
}

fn merge(lines: &mut Vec<CheckResult>, newer: Vec<CheckResult>) {
    lines.retain(|old| {
        let mut same_subject = newer.iter().filter(|new| new.subject == old.subject);
        !same_subject
            .any(|new| new.detail == old.detail || (new.code.is_some() && new.code == old.code))
    });
    lines.extend(newer);
}

/// Warns of a state that the previous release cannot load. During an upgrade, only the upgraded nodes can tell.
async fn rollback_obstacles(nodes: &[(&str, Client)]) -> Vec<CheckResult> {
    let warn = |obstacle| {
        let detail = format!("release 0.5.0 could not start from this state: {obstacle}");
        CheckResult::new("state", "cluster", Verdict::Warn, detail)
            .fix("do not start a node on 0.5.0; finishing the upgrade to feature level 16 also corrects it")
    };
    for (_, client) in nodes {
        if let Ok(obstacles) = client.rollback_obstacles().await {
            return obstacles.into_iter().map(warn).collect();
        }
    }
    Vec::new()
}
