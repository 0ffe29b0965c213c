//! Scheduled messages and reminders.

use axum::{Json, http::StatusCode};
use chat::{
    MessageId, Rejection, Target,
    scheduled::{Ending, Every, Repeat, ScheduleAction},
};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext, scheduled::ScheduledView},
};
use serde::{Deserialize, Serialize};

use super::tokens::IdPaging;
use crate::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Segment, Segments},
    wire::{Id, Page, ReadQuery, is_false, parse_id, parse_time},
};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    /// List your scheduled messages and reminders by time. A message leaves the list when it is posted, unless it repeats.
    get "/v1/scheduled" => scheduled [guest] {
        tag = "message",
        params(Fresh),
        responses((status = 200, description = "All items", body = Page<ScheduledItem>)),
    }

    /// Schedule a message, or without `to` a reminder.
    post "/v1/scheduled" => schedule [guest] {
        tag = "message", request_body = NewScheduled,
        responses((status = 201, description = "The id", body = ScheduledId)),
    }

    /// Replace an item's text and time. One that has ended is pending again.
    ///
    /// Without `every`, an item that repeats keeps its days and its time zone.
    put "/v1/scheduled/{id}" => reschedule [guest] {
        tag = "message", request_body = Reschedule,
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "The item was changed")),
    }

    /// Cancel a pending item, or delete one that has ended.
    delete "/v1/scheduled/{id}" => cancel_scheduled [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "The item was deleted")),
    }

    /// Send a scheduled message now, also one that has failed or is held. It is posted once, within a second.
    ///
    /// One that repeats then continues at its usual times.
    post "/v1/scheduled/{id}/send" => send_scheduled [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "The message is due")),
    }

    /// List the repeating messages that have posted in a channel, oldest first.
    ///
    /// For its moderators, and for admins in a public channel.
    get "/v1/channels/{name}/repeating" => repeating {
        tag = "channel",
        params(("name" = schema::Name, Path), IdPaging),
        responses((status = 200, description = "A page of repeating messages", body = Page<RepeatingMessage>)),
    }

    /// Stop a repeating message in a channel. Its author is notified.
    delete "/v1/channels/{name}/repeating/{id}" => stop_repeating {
        tag = "channel",
        params(("name" = schema::Name, Path), ("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "The message was stopped")),
    }
}

async fn scheduled(
    Reader { caller, call }: Reader,
    _: Params<ReadQuery>,
) -> Result<Json<Page<ScheduledItem>>, ApiError> {
    let items = call.scheduled(caller).await?.into_iter().map(ScheduledItem::from).collect();
    Ok(Json(Page { items, next: None }))
}

async fn schedule(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(NewScheduled { to, text, at, message, thread_only, every, zone }): Body<NewScheduled>,
) -> Result<(StatusCode, Json<ScheduledId>), ApiError> {
    if thread_only && (to.is_none() || message.is_none()) {
        return Err(ApiError::malformed("`thread_only` requires `to` and `message`"));
    }
    let (to, message) =
        (to.as_deref().map(Target::parse_lenient), message.map(|id| MessageId(id.0)));
    let due_us = parse_time("at", &at)?;
    let action = match (to, repeat(every, zone)?) {
        (to, None) => ScheduleAction::Create { to, message, thread_only, text, due_us },
        (None, Some(repeat)) => ScheduleAction::CreateRepeating { message, text, due_us, repeat },
        (Some(to), Some(repeat)) => ScheduleAction::CreateRepeatingMessage {
            to,
            message,
            thread_only,
            text,
            due_us,
            repeat,
        },
    };
    let (id, not_notified) = call.schedule(caller, key.id, action).await?;
    Ok((StatusCode::CREATED, Json(ScheduledId { id: id.to_string(), not_notified })))
}

fn repeat(interval: Option<Interval>, zone: Option<String>) -> Result<Option<Repeat>, ApiError> {
    let every = [Every::Day, Every::Weekday, Every::Week]
        .into_iter()
        .find(|it| interval == Some((*it).into()));
    if every.is_some() != zone.is_some() {
        return Err(ApiError::malformed("an item that repeats needs both `every` and `zone`"));
    }
    Ok(every.zip(zone).map(|(every, zone)| Repeat { every, zone }))
}

async fn reschedule(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
    Body(Reschedule { text, at, every, zone }): Body<Reschedule>,
) -> Result<StatusCode, ApiError> {
    let id = parse_id(&id).ok_or(Rejection::NoSuchScheduled)?;
    let (due_us, repeat) = (parse_time("at", &at)?, repeat(every, zone)?);
    let action = match every {
        None => ScheduleAction::Update { id, text, due_us },
        Some(_) => ScheduleAction::UpdateRepeating { id, text, due_us, repeat },
    };
    call.schedule(caller, key.id, action).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn send_scheduled(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let id = parse_id(&id).ok_or(Rejection::NoSuchScheduled)?;
    call.schedule(caller, key.id, ScheduleAction::SendNow(id)).await?;
    Ok(StatusCode::NO_CONTENT)
}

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

async fn repeating(
    call: RequestContext,
    caller: Caller,
    Segment(channel): Segment,
    Params(paging): Params<IdPaging>,
) -> Result<Json<Page<RepeatingMessage>>, ApiError> {
    let (items, next) = call.repeating_in(caller, &channel, paging.after().0, paging.limit).await?;
    let items = items.into_iter().map(|it| RepeatingMessage {
        id: it.id.to_string(),
        user: it.user,
        every: it.repeat.every.into(),
        zone: it.repeat.zone,
        at: rfc3339(it.due_us),
        message: it.last_post.to_string(),
    });
    Ok(Json(Page { items: items.collect(), next: next.map(|id| id.to_string()) }))
}

async fn stop_repeating(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(channel, id): Segments,
) -> Result<StatusCode, ApiError> {
    let id = parse_id(&id).ok_or(Rejection::NoSuchScheduled)?;
    call.stop_repeating(caller, key.id, &channel, id).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// A repeating message, as its channel's moderators see it.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct RepeatingMessage {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    /// The author.
    #[cfg_attr(test, schema(value_type = schema::Name))]
    user: String,
    every: Interval,
    /// The time zone in which it repeats.
    zone: String,
    /// Its next time.
    #[cfg_attr(test, schema(value_type = schema::Time))]
    at: String,
    /// The latest message that it has posted.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    message: String,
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
    /// The days on which it comes again, at the local time of `at`.
    every: Option<Interval>,
    /// With `every`, the name of the time zone, such as `Europe/Berlin`.
    zone: Option<String>,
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
    /// The days on which it comes again, at the local time of `at`.
    every: Option<Interval>,
    /// With `every`, the name of the time zone, such as `Europe/Berlin`.
    zone: Option<String>,
}

/// The days on which an item repeats. `weekday` is Monday to Friday.
#[derive(Clone, Copy, Deserialize, PartialEq, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub(super) enum Interval {
    Never,
    Day,
    Weekday,
    Week,
}

impl From<Every> for Interval {
    fn from(every: Every) -> Self {
        match every {
            Every::Day => Self::Day,
            Every::Weekday => Self::Weekday,
            Every::Week => Self::Week,
        }
    }
}

/// The id of a scheduled item. The posted message gets another.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ScheduledId {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    /// The people that the message mentions, but who are not in the conversation now or are suspended; absent if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_notified: Vec<String>,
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
    /// The days on which it repeats. Each time, a reminder leaves a past reminder with another id.
    #[serde(skip_serializing_if = "Option::is_none")]
    every: Option<Interval>,
    /// The time zone in which it repeats.
    #[serde(skip_serializing_if = "Option::is_none")]
    zone: Option<String>,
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
    fn from(ScheduledView { id, item, to, text, repeat }: ScheduledView) -> Self {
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
            every: repeat.as_ref().map(|rule| rule.every.into()),
            zone: repeat.map(|rule| rule.zone),
            state,
            ended: item.ended.map(|(index, ..)| index.to_string()),
            code: failure.map(Rejection::code),
            reason: failure.map(Rejection::message),
        }
    }
}
