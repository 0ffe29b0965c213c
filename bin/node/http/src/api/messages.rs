//! Sending, reading, editing and deleting messages, and the JSON form of a message.

use std::collections::BTreeMap;

use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use chat::{DELETED_USER, FileId, MessageId, MessageView, Rejection, RequestId};
use engine::{
    clock::utc::rfc3339,
    markdown,
    service::{Caller, Draft, RequestContext, display_emoji},
};
use serde::{Deserialize, Serialize};

use super::{buttons::Button, cards::Card, files::File};
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    render::{job_bytes, respond},
    request::{Body, Key, Params, Segment},
    wire::{
        Format, FormatQuery, Id, Page, ReactionFormat, ReadQuery, is_false, is_zero, ordered_map,
        parse_id,
    },
};

super::table! {
    /// Send a message.
    post "/v1/messages" => send [guest] {
        tag = "message",
        request_body = SendMessage,
        responses(
            (status = 201, description = "The new message", body = Message),
            (status = 200, description = "The original message, if this is a retry", body = Message),
        ),
    }

    /// Get a message of one of your conversations, or of a public channel.
    get "/v1/messages/{id}" => get_message [guest] {
        tag = "message", operation_id = "message",
        params(("id" = schema::DecimalId, Path), Fresh, FormatQuery),
        responses((status = 200, description = "The message", body = Message)),
    }

    /// Get the syntax highlighting of a message.
    ///
    /// Returns one list of tokens for each `code_block` of the message's `rich` tree, in order.
    get "/v1/messages/{id}/highlights" => highlights [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path), Fresh),
        responses((status = 200, description = "The code blocks", body = Page<HighlightedCode>)),
    }

    /// Edit one of your messages. A message can be edited any number of times until it is deleted.
    patch "/v1/messages/{id}" => edit [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        request_body = EditMessage,
        responses((status = 200, description = "The updated message", body = Message)),
    }

    /// Delete a message.
    ///
    /// Your own message is deleted for everyone; another user's message is hidden only for you, which `hidden` in the
    /// response reports. The message keeps its `seq`. Deleting it again succeeds.
    delete "/v1/messages/{id}" => delete [guest] {
        tag = "message", operation_id = "delete_message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 200, description = "The deleted message", body = Message)),
    }

    /// Delete another user's message for everyone.
    ///
    /// Allowed for the channel's moderators and, in public channels, for admins.
    post "/v1/messages/{id}/remove" => remove {
        tag = "message", operation_id = "remove_message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 200, description = "The deleted message", body = Message)),
    }

    /// Parse a text as a message, without sending it.
    post "/v1/preview" => preview [guest] {
        tag = "message", operation_id = "preview_message", request_body = PreviewText,
        responses((status = 200, description = "The parsed text", body = Preview)),
    }
}

async fn send(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<SendMessage>,
) -> Result<(StatusCode, Json<Message>), ApiError> {
    let sent = call.send(caller, key.id, &params.into()).await?;
    // With a server-generated key, only the node can have retried, so the message is new to the client.
    let is_retry = sent.is_repeated && key.is_client_supplied;
    let status = if is_retry { StatusCode::OK } else { StatusCode::CREATED };
    let message = Message::from(sent.message).with_not_notified(sent.not_notified);
    Ok((status, Json(message.with_request_id(key.id))))
}

async fn get_message(
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    Params(params): Params<FormatQuery>,
) -> Result<Response, ApiError> {
    let message = call.message(caller, message_id(&id)?).await?;
    let bytes = job_bytes(params.format, [&message]);
    respond(&call, caller, bytes, move || Message::from(message).in_format(params.format)).await
}

async fn highlights(
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    _: Params<ReadQuery>,
) -> Result<Json<Page<HighlightedCode>>, ApiError> {
    let blocks = call.highlight(caller, message_id(&id)?).await?;
    let items = blocks.into_iter().map(|tokens| HighlightedCode { tokens }).collect();
    Ok(Json(Page { items, next: None }))
}

async fn edit(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
    Body(params): Body<EditMessage>,
) -> Result<Json<Message>, ApiError> {
    Ok(Json(call.edit(caller, key.id, message_id(&id)?, params.text.as_str()).await?.into()))
}

