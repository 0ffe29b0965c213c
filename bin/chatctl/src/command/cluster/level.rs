//! `cluster hold-level` and `cluster release-level`, and the notes on the feature level.

use serde_json::{Value, json};

use super::failover::connect;
use crate::{ClientError, ClusterStatus, NodeStatus, app::App};

pub(super) async fn hold(app: &App, is_held: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    // During an upgrade, the responding node may be too old for the request.
    let supported = |node: &NodeStatus| node.more.get("level").and_then(Value::as_u64);
    let running = || status.nodes.iter().filter(|node| node.reachable);
    let newest = running().max_by_key(|node| supported(node));
    let newest = newest.filter(|newest| running().any(|node| supported(node) < supported(newest)));
    let client = newest.map_or_else(|| client.clone(), |node| connect(client, &status, node));
    match client.hold_level(is_held).await {
        Err(ClientError::Refused { status: 404, .. }) => Err(ClientError::usage_hint(
            "nodes before 0.4.0 cannot hold the feature level",
            "before you upgrade, create the file HOLD_LEVEL in each node's data directory",
        )),
        result => result,
    }?;
    let level = client.cluster().await?.level.unwrap_or_default();
    let text = if is_held {
        format!("the feature level stays at {level} until `chatctl cluster release-level`")
    } else {
        "the feature level rises as soon as the nodes support a higher one".to_owned()
    };
    app.output.done(&json!({"held": is_held, "level": level}), &text)
}

pub(super) fn is_too_old(node: &NodeStatus) -> bool {
    node.more.contains_key("too_old")
}

/// Each note with its next step.
pub(in crate::command) fn notes(status: &ClusterStatus) -> Vec<(String, &'static str)> {
    let (level, mut notes) = (status.level.unwrap_or_default(), Vec::new());
    if status.more.contains_key("level_held") {
        let step =
            "to get new features and give up the rollback, run `chatctl cluster release-level`";
        notes.push((format!("the feature level is held at {level}"), step));
    } else if let Some(nodes) = status.more.get("level_awaits").and_then(Value::as_array) {
        let step = "start it, or run `chatctl cluster release-level`";
        let note = |id| {
            (format!("the feature level stays at {level}, because node {id} may hold it"), step)
        };
        notes.extend(nodes.iter().filter_map(Value::as_u64).map(note));
    }
    for node in status.nodes.iter().filter(|node| is_too_old(node)) {
        let note =
            format!("node {} is too old for feature level {level}, and cannot rejoin", node.id);
        notes.push((note, "upgrade it"));
    }
    notes
}
