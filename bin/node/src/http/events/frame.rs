//! The frames of a WebSocket, as JSON.

use chat::Change;
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::ToSchema;

use super::socket::End;
#[cfg(test)]
use crate::http::schema::{Caption, DecimalId, Emoji, Name, Seq, Target, Uuid7};
use crate::{
    http::{
        error::{ErrorObject, Refusal},
        wire::{Channel, Id, Message, SendMessage, UserItem},
    },
    service::{ClusterView, Happened},
};

/// Most frames fit into so many bytes.
const USUAL_BYTES: usize = 640;

/// The first frame of a client.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(in crate::http) enum Hello {
    Hello {
        token: String,
        #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
        after: Option<Id>,
        /// Tell how the cluster does as well, when that changes.
        #[serde(default)]
        cluster: bool,
    },
}

/// Every later one.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(in crate::http) enum ClientFrame {
    Send(SendFrame),
}

/// A message to be sent.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct SendFrame {
    #[cfg_attr(test, schema(value_type = Uuid7))]
    request_id: String,
    #[cfg_attr(test, schema(value_type = Target))]
    to: String,
    #[cfg_attr(test, schema(value_type = Caption))]
    text: String,
    #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
    reply_to: Option<Id>,
    #[cfg_attr(test, schema(value_type = Option<Uuid7>))]
    after_request: Option<String>,
    /// The files that it brings: with one, the text may be empty.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = super::super::schema::Attachments))]
    files: Vec<Id>,
}

/// A send, its key apart from what is asked.
pub(in crate::http) struct Send {
    pub(in crate::http) request_id: String,
    pub(in crate::http) message: SendMessage,
}

impl SendFrame {
    pub(in crate::http) fn split(self) -> Send {
        let Self { request_id, to, text, reply_to, after_request, files } = self;
        Send { request_id, message: SendMessage { to, text, reply_to, after_request, files } }
    }
}

/// The key of a send that is otherwise malformed, so that its failure can name it.
#[derive(Deserialize)]
pub(in crate::http) struct Named {
    pub(super) request_id: String,
}

/// What the node says.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum ServerFrame {
    /// The subscription stands and begins after the cursor.
    Ready { cursor: String },
    /// A message was sent to a conversation of the reader.
    Message { cursor: String, message: Message },
    /// A message has another text.
    Edited { cursor: String, message: Message },
    /// A message is deleted, for everyone or for the reader alone.
    Deleted { cursor: String, message: Message },
    /// An account is deleted, and what it sent as well if it was erased.
    Account { cursor: String, user: String, deleted: bool, erased: bool },
    /// The reader read on, on another device, or counts something as not read again: then `upto` is lower than
    /// before.
    Read {
        cursor: String,
        conversation: String,
        upto: u64,
        /// What is unread then.
        unread: u64,
        /// How much of that is for the reader.
        mentions: u64,
    },
    /// Someone came into a channel or left it.
    Member { cursor: String, conversation: String, user: String, change: &'static str },
    /// A channel was made, or changed.
    Channel { cursor: String, channel: Channel },
    /// A channel was deleted with its messages and files. Its members first receive a `member` frame with the same
    /// cursor, which reports that they left.
    #[serde(rename = "channel_deleted")]
    ChannelDeleted {
        cursor: String,
        conversation: String,
        /// The channel's id. A new channel may take the name, but never the id.
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
    },
    /// An account came, or has another role, name to show or status, or was suspended or let in again.
    Person { cursor: String, person: UserItem },
    /// All messages up to this place were kept for long enough, and are deleted.
    Expired { cursor: String, conversation: String, upto: u64 },
    /// The reader keeps something, on another device; an empty value is nothing.
    Preference { cursor: String, key: String, value: String },
    /// Somebody reacted to a message, or took that back.
    Reaction {
        cursor: String,
        conversation: String,
        /// The message.
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
        #[cfg_attr(test, schema(value_type = Seq))]
        seq: u64,
        user: String,
        #[cfg_attr(test, schema(value_type = Emoji))]
        emoji: String,
        /// Reacted, or took it back.
        given: bool,
    },
    /// A message was pinned to a conversation, or taken off: all that are pinned now, by their ids.
    Pins {
        cursor: String,
        conversation: String,
        #[cfg_attr(test, schema(value_type = Vec<DecimalId>))]
        pins: Vec<String>,
    },
    /// The reader saved a message, on another device, or no longer does.
    Saved {
        cursor: String,
        /// The message.
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
        saved: bool,
    },
    /// The team has an emoji, with this picture, or without one has it no longer.
    Emoji {
        cursor: String,
        #[cfg_attr(test, schema(value_type = Name))]
        name: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
        file: Option<String>,
        /// The account that added it, or took it away.
        by: String,
    },
    /// Events other than messages may have been missed: what a client holds it should load anew. The
    /// cursor is good.
    Resync { cursor: String },
    /// How the cluster does, as this node sees it.
    Cluster(ClusterView),
    /// The node lives, and says so again within so many milliseconds: a page is not shown pings.
    /// For who asked how the cluster does.
    Alive { next_ms: u64 },
    /// A send is in the log.
    // `own.rs` writes this frame, and a test there holds it to this form.
    #[cfg(test)]
    Sent { request_id: String, message: Message },
    /// A send is not done, or it is not known; `retry` says whether to send it again under its key.
    Failed { request_id: String, error: ErrorObject, retry: bool },
    /// The socket is about to be closed.
    Error { error: ErrorObject, retry: bool },
}

