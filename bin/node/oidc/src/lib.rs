//! The OpenID Connect client: the authorization code flow with PKCE, for one provider.
//!
//! The protocol and the signature checks come from the `openidconnect` crate. This crate has no I/O, clock or random
//! numbers of its own.
//!
//! Invariants:
//! - Nothing is stored between the two steps: the caller keeps the [`Attempt`].
//! - A code is sent to the provider once per call, and of the provider's tokens only the refresh token leaves this
//!   crate.
//! - Nothing is fetched before the first sign-in.

mod claims;
mod discovery;
mod error;
mod refresh;
#[cfg(test)]
mod tests;
mod transport;

use std::{borrow::Cow, fmt, time::Duration};

use openidconnect::{
    AccessToken, AuthType, AuthorizationCode, ClientId, ClientSecret, CsrfToken,
    EmptyExtraTokenFields, EndpointMaybeSet, EndpointNotSet, EndpointSet, IdTokenFields, IssuerUrl,
    Nonce, OAuth2TokenResponse as _, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl,
    RequestTokenError, Scope, StandardErrorResponse, StandardTokenResponse, SubjectIdentifier,
    TokenResponse as _, UserInfoError,
    core::{
        CoreAuthDisplay, CoreAuthPrompt, CoreAuthenticationFlow, CoreClientAuthMethod,
        CoreErrorResponseType, CoreGenderClaim, CoreJsonWebKey, CoreJweContentEncryptionAlgorithm,
        CoreJwsSigningAlgorithm, CoreRevocableToken, CoreRevocationErrorResponse,
        CoreTokenIntrospectionResponse, CoreTokenType,
    },
};
use serde::{Deserialize, Serialize};

pub use crate::{
    claims::{CLOCK_SKEW_US, Person, TOKEN_AGE_US_MAX},
    discovery::{CACHE_US, FAILURE_CACHE_US, KEY_REFETCH_US, is_issuer},
    error::{ERROR_CHARS_MAX, OidcError},
    refresh::{OfflineAccess, Quirks, RefreshToken, Refreshed},
    transport::{Clock, HttpClient},
};
use crate::{
    claims::{OtherClaims, UserInfo},
    discovery::{Discovery, Metadata},
    error::with_cause,
    transport::Transport,
};

const SECOND_US: u64 = 1_000_000;
/// The length of a PKCE verifier, from RFC 7636.
const VERIFIER_BYTES: std::ops::RangeInclusive<usize> = 43..=128;

type Tokens = StandardTokenResponse<
    IdTokenFields<
        OtherClaims,
        EmptyExtraTokenFields,
        CoreGenderClaim,
        CoreJweContentEncryptionAlgorithm,
        CoreJwsSigningAlgorithm,
    >,
    CoreTokenType,
>;

type TokenError =
    RequestTokenError<transport::TransportError, StandardErrorResponse<CoreErrorResponseType>>;

/// The library's `CoreClient`, with access to non-standard claims.
type Client = openidconnect::Client<
    OtherClaims,
    CoreAuthDisplay,
    CoreGenderClaim,
    CoreJweContentEncryptionAlgorithm,
    CoreJsonWebKey,
    CoreAuthPrompt,
    StandardErrorResponse<CoreErrorResponseType>,
    Tokens,
    CoreTokenIntrospectionResponse,
    CoreRevocableToken,
    CoreRevocationErrorResponse,
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

/// This client's registration at the provider.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The issuer URL, exactly as the provider states it.
    pub issuer: String,
    /// The client id.
    pub client_id: String,
    /// The scopes to request in addition to `openid`.
    pub scopes: Vec<String>,
    /// The claim that lists a person's groups.
    pub groups_claim: String,
    /// The audiences that an ID token may have in addition to the client id.
    pub trusted_audiences: Vec<String>,
    /// The provider, if it needs special handling.
    pub quirks: Option<Quirks>,
}

/// One sign-in, from the redirect to the callback. Its random values must be unguessable.
#[derive(Clone, Deserialize, Eq, PartialEq, Serialize)]
pub struct Attempt {
    /// The random value that the provider returns with the code.
    pub state: String,
    /// The random value that the provider puts in the ID token.
    pub nonce: String,
    /// The random PKCE verifier, of 43 to 128 characters.
    pub verifier: String,
    /// The URL to which the provider returns the browser.
    pub redirect_uri: String,
    /// The start time, in microseconds since 1970.
    pub started_us: u64,
    /// Whether the provider must authenticate the person again, even if they have a session there.
    pub is_fresh_login: bool,
}

