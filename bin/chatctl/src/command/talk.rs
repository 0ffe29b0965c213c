//! `react`, `unread`, `pin`, `pins`, `save` and `saved`.

use clap::Subcommand;
use serde_json::json;

use super::{
    app::{App, Cut},
    mark::standing,
    message::about,
};
use crate::{ClientError, Target, output::visible_line};

#[derive(Debug, Subcommand)]
pub(crate) enum TalkCommand {
    /// React to a message with an emoji
    #[command(
        after_help = "Example:\n  chatctl react 4711 \u{1f44d}\n  chatctl react 4711 \u{1f44d} --remove"
    )]
    React {
        /// The message
        id: u64,
        /// One emoji, or :name: for one of the team
        emoji: String,
        /// Take it back
        #[arg(long)]
        remove: bool,
    },
    /// Pin a message to its conversation, for everybody there
    #[command(after_help = "Example:\n  chatctl pin 4711\n  chatctl pin 4711 --remove")]
    Pin {
        /// The message
        id: u64,
        /// Take it off
        #[arg(long)]
        remove: bool,
    },
    /// Show the messages that are pinned to a conversation
    #[command(after_help = "Example:\n  chatctl pins '#general'")]
    Pins {
        /// @user or '#channel'
        to: Target,
    },
    /// Put a message on your own list, which nobody else sees
    #[command(after_help = "Example:\n  chatctl save 4711\n  chatctl save 4711 --remove")]
    Save {
        /// The message
        id: u64,
        /// Take it off
        #[arg(long)]
        remove: bool,
    },
    /// Show the messages that you saved, newest first
    #[command(after_help = "Example:\n  chatctl saved --limit 20")]
    Saved {
        /// At most so many
        #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        /// Continue after this message
        #[arg(long, value_name = "ID")]
        after: Option<u64>,
    },
}

pub(super) async fn perform(app: &App, command: TalkCommand) -> Result<(), ClientError> {
    match command {
        TalkCommand::Pin { id, remove } => pin(app, id, remove).await,
        TalkCommand::Pins { to } => pins(app, &to).await,
        TalkCommand::Save { id, remove } => save(app, id, remove).await,
        TalkCommand::Saved { limit, after } => {
            saved(app, Cut { limit, after: after.map(|id| id.to_string()) }).await
        }
        TalkCommand::React { id, emoji, remove } => react(app, id, &emoji, remove).await,
    }
}

async fn react(app: &App, id: u64, emoji: &str, remove: bool) -> Result<(), ClientError> {
    let message =
        app.client()?.react(id, emoji, !remove).await.map_err(|error| about(id, error))?;
    if app.output.confirms() { app.output.message(&message) } else { Ok(()) }
}

/// Sets the read mark back, and says where it stands then.
pub(super) async fn unread(app: &App, id: u64) -> Result<(), ClientError> {
    let client = app.client()?;
    let message = client.message(id).await.map_err(|error| about(id, error))?;
    client.unread_from(id).await.map_err(|error| about(id, error))?;
    let upto = standing(client, &message.conversation.parse()?).await?;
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
    let text = if remove { "is saved no longer" } else { "is saved: chatctl saved" };
    app.output.done(&json!({"id": id.to_string(), "saved": !remove}), &format!("{id} {text}"))
}

async fn saved(app: &App, cut: Cut) -> Result<(), ClientError> {
    let client = app.client()?;
    let fetch = async |after: Option<&str>, limit| client.saved(after, Some(limit)).await;
    app.list(cut, fetch, |message| app.output.message_text(message)).await
}
