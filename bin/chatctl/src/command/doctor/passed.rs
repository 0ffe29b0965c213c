//! The lines for the checks without a finding. They show what was checked, and decide nothing.

use super::{CheckResult, NodeView, Verdict};
use crate::{
    ClusterStatus, NodeStatus,
    command::cluster::{links::measurements, status::offsite_copy},
};

pub(super) fn lines(
    status: &ClusterStatus,
    views: &[NodeView],
    findings: &[CheckResult],
) -> Vec<CheckResult> {
    let mut lines = Vec::new();
    // Its age matters also beside a finding.
    let backup = status.offsite.as_ref().and_then(|it| it.last_success.as_ref());
    lines.extend(backup.map(|time| {
        let is_overdue = findings
            .iter()
            .any(|it| matches!(it.code.as_deref(), Some("offsite_overdue" | "offsite_behind")));
        let copy = offsite_copy(status).map(|it| format!(", and {it}")).unwrap_or_default();
        let detail = format!("the newest off-site backup is from {time}{copy}");
        let line = CheckResult::new("offsite", "cluster", Verdict::Pass, detail);
        if is_overdue {
            CheckResult { verdict: Verdict::Warn, ..line }.fix("see the lines below")
        } else {
            line
        }
    }));
    let mut pass = |check: &str, subject: &str, detail: Option<String>| {
        let mut found = findings.iter().filter(|it| it.check == check);
        if !found.any(|it| subject == "cluster" || it.subject == subject) {
            lines.extend(detail.map(|it| CheckResult::new(check, subject, Verdict::Pass, it)));
        }
    };
    let space = status.nodes.iter().find_map(|node| node.room.as_ref());
    pass("disk", "cluster", space.map(|_| "every running node has enough free space".to_owned()));
    let mut keys =
        status.nodes.iter().filter(|node| node.reachable).map(|node| node.seal_key.as_deref());
    let key = keys.next().flatten().filter(|first| keys.all(|key| key == Some(*first)));
    pass("seal", "cluster", key.map(|key| format!("every running node has seal key {key}")));
    let renewal = status.acme.clone().filter(|it| it.issued).map(|it| match it.next_attempt {
        Some(time) => format!("{} will be renewed at {time}", it.name),
        None => format!("{} is being renewed", it.name),
    });
    pass("acme", "cluster", renewal);
    for NodeView { subject, status } in views {
        let expires = status.public_certificate.as_ref().map(|it| &it.expires);
        pass(
            "public",
            subject,
            expires.map(|it| format!("the public certificate expires at {it}")),
        );
        let last = status.backup.as_ref().and_then(|it| it.last_success.as_ref());
        pass("backup", subject, last.map(|it| format!("the last good backup is from {it}")));
    }
    for node in &status.nodes {
        let subject = format!("node {}", node.id);
        let ms = node.fence.as_ref().and_then(|it| it.timeout_ms);
        pass("fence", &subject, ms.map(|ms| format!("configured, with a timeout of {ms} ms")));
    }
    lines.extend(status.nodes.iter().filter_map(|node| links(node, findings)));
    lines
}

/// The measurements are also shown with a finding, which has no figures.
fn links(node: &NodeStatus, findings: &[CheckResult]) -> Option<CheckResult> {
    let subject = format!("node {}", node.id);
    let line = CheckResult::new("links", &subject, Verdict::Pass, measurements(node)?);
    let is_slow = findings.iter().any(|it| it.check == "links" && it.subject == subject);
    if is_slow || node.links.iter().any(|it| !it.up) {
        return Some(CheckResult { verdict: Verdict::Warn, ..line }.fix("see the lines below"));
    }
    Some(line)
}
