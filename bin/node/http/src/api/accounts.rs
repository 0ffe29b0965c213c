//! Accounts: registration, the caller's own account, its password and its deletion.

use axum::{Json, http::StatusCode};
use engine::{
    clock::utc::rfc3339,
    service::{Account, Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::{profiles::Profile, sessions::LoginResponse};
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::{BeforeEnrollment, Reader},
    cookie::{CookiePolicy, SetCookie},
    error::ApiError,
    request::{Body, Key, Params, Remote, SignInContext},
    wire::{ReadQuery, is_false},
};

super::table! {
    /// Create an account and its first session.
    ///
    /// To register the first owner, pass the one-time setup token as `invite`.
    post "/v1/register" => register {
        tag = "account", security(()),
        request_body = Register,
        responses((status = 201, description = "The new account and its session token", body = LoginResponse)),
    }

    /// Get your account.
    get "/v1/me" => me [guest, socket] {
        tag = "account", params(Fresh),
        responses((status = 200, description = "Your account", body = Me)),
    }

    /// Permanently delete your account.
    ///
    /// The username cannot be reused. Your messages are either kept without an author or deleted with the account. If a
    /// retry finds that the session has ended, the deletion succeeded.
    delete "/v1/me" => delete [guest] {
        tag = "account", operation_id = "delete_account",
        request_body = DeleteAccount,
        responses((status = 204, description = "The account was deleted")),
    }

    /// Change your password and end all your other sessions.
    put "/v1/me/password" => set_password [guest] {
        tag = "account",
        request_body = SetPassword,
        responses((status = 204, description = "The password was changed")),
    }
}

async fn register(
    SignInContext(call): SignInContext,
    key: Key,
    cookies: CookiePolicy,
    Remote(address): Remote,
    Body(params): Body<Register>,
) -> Result<(StatusCode, SetCookie, Json<LoginResponse>), ApiError> {
    let Register { name, password, invite } = params;
    let new_session = call.register(key.id, address, &name, password, invite.as_deref()).await?;
    let cookie = cookies.set_cookie(&new_session.token, new_session.lasts_us);
    Ok((StatusCode::CREATED, cookie, Json(LoginResponse::of(new_session, false))))
}

async fn me(
    BeforeEnrollment(Reader { caller, call }): BeforeEnrollment<Reader>,
    _: Params<ReadQuery>,
) -> Result<Json<Me>, ApiError> {
    Ok(Json(Me::of(call.me(caller)?, &call)))
}

async fn delete(
    call: RequestContext,
    caller: Caller,
    key: Key,
    cookies: CookiePolicy,
    Body(params): Body<DeleteAccount>,
) -> Result<(SetCookie, StatusCode), ApiError> {
    let DeleteAccount { password, erase_messages } = params;
    call.delete_account(caller, key.id, password.as_deref(), erase_messages).await?;
    Ok((cookies.clear_cookie(), StatusCode::NO_CONTENT))
}

async fn set_password(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<SetPassword>,
) -> Result<StatusCode, ApiError> {
    let SetPassword { password, new_password } = params;
    call.set_password(caller, key.id, password.as_deref(), new_password).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The request body of `POST /v1/register`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Register {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub(crate) name: String,
    #[cfg_attr(test, schema(value_type = schema::Password))]
    pub(crate) password: String,
    #[cfg_attr(test, schema(value_type = Option<schema::Token>))]
    pub(crate) invite: Option<String>,
}

/// The request body of `DELETE /v1/me`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct DeleteAccount {
    /// May be omitted for five minutes after a confirmation at the single sign-on provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    pub(crate) password: Option<String>,
    #[serde(default)]
    pub(crate) erase_messages: bool,
}

/// The request body of `PUT /v1/me/password`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetPassword {
    /// May be omitted for five minutes after a confirmation at the single sign-on provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    pub(crate) password: Option<String>,
    #[cfg_attr(test, schema(value_type = schema::Password))]
    pub(crate) new_password: String,
}

/// A username and role.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct User {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub(crate) name: String,
    /// The account's first username, which identifies it for data that a client stores. Absent if that is `name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    key: Option<String>,
    #[cfg_attr(test, schema(value_type = schema::Role))]
    pub(crate) role: &'static str,
}

/// Your account.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Me {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub(crate) name: String,
    /// The account's first username, which identifies it for data that a client stores. Absent if that is `name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    key: Option<String>,
    #[cfg_attr(test, schema(value_type = schema::Role))]
    pub(crate) role: &'static str,
    pub(crate) unread: u64,
    /// True for a bot; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) bot: bool,
    /// The team's name; absent if it has none, in which case clients show the cluster's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::TeamName>))]
    pub(crate) team: Option<String>,
    /// The URL pattern for calls, if the team has one. Replace `{room}` with a random name. A `team` frame follows a change.
    #[serde(skip_serializing_if = "Option::is_none")]
    call_url: Option<String>,
    /// True while a legal hold keeps everything that is deleted, edited or expires; otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    legal_hold: bool,
    /// The end of a guest's access; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    until: Option<String>,
    #[serde(flatten)]
    pub(crate) profile: Profile,
}

impl Me {
    pub(crate) fn of(account: Account, call: &RequestContext) -> Self {
        let Account {
            name,
            key,
            role,
            unread,
            display_name,
            status,
            picture,
            paused_until_us,
            is_bot,
            guest_until_us,
            about,
        } = account;
        let profile = Profile::of(display_name, status, picture, paused_until_us, *about);
        Self {
            name,
            key,
            role: role.as_str(),
            unread,
            bot: is_bot,
            until: guest_until_us.map(rfc3339),
            team: call.team_name(),
            call_url: call.call_pattern(),
            legal_hold: call.has_legal_hold(),
            profile,
        }
    }
}

impl From<Account> for User {
    fn from(account: Account) -> Self {
        Self { name: account.name, key: account.key, role: account.role.as_str() }
    }
}
