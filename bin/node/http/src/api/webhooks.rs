//! Outgoing webhooks.

use axum::{Json, http::StatusCode};
use chat::{
    Rejection,
    bots::outgoing::{TRIGGER_WORD_BYTES_MAX, Trigger},
};
use engine::service::{Caller, RequestContext};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, Segment},
};

super::table! {
    /// Set a bot's outgoing webhook. Only for the bot's manager.
    ///
    /// This creates a new signing secret and resumes a paused webhook. Undelivered messages go to the new URL.
    put "/v1/bots/{name}/webhook" => set_webhook {
        tag = "admin", request_body = SetWebhook,
        params(("name" = schema::Name, Path, description = "The bot's username")),
        responses((status = 200, description = "The signing secret", body = WebhookSecret)),
    }

    /// Pause or resume a bot's outgoing webhook. Only for the bot's manager.
    patch "/v1/bots/{name}/webhook" => pause_webhook {
        tag = "admin", request_body = PauseWebhook,
        params(("name" = schema::Name, Path, description = "The bot's username")),
        responses((status = 204, description = "The webhook was paused or resumed")),
    }

    /// Remove a bot's outgoing webhook. Only for the bot's manager.
    delete "/v1/bots/{name}/webhook" => remove_webhook {
        tag = "admin",
        params(("name" = schema::Name, Path, description = "The bot's username")),
        responses((status = 204, description = "The webhook was removed")),
    }
}

async fn set_webhook(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(bot): Segment,
    Body(params): Body<SetWebhook>,
) -> Result<Json<WebhookSecret>, ApiError> {
    let secret = call.set_webhook(caller, key.id, &bot, &params.url, trigger(&params.on)?).await?;
    Ok(Json(WebhookSecret { secret }))
}

async fn pause_webhook(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(bot): Segment,
    Body(params): Body<PauseWebhook>,
) -> Result<StatusCode, ApiError> {
    call.pause_webhook(caller, key.id, &bot, params.paused).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn remove_webhook(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(bot): Segment,
) -> Result<StatusCode, ApiError> {
    call.remove_webhook(caller, key.id, &bot).await?;
    Ok(StatusCode::NO_CONTENT)
}

fn trigger(on: &str) -> Result<Trigger, Rejection> {
    match (on, on.strip_prefix("word:")) {
        ("all", _) => Ok(Trigger::All),
        ("mention", _) => Ok(Trigger::Mention),
        (_, Some(word)) if word.len() <= TRIGGER_WORD_BYTES_MAX => {
            Ok(Trigger::Word(word.to_owned()))
        }
        _ => Err(Rejection::TriggerInvalid),
    }
}

pub(super) fn trigger_text(trigger: &Trigger) -> String {
    match trigger {
        Trigger::All => "all".to_owned(),
        Trigger::Mention => "mention".to_owned(),
        Trigger::Word(word) => format!("word:{word}"),
    }
}

/// The request body of `PUT /v1/bots/{name}/webhook`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetWebhook {
    /// The receiver's URL, of at most 2,048 bytes. It is never shown again.
    #[cfg_attr(test, schema(value_type = schema::ReceiverUrl))]
    url: String,
    /// The trigger: `all`, `mention`, or `word:` followed by the first word of the messages to deliver.
    #[cfg_attr(test, schema(value_type = schema::Trigger))]
    on: String,
}

/// The request body of `PATCH /v1/bots/{name}/webhook`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct PauseWebhook {
    /// True to pause, false to resume. Messages wait while the webhook is paused.
    paused: bool,
}

/// The secret of an outgoing webhook. It is returned only once.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct WebhookSecret {
    /// The Standard Webhooks signing secret, which starts with `whsec_`.
    secret: String,
}
