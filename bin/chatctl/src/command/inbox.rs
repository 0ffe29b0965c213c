//! `inbox`: the list of conversations, with unread and mention counts.

use comfy_table::{Table, presets};

use crate::{
    Client, ClientError, Conversation, Message, Target,
    app::{App, pages_until},
    command::group_dm::participants,
    output::{columns, visible, visible_line},
};

/// Characters of the newest message that the inbox shows.
const EXCERPT_CHARS_MAX: usize = 60;

pub(super) async fn inbox(app: &App) -> Result<(), ClientError> {
    let all = all_conversations(app.client()?).await?;
    if app.output.is_json() {
        return all.iter().try_for_each(|conversation| app.output.item(conversation, ""));
    }
    if all.is_empty() {
        app.output.note("no conversations yet");
        return Ok(());
    }
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(["conversation", "unread", "mentions", "latest"]);
    for conversation in &all {
        let closed = if conversation.closed { " (closed)" } else { "" };
        table.add_row([
            display_label(conversation) + closed,
            conversation.unread.to_string(),
            conversation.mentions.to_string(),
            excerpt(app, conversation.last.as_ref()),
        ]);
    }
    app.output.line(&columns(&table))
}

pub(super) async fn all_conversations(client: &Client) -> Result<Vec<Conversation>, ClientError> {
    conversations_until(client, |_| false).await
}

/// Lists the most recently active conversations, at least up to the one for which `is_last` holds.
pub(super) async fn conversations_until(
    client: &Client,
    is_last: impl FnMut(&Conversation) -> bool,
) -> Result<Vec<Conversation>, ClientError> {
    pages_until(async |after| client.conversations(after).await, is_last).await
}

/// Returns the first conversation that is wanted.
pub(super) async fn find_conversation(
    client: &Client,
    is_wanted: impl Fn(&Conversation) -> bool,
) -> Result<Option<Conversation>, ClientError> {
    Ok(conversations_until(client, &is_wanted).await?.into_iter().find(is_wanted))
}

/// Returns one conversation, or `None` if the inbox does not list it.
pub(super) async fn conversation(
    app: &App,
    of: &Target,
) -> Result<Option<Conversation>, ClientError> {
    match app.client()?.conversation(of).await {
        // A node of version 0.8 does not know the query parameter.
        Err(ClientError::Refused { status: 400, .. }) => {
            let label = app.current_label(of).await?;
            find_conversation(app.client()?, |it| it.conversation == label).await
        }
        result => result,
    }
}

/// The conversation's label, or for a group DM its participants.
pub(super) fn display_label(conversation: &Conversation) -> String {
    participants(&conversation.people).unwrap_or_else(|| visible_line(&conversation.conversation))
}

pub(super) fn excerpt(app: &App, message: Option<&Message>) -> String {
    let Some(message) = message else { return String::new() };
    let author = app.output.author(message);
    let Some(text) = message.text.as_deref() else {
        return format!("{author} {}", app.output.tombstone(message)).trim_start().to_owned();
    };
    format!("{author}: {}", short_text(text))
}

/// The escaped start of a message body, on one line.
pub(super) fn short_text(text: &str) -> String {
    let mut short = visible(text).replace(['\n', '\t'], " ");
    if let Some((end, _)) = short.char_indices().nth(EXCERPT_CHARS_MAX) {
        short.truncate(end);
        short.push_str("...");
    }
    short
}
