//! Bot accounts.

use axum::{Json, http::StatusCode};
use chat::bots::{
    BotView,
    outgoing::{Attempt, Webhook},
};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::problems::Problem;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::{EmptyQuery, Page, is_false},
};

super::table! {
    /// Create a bot that you manage. Owners and admins only.
    post "/v1/bots" => create_bot {
        tag = "admin", request_body = NewBot,
        responses((status = 201, description = "The new bot", body = Bot)),
    }

    /// List all bots, oldest first. Owners and admins only.
    get "/v1/bots" => bots {
        tag = "admin",
        responses((status = 200, description = "All bots", body = Page<Bot>)),
    }

    /// Give a bot another manager.
    ///
    /// Its API tokens, outgoing webhook and slash commands are revoked, and it leaves the private channels that the new
    /// manager is not in. Its incoming webhooks stay.
    patch "/v1/bots/{name}" => transfer_bot {
        tag = "admin", request_body = TransferBot,
        params(("name" = schema::Name, Path)),
        responses((status = 200, description = "The updated bot", body = Bot)),
    }

    /// Permanently delete a bot. Its messages stay.
    delete "/v1/bots/{name}" => delete_bot {
        tag = "admin",
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The bot was deleted")),
    }
}

async fn create_bot(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<NewBot>,
) -> Result<(StatusCode, Json<Bot>), ApiError> {
    let display_name = params.display_name.unwrap_or_default();
    let bot = call.create_bot(caller, key.id, &params.name, &display_name).await?;
    Ok((StatusCode::CREATED, Json(bot.into())))
}

async fn bots(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<Page<Bot>>, ApiError> {
    let item = |bot| Bot { problem: call.bot_problem(&bot).map(Into::into), ..Bot::from(bot) };
    let items = call.bots(caller).await?.into_iter().map(item).collect();
    Ok(Json(Page { items, next: None }))
}

async fn transfer_bot(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<TransferBot>,
) -> Result<Json<Bot>, ApiError> {
    Ok(Json(call.transfer_bot(caller, key.id, &name, &params.manager).await?.into()))
}

async fn delete_bot(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.delete_bot(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The request body of `POST /v1/bots`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewBot {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
    #[cfg_attr(test, schema(value_type = Option<schema::ShortDisplayName>))]
    display_name: Option<String>,
}

/// The request body of `PATCH /v1/bots/{name}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct TransferBot {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    manager: String,
}

/// A bot.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Bot {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::ShortDisplayName>))]
    display_name: Option<String>,
    #[cfg_attr(test, schema(value_type = schema::Name))]
    manager: String,
    /// True if the manager has been demoted, suspended or deleted; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    unmanaged: bool,
    /// True if the bot is suspended; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    suspended: bool,
    /// The number of its incoming webhooks that cannot post, for example because it has left their channel; absent if 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    stopped_hooks: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    webhook: Option<WebhookStatus>,
    /// The first 32 methods of Slack's API that it has called and that Holdfast lacks; absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unknown_methods: Vec<String>,
    /// The reason why its tokens and outgoing webhook have stopped. Only the list of bots has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<Problem>,
}

/// A bot's outgoing webhook, without its secret URL.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct WebhookStatus {
    /// `all`, `mention` or `word:WORD`.
    on: String,
    paused: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_result: Option<DeliveryResult>,
    /// The time since which all attempts have failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    failing_since: Option<String>,
}

/// The result of an attempt to deliver a message.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct DeliveryResult {
    #[cfg_attr(test, schema(value_type = schema::Time))]
    time: String,
    ok: bool,
    /// The receiver's HTTP status, if it responded.
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    /// Without a response: `not_allowed`, `dns`, `certificate`, `connection`, `timeout` or `no_seal_key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'static str>,
}

impl From<BotView> for Bot {
    fn from(mut view: BotView) -> Self {
        view.unknown_methods.retain(|name| !slack_api::ADDED_METHODS.contains(&name.as_str()));
        Self {
            name: view.name,
            display_name: view.display_name,
            manager: view.manager,
            unmanaged: view.is_unmanaged,
            suspended: view.suspended,
            stopped_hooks: Some(view.stopped_hooks).filter(|count| *count > 0),
            webhook: view.webhook.map(WebhookStatus::from),
            unknown_methods: view.unknown_methods,
            problem: None,
        }
    }
}

impl From<Webhook> for WebhookStatus {
    fn from(webhook: Webhook) -> Self {
        Self {
            on: super::webhooks::trigger_text(&webhook.trigger),
            paused: webhook.paused,
            last_result: webhook
                .last
                .map(|(time_us, attempt)| DeliveryResult::of(time_us, attempt)),
            failing_since: webhook.failing_since_us.map(rfc3339),
        }
    }
}

impl DeliveryResult {
    fn of(time_us: u64, attempt: Attempt) -> Self {
        let result = match attempt {
            Attempt::Status(status) => Ok(status),
            Attempt::NotAllowed => Err("not_allowed"),
            Attempt::Dns => Err("dns"),
            Attempt::Certificate => Err("certificate"),
            Attempt::Connection => Err("connection"),
            Attempt::Timeout => Err("timeout"),
            Attempt::NoSealKey => Err("no_seal_key"),
        };
        let (time, ok) = (rfc3339(time_us), attempt.is_delivered());
        Self { time, ok, status: result.ok(), error: result.err() }
    }
}
