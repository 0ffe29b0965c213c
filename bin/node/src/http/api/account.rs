//! Accounts and sessions: registration, login, logout, profiles, the user list and account deletion.

use axum::{Json, http::StatusCode};
use chat::{Rejection, SessionId};

use super::super::{
    auth::Reader,
    cookie::{CookiePolicy, SetCookie, TokenCaller},
    error::ApiError,
    request::{Body, Key, Params, Remote, Segment},
    wire,
};
#[cfg(test)]
use super::super::{request::Fresh, schema};
use crate::service::{Caller, NewSession, RequestContext};

super::table! {
    post "/v1/register" => register,
    post "/v1/login" => login,
    post "/v1/logout" => logout,
    post "/v1/token" => token,
    get "/v1/me" => me,
    patch "/v1/me" => set_profile,
    delete "/v1/me" => delete,
    put "/v1/me/password" => set_password,
    get "/v1/me/preferences" => preferences,
    put "/v1/me/preferences/{key}" => set_preference,
    get "/v1/me/sessions" => sessions,
    delete "/v1/me/sessions/{id}" => end_session,
    get "/v1/users" => users,
}

/// Create an account and its first session.
///
/// To register the first owner, pass the one-time setup token as `invite`.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/register", tag = "account", security(()),
    request_body = wire::Register,
    responses((status = 201, description = "The new account and its session token", body = wire::LoginResponse)),
))]
async fn register(
    call: RequestContext,
    key: Key,
    cookies: CookiePolicy,
    Remote(address): Remote,
    Body(params): Body<wire::Register>,
) -> Result<(StatusCode, SetCookie, Json<wire::LoginResponse>), ApiError> {
    let wire::Register { name, password, invite } = params;
    let opened = call.register(key.id, address, (&name, password, invite.as_deref())).await?;
    let cookie = cookies.set_cookie(&opened.token, opened.lasts_us);
    Ok((StatusCode::CREATED, cookie, Json(wire::LoginResponse::of(opened, false))))
}

/// Log in.
///
/// A retry with the same idempotency key returns another token for the same session.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/login", tag = "account", security(()),
    request_body = wire::Login,
    responses((status = 200, description = "The account and its session token", body = wire::LoginResponse)),
))]
async fn login(
    call: RequestContext,
    key: Key,
    cookies: CookiePolicy,
    Remote(address): Remote,
    Body(params): Body<wire::Login>,
) -> Result<(SetCookie, Json<wire::LoginResponse>), ApiError> {
    let opened = call.log_in(key.id, address, (&params.name, &params.password)).await?;
    let cookie = cookies.set_cookie(&opened.token, opened.lasts_us);
    Ok((cookie, Json(wire::LoginResponse::of(opened, true))))
}

/// Log out, ending the current session.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/logout", tag = "account",
    responses((status = 204, description = "The session has ended")),
))]
async fn logout(
    call: RequestContext,
    caller: Caller,
    key: Key,
    cookies: CookiePolicy,
) -> Result<(SetCookie, StatusCode), ApiError> {
    call.end_session(caller, key.id, caller.session).await?;
    Ok((cookies.clear_cookie(), StatusCode::NO_CONTENT))
}

/// Create a short-lived token.
///
/// The token has the same permissions as its session and stops working when the session ends. The web client served
/// by this node may authenticate with its cookie, which is then renewed for the lifetime of the session. All other
/// clients use a bearer token.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/token", tag = "account",
    responses((status = 200, description = "The token", body = wire::ShortToken)),
))]
async fn token(
    call: RequestContext,
    TokenCaller { caller, cookie }: TokenCaller,
    cookies: CookiePolicy,
    key: Key,
) -> Result<(SetCookie, Json<wire::ShortToken>), ApiError> {
    let NewSession { account, token, expires_us, .. } = call.open_token(caller, key.id).await?;
    let cookie = cookie.map_or_else(CookiePolicy::unchanged, |cookie| {
        cookies.set_cookie(&cookie, call.session_lasts_us(caller))
    });
    let expires = wire::rfc3339(expires_us);
    Ok((cookie, Json(wire::ShortToken { user: account.into(), token, expires })))
}

