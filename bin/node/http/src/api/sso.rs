//! Single sign-on: the steps of a sign-in at the provider, unlinking, and the approval of a `chatctl` session.

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use chat::TokenHash;
use engine::service::{
    Caller, RequestContext,
    second_factor::Proof,
    sso::{Finished, Redirect, SsoPurpose},
};
use serde::{Deserialize, Serialize};

use super::sessions::LoginResponse;
#[cfg(test)]
use crate::schema;
use crate::{
    Api, auth,
    cookie::{CookiePolicy, SetCookie},
    error::ApiError,
    origin,
    request::{Body, Key, Params, Remote, SignInContext},
    wire::EmptyQuery,
};

super::table! {
    /// Begin a sign-in at the single sign-on provider.
    ///
    /// Keep the ticket and send the browser to the URL. The purposes `link` and `confirm` need a login session.
    post "/v1/sso/start" => start [guest] {
        tag = "account", operation_id = "start_sso", security(()),
        request_body = StartSso,
        responses(
            (status = 200, description = "The provider's URL and the ticket", body = SsoRedirect),
            (status = 502, description = "The provider is unavailable"),
        ),
    }

    /// Complete a sign-in at the single sign-on provider, on any node.
    ///
    /// A retry with the same idempotency key and body returns the same session.
    post "/v1/sso/finish" => finish {
        tag = "account", operation_id = "finish_sso", security(()),
        request_body = FinishSso,
        responses(
            (status = 200, description = "A session, a ticket for the second factor, or nothing", body = SsoResult),
            (status = 502, description = "The provider is unavailable"),
        ),
    }

    /// Enter the second factor after a sign-in at the single sign-on provider.
    ///
    /// After a wrong code, the ticket can be used again until it is five minutes old.
    post "/v1/sso/verify" => verify {
        tag = "account", operation_id = "verify_sso", security(()),
        request_body = VerifySso,
        responses((status = 200, description = "The account and its session token", body = LoginResponse)),
    }

    /// Unlink your identity at the single sign-on provider. You must be able to log in with a password. While the
    /// provider rechecks accounts, only owners may.
    delete "/v1/me/identity" => unlink [guest] {
        tag = "account", operation_id = "unlink_identity",
        request_body = UnlinkIdentity,
        responses((status = 204, description = "The identity was unlinked")),
    }

    /// Open a session of your account for a program that chose its own token, such as `chatctl login --sso`.
    post "/v1/me/approvals" => approve [guest] {
        tag = "account", operation_id = "approve_session",
        request_body = ApproveSession,
        responses((status = 200, description = "The token now opens a session", body = Approved)),
    }

    /// Get the state of rechecks at the provider, as this node sees it. Owners and admins only.
    get "/v1/admin/sso" => recheck_status {
        tag = "admin",
        responses((status = 200, description = "The state of rechecks", body = RecheckStatus)),
    }
}

async fn recheck_status(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<RecheckStatus>, ApiError> {
    let status = call.recheck_status(caller).await?;
    let chat::sso::RecheckCounts { checked, unchecked, refused } = status.counts;
    Ok(Json(RecheckStatus {
        recheck: status.period.map(|it| it.as_secs()),
        checked,
        unchecked,
        refused,
        error: status.error,
    }))
}

async fn start(
    State(api): State<Api>,
    call: RequestContext,
    _: Key,
    headers: HeaderMap,
    Remote(address): Remote,
    Body(params): Body<StartSso>,
) -> Result<Json<SsoRedirect>, ApiError> {
    let password = ("password", params.password.as_deref());
    let purpose =
        params.purpose.resolve(&api, &call, &headers, password, params.token.as_deref()).await?;
    // The middleware has refused origins other than the cluster's.
    let origin = headers.get(header::ORIGIN).and_then(origin::parse).map(|url| url.origin());
    let Redirect { url, ticket } = call.start_sso(address, origin, purpose).await?;
    Ok(Json(SsoRedirect { url, ticket }))
}

async fn finish(
    SignInContext(call): SignInContext,
    key: Key,
    cookies: CookiePolicy,
    Remote(address): Remote,
    Body(params): Body<FinishSso>,
) -> Result<(SetCookie, Json<SsoResult>), ApiError> {
    let FinishSso { ticket, code, state } = params;
    Ok(SsoResult::of(call.finish_sso(key.id, address, &ticket, &code, &state).await?, cookies))
}

async fn verify(
    SignInContext(call): SignInContext,
    key: Key,
    cookies: CookiePolicy,
    Remote(address): Remote,
    Body(params): Body<VerifySso>,
) -> Result<(SetCookie, Json<LoginResponse>), ApiError> {
    let session = call.verify_sso(key.id, address, &params.ticket, &params.code).await?;
    let cookie = cookies.set_cookie(&session.token, session.lasts_us);
    Ok((cookie, Json(LoginResponse::of(session, true))))
}

async fn unlink(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<UnlinkIdentity>,
) -> Result<StatusCode, ApiError> {
    call.unlink_identity(caller, key.id, params.password.as_deref()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn approve(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<ApproveSession>,
) -> Result<Json<Approved>, ApiError> {
    let token_hash = parse_hash(&params.token_hash)?;
    let proof = Proof { password: params.password.as_deref(), code: params.code.as_deref() };
    call.approve_session(caller, key.id, proof, token_hash, params.share_confirmation).await?;
    Ok(Json(Approved {}))
}

/// Parses a SHA-256 in hexadecimal.
pub(crate) fn parse_hash(text: &str) -> Result<TokenHash, ApiError> {
    let hash = hex::decode(text).ok().and_then(|bytes| bytes.try_into().ok());
    hash.ok_or_else(|| ApiError::malformed("`token_hash` must be 64 hexadecimal digits"))
}

/// The effect of a sign-in at the provider: open a session, link the identity to your account, or confirm your session.
#[derive(Clone, Copy, Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = SsoPurpose))]
#[serde(rename_all = "lowercase")]
pub(super) enum Purpose {
    #[default]
    Login,
    Link,
    Confirm,
}

impl Purpose {
    /// Authenticates the caller if the purpose needs one. `password` is the account's, with the name of its field.
    pub(super) async fn resolve<'a>(
        self,
        api: &Api,
        call: &RequestContext,
        headers: &HeaderMap,
        (field, password): (&str, Option<&'a str>),
        link: Option<&'a str>,
    ) -> Result<SsoPurpose<'a>, ApiError> {
        let token = || auth::bearer(api, headers)?.ok_or_else(auth::no_token);
        match (self, password, link) {
            (Self::Login, None, link) => Ok(SsoPurpose::Login { link }),
            (Self::Link, password, None) => Ok(SsoPurpose::Link {
                caller: call.authenticate_and_count(token()?).await?,
                password,
            }),
            (Self::Confirm, None, None) => {
                // An account without a password confirms in order to set up a required second factor.
                let call = call.clone().open_before_enrollment();
                Ok(SsoPurpose::Confirm(call.authenticate_and_count(token()?).await?))
            }
            _ => Err(ApiError::malformed(format!(
                "`{field}` is only for the purpose `link`, and `token` only for `login`"
            ))),
        }
    }
}

/// The request body of `POST /v1/sso/start`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct StartSso {
    #[serde(default)]
    purpose: Purpose,
    /// For `link`. May be omitted for five minutes after a confirmation at the provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    password: Option<String>,
    /// For `login`: the token of an invite or a password-reset link, or the whole link.
    #[cfg_attr(test, schema(value_type = Option<schema::Token>))]
    token: Option<String>,
}

/// A sign-in that continues at the provider.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct SsoRedirect {
    /// The provider's sign-in page.
    url: String,
    /// A secret for `POST /v1/sso/finish`, valid for ten minutes.
    ticket: String,
}

