//! The provider's discovery document and signing keys, and their cache.

use std::sync::Arc;

use futures_util::lock::Mutex;
use openidconnect::{
    AdditionalProviderMetadata, IntrospectionUrl, IssuerUrl, ProviderMetadata, core,
    url::{Host, Url},
};
use serde::{Deserialize, Serialize};

use crate::{
    OidcError, SECOND_US,
    error::with_cause,
    transport::{Clock, Transport},
};

/// Time for which the discovery document and the keys are cached.
pub const CACHE_US: u64 = 3_600 * SECOND_US;
/// Minimum time between two fetches that an unknown signing key causes.
pub const KEY_REFETCH_US: u64 = 60 * SECOND_US;
/// Time for which a failed fetch is not repeated, so that the requests that waited for it fail together.
pub const FAILURE_CACHE_US: u64 = SECOND_US;

/// The library's `CoreProviderMetadata`, with the introspection endpoint.
pub(crate) type Metadata = ProviderMetadata<
    OtherMetadata,
    core::CoreAuthDisplay,
    core::CoreClientAuthMethod,
    core::CoreClaimName,
    core::CoreClaimType,
    core::CoreGrantType,
    core::CoreJweContentEncryptionAlgorithm,
    core::CoreJweKeyManagementAlgorithm,
    core::CoreJsonWebKey,
    core::CoreResponseMode,
    core::CoreResponseType,
    core::CoreSubjectIdentifierType,
>;

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct OtherMetadata {
    introspection_endpoint: Option<String>,
}

impl AdditionalProviderMetadata for OtherMetadata {}

/// Returns the endpoint of RFC 7662. An unusable one is ignored, because sign-ins do not need it.
pub(crate) fn introspection_url(metadata: &Metadata) -> Option<IntrospectionUrl> {
    let url = metadata.additional_metadata().introspection_endpoint.clone()?;
    IntrospectionUrl::new(url).ok().filter(|url| is_secure(url.url(), metadata.issuer().url()))
}

/// The cache. Its lock is held during a fetch, so at most one is in flight.
pub(crate) struct Discovery {
    issuer: IssuerUrl,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// The last document and the last failure, each with its time.
    document: Option<(u64, Arc<Metadata>)>,
    failure: Option<(u64, OidcError)>,
    refetched_us: Option<u64>,
}

/// Whether `url` can be an issuer: HTTPS, or HTTP on loopback, without credentials, query or fragment.
#[must_use]
pub fn is_issuer(url: &str) -> bool {
    let is_bare = |url: &Url| {
        url.username().is_empty()
            && url.password().is_none()
            && url.query().is_none()
            && url.fragment().is_none()
    };
    url.bytes().all(|byte| byte.is_ascii_graphic())
        && Url::parse(url).is_ok_and(|url| is_bare(&url) && is_secure(&url, &url))
}

/// Plain HTTP is allowed only on loopback, and only if the issuer uses it too.
fn is_secure(url: &Url, issuer: &Url) -> bool {
    let is_loopback = url.host().is_some_and(|host| match host {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    });
    url.scheme() == "https" || (url.scheme() == "http" && issuer.scheme() == "http" && is_loopback)
}

impl Discovery {
    pub(crate) fn new(issuer: IssuerUrl) -> Self {
        Self { issuer, cache: Mutex::default() }
    }

    /// Returns the cached document, or fetches it.
    pub(crate) async fn get(
        &self,
        http: &Transport,
        clock: &Clock,
    ) -> Result<Arc<Metadata>, OidcError> {
        let mut cache = self.cache.lock().await;
        // The clock can step in either direction.
        let is_within = |then_us: u64, span_us: u64| clock().abs_diff(then_us) < span_us;
        match (&cache.document, &cache.failure) {
            (Some((at_us, document)), _) if is_within(*at_us, CACHE_US) => Ok(Arc::clone(document)),
            (_, Some((at_us, error))) if is_within(*at_us, FAILURE_CACHE_US) => Err(error.clone()),
            _ => self.fetch_into(&mut cache, http, clock).await,
        }
    }

    /// Fetches the document because a token has an unknown key. Returns the cached one if that was done recently.
    pub(crate) async fn refetch(
        &self,
        http: &Transport,
        clock: &Clock,
    ) -> Result<Arc<Metadata>, OidcError> {
        let mut cache = self.cache.lock().await;
        if let (Some(at_us), Some((_, document))) = (cache.refetched_us, &cache.document)
            && clock().abs_diff(at_us) < KEY_REFETCH_US
        {
            return Ok(Arc::clone(document));
        }
        cache.refetched_us = Some(clock());
        self.fetch_into(&mut cache, http, clock).await
    }

    async fn fetch_into(
        &self,
        cache: &mut Cache,
        http: &Transport,
        clock: &Clock,
    ) -> Result<Arc<Metadata>, OidcError> {
        let fetched = self.fetch(http).await.map(Arc::new);
        match &fetched {
            Ok(document) => cache.document = Some((clock(), Arc::clone(document))),
            Err(error) => cache.failure = Some((clock(), error.clone())),
        }
        fetched
    }

    async fn fetch(&self, http: &Transport) -> Result<Metadata, OidcError> {
        let failed = |problem: &str| OidcError::unavailable(format!("discovery failed: {problem}"));
        let document = Metadata::discover_async(self.issuer.clone(), http)
            .await
            .map_err(|error| failed(&with_cause(&error)))?;
        let token = document.token_endpoint().ok_or_else(|| failed("no token_endpoint"))?;
        let required =
            [document.authorization_endpoint().url(), document.jwks_uri().url(), token.url()];
        let user_info = document.userinfo_endpoint().map(openidconnect::UserInfoUrl::url);
        let is_insecure = |url: &&Url| !is_secure(url, self.issuer.url());
        let insecure = required.into_iter().chain(user_info).find(is_insecure);
        match insecure {
            Some(url) => Err(failed(&format!("an endpoint does not use HTTPS: {url}"))),
            None => Ok(document),
        }
    }
}
