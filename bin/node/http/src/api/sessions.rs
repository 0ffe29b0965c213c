//! Sessions: login, logout, short-lived tokens and the session list.

use axum::{Json, http::StatusCode};
use chat::{Rejection, SessionId};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, NewSession, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::accounts::User;
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::{BeforeEnrollment, Reader},
    cookie::{CookiePolicy, SetCookie, TokenCaller},
    error::ApiError,
    request::{Body, Key, Params, Remote, Segment, SignInContext},
    wire::{Page, ReadQuery, parse_id},
};

super::table! {
    /// Log in.
    ///
    /// An account with a second factor also needs `code`. A retry with the same idempotency key returns another token
    /// for the same session.
    post "/v1/login" => login {
        tag = "account", security(()),
        request_body = Login,
        responses((status = 200, description = "The account and its session token", body = LoginResponse)),
    }

    /// Log out, ending the current session.
    post "/v1/logout" => logout [guest] {
        tag = "account",
        responses((status = 204, description = "The session has ended")),
    }

    /// Create a short-lived token.
    ///
    /// The token has the same permissions as its session and stops working when the session ends. The web client served
    /// by this host may authenticate with its cookie, which is then renewed for the lifetime of the session. All other
    /// clients use a bearer token.
    post "/v1/token" => token [guest, socket] {
        tag = "account",
        responses((status = 200, description = "The token", body = ShortToken)),
    }

    /// List all your sessions, oldest first.
    get "/v1/me/sessions" => sessions [guest] {
        tag = "account", params(Fresh),
        responses((status = 200, description = "Your sessions", body = Page<Session>)),
    }

    /// End one of your sessions.
    delete "/v1/me/sessions/{id}" => end_session [guest] {
        tag = "account",
        params(("id" = schema::DecimalId, Path, description = "The session id")),
        responses((status = 204, description = "The session has ended")),
    }
}

async fn login(
    SignInContext(call): SignInContext,
    key: Key,
    cookies: CookiePolicy,
    Remote(address): Remote,
    Body(params): Body<Login>,
) -> Result<(SetCookie, Json<LoginResponse>), ApiError> {
    let Login { name, password, code } = params;
    let new_session = call.log_in(key.id, address, &name, &password, code.as_deref()).await?;
    let cookie = cookies.set_cookie(&new_session.token, new_session.lasts_us);
    Ok((cookie, Json(LoginResponse::of(new_session, true))))
}

async fn logout(
    call: RequestContext,
    BeforeEnrollment(caller): BeforeEnrollment<Caller>,
    key: Key,
    cookies: CookiePolicy,
) -> Result<(SetCookie, StatusCode), ApiError> {
    call.end_session(caller, key.id, caller.session).await?;
    Ok((cookies.clear_cookie(), StatusCode::NO_CONTENT))
}

async fn token(
    call: RequestContext,
    BeforeEnrollment(TokenCaller { caller, token: presented, is_cookie }): BeforeEnrollment<
        TokenCaller,
    >,
    cookies: CookiePolicy,
    key: Key,
) -> Result<(SetCookie, Json<ShortToken>), ApiError> {
    let NewSession { account, token, expires_us, .. } =
        call.create_token(caller, key.id, &presented).await?;
    let cookie = if is_cookie {
        cookies.set_cookie(&presented, call.session_ttl_us(caller))
    } else {
        CookiePolicy::unchanged()
    };
    let expires = rfc3339(expires_us);
    let must_enroll = call.security(caller)?.must_enroll.then_some(true);
    Ok((cookie, Json(ShortToken { user: account.into(), token, expires, must_enroll })))
}

async fn sessions(
    Reader { caller, call }: Reader,
    _: Params<ReadQuery>,
) -> Result<Json<Page<Session>>, ApiError> {
    let items = call.sessions(caller)?.into_iter().map(|(session, device)| Session {
        id: session.id.to_string(),
        opened: rfc3339(session.opened_us),
        expires: rfc3339(session.expires_us),
        current: session.id == caller.session,
        device,
    });
    Ok(Json(Page { items: items.collect(), next: None }))
}

async fn end_session(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let session = parse_id(&id).ok_or(Rejection::NoSuchSession)?;
    call.end_session(caller, key.id, SessionId(session)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The request body of `POST /v1/login`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Login {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub(crate) name: String,
    #[cfg_attr(test, schema(value_type = schema::Password))]
    pub(crate) password: String,
    /// Required if the account has a second factor.
    #[cfg_attr(test, schema(value_type = Option<schema::OneTimeCode>))]
    pub(crate) code: Option<String>,
}

/// A new session, returned by registration, login and password reset.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(as = Opened))]
pub(crate) struct LoginResponse {
    pub(crate) user: User,
    #[cfg_attr(test, schema(value_type = schema::Token))]
    pub(crate) token: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    pub(crate) expires: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) unread: Option<u64>,
}

/// A short-lived token.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ShortToken {
    /// The token's account. A browser's cookie may have changed to another account since the client loaded.
    pub(crate) user: User,
    #[cfg_attr(test, schema(value_type = schema::Token))]
    pub(crate) token: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    pub(crate) expires: String,
    /// True if the session must first set up a second factor; absent otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) must_enroll: Option<bool>,
}

/// One of your sessions.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Session {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    pub(crate) id: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    pub(crate) opened: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    pub(crate) expires: String,
    pub(crate) current: bool,
    /// The client that signed in, such as `Firefox on Linux` or `chatctl`; absent if it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) device: Option<String>,
}

impl LoginResponse {
    /// Builds the response. Registration omits the unread count, because a new account has nothing to read.
    pub(crate) fn of(new_session: NewSession, include_unread: bool) -> Self {
        let NewSession { account, token, expires_us, .. } = new_session;
        let unread = include_unread.then_some(account.unread);
        Self { user: account.into(), token, expires: rfc3339(expires_us), unread }
    }
}
