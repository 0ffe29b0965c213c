//! Registration, login and sessions.

use std::{fmt, sync::atomic::Ordering};

use reqwest::Method;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{
    Client, ClientError, Page, User,
    client::call::{Body, Call, IdempotencyKey},
    decimal,
};

/// The response to a registration or login. Its `Debug` output hides the token.
#[derive(Clone, Deserialize, PartialEq)]
#[non_exhaustive]
pub struct LoginResponse {
    /// The logged-in user.
    pub user: User,
    /// The bearer token.
    pub token: String,
    /// The session's expiry time.
    #[serde(default)]
    pub expires: Option<String>,
    /// Unread messages at login.
    #[serde(default)]
    pub unread: Option<u64>,
}

impl fmt::Debug for LoginResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginResponse")
            .field("user", &self.user)
            .field("expires", &self.expires)
            .field("unread", &self.unread)
            .finish_non_exhaustive()
    }
}

/// A session of the current user.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Login {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// The login time.
    #[serde(default)]
    pub opened: String,
    /// The expiry time.
    #[serde(default)]
    pub expires: String,
    /// Whether this is the requesting session.
    #[serde(default)]
    pub current: bool,
    /// The client that logged in, such as `Firefox on Linux`, if the node knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<String>,
}

impl Client {
    /// Creates an account and logs in. `invite` is an invite token or the owner's token.
    pub async fn register(
        &self,
        name: &str,
        password: &str,
        invite: Option<&str>,
    ) -> Result<LoginResponse, ClientError> {
        let mut body = json!({"name": name, "password": password});
        if let Some(invite) = invite {
            body["invite"] = invite.into();
        }
        self.authenticate("register", body).await
    }

    /// Logs in. Later requests carry the session token.
    pub async fn login(&self, name: &str, password: &str) -> Result<LoginResponse, ClientError> {
        self.authenticate("login", json!({"name": name, "password": password})).await
    }

    /// Posts credentials to `/v1/{route}`, and keeps the returned token.
    pub(crate) async fn authenticate(
        &self,
        route: &str,
        body: Value,
    ) -> Result<LoginResponse, ClientError> {
        let response: LoginResponse = self.post_credentials(route, body).await?;
        self.set_token(Some(response.token.clone()));
        Ok(response)
    }

    /// Posts credentials to `/v1/{route}`, without the current token.
    pub(crate) async fn post_credentials<T: DeserializeOwned>(
        &self,
        route: &str,
        body: Value,
    ) -> Result<T, ClientError> {
        // The index seen so far may belong to another cluster.
        self.inner.index.store(0, Ordering::Relaxed);
        let call = Call {
            method: Method::POST,
            path: route.split('/').collect(),
            query: Vec::new(),
            body: Some(Body::Json(body)),
            key: IdempotencyKey::Fresh,
            anonymous: true,
        };
        self.call(&call).await?.json()
    }

    /// Ends the session.
    pub async fn logout(&self) -> Result<(), ClientError> {
        self.write(Method::POST, vec!["logout"], None, IdempotencyKey::Fresh).await?;
        self.set_token(None);
        Ok(())
    }

    /// Lists the account's sessions.
    pub async fn logins(&self) -> Result<Vec<Login>, ClientError> {
        let page: Page<Login> = self.get(vec!["me", "sessions"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Revokes one of the account's sessions.
    pub async fn end_login(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["me", "sessions", &id], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }
}
