//! Conversation history and the conversation list.

use axum::response::Response;
use chat::{Target, Window};
use engine::{
    service,
    service::{Caller, HistoryPage, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::messages::Message;
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    render::{job_bytes, respond},
    request::{Params, Segment},
    wire::{Format, Page, ReactionFormat},
};

super::table! {
    /// Get a page of a channel's history, by ascending `seq`. Returns the newest messages by default.
    get "/v1/channels/{name}/messages" => channel_history [guest, socket, gzip] {
        tag = "message",
        params(("name" = schema::Name, Path), Fresh, HistoryQuery),
        responses((status = 200, description = "The messages", body = History)),
    }

    /// Get a page of a direct conversation's history, by ascending `seq`. Returns the newest messages by default.
    get "/v1/direct/{user}/messages" => direct_history [guest, socket, gzip] {
        tag = "message",
        params(("user" = schema::Name, Path), Fresh, HistoryQuery),
        responses((status = 200, description = "The messages", body = History)),
    }

    /// List your conversations, most recently active first.
    get "/v1/conversations" => conversations [guest, socket, gzip] {
        tag = "message", params(Fresh, ConversationsQuery),
        responses((status = 200, description = "A page of conversations", body = Page<Conversation>)),
    }
}

async fn channel_history(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(params): Params<HistoryQuery>,
) -> Result<Response, ApiError> {
    history(&call, caller, &service::channel(&name)?, &params).await
}

async fn direct_history(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(params): Params<HistoryQuery>,
) -> Result<Response, ApiError> {
    history(&call, caller, &service::user(&name)?, &params).await
}

async fn conversations(
    Reader { caller, call }: Reader,
    Params(params): Params<ConversationsQuery>,
) -> Result<Response, ApiError> {
    let (items, next) = match &params.to {
        Some(to) => {
            (Vec::from_iter(call.own_conversation(caller, &Target::parse(to)?).await?), None)
        }
        None => call.conversations(caller, params.after, params.limit).await?,
    };
    let render = Message::renderer(&call, caller, params.format, params.reactions)?;
    let bytes = job_bytes(params.format, items.iter().flat_map(|item| &item.last));
    let body = move || {
        let in_format = |item: Conversation| Conversation { last: item.last.map(&render), ..item };
        let items = items.into_iter().map(Conversation::from).map(in_format).collect();
        Page { items, next: next.map(|activity| activity.to_string()) }
    };
    respond(&call, caller, bytes, body).await
}

async fn history(
    call: &RequestContext,
    caller: Caller,
    to: &Target,
    params: &HistoryQuery,
) -> Result<Response, ApiError> {
    let window = window(params)?;
    let page = match params.thread {
        Some(seq) => call.thread(caller, to, seq, window, params.limit).await?,
        None if params.collapsed => {
            call.collapsed_history(caller, to, window, params.limit).await?
        }
        None => call.history(caller, to, window, params.limit).await?,
    };
    let (marker, bytes) = (page.thread_marker, job_bytes(params.format, &page.items));
    let mut page = History::from(page);
    if params.thread.is_some() {
        (page.following, page.read_upto) = (Some(marker.is_some()), Some(marker.unwrap_or(0)));
    }
    let render = Message::renderer(call, caller, params.format, params.reactions)?;
    let body = move || History { items: page.items.into_iter().map(render).collect(), ..page };
    respond(call, caller, bytes, body).await
}

/// Returns the history window that a query selects.
pub(crate) fn window(params: &HistoryQuery) -> Result<Window, ApiError> {
    match (params.before, params.after, params.around) {
        (None, None, None) => Ok(Window::Newest),
        (Some(seq), None, None) => Ok(Window::Before(seq)),
        (None, Some(seq), None) => Ok(Window::After(seq)),
        (None, None, Some(seq)) => Ok(Window::Around(seq)),
        _ => Err(ApiError::malformed("use only one of `before`, `after` and `around`")),
    }
}

/// Query parameters for the conversation list.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct ConversationsQuery {
    /// Return only this conversation, `#channel` or `@user`, if it is one of yours. `after` and `limit` are then ignored.
    #[serde(rename = "in")]
    #[cfg_attr(test, param(value_type = Option<String>, example = "#general"))]
    to: Option<String>,
    #[cfg_attr(test, param(value_type = Option<schema::DecimalId>))]
    after: Option<u64>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    limit: Option<usize>,
    /// With `rich`, each message also has its parsed Markdown.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    format: Format,
    /// With `summary`, `reactions` has at most three names per emoji, yours first, and `reaction_counts` the totals.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    reactions: ReactionFormat,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// Query parameters for a conversation's history.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct HistoryQuery {
    /// Return messages before this `seq`. Use only one of `before`, `after` and `around`.
    #[cfg_attr(test, param(value_type = Option<schema::Seq>))]
    pub(crate) before: Option<u64>,
    /// Return messages after this `seq`. Use only one of `before`, `after` and `around`.
    #[cfg_attr(test, param(value_type = Option<schema::Seq>))]
    pub(crate) after: Option<u64>,
    /// Return the message with this `seq` and its neighbours. Use only one of `before`, `after` and `around`.
    #[cfg_attr(test, param(value_type = Option<schema::Seq>))]
    pub(crate) around: Option<u64>,
    /// Return only the thread that contains this `seq`: its first message and all direct and nested replies.
    /// Deleted replies are omitted.
    #[cfg_attr(test, param(value_type = Option<schema::Seq>))]
    pub(crate) thread: Option<u64>,
    /// Omit thread-only replies. `before`, `after` and `around` still take any `seq`. Ignored with `thread`.
    #[serde(default)]
    pub(crate) collapsed: bool,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    pub(crate) limit: Option<usize>,
    /// With `rich`, each message also has its parsed Markdown.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub(crate) format: Format,
    /// With `summary`, `reactions` has at most three names per emoji, yours first, and `reaction_counts` the totals.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub(crate) reactions: ReactionFormat,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// One of your conversations.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Conversation {
    /// The conversation id, which does not change when a channel is renamed.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    pub(crate) id: String,
    #[cfg_attr(test, schema(value_type = schema::Label))]
    pub(crate) conversation: String,
    /// A channel's title; absent if it has none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) title: String,
    /// For a group DM, the usernames of the other members, which clients show as its title; otherwise absent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) people: Vec<String>,
    pub(crate) unread: u64,
    /// The number of unread messages that mention you or reply in a thread you wrote in.
    pub(crate) mentions: u64,
    /// Like `unread`, without thread-only replies.
    pub(crate) unread_collapsed: u64,
    /// Like `mentions`, without thread-only replies.
    pub(crate) mentions_collapsed: u64,
    pub(crate) last: Option<Message>,
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    pub(crate) read_upto: u64,
    /// True if you have closed this DM since its last message; otherwise absent.
    #[serde(skip_serializing_if = "crate::wire::is_false")]
    closed: bool,
}

