//! LDAP: logging in with a directory's name and password, and an admin's checks of that directory.

use std::fmt;

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Client, ClientError, LoginResponse, client::call::IdempotencyKey};

/// The result of a login at the directory.
#[derive(Deserialize)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "a program has one at a time")]
pub enum LdapLogin {
    /// The session is open, and requests carry its token.
    Session(LoginResponse),
    /// The account has a second factor.
    SecondFactor {
        /// The secret for [`Client::verify_second_factor`], valid for five minutes.
        second_factor_ticket: String,
    },
}

impl fmt::Debug for LdapLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LdapLogin").finish_non_exhaustive()
    }
}

/// The result of a check of the directory.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LdapCheck {
    /// Each server. Empty if a person was looked up, or if the node has no directory.
    pub servers: Vec<LdapServer>,
    /// The person who was looked up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<LdapPerson>,
}

/// The result of connecting to one server, binding, and searching with the filter.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LdapServer {
    /// Its entry in `ldap.urls`.
    pub url: String,
    /// Whether the connection uses TLS.
    pub encrypted: bool,
    /// The first step that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The result that a person would get with the right password.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LdapPerson {
    /// Whether they can sign in without an invite or link.
    pub admitted: bool,
    /// The explanation.
    pub reason: String,
}

impl Client {
    /// Logs in with a name and password from the directory. `link` is an invite, a claim link or a reset link.
    ///
    /// # Errors
    /// `sso_not_configured` if the node has no directory, and `sso_unavailable` if it is down. See also
    /// [`ClientError`].
    pub async fn login_with_ldap(
        &self,
        name: &str,
        password: &str,
        link: Option<&str>,
    ) -> Result<LdapLogin, ClientError> {
        let body = json!({"name": name, "password": password, "token": link});
        let login = self.post_credentials("ldap/login", body).await?;
        if let LdapLogin::Session(session) = &login {
            self.set_token(Some(session.token.clone()));
        }
        Ok(login)
    }

    /// Completes a login at the directory with a TOTP or recovery code.
    pub async fn verify_second_factor(
        &self,
        ticket: &str,
        code: &str,
    ) -> Result<LoginResponse, ClientError> {
        self.authenticate("sso/verify", json!({"ticket": ticket, "code": code})).await
    }

    /// Confirms this session at the directory, so that it can omit the account's password for five minutes.
    pub async fn confirm_with_ldap(&self, name: &str, password: &str) -> Result<(), ClientError> {
        let body = json!({"purpose": "confirm", "name": name, "password": password});
        self.write(Method::POST, vec!["ldap", "login"], Some(body), IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Looks up the person with this name, or else tests the responding node's servers. For owners and admins.
    pub async fn check_ldap(&self, name: Option<&str>) -> Result<LdapCheck, ClientError> {
        self.get(vec!["admin", "ldap"], Vec::from_iter(name.map(|it| ("name", it.to_owned()))))
            .await
    }
}
