//! The JSON objects of Slack's export format.

use std::fmt;

use chat::{
    AccountId, AccountView, ConversationId, DELETED_USER, FileId, FileView, Role,
    bots::cards::Card,
    export::{DELETED_AUTHOR, ExportedConversation, ExportedMessage},
    import::ConversationKind,
    limits::{self, SECOND_US},
};
use emojis::{Emoji, SkinTone};
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::{
    mrkdwn::{self, References},
    paths::{self, Directories},
};

/// The file that lists each kind of conversation.
pub(super) const LISTS: [(&str, ConversationKind); 4] = [
    ("channels.json", ConversationKind::Public),
    ("groups.json", ConversationKind::Private),
    ("mpims.json", ConversationKind::Group),
    ("dms.json", ConversationKind::Direct),
];

/// The skin tones that Slack numbers from 2.
const SKIN_TONES: [SkinTone; 5] = [
    SkinTone::Light,
    SkinTone::MediumLight,
    SkinTone::Medium,
    SkinTone::MediumDark,
    SkinTone::Dark,
];

/// Slack's names for the emoji whose shortcode means another emoji there, and for common ones whose shortcode it lacks.
const SLACK_NAMES: [(&str, &str); 14] = [
    ("☔", "umbrella_with_rain_drops"),
    ("☂️", "umbrella"),
    ("⛄", "snowman_without_snow"),
    ("📧", "e-mail"),
    ("📡", "satellite_antenna"),
    ("👰‍♀️", "woman_with_veil"),
    ("👳‍♂️", "man-wearing-turban"),
    ("💂‍♂️", "male-guard"),
    ("🙆‍♀️", "woman-gesturing-ok"),
    ("🤔", "thinking_face"),
    ("🤗", "hugging_face"),
    ("🤦", "face_palm"),
    ("🤖", "robot_face"),
    ("🤣", "rolling_on_the_floor_laughing"),
];

/// An id in Slack's form: a letter for the type, then Holdfast's id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Id(char, u64);

/// The body of a message.
#[derive(Debug)]
pub(super) struct MessageBody {
    /// The name under which a bot posted it, or empty.
    pub(super) sender: String,
    pub(super) text: String,
    pub(super) cards: Vec<Card>,
    pub(super) edited: bool,
}

impl fmt::Display for Id {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}{:010}", self.0, self.1)
    }
}

