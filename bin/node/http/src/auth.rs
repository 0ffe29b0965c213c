//! Bearer token authentication.

use axum::{
    extract::FromRequestParts,
    http::{HeaderMap, header::AUTHORIZATION, request::Parts},
};
use chat::TokenHash;
use engine::service::{Caller, RequestContext};

use super::{Api, error::ApiError, request::requested_freshness};

/// Returns the hash of the request's bearer token, if it has one.
pub(crate) fn bearer(api: &Api, headers: &HeaderMap) -> Result<Option<TokenHash>, ApiError> {
    Ok(bearer_text(headers)?.map(|token| api.service.bearer_hash(token)))
}

pub(crate) fn bearer_text(headers: &HeaderMap) -> Result<Option<&str>, ApiError> {
    let Some(value) = headers.get(AUTHORIZATION) else {
        return Ok(None);
    };
    let token = value
        .to_str()
        .ok()
        .and_then(|text| text.split_once(' '))
        .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"))
        .map(|(_, token)| token.trim())
        .ok_or_else(|| {
            ApiError::unauthenticated("the Authorization header must have the form `Bearer TOKEN`")
        })?;
    Ok(Some(token))
}

/// Extracts the request context that the middleware created before routing.
impl FromRequestParts<Api> for RequestContext {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        Ok(parts.extensions.get().cloned().unwrap_or_else(|| api.call()))
    }
}

/// Authenticates the caller of a write or a node-local read. The fold validates the session again.
impl FromRequestParts<Api> for Caller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        let token = bearer(api, &parts.headers)?.ok_or_else(no_token)?;
        Ok(RequestContext::from_request_parts(parts, api)
            .await?
            .authenticate_and_count(token)
            .await?)
    }
}

/// The authenticated caller of a write, with its request context.
pub(crate) struct Writer {
    pub(crate) caller: Caller,
    pub(crate) call: RequestContext,
}

impl FromRequestParts<Api> for Writer {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        let call = RequestContext::from_request_parts(parts, api).await?;
        Ok(Self { caller: Caller::from_request_parts(parts, api).await?, call })
    }
}

/// The authenticated caller of a read.
pub(crate) struct Reader {
    pub(crate) caller: Caller,
    /// The request context, bound to a state of the requested freshness.
    pub(crate) call: RequestContext,
}

impl FromRequestParts<Api> for Reader {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        let token = bearer(api, &parts.headers)?.ok_or_else(no_token)?;
        let freshness = requested_freshness(parts)?;
        let call = RequestContext::from_request_parts(parts, api).await?;
        let (caller, call) = call.reader(token, freshness).await?;
        Ok(Self { caller, call })
    }
}

/// Authenticates as `T` does, but also accepts a session that has yet to set up the second factor that the team
/// requires. All other routes refuse such a session.
pub(crate) struct BeforeEnrollment<T>(pub(crate) T);

impl<T: FromRequestParts<Api, Rejection = ApiError>> FromRequestParts<Api> for BeforeEnrollment<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        let call = RequestContext::from_request_parts(parts, api).await?;
        parts.extensions.insert(call.open_before_enrollment());
        T::from_request_parts(parts, api).await.map(Self)
    }
}

pub(crate) fn no_token() -> ApiError {
    ApiError::unauthenticated("this request requires a token")
}
