//! The OpenID Connect client: the authorization code flow with PKCE, for one provider.
//!
//! The protocol and the signature checks come from the `openidconnect` crate. This crate has no I/O, clock or random
//! numbers of its own.
//!
//! Invariants:
//! - Nothing is stored between the two steps: the caller keeps the [`Attempt`].
//! - A code is sent to the provider once per call, and the provider's tokens never leave this crate.
//! - Nothing is fetched before the first sign-in.

mod claims;
mod discovery;
mod error;
#[cfg(any(test, feature = "testkit"))]
pub mod testkit;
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
        CoreJwsSigningAlgorithm, CoreProviderMetadata, CoreRevocableToken,
        CoreRevocationErrorResponse, CoreTokenIntrospectionResponse, CoreTokenType,
    },
};
use serde::{Deserialize, Serialize};

pub use crate::{
    claims::{CLOCK_SKEW_US, Person, TOKEN_AGE_US_MAX},
    discovery::{CACHE_US, FAILURE_CACHE_US, KEY_REFETCH_US, is_issuer},
    error::{ERROR_CHARS_MAX, OidcError},
    transport::{Clock, HttpClient},
};
use crate::{
    claims::{OtherClaims, UserInfo},
    discovery::Discovery,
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

    /// Returns the URL at which the person signs in.
    ///
    /// # Errors
    /// Discovery failed, or the redirect URI is not a URL.
    ///
    /// # Panics
    /// The verifier has the wrong length.
    pub async fn authorization_url(&self, attempt: &Attempt) -> Result<String, OidcError> {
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
        Ok(request.url().0.into())
    }

    /// Exchanges the code, verifies the ID token and fetches the claims that it lacks. The caller must have compared the
    /// callback's `state`. A code works once, so do not retry after an error.
    ///
    /// # Errors
    /// The provider is unavailable or refused the code, or a check failed.
    pub async fn exchange(&self, attempt: &Attempt, code: &str) -> Result<Person, OidcError> {
        let mut metadata = self.discovery.get(&self.http, &self.clock).await?;
        let tokens = self.request_tokens(&self.client(&metadata), attempt, code).await?;
        let id_token =
            tokens.id_token().ok_or_else(|| OidcError::refused("the provider sent no ID token"))?;
        let verify = |metadata: &CoreProviderMetadata| {
            claims::verify(id_token, metadata, &self.settings, attempt, (self.clock)())
        };
        let mut verified = verify(&metadata);
        if verified.as_ref().is_err_and(claims::is_unknown_key) {
            metadata = self.discovery.refetch(&self.http, &self.clock).await?;
            verified = verify(&metadata);
        }
        let claims = verified.map_err(|error| {
            OidcError::refused(format!("the ID token is not valid: {}", with_cause(&error)))
        })?;
        let person = Person::new(claims, None, &self.settings.groups_claim);
        let suffices = person.groups.is_some()
            && (person.preferred_username.is_some() || person.email.is_some());
        if suffices && person.preferred_username.is_some() && person.name.is_some() {
            return Ok(person);
        }
        match self.user_info(&self.client(&metadata), tokens.access_token(), claims.subject()).await
        {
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
        let failed =
            |problem| OidcError::unavailable(format!("the token request failed: {problem}"));
        // An error's description may quote the code, and a parse error may quote a token, so both are left out.
        request.request_async(&self.http).await.map_err(|error| match error {
            RequestTokenError::ServerResponse(response) => {
                OidcError::refused(format!("the provider refused the code: {}", response.error()))
            }
            RequestTokenError::Request(error) => failed(error.to_string()),
            RequestTokenError::Parse(error, _) => {
                failed(format!("invalid JSON at {}", error.path()))
            }
            RequestTokenError::Other(problem) => failed(problem),
        })
    }

    /// Returns `None` if the provider has no UserInfo endpoint.
    async fn user_info(
        &self,
        client: &Client,
        token: &AccessToken,
        subject: &SubjectIdentifier,
    ) -> Result<Option<UserInfo>, OidcError> {
        // The library panics on a token that cannot be a header value.
        if !token.secret().bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) {
            return Err(OidcError::unavailable("the access token has invalid characters"));
        }
        let Ok(request) = client.user_info(token.clone(), Some(subject.clone())) else {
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
    fn client(&self, metadata: &CoreProviderMetadata) -> Client {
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