impl Serialize for Id {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

pub(super) const fn user_id(account: AccountId) -> Id {
    Id('U', account.0)
}

pub(super) const fn file_id(file: FileId) -> Id {
    Id('F', file.0)
}

pub(super) const fn conversation_id(conversation: ConversationId, kind: ConversationKind) -> Id {
    let letter = match kind {
        ConversationKind::Public | ConversationKind::Private => 'C',
        ConversationKind::Group => 'G',
        ConversationKind::Direct => 'D',
    };
    Id(letter, conversation.0)
}

pub(super) fn utc(time_us: u64) -> DateTime {
    let time = i64::try_from(time_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    TimeZone::UTC.to_datetime(time.unwrap_or(Timestamp::MAX))
}

/// A message's time, which is also its id within the conversation.
fn ts(time_us: u64) -> String {
    format!("{}.{:06}", time_us / SECOND_US, time_us % SECOND_US)
}

/// An item of `users.json`. Slack's `deleted` means that the account cannot log in.
pub(super) fn user(account: &AccountView, avatar: Option<&FileView>) -> Value {
    let real_name = account.display_name.as_deref().unwrap_or_default();
    let mut profile = json!({"real_name": real_name, "display_name": real_name});
    if let Some(status) = &account.status {
        profile["status_text"] = json!(status.text);
        profile["status_expiration"] = json!(status.until_us.unwrap_or(0) / SECOND_US);
    }
    if let Some(avatar) = avatar {
        profile["image_original"] = json!(paths::upload(avatar));
    }
    if account.is_bot {
        profile["bot_id"] = json!(Id('B', account.id.0));
    }
    json!({
        "id": user_id(account.id),
        "name": account.name,
        "real_name": real_name,
        "deleted": account.deleted || account.suspended,
        "is_bot": account.is_bot,
        "is_admin": account.role >= Role::Admin,
        "is_owner": account.role == Role::Owner,
        "is_restricted": account.role == Role::Guest,
        "profile": profile,
    })
}

/// The user who stands in for all deleted authors.
pub(super) fn deleted_author() -> Value {
    json!({"id": user_id(DELETED_AUTHOR), "name": DELETED_USER, "deleted": true, "is_bot": false, "profile": {}})
}

/// An item of one of the [`LISTS`].
pub(super) fn conversation(conversation: &ExportedConversation, id: Id, name: &str) -> Value {
    let members: Vec<Id> = conversation.members.iter().copied().map(user_id).collect();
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

/// An item of a daily file. Without a body, it is the tombstone of a thread's root.
pub(super) fn message(
    message: &ExportedMessage,
    body: Option<&MessageBody>,
    conversation: Id,
    channels: &Directories,
) -> Value {
    let (user, time_us) = (user_id(message.author), message.meta.time_us);
    let mut json = json!({"type": "message", "user": user, "ts": ts(time_us)});
    add_thread(&mut json, message);
    let Some(MessageBody { text, cards, sender, edited }) = body else {
        json["subtype"] = json!("tombstone");
        json["text"] = json!("This message was deleted.");
        json["hidden"] = json!(true);
        return json;
    };
    let users = message.mentions.iter().map(|(id, name)| (name.as_str(), user_id(*id))).collect();
    let references = References { users, everyone: message.everyone, channels };
    json["text"] = json!(chat::normalize::marks::strip(&mrkdwn::from_markdown(text, &references)));
    // The conversion loses detail, so Holdfast's importer reads this instead.
    json["holdfast"] = json!({"text": text, "cards": cards});
    if *edited {
        // The state does not keep the time of an edit.
        json["edited"] = json!({"user": user, "ts": ts(time_us)});
    }
    if message.by_bot {
        json["bot_id"] = json!(Id('B', message.author.0));
    }
    if !sender.is_empty() {
        json["username"] = json!(sender);
    }
    if message.pinned {
        json["pinned_to"] = json!([conversation]);
    }
    if !message.reactions.is_empty() {
        json["reactions"] =
            message.reactions.iter().map(|(emoji, by)| reaction(emoji, by)).collect();
    }
    if !message.files.is_empty() {
        json["files"] = message.files.iter().map(|it| file(it, user, time_us)).collect();
    }
    json
}

fn add_thread(json: &mut Value, message: &ExportedMessage) {
    if let Some(root_us) = message.root_us {
        json["thread_ts"] = json!(ts(root_us));
        if !message.thread_only {
            json["subtype"] = json!("thread_broadcast");
        }
    }
    let Some((_, latest_us)) = message.replies.last() else { return };
    let mut repliers: Vec<AccountId> = message.replies.iter().map(|(by, _)| *by).collect();
    repliers.sort_unstable();
    repliers.dedup();
    let reply =
        |(by, time_us): &(AccountId, u64)| json!({"user": user_id(*by), "ts": ts(*time_us)});
    json["thread_ts"] = json!(ts(message.meta.time_us));
    json["reply_count"] = json!(message.replies.len());
    json["reply_users_count"] = json!(repliers.len());
    json["reply_users"] = repliers.into_iter().map(|by| json!(user_id(by))).collect();
    json["latest_reply"] = json!(ts(*latest_us));
    json["replies"] = message.replies.iter().map(reply).collect();
}

fn reaction(emoji: &str, by: &[AccountId]) -> Value {
    let users: Vec<Id> = by.iter().copied().map(user_id).collect();
    json!({"name": reaction_name(emoji), "count": users.len(), "users": users})
}

/// Returns an emoji's shortcode. A symbol without one, or an emoji with two skin tones, is its own name.
fn reaction_name(stored: &str) -> String {
    let standard = || {
        let emoji = emojis::get(stored)?;
        let Some(tone) = emoji.skin_tone().filter(|tone| *tone != SkinTone::Default) else {
            return shortcode(emoji).map(str::to_owned);
        };
        let number = SKIN_TONES.iter().position(|known| *known == tone)? + 2;
        Some(format!(
            "{}::skin-tone-{number}",
            shortcode(emoji.with_skin_tone(SkinTone::Default)?)?
        ))
    };
    standard().unwrap_or_else(|| limits::custom_emoji_name(stored).unwrap_or(stored).to_owned())
}

fn shortcode(emoji: &Emoji) -> Option<&str> {
    let special = SLACK_NAMES.iter().find(|(known, _)| *known == emoji.as_str());
    special.map(|(_, name)| *name).or_else(|| emoji.shortcode())
}

fn file(file: &FileView, user: Id, time_us: u64) -> Value {
    let extension = file.name.rsplit_once('.').map(|(_, extension)| extension.to_lowercase());
    let mut json = json!({
        "id": file_id(file.id),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reactions_have_slack_names() {
        for (stored, name) in [
            ("👍", "+1"),
            ("👍🏽", "+1::skin-tone-4"),
            ("❤", "heart"),
            (":ship-it:", "ship-it"),
            ("★", "★"),
        ] {
            assert_eq!(reaction_name(stored), name);
        }
    }

    #[test]
    fn timestamps_keep_every_microsecond() {
        assert_eq!(ts(1_700_000_000_000_042), "1700000000.000042");
    }
}
