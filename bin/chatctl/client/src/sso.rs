//! Single sign-on: a login that the user approves in a browser.
//!
//! The client chooses the session's token, and only its hash passes through the browser. No node keeps state until
//! the approval, so any node can be polled.

use std::{fmt, io, sync::atomic::Ordering, time::Duration};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use reqwest::{Method, Url};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep_until};

use crate::{
    Client, ClientError, Endpoint, LoginResponse, Me, User,
    client::call::{Body, Call, IdempotencyKey},
    second_factor::credentials,
};

const TOKEN_BYTES: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A login that waits for approval in a browser. Its `Debug` output hides the token.
#[derive(Clone)]
pub struct BrowserLogin {
    /// The page that the user must open.
    pub url: String,
    /// The code that the user must type there, such as `3F2A-91C0`.
    pub check_code: String,
    token: String,
}

impl BrowserLogin {
    fn new(origin: &Endpoint, token: String) -> Self {
        let hash = Sha256::digest(&token);
        let hex = hex::encode(hash);
        let check_code = format!("{:02X}{:02X}-{:02X}{:02X}", hash[0], hash[1], hash[2], hash[3]);
        Self { url: format!("{origin}/#/approve/{hex}"), check_code, token }
    }
}

impl fmt::Debug for BrowserLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BrowserLogin").field("url", &self.url).finish_non_exhaustive()
    }
}

/// The state of the periodic check that the provider still accepts each linked account.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
#[non_exhaustive]
pub struct RecheckStatus {
    /// The period in seconds; `None` if the check is off on the responding node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recheck: Option<u64>,
    /// Linked accounts with a refresh token.
    pub checked: u64,
    /// Linked accounts without one.
    pub unchecked: u64,
    /// Accounts that the provider has refused.
    pub refused: u64,
    /// The last failure, which only the leader has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

#[derive(Deserialize)]
struct Redirect {
    url: String,
}

impl Redirect {
    /// The origin that the provider redirects back to: the cluster's public URL, or else the node's own.
    fn origin(&self) -> Option<Endpoint> {
        let url = Url::parse(&self.url).ok()?;
        let (_, callback) = url.query_pairs().find(|(name, _)| name == "redirect_uri")?;
        Url::parse(&callback).ok()?.origin().ascii_serialization().parse().ok()
    }
}

impl Client {
    /// Starts a login in the browser. Show the result to the user, and call
    /// [`finish_browser_login`](Self::finish_browser_login).
    ///
    /// # Errors
    /// `sso_not_configured` if the cluster has no single sign-on provider, and `sso_unavailable` if it is down. See
    /// also [`ClientError`].
    pub async fn start_browser_login(&self) -> Result<BrowserLogin, ClientError> {
        // The index seen so far may belong to another cluster.
        self.inner.index.store(0, Ordering::Relaxed);
        // A browser can sign in only at the origin that the provider redirects to, and this route reveals it. The
        // request changes nothing, and its ticket is discarded.
        let call = Call {
            method: Method::POST,
            path: vec!["sso", "start"],
            query: Vec::new(),
            body: Some(Body::Json(json!({}))),
            key: IdempotencyKey::Read,
            anonymous: true,
        };
        let redirect: Redirect = self.call(&call).await?.json()?;
        let mut token = [0; TOKEN_BYTES];
        getrandom::fill(&mut token).map_err(|error| ClientError::Io {
            action: "generating a session token".to_owned(),
            source: io::Error::other(error.to_string()),
        })?;
        let origin = redirect.origin().unwrap_or_else(|| self.preferred().clone());
        Ok(BrowserLogin::new(&origin, URL_SAFE_NO_PAD.encode(token)))
    }

    /// Polls for up to `wait` until the login is approved, also through outages. From this call on, requests carry
    /// the new token instead of any earlier one.
    ///
    /// Anyone who sees the URL can approve the login with their own account, so show the user whose account it is.
    ///
    /// # Errors
    /// `approval_timeout` if nobody approved it in time. See also [`ClientError`].
    pub async fn finish_browser_login(
        &self,
        login: &BrowserLogin,
        wait: Duration,
    ) -> Result<LoginResponse, ClientError> {
        self.set_token(Some(login.token.clone()));
        let Me { name, role, unread, .. } = self.poll_until_approved(wait).await?;
        // The expiry is optional: a session that must still enroll cannot list sessions.
        let sessions = self.logins().await.unwrap_or_default();
        Ok(LoginResponse {
            user: User { name, role, ..User::default() },
            token: login.token.clone(),
            expires: sessions.into_iter().find(|it| it.current).map(|it| it.expires),
            unread: Some(unread),
        })
    }

    async fn poll_until_approved(&self, wait: Duration) -> Result<Me, ClientError> {
        let started = Instant::now();
        loop {
            let next_poll = Instant::now() + POLL_INTERVAL.min(wait);
            let error = match self.me().await {
                Err(ClientError::Refused { status: 401 | 429, .. }) => ClientError::Refused {
                    status: 401,
                    code: "approval_timeout".to_owned(),
                    message: format!("the login was not approved within {wait:?}"),
                    hint: Some("start the login again, and open the new link".to_owned()),
                },
                Err(outage @ ClientError::Unavailable { .. }) => outage,
                result => return result,
            };
            if started.elapsed() >= wait {
                return Err(error);
            }
            sleep_until(next_poll).await;
        }
    }

    /// Returns the state of the recheck, for owners and admins.
    pub async fn recheck_status(&self) -> Result<RecheckStatus, ClientError> {
        self.get(vec!["admin", "sso"], Vec::new()).await
    }

    /// Unlinks the account from its identity at the provider. `password` may be `None` while
    /// [`AccountSecurity::confirmed`](crate::AccountSecurity::confirmed) is true.
    pub async fn unlink_identity(&self, password: Option<&str>) -> Result<(), ClientError> {
        let body = Some(credentials(password, None));
        self.write(Method::DELETE, vec!["me", "identity"], body, IdempotencyKey::Fresh).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_and_check_code_come_from_the_hash_of_the_token() {
        let login = BrowserLogin::new(&"https://chat.test".parse().unwrap(), "abc".to_owned());
        let hash = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(login.url, format!("https://chat.test/#/approve/{hash}"));
        assert_eq!(login.check_code, "BA78-16BF");
        assert!(!format!("{login:?}").contains("abc"));
    }
}
