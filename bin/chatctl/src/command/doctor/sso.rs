//! Checks that each node can begin a sign-in at the single sign-on provider.

use futures_util::future::join_all;

use super::{CheckResult, Verdict};
use crate::{Client, ClientError, Endpoint};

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