/// The request body of `POST /v1/sso/finish`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct FinishSso {
    /// The ticket from `POST /v1/sso/start`.
    ticket: String,
    /// The `code` parameter of the provider's redirect.
    code: String,
    /// The `state` parameter of the provider's redirect.
    state: String,
}

/// The result of a sign-in at the provider.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(untagged)]
pub(super) enum SsoResult {
    Session(LoginResponse),
    NoSession(NoSession),
}

impl SsoResult {
    pub(super) fn of(finished: Finished, cookies: CookiePolicy) -> (SetCookie, Json<Self>) {
        let second_factor_ticket = match finished {
            Finished::Session(session) => {
                let cookie = cookies.set_cookie(&session.token, session.lasts_us);
                return (cookie, Json(Self::Session(LoginResponse::of(session, true))));
            }
            Finished::SecondFactor(ticket) => Some(ticket),
            Finished::Done => None,
        };
        (CookiePolicy::unchanged(), Json(Self::NoSession(NoSession { second_factor_ticket })))
    }
}

/// A sign-in at the provider that opened no session. It is empty for the purposes `link` and `confirm`.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct NoSession {
    /// A secret for `POST /v1/sso/verify`, if the account has a second factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    second_factor_ticket: Option<String>,
}

/// The request body of `POST /v1/sso/verify`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct VerifySso {
    /// The `second_factor_ticket` from `POST /v1/sso/finish`.
    ticket: String,
    /// A TOTP or recovery code.
    code: String,
}

/// The request body of `DELETE /v1/me/identity`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct UnlinkIdentity {
    /// May be omitted for five minutes after a confirmation at the provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    password: Option<String>,
}

/// The request body of `POST /v1/me/approvals`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ApproveSession {
    /// May be omitted for five minutes after a confirmation at the provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    password: Option<String>,
    /// A code of your second factor, if you have one.
    #[cfg_attr(test, schema(value_type = Option<schema::OneTimeCode>))]
    code: Option<String>,
    /// Lets the program omit the password for the rest of this session's confirmation, for example to delete the
    /// account.
    #[serde(default)]
    share_confirmation: bool,
    /// The SHA-256 of the program's token.
    #[cfg_attr(test, schema(pattern = "^[0-9a-fA-F]{64}$"))]
    pub(crate) token_hash: String,
}

/// An approved session. Only the program knows its token.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Approved {}

/// The state of rechecks. The numbers count active accounts that are linked to the provider.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct RecheckStatus {
    /// This node's `sso.recheck` in seconds; absent if rechecks are off.
    #[serde(skip_serializing_if = "Option::is_none")]
    recheck: Option<u64>,
    /// Accounts with a refresh token.
    checked: usize,
    /// Accounts without one, which cannot be rechecked until they sign in at the provider again.
    unchecked: usize,
    /// Accounts that the provider has refused.
    refused: usize,
    /// The reason why this node's last recheck failed. Only the leader rechecks.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::parse_hash;

    #[test]
    fn hash_needs_exactly_64_hex_digits() {
        assert_eq!(parse_hash(&"0aF1".repeat(16)).unwrap()[..2], [0x0a, 0xf1]);
        for text in
            ["0".repeat(62), "0".repeat(65), "0".repeat(66), "+1".repeat(32), "é".repeat(32)]
        {
            assert_eq!(parse_hash(&text).unwrap_err().code, "malformed");
        }
    }
}