async fn delete(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<Message>, ApiError> {
    Ok(Json(Message::after_deletion(call.delete(caller, key.id, message_id(&id)?).await?)))
}

async fn remove(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<Message>, ApiError> {
    Ok(Json(Message::after_deletion(call.remove_message(caller, key.id, message_id(&id)?).await?)))
}

async fn preview(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Body(params): Body<PreviewText>,
) -> Result<Response, ApiError> {
    let (context, bytes) = (call.clone(), params.text.len());
    let respond = move || {
        let (rich, groups) = context.preview(caller, &params.text)?;
        Ok(Json(Preview { rich, groups }).into_response())
    };
    call.run_text_job(caller.account, bytes, respond).await?
}

/// The request body of `POST /v1/preview`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct PreviewText {
    #[cfg_attr(test, schema(value_type = schema::Text))]
    text: String,
}

/// A text as a message would show it.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Preview {
    /// The parsed Markdown. Every existing user or group is a mention.
    rich: Vec<markdown::Node>,
    /// The mentioned user groups.
    groups: Vec<String>,
}

pub(super) fn message_id(text: &str) -> Result<MessageId, Rejection> {
    parse_id(text).map(MessageId).ok_or(Rejection::NoSuchMessage)
}

/// A code block with syntax highlighting.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct HighlightedCode {
    /// The tokens, whose texts together are the code.
    tokens: Vec<markdown::Token>,
}

/// The request body of `POST /v1/messages`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SendMessage {
    #[cfg_attr(test, schema(value_type = schema::Target))]
    pub(crate) to: String,
    #[cfg_attr(test, schema(value_type = schema::Caption))]
    pub(crate) text: String,
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    pub(crate) reply_to: Option<Id>,
    /// The id of your previous request. Until that has an outcome, this one fails with `out_of_order`.
    #[cfg_attr(test, schema(value_type = Option<schema::Uuid7>))]
    pub(crate) after_request: Option<String>,
    /// The ids of the attached files. With attachments, the text may be empty.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = schema::Attachments))]
    pub(crate) files: Vec<Id>,
    /// Show this reply only in its thread. It notifies only the people that it mentions by name. Requires `reply_to`.
    #[serde(default)]
    pub(crate) thread_only: bool,
}

/// The request body of `PATCH /v1/messages/{id}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct EditMessage {
    /// The new text, which may be empty if the message has attachments.
    #[cfg_attr(test, schema(value_type = schema::Caption))]
    pub(crate) text: String,
}

impl From<SendMessage> for Draft {
    fn from(params: SendMessage) -> Self {
        let SendMessage { to, text, reply_to, after_request, files, thread_only } = params;
        let files = files.into_iter().map(|id| FileId(id.0)).collect();
        Self {
            to,
            text,
            reply_to: reply_to.map(|id| MessageId(id.0)),
            after_request,
            files,
            thread_only,
            ..Self::default()
        }
    }
}

/// A message. The format is the same in all responses and frames.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "nearly every message is the larger variant")]
pub(crate) enum Message {
    /// A readable message.
    Visible(VisibleMessage),
    /// A message that is deleted for everyone, or hidden for you.
    Deleted(Tombstone),
}

