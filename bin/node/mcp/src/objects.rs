//! Messages, conversations and people as JSON.

use chat::{AccountView, MessageView, Role, Target};
use engine::{clock::utc::rfc3339, service::assistants::ConversationSummary};
use serde_json::{Value, json};

use crate::Assistant;

pub(crate) fn message(assistant: &Assistant, message: &MessageView) -> Value {
    let Assistant { context, caller, .. } = assistant;
    let (details, content) = (&message.details, message.content.as_ref());
    let root = details.thread.and_then(|seq| {
        context.message_at(*caller, &Target::parse(&message.conversation).ok()?, seq)
    });
    let files: Vec<&str> = details.files.iter().map(|file| &*file.name).collect();
    let object = json!({
        "id": message.id.to_string(),
        "conversation": message.conversation,
        "author": message.author,
        "time": rfc3339(message.time_us),
        "text": content.map(|it| &it.text),
        "link": context.permalink(message.id),
    });
    with(
        object,
        &[
            ("thread", json!(root.map(|it| it.id.to_string()))),
            ("replies", details.replies.into()),
            ("files", files.into()),
            ("edited", content.is_some_and(|it| it.edited).into()),
            ("guest", details.guest.into()),
            ("bot", details.bot.into()),
        ],
    )
}

pub(crate) fn conversation(ConversationSummary { item, topic }: &ConversationSummary) -> Value {
    with(
        json!({"conversation": item.conversation, "unread": item.unread}),
        &[
            ("mentions", item.mentions.into()),
            ("title", item.title.as_str().into()),
            ("topic", topic.as_str().into()),
            ("people", json!(item.people)),
        ],
    )
}

pub(crate) fn person(account: &AccountView) -> Value {
    with(
        json!({"name": account.name}),
        &[
            ("display_name", json!(account.display_name)),
            ("job_title", account.about.job_title.as_str().into()),
            ("guest", (account.role == Role::Guest).into()),
            ("bot", account.is_bot.into()),
            ("suspended", account.suspended.into()),
        ],
    )
}

/// Adds the fields that are not null, false, zero or empty.
pub(crate) fn with(mut object: Value, fields: &[(&str, Value)]) -> Value {
    for (key, value) in fields {
        let is_empty = value == "" || value.as_array().is_some_and(Vec::is_empty);
        if !(value.is_null() || value == false || value == 0 || is_empty) {
            object[*key] = value.clone();
        }
    }
    object
}