/// Get your account.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/me", tag = "account", params(Fresh),
    responses((status = 200, description = "Your account", body = wire::Me)),
))]
async fn me(
    Reader { caller, call }: Reader,
    _: Params<wire::ReadQuery>,
) -> Result<Json<wire::Me>, ApiError> {
    Ok(Json(call.me(caller)?.into()))
}

/// Update your display name or status.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/me", tag = "account", request_body = wire::SetProfile,
    responses((status = 200, description = "The updated account", body = wire::Me)),
))]
async fn set_profile(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(mut params): Body<wire::SetProfile>,
) -> Result<Json<wire::Me>, ApiError> {
    let status = params.read_status()?;
    Ok(Json(call.set_profile(caller, key.id, (params.display_name, status)).await?.into()))
}

/// Permanently delete your account.
///
/// The username cannot be reused. Your messages are either kept without an author or deleted with the account. If a
/// retry finds that the session has ended, the deletion succeeded.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/me", tag = "account", operation_id = "delete_account",
    request_body = wire::DeleteAccount,
    responses((status = 204, description = "The account was deleted")),
))]
async fn delete(
    call: RequestContext,
    caller: Caller,
    key: Key,
    cookies: CookiePolicy,
    Body(params): Body<wire::DeleteAccount>,
) -> Result<(SetCookie, StatusCode), ApiError> {
    let wire::DeleteAccount { password, erase_messages } = params;
    call.delete_account(caller, key.id, (&password, erase_messages)).await?;
    Ok((cookies.clear_cookie(), StatusCode::NO_CONTENT))
}

/// Change your password and end all your other sessions.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/me/password", tag = "account",
    request_body = wire::SetPassword,
    responses((status = 204, description = "The password was changed")),
))]
async fn set_password(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<wire::SetPassword>,
) -> Result<StatusCode, ApiError> {
    let wire::SetPassword { password, new_password } = params;
    call.set_password(caller, key.id, (&password, new_password)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List your preferences, which are shared between your devices.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/me/preferences", tag = "account", params(Fresh),
    responses((status = 200, description = "All your preferences", body = wire::Preferences)),
))]
async fn preferences(
    Reader { caller, call }: Reader,
    _: Params<wire::ReadQuery>,
) -> Json<wire::Preferences> {
    Json(wire::Preferences { items: call.preferences(caller) })
}

/// Set a preference.
///
/// Keys in use: `notify:ID` (`all`, `mentions` or `none`) and `favourite:ID` (`1`), where `ID` is a conversation
/// id, and `quiet` (quiet hours, such as `22:00-07:00`).
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/me/preferences/{key}", tag = "account", request_body = wire::SetPreference,
    params(("key" = super::PreferenceKey, Path, description = "The preference key")),
    responses((status = 204, description = "The preference was saved")),
))]
async fn set_preference(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<wire::SetPreference>,
) -> Result<StatusCode, ApiError> {
    call.set_preference(caller, key.id, (name, params.value)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List all your sessions, oldest first.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/me/sessions", tag = "account", params(Fresh),
    responses((status = 200, description = "Your sessions", body = wire::Page<wire::Session>)),
))]
async fn sessions(
    Reader { caller, call }: Reader,
    _: Params<wire::ReadQuery>,
) -> Json<wire::Page<wire::Session>> {
    let items = call.sessions(caller).into_iter().map(|session| wire::Session {
        id: session.id.to_string(),
        opened: wire::rfc3339(session.opened_us),
        expires: wire::rfc3339(session.expires_us),
        current: session.id == caller.session,
    });
    Json(wire::Page { items: items.collect(), next: None })
}

/// End one of your sessions.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/me/sessions/{id}", tag = "account",
    params(("id" = schema::DecimalId, Path, description = "The session id")),
    responses((status = 204, description = "The session has ended")),
))]
async fn end_session(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let session = wire::parse_id(&id).ok_or(Rejection::NoSuchSession)?;
    call.end_session(caller, key.id, SessionId(session)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List users by username, including deleted accounts.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/users", tag = "account", params(Fresh, wire::Listing),
    responses((status = 200, description = "A page of users", body = wire::Page<wire::UserItem>)),
))]
async fn users(
    Reader { call, .. }: Reader,
    Params(params): Params<wire::Listing>,
) -> Result<Json<wire::Page<wire::UserItem>>, ApiError> {
    Ok(Json(call.accounts(params.pattern(), params.after.as_deref(), params.limit)?.into()))
}