/// A readable message.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(as = Shown))]
pub(crate) struct VisibleMessage {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = schema::Label))]
    conversation: String,
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    seq: u64,
    author: String,
    /// `sender_name`, or else the author's display name; absent if there is neither.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DisplayName>))]
    author_name: Option<String>,
    /// The name under which a bot posted it, which the bot chose freely; absent if it gave none.
    #[serde(skip_serializing_if = "String::is_empty")]
    sender_name: String,
    /// For the reply to a slash command, the command's name without `/`; otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
    /// The username of the person who ran `command`.
    #[serde(skip_serializing_if = "Option::is_none")]
    command_by: Option<String>,
    /// True if the author is a bot; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    bot: bool,
    /// True if the author is a guest; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    guest: bool,
    /// True if it was imported from another chat service; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    imported: bool,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    time: String,
    text: String,
    /// The parsed Markdown of `text`; present only with `format=rich`.
    #[serde(skip_serializing_if = "Option::is_none")]
    rich: Option<Vec<markdown::Node>>,
    /// The layout of an alert from a webhook; absent if there is none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    cards: Vec<Card>,
    /// A bot's buttons; absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    buttons: Vec<Button>,
    edited: bool,
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    reply_to: Option<String>,
    /// A map from each emoji to the usernames of those who reacted with it, in the order of first use.
    #[serde(serialize_with = "ordered_map")]
    #[cfg_attr(test, schema(value_type = BTreeMap<String, Vec<String>>))]
    reactions: Vec<(String, Vec<String>)>,
    /// With `reactions=summary`, the number of users who reacted with each emoji; absent if there are none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    reaction_counts: BTreeMap<String, usize>,
    /// The usernames that the message notifies: mentioned users and, for a reply, the thread's participants. `all`
    /// means everyone. Absent if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    mentions: Vec<String>,
    #[serde(skip)]
    renames: Vec<(String, String)>,
    /// The mentioned user groups, whose members are in `mentions`, and `here` if `all` is `@here`; absent if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    groups: Vec<String>,
    /// The number of direct and nested replies; absent if zero.
    #[serde(skip_serializing_if = "is_zero")]
    replies: u64,
    /// The usernames of up to three of the latest repliers, latest first; absent without replies.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    repliers: Vec<String>,
    /// The time of the last reply; absent without replies.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    last_reply: Option<String>,
    /// The `seq` of the last reply; absent without replies.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_reply_seq: Option<u64>,
    /// The `seq` of the thread's first message; absent if the message is not in a thread.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Seq>))]
    thread: Option<u64>,
    /// True for a reply that the collapsed view omits; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    thread_only: bool,
    /// The author of the thread's first message; absent if the message is not a reply or that account is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    thread_author: Option<String>,
    /// For a thread's first reply, the usernames that its root mentions; absent if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    thread_mentions: Vec<String>,
    /// True if the message is pinned; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pinned: bool,
    /// The attachments, in order; absent if there are none. With attachments, the text may be empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<File>,
    /// The number of attachments that have expired; absent if zero.
    #[serde(skip_serializing_if = "is_zero")]
    files_gone: u64,
    /// The previews of its links; absent if there are none. They arrive later, in a `previews` frame.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    previews: Vec<super::link_previews::LinkPreview>,
    /// True if the node cannot read the text, so that `text` is a placeholder; otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unreadable: bool,
    /// In the list of mentions, true if you have not read the message; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    unread: bool,
    /// In the response to a send, the people mentioned by name who are not members of the conversation or are
    /// suspended; absent if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_notified: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Uuid7>))]
    request_id: Option<String>,
}

/// The placeholder for a deleted message.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Tombstone {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = schema::Label))]
    conversation: String,
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    seq: u64,
    /// The author; absent if that account was deleted too. The API does not reveal who deleted the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = String, required = false))]
    author: Option<String>,
    /// True if the author is a bot; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    bot: bool,
    /// True if the author is a guest; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    guest: bool,
    /// True if it was imported from another chat service; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    imported: bool,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    time: String,
    /// Always true.
    #[cfg_attr(test, schema(value_type = schema::True))]
    deleted: bool,
    /// True if you have hidden it, and others can still read it. Otherwise it is false in the response to a deletion,
    /// and absent elsewhere.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = bool, required = false))]
    hidden: Option<bool>,
    /// Always null.
    #[cfg_attr(test, schema(value_type = schema::Null))]
    text: (),
    /// The number of direct and nested replies; absent if zero.
    #[serde(skip_serializing_if = "is_zero")]
    replies: u64,
    /// The usernames of up to three of the latest repliers, latest first; absent without replies.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    repliers: Vec<String>,
    /// The time of the last reply; absent without replies.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    last_reply: Option<String>,
    /// The `seq` of the last reply; absent without replies.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_reply_seq: Option<u64>,
    /// The `seq` of the thread's first message; absent if the message is not in a thread.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Seq>))]
    thread: Option<u64>,
    /// True for a reply that the collapsed view omits; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    thread_only: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Uuid7>))]
    request_id: Option<String>,
}

impl Message {
    /// Adds the parsed Markdown if the client requested it.
    pub(crate) fn in_format(mut self, format: Format) -> Self {
        if let (Format::Rich, Self::Visible(message)) = (format, &mut self) {
            let names = [&message.groups[..], &message.mentions].concat();
            message.rich = Some(markdown::parse_renamed(&message.text, &names, &message.renames));
            message.cards.iter_mut().for_each(|card| card.add_rich(&names, &message.renames));
        }
        self
    }

