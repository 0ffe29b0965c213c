//! Checks the age, the failures and the integrity of each node's scheduled backups.

use jiff::{SignedDuration, Timestamp};

use super::{CheckResult, NodeView, Verdict};
use crate::{BackupStatus, ClusterStatus};

/// A backup is overdue after one and a half intervals and this long, as in the alert `HoldfastBackupOverdue`.
const GRACE_S: u64 = 300;

pub(super) fn check(
    status: &ClusterStatus,
    views: &[NodeView],
    now: Timestamp,
) -> Vec<CheckResult> {
    let of_node = |view: &NodeView| Some(lines(&view.subject, &view.status.backup()?, now));
    let of_nodes: Vec<_> = views.iter().filter_map(of_node).flatten().collect();
    if !of_nodes.is_empty() {
        return of_nodes;
    }
    // The nodes' own addresses may be unreachable from here, behind a proxy for example.
    if let Some(backup) = status.backup() {
        return lines("cluster", &backup, now);
    }
    let nodes = if views.len() < status.nodes.len() { "no node that responded" } else { "no node" };
    let detail = format!("{nodes} takes scheduled backups");
    let line = CheckResult::new("backup", "cluster", Verdict::Warn, detail);
    vec![line.fix("set backup.dir in node.toml, unless you run `chatctl backup` regularly")]
}

fn lines(subject: &str, backup: &BackupStatus, now: Timestamp) -> Vec<CheckResult> {
    let warn = |detail, fix| CheckResult::new("backup", subject, Verdict::Warn, detail).fix(fix);
    let mut lines = vec![schedule_line(subject, backup, now)];
    if backup.repaired_pieces > 0 {
        let count = backup.repaired_pieces;
        lines.push(warn(
            format!(
                "missing or damaged pieces that were written again since the node started: {count}"
            ),
            "check the disk of backup.dir; the node's log names the pieces",
        ));
    }
    lines.extend(backup.broken_points.iter().map(|name| {
        warn(
            format!("the restore point {name} can no longer be restored"),
            "get the files that the node's log names from a copy of backup.dir, or delete the restore point; while \
             its own file is damaged, no piece is deleted",
        )
    }));
    lines
}

fn schedule_line(subject: &str, backup: &BackupStatus, now: Timestamp) -> CheckResult {
    let line = |verdict, detail| CheckResult::new("backup", subject, verdict, detail);
    let last = backup.last_success.as_ref().and_then(|time| time.parse::<Timestamp>().ok());
    let age_s = last.map(|last| now.duration_since(last).as_secs().max(0));
    let limit_s = (backup.every_s.saturating_mul(3) / 2).saturating_add(GRACE_S);
    let is_current = age_s.is_some_and(|age_s| age_s.unsigned_abs() <= limit_s);
    let state = age_s.map_or_else(
        || "there is no good backup yet".to_owned(),
        |age_s| format!("the last good backup is {:#} old", SignedDuration::from_secs(age_s)),
    );
    match &backup.error {
        Some(error) => {
            let verdict = if is_current { Verdict::Warn } else { Verdict::Fail };
            line(verdict, format!("{state}; the last attempt failed: {error}"))
                .fix("the node retries automatically, at least once an hour")
        }
        None if is_current => line(Verdict::Pass, state),
        None => line(Verdict::Warn, state).fix(
            "one is in progress; if this persists, check that the disk of backup.dir responds",
        ),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn checked(backup: &Value, now_s: i64) -> CheckResult {
        let status = serde_json::from_value(json!({"cluster": "x", "backup": backup})).unwrap();
        check(&status, &[], Timestamp::from_second(now_s).unwrap()).remove(0)
    }

    #[test]
    fn failures_warn_until_the_last_good_backup_is_overdue() {
        use Verdict::{Fail, Pass, Warn};
        let mut backup = json!({"every_s": 3_600, "keep": 7, "failures": 0});
        let verdicts = |backup: &Value| [5_700, 5_701].map(|now| checked(backup, now).verdict);
        assert_eq!(verdicts(&backup), [Warn, Warn]);
        backup["last_success"] = json!("1970-01-01T00:00:00Z");
        assert_eq!(verdicts(&backup), [Pass, Warn]);
        assert_eq!(checked(&backup, 5_700).detail, "the last good backup is 1h 35m old");
        backup["error"] = json!("disk full");
        assert_eq!(verdicts(&backup), [Warn, Fail]);
        backup["last_success"] = Value::Null;
        assert_eq!(verdicts(&backup), [Fail, Fail]);
    }

    #[test]
    fn repairs_and_broken_restore_points_warn() {
        let backup = json!({"every_s": 3_600, "keep": 7, "failures": 0, "last_success": "1970-01-01T00:00:00Z",
            "repaired_pieces": 2, "broken_points": ["a.point"]});
        let lines =
            lines("node 1", &serde_json::from_value(backup).unwrap(), Timestamp::UNIX_EPOCH);
        let verdicts: Vec<_> = lines.iter().map(|line| line.verdict).collect();
        assert_eq!(verdicts, [Verdict::Pass, Verdict::Warn, Verdict::Warn]);
        assert_eq!(lines[2].detail, "the restore point a.point can no longer be restored");
    }

    #[test]
    fn a_cluster_without_a_schedule_gets_a_hint() {
        let line = checked(&Value::Null, 0);
        assert_eq!(line.verdict, Verdict::Warn);
        assert!(line.fix.unwrap().contains("backup.dir"));
    }
}
