//! Scheduled messages and reminders.

use axum::{Json, http::StatusCode};
use chat::{
    MessageId, Rejection, Target,
    scheduled::{Ending, ScheduleAction},
};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext, scheduled::ScheduledView},
};
use serde::{Deserialize, Serialize};

use crate::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::{Id, Page, ReadQuery, is_false, parse_id, parse_time},
};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    get "/v1/scheduled" => scheduled,
    post "/v1/scheduled" => schedule,
    put "/v1/scheduled/{id}" => reschedule,
    delete "/v1/scheduled/{id}" => cancel_scheduled,
}

/// List your scheduled messages and reminders by time. A message leaves the list when it is posted.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/scheduled", tag = "message",
    params(Fresh),
    responses((status = 200, description = "All items", body = Page<ScheduledItem>)),
))]
async fn scheduled(
    Reader { caller, call }: Reader,
    _: Params<ReadQuery>,
) -> Result<Json<Page<ScheduledItem>>, ApiError> {
    let items = call.scheduled(caller).await?.into_iter().map(ScheduledItem::from).collect();
    Ok(Json(Page { items, next: None }))
}

/// Schedule a message, or without `to` a reminder.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/scheduled", tag = "message", request_body = NewScheduled,
    responses((status = 201, description = "The id", body = ScheduledId)),
))]
async fn schedule(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(NewScheduled { to, text, at, message, thread_only }): Body<NewScheduled>,
) -> Result<(StatusCode, Json<ScheduledId>), ApiError> {
    if thread_only && (to.is_none() || message.is_none()) {
        return Err(ApiError::malformed("`thread_only` requires `to` and `message`"));
    }
    let (to, message) =
        (to.as_deref().map(Target::parse_lenient), message.map(|id| MessageId(id.0)));
    let action =
        ScheduleAction::Create { to, message, thread_only, text, due_us: parse_time("at", &at)? };
    let id = call.schedule(caller, key.id, action).await?.to_string();
    Ok((StatusCode::CREATED, Json(ScheduledId { id })))
}

/// Replace an item's text and time. One that has ended is pending again.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/scheduled/{id}", tag = "message", request_body = Reschedule,
    params(("id" = schema::DecimalId, Path)),
    responses((status = 204, description = "The item was changed")),
))]
async fn reschedule(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
    Body(Reschedule { text, at }): Body<Reschedule>,
) -> Result<StatusCode, ApiError> {
    let id = parse_id(&id).ok_or(Rejection::NoSuchScheduled)?;
    call.schedule(
        caller,
        key.id,
        ScheduleAction::Update { id, text, due_us: parse_time("at", &at)? },
    )
    .await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Cancel a pending item, or delete one that has ended.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/scheduled/{id}", tag = "message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 204, description = "The item was deleted")),
))]
async fn cancel_scheduled(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let id = parse_id(&id).ok_or(Rejection::NoSuchScheduled)?;
    call.schedule(caller, key.id, ScheduleAction::Cancel(id)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// A message or a reminder for a time within the coming year.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewScheduled {
    #[cfg_attr(test, schema(value_type = Option<schema::Target>))]
    to: Option<String>,
    /// Only a reminder of a message needs none.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = schema::Caption))]
    text: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    at: String,
    /// The message that it replies to or reminds of.
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    message: Option<Id>,
    /// Show the reply only in its thread.
    #[serde(default)]
    thread_only: bool,
}

/// An item's new text and time.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Reschedule {
    #[cfg_attr(test, schema(value_type = schema::Caption))]
    text: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    at: String,
}

/// The id of a scheduled item. The posted message gets another.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ScheduledId {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
}

/// A scheduled message or a reminder.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ScheduledItem {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    /// `message` or `reminder`.
    kind: &'static str,
    /// A message's recipient, unless you can no longer see it.
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<String>,
    text: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    at: String,
    /// The id of the message that it replies to or reminds of.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    #[serde(skip_serializing_if = "is_false")]
    thread_only: bool,
    /// `pending`; `due` for a past reminder; `failed`; or `held` for a message that waits for your confirmation,
    /// after a restore or because the session that scheduled it was revoked.
    state: &'static str,
    /// The log index at which it stopped being pending. The preference `alerts-read` has the newest that you have seen.
    #[serde(skip_serializing_if = "Option::is_none")]
    ended: Option<String>,
    /// The error code of a failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<&'static str>,
    /// Its message.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

impl From<ScheduledView> for ScheduledItem {
    fn from(ScheduledView { id, item, to, text }: ScheduledView) -> Self {
        let (state, failure) = match item.ended {
            None => ("pending", None),
            Some((.., Ending::Reminded)) => ("due", None),
            Some((.., Ending::Held)) => ("held", None),
            Some((.., Ending::Failed(rejection))) => ("failed", Some(rejection)),
        };
        Self {
            id: id.to_string(),
            kind: if item.to.is_some() { "message" } else { "reminder" },
            to: to.map(|to| to.to_string()),
            text,
            at: rfc3339(item.due_us),
            message: item.message.map(|id| id.to_string()),
            thread_only: item.thread_only,
            state,
            ended: item.ended.map(|(index, ..)| index.to_string()),
            code: failure.map(Rejection::code),
            reason: failure.map(Rejection::message),
        }
    }
}
