//! The JSON objects of Slack's export format.

use std::collections::BTreeMap;

use chat::{
    AccountId, AccountView, DELETED_USER, FileView, Role,
    bots::cards::Card,
    export::{DELETED_AUTHOR, ExportedConversation, ExportedMessage},
    import::ConversationKind,
    limits::SECOND_US,
};
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use serde::Serialize;
use serde_json::{Value, json};
use slack_format::{
    emoji::reaction_name,
    id::{Id, ts},
};

use super::{
    super::mrkdwn::{self, References},
    paths::{self, Directories},
};

/// The file that lists each kind of conversation.
pub(super) const LISTS: [(&str, ConversationKind); 4] = [
    ("channels.json", ConversationKind::Public),
    ("groups.json", ConversationKind::Private),
    ("mpims.json", ConversationKind::Group),
    ("dms.json", ConversationKind::Direct),
];

/// The body of a message.
#[derive(Debug)]
pub(super) struct MessageBody {
    /// The name under which a bot posted it, or empty.
    pub(super) sender: String,
    pub(super) text: String,
    pub(super) cards: Vec<Card>,
    pub(super) edited: bool,
}

pub(super) fn utc(time_us: u64) -> DateTime {
    let time = i64::try_from(time_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    TimeZone::UTC.to_datetime(time.unwrap_or(Timestamp::MAX))
}

/// An item of `users.json`. Slack's `deleted` means that the account cannot log in.
pub(super) fn user(account: &AccountView, avatar: Option<&FileView>) -> Value {
    let real_name = account.display_name.as_deref().unwrap_or_default();
    let mut profile = json!({"real_name": real_name, "display_name": real_name, "title": account.about.job_title});
    if let Some(status) = &account.status {
        profile["status_text"] = json!(status.text);
        profile["status_expiration"] = json!(status.until_us.unwrap_or(0) / SECOND_US);
    }
    if let Some(avatar) = avatar {
        profile["image_original"] = json!(paths::upload(avatar));
    }
    if account.is_bot {
        profile["bot_id"] = json!(Id::bot(account.id));
    }
    let mut user = json!({
        "id": Id::user(account.id),
        "name": account.name,
        "real_name": real_name,
        "deleted": account.deleted || account.suspended,
        "is_bot": account.is_bot,
        "is_admin": account.role >= Role::Admin,
        "is_owner": account.role == Role::Owner,
        "is_restricted": account.role == Role::Guest,
        "profile": profile,
    });
    if !account.about.time_zone.is_empty() {
        user["tz"] = json!(account.about.time_zone);
    }
    user
}

/// The user who stands in for all deleted authors.
pub(super) fn deleted_author() -> Value {
    json!({"id": Id::user(DELETED_AUTHOR), "name": DELETED_USER, "deleted": true, "is_bot": false, "profile": {}})
}

/// An item of one of the [`LISTS`].
pub(super) fn conversation(conversation: &ExportedConversation, id: Id, name: &str) -> Value {
    let members: Vec<Id> = conversation.members.iter().copied().map(Id::user).collect();
    let pins: Vec<Value> =
        conversation.pins.iter().map(|us| json!({"id": ts(*us), "type": "C"})).collect();
    let created = conversation.created_us / SECOND_US;
    if conversation.kind == ConversationKind::Direct {
        return json!({"id": id, "created": created, "members": members, "pins": pins});
    }
    json!({
        "id": id,
        "name": name,
        "created": created,
        "is_archived": conversation.archived,
        "is_general": name == "general",
        "members": members,
        "pins": pins,
        "topic": {"value": mrkdwn::escape(&conversation.topic), "creator": "", "last_set": 0},
        // Slack has no titles. Holdfast's importer reads this.
        "holdfast": {"title": conversation.title},
        "purpose": {"value": "", "creator": "", "last_set": 0},
    })
}

/// An item of a daily file. There are millions, so it is no [`Value`].
#[derive(Default, Serialize)]
pub(super) struct Message<'a> {
    r#type: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    subtype: Option<&'static str>,
    user: Option<Id>,
    ts: String,
    text: String,
    /// The conversion of the text loses detail, so Holdfast's importer reads this instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    holdfast: Option<Original<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hidden: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thread_ts: Option<String>,
    #[serde(flatten)]
    thread: Option<Thread>,
    #[serde(skip_serializing_if = "Option::is_none")]
    edited: Option<Stamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bot_id: Option<Id>,
    #[serde(skip_serializing_if = "str::is_empty")]
    username: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pinned_to: Option<[Id; 1]>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reactions: Vec<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<Value>,
    /// For a version that a legal hold keeps.
    #[serde(skip_serializing_if = "Option::is_none")]
    removed: Option<Removed>,
}

#[derive(Serialize)]
struct Removed {
    /// `deleted` or `edited`.
    action: &'static str,
    user: Id,
    ts: String,
}

