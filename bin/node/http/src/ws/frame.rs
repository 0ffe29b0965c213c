//! The JSON frames of the WebSocket protocol.

use chat::{Change, ThreadStatus};
use engine::service::{ClientEvent, ClusterView};
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::ToSchema;

use super::socket::CloseReason;
#[cfg(test)]
use crate::schema::Caption;
#[cfg(test)]
use crate::schema::DecimalId;
#[cfg(test)]
use crate::schema::Emoji;
#[cfg(test)]
use crate::schema::Name;
#[cfg(test)]
use crate::schema::Seq;
#[cfg(test)]
use crate::schema::Target;
#[cfg(test)]
use crate::schema::Uuid7;
use crate::{
    api::{
        channels::Channel,
        messages::{Message, SendMessage},
        users::UserItem,
    },
    error::{ApiError, ErrorObject},
    wire::{Format, Id},
};

/// Initial buffer capacity, enough for most frames.
const INITIAL_CAPACITY: usize = 640;

/// The client's first frame, which authenticates it.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(crate) enum Hello {
    Hello {
        token: String,
        #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
        after: Option<Id>,
        /// Also send the cluster status whenever it changes.
        #[serde(default)]
        cluster: bool,
        /// Coalesce other people's reactions, joins and profile changes where they have a large audience.
        #[serde(default)]
        coalesce: bool,
        /// The last `settled` value received, to resume without missing coalesced events. Implies `coalesce`.
        #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
        settled: Option<Id>,
    },
}

/// A request to send a message.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SendFrame {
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
    /// The ids of the attached files. With attachments, the text may be empty.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = super::super::schema::Attachments))]
    files: Vec<Id>,
    /// Show this reply only in its thread. It notifies only the people that it mentions by name. Requires `reply_to`.
    #[serde(default)]
    thread_only: bool,
}

/// A send frame, split into its idempotency key and its message.
pub(crate) struct Send {
    pub(crate) request_id: String,
    pub(crate) message: SendMessage,
}

impl SendFrame {
    pub(crate) fn split(self) -> Send {
        let Self { request_id, to, text, reply_to, after_request, files, thread_only } = self;
        Send {
            request_id,
            message: SendMessage { to, text, reply_to, after_request, files, thread_only },
        }
    }
}

/// The request id of an otherwise malformed send, so that the `failed` frame can refer to it.
#[derive(Deserialize)]
pub(crate) struct SendRequestId {
    pub(super) request_id: String,
}

