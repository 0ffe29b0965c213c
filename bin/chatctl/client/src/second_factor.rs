//! Two-factor authentication with an authenticator app (TOTP) and recovery codes.
//!
//! A `password` of `None` is accepted while [`AccountSecurity::confirmed`] is true.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{Client, ClientError, LoginResponse, Secret, client::call::IdempotencyKey};

/// The sign-in methods of the current user's account.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct AccountSecurity {
    /// Whether the account has a password. An account from single sign-on starts without one.
    pub has_password: bool,
    /// Whether the account may log in with its password.
    pub password_login: bool,
    /// Whether the account is linked to an identity at the single sign-on provider.
    pub sso_linked: bool,
    /// Whether this session may currently omit the password where one is required.
    pub confirmed: bool,
    /// Whether the account has a second factor.
    pub totp: bool,
    /// The number of unused recovery codes.
    pub recovery_codes_left: u64,
    /// Whether the team requires a second factor.
    pub second_factor_required: bool,
    /// Whether this session can do nothing but set up a second factor.
    pub must_enroll: bool,
    /// The latest resets of the password or the second factor by other people, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resets: Vec<crate::ResetNotice>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A new TOTP seed that waits for its first code. Its `Debug` output hides the seed.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct TotpEnrollment {
    /// The seed in base32, for manual entry.
    pub secret: Secret,
    /// The `otpauth:` URI.
    pub uri: Secret,
    /// The rows of the URI's QR code without a quiet zone: `1` is a dark module, and `0` a light one.
    pub qr: Vec<Secret>,
}

/// New recovery codes, which a node returns only once.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct RecoveryCodes {
    /// The codes. Each replaces the authenticator app once.
    pub recovery_codes: Vec<Secret>,
}

/// Builds a request body from the credentials that are present.
pub(crate) fn credentials(password: Option<&str>, code: Option<&str>) -> Value {
    let fields = [("password", password), ("code", code)].into_iter();
    fields.filter_map(|(name, value)| Some((name, value?))).collect()
}

impl Client {
    /// Returns the account's sign-in methods.
    pub async fn security(&self) -> Result<AccountSecurity, ClientError> {
        self.get(vec!["me", "security"], Vec::new()).await
    }

    /// Like [`login`](Self::login), with a TOTP or recovery code. Use it after `second_factor_required`.
    pub async fn login_with_code(
        &self,
        name: &str,
        password: &str,
        code: &str,
    ) -> Result<LoginResponse, ClientError> {
        self.authenticate("login", json!({"name": name, "password": password, "code": code})).await
    }

    /// Like [`reset_password`](Self::reset_password), with a TOTP or recovery code.
    pub async fn reset_password_with_code(
        &self,
        link: &str,
        new: &str,
        code: &str,
    ) -> Result<LoginResponse, ClientError> {
        self.authenticate("reset", json!({"token": link, "new_password": new, "code": code})).await
    }

    /// Creates a TOTP seed, which [`confirm_totp`](Self::confirm_totp) turns on. `current_code` is required only to
    /// replace an existing second factor, which stays in force until then.
    pub async fn begin_totp(
        &self,
        password: Option<&str>,
        current_code: Option<&str>,
    ) -> Result<TotpEnrollment, ClientError> {
        let body = Some(credentials(password, current_code));
        self.write(Method::POST, vec!["me", "totp"], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Turns on the seed that this session created, with its first code, and revokes all other sessions.
    pub async fn confirm_totp(&self, code: &str) -> Result<RecoveryCodes, ClientError> {
        let body = Some(json!({"code": code}));
        self.write(Method::PUT, vec!["me", "totp"], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Turns two-factor authentication off.
    pub async fn disable_totp(
        &self,
        password: Option<&str>,
        code: &str,
    ) -> Result<(), ClientError> {
        let body = Some(credentials(password, Some(code)));
        self.write(Method::DELETE, vec!["me", "totp"], body, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Replaces all recovery codes.
    pub async fn replace_recovery_codes(
        &self,
        password: Option<&str>,
        code: &str,
    ) -> Result<RecoveryCodes, ClientError> {
        let (path, body) =
            (vec!["me", "totp", "recovery-codes"], credentials(password, Some(code)));
        self.write(Method::POST, path, Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Removes another user's second factor. For owners and admins.
    pub async fn remove_totp(&self, name: &str) -> Result<(), ClientError> {
        let path = vec!["admin", "users", name, "totp"];
        self.write(Method::DELETE, path, None, IdempotencyKey::Fresh).await?;
        Ok(())
    }
}
