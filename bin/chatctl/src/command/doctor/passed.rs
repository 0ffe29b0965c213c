//! The lines for the checks without a finding. They show what was checked, and decide nothing.

use jiff::Timestamp;

use super::{CheckResult, NodeView, Verdict};
use crate::{
    ClusterStatus, NodeStatus,
    command::cluster::links::measurements,
    fields::{NodeFields, StatusFields},
};

pub(super) fn lines(
    status: &ClusterStatus,
    views: &[NodeView],
    findings: &[CheckResult],
) -> Vec<CheckResult> {
    let mut lines = Vec::new();
    // Its age matters also beside a finding.
    let offsite = StatusFields::from(&status.more)
        .offsite
        .and_then(|it| it.last_success?.parse::<Timestamp>().ok());
    lines.extend(offsite.map(|time| {
        let age = Timestamp::now().duration_since(time).as_mins().max(0);
        let is_overdue = findings.iter().any(|it| it.code.as_deref() == Some("offsite_overdue"));
        let age = if age < 120 { format!("{age} min") } else { format!("{} h", age / 60) };
        let detail = format!("the newest off-site backup is from {time}, {age} ago");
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
    let space = status.nodes.iter().find_map(|node| NodeFields::from(&node.more).room);
    pass("disk", "cluster", space.map(|_| "every running node has enough free space".to_owned()));
    let mut keys = status.nodes.iter().filter(|node| node.reachable).map(NodeStatus::seal_key);
    let key = keys.next().flatten().filter(|first| keys.all(|key| key == Some(*first)));
    pass("seal", "cluster", key.map(|key| format!("every running node has seal key {key}")));
    let renewal = status.acme().filter(|it| it.issued).map(|it| match it.next_attempt {
        Some(time) => format!("{} will be renewed at {time}", it.name),
        None => format!("{} is being renewed", it.name),
    });
    pass("acme", "cluster", renewal);
    for NodeView { subject, status } in views {
        let expires = StatusFields::from(&status.more).public_certificate.map(|it| it.expires);
        pass(
            "public",
            subject,
            expires.map(|it| format!("the public certificate expires at {it}")),
        );
        let last = status.backup().and_then(|it| it.last_success);
        pass("backup", subject, last.map(|it| format!("the last good backup is from {it}")));
    }
    for node in &status.nodes {
        let subject = format!("node {}", node.id);
        let ms = NodeFields::from(&node.more).fence.and_then(|it| it.timeout_ms);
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
    if is_slow || node.links().iter().any(|it| !it.up) {
        return Some(CheckResult { verdict: Verdict::Warn, ..line }.fix("see the lines below"));
    }
    Some(line)
}