    /// Returns a function that gives each message of a list the form that the client requested.
    pub(crate) fn renderer(
        call: &RequestContext,
        caller: Caller,
        format: Format,
        reactions: ReactionFormat,
    ) -> Result<impl Fn(Self) -> Self + use<>, ApiError> {
        const NAMES_MAX: usize = 3;
        let reader = (reactions == ReactionFormat::Summary)
            .then(|| call.account_by_id(caller, caller.account))
            .transpose()?;
        Ok(move |mut message: Self| {
            if let (Some(reader), Self::Visible(message)) = (&reader, &mut message) {
                for (emoji, names) in &mut message.reactions {
                    message.reaction_counts.insert(emoji.clone(), names.len());
                    names.sort_by_key(|name| *name != reader.name);
                    names.truncate(NAMES_MAX);
                }
            }
            message.in_format(format)
        })
    }

    /// Marks an item of the list of mentions as read or unread.
    pub(crate) const fn with_unread(mut self, unread: bool) -> Self {
        if let Self::Visible(message) = &mut self {
            message.unread = unread;
        }
        self
    }

    /// States the result in both cases, so that no client has to conclude from a missing field that a text is gone.
    fn after_deletion(view: MessageView) -> Self {
        let mut message = Self::from(view);
        if let Self::Deleted(tombstone) = &mut message {
            tombstone.hidden.get_or_insert(false);
        }
        message
    }

    fn with_not_notified(mut self, names: Vec<String>) -> Self {
        if let Self::Visible(message) = &mut self {
            message.not_notified = names;
        }
        self
    }

    /// Adds the id of the request that sent the message.
    pub(crate) fn with_request_id(mut self, request: RequestId) -> Self {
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
                bot: details.bot,
                guest: details.guest,
                imported: details.imported,
                deleted: true,
                hidden: details.hidden.then_some(true),
                text: (),
                replies: details.replies,
                repliers: details.repliers,
                last_reply: details.last_reply_us.map(rfc3339),
                last_reply_seq: details.last_reply_seq,
                thread: details.thread,
                thread_only: details.thread_only,
                request_id: None,
            }),
            Some(content) => Self::Visible(VisibleMessage {
                id,
                conversation,
                seq,
                author,
                author_name: Some(details.sender.clone())
                    .filter(|it| !it.is_empty())
                    .or(author_name),
                sender_name: details.sender,
                command_by: details.command.as_ref().map(|(by, _)| by.clone()),
                command: details.command.map(|(_, name)| name),
                time,
                bot: details.bot,
                guest: details.guest,
                imported: details.imported,
                cards: Card::all(&details.cards, &content.text),
                buttons: Button::all(details.buttons, &details.blocks.positions),
                text: chat::normalize::strip_bom(content.text),
                rich: None,
                edited: content.edited,
                reply_to: content.reply_to.map(|id| id.to_string()),
                reactions: reactions_json(details.reactions),
                reaction_counts: BTreeMap::new(),
                mentions: details.mentions,
                renames: details.renames,
                groups: details.groups,
                replies: details.replies,
                repliers: details.repliers,
                last_reply: details.last_reply_us.map(rfc3339),
                last_reply_seq: details.last_reply_seq,
                thread: details.thread,
                thread_only: details.thread_only,
                thread_author: details.thread_author,
                thread_mentions: details.thread_mentions,
                unread: false,
                not_notified: Vec::new(),
                pinned: details.pinned,
                files: details.files.into_iter().map(File::from).collect(),
                files_gone: details.expired_files,
                previews: details.previews.into_iter().map(Into::into).collect(),
                unreadable: details.unreadable,
                request_id: None,
            }),
        }
    }
}

/// Old data may have one emoji in two spellings, which are shown as one.
fn reactions_json(reactions: Vec<(String, Vec<String>)>) -> Vec<(String, Vec<String>)> {
    let mut json = Vec::<(String, Vec<String>)>::new();
    for (emoji, mut users) in reactions {
        let shown = display_emoji(&emoji);
        if let Some((_, known)) = json.iter_mut().find(|(known, _)| known == shown) {
            users.retain(|user| !known.contains(user));
            known.extend(users);
        } else {
            json.push((if shown == emoji { emoji } else { shown.to_owned() }, users));
        }
    }
    json
}
