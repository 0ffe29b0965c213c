//! The check for message timestamps that a wrong clock has frozen.

use super::{CheckResult, Verdict};
use crate::ClusterStatus;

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
    Some(line.fix("no action needed: messages are still delivered in order and expire by uptime, and timestamps resume automatically"))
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
