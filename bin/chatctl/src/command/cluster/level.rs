//! `cluster hold-level` and `cluster release-level`.

use serde_json::json;

use crate::{ClientError, app::App};

pub(super) async fn hold(app: &App, is_held: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    client.hold_level(is_held).await?;
    let level = client.cluster().await?.level.unwrap_or_default();
    let text = if is_held {
        format!("the feature level stays at {level} until `chatctl cluster release-level`")
    } else {
        "the feature level rises as soon as the nodes support a higher one".to_owned()
    };
    app.output.done(&json!({"held": is_held, "level": level}), &text)
}
