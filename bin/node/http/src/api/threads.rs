//! Followed threads and their read markers.

use axum::{http::StatusCode, response::Response};
use chat::{MessageId, ThreadStatus};
use engine::service::{
    Caller, RequestContext,
    threads::{self, ListThreads},
};
use serde::{Deserialize, Serialize};

use super::{
    messages::{Message, message_id},
    read_markers::MarkRead,
};
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    render::{job_bytes, respond},
    request::{Body, Key, Params, Segment},
    wire::{Format, Page},
};

super::table! {
    /// List the threads that you follow, most recently active first.
    get "/v1/threads" => list [guest, gzip] {
        tag = "message", operation_id = "threads", params(Fresh, ThreadsQuery),
        responses((status = 200, description = "A page of threads", body = Page<Thread>)),
    }

    /// Mark a followed thread as read up to a reply. The read marker never moves back.
    ///
    /// Does nothing if you do not follow the thread.
    post "/v1/threads/{id}/read" => mark_thread [guest, socket] {
        tag = "message",
        params(("id" = schema::DecimalId, Path, description = "The id of any message of the thread")),
        request_body = MarkRead,
        responses((status = 204, description = "The read marker was updated")),
    }

    /// Mark a reply and all later ones as unread in their thread, and follow it.
    ///
    /// The conversation's read marker stays.
    post "/v1/threads/{id}/unread" => mark_thread_unread [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path, description = "The id of the reply, or of the root for all replies")),
        responses((status = 204, description = "The replies are marked as unread")),
    }

    /// Follow the thread that a message is in or would start. Its existing replies count as read.
    ///
    /// Succeeds if you already follow it.
    put "/v1/messages/{id}/follow" => follow [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "You follow the thread")),
    }

    /// Unfollow the thread that a message is in. Succeeds if you do not follow it.
    delete "/v1/messages/{id}/follow" => unfollow [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "You do not follow the thread")),
    }
}

async fn list(
    Reader { caller, call }: Reader,
    Params(params): Params<ThreadsQuery>,
) -> Result<Response, ApiError> {
    let options = ListThreads {
        after: params.after.map(MessageId),
        limit: params.limit,
        unread_only: params.unread,
        with_messages: params.messages.unwrap_or(true),
    };
    let (items, next) = call.threads(caller, options).await?;
    let pairs = items.iter().flat_map(|thread| &thread.messages);
    let json = move |thread| Thread::of(thread, params.format);
    let bytes = job_bytes(params.format, pairs.flat_map(|(root, last)| last.iter().chain([root])));
    let body = move || Page {
        items: items.into_iter().map(json).collect(),
        next: next.map(|id| id.to_string()),
    };
    respond(&call, caller, bytes, body).await
}

async fn mark_thread(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
    Body(params): Body<MarkRead>,
) -> Result<StatusCode, ApiError> {
    call.mark_thread_read(caller, key.id, message_id(&id)?, params.upto).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn mark_thread_unread(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.mark_thread_unread(caller, key.id, message_id(&id)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn follow(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.follow_thread(caller, key.id, message_id(&id)?, true).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn unfollow(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.follow_thread(caller, key.id, message_id(&id)?, false).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Query parameters for the list of followed threads.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct ThreadsQuery {
    #[cfg_attr(test, param(value_type = Option<schema::DecimalId>))]
    after: Option<u64>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    limit: Option<usize>,
    /// Return only threads with unread replies.
    #[serde(default)]
    unread: bool,
    /// With `false`, `root` and `last` are omitted.
    messages: Option<bool>,
    /// With `rich`, each message also has its parsed Markdown.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    format: Format,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// A thread that you follow.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Thread {
    /// The id of the root.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = schema::Label))]
    conversation: String,
    /// The `seq` of the root.
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    seq: u64,
    /// The number of replies by others after the read marker.
    unread: u64,
    /// The number of unread replies that are thread-only and mention you by name.
    mentions: u64,
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    read_upto: u64,
    /// The `seq` of the last reply, or of the root if there is none.
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    last_seq: u64,
    /// Absent with `messages=false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Message, required = false))]
    root: Option<Message>,
    /// The last reply, or null if there is none. Absent with `messages=false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Message>))]
    last: Option<LastReply>,
}

/// A reply, or null.
#[derive(Serialize)]
struct LastReply(Option<Message>);

impl Thread {
    fn of(threads::Thread { status, messages }: threads::Thread, format: Format) -> Self {
        let ThreadStatus { id, conversation, seq, unread, mentions, read_upto, last_seq, .. } =
            status;
        let json = |view| Message::from(view).in_format(format);
        let (root, last) =
            messages.map(|(root, last)| (json(root), LastReply(last.map(json)))).unzip();
        Self {
            id: id.to_string(),
            conversation,
            seq,
            unread,
            mentions,
            read_upto,
            last_seq,
            root,
            last,
        }
    }
}
