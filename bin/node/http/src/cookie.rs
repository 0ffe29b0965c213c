//! The session cookie, which keeps the web client logged in across reloads. It holds the session token where
//! scripts cannot read it. Its only use is to obtain a ten-minute token (`POST /v1/token`), which the web client
//! keeps in memory and can present to any node.
//!
//! Invariants:
//! - The cookie is set and accepted only for requests from the web client of this node, or of another node under the
//!   same host name. No other site can therefore make a browser use it.
//! - No other route reads the cookie.

use axum::{
    extract::FromRequestParts,
    http::{HeaderMap, HeaderValue, header, request::Parts},
    response::{IntoResponseParts, ResponseParts},
};
use engine::{
    genesis::token_hash,
    service::{Caller, RequestContext},
};

use super::{Api, error::ApiError, origin};
use crate::auth;

/// The `__Host-` prefix makes the browser restrict the cookie to this host, path `/` and TLS.
const NAME: &str = "__Host-holdfast";
/// The cookie name on loopback without TLS, where some browsers reject `Secure` cookies. It is accepted only from
/// such an origin.
const NAME_PLAIN: &str = "holdfast-loopback";

/// The origin of a request, which decides whether cookies are set and which ones.
pub(crate) struct CookiePolicy {
    is_web_client: bool,
    /// Whether the origin is loopback without TLS.
    is_plain: bool,
}

/// The caller of `POST /v1/token`, authenticated by bearer token or, for the web client, by cookie.
pub(crate) struct TokenCaller {
    pub(crate) caller: Caller,
    /// The token with which the caller authenticated.
    pub(crate) token: String,
    pub(crate) is_cookie: bool,
}

/// The `Set-Cookie` headers of a response.
pub(crate) struct SetCookie(Vec<HeaderValue>);

impl CookiePolicy {
    /// Stores the session token in the browser for the session's lifetime.
    pub(crate) fn set_cookie(&self, token: &str, lifetime_us: u64) -> SetCookie {
        let lifetime_s = lifetime_us / chat::limits::SECOND_US;
        self.set(token, lifetime_s)
    }

    /// Leaves the cookies unchanged.
    pub(crate) const fn unchanged() -> SetCookie {
        SetCookie(Vec::new())
    }

    /// Clears the cookie.
    pub(crate) fn clear_cookie(&self) -> SetCookie {
        self.set("", 0)
    }

    fn set(&self, token: &str, lifetime_s: u64) -> SetCookie {
        let mut cookies = Vec::new();
        if self.is_plain {
            cookies.push(format!("{NAME_PLAIN}={token}; {ATTRIBUTES_PLAIN}; Max-Age={lifetime_s}"));
            // The browser may also hold an older cookie, possibly another user's.
            cookies.push(format!("{NAME}=; {ATTRIBUTES}; Max-Age=0"));
        } else {
            cookies.push(format!("{NAME}={token}; {ATTRIBUTES}; Max-Age={lifetime_s}"));
        }
        cookies.retain(|_| self.is_web_client);
        SetCookie(cookies.iter().filter_map(|value| HeaderValue::from_str(value).ok()).collect())
    }
}

const ATTRIBUTES: &str = "Path=/; Secure; HttpOnly; SameSite=Strict";
const ATTRIBUTES_PLAIN: &str = "Path=/; HttpOnly; SameSite=Strict";

impl FromRequestParts<Api> for CookiePolicy {
    type Rejection = !;

    async fn from_request_parts(parts: &mut Parts, _api: &Api) -> Result<Self, !> {
        let is_web_client = is_web_client(parts);
        Ok(Self { is_web_client, is_plain: origin::is_plain_loopback(&parts.headers) })
    }
}

impl FromRequestParts<Api> for TokenCaller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        let is_web_client = is_web_client(parts);
        match cookie(&parts.headers).filter(|_| is_web_client) {
            // A bearer token takes precedence over the cookie, which may belong to another session.
            Some(token) if !parts.headers.contains_key(header::AUTHORIZATION) => {
                let token = token.to_owned();
                let call = RequestContext::from_request_parts(parts, api).await?;
                let caller = call.authenticate_and_count(token_hash(&token)).await?;
                Ok(Self { caller, token, is_cookie: true })
            }
            Some(_) | None => {
                let caller = Caller::from_request_parts(parts, api).await?;
                let token =
                    auth::bearer_text(&parts.headers)?.ok_or_else(auth::no_token)?.to_owned();
                Ok(Self { caller, token, is_cookie: false })
            }
        }
    }
}

impl IntoResponseParts for SetCookie {
    type Error = !;

    fn into_response_parts(self, mut response: ResponseParts) -> Result<ResponseParts, !> {
        for cookie in self.0 {
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
        Ok(response)
    }
}

fn is_web_client(parts: &Parts) -> bool {
    origin::is_own_web_client(&parts.headers, origin::authority(&parts.headers, &parts.uri))
        || parts.extensions.get::<origin::SameHostPage>().is_some()
}

/// Returns the cookie's value. HTTP/2 may split cookies across several headers.
pub(crate) fn cookie(headers: &HeaderMap) -> Option<&str> {
    let find_cookie = |name: &str| {
        headers
            .get_all(header::COOKIE)
            .iter()
            .filter_map(|cookies| cookies.to_str().ok())
            .flat_map(|cookies| cookies.split(';'))
            .find_map(|cookie| cookie.trim().strip_prefix(name)?.strip_prefix('='))
    };
    let plain = origin::is_plain_loopback(headers).then(|| find_cookie(NAME_PLAIN)).flatten();
    plain.or_else(|| find_cookie(NAME))
}
