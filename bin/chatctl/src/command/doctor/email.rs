//! Tests each node's SMTP relay. It reports nothing unless a node has a relay.

use futures_util::future::join_all;

use super::{CheckResult, Verdict};
use crate::{Client, ClientError};

pub(super) async fn check(nodes: &[(&str, Client)]) -> Vec<CheckResult> {
    let requests = nodes.iter().map(async |(subject, client)| {
        if client.email_status().await.ok()?.configured {
            return Some((true, relay(subject, client.test_email(None).await)));
        }
        let detail = "it has no relay, unlike other nodes, so no mail is sent while it leads";
        let line = CheckResult::new("email", subject, Verdict::Warn, detail.to_owned());
        Some((false, line.fix("use the same [email] section in every node.toml")))
    });
    let (has_relay, lines): (Vec<_>, Vec<_>) =
        join_all(requests).await.into_iter().flatten().unzip();
    if has_relay.contains(&true) { lines } else { Vec::new() }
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
