//! Two-factor authentication: your sign-in methods, enrollment, recovery codes and removal.

use axum::{Json, http::StatusCode};
use engine::service::{
    Caller, RequestContext,
    second_factor::{self, Proof, Provisioning},
};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::{BeforeEnrollment, Reader},
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::ReadQuery,
};

super::table! {
    /// Get your sign-in methods.
    get "/v1/me/security" => security [guest] {
        tag = "account", params(Fresh),
        responses((status = 200, description = "Your sign-in methods", body = Security)),
    }

    /// Begin to set up two-factor authentication.
    ///
    /// Nothing changes until this session confirms the seed with `PUT /v1/me/totp`. To replace an existing factor, pass
    /// one of its codes. A retry with the same idempotency key returns the same seed.
    post "/v1/me/totp" => begin_totp [guest] {
        tag = "account", request_body = ChangeTotp,
        responses((status = 200, description = "The seed for an authenticator app", body = TotpSeed)),
    }

    /// Turn two-factor authentication on with the first code of the new seed.
    ///
    /// Your other sessions end. A retry with the same idempotency key returns the same recovery codes.
    put "/v1/me/totp" => confirm_totp [guest] {
        tag = "account", request_body = ConfirmTotp,
        responses((status = 200, description = "Your recovery codes", body = RecoveryCodes)),
    }

    /// Turn two-factor authentication off, unless the team requires it.
    delete "/v1/me/totp" => disable_totp [guest] {
        tag = "account", request_body = ChangeTotp,
        responses((status = 204, description = "Two-factor authentication is off")),
    }

    /// Replace all your recovery codes.
    post "/v1/me/totp/recovery-codes" => replace_recovery_codes [guest] {
        tag = "account", request_body = ChangeTotp,
        responses((status = 200, description = "Your new recovery codes", body = RecoveryCodes)),
    }

    /// Check whether a user has a second factor. Requires the permission to remove it.
    get "/v1/admin/users/{name}/totp" => user_totp {
        tag = "admin",
        params(("name" = schema::Name, Path), Fresh),
        responses((status = 200, description = "The user's status", body = UserTotp)),
    }

    /// Remove another user's second factor and recovery codes. The audit log records it.
    delete "/v1/admin/users/{name}/totp" => remove_user_totp {
        tag = "admin",
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The second factor was removed")),
    }
}

async fn security(
    BeforeEnrollment(Reader { caller, call }): BeforeEnrollment<Reader>,
    _: Params<ReadQuery>,
) -> Result<Json<Security>, ApiError> {
    let resets = call.reset_notices(caller)?.into_iter().map(Into::into).collect();
    Ok(Json(Security { resets, ..call.security(caller)?.into() }))
}

async fn begin_totp(
    call: RequestContext,
    BeforeEnrollment(caller): BeforeEnrollment<Caller>,
    key: Key,
    Body(params): Body<ChangeTotp>,
) -> Result<Json<TotpSeed>, ApiError> {
    let Provisioning { secret, uri, qr } =
        call.begin_enrollment(caller, key.id, params.proof()).await?;
    Ok(Json(TotpSeed { secret, uri, qr }))
}

async fn confirm_totp(
    call: RequestContext,
    BeforeEnrollment(caller): BeforeEnrollment<Caller>,
    key: Key,
    Body(params): Body<ConfirmTotp>,
) -> Result<Json<RecoveryCodes>, ApiError> {
    let recovery_codes = call.confirm_enrollment(caller, key.id, &params.code).await?;
    Ok(Json(RecoveryCodes { recovery_codes }))
}

async fn disable_totp(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<ChangeTotp>,
) -> Result<StatusCode, ApiError> {
    call.disable_second_factor(caller, key.id, params.proof()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn replace_recovery_codes(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<ChangeTotp>,
) -> Result<Json<RecoveryCodes>, ApiError> {
    let recovery_codes = call.replace_recovery_codes(caller, key.id, params.proof()).await?;
    Ok(Json(RecoveryCodes { recovery_codes }))
}

async fn user_totp(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    _: Params<ReadQuery>,
) -> Result<Json<UserTotp>, ApiError> {
    Ok(Json(UserTotp { totp: call.has_second_factor(caller, &name)? }))
}

async fn remove_user_totp(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.remove_second_factor(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The proof of identity for a change to your second factor.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeTotp {
    /// May be omitted for five minutes after a confirmation at the single sign-on provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    password: Option<String>,
    /// Required if you have a second factor.
    #[cfg_attr(test, schema(value_type = Option<schema::OneTimeCode>))]
    code: Option<String>,
}

/// The request body of `PUT /v1/me/totp`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ConfirmTotp {
    #[cfg_attr(test, schema(value_type = schema::OneTimeCode))]
    code: String,
}

/// A new seed for an authenticator app.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TotpSeed {
    /// The seed in base32, for manual entry.
    secret: String,
    /// The `otpauth://` URI.
    uri: String,
    /// The rows of the URI's QR code, without a quiet zone. `1` is a dark module and `0` a light one.
    qr: Vec<String>,
}

/// Recovery codes. Each works once, and they cannot be retrieved again.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct RecoveryCodes {
    recovery_codes: Vec<String>,
}

/// A user's two-factor authentication status.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct UserTotp {
    /// Whether the user has a second factor.
    totp: bool,
}

/// Your sign-in methods.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Security {
    has_password: bool,
    /// Whether you may log in with your password.
    password_login: bool,
    /// Whether your account is linked to the single sign-on provider.
    sso_linked: bool,
    /// Whether you cannot unlink it, because the provider rechecks your access.
    must_stay_linked: bool,
    /// Whether this session may omit the password now.
    confirmed: bool,
    /// Whether you have a second factor.
    totp: bool,
    recovery_codes_left: usize,
    /// Whether the team requires a second factor.
    second_factor_required: bool,
    /// Whether this session can do nothing until you set up a second factor.
    must_enroll: bool,
    /// The latest resets of your password or second factor by other people, newest first; absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, schema(required = false))]
    resets: Vec<super::password_resets::ResetNotice>,
}

impl ChangeTotp {
    fn proof(&self) -> Proof<'_> {
        Proof { password: self.password.as_deref(), code: self.code.as_deref() }
    }
}

impl From<second_factor::Security> for Security {
    fn from(security: second_factor::Security) -> Self {
        Self {
            has_password: security.has_password,
            password_login: security.password_login,
            sso_linked: security.sso_linked,
            must_stay_linked: security.must_stay_linked,
            confirmed: security.confirmed,
            totp: security.totp,
            recovery_codes_left: security.recovery_codes_left,
            second_factor_required: security.second_factor_required,
            must_enroll: security.must_enroll,
            resets: Vec::new(),
        }
    }
}
