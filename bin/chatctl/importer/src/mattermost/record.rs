//! The lines of a bulk export. Go writes `null` for any absent value, so every field is optional.

use chat::limits::STAMP_US_MAX;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// One line. The field that `kind` names holds its contents.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Line {
    #[serde(rename = "type", deserialize_with = "nullable")]
    pub(super) kind: String,
    pub(super) version: Option<u64>,
    pub(super) team: Option<Team>,
    pub(super) channel: Option<Channel>,
    #[serde(alias = "bot")]
    pub(super) user: Option<User>,
    pub(super) direct_channel: Option<DirectChannel>,
    #[serde(alias = "direct_post")]
    pub(super) post: Option<Post>,
    /// The posts in a line of an unexpected shape.
    #[serde(skip)]
    pub(super) lost_posts: u64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Team {
    #[serde(deserialize_with = "name")]
    pub(super) name: String,
    /// `O` for an open team, and `I` for an invite-only one.
    #[serde(rename = "type", deserialize_with = "nullable")]
    kind: String,
    allow_open_invite: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Channel {
    #[serde(deserialize_with = "name")]
    pub(super) team: String,
    #[serde(deserialize_with = "name")]
    pub(super) name: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) display_name: String,
    /// `O` for a public channel, and `P` for a private one.
    #[serde(rename = "type", deserialize_with = "nullable")]
    pub(super) kind: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) header: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) purpose: String,
    #[serde(deserialize_with = "time_ms")]
    pub(super) deleted_at: i64,
}

/// A user or a bot.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct User {
    #[serde(deserialize_with = "name")]
    pub(super) username: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) email: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) first_name: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) last_name: String,
    /// A user's nickname, or a bot's display name.
    #[serde(alias = "display_name", deserialize_with = "nullable")]
    pub(super) nickname: String,
    /// The job title.
    #[serde(deserialize_with = "nullable")]
    pub(super) position: String,
    /// Separated by spaces.
    #[serde(deserialize_with = "nullable")]
    pub(super) roles: String,
    #[serde(deserialize_with = "time_ms")]
    pub(super) delete_at: i64,
    #[serde(deserialize_with = "nullable")]
    pub(super) teams: Vec<Membership>,
}

/// A user's membership of a team, or of one of its channels.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Membership {
    #[serde(deserialize_with = "name")]
    pub(super) name: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) channels: Vec<Self>,
}

/// A direct or group conversation. Older exports have `members`, and newer ones `participants`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct DirectChannel {
    #[serde(deserialize_with = "nullable")]
    pub(super) members: Vec<String>,
    #[serde(deserialize_with = "nullable")]
    pub(super) participants: Vec<User>,
    #[serde(deserialize_with = "nullable")]
    pub(super) header: String,
}

/// A post in a channel, a direct post, or a reply to either.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Post {
    #[serde(deserialize_with = "name")]
    pub(super) team: String,
    #[serde(deserialize_with = "name")]
    pub(super) channel: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) channel_members: Vec<String>,
    #[serde(deserialize_with = "name")]
    pub(super) user: String,
    #[serde(rename = "type", deserialize_with = "nullable")]
    pub(super) kind: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) message: String,
    /// Set by integrations, so any field may have any type.
    pub(super) props: Value,
    #[serde(deserialize_with = "time_ms")]
    pub(super) create_at: i64,
    #[serde(deserialize_with = "time_ms")]
    pub(super) edit_at: i64,
    #[serde(deserialize_with = "nullable")]
    pub(super) is_pinned: bool,
    #[serde(deserialize_with = "nullable")]
    pub(super) reactions: Vec<Reaction>,
    #[serde(deserialize_with = "nullable")]
    pub(super) attachments: Vec<Attachment>,
    #[serde(deserialize_with = "nullable")]
    pub(super) replies: Vec<Self>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Reaction {
    #[serde(deserialize_with = "name")]
    pub(super) user: String,
    #[serde(deserialize_with = "nullable")]
    pub(super) emoji_name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Attachment {
    #[serde(deserialize_with = "nullable")]
    pub(super) path: String,
}

impl Team {
    /// Whether every user of the server can join it. The server also writes the type `O` for invite-only teams, so
    /// the type decides alone only for conversion scripts that omit the flag.
    pub(super) fn is_open(&self) -> bool {
        self.kind != "I" && self.allow_open_invite.unwrap_or(self.kind == "O")
    }
}

impl Post {
    /// The time of creation in microseconds, if it is a possible one.
    pub(super) fn time_us(&self) -> Option<u64> {
        let time_us = u64::try_from(self.create_at).ok()?.checked_mul(1_000)?;
        (1..STAMP_US_MAX).contains(&time_us).then_some(time_us)
    }

    /// The reason why this post is left out, if there is one. A notice with replies is kept as their root.
    pub(super) fn skip_reason(&self) -> Option<&'static str> {
        let is_empty = self.message.is_empty()
            && self.attachments.is_empty()
            && self.props["attachments"].is_null();
        if self.user.is_empty() || self.time_us().is_none() {
            Some("invalid_record")
        } else if !self.replies.is_empty() {
            None
        } else if self.kind.starts_with("system_") {
            Some("notice")
        } else {
            (self.kind.starts_with("custom_") && is_empty).then_some("unknown_subtype")
        }
    }

    /// The post and its replies, except those that are left out.
    pub(super) fn kept(&self) -> impl Iterator<Item = &Self> {
        [self].into_iter().chain(&self.replies).filter(|post| post.skip_reason().is_none())
    }

    /// The name under which a webhook posted this. The post's `user` is only the webhook's creator.
    pub(super) fn webhook_name(&self) -> Option<&str> {
        let name = self.props["override_username"].as_str()?.trim();
        (self.has_flag("from_webhook") && !name.is_empty()).then_some(name)
    }

    /// Whether a property is true. The server writes it as a string.
    pub(super) fn has_flag(&self, property: &str) -> bool {
        self.props[property] == "true" || self.props[property] == true
    }
}

fn nullable<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

/// Reads the name of a user, team or channel. Mattermost ignores their case.
fn name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    nullable(deserializer).map(|name: String| name.to_lowercase())
}

/// Reads a time in milliseconds. Conversion scripts also write fractions, strings and seconds.
fn time_ms<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    /// The years 2001 to 2286 in seconds, or early 1970 in milliseconds.
    const SECONDS: std::ops::Range<i64> = 1_000_000_000..10_000_000_000;
    let value = Value::deserialize(deserializer)?;
    let whole = || value.to_string().trim_matches('"').split('.').next()?.parse().ok();
    let time = value.as_i64().or_else(whole).unwrap_or(0);
    Ok(if SECONDS.contains(&time) { time * 1_000 } else { time })
}
