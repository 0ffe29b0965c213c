//! JSON types for a message as one user sees it.

use std::collections::BTreeMap;

use chat::{DELETED_USER, MessageView, RequestId};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

#[cfg(test)]
use super::super::schema::{DecimalId, DisplayName, Label, Null, Seq, Time, True, Uuid7};
use super::{File, is_false, rfc3339};

/// A message. The format is the same in all responses and frames.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(untagged)]
pub(in crate::http) enum Message {
    /// A readable message.
    Visible(VisibleMessage),
    /// A deleted message. Deletion for everyone and deletion only for you look the same.
    Deleted(Tombstone),
}

/// A readable message.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(as = Shown))]
pub(in crate::http) struct VisibleMessage {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = Label))]
    conversation: String,
    #[cfg_attr(test, schema(value_type = Seq))]
    seq: u64,
    author: String,
    /// The author's display name; absent if the author has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<DisplayName>))]
    author_name: Option<String>,
    #[cfg_attr(test, schema(value_type = Time))]
    time: String,
    text: String,
    edited: bool,
    #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
    reply_to: Option<String>,
    /// A map from each emoji to the usernames of those who reacted with it.
    reactions: BTreeMap<String, Vec<String>>,
    /// The usernames that the message notifies: mentioned users and, for a reply, the thread's participants. `all`
    /// means everyone. Absent if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    mentions: Vec<String>,
    /// The number of direct and nested replies; absent if zero.
    #[serde(skip_serializing_if = "is_zero")]
    replies: u64,
    /// The `seq` of the thread's first message; absent if the message is not in a thread.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Seq>))]
    thread: Option<u64>,
    /// True if the message is pinned; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pinned: bool,
    /// The attachments, in order; absent if there are none. With attachments, the text may be empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<File>,
    /// The number of attachments that have expired; absent if zero.
    #[serde(skip_serializing_if = "is_zero")]
    files_gone: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Uuid7>))]
    request_id: Option<String>,
}

/// The placeholder for a deleted message.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Tombstone {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = Label))]
    conversation: String,
    #[cfg_attr(test, schema(value_type = Seq))]
    seq: u64,
    /// The author; absent if that account was deleted too. The API does not reveal who deleted the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = String, required = false))]
    author: Option<String>,
    #[cfg_attr(test, schema(value_type = Time))]
    time: String,
    /// Always true.
    #[cfg_attr(test, schema(value_type = True))]
    deleted: bool,
    /// Always null.
    #[cfg_attr(test, schema(value_type = Null))]
    text: (),
    /// The number of direct and nested replies; absent if zero.
    #[serde(skip_serializing_if = "is_zero")]
    replies: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Uuid7>))]
    request_id: Option<String>,
}

/// Predicate for omitting zero counts.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl Message {
    /// Adds the id of the request that sent the message.
    pub(in crate::http) fn with_request_id(mut self, request: RequestId) -> Self {
        let request_id = match &mut self {
            Self::Visible(VisibleMessage { request_id, .. })
            | Self::Deleted(Tombstone { request_id, .. }) => request_id,
        };
        *request_id = Some(request.to_string());
        self
    }
}

impl From<MessageView> for Message {
    fn from(view: MessageView) -> Self {
        let MessageView { id, conversation, seq, author, author_name, time_us, content, details } =
            view;
        let (id, time) = (id.to_string(), rfc3339(time_us));
        match content {
            None => Self::Deleted(Tombstone {
                id,
                conversation,
                seq,
                author: Some(author).filter(|author| author != DELETED_USER),
                time,
                deleted: true,
                text: (),
                replies: details.replies,
                request_id: None,
            }),
            Some(content) => Self::Visible(VisibleMessage {
                id,
                conversation,
                seq,
                author,
                author_name,
                time,
                text: chat::plain::strip_bom(content.text),
                edited: content.edited,
                reply_to: content.reply_to.map(|id| id.to_string()),
                reactions: details.reactions.into_iter().collect(),
                mentions: details.mentions,
                replies: details.replies,
                thread: details.thread,
                pinned: details.pinned,
                files: details.files.into_iter().map(File::from).collect(),
                files_gone: details.files_gone,
                request_id: None,
            }),
        }
    }
}
