//! API tokens.

use axum::{Json, http::StatusCode};
use chat::{Rejection, SessionId, api_tokens::TokenView};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext, api_tokens::TokenOptions},
};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::{Id, Page, parse_id},
};

super::table! {
    /// Create an API token for yourself or for a bot that you manage.
    post "/v1/tokens" => create_token {
        tag = "account", request_body = NewToken,
        responses((status = 201, description = "The token with its secret", body = ApiToken)),
    }

    /// List your API tokens and those of the bots that you manage, oldest first.
    get "/v1/tokens" => tokens {
        tag = "account", params(IdPaging),
        responses((status = 200, description = "A page of tokens", body = Page<ApiToken>)),
    }

    /// Revoke an API token and close its connections.
    delete "/v1/tokens/{id}" => revoke_token {
        tag = "account",
        params(("id" = schema::DecimalId, Path, description = "The token's id")),
        responses((status = 204, description = "The token was revoked")),
    }
}

async fn create_token(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<NewToken>,
) -> Result<(StatusCode, Json<ApiToken>), ApiError> {
    let NewToken { label, scope, bot, expires_in } = params;
    let can_write = scope != Some(TokenScope::Read);
    let options = TokenOptions { bot, label, can_write, lifetime_s: expires_in };
    let (token, secret) = call.create_api_token(caller, key.id, options).await?;
    Ok((StatusCode::CREATED, Json(ApiToken { token: Some(secret), ..token.into() })))
}

async fn tokens(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<IdPaging>,
) -> Result<Json<Page<ApiToken>>, ApiError> {
    let (items, next) = call.api_tokens(caller, params.after(), params.limit).await?;
    let items = items.into_iter().map(ApiToken::from).collect();
    Ok(Json(Page { items, next: next.map(|id| id.to_string()) }))
}

async fn revoke_token(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let token = parse_id(&id).ok_or(Rejection::NoSuchToken)?;
    call.revoke_api_token(caller, key.id, SessionId(token)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Pagination parameters for tokens and incoming webhooks.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct IdPaging {
    /// Return only items after this id.
    #[cfg_attr(test, param(value_type = Option<schema::DecimalId>))]
    after: Option<Id>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    pub(super) limit: Option<usize>,
}

impl IdPaging {
    pub(super) fn after(&self) -> SessionId {
        SessionId(self.after.map_or(0, |id| id.0))
    }
}

/// The scope of an API token. Neither allows administration or managing credentials.
#[derive(Clone, Copy, Deserialize, Eq, PartialEq, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
enum TokenScope {
    Read,
    Write,
}

/// The request body of `POST /v1/tokens`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewToken {
    #[cfg_attr(test, schema(value_type = schema::TokenLabel))]
    label: String,
    /// Default: `write`, which includes reading.
    scope: Option<TokenScope>,
    /// The bot that the token acts as. Default: you.
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    bot: Option<String>,
    /// The lifetime in seconds. Default: unlimited.
    #[cfg_attr(test, schema(value_type = Option<schema::TokenLifetime>))]
    expires_in: Option<u64>,
}

/// An API token. Its secret is returned only once, when it is created.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ApiToken {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = schema::TokenLabel))]
    label: String,
    scope: TokenScope,
    /// The bot that it acts as; absent for your own token.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    bot: Option<String>,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    created: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    expires: Option<String>,
    /// Absent if it was never used. A read may be up to an hour later than this.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    last_used: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Token>))]
    token: Option<String>,
}

impl From<TokenView> for ApiToken {
    fn from(view: TokenView) -> Self {
        Self {
            id: view.id.to_string(),
            label: view.label,
            scope: if view.can_write { TokenScope::Write } else { TokenScope::Read },
            bot: view.bot,
            created: rfc3339(view.created_us),
            expires: view.expires_us.map(rfc3339),
            last_used: view.used_us.map(rfc3339),
            token: None,
        }
    }
}
