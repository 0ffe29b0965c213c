//! Saved messages: `save` and `saved`.

use clap::Args;
use serde_json::json;

use crate::{
    ClientError,
    app::{App, Pagination},
    command::messages::with_message_id,
};

#[derive(Args, Debug)]
pub(crate) struct SaveArgs {
    /// Message id
    id: u64,
    /// Remove it from your saved messages
    #[arg(long)]
    remove: bool,
}

pub(super) async fn save(app: &App, args: SaveArgs) -> Result<(), ClientError> {
    let SaveArgs { id, remove } = args;
    app.client()?.save(id, !remove).await.map_err(|error| with_message_id(id, error))?;
    let text = if remove { "is no longer saved" } else { "is saved; see chatctl saved" };
    app.output.done(&json!({"id": id.to_string(), "saved": !remove}), &format!("{id} {text}"))
}

#[derive(Args, Debug)]
pub(crate) struct SavedArgs {
    /// Maximum number of messages
    #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Start after this message id
    #[arg(long, value_name = "ID")]
    after: Option<u64>,
}

pub(super) async fn list(app: &App, args: SavedArgs) -> Result<(), ClientError> {
    let SavedArgs { limit, after } = args;
    let pagination = Pagination { limit, after: after.map(|id| id.to_string()) };
    let client = app.client()?;
    let fetch = async |after: Option<&str>, limit| client.saved(after, Some(limit)).await;
    app.list(pagination, fetch, |message| app.output.message_text(message)).await
}
