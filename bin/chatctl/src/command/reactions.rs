//! Reactions: `react` and `reactions`.

use chat::limits::PAGE_MAX;
use clap::Args;

use crate::{Client, ClientError, Message, app::App, command::messages::with_message_id};

#[derive(Args, Debug)]
pub(crate) struct ReactArgs {
    /// Message id
    id: u64,
    /// An emoji, or its :name:
    emoji: String,
    /// Remove your reaction
    #[arg(long)]
    remove: bool,
}

pub(super) async fn react(app: &App, args: ReactArgs) -> Result<(), ClientError> {
    let ReactArgs { id, emoji, remove } = args;
    let result = set_reaction(app.client()?, id, &emoji, !remove).await;
    let message = result.map_err(|error| with_message_id(id, error))?;
    if app.output.confirms() { app.output.message(&message) } else { Ok(()) }
}

/// Adds or removes a reaction, which is an emoji or a `:name:`.
pub(super) async fn set_reaction(
    client: &Client,
    id: u64,
    emoji: &str,
    is_given: bool,
) -> Result<Message, ClientError> {
    let result = client.react(id, emoji, is_given).await;
    // The team's custom emoji of that name comes first, as in messages.
    let is_not_custom = result.as_ref().map_or_else(
        |error| matches!(error.code(), "no_such_emoji" | "emoji_invalid"),
        |_| !is_given,
    );
    if is_not_custom
        && emoji.starts_with(':')
        && let Some(standard) = importer::emoji::reaction(emoji).filter(|it| !it.starts_with(':'))
    {
        return client.react(id, &standard, is_given).await;
    }
    result
}

#[derive(Args, Debug)]
pub(crate) struct ReactionsArgs {
    /// Maximum number of messages
    #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..=PAGE_MAX as u64))]
    limit: u64,
}

pub(super) async fn list(app: &App, args: ReactionsArgs) -> Result<(), ClientError> {
    let messages = app.client()?.reacted_messages(Some(args.limit)).await?;
    messages.iter().try_for_each(|message| app.output.message(message))
}
