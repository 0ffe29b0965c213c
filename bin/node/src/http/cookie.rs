//! The cookie that lets a page be loaded again without a new sign-in. The cookie holds the session's token, where
//! no script can read it, and opens one thing alone: a token of ten minutes (`POST /v1/token`), which the page
//! keeps in memory and shows to any node.
//!
//! What always holds:
//! - Only this node's own page is given the cookie, and only in that page's requests does it count: no other site
//!   can make a browser use it.
//! - No other route looks at the cookie.

use std::convert::Infallible;

use axum::{
    extract::FromRequestParts,
    http::{HeaderMap, HeaderValue, header, request::Parts},
    response::{IntoResponseParts, ResponseParts},
};

use super::{Api, error::Refusal, origin};
use crate::{
    genesis::token_hash,
    service::{Call, Caller},
};

/// The prefix `__Host-` makes the browser hold the cookie to this host, to `/` and to TLS.
const NAME: &str = "__Host-holdfast";
/// The name on loopback without TLS, where not every browser takes a cookie that asks for TLS. The cookie counts
/// only for a page there.
const NAME_PLAIN: &str = "holdfast-loopback";

/// The page of this node that sent a request, or whatever else did.
pub(super) struct Sender {
    is_page: bool,
    /// The page is on loopback, without TLS.
    is_plain: bool,
}

/// The caller that asks for a token of ten minutes: by a token, or this node's own page by its cookie.
pub(super) struct Opener {
    pub(super) caller: Caller,
    /// What the cookie holds, if it came by that.
    pub(super) cookie: Option<String>,
}

/// The changes to the browser's cookies.
pub(super) struct SetCookie(Vec<HeaderValue>);

impl Sender {
    /// The page's browser is to remember the session, until it ends.
    pub(super) fn remember(&self, token: &str, lifetime_us: u64) -> SetCookie {
        let lifetime_s = lifetime_us / chat::limits::SECOND_US;
        self.set(token, lifetime_s)
    }

    /// Nothing becomes of them.
    pub(super) const fn leave() -> SetCookie {
        SetCookie(Vec::new())
    }

    /// The session has ended.
    pub(super) fn forget(&self) -> SetCookie {
        self.set("", 0)
    }

    fn set(&self, token: &str, lifetime_s: u64) -> SetCookie {
        let mut cookies = Vec::new();
        if self.is_plain {
            cookies.push(format!("{NAME_PLAIN}={token}; {ATTRIBUTES_PLAIN}; Max-Age={lifetime_s}"));
            // The browser may also hold an older cookie, perhaps of someone else.
            cookies.push(format!("{NAME}=; {ATTRIBUTES}; Max-Age=0"));
        } else {
            cookies.push(format!("{NAME}={token}; {ATTRIBUTES}; Max-Age={lifetime_s}"));
        }
        cookies.retain(|_| self.is_page);
        SetCookie(cookies.iter().filter_map(|one| HeaderValue::from_str(one).ok()).collect())
    }
}

const ATTRIBUTES: &str = "Path=/; Secure; HttpOnly; SameSite=Strict";
const ATTRIBUTES_PLAIN: &str = "Path=/; HttpOnly; SameSite=Strict";

impl FromRequestParts<Api> for Sender {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _api: &Api) -> Result<Self, Infallible> {
        let authority = origin::authority(&parts.headers, &parts.uri);
        let is_page = origin::is_own_page(&parts.headers, authority);
        Ok(Self { is_page, is_plain: origin::is_plain_loopback(&parts.headers) })
    }
}

impl FromRequestParts<Api> for Opener {
    type Rejection = Refusal;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, Refusal> {
        let authority = origin::authority(&parts.headers, &parts.uri);
        let is_page = origin::is_own_page(&parts.headers, authority);
        match cookie(&parts.headers).filter(|_| is_page) {
            // A token counts before the cookie, which may belong to another session.
            Some(token) if !parts.headers.contains_key(header::AUTHORIZATION) => {
                let token = token.to_owned();
                let call = Call::from_request_parts(parts, api).await?;
                let caller = call.counted(token_hash(&token)).await?;
                Ok(Self { caller, cookie: Some(token) })
            }
            Some(_) | None => {
                let caller = Caller::from_request_parts(parts, api).await?;
                Ok(Self { caller, cookie: None })
            }
        }
    }
}

impl IntoResponseParts for SetCookie {
    type Error = Infallible;

    fn into_response_parts(self, mut response: ResponseParts) -> Result<ResponseParts, Infallible> {
        for cookie in self.0 {
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
        Ok(response)
    }
}

/// The cookie's value. HTTP/2 may bring cookies in several headers.
pub(super) fn cookie(headers: &HeaderMap) -> Option<&str> {
    let named = |name: &str| {
        headers
            .get_all(header::COOKIE)
            .iter()
            .filter_map(|cookies| cookies.to_str().ok())
            .flat_map(|cookies| cookies.split(';'))
            .find_map(|cookie| cookie.trim().strip_prefix(name)?.strip_prefix('='))
    };
    let plain = origin::is_plain_loopback(headers).then(|| named(NAME_PLAIN)).flatten();
    plain.or_else(|| named(NAME))
}
