//! The checks for message timestamps that a wrong clock has frozen or made uncertain.

use super::{CheckResult, Verdict};
use crate::ClusterStatus;

const MORE_CLOCKS: &str = "correct any wrong clock, and start the missing nodes or remove them";

/// A warning if timestamps are frozen.
pub(super) fn frozen(status: &ClusterStatus) -> Option<CheckResult> {
    let frozen = status.more.get("times_stand")?;
    let field = |key| frozen.get(key)?.as_str();
    let (since, until) = (field("since")?, field("until")?);
    let detail = format!(
        "timestamps are frozen: the clocks were ahead and were corrected at {since}; new messages get that \
         timestamp until {until}"
    );
    let line = CheckResult::new("times", "cluster", Verdict::Warn, detail);
    Some(line.fix("no action needed: messages are still delivered in order, and timestamps resume automatically"))
}

/// A warning while expiry waits for the clocks to agree.
pub(super) fn uncertain(status: &ClusterStatus) -> Option<CheckResult> {
    let since = status.more.get("uncertain_since")?.as_str()?;
    let detail = format!(
        "timestamps since {since} may be too early: those messages do not expire, and no undo period ends"
    );
    let line = CheckResult::new("times", "cluster", Verdict::Warn, detail);
    Some(line.fix(MORE_CLOCKS))
}

/// A warning while a delay of a minute or more pauses expiry.
pub(super) fn delayed(status: &ClusterStatus) -> Option<CheckResult> {
    let minutes =
        status.more.get("expiry_delay_s")?.as_u64().filter(|seconds| *seconds >= 60)? / 60;
    let detail = format!(
        "retention is paused, and no undo period ends: too few clocks have confirmed that {} h {} min have passed",
        minutes / 60,
        minutes % 60
    );
    Some(CheckResult::new("times", "cluster", Verdict::Warn, detail).fix(MORE_CLOCKS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frozen_timestamps_are_reported_with_their_end() {
        let status = |more: &str| -> ClusterStatus {
            serde_json::from_str(&format!(r#"{{"cluster":"x"{more}}}"#)).unwrap()
        };
        assert!(frozen(&status("")).is_none());
        let more =
            r#","times_stand":{"since":"2026-12-23T09:00:00Z","until":"2026-12-25T09:00:00Z"}"#;
        let line = frozen(&status(more)).unwrap();
        assert_eq!(line.verdict, Verdict::Warn);
        assert!(line.detail.contains("corrected at 2026-12-23T09:00:00Z"), "{}", line.detail);
        assert!(line.detail.contains("until 2026-12-25T09:00:00Z"), "{}", line.detail);
    }
}