#[derive(Serialize)]
struct Original<'a> {
    text: &'a str,
    cards: &'a [Card],
    /// The users whom the text mentions by a name that `users.json` no longer has.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    former_names: BTreeMap<String, Id>,
}

/// The fields of a thread's root.
#[derive(Serialize)]
struct Thread {
    reply_count: usize,
    reply_users_count: usize,
    reply_users: Vec<Id>,
    latest_reply: String,
    replies: Vec<Stamp>,
}

#[derive(Serialize)]
struct Stamp {
    user: Id,
    ts: String,
}

/// Without a body, the message is the tombstone of a thread's root.
pub(super) fn message<'a>(
    message: &ExportedMessage,
    body: Option<&'a MessageBody>,
    conversation: Id,
    channels: &Directories,
) -> Message<'a> {
    let (user, time_us, thread) = (Id::user(message.author), message.meta.time_us, thread(message));
    let head = Message {
        r#type: "message",
        subtype: (message.root_us.is_some() && !message.thread_only).then_some("thread_broadcast"),
        user: Some(user),
        ts: ts(time_us),
        thread_ts: thread.as_ref().map(|_| time_us).or(message.root_us).map(ts),
        thread,
        ..Message::default()
    };
    let Some(MessageBody { text, cards, sender, edited }) = body else {
        let text = "This message was deleted.".to_owned();
        return Message { subtype: Some("tombstone"), text, hidden: Some(true), ..head };
    };
    let mentioned = |name: &str| message.mentions.iter().find(|(_, known)| known == name);
    let references = References {
        user: &|name| mentioned(name).map(|(id, _)| Id::user(*id)),
        everyone: message.everyone,
        uses_shortcodes: false,
        channel: &|name| channels.channel(name).map(|(id, name)| (id, name.to_owned())),
    };
    Message {
        text: chat::normalize::marks::strip(&mrkdwn::from_markdown(text, &references)),
        holdfast: Some(Original { text, cards, former_names: former_names(message, text) }),
        // The state does not keep the time of an edit.
        edited: edited.then(|| Stamp { user, ts: ts(time_us) }),
        bot_id: message.by_bot.then(|| Id::bot(message.author)),
        username: sender,
        pinned_to: message.pinned.then_some([conversation]),
        reactions: message.reactions.iter().map(|(emoji, by)| reaction(emoji, by)).collect(),
        files: message.files.iter().map(|it| file(it, user, time_us)).collect(),
        removed: message.removal.map(|it| Removed {
            action: if it.is_deletion { "deleted" } else { "edited" },
            user: Id::user(it.by),
            ts: ts(it.time_us),
        }),
        ..head
    }
}

/// It leaves out the names that the text lacks, because only admins may list a person's former names.
fn former_names(message: &ExportedMessage, text: &str) -> BTreeMap<String, Id> {
    // The current name is the last one of each account.
    let former = message.mentions.array_windows().filter(|[name, next]| name.0 == next.0);
    let used =
        former.filter(|[(_, name), _]| text.to_ascii_lowercase().contains(&format!("@{name}")));
    used.map(|[(id, name), _]| (name.clone(), Id::user(*id))).collect()
}

fn thread(message: &ExportedMessage) -> Option<Thread> {
    let (_, latest_us) = message.replies.last()?;
    let mut repliers: Vec<AccountId> = message.replies.iter().map(|(by, _)| *by).collect();
    repliers.sort_unstable();
    repliers.dedup();
    let reply = |&(by, time_us): &(AccountId, u64)| Stamp { user: Id::user(by), ts: ts(time_us) };
    Some(Thread {
        reply_count: message.replies.len(),
        reply_users_count: repliers.len(),
        reply_users: repliers.into_iter().map(Id::user).collect(),
        latest_reply: ts(*latest_us),
        replies: message.replies.iter().map(reply).collect(),
    })
}

fn reaction(emoji: &str, by: &[AccountId]) -> Value {
    let users: Vec<Id> = by.iter().copied().map(Id::user).collect();
    json!({"name": reaction_name(emoji), "count": users.len(), "users": users})
}

fn file(file: &FileView, user: Id, time_us: u64) -> Value {
    let extension = file.name.rsplit_once('.').map(|(_, extension)| extension.to_lowercase());
    let mut json = json!({
        "id": Id::file(file.id),
        "name": file.name,
        "title": file.name,
        "mimetype": file.kind,
        "filetype": extension.unwrap_or_default(),
        "size": file.bytes,
        "mode": "hosted",
        "user": user,
        "created": time_us / SECOND_US,
        "url_private": paths::upload(file),
    });
    if let Some((width, height)) = file.size {
        (json["original_w"], json["original_h"]) = (json!(width), json!(height));
    }
    json
}
