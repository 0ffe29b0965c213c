//! The findings for nodes before 0.7.0, which send only the raw status. They cover everything that makes `doctor` fail,
//! and the warnings that matter during an upgrade. New conditions belong in the node.

use jiff::{SignedDuration, Timestamp};

use super::{membership::is_voter, secrets::missing_keys, time::has_clock_gap};
use crate::{
    ClusterStatus, NodeFinding, NodeStatus,
    fields::{NodeFields, StatusFields},
};

pub(in crate::command) const RENEW: &str = "run `holdfast certs renew --dir /etc/holdfast` on each host, with ca.key \
    beside node.toml, or pass the directory of `holdfast init`";
const EXPIRY_WARNING: SignedDuration = SignedDuration::from_hours(30 * 24);
const BACKUP_GRACE_S: u64 = 300;

#[derive(Default)]
struct Findings {
    list: Vec<NodeFinding>,
    /// The subject of the findings that are added next.
    node: Option<u64>,
}

impl Findings {
    fn add(&mut self, check: &str, failed: bool, detail: String, fix: &str) {
        let mut found = NodeFinding::default();
        (found.check, found.failed, found.node) = (check.to_owned(), failed, self.node);
        (found.detail, found.fix) = (detail, fix.to_owned());
        self.list.push(found);
    }
}

/// The node's own list, or else the one derived here.
pub(in crate::command) fn findings(status: &ClusterStatus) -> Vec<NodeFinding> {
    let derived = || [of_cluster(status), of_host(status, Timestamp::now())].concat();
    status.findings().unwrap_or_else(derived)
}

fn of_cluster(status: &ClusterStatus) -> Vec<NodeFinding> {
    let (fields, mut found) = (StatusFields::from(&status.more), Findings::default());
    if fields.level_held {
        let detail = format!("the feature level is held at {}", status.level.unwrap_or_default());
        found.add("level", false, detail, "after the upgrade, run `chatctl cluster release-level`");
    }
    for key in missing_keys(status) {
        let detail = format!("some secrets need seal key {key}, which no running node has");
        found.add("seal", true, detail, "if it is lost, run `chatctl cluster drop-secrets`");
    }
    for fork in fields.forks {
        let detail = format!("node {} has a forked history", fork.node);
        found.add("history", true, detail, "its log has the steps to rejoin");
    }
    for id in fields.joiners {
        let detail = format!("node {id} waits to be admitted");
        found.add("nodes", false, detail, "its log has the command");
    }
    for problem in status.problems() {
        found.node = Some(problem.node);
        let check = if problem.cause == "disk" { "disk" } else { "network" };
        found.add(check, false, problem.detail, &problem.fix);
    }
    for node in &status.nodes {
        found.node = Some(node.id);
        of_node(status, node, &mut found);
    }
    found.list
}

fn of_node(status: &ClusterStatus, node: &NodeStatus, found: &mut Findings) {
    let (id, fields, keys) = (node.id, NodeFields::from(&node.more), status.seal_keys());
    if is_full(node) {
        let voters = || status.nodes.iter().filter(|it| is_voter(it));
        let can_write = |it: &&NodeStatus| it.reachable && disk_space(it) != "none";
        let rejects_messages = status.leader == Some(id)
            || voters().filter(|it| is_full(it)).count() * 2 > voters().count()
            || voters().filter(can_write).count() * 2 <= voters().count();
        let detail = format!("the disk of node {id} is full");
        found.add("disk", rejects_messages, detail, "free up disk space");
    }
    if let Some(failure) = fields.checkpoint_failure {
        let detail = format!("checkpoints fail their check on node {id}: {}", failure.reason);
        found.add("state", true, detail, "keep disk space free, and keep your older backups");
    }
    let lacks = |key: &&str| node.seal_key() != Some(*key) && !missing_keys(status).contains(key);
    if node.reachable && keys.iter().any(lacks) {
        let detail = format!("node {id} lacks the seal key of some secrets");
        found.add("seal", true, detail, "copy one seal.key to every node");
    }
    let failures = fields.fence.into_iter().flat_map(|fence| fence.failures);
    for it in failures.filter(|it| status.nodes.iter().any(|known| known.id == it.node)) {
        let detail = format!("node {id} failed to fence node {} ({})", it.node, it.error);
        found.add("fence", true, detail, "fix its command, then run `chatctl cluster fence`");
    }
    if has_clock_gap(node) {
        let detail = format!("the clock of node {id} has jumped, and is not trusted yet");
        found.add("clock", false, detail, "correct it, or run `chatctl cluster confirm-time`");
    }
    if fields.too_old {
        found.add("level", false, format!("node {id} is too old to rejoin"), "upgrade it");
    }
}

