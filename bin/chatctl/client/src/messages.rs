//! Sending, reading, editing and deleting messages.

use std::collections::BTreeMap;

use reqwest::Method;
use serde::{Deserialize, Serialize, Serializer, de::DeserializeOwned, ser::SerializeStruct};
use serde_json::{Map, Value, json};
use uuid::Uuid;

use crate::{Attachment, Card, Client, ClientError, Target, client::call::IdempotencyKey, decimal};

/// A message as its reader sees it.
#[derive(Clone, Debug, Deserialize, PartialEq)]
#[non_exhaustive]
pub struct Message {
    /// Its log index: unique and increasing across the cluster.
    #[serde(deserialize_with = "decimal::deserialize")]
    pub id: u64,
    /// `#channel`, or `@user` for the other participant of a direct conversation.
    pub conversation: String,
    /// Its gapless sequence number in the conversation.
    pub seq: u64,
    /// The author's username, or `deleted user`. Empty if both the account and the message are deleted.
    #[serde(default)]
    pub author: String,
    /// The author's display name, if set.
    #[serde(default)]
    pub author_name: Option<String>,
    /// Whether the author is a bot.
    #[serde(default)]
    pub bot: bool,
    /// Whether the author is a guest.
    #[serde(default)]
    pub guest: bool,
    /// Whether it was imported from another chat service.
    #[serde(default)]
    pub imported: bool,
    /// The timestamp, in RFC 3339 with microseconds.
    #[serde(default)]
    pub time: String,
    /// The message body; `None` if deleted.
    #[serde(default)]
    pub text: Option<String>,
    /// The cards of an alert; `text` has the same content.
    #[serde(default)]
    pub cards: Vec<Card>,
    /// Whether the text was changed after it was sent.
    #[serde(default)]
    pub edited: bool,
    /// Whether it was deleted, or hidden for the reader.
    #[serde(default)]
    pub deleted: bool,
    /// Whether it is only hidden for the reader, so that others can still read it.
    #[serde(default)]
    pub hidden: bool,
    /// The message it replies to.
    #[serde(default, deserialize_with = "decimal::option::deserialize")]
    pub reply_to: Option<u64>,
    /// The reactions, each with the users who added it.
    #[serde(default)]
    pub reactions: BTreeMap<String, Vec<String>>,
    /// The mentioned usernames; `all` means everyone.
    #[serde(default)]
    pub mentions: Vec<String>,
    /// The number of direct and indirect replies.
    #[serde(default)]
    pub replies: u64,
    /// The sequence number of its thread's root message.
    #[serde(default)]
    pub thread: Option<u64>,
    /// Up to three of the latest repliers, latest first.
    #[serde(default)]
    pub repliers: Vec<String>,
    /// The time of the last reply.
    #[serde(default)]
    pub last_reply: Option<String>,
    /// The `seq` of the last reply.
    #[serde(default)]
    pub last_reply_seq: Option<u64>,
    /// Whether it is a reply that appears only in its thread.
    #[serde(default)]
    pub thread_only: bool,
    /// The author of its thread's root message.
    #[serde(default)]
    pub thread_author: Option<String>,
    /// For a thread's first reply, the usernames that its root mentions.
    #[serde(default)]
    pub thread_mentions: Vec<String>,
    /// Whether it is pinned to its conversation.
    #[serde(default)]
    pub pinned: bool,
    /// The attachments.
    #[serde(default)]
    pub files: Vec<Attachment>,
    /// The number of expired attachments.
    #[serde(default)]
    pub files_gone: u64,
    /// The people mentioned by name who are not members or are suspended; present only in the response to a send.
    #[serde(default)]
    pub not_notified: Vec<String>,
    /// The request id; present only in the response to a send.
    #[serde(default)]
    pub request_id: Option<Uuid>,
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("Message", 25)?;
        out.serialize_field("id", &self.id.to_string())?;
        out.serialize_field("conversation", &self.conversation)?;
        out.serialize_field("seq", &self.seq)?;
        let marks = [
            ("bot", self.bot),
            ("guest", self.guest),
            ("imported", self.imported),
            ("hidden", self.hidden),
        ];
        for (key, _) in marks.into_iter().filter(|(_, is_set)| *is_set) {
            out.serialize_field(key, &true)?;
        }
        if self.deleted {
            for (key, value) in [("author", &self.author), ("time", &self.time)] {
                if !value.is_empty() {
                    out.serialize_field(key, value)?;
                }
            }
            out.serialize_field("deleted", &true)?;
            out.serialize_field("text", &None::<String>)?;
            self.serialize_thread(&mut out)?;
            return out.end();
        }
        out.serialize_field("author", &self.author)?;
        if let Some(name) = &self.author_name {
            out.serialize_field("author_name", name)?;
        }
        out.serialize_field("time", &self.time)?;
        out.serialize_field("text", &self.text)?;
        if !self.cards.is_empty() {
            out.serialize_field("cards", &self.cards)?;
        }
        out.serialize_field("edited", &self.edited)?;
        out.serialize_field("reply_to", &self.reply_to.map(|id| id.to_string()))?;
        out.serialize_field("reactions", &self.reactions)?;
        if !self.mentions.is_empty() {
            out.serialize_field("mentions", &self.mentions)?;
        }
        self.serialize_thread(&mut out)?;
        if self.pinned {
            out.serialize_field("pinned", &true)?;
        }
        if !self.files.is_empty() {
            out.serialize_field("files", &self.files)?;
        }
        if self.files_gone > 0 {
            out.serialize_field("files_gone", &self.files_gone)?;
        }
        if !self.not_notified.is_empty() {
            out.serialize_field("not_notified", &self.not_notified)?;
        }
        if let Some(request_id) = &self.request_id {
            out.serialize_field("request_id", request_id)?;
        }
        out.end()
    }
}