/// A frame sent by the node.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum ServerFrame {
    /// The subscription is active and starts after this cursor.
    Ready { cursor: String },
    /// A message was sent to one of your conversations.
    Message { cursor: String, message: Message },
    /// A message was edited.
    Edited { cursor: String, message: Message },
    /// A message was deleted, for everyone or only for you.
    Deleted { cursor: String, message: Message },
    /// An account was deleted. If `erased` is true, so were its messages.
    Account { cursor: String, user: String, deleted: bool, erased: bool },
    /// Your read marker moved, for example on another device. After marking as unread, `upto` is lower than before.
    Read {
        cursor: String,
        conversation: String,
        upto: u64,
        /// The number of unread messages.
        unread: u64,
        /// The number of unread messages that mention you.
        mentions: u64,
        /// Like `unread`, without thread-only replies.
        unread_collapsed: u64,
        /// Like `mentions`, without thread-only replies.
        mentions_collapsed: u64,
    },
    /// You marked all conversations and followed threads as read, for example on another device.
    #[serde(rename = "read_all")]
    ReadAll { cursor: String },
    /// You followed, unfollowed or read a thread, for example on another device. A new reply causes only a `message`
    /// frame.
    Thread {
        cursor: String,
        conversation: String,
        /// The id of the root.
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
        /// The `seq` of the root.
        #[cfg_attr(test, schema(value_type = Seq))]
        seq: u64,
        following: bool,
        /// The number of replies by others after the read marker.
        unread: u64,
        /// The number of unread replies that are thread-only and mention you by name.
        mentions: u64,
        #[cfg_attr(test, schema(value_type = Seq))]
        read_upto: u64,
        /// The `seq` of the last reply, or of the root if there is none.
        #[cfg_attr(test, schema(value_type = Seq))]
        last_seq: u64,
    },
    /// The team's name, its URL for calls or its legal hold has changed. An empty name means that it has none.
    Team {
        cursor: String,
        name: String,
        /// The URL pattern for calls; absent if there is none.
        #[serde(skip_serializing_if = "String::is_empty")]
        call_url: String,
        /// True while a legal hold keeps everything that is deleted, edited or expires; otherwise absent.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        legal_hold: bool,
    },
    /// A user joined or left a channel.
    Member { cursor: String, conversation: String, user: String, change: &'static str },
    /// A channel was created or updated.
    Channel { cursor: String, channel: Channel },
    /// A channel was deleted with its messages and files. Its members first receive a `member` frame with the same
    /// cursor, which reports that they left. Non-members who are connected also receive it when a channel is made
    /// private.
    #[serde(rename = "channel_deleted")]
    ChannelDeleted {
        cursor: String,
        conversation: String,
        /// The channel id. A new channel may reuse the name, but never the id.
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
        /// The channel was made private, and you are not a member. Absent if it was deleted.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        #[cfg_attr(test, schema(required = false))]
        made_private: bool,
    },
    /// A user registered, was suspended or unsuspended, or has a new username, role, display name or status.
    Person {
        cursor: String,
        person: UserItem,
        /// The username is new, so whatever you hold under the former one is outdated. Absent otherwise.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        #[cfg_attr(test, schema(required = false))]
        renamed: bool,
    },
    /// All messages up to this `seq` were deleted by the retention policy.
    Expired { cursor: String, conversation: String, upto: u64 },
    /// One of your preferences changed, for example on another device. An empty value means it was removed.
    Preference { cursor: String, key: String, value: String },
    /// A user added or removed a reaction.
    Reaction {
        cursor: String,
        conversation: String,
        /// The message id.
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
        #[cfg_attr(test, schema(value_type = Seq))]
        seq: u64,
        user: String,
        #[cfg_attr(test, schema(value_type = Emoji))]
        emoji: String,
        /// True if the reaction was added, false if it was removed.
        given: bool,
    },
    /// A message was pinned or unpinned. Lists the ids of all pinned messages in the conversation.
    Pins {
        cursor: String,
        conversation: String,
        #[cfg_attr(test, schema(value_type = Vec<DecimalId>))]
        pins: Vec<String>,
    },
    /// The link previews of a message changed. This is no edit.
    Previews {
        cursor: String,
        conversation: String,
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
        seq: u64,
        previews: Vec<crate::api::link_previews::LinkPreview>,
    },
    /// You saved or unsaved a message, for example on another device.
    Saved {
        cursor: String,
        /// The message id.
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
        saved: bool,
    },
    /// A custom emoji was added or changed or, if `file` is absent, removed.
    Emoji {
        cursor: String,
        #[cfg_attr(test, schema(value_type = Name))]
        name: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
        file: Option<String>,
        /// The user who added or removed it.
        by: String,
    },
    /// An import was finished or abandoned, so the client should reload its state. Imported users, conversations and
    /// messages have no frames of their own.
    #[serde(rename = "import_ended")]
    ImportEnded { cursor: String },
    /// Your scheduled messages or reminders changed, so list them again. Posting one sends only `message`.
    Scheduled { cursor: String },
    /// You closed or reopened a DM, for example on another device. A new message reopens it without this frame.
    Closed { cursor: String, conversation: String, closed: bool },
    /// Events other than messages may have been missed, so the client should reload its state. The cursor remains
    /// valid.
    Resync { cursor: String },
    /// The cluster status as this node sees it.
    Cluster(Box<ClusterView>),
    /// A heartbeat for browsers, which cannot observe pings. The next one follows within `next_ms` milliseconds.
    /// Sent only to clients that requested the cluster status.
    Alive {
        cursor: String,
        next_ms: u64,
        /// Whether the node has so many such clients that they should not poll it. It then sends the cluster status
        /// only with heartbeats.
        crowded: bool,
    },
    /// A send was committed.
    // `echo.rs` writes this frame by hand, and a test there checks it against this definition.
    #[cfg(test)]
    Sent {
        request_id: String,
        message: Message,
        /// The people mentioned by name who are not members of the conversation or are suspended; absent if empty.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        not_notified: Vec<String>,
    },
    /// A send failed or its outcome is unknown. If `retry` is true, resend it with the same request id.
    Failed { request_id: String, error: ErrorObject, retry: bool },
    /// The socket is about to be closed.
    Error { error: ErrorObject, retry: bool },
}

