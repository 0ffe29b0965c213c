//! `cluster hold-level` and `cluster release-level`.

use serde_json::json;

use super::failover::connect;
use crate::{ClientError, NodeStatus, app::App, fields::NodeFields};

pub(super) async fn hold(app: &App, is_held: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    // During an upgrade, the responding node may be too old for the request.
    let supported = |node: &NodeStatus| NodeFields::from(&node.more).level;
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
