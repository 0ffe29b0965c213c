//! Authentication by the node's own key. Only the routes that take an [`Operator`] accept it.

use axum::{
    extract::{FromRequestParts, Request},
    http::{header::AUTHORIZATION, request::Parts, uri::PathAndQuery},
    middleware::Next,
    response::Response,
};
use engine::{
    clock,
    joining::signature::{SCHEME, SignedRequest},
    service::{Caller, Operator},
};

use super::{Api, error::ApiError, request::read_body};

/// Marks a request whose signature is valid.
#[derive(Clone)]
struct Verified;

pub(crate) fn is_signed(request: &Request) -> bool {
    request
        .headers()
        .get(AUTHORIZATION)
        .is_some_and(|it| it.as_bytes().starts_with(SCHEME.as_bytes()))
}

/// Passes a signed request on if its signature is valid.
pub(crate) async fn run(api: &Api, request: Request, next: Next) -> Result<Response, ApiError> {
    let (mut parts, body) = request.into_parts();
    let body = read_body(Request::new(body), api, api.limits.body_bytes).await?;
    let header =
        parts.headers.get(AUTHORIZATION).and_then(|it| it.to_str().ok()).unwrap_or_default();
    let path = parts.uri.path_and_query().map_or("", PathAndQuery::as_str);
    let signed = SignedRequest { method: parts.method.as_str(), path, body: &body };
    let now_s = clock::host_us() / 1_000_000;
    if !api.request_key.as_ref().is_some_and(|key| key.verifies(header, signed, now_s)) {
        return Err(ApiError::unauthenticated(
            "the signature has expired, or is not from this node's key",
        ));
    }
    parts.extensions.insert(Verified);
    Ok(next.run(Request::from_parts(parts, body.into())).await)
}

impl FromRequestParts<Api> for Operator {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        if parts.extensions.get::<Verified>().is_some() {
            return Ok(Self::Host);
        }
        Caller::from_request_parts(parts, api).await.map(Self::Account)
    }
}
