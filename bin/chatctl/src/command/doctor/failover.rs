//! Checks of fence commands, clock gaps and failover delays.

use serde_json::Value;

use super::{
    super::cluster::{
        failover::{Fence, FenceFailure},
        time::{CLOCK_GAP_FIX, clock_gap},
    },
    CheckResult, Verdict,
};
use crate::ClusterStatus;

/// Checks each node's fence command and clock.
pub(super) fn check_nodes(status: &ClusterStatus) -> Vec<CheckResult> {
    let mut lines = Vec::new();
    for node in &status.nodes {
        let subject = format!("node {}", node.id);
        if let Some(text) = clock_gap(node) {
            lines.push(CheckResult::new("clock", &subject, Verdict::Warn, text).fix(CLOCK_GAP_FIX));
        }
        let Some(fence) = Fence::of(node) else { continue };
        let line = |verdict, detail| CheckResult::new("fence", &subject, verdict, detail);
        for FenceFailure { node: target, error } in &fence.failures {
            if status.nodes.iter().any(|known| known.id == *target) {
                let detail = format!("the fence command failed against node {target} ({error})");
                let fix =
                    format!("fix it, then run: chatctl cluster fence {target} --from {}", node.id);
                lines.push(line(Verdict::Fail, detail).fix(fix));
            }
        }
        match fence.timeout_ms {
            None => {
                let detail = "fence_timeout_ms is not set: a fence command that takes longer than 2 s can \
                              switch off both nodes of a partitioned pair";
                let fix = "set it under [cluster] in node.toml, above the command's slowest run";
                lines.push(line(Verdict::Warn, detail.to_owned()).fix(fix));
            }
            Some(ms) if fence.failures.is_empty() => {
                lines.push(line(Verdict::Pass, format!("configured, with a timeout of {ms} ms")));
            }
            Some(_) => {}
        }
    }
    lines
}

/// Warns about stored delays that the heartbeat cannot support. Older releases accepted them.
pub(super) fn check_delays(settings: &Value) -> Vec<CheckResult> {
    let number = |key: &str| settings.get(key).and_then(Value::as_u64);
    let check = |name: &str| {
        let (ms, least_ms) = (number(&format!("{name}_ms"))?, number("min_delay_ms")?);
        let detail = format!("{name} is {ms} ms, so healthy nodes can count as failed");
        let fix = format!("set it to at least {least_ms} ms with `chatctl cluster set {name}`");
        (ms < least_ms)
            .then(|| CheckResult::new("settings", "cluster", Verdict::Warn, detail).fix(fix))
    };
    ["dead_after", "solo_after"].into_iter().filter_map(check).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_stored_delay_below_the_minimum_is_a_warning() {
        let lines =
            check_delays(&json!({"dead_after_ms": 1, "solo_after_ms": 200, "min_delay_ms": 200}));
        let [line] = &lines[..] else { panic!("{lines:?}") };
        assert!(line.verdict == Verdict::Warn && line.detail.starts_with("dead_after is 1 ms"));
    }
}