/// Omits the secrets, so that they are never logged.
impl fmt::Debug for Attempt {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "a sign-in since {}", self.started_us)
    }
}

/// The client for one provider.
pub struct Provider {
    settings: Settings,
    client_secret: ClientSecret,
    discovery: Discovery,
    http: Transport,
    clock: Clock,
}

/// Omits the client secret, so that it is never logged.
impl fmt::Debug for Provider {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.debug_struct("Provider").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl Provider {
    /// Creates the client, without contacting the provider.
    ///
    /// # Errors
    /// The issuer fails [`is_issuer`].
    pub fn new(
        settings: Settings,
        client_secret: String,
        http: Box<dyn HttpClient>,
        clock: Clock,
    ) -> Result<Self, OidcError> {
        let issuer = IssuerUrl::new(settings.issuer.clone()).ok().filter(|url| is_issuer(url));
        let issuer = issuer.ok_or_else(|| OidcError::unavailable("the issuer URL is not valid"))?;
        let (client_secret, discovery) = (ClientSecret::new(client_secret), Discovery::new(issuer));
        Ok(Self { settings, client_secret, discovery, http: Transport(http), clock })
    }

    /// Returns the issuer URL.
    #[must_use]
    pub fn issuer(&self) -> &str {
        &self.settings.issuer
    }

    /// Returns the client's id at the provider.
    #[must_use]
    pub fn client_id(&self) -> &str {
        &self.settings.client_id
    }

