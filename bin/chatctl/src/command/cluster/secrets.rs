//! `cluster drop-secrets`.

use std::io::{self, IsTerminal as _};

use chat::limits::LEVEL_15;
use serde_json::json;

use super::membership::is_voter;
use crate::{
    ClientError, ClusterStatus, NodeStatus, app::App, confirm::confirm_yes, output::visible_line,
};

/// The keys that some secrets need, and that no running node has.
pub(super) fn missing_keys(status: &ClusterStatus) -> Vec<&str> {
    let mut keys = status.seal_keys();
    keys.retain(|key| status.nodes.iter().all(|node| node.seal_key() != Some(key)));
    keys
}

pub(super) async fn drop_unreadable(app: &App, yes: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    let missing = missing_keys(&status);
    let can_ask = !app.no_input && io::stdin().is_terminal();
    // Access tokens are sealed too, so a leaked key endangers the sessions even if the cluster stores no secret.
    let ends_sessions = status.level >= Some(LEVEL_15);
    if missing.is_empty() && !(ends_sessions && (yes || can_ask)) {
        let hint = if ends_sessions { "; add --yes to end all other sessions" } else { "" };
        return app.output.done(
            &json!({"dropped": missing}),
            &format!("a running node can open every secret: nothing was dropped{hint}"),
        );
    }
    // Only the voters' key is kept, even if a learner has another.
    let keep = status.nodes.iter().filter(|it| is_voter(it)).find_map(NodeStatus::seal_key);
    let keys = Vec::from_iter(status.seal_keys().into_iter().filter(|key| Some(*key) != keep));
    let secrets = format!(
        "the second factors, push subscriptions, outgoing webhooks, slash commands and ACME keys of seal key {}",
        visible_line(&keys.join(" and "))
    );
    let what = match (keys.is_empty(), ends_sessions) {
        (true, _) => "all sessions but this one".to_owned(),
        (false, true) => format!("{secrets}, and all sessions but this one"),
        (false, false) => secrets,
    };
    if !(yes || (can_ask && confirm_yes(&format!("Permanently delete {what}?"))?)) {
        return Err(ClientError::usage_hint(
            "nothing was dropped",
            format!("add --yes to delete {what}"),
        ));
    }
    match keep {
        Some(keep) => client.drop_secrets_except(keep).await?,
        None => client.drop_secrets().await?,
    }
    app.output.done(&json!({"dropped": keys}), &format!("deleted {what}"))
}
