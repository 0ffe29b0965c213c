//! A message in answers and frames, as its reader sees it.

use std::collections::BTreeMap;

use chat::{DELETED_USER, MessageView, RequestId};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

#[cfg(test)]
use super::super::schema::{DecimalId, DisplayName, Label, Null, Seq, Time, True, Uuid7};
use super::{File, is_not, rfc3339};

/// A message, everywhere the same.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(untagged)]
pub(in crate::http) enum Message {
    /// One that can be read.
    Shown(Shown),
    /// One that is deleted, for everyone or for the reader: the two look alike.
    Deleted(Tombstone),
}

/// A message that can be read.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Shown {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = Label))]
    conversation: String,
    #[cfg_attr(test, schema(value_type = Seq))]
    seq: u64,
    author: String,
    /// What people call the author; absent when that is the name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<DisplayName>))]
    author_name: Option<String>,
    #[cfg_attr(test, schema(value_type = Time))]
    time: String,
    text: String,
    edited: bool,
    #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
    reply_to: Option<String>,
    /// Each emoji with the names of those who reacted with it.
    reactions: BTreeMap<String, Vec<String>>,
    /// Whom it is for, by name: those whom it mentions, and with an answer who wrote in its thread; `all` for
    /// everybody. Absent for nobody.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    mentions: Vec<String>,
    /// How many messages answer it, and answers of it; absent for none.
    #[serde(skip_serializing_if = "is_none")]
    replies: u64,
    /// The place of the message that began the thread which it is in; absent outside threads.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Seq>))]
    thread: Option<u64>,
    /// It is pinned to its conversation; absent otherwise.
    #[serde(skip_serializing_if = "is_not")]
    pinned: bool,
    /// The files that it brings, in their order; absent for none. With a file the text may be empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<File>,
    /// How many it brought that were kept for long enough and are gone; absent for none.
    #[serde(skip_serializing_if = "is_none")]
    files_gone: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Uuid7>))]
    request_id: Option<String>,
}

/// The place of a message that is deleted.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Tombstone {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = Label))]
    conversation: String,
    #[cfg_attr(test, schema(value_type = Seq))]
    seq: u64,
    /// Its author; absent when that account is deleted too. The one who deleted it is not told.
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
    /// How many messages answer it, and answers of it; absent for none.
    #[serde(skip_serializing_if = "is_none")]
    replies: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Uuid7>))]
    request_id: Option<String>,
}

/// What there is none of need not be said.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
const fn is_none(count: &u64) -> bool {
    *count == 0
}

impl Message {
    /// This one in the answer to the request that sent it.
    pub(in crate::http) fn answering(mut self, request: RequestId) -> Self {
        let request_id = match &mut self {
            Self::Shown(Shown { request_id, .. }) | Self::Deleted(Tombstone { request_id, .. }) => {
                request_id
            }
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
            Some(content) => Self::Shown(Shown {
                id,
                conversation,
                seq,
                author,
                author_name,
                time,
                text: chat::plain::without_mark(content.text),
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
