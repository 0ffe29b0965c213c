//! Password-reset links and rescue links.

use axum::{Json, http::StatusCode};
use chat::{
    TokenHash,
    reset_notices::{self, ResetKind},
};
use engine::{
    clock::utc::rfc3339,
    service,
    service::{Caller, Operator, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::{sessions::LoginResponse, sso::parse_hash};
#[cfg(test)]
use crate::schema;
use crate::{
    cookie::{CookiePolicy, SetCookie},
    error::ApiError,
    request::{Body, Key, Remote, Segment, SignInContext},
};

super::table! {
    /// Create a password-reset link for a user. The link works once and expires after a day. Owners only.
    post "/v1/admin/users/{name}/reset" => open_reset {
        tag = "admin",
        params(("name" = schema::Name, Path)),
        responses((status = 201, description = "The link", body = Link)),
    }

    /// Mail a password-reset link to a user's confirmed address. The mail names you.
    post "/v1/admin/users/{name}/reset/email" => mail_reset {
        tag = "admin",
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The link is on its way")),
    }

    /// Revoke an account's unused password-reset link.
    delete "/v1/admin/users/{name}/reset" => revoke_reset {
        tag = "admin",
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The link was revoked")),
    }

    /// Create a rescue link: a password-reset link that needs no second factor, removes it, and expires after an hour.
    ///
    /// This needs the signature of the node's own key, and feature level 19. Even an owner is refused, with `host_only`.
    post "/v1/admin/users/{name}/rescue" => rescue {
        tag = "admin", request_body = NewRescueLink,
        params(("name" = schema::Name, Path)),
        responses((status = 201, description = "The link without its token", body = RescueLink)),
    }

    /// Set a new password with a password-reset link, a rescue link or a claim link, and log in. All other sessions of
    /// the account end.
    post "/v1/reset" => reset {
        tag = "account", security(()), request_body = Reset,
        responses((status = 200, description = "The account and its session token", body = LoginResponse)),
    }
}

async fn open_reset(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<(StatusCode, Json<Link>), ApiError> {
    Ok((StatusCode::CREATED, Json(call.create_reset_link(caller, key.id, &name).await?.into())))
}

async fn mail_reset(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.mail_reset_link(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn revoke_reset(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.revoke_reset(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn rescue(
    call: RequestContext,
    operator: Operator,
    _: Key,
    Segment(name): Segment,
    Body(params): Body<NewRescueLink>,
) -> Result<(StatusCode, Json<RescueLink>), ApiError> {
    let (user, link) =
        call.create_rescue_link(operator, &name, parse_hash(&params.token_hash)?).await?;
    let link = RescueLink { user, link_prefix: link.url, expires: rfc3339(link.expires_us) };
    Ok((StatusCode::CREATED, Json(link)))
}

async fn reset(
    SignInContext(call): SignInContext,
    key: Key,
    cookies: CookiePolicy,
    Remote(address): Remote,
    Body(params): Body<Reset>,
) -> Result<(SetCookie, Json<LoginResponse>), ApiError> {
    let Reset { token, new_password, code } = params;
    let new_session =
        call.reset_password(key.id, address, &token, new_password, code.as_deref()).await?;
    let cookie = cookies.set_cookie(&new_session.token, new_session.lasts_us);
    Ok((cookie, Json(LoginResponse::of(new_session, true))))
}

/// A single-use link.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Link {
    #[cfg_attr(test, schema(value_type = schema::Token))]
    token: String,
    link: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    expires: String,
}

/// The request body of `POST /v1/admin/users/{name}/rescue`.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct NewRescueLink {
    /// The SHA-256 of a random token that the caller has drawn.
    #[cfg_attr(test, schema(pattern = "^[0-9a-fA-F]{64}$"))]
    token_hash: String,
}

impl From<TokenHash> for NewRescueLink {
    fn from(token_hash: TokenHash) -> Self {
        Self { token_hash: hex::encode(token_hash) }
    }
}

/// A rescue link without its token.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RescueLink {
    /// The account's current username.
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub user: String,
    /// The link is this URL, followed by the token.
    pub link_prefix: String,
    /// The time at which it expires.
    #[cfg_attr(test, schema(value_type = schema::Time))]
    pub expires: String,
}

/// A reset of one of your credentials by another person.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ResetNotice {
    /// `password` if that person's password-reset link was used, `second_factor` if they removed yours, or `rescue` if
    /// a link from a node's host has reset both.
    kind: &'static str,
    /// Absent for `rescue`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    by: Option<String>,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    time: String,
}

/// The request body of `POST /v1/reset`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Reset {
    /// The token from the password-reset link or claim link, or the whole link.
    #[cfg_attr(test, schema(value_type = schema::Token))]
    pub(crate) token: String,
    #[cfg_attr(test, schema(value_type = schema::Password))]
    pub(crate) new_password: String,
    /// Required if the account has a second factor, except with a rescue link.
    #[cfg_attr(test, schema(value_type = Option<schema::OneTimeCode>))]
    pub(crate) code: Option<String>,
}

impl From<service::Link> for Link {
    fn from(link: service::Link) -> Self {
        Self { token: link.token, link: link.url, expires: rfc3339(link.expires_us) }
    }
}

impl From<reset_notices::ResetNotice> for ResetNotice {
    fn from(notice: reset_notices::ResetNotice) -> Self {
        let kind = match notice.kind {
            ResetKind::Password => "password",
            ResetKind::SecondFactor => "second_factor",
            ResetKind::Rescue => "rescue",
        };
        Self {
            kind,
            by: Some(notice.by).filter(|by| !by.is_empty()),
            time: rfc3339(notice.time_us),
        }
    }
}
