//! Redeeming a refresh token, which shows whether the provider still accepts a person.

use std::fmt;

use openidconnect::{
    AccessToken, OAuth2TokenResponse, RequestTokenError, TokenIntrospectionResponse, TokenResponse,
    core::CoreErrorResponseType::{Extension, InvalidGrant, InvalidRequest},
};
use serde::Deserialize;

use crate::{
    OidcError, Provider, TokenError, Tokens, claims,
    discovery::{Metadata, introspection_url},
    token_error,
    transport::TransportError,
};

pub(crate) const OFFLINE_SCOPE: &str = "offline_access";
/// The errors besides `invalid_grant` with which a provider's policy refuses a person.
const POLICY_REFUSALS: [&str; 4] =
    ["access_denied", "consent_required", "interaction_required", "login_required"];

/// A provider whose departures from the standard cannot be detected.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq)]
pub enum Quirks {
    /// `LemonLDAP::NG` needs `offline_access` but does not list it. It returns `invalid_grant` for a deleted person, but
    /// also while its user directory is down. Only in the first case does it delete the token, which then gets
    /// `invalid_request`. That code alone proves nothing: every token that it cannot load gets it.
    #[serde(rename = "lemonldap-ng")]
    LemonLdap,
    /// Dex returns `invalid_request` with status 400 for a token that is revoked or has expired. A deleted person gets
    /// status 500, as everybody does while its connector is down, so that is no refusal.
    #[serde(rename = "dex")]
    Dex,
}

/// A request for a refresh token.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct OfflineAccess {
    /// Whether to send `prompt=consent`, without which a provider that follows the standard issues none.
    pub prompt_consent: bool,
}

/// A refresh token.
#[derive(Clone, Eq, PartialEq)]
pub struct RefreshToken(pub String);

/// Omits the token, so that it is never logged.
impl fmt::Debug for RefreshToken {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str("a refresh token")
    }
}

/// The provider's response to a refresh token that it accepts.
#[derive(Debug)]
pub struct Refreshed {
    /// The token to use next time, if it is another. It must be stored even if `groups` is an error.
    pub successor: Option<RefreshToken>,
    /// The person's groups, if they were asked for and the provider has sent the claim.
    pub groups: Result<Option<Vec<String>>, OidcError>,
}

impl Provider {
    /// Redeems a refresh token. Returns `None` if the provider no longer accepts it.
    ///
    /// # Errors
    /// The provider is unavailable, or refuses this client. Neither says anything about the person.
    pub async fn refresh(
        &self,
        token: &RefreshToken,
        needs_groups: bool,
    ) -> Result<Option<Refreshed>, OidcError> {
        let metadata = self.discovery.get(&self.http, &self.clock).await?;
        let Some(tokens) = self.redeem(&metadata, token).await? else { return Ok(None) };
        let successor = tokens
            .refresh_token()
            .map(|it| RefreshToken(it.secret().clone()))
            .filter(|it| it != token);
        let groups = if needs_groups { self.groups(&metadata, &tokens).await } else { Ok(None) };
        Ok(Some(Refreshed { successor, groups }))
    }

    /// Returns `None` for a refusal.
    async fn redeem(
        &self,
        metadata: &Metadata,
        token: &RefreshToken,
    ) -> Result<Option<Tokens>, OidcError> {
        let client = self.client(metadata);
        let secret = openidconnect::RefreshToken::new(token.0.clone());
        let request = || client.exchange_refresh_token(&secret).map_err(OidcError::unavailable);
        let mut result = request()?.request_async(&self.http).await;
        let has_code = |result: &Result<_, TokenError>, code| matches!(result, Err(RequestTokenError::ServerResponse(it)) if *it.error() == code);
        let mut refusal = InvalidGrant;
        if self.settings.quirks == Some(Quirks::LemonLdap) && has_code(&result, InvalidGrant) {
            result = request()?.request_async(&self.http).await;
            refusal = InvalidRequest;
        }
        // Glewlwyd sends an empty response both for an unknown token and for a wrong client secret.
        let is_unexplained =
            matches!(&result, Err(RequestTokenError::Request(TransportError::EmptyBadRequest)));
        if has_code(&result, refusal)
            || POLICY_REFUSALS.iter().any(|code| has_code(&result, Extension((*code).to_owned())))
            || (self.settings.quirks == Some(Quirks::Dex) && has_code(&result, InvalidRequest))
            || (is_unexplained && self.is_inactive(metadata, token).await?)
        {
            return Ok(None);
        }
        let is_lost = matches!(&result, Err(RequestTokenError::Request(TransportError::Lost(_))));
        let result = result.map(Some).map_err(|error| token_error(error, "a refresh token"));
        result.map_err(|error| if is_lost { OidcError::Lost(error.to_string()) } else { error })
    }

    /// Whether token introspection, which authenticates the client, reports that the token is no longer valid.
    async fn is_inactive(
        &self,
        metadata: &Metadata,
        token: &RefreshToken,
    ) -> Result<bool, OidcError> {
        let Some(url) = introspection_url(metadata) else { return Ok(false) };
        let client = self.client(metadata).set_introspection_url(url);
        let token = AccessToken::new(token.0.clone());
        let request = client.introspect(&token).set_token_type_hint("refresh_token");
        let response = request.request_async(&self.http).await.ok();
        response.map(|it| !it.active()).ok_or_else(|| {
            OidcError::unavailable(
                "the provider refused a refresh token without a reason, and token introspection failed: \
                 check the client secret",
            )
        })
    }

    async fn groups(
        &self,
        metadata: &Metadata,
        tokens: &Tokens,
    ) -> Result<Option<Vec<String>>, OidcError> {
        let claim = &self.settings.groups_claim;
        if let Some(token) = tokens.id_token()
            && let Some(groups) =
                self.verify(token, metadata, None).await?.additional_claims().list(claim)
        {
            return Ok(Some(groups));
        }
        match self.user_info(&self.client(metadata), tokens.access_token(), None).await? {
            None if tokens.id_token().is_none() => Err(OidcError::unavailable(
                "the provider sends neither an ID token nor UserInfo after a refresh",
            )),
            info => Ok(info
                .as_ref()
                .and_then(|it: &claims::UserInfo| it.additional_claims().list(claim))),
        }
    }
}
