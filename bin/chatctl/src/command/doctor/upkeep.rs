//! Checks what goes wrong quietly: a held feature level, failing checkpoints, overdue retention, and nodes with
//! different settings.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{CheckResult, Verdict};
use crate::{
    Client, ClusterStatus,
    command::cluster::{
        level,
        status::{checkpoint_failure, checkpoint_warning, join_ids},
    },
};

pub(super) fn check(status: &ClusterStatus) -> Vec<CheckResult> {
    let warn = |check, detail| CheckResult::new(check, "cluster", Verdict::Warn, detail);
    let mut lines: Vec<_> = level::notes(status)
        .into_iter()
        .map(|(note, step)| warn("level", note).fix(step))
        .collect();
    lines.extend(status.nodes.iter().filter_map(|node| {
        let line = CheckResult::new(
            "state",
            &format!("node {}", node.id),
            Verdict::Fail,
            checkpoint_failure(node)?,
        );
        Some(
            line.fix(
                "nothing is lost; until then, keep disk space free and keep your older backups",
            ),
        )
    }));
    lines.extend(status.nodes.iter().filter_map(checkpoint_warning).map(|warning| {
        warn("state", warning).fix("start all nodes, so that a majority decides; keep your older backups, and report this bug")
    }));
    if let Some(hours) = status.more.get("retention_overdue_h").and_then(Value::as_u64) {
        let line = warn("expiry", format!("retention is overdue by {hours} h"));
        lines.push(line.fix("downtime does not count: to catch up, check the date and run `chatctl cluster confirm-time` as an owner"));
    }
    for section in ["sso", "outbound", "push", "email"] {
        let mut groups = BTreeMap::<&str, Vec<u64>>::new();
        for node in &status.nodes {
            if let Some(checksum) = node.more.get("config").and_then(|all| all[section].as_str()) {
                groups.entry(checksum).or_default().push(node.id);
            }
        }
        if let Some(odd) = groups.values().min_by_key(|ids| ids.len()).filter(|_| groups.len() > 1)
        {
            let line =
                warn("config", format!("[{section}] differs on node {}", join_ids(odd, "and")));
            lines.push(line.fix("use the same section in every node.toml, or it depends on which node responds or leads"));
        }
    }
    lines
}

/// Warns of a state that the previous release cannot load. During an upgrade, only the upgraded nodes can tell.
pub(super) async fn check_rollback(nodes: &[(&str, Client)]) -> Vec<CheckResult> {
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

/// Reports what the nodes have found in themselves. A warning that several of them share is reported once.
pub(super) async fn node_findings(nodes: &[(&str, Client)]) -> Vec<CheckResult> {
    let mut lines = Vec::<CheckResult>::new();
    for (subject, client) in nodes {
        // Nodes before 0.6.0 do not have this route.
        for found in client.node_findings().await.unwrap_or_default() {
            let of_team = ["bots", "email", "sign-in", "invites", "expiry"]
                .into_iter()
                .find(|it| *it == found.check);
            let check = ["damage", "address", "memory", "limits"]
                .into_iter()
                .find(|it| *it == found.check)
                .or(of_team);
            let subject = of_team.map_or(*subject, |_| "cluster");
            let verdict = if found.failed { Verdict::Fail } else { Verdict::Warn };
            if found.failed || lines.iter().all(|line| line.detail != found.detail) {
                lines.push(
                    CheckResult::new(check.unwrap_or("node"), subject, verdict, found.detail)
                        .fix(found.fix),
                );
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn overdue_retention_is_a_warning_and_an_older_node_is_not_compared() {
        let nodes = json!([{"id": 1, "config": {"sso": "a"}}, {"id": 2}]);
        let status = json!({"cluster": "x", "retention_overdue_h": 30, "nodes": nodes});
        let lines = check(&serde_json::from_value(status).unwrap());
        assert_eq!(
            Vec::from_iter(lines.iter().map(|line| &line.detail)),
            ["retention is overdue by 30 h"]
        );
    }
}
