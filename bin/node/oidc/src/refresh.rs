//! Redeeming a refresh token, which shows whether the provider still accepts a person.

use std::fmt;

use openidconnect::{
    OAuth2TokenResponse, RequestTokenError, TokenResponse,
    core::{CoreErrorResponseType, CoreProviderMetadata},
};

use crate::{OidcError, Provider, Tokens, claims, token_error};

pub(crate) const OFFLINE_SCOPE: &str = "offline_access";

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
    /// The person's groups, if they were asked for. Providers omit the claim for a person who has none.
    pub groups: Result<Vec<String>, OidcError>,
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
        let (client, secret) =
            (self.client(&metadata), openidconnect::RefreshToken::new(token.0.clone()));
        let request = client.exchange_refresh_token(&secret).map_err(OidcError::unavailable)?;
        let tokens = match request.request_async(&self.http).await {
            Err(RequestTokenError::ServerResponse(response))
                if *response.error() == CoreErrorResponseType::InvalidGrant =>
            {
                return Ok(None);
            }
            tokens => tokens.map_err(|error| token_error(error, "a refresh token"))?,
        };
        let successor = tokens
            .refresh_token()
            .map(|it| RefreshToken(it.secret().clone()))
            .filter(|it| it != token);
        let groups =
            if needs_groups { self.groups(&metadata, &tokens).await } else { Ok(Vec::new()) };
        Ok(Some(Refreshed { successor, groups }))
    }

    async fn groups(
        &self,
        metadata: &CoreProviderMetadata,
        tokens: &Tokens,
    ) -> Result<Vec<String>, OidcError> {
        let claim = &self.settings.groups_claim;
        if let Some(token) = tokens.id_token()
            && let Some(groups) =
                self.verify(token, metadata, None).await?.additional_claims().list(claim)
        {
            return Ok(groups);
        }
        match self.user_info(&self.client(metadata), tokens.access_token(), None).await? {
            None if tokens.id_token().is_none() => Err(OidcError::unavailable(
                "the provider sends neither an ID token nor UserInfo after a refresh",
            )),
            info => Ok(info
                .as_ref()
                .and_then(|it: &claims::UserInfo| it.additional_claims().list(claim))
                .unwrap_or_default()),
        }
    }
}
