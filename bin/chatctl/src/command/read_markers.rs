//! Read markers: `mark` and `unread`.

use clap::Args;
use serde_json::json;

use crate::{
    ClientError, HistoryQuery, Target,
    app::App,
    command::{inbox, messages::with_message_id},
    output::visible_line,
};

#[derive(Args, Debug)]
pub(crate) struct MarkArgs {
    /// @user or '#channel'
    #[arg(required_unless_present = "all")]
    to: Option<Target>,
    /// Mark all conversations and followed threads as read
    #[arg(long, conflicts_with_all = ["to", "upto"])]
    all: bool,
    /// Mark only up to this sequence number, instead of the whole conversation
    #[arg(long, value_name = "SEQ")]
    upto: Option<u64>,
}

/// Marks a conversation as read and prints the read marker, which never moves back or past the newest message.
pub(super) async fn mark(app: &App, args: MarkArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let MarkArgs { to: Some(to), all: false, upto } = args else {
        client.mark_all_read().await?;
        return app.output.done(&json!({"all": true}), "everything is marked as read");
    };
    let query = HistoryQuery { limit: Some(1), ..HistoryQuery::default() };
    let newest = client.history(&to, query).await?.items.last().map_or(0, |message| message.seq);
    let upto = upto.unwrap_or(newest);
    client.mark_read(&to, upto).await?;
    let marker = read_marker(app, &to).await?.max(upto.min(newest));
    let text = format!("{to} is read up to {marker}");
    app.output.done(&json!({"conversation": to.to_string(), "read_upto": marker}), &text)
}

#[derive(Args, Debug)]
pub(crate) struct UnreadArgs {
    /// Message id
    id: u64,
}

/// Moves the read marker back and prints its new position.
pub(super) async fn unread(app: &App, args: UnreadArgs) -> Result<(), ClientError> {
    let UnreadArgs { id } = args;
    let client = app.client()?;
    let message = client.message(id).await.map_err(|error| with_message_id(id, error))?;
    client.unread_from(id).await.map_err(|error| with_message_id(id, error))?;
    let upto = read_marker(app, &message.conversation.parse()?).await?;
    let conversation = visible_line(&message.conversation);
    let object = json!({"conversation": message.conversation, "read_upto": upto});
    app.output.done(&object, &format!("{conversation} is read up to {upto}"))
}

/// Returns the read marker, or 0 for a conversation that is not listed.
async fn read_marker(app: &App, to: &Target) -> Result<u64, ClientError> {
    Ok(inbox::conversation(app, to).await?.map_or(0, |it| it.read_upto))
}
