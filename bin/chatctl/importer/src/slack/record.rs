//! One record of a day's file.

use chat::limits::{SECOND_US, STAMP_US_MAX};
use serde::{Deserialize, Deserializer, de::IgnoredAny};

/// The reason for skipping a record that lacks a required field, or has one of the wrong type.
pub(super) const INVALID: &str = "invalid_record";

/// Subtypes that are converted completely. Of an unknown one, the text is kept.
pub(super) const MESSAGES: [&str; 8] = [
    "",
    "bot_message",
    "file_share",
    "file_comment",
    "huddle_thread",
    "me_message",
    "thread_broadcast",
    "tombstone",
];

/// Subtypes that Slack writes itself, besides those that begin with `channel_`, `group_`, `bot_` or `sh_room_`.
const NOTICES: [&str; 12] = [
    "app_conversation_join",
    "app_conversation_leave",
    "ekm_access_denied",
    "file_mention",
    "joiner_notification",
    "joiner_notification_for_inviter",
    "pinned_item",
    "reminder_add",
    "reminder_delete",
    "reply_broadcast",
    "tabbed_canvas_updated",
    "unpinned_item",
];

/// A message or a notice. `Content` is `Value` to convert it, and `IgnoredAny` to find only its author.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Record<Content> {
    pub(super) subtype: Text,
    pub(super) ts: Text,
    pub(super) user: Text,
    pub(super) user_profile: Option<Profile>,
    pub(super) bot_id: Text,
    pub(super) bot_profile: Option<Profile>,
    pub(super) username: Text,
    pub(super) comment: Option<Comment>,
    pub(super) edited: Option<IgnoredAny>,
    reply_count: Option<f64>,
    pub(super) thread_ts: Content,
    pub(super) root: Content,
    pub(super) text: Content,
    pub(super) blocks: Content,
    pub(super) attachments: Content,
    pub(super) file: Content,
    pub(super) files: Content,
    pub(super) reactions: Content,
    pub(super) pinned_to: Content,
    /// The exact text and cards, in Holdfast's own exports.
    pub(super) holdfast: Content,
}

/// The names of a user or a bot.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Profile {
    pub(super) name: Text,
    pub(super) real_name: Text,
    pub(super) display_name: Text,
    pub(super) title: Text,
    pub(super) email: Text,
    pub(super) bot_id: Text,
}

/// A comment on a file, in exports from before 2018.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Comment {
    pub(super) user: Text,
    pub(super) comment: Text,
}

/// A string that is empty if it is absent or `null`.
#[derive(Default)]
pub(super) struct Text(pub(super) String);

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(Option::deserialize(deserializer)?.unwrap_or_default()))
    }
}

impl<Content> Record<Content> {
    /// Returns the time of a message, or else the reason for skipping the record.
    pub(super) fn classify(&self) -> Result<u64, &'static str> {
        let is_notice = |subtype: &str| {
            let prefixes = ["channel_", "group_", "bot_", "sh_room_"];
            prefixes.iter().any(|it| subtype.starts_with(it)) || NOTICES.contains(&subtype)
        };
        match self.subtype.0.as_str() {
            "message_changed" | "message_deleted" | "message_replied" => Err("edit_history"),
            subtype if !MESSAGES.contains(&subtype) && is_notice(subtype) && !self.is_root() => {
                Err("notice")
            }
            _ => timestamp(&self.ts.0).ok_or(INVALID),
        }
    }

    /// Whether it has replies.
    pub(super) fn is_root(&self) -> bool {
        self.reply_count.is_some_and(|count| count > 0.0)
    }

    /// The id of the user who wrote it, or an empty string.
    pub(super) fn user_id(&self) -> &str {
        let commenter = self.comment.as_ref().map_or("", |comment| &comment.user.0);
        first_of([commenter, &self.user.0])
    }

    /// The key of its author: a user's id, a bot's id, or a key for a bot that has only a name.
    pub(super) fn author_key(&self) -> String {
        match first_of([self.user_id(), &self.bot_id.0]) {
            "" if self.username.0.is_empty() => "unknown".to_owned(),
            "" => format!("bot:{}", self.username.0),
            id => id.to_owned(),
        }
    }
}

/// Returns the first string that is not empty.
pub(super) fn first_of<const N: usize>(strings: [&str; N]) -> &str {
    strings.into_iter().find(|it| !it.is_empty()).unwrap_or_default()
}

/// Parses `seconds.fraction` to microseconds. A float would round the last digit, which identifies the message.
pub(super) fn timestamp(ts: &str) -> Option<u64> {
    let (seconds, fraction) = ts.split_once('.').unwrap_or((ts, ""));
    if !seconds.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digits = fraction.bytes().chain([b'0'; 6]).take(6);
    let micros = digits.fold(0, |micros, digit| micros * 10 + u64::from(digit - b'0'));
    let time_us = seconds.parse::<u64>().ok()?.checked_mul(SECOND_US)?.checked_add(micros)?;
    (1..=STAMP_US_MAX).contains(&time_us).then_some(time_us)
}
