//! Incoming webhooks: their management, and the Slack-compatible route that posts.

mod body;

use axum::{
    Json,
    body::HttpBody as _,
    extract::{Request, State},
    http::{Method, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use chat::{Rejection, SessionId, bots::incoming::HookView, limits::MENTIONS_MAX};
use engine::{
    clock::utc::rfc3339,
    genesis::token_hash,
    service::{Caller, Kind, RequestContext, ServiceError, hooks::HOOK_BODY_BYTES_MAX},
};
use serde::{Deserialize, Serialize};

use super::tokens::IdPaging;
#[cfg(test)]
use crate::schema;
use crate::{
    Api,
    error::ApiError,
    limits::REQUEST_BYTES_MIN,
    request::{self, Body, Key, Params, Remote, Segment},
    wire::{Page, parse_id},
};

super::table! {
    /// Create an incoming webhook, and add its bot to the channel. Owners and admins only.
    post "/v1/hooks" => create_hook {
        tag = "admin", request_body = NewHook,
        responses((status = 201, description = "The webhook with its secret URL", body = Hook)),
    }

    /// List the incoming webhooks of your bots and of the channels that you can see, oldest first. Owners and admins
    /// only.
    get "/v1/hooks" => hooks {
        tag = "admin", params(IdPaging),
        responses((status = 200, description = "A page of webhooks", body = Page<Hook>)),
    }

    /// Revoke an incoming webhook. Owners and admins only.
    delete "/v1/hooks/{id}" => revoke_hook {
        tag = "admin",
        params(("id" = schema::DecimalId, Path, description = "The webhook's id")),
        responses((status = 204, description = "The webhook was revoked")),
    }

    /// Post a message in Slack's format, as JSON or as a form with the field `payload`.
    ///
    /// Unlike the rest of the API, this route ignores unknown fields, and responds with one of Slack's words in plain
    /// text, also for errors. The header `Holdfast-Not-Notified` lists up to 50 mentioned people who were left out.
    post "/v1/hooks/{id}" => post_to_hook {
        tag = "message", security(()),
        params(("id" = schema::Token, Path, description = "The secret at the end of the webhook's URL")),
        responses((
            status = 200, description = "`ok`: the message is on a quorum's disks", body = String,
            content_type = "text/plain",
        )),
    }
}

async fn create_hook(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(NewHook { channel, label, bot }): Body<NewHook>,
) -> Result<(StatusCode, Json<Hook>), ApiError> {
    let (hook, url) = call.create_hook(caller, key.id, &channel, &label, bot.as_deref()).await?;
    Ok((StatusCode::CREATED, Json(Hook { url: Some(url), ..hook.into() })))
}

async fn hooks(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<IdPaging>,
) -> Result<Json<Page<Hook>>, ApiError> {
    let (items, next) = call.hooks(caller, params.after(), params.limit).await?;
    let items = items.into_iter().map(Hook::from).collect();
    Ok(Json(Page { items, next: next.map(|id| id.to_string()) }))
}

async fn revoke_hook(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let hook = parse_id(&id).ok_or(Rejection::NoSuchHook)?;
    call.revoke_hook(caller, key.id, SessionId(hook)).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn post_to_hook(
    State(api): State<Api>,
    call: RequestContext,
    Remote(from): Remote,
    Segment(secret): Segment,
    request: Request,
) -> Result<Response, Response> {
    let size = request.body().size_hint().upper().and_then(|size| usize::try_from(size).ok());
    let bytes = size.unwrap_or(usize::MAX).clamp(REQUEST_BYTES_MIN, HOOK_BODY_BYTES_MAX);
    // Some senders put ids of their own in this header, which must not cost an alert.
    let key = Key::of(request.headers(), &api.service).map(|key| key.id);
    let id = key.or_else(|_foreign| api.service.request_id()).map_err(slack_error)?;
    let hook = call.admit_hook(token_hash(&secret), from, bytes).await.map_err(slack_error)?;
    let kind = request
        .headers()
        .get(header::CONTENT_TYPE)
        .and_then(|it| it.to_str().ok())
        .unwrap_or_default()
        .to_owned();
    let body = request::read_body(request, &api, HOOK_BODY_BYTES_MAX as u64).await;
    let body = body.map_err(|error| plain(error.into_response().status(), "invalid_payload"))?;
    let body = body::decode(&kind, body)
        .await
        .ok_or_else(|| plain(StatusCode::BAD_REQUEST, "invalid_payload"))?;
    let mut missed = call.post_to_hook(hook, id, body).await.map_err(slack_error)?;
    missed.truncate(MENTIONS_MAX);
    // Slack's clients expect exactly this body.
    let header = (!missed.is_empty()).then(|| [("holdfast-not-notified", missed.join(", "))]);
    Ok((header, plain(StatusCode::OK, "ok")).into_response())
}

/// Whether the request posts to a webhook. That route has its own admission control and error format.
pub(crate) fn is_post(request: &Request) -> bool {
    request.method() == Method::POST && request.uri().path().starts_with("/v1/hooks/")
}

fn plain(status: StatusCode, word: &'static str) -> Response {
    (status, [(header::CONTENT_TYPE, "text/plain")], word).into_response()
}

fn slack_error(error: ServiceError) -> Response {
    let is = |rejection: Rejection| error.code == rejection.code();
    if is(Rejection::NoSuchHook) || is(Rejection::SessionEnded) {
        plain(StatusCode::NOT_FOUND, "no_service")
    } else if is(Rejection::NoSuchChannel) || is(Rejection::NotAMember) {
        plain(StatusCode::NOT_FOUND, "channel_not_found")
    } else if is(Rejection::ChannelArchived) {
        plain(StatusCode::GONE, "channel_is_archived")
    } else if matches!(error.kind, Kind::TooFast | Kind::Unavailable)
        || is(Rejection::ConversationLocked)
    {
        // Alertmanager and Sentry drop an alert after a 429.
        ([(header::RETRY_AFTER, "1")], plain(StatusCode::SERVICE_UNAVAILABLE, error.code))
            .into_response()
    } else {
        let code = error.code;
        let status = if error.kind == Kind::OutcomeUnknown {
            StatusCode::GATEWAY_TIMEOUT
        } else {
            StatusCode::BAD_REQUEST
        };
        plain(status, code)
    }
}

/// The request body of `POST /v1/hooks`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewHook {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    channel: String,
    #[cfg_attr(test, schema(value_type = schema::TokenLabel))]
    label: String,
    /// The bot that posts. Default: a bot named after the label, which is created if necessary.
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    bot: Option<String>,
}

/// An incoming webhook. Its URL is returned only once, when it is created.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Hook {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = schema::TokenLabel))]
    label: String,
    #[cfg_attr(test, schema(value_type = schema::Name))]
    bot: String,
    /// Absent if you can no longer see the channel.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    channel: Option<String>,
    /// False while the bot is suspended or not in the channel, or the channel is archived.
    active: bool,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    created: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    last_used: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<String>,
}

impl From<HookView> for Hook {
    fn from(view: HookView) -> Self {
        Self {
            id: view.id.to_string(),
            label: view.label,
            bot: view.bot,
            channel: view.channel,
            active: view.is_active,
            created: rfc3339(view.created_us),
            last_used: view.used_us.map(rfc3339),
            url: None,
        }
    }
}