impl ServerFrame {
    /// Returns the frame for the event at this index.
    #[expect(clippy::too_many_lines, reason = "it has a row for every event")]
    pub(super) fn of(index: u64, event: ClientEvent, format: Format) -> Self {
        let json = |message| Message::from(message).in_format(format);
        let cursor = index.to_string();
        match event {
            ClientEvent::Message(message) => Self::Message { cursor, message: json(message) },
            ClientEvent::Edited(message) => Self::Edited { cursor, message: json(message) },
            ClientEvent::Deleted(message) => Self::Deleted { cursor, message: json(message) },
            ClientEvent::AccountDeleted { user, erased } => {
                Self::Account { cursor, user, deleted: true, erased }
            }
            ClientEvent::Read {
                conversation,
                upto,
                unread,
                mentions,
                unread_collapsed,
                mentions_collapsed,
            } => Self::Read {
                cursor,
                conversation,
                upto,
                unread,
                mentions,
                unread_collapsed,
                mentions_collapsed,
            },
            ClientEvent::Scheduled => Self::Scheduled { cursor },
            ClientEvent::Closed { conversation, closed } => {
                Self::Closed { cursor, conversation, closed }
            }
            ClientEvent::ReadAll => Self::ReadAll { cursor },
            ClientEvent::ImportEnded => Self::ImportEnded { cursor },
            ClientEvent::Thread(status) => Self::thread(cursor, status),
            ClientEvent::Team { name, call_url, legal_hold } => {
                Self::Team { cursor, name, call_url, legal_hold }
            }
            ClientEvent::Member { conversation, user, change } => {
                let change = match change {
                    Change::Joined => "joined",
                    Change::Left => "left",
                };
                Self::Member { cursor, conversation, user, change }
            }
            ClientEvent::Channel(channel) => Self::Channel { cursor, channel: channel.into() },
            ClientEvent::ChannelDeleted { conversation, id, made_private } => {
                Self::ChannelDeleted { cursor, conversation, id: id.to_string(), made_private }
            }
            ClientEvent::Expired { conversation, upto } => {
                Self::Expired { cursor, conversation, upto }
            }
            ClientEvent::Preference { key, value } => Self::Preference { cursor, key, value },
            ClientEvent::Reaction { conversation, id, seq, user, emoji, added: given } => {
                let id = id.to_string();
                Self::Reaction { cursor, conversation, id, seq, user, emoji, given }
            }
            ClientEvent::Pins { conversation, pins } => {
                let pins = pins.iter().map(ToString::to_string).collect();
                Self::Pins { cursor, conversation, pins }
            }
            ClientEvent::Previews { conversation, message, previews } => {
                let (id, previews) =
                    (message.id.to_string(), previews.into_iter().map(Into::into).collect());
                Self::Previews { cursor, conversation, id, seq: message.seq, previews }
            }
            ClientEvent::Saved { id, saved } => Self::Saved { cursor, id: id.to_string(), saved },
            ClientEvent::Emoji { name, file, by } => {
                Self::Emoji { cursor, name, file: file.map(|file| file.to_string()), by }
            }
            ClientEvent::AccountChanged(it) => Self::person(cursor, it.into(), false),
            ClientEvent::AccountRenamed(it) => Self::person(cursor, it.into(), true),
            ClientEvent::Resync => Self::Resync { cursor },
        }
    }

    fn person(cursor: String, person: UserItem, renamed: bool) -> Self {
        Self::Person { cursor, person, renamed }
    }

    fn thread(cursor: String, status: ThreadStatus) -> Self {
        let ThreadStatus {
            id,
            conversation,
            seq,
            following,
            unread,
            mentions,
            read_upto,
            last_seq,
        } = status;
        let id = id.to_string();
        Self::Thread {
            cursor,
            conversation,
            id,
            seq,
            following,
            unread,
            mentions,
            read_upto,
            last_seq,
        }
    }

    /// Serializes the frame.
    pub(super) fn json(&self) -> Result<String, CloseReason> {
        json(self)
    }

    pub(super) fn failed(request_id: String, api_error: &ApiError) -> Self {
        Self::Failed { request_id, error: api_error.object(), retry: api_error.may_retry }
    }
}

/// Serializes a frame or part of one.
pub(super) fn json(value: &impl Serialize) -> Result<String, CloseReason> {
    let mut json = Vec::with_capacity(INITIAL_CAPACITY);
    let written = serde_json::to_writer(&mut json, value).ok();
    written.and_then(|()| String::from_utf8(json).ok()).ok_or_else(|| {
        tracing::error!("cannot serialize a WebSocket frame");
        CloseReason::Disconnected
    })
}
