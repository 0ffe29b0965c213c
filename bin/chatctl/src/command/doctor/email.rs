//! Checks each node's SMTP relay, and the mail queue. It reports nothing unless a node has a relay.

use futures_util::future::join_all;
use jiff::{SignedDuration, Timestamp};

use super::{CheckResult, Verdict};
use crate::{Client, ClientError, EmailStatus};

/// Warn if a mail has waited longer.
const WAITING_WARN: SignedDuration = SignedDuration::from_mins(10);

pub(super) async fn check(nodes: &[(&str, Client)], now: Timestamp) -> Vec<CheckResult> {
    let requests = nodes.iter().map(async |(subject, client)| {
        let status = client.email_status().await.ok()?;
        let line = if status.configured {
            Some(relay(subject, client.test_email(None).await))
        } else {
            None
        };
        Some(((*subject, status), line))
    });
    let (statuses, relays): (Vec<_>, Vec<_>) =
        join_all(requests).await.into_iter().flatten().unzip();
    relays.into_iter().flatten().chain(queue(&statuses, now)).collect()
}

fn relay(subject: &str, test: Result<(), ClientError>) -> CheckResult {
    let line = |verdict, detail| CheckResult::new("email", subject, verdict, detail);
    match test {
        Ok(()) => line(Verdict::Pass, "the node can connect to its relay".to_owned()),
        Err(ClientError::Refused { code, message, hint, .. }) if code == "email_failed" => {
            line(Verdict::Fail, message)
                .fix(hint.unwrap_or_else(|| "check [email] in this node's node.toml".to_owned()))
        }
        Err(error) => line(Verdict::Warn, format!("the relay was not tested: {error}"))
            .fix("try again with a longer --timeout, or run `chatctl admin email --test ADDRESS`"),
    }
}

fn queue(nodes: &[(&str, EmailStatus)], now: Timestamp) -> Vec<CheckResult> {
    let Some((_, status)) = nodes.iter().find(|(_, it)| it.configured) else { return Vec::new() };
    let warn = |subject, detail| CheckResult::new("email", subject, Verdict::Warn, detail);
    let without_relay = nodes.iter().filter(|(_, it)| !it.configured).map(|(subject, _)| {
        warn(
            *subject,
            "it has no relay, unlike other nodes, so no mail is sent while it leads".to_owned(),
        )
        .fix("use the same [email] section in every node.toml")
    });
    let mut lines: Vec<_> = without_relay.collect();
    let oldest = status.oldest_waiting.as_ref().and_then(|time| time.parse().ok());
    let waited = oldest.map(|oldest| now.duration_since(oldest)).filter(|it| *it > WAITING_WARN);
    if status.paused {
        let detail = format!(
            "sending is paused, as it is after a restore; {} mails are waiting",
            status.waiting
        );
        lines.push(warn("cluster", detail).fix("to resume: chatctl admin settings --email on"));
    } else if let Some(waited) = waited {
        let error = nodes.iter().find_map(|(_, it)| it.error.as_ref());
        let error = error.map_or_else(String::new, |error| format!(": {error}"));
        let detail = format!(
            "{} mails are waiting, the oldest for {} minutes{error}",
            status.waiting,
            waited.as_mins()
        );
        lines.push(
            warn("cluster", detail)
                .fix("run `chatctl admin email --test ADDRESS`, and check the leader's log"),
        );
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_missing_relay_a_pause_and_a_long_wait_are_warnings() {
        let details = |one: Value, two: Value| {
            let nodes = [("node 1", one), ("node 2", two)]
                .map(|(it, status)| (it, serde_json::from_value(status).unwrap()));
            let lines = queue(&nodes, "2027-01-01T12:00:00Z".parse().unwrap());
            Vec::from_iter(lines.iter().map(|line| format!("{}: {}", line.subject, line.detail)))
                .join("\n")
        };
        let since = |time| json!({"configured": true, "waiting": 2, "oldest_waiting": format!("2027-01-01T{time}:00Z")});
        assert_eq!(details(json!({"paused": true}), json!({})), "");
        assert_eq!(details(since("11:55"), since("11:55")), "");
        assert!(details(json!({}), since("11:55")).starts_with("node 1: it has no relay"));
        assert!(
            details(json!({"configured": true, "paused": true}), since("11:00")).contains("paused")
        );
        let leader = json!({"configured": true, "error": "451 later"});
        assert!(details(since("11:00"), leader).ends_with("60 minutes: 451 later"));
    }
}