impl ServerFrame {
    /// What happened at this index.
    pub(super) fn of(index: u64, what: Happened) -> Self {
        let cursor = index.to_string();
        match what {
            Happened::Message(message) => Self::Message { cursor, message: message.into() },
            Happened::Edited(message) => Self::Edited { cursor, message: message.into() },
            Happened::Deleted(message) => Self::Deleted { cursor, message: message.into() },
            Happened::AccountDeleted { user, erased } => {
                Self::Account { cursor, user, deleted: true, erased }
            }
            Happened::Read { conversation, upto, unread, mentions } => {
                Self::Read { cursor, conversation, upto, unread, mentions }
            }
            Happened::Member { conversation, user, change } => {
                let change = match change {
                    Change::Joined => "joined",
                    Change::Left => "left",
                };
                Self::Member { cursor, conversation, user, change }
            }
            Happened::Channel(channel) => Self::Channel { cursor, channel: channel.into() },
            Happened::ChannelDeleted { conversation, id } => {
                Self::ChannelDeleted { cursor, conversation, id: id.to_string() }
            }
            Happened::Expired { conversation, upto } => {
                Self::Expired { cursor, conversation, upto }
            }
            Happened::Preference { key, value } => Self::Preference { cursor, key, value },
            Happened::Reaction { conversation, id, seq, user, emoji, given } => {
                let id = id.to_string();
                Self::Reaction { cursor, conversation, id, seq, user, emoji, given }
            }
            Happened::Pins { conversation, pins } => {
                let pins = pins.iter().map(ToString::to_string).collect();
                Self::Pins { cursor, conversation, pins }
            }
            Happened::Saved { id, saved } => Self::Saved { cursor, id: id.to_string(), saved },
            Happened::Emoji { name, file, by } => {
                Self::Emoji { cursor, name, file: file.map(|file| file.to_string()), by }
            }
            Happened::Person(person) => Self::Person { cursor, person: person.into() },
        }
    }

    /// The frame as text.
    pub(super) fn json(&self) -> Result<String, End> {
        json(self)
    }

    pub(super) fn failed(request_id: String, refusal: &Refusal) -> Self {
        Self::Failed { request_id, error: refusal.object(), retry: refusal.may_retry }
    }
}

/// A frame or a part of one as text.
pub(super) fn json(value: &impl Serialize) -> Result<String, End> {
    let mut json = Vec::with_capacity(USUAL_BYTES);
    let written = serde_json::to_writer(&mut json, value).ok();
    written.and_then(|()| String::from_utf8(json).ok()).ok_or_else(|| {
        tracing::error!("a frame could not be written as JSON");
        End::Gone
    })
}