    /// Returns the URL at which the person signs in. With `offline`, it asks for a refresh token.
    ///
    /// # Errors
    /// Discovery failed, or the redirect URI is not a URL.
    ///
    /// # Panics
    /// The verifier has the wrong length.
    pub async fn authorization_url(
        &self,
        attempt: &Attempt,
        offline: Option<OfflineAccess>,
    ) -> Result<String, OidcError> {
        assert!(VERIFIER_BYTES.contains(&attempt.verifier.len()), "the PKCE verifier is valid");
        let metadata = self.discovery.get(&self.http, &self.clock).await?;
        let client = self.client(&metadata);
        let state = CsrfToken::new(attempt.state.clone());
        let nonce = Nonce::new(attempt.nonce.clone());
        let verifier = PkceCodeVerifier::new(attempt.verifier.clone());
        let mut request = client
            .authorize_url(CoreAuthenticationFlow::AuthorizationCode, || state, || nonce)
            .add_scopes(self.settings.scopes.iter().cloned().map(Scope::new))
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier))
            .set_redirect_uri(redirect_uri(attempt)?);
        if attempt.is_fresh_login {
            // Authentik ignores a `max_age` of zero.
            request = request
                .add_prompt(CoreAuthPrompt::Login)
                .set_max_age(Duration::from_micros(CLOCK_SKEW_US));
        }
        if let Some(offline) = offline {
            let is_offline = |scope: &str| scope == refresh::OFFLINE_SCOPE;
            let scopes = metadata.scopes_supported();
            let is_listed = scopes.is_none_or(|scopes| scopes.iter().any(|it| is_offline(it)));
            if !is_listed && self.settings.quirks != Some(Quirks::LemonLdap) {
                // Google refuses the scope, and has this parameter instead.
                request = request.add_extra_param("access_type", "offline");
            } else if !self.settings.scopes.iter().any(|it| is_offline(it)) {
                request = request.add_scope(Scope::new(refresh::OFFLINE_SCOPE.to_owned()));
            }
            if offline.prompt_consent {
                request = request.add_prompt(CoreAuthPrompt::Consent);
            }
        }
        Ok(request.url().0.into())
    }

    /// Exchanges the code, verifies the ID token and fetches the claims that it lacks. The caller must have compared the
    /// callback's `state`. A code works once, so do not retry after an error.
    ///
    /// # Errors
    /// The provider is unavailable or refused the code, or a check failed.
    pub async fn exchange(&self, attempt: &Attempt, code: &str) -> Result<Person, OidcError> {
        let metadata = self.discovery.get(&self.http, &self.clock).await?;
        let tokens = self.request_tokens(&self.client(&metadata), attempt, code).await?;
        let id_token =
            tokens.id_token().ok_or_else(|| OidcError::refused("the provider sent no ID token"))?;
        let claims = self.verify(id_token, &metadata, Some(attempt)).await?;
        let refresh_token = tokens.refresh_token().map(|it| RefreshToken(it.secret().clone()));
        let person = self.person(&metadata, claims, tokens.access_token()).await?;
        Ok(Person { refresh_token, ..person })
    }

    /// Verifies an ID token. One from a refresh belongs to no attempt.
    async fn verify<'t>(
        &self,
        token: &'t claims::Token,
        metadata: &Metadata,
        attempt: Option<&Attempt>,
    ) -> Result<&'t claims::TokenClaims, OidcError> {
        let verify = |metadata: &Metadata| {
            claims::verify(token, metadata, &self.settings, attempt, (self.clock)())
        };
        let mut verified = verify(metadata);
        if verified.as_ref().is_err_and(claims::is_unknown_key) {
            verified = verify(&*self.discovery.refetch(&self.http, &self.clock).await?);
        }
        verified.map_err(|error| {
            OidcError::refused(format!("the ID token is not valid: {}", with_cause(&error)))
        })
    }

    async fn person(
        &self,
        metadata: &Metadata,
        claims: &claims::TokenClaims,
        access_token: &AccessToken,
    ) -> Result<Person, OidcError> {
        let person = Person::new(claims, None, &self.settings.groups_claim);
        let suffices = person.groups.is_some()
            && (person.preferred_username.is_some() || person.email.is_some());
        if suffices && person.preferred_username.is_some() && person.name.is_some() {
            return Ok(person);
        }
        match self.user_info(&self.client(metadata), access_token, Some(claims.subject())).await {
            Err(OidcError::Unavailable(_)) if suffices => Ok(person),
            info => Ok(Person::new(claims, info?.as_ref(), &self.settings.groups_claim)),
        }
    }

    async fn request_tokens(
        &self,
        client: &Client,
        attempt: &Attempt,
        code: &str,
    ) -> Result<Tokens, OidcError> {
        let request = client
            .exchange_code(AuthorizationCode::new(code.to_owned()))
            .map_err(OidcError::unavailable)?
            .set_pkce_verifier(PkceCodeVerifier::new(attempt.verifier.clone()))
            .set_redirect_uri(redirect_uri(attempt)?);
        request.request_async(&self.http).await.map_err(|error| token_error(error, "the code"))
    }

    /// Returns `None` if the provider has no UserInfo endpoint.
    async fn user_info(
        &self,
        client: &Client,
        token: &AccessToken,
        subject: Option<&SubjectIdentifier>,
    ) -> Result<Option<UserInfo>, OidcError> {
        // The library panics on a token that cannot be a header value.
        if !token.secret().bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) {
            return Err(OidcError::unavailable("the access token has invalid characters"));
        }
        let Ok(request) = client.user_info(token.clone(), subject.cloned()) else {
            return Ok(None);
        };
        match request.request_async(&self.http).await {
            Ok(info) => Ok(Some(info)),
            Err(UserInfoError::ClaimsVerification(error)) => {
                Err(OidcError::refused(format!("the UserInfo response is not valid: {error}")))
            }
            Err(error) => {
                let problem = with_cause(&error);
                Err(OidcError::unavailable(format!("the UserInfo request failed: {problem}")))
            }
        }
    }

    /// Authenticates with HTTP Basic, the standard's default, unless the provider offers only the form.
    fn client(&self, metadata: &Metadata) -> Client {
        let is_form_only =
            metadata.token_endpoint_auth_methods_supported().is_some_and(|methods| {
                methods.contains(&CoreClientAuthMethod::ClientSecretPost)
                    && !methods.contains(&CoreClientAuthMethod::ClientSecretBasic)
            });
        let secret = Some(self.client_secret.clone());
        Client::from_provider_metadata(
            metadata.clone(),
            ClientId::new(self.settings.client_id.clone()),
            secret,
        )
        .set_auth_type(if is_form_only {
            AuthType::RequestBody
        } else {
            AuthType::BasicAuth
        })
    }
}

fn redirect_uri(attempt: &Attempt) -> Result<Cow<'static, RedirectUrl>, OidcError> {
    let url = RedirectUrl::new(attempt.redirect_uri.clone());
    url.map(Cow::Owned)
        .map_err(|error| OidcError::refused(format!("invalid redirect URI: {error}")))
}

/// An error's description may quote the code, and a parse error may quote a token, so both are left out.
fn token_error(error: TokenError, grant: &str) -> OidcError {
    let failed = |problem| OidcError::unavailable(format!("the token request failed: {problem}"));
    match error {
        RequestTokenError::ServerResponse(response) => {
            OidcError::refused(format!("the provider refused {grant}: {}", response.error()))
        }
        RequestTokenError::Request(error) => failed(error.to_string()),
        RequestTokenError::Parse(error, _) => failed(format!("invalid JSON at {}", error.path())),
        RequestTokenError::Other(problem) => failed(problem),
    }
}
