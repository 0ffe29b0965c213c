//! `react`, `unread`, `pin`, `pins`, `save` and `saved`.

use clap::Subcommand;
use serde_json::json;

use super::{
    app::{App, Pagination},
    mark::read_marker,
    message::about,
};
use crate::{ClientError, Target, output::visible_line};

#[derive(Debug, Subcommand)]
pub(crate) enum MessageActionCommand {
    /// React to a message with an emoji
    #[command(
        after_help = "Example:\n  chatctl react 4711 \u{1f44d}\n  chatctl react 4711 \u{1f44d} --remove"
    )]
    React {
        /// Message id
        id: u64,
        /// An emoji, or :name: for a custom emoji
        emoji: String,
        /// Remove your reaction
        #[arg(long)]
        remove: bool,
    },
    /// Pin a message for everyone in its conversation
    #[command(after_help = "Example:\n  chatctl pin 4711\n  chatctl pin 4711 --remove")]
    Pin {
        /// Message id
        id: u64,
        /// Unpin the message
        #[arg(long)]
        remove: bool,
    },
    /// List a conversation's pinned messages
    #[command(after_help = "Example:\n  chatctl pins '#general'")]
    Pins {
        /// @user or '#channel'
        to: Target,
    },
    /// Add a message to your private list of saved messages
    #[command(after_help = "Example:\n  chatctl save 4711\n  chatctl save 4711 --remove")]
    Save {
        /// Message id
        id: u64,
        /// Remove it from your saved messages
        #[arg(long)]
        remove: bool,
    },
    /// List your saved messages, newest first
    #[command(after_help = "Example:\n  chatctl saved --limit 20")]
    Saved {
        /// Maximum number of messages
        #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        /// Start after this message id
        #[arg(long, value_name = "ID")]
        after: Option<u64>,
    },
}

pub(super) async fn perform(app: &App, command: MessageActionCommand) -> Result<(), ClientError> {
    match command {
        MessageActionCommand::Pin { id, remove } => pin(app, id, remove).await,
        MessageActionCommand::Pins { to } => pins(app, &to).await,
        MessageActionCommand::Save { id, remove } => save(app, id, remove).await,
        MessageActionCommand::Saved { limit, after } => {
            saved(app, Pagination { limit, after: after.map(|id| id.to_string()) }).await
        }
        MessageActionCommand::React { id, emoji, remove } => react(app, id, &emoji, remove).await,
    }
}

async fn react(app: &App, id: u64, emoji: &str, remove: bool) -> Result<(), ClientError> {
    let message =
        app.client()?.react(id, emoji, !remove).await.map_err(|error| about(id, error))?;
    if app.output.confirms() { app.output.message(&message) } else { Ok(()) }
}

/// Moves the read marker back and prints its new position.
pub(super) async fn unread(app: &App, id: u64) -> Result<(), ClientError> {
    let client = app.client()?;
    let message = client.message(id).await.map_err(|error| about(id, error))?;
    client.unread_from(id).await.map_err(|error| about(id, error))?;
    let upto = read_marker(client, &message.conversation.parse()?).await?;
    let conversation = visible_line(&message.conversation);
    let object = json!({"conversation": message.conversation, "read_upto": upto});
    app.output.done(&object, &format!("{conversation} is read up to {upto}"))
}

async fn pin(app: &App, id: u64, remove: bool) -> Result<(), ClientError> {
    let message = app.client()?.pin(id, !remove).await.map_err(|error| about(id, error))?;
    if app.output.confirms() { app.output.message(&message) } else { Ok(()) }
}

async fn pins(app: &App, to: &Target) -> Result<(), ClientError> {
    let pins = app.client()?.pins(to).await?;
    pins.iter().try_for_each(|message| app.output.message(message))
}

async fn save(app: &App, id: u64, remove: bool) -> Result<(), ClientError> {
    app.client()?.save(id, !remove).await.map_err(|error| about(id, error))?;
    let text = if remove { "is no longer saved" } else { "is saved; see chatctl saved" };
    app.output.done(&json!({"id": id.to_string(), "saved": !remove}), &format!("{id} {text}"))
}

async fn saved(app: &App, pagination: Pagination) -> Result<(), ClientError> {
    let client = app.client()?;
    let fetch = async |after: Option<&str>, limit| client.saved(after, Some(limit)).await;
    app.list(pagination, fetch, |message| app.output.message_text(message)).await
}