/// A page of a conversation's history.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct History {
    pub(crate) items: Vec<Message>,
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    pub(crate) first: u64,
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    pub(crate) last: u64,
    pub(crate) more_before: bool,
    pub(crate) more_after: bool,
    /// The conversation's newest `seq`, thread-only or not; present only with `collapsed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Seq>))]
    pub(crate) last_seq: Option<u64>,
    /// Whether you follow the thread; present only with `thread`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) following: Option<bool>,
    /// The thread's read marker, or 0 if you do not follow it; present only with `thread`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Seq>))]
    pub(crate) read_upto: Option<u64>,
}

impl From<service::Conversation> for Conversation {
    fn from(item: service::Conversation) -> Self {
        Self {
            id: item.id.to_string(),
            conversation: item.label,
            title: item.title,
            people: item.people,
            unread: item.unread,
            mentions: item.mentions,
            unread_collapsed: item.unread_collapsed,
            mentions_collapsed: item.mentions_collapsed,
            last: item.last.map(Message::from),
            read_upto: item.read_upto,
            closed: item.closed,
        }
    }
}

impl From<HistoryPage> for History {
    fn from(page: HistoryPage) -> Self {
        Self {
            items: page.items.into_iter().map(Message::from).collect(),
            first: page.first,
            last: page.last,
            more_before: page.more_before,
            more_after: page.more_after,
            last_seq: page.last_seq,
            following: None,
            read_upto: None,
        }
    }
}
