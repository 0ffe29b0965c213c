//! `close`: closes or reopens a direct conversation or a group DM.

use clap::Args;
use serde_json::json;

use super::group_dm::Recipients;
use crate::{ClientError, app::App};

#[derive(Args, Debug)]
pub(crate) struct CloseArgs {
    /// @user, or a group DM's participants such as '@bob @carol'
    to: Recipients,
    /// Reopen it
    #[arg(long)]
    undo: bool,
}

pub(super) async fn close(app: &App, CloseArgs { to, undo }: CloseArgs) -> Result<(), ClientError> {
    let to = to.find(app).await?.ok_or_else(|| {
        ClientError::usage_hint(
            "you have no group DM with these people",
            "`chatctl inbox` lists your conversations",
        )
    })?;
    app.client()?.set_closed(&to, !undo).await?;
    let text = if undo { "is open" } else { "is closed until its next message" };
    let object = json!({"conversation": to.to_string(), "closed": !undo});
    app.output.done(&object, &format!("{to} {text}"))
}
