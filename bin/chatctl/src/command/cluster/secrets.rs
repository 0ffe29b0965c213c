//! `cluster drop-secrets`.

use std::io::{self, IsTerminal as _};

use serde_json::json;

use super::membership::is_voter;
use crate::{ClientError, ClusterStatus, app::App, confirm::confirm_yes, output::visible_line};

/// The keys that some secrets need, and that no running node has.
pub(super) fn missing_keys(status: &ClusterStatus) -> Vec<&str> {
    let mut keys = Vec::from_iter(status.seal_keys.iter().map(String::as_str));
    keys.retain(|key| status.nodes.iter().all(|node| node.seal_key.as_deref() != Some(key)));
    keys
}

pub(super) async fn drop_unreadable(app: &App, yes: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    let missing = missing_keys(&status);
    let can_ask = !app.no_input && io::stdin().is_terminal();
    // Access tokens are sealed too, so a leaked key endangers the sessions even if the cluster stores no secret.
    if missing.is_empty() && !(yes || can_ask) {
        return app.output.done(
            &json!({"dropped": missing}),
            "a running node can open every secret: nothing was dropped; add --yes to end all other sessions",
        );
    }
    // Only the voters' key is kept, even if a learner has another.
    let keep = status.nodes.iter().filter(|it| is_voter(it)).find_map(|it| it.seal_key.as_deref());
    let keys = Vec::from_iter(
        status.seal_keys.iter().map(String::as_str).filter(|key| Some(*key) != keep),
    );
    let secrets = format!(
        "the second factors, push subscriptions, outgoing webhooks, slash commands and ACME keys of seal key {}",
        visible_line(&keys.join(" and "))
    );
    let others = "all sessions but this one";
    let what = if keys.is_empty() { others.to_owned() } else { format!("{secrets}, and {others}") };
    if !(yes || (can_ask && confirm_yes(&format!("Permanently delete {what}?"))?)) {
        return Err(ClientError::usage_hint(
            "nothing was dropped",
            format!("add --yes to delete {what}"),
        ));
    }
    client.drop_secrets(keep).await?;
    app.output.done(&json!({"dropped": keys}), &format!("deleted {what}"))
}