impl Message {
    /// Serializes the fields about its thread, which a deleted message has too.
    fn serialize_thread<S: SerializeStruct>(&self, out: &mut S) -> Result<(), S::Error> {
        if self.replies > 0 {
            out.serialize_field("replies", &self.replies)?;
        }
        if !self.repliers.is_empty() {
            out.serialize_field("repliers", &self.repliers)?;
        }
        if let Some(time) = &self.last_reply {
            out.serialize_field("last_reply", time)?;
        }
        if let Some(seq) = self.last_reply_seq {
            out.serialize_field("last_reply_seq", &seq)?;
        }
        if let Some(thread) = self.thread {
            out.serialize_field("thread", &thread)?;
        }
        if self.thread_only {
            out.serialize_field("thread_only", &true)?;
        }
        if let Some(author) = &self.thread_author {
            out.serialize_field("thread_author", author)?;
        }
        if !self.thread_mentions.is_empty() {
            out.serialize_field("thread_mentions", &self.thread_mentions)?;
        }
        Ok(())
    }
}

/// A message to send.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// The recipient.
    pub to: Target,
    /// The message body.
    pub text: String,
    /// The id of the message that it replies to.
    pub reply_to: Option<u64>,
    /// A request that must be accepted or rejected before this one.
    pub after_request: Option<Uuid>,
    /// The request id. Generated if `None`.
    pub request_id: Option<Uuid>,
}

/// A range of messages in a conversation.
#[derive(Clone, Copy, Debug, Default)]
pub struct HistoryQuery {
    /// Older than this `seq`.
    pub before: Option<u64>,
    /// Newer than this `seq`.
    pub after: Option<u64>,
    /// Maximum number of messages.
    pub limit: Option<u64>,
}

/// A page of a conversation, in ascending `seq` order.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct History {
    /// The messages.
    pub items: Vec<Message>,
    /// The `seq` of the first item.
    #[serde(default)]
    pub first: Option<u64>,
    /// The `seq` of the last item.
    #[serde(default)]
    pub last: Option<u64>,
    /// Whether older ones exist.
    #[serde(default)]
    pub more_before: bool,
    /// Whether newer ones exist.
    #[serde(default)]
    pub more_after: bool,
}

impl Client {
    /// Sends one message.
    pub async fn send(&self, message: &Outgoing) -> Result<Message, ClientError> {
        self.post(message, &[], false).await
    }

    pub(crate) async fn post(
        &self,
        message: &Outgoing,
        files: &[u64],
        thread_only: bool,
    ) -> Result<Message, ClientError> {
        let mut body = Map::new();
        body.insert("to".to_owned(), message.to.to_string().into());
        body.insert("text".to_owned(), message.text.as_str().into());
        if let Some(id) = message.reply_to {
            body.insert("reply_to".to_owned(), id.to_string().into());
        }
        if let Some(id) = message.after_request {
            body.insert("after_request".to_owned(), id.to_string().into());
        }
        if thread_only {
            body.insert("thread_only".to_owned(), true.into());
        }
        if !files.is_empty() {
            let ids: Vec<String> = files.iter().map(u64::to_string).collect();
            body.insert("files".to_owned(), ids.into());
        }
        let key = message.request_id.map_or(IdempotencyKey::Fresh, IdempotencyKey::Given);
        let response =
            self.write(Method::POST, vec!["messages"], Some(Value::Object(body)), key).await?;
        let sent: Message = response.json()?;
        Ok(Message { request_id: sent.request_id.or(response.request_id), ..sent })
    }

    /// Returns a page of a conversation; the newest if neither `before` nor `after` is set.
    pub async fn history(&self, of: &Target, query: HistoryQuery) -> Result<History, ClientError> {
        self.history_page(of, None, query).await
    }

    /// Returns a page of a conversation. `view` is the query parameter that selects a thread or the collapsed view.
    pub(crate) async fn history_page<T: DeserializeOwned>(
        &self,
        of: &Target,
        view: Option<(&'static str, String)>,
        query: HistoryQuery,
    ) -> Result<T, ClientError> {
        let HistoryQuery { before, after, limit } = query;
        let [kind, name] = of.path();
        let parts = [("before", before), ("after", after), ("limit", limit)];
        let query = parts
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?.to_string())))
            .chain(view)
            .collect();
        self.get(vec![kind, name, "messages"], query).await
    }

    /// Returns one message.
    pub async fn message(&self, id: u64) -> Result<Message, ClientError> {
        self.get(vec!["messages", &id.to_string()], Vec::new()).await
    }

    /// Edits one of the user's messages and returns the updated message.
    pub async fn edit(&self, id: u64, text: &str) -> Result<Message, ClientError> {
        let (id, body) = (id.to_string(), Some(json!({"text": text})));
        self.write(Method::PATCH, vec!["messages", &id], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Deletes the user's own message for everyone, or hides another user's message.
    pub async fn delete(&self, id: u64) -> Result<Message, ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["messages", &id], None, IdempotencyKey::Fresh).await?.json()
    }

    /// Deletes another user's message for everyone. Requires being a channel moderator.
    pub async fn delete_for_everyone(&self, id: u64) -> Result<Message, ClientError> {
        let id = id.to_string();
        self.write(Method::POST, vec!["messages", &id, "remove"], None, IdempotencyKey::Fresh)
            .await?
            .json()
    }
}
