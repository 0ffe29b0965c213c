//! Users, conversations, messages and files as Slack's JSON.
//!
//! Some fields have no meaning here. They are present because a library refuses an object without them.

use chat::{
    AccountId, AccountView, FileView, MessageView, Role, export::DELETED_AUTHOR, limits::SECOND_US,
};
use engine::service::{
    slack::{ConversationKey, escape},
    text_pool::text_bytes,
};
use serde_json::{Value, json};
use slack_format::{
    emoji::reaction_name,
    id::{Id, ts},
};

use crate::{
    Bot,
    ids::{Conversation, TEAM},
};

/// A bot is also Slack's app.
pub(crate) const fn app_id(bot: AccountId) -> Id {
    Id('A', bot.0)
}

pub(crate) fn user(account: &AccountView) -> Value {
    let real_name = account.display_name.as_deref().unwrap_or(&account.name);
    let mut profile = json!({
        "real_name": real_name,
        "real_name_normalized": real_name,
        "display_name": account.name,
        "display_name_normalized": account.name,
        "title": account.about.job_title,
        "avatar_hash": "",
        "status_text": account.status.as_ref().map_or("", |it| &it.text),
        "status_emoji": "",
        "status_expiration": account.status.as_ref().and_then(|it| it.until_us).unwrap_or(0) / SECOND_US,
        "team": TEAM,
    });
    if account.is_bot {
        (profile["bot_id"], profile["api_app_id"]) =
            (json!(Id::bot(account.id)), json!(app_id(account.id)));
    }
    let mut user = json!({
        "id": Id::user(account.id),
        "team_id": TEAM,
        "name": account.name,
        "real_name": real_name,
        "deleted": account.deleted || account.suspended,
        "is_bot": account.is_bot,
        "is_app_user": false,
        "is_admin": account.role >= Role::Admin,
        "is_owner": account.role == Role::Owner,
        "is_restricted": account.role == Role::Guest,
        "is_ultra_restricted": false,
        "updated": 0,
        "profile": profile,
    });
    if !account.about.time_zone.is_empty() {
        user["tz"] = json!(account.about.time_zone);
    }
    user
}

/// Adds the fields of one object to another.
pub(crate) fn merged(mut object: Value, more: Value) -> Value {
    if let (Some(object), Value::Object(more)) = (object.as_object_mut(), more) {
        object.extend(more);
    }
    object
}

/// The payload of the reader's own message, or null if it is not stored.
pub(crate) fn source(message: &MessageView) -> Value {
    serde_json::from_str(&message.details.blocks.source).unwrap_or_default()
}

impl Bot {
    pub(crate) fn team_name(&self) -> String {
        self.context().team_name().unwrap_or_else(|| "Holdfast".to_owned())
    }

    /// The id of a username. All deleted accounts share one, as in an export.
    pub(crate) fn account_id(&self, name: &str) -> AccountId {
        self.context().account_id(self.caller, name).unwrap_or(DELETED_AUTHOR)
    }

    pub(crate) fn conversation_json(&self, conversation: &Conversation) -> Value {
        let (kind, channel) = (conversation.kind(), conversation.channel.as_ref());
        let common = json!({
            "id": conversation.id(),
            "created": channel.map_or(0, |it| it.created_us / SECOND_US),
            "is_channel": kind.ends_with("_channel"),
            "is_group": false,
            "is_im": kind == "im",
            "is_mpim": kind == "mpim",
            "is_private": kind != "public_channel",
            "is_archived": channel.is_some_and(|it| it.archived),
            "is_member": channel.is_none_or(|it| it.joined),
            "is_shared": false,
            "is_org_shared": false,
            "is_ext_shared": false,
        });
        let own = match (channel, conversation.key) {
            (Some(channel), _) => json!({
                "name": channel.name,
                "name_normalized": channel.name,
                "is_general": channel.name == "general",
                "num_members": channel.members,
                "topic": {"value": escape(&channel.topic), "creator": "", "last_set": 0},
                "purpose": {"value": "", "creator": "", "last_set": 0},
            }),
            (None, ConversationKey::Direct(one, other)) => {
                json!({"user": Id::user(if one == self.caller.account { other } else { one })})
            }
            (None, ConversationKey::Channel(_)) => Value::Null,
        };
        merged(common, own)
    }

