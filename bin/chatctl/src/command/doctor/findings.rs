//! Lists the nodes' findings. A node's own response is newer than what its peers know, and an admin's has more details.

use super::{CheckResult, NodeView, Verdict};
use crate::{Client, ClusterStatus, NodeFinding};

/// `nodes` has an admin's connections, and is empty for other accounts.
pub(super) async fn collect(
    status: &ClusterStatus,
    views: &[NodeView],
    nodes: &[(&str, Client)],
) -> Vec<CheckResult> {
    let mut lines = Vec::from_iter(status.findings.iter().cloned().map(line));
    for NodeView { subject, status } in views {
        let found = status.findings.iter().cloned().map(line);
        merge(&mut lines, found.filter(|it| it.subject == *subject).collect());
    }
    for (_, client) in nodes {
        // The status has the same findings with less detail, so a failure loses nothing.
        let found = client.node_findings().await.unwrap_or_default();
        merge(&mut lines, found.into_iter().map(line).collect());
    }
    lines
}

fn line(found: NodeFinding) -> CheckResult {
    let NodeFinding { code, severity, check, failed, node, detail, fix, .. } = found;
    let subject = node.map_or_else(|| "cluster".to_owned(), |id| format!("node {id}"));
    let verdict = if failed { Verdict::Fail } else { Verdict::Warn };
    CheckResult {
        check,
        verdict,
        subject,
        detail,
        fix: Some(fix),
        code: Some(code),
        severity: Some(severity),
        help: None,
    }
}

fn merge(lines: &mut Vec<CheckResult>, newer: Vec<CheckResult>) {
    lines.retain(|old| {
        let mut same_subject = newer.iter().filter(|new| new.subject == old.subject);
        !same_subject.any(|new| new.detail == old.detail || new.code == old.code)
    });
    lines.extend(newer);
}
