//! Your e-mail address, password resets by mail, and unsubscribing.

use axum::{Json, http::StatusCode, response::Redirect};
use chat::Rejection;
use engine::service::{Caller, RequestContext};
use serde::{Deserialize, Serialize};

use crate::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Remote, Segment},
    wire::{EmptyQuery, ReadQuery},
};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    /// Get your e-mail address and settings.
    get "/v1/me/email" => own_email [guest] {
        tag = "account", params(Fresh),
        responses((status = 200, description = "Your address and settings", body = OwnEmail)),
    }

    /// Add or change your e-mail address.
    ///
    /// The address gets a link that works for a day. It becomes yours when you confirm it, and your old one is told.
    /// The address to which your invite was mailed becomes yours at once.
    put "/v1/me/email" => set_email [guest] {
        tag = "account", request_body = SetEmail,
        responses((status = 204, description = "The link is on its way")),
    }

    /// Turn your e-mail notifications on or off.
    patch "/v1/me/email" => change_email [guest] {
        tag = "account", request_body = ChangeEmail,
        responses((status = 204, description = "The setting was changed")),
    }

    /// Remove your e-mail address, and revoke the links that were mailed to you.
    delete "/v1/me/email" => remove_email [guest] {
        tag = "account", request_body = RemoveEmail,
        responses((status = 204, description = "You have no address")),
    }

    /// Confirm your e-mail address with the link that it got.
    post "/v1/me/email/confirm" => confirm_email [guest] {
        tag = "account", request_body = ConfirmEmail,
        responses((status = 204, description = "The address is yours")),
    }

    /// Request a password-reset link by mail. Needs no token.
    ///
    /// The response is the same for every address. An account that uses single sign-on gets no link.
    post "/v1/reset/request" => request_reset {
        tag = "account", security(()), request_body = RequestReset,
        responses((status = 204, description = "If the address belongs to an account, a link is on its way")),
    }

    /// Turn e-mail notifications off with the link in one of them, as in RFC 8058. Needs no token, and ignores the
    /// body.
    post "/v1/email/unsubscribe/{token}" => unsubscribe {
        tag = "account", security(()), params(("token" = String, Path)),
        responses((status = 204, description = "Notifications are off")),
    }

    /// Open the page for unsubscribing. This changes nothing, because mail scanners open links.
    get "/v1/email/unsubscribe/{token}" => unsubscribe_page {
        tag = "account", security(()), params(("token" = String, Path)),
        responses((status = 303, description = "The page is at `Location`")),
    }
}

async fn own_email(
    Reader { caller, call }: Reader,
    _: Params<ReadQuery>,
) -> Result<Json<OwnEmail>, ApiError> {
    let own = call.own_email(caller)?;
    Ok(Json(OwnEmail {
        available: own.is_available,
        email: own.address,
        unconfirmed: own.unconfirmed,
        directory_email: own.of_directory,
        invited: own.is_invited.then_some(true),
        notifications: own.wants_notifications,
    }))
}

async fn set_email(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<SetEmail>,
) -> Result<StatusCode, ApiError> {
    call.set_email(caller, key.id, &params.email, params.password.as_deref()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn change_email(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<ChangeEmail>,
) -> Result<StatusCode, ApiError> {
    call.set_email_notifications(caller, key.id, params.notifications).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn remove_email(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<RemoveEmail>,
) -> Result<StatusCode, ApiError> {
    call.remove_email(caller, key.id, params.password.as_deref()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn confirm_email(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<ConfirmEmail>,
) -> Result<StatusCode, ApiError> {
    call.confirm_email(caller, key.id, &params.token).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn request_reset(
    call: RequestContext,
    _: Key,
    Remote(from): Remote,
    Body(params): Body<RequestReset>,
) -> Result<StatusCode, ApiError> {
    call.request_reset(from, &params.email).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn unsubscribe(
    call: RequestContext,
    _: Key,
    Segment(token): Segment,
) -> Result<StatusCode, ApiError> {
    call.unsubscribe(&token).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn unsubscribe_page(
    Segment(token): Segment,
    _: Params<EmptyQuery>,
) -> Result<Redirect, ApiError> {
    let is_token = token.split_once('.').is_some_and(|(_, signature)| signature.len() == 43)
        && token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    if is_token {
        Ok(Redirect::to(&format!("/#unsubscribe={token}")))
    } else {
        Err(Rejection::EmailLinkUnknown.into())
    }
}

/// Your e-mail address and settings.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct OwnEmail {
    /// Whether this node can send e-mail.
    available: bool,
    /// Your confirmed address; absent if you have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    email: Option<String>,
    /// The address that you have yet to confirm; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    unconfirmed: Option<String>,
    /// Your address in the directory or at the single sign-on provider; absent if there is none. It gets only
    /// notifications, and only while you have no confirmed address.
    #[serde(skip_serializing_if = "Option::is_none")]
    directory_email: Option<String>,
    /// True if your invite was mailed and you have yet to enter your address; absent otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    invited: Option<bool>,
    /// Whether you get a mail about unread mentions and direct messages.
    notifications: bool,
}

/// The request body of `PUT /v1/me/email`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetEmail {
    email: String,
    /// May be omitted for five minutes after a confirmation at the single sign-on provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    password: Option<String>,
}

/// The request body of `PATCH /v1/me/email`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeEmail {
    notifications: bool,
}

/// The request body of `DELETE /v1/me/email`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct RemoveEmail {
    /// May be omitted for five minutes after a confirmation at the single sign-on provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    password: Option<String>,
}

/// The request body of `POST /v1/me/email/confirm`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ConfirmEmail {
    /// The token from the link, or the whole link.
    #[cfg_attr(test, schema(value_type = schema::Token))]
    token: String,
}

/// The request body of `POST /v1/reset/request`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct RequestReset {
    pub(crate) email: String,
}