    /// Runs [`message_json`](Self::message_json) on the text pool.
    pub(crate) async fn render(&self, conversation: &Conversation, message: MessageView) -> Value {
        let (conversation, bytes) = (conversation.clone(), text_bytes([&message]));
        self.on_pool(bytes, move |bot| bot.message_json(&conversation, &message)).await
    }

    /// Parses the message's text, so it belongs on the text pool.
    pub(crate) fn message_json(&self, conversation: &Conversation, message: &MessageView) -> Value {
        let (author, details, own_ts) =
            (self.account_id(&message.author), &message.details, ts(message.time_us));
        let mut json =
            json!({"type": "message", "user": Id::user(author), "team": TEAM, "ts": own_ts});
        if details.replies > 0 {
            json["thread_ts"] = json!(own_ts);
            json["reply_count"] = json!(details.replies);
            json["latest_reply"] = json!(details.last_reply_us.map(ts));
        }
        let Some(content) = &message.content else {
            return merged(
                json,
                json!({"subtype": "tombstone", "text": "This message was deleted.", "hidden": true}),
            );
        };
        json["text"] = json!(self.context().mrkdwn(self.caller, message));
        let source = source(message);
        // The stored text has the words of blocks and attachments too, which a bot that posts it again would repeat.
        if !source["attachments"][0].is_null() {
            json["text"] = json!(source["markdown_text"].as_str().unwrap_or_default());
        }
        for name in ["text", "blocks", "attachments"]
            .into_iter()
            .filter(|it| source[it].is_string() || !source[it][0].is_null())
        {
            json[name] = source[name].clone();
        }
        if details.pinned {
            json["pinned_to"] = json!([conversation.id()]);
        }
        if let Some(root) = details
            .thread
            .and_then(|seq| self.context().message_at(self.caller, &conversation.to, seq))
        {
            json["thread_ts"] = json!(ts(root.time_us));
            json["parent_user_id"] = json!(Id::user(root.author));
            if !details.thread_only {
                json["subtype"] = json!("thread_broadcast");
            }
        }
        if content.edited {
            // The state does not keep the time of an edit.
            json["edited"] = json!({"user": Id::user(author), "ts": own_ts});
        }
        // Without this, bots would answer themselves and each other.
        if details.bot {
            (json["bot_id"], json["app_id"]) = (json!(Id::bot(author)), json!(app_id(author)));
        }
        if !details.sender.is_empty() {
            json["username"] = json!(details.sender);
        }
        if !details.reactions.is_empty() {
            json["reactions"] =
                details.reactions.iter().map(|(emoji, by)| self.reaction_json(emoji, by)).collect();
        }
        if !details.files.is_empty() {
            json["files"] = details.files.iter().map(|file| self.file_json(file)).collect();
        }
        json
    }

    /// A message as the methods for pins and reactions return it.
    pub(crate) fn item_json(&self, conversation: &Conversation, message: &MessageView) -> Value {
        let link = json!({"permalink": self.context().permalink(message.id)});
        let message = merged(self.message_json(conversation, message), link);
        json!({"type": "message", "channel": conversation.id(), "message": message})
    }

    fn reaction_json(&self, emoji: &str, by: &[String]) -> Value {
        let users: Vec<_> = by.iter().map(|name| Id::user(self.account_id(name))).collect();
        json!({"name": reaction_name(emoji), "count": users.len(), "users": users})
    }

    pub(crate) fn file_json(&self, file: &FileView) -> Value {
        let url = format!("{}/slack/files/{}", self.request.origin, Id::file(file.id));
        json!({
            "id": Id::file(file.id),
            "name": file.name,
            "title": file.name,
            "mimetype": file.kind,
            "filetype": file.name.rsplit_once('.').map(|(_, extension)| extension.to_lowercase()).unwrap_or_default(),
            "size": file.bytes,
            "mode": "hosted",
            "url_private": url,
            "url_private_download": url,
        })
    }
}