fn disk_space(node: &NodeStatus) -> String {
    NodeFields::from(&node.more).room.unwrap_or_default()
}

fn is_full(node: &NodeStatus) -> bool {
    matches!(&*disk_space(node), "low" | "none")
}

/// The findings about the responding node's certificates and backups.
pub(in crate::command) fn of_host(status: &ClusterStatus, now: Timestamp) -> Vec<NodeFinding> {
    let fields = StatusFields::from(&status.more);
    let mut found = Findings { list: Vec::new(), node: fields.node };
    let parse = |time: Option<String>| time?.parse::<Timestamp>().ok();
    let is_near = |time: &Timestamp| time.duration_since(now) < EXPIRY_WARNING;
    if let Some(time) = parse(fields.node_certificate_expires).filter(is_near) {
        found.add("tls", false, format!("the node's certificate is valid until {time}"), RENEW);
    }
    let public = parse(fields.public_certificate.map(|it| it.expires)).filter(is_near);
    if let Some(time) = public.filter(|time| *time < now || status.acme().is_none()) {
        let detail = format!("the public certificate is valid until {time}");
        found.add("public", time < now, detail, "renew it");
    }
    if let Some(fault) = fields.certificate_fault {
        found.add("reload", false, fault, "correct the file");
    }
    if let Some((error, is_issued)) = status.acme().and_then(|it| Some((it.error?, it.issued))) {
        found.add("acme", !is_issued, format!("ACME fails: {error}"), "check DNS and port 443");
    }
    if let Some(backup) = status.backup() {
        let limit_s = backup.every_s.saturating_mul(3) / 2 + BACKUP_GRACE_S;
        let is_overdue = parse(backup.last_success)
            .is_none_or(|time| now.duration_since(time).as_secs().max(0).unsigned_abs() > limit_s);
        let failed = is_overdue && backup.error.is_some();
        let overdue = is_overdue.then(|| "a backup is overdue".to_owned());
        let broken = backup.broken_points.iter().map(|it| format!("{it} cannot be restored"));
        let error = backup.error.map(|error| format!("the last backup failed: {error}"));
        for detail in error.or(overdue).into_iter().chain(broken) {
            found.add("backup", failed, detail, "see the node's log");
        }
    }
    found.list
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn failed_checks(mut status: Value) -> String {
        status["cluster"] = json!("x");
        let found = findings(&serde_json::from_value(status).unwrap());
        Vec::from_iter(found.into_iter().filter(|it| it.failed).map(|it| it.check)).join(" ")
    }

    #[test]
    fn every_failure_of_an_older_node_is_found_unless_the_node_sends_a_list() {
        let mut status = json!({
            "leader": 1, "seal_keys": ["aa"], "forks": [{"node": 2, "index": 7}],
            "nodes": [{"id": 1, "reachable": true, "room": "low", "checkpoint_failure": {"reason": "x"},
                "fence": {"failures": [{"node": 2, "error": "x"}]}}, {"id": 2}],
            "public_certificate": {"expires": "1970-01-02T00:00:00Z"},
            "acme": {"name": "a", "directory": "d", "issued": false, "ordering": false, "failures": 1, "error": "x"},
            "backup": {"every_s": 3_600, "keep": 7, "failures": 1, "error": "x"},
        });
        assert_eq!(
            failed_checks(status.clone()),
            "seal history disk state fence public acme backup"
        );
        status["findings"] = json!([]);
        assert_eq!(failed_checks(status), "");
    }

    #[test]
    fn full_disks_fail_when_nothing_can_be_sent() {
        let fails = |levels: [&str; 3]| {
            let node = |(id, room)| json!({"id": id, "reachable": true, "room": room});
            let nodes = Vec::from_iter((1..).zip(levels).map(node));
            !failed_checks(json!({"leader": 1, "nodes": nodes})).is_empty()
        };
        assert!(!fails(["enough", "enough", "none"]) && fails(["enough", "low", "low"]));
    }
}
