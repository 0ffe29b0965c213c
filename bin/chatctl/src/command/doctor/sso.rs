//! Checks that each node can begin a sign-in at the single sign-on provider, and counts the rechecked accounts.

use futures_util::future::join_all;

use super::{CheckResult, Verdict};
use crate::{Client, ClientError, Endpoint, RecheckStatus, output::format_seconds};

pub(super) async fn check(client: &Client, endpoints: Vec<&Endpoint>) -> Vec<CheckResult> {
    let checks = endpoints.into_iter().map(async |endpoint| {
        let line =
            |verdict, detail| CheckResult::new("sso", &endpoint.to_string(), verdict, detail);
        // Beginning a sign-in changes nothing.
        match client.reconnect(endpoint).ok()?.start_browser_login().await {
            Ok(_) => Some(line(
                Verdict::Pass,
                "the node has the provider's settings and keys".to_owned(),
            )),
            Err(ClientError::Refused { code, .. }) if code == "sso_not_configured" => None,
            Err(error) => Some(
                line(Verdict::Fail, error.to_string())
                    .fix("this node's log has the cause; check sso.issuer and [outbound]"),
            ),
        }
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// Reports nothing unless a node has `sso.recheck`.
pub(super) async fn check_offboarding(nodes: &[(&str, Client)]) -> Vec<CheckResult> {
    let requests = nodes.iter().map(|(_, client)| client.recheck_status());
    recheck_lines(&Vec::from_iter(join_all(requests).await.into_iter().flatten()))
}

fn recheck_lines(nodes: &[RecheckStatus]) -> Vec<CheckResult> {
    let Some((period, status)) = nodes.iter().find_map(|it| Some((it.recheck?, it))) else {
        return Vec::new();
    };
    let RecheckStatus { checked, unchecked, refused, .. } = status;
    let detail = format!(
        "linked accounts: {checked} checked every {}, {refused} refused, {unchecked} without a refresh token",
        format_seconds(period)
    );
    let counts = if *unchecked == 0 {
        CheckResult::new("recheck", "cluster", Verdict::Pass, detail)
    } else {
        CheckResult::new("recheck", "cluster", Verdict::Warn, detail).fix(
            "those are checked from their next sign-in at the provider, which must allow offline_access",
        )
    };
    vec![counts]
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn unchecked_accounts_are_a_warning_only_with_recheck() {
        let verdicts = |status: Value| {
            let lines = recheck_lines(&[serde_json::from_value(status).unwrap()]);
            Vec::from_iter(lines.iter().map(|line| line.verdict))
        };
        assert_eq!(verdicts(json!({"unchecked": 2})), []);
        assert_eq!(verdicts(json!({"recheck": 900, "checked": 2})), [Verdict::Pass]);
        assert_eq!(verdicts(json!({"recheck": 900, "unchecked": 2})), [Verdict::Warn]);
    }
}
