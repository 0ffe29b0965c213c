//! A device's endpoint and keys.

use std::fmt;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use http::Uri;
use web_push_native::p256::{PublicKey, elliptic_curve::sec1::ToSec1Point as _};

use crate::PushError;

/// Maximum length of an endpoint's URL.
pub const ENDPOINT_BYTES_MAX: usize = 2_048;

const PUBLIC_KEY_BYTES: usize = 65;
const AUTH_BYTES: usize = 16;

/// A validated subscription.
#[derive(Clone, Eq, PartialEq)]
pub struct Subscription {
    pub(crate) endpoint: Uri,
    pub(crate) public_key: PublicKey,
    pub(crate) auth: [u8; AUTH_BYTES],
}

impl Subscription {
    /// Validates the fields of a browser's `PushSubscription`.
    ///
    /// # Errors
    /// Names the invalid field.
    pub fn parse(endpoint: &str, p256dh: &str, auth: &str) -> Result<Self, PushError> {
        let public_key = decode(p256dh).ok_or(PushError::PublicKey)?;
        Self::new(endpoint.as_bytes(), &public_key, decode(auth).ok_or(PushError::Auth)?)
    }

    fn new(
        endpoint: &[u8],
        public_key: &[u8; PUBLIC_KEY_BYTES],
        auth: [u8; AUTH_BYTES],
    ) -> Result<Self, PushError> {
        let endpoint = Uri::try_from(endpoint).or(Err(PushError::Endpoint))?;
        let has_host = endpoint.host().is_some_and(|host| !host.is_empty());
        if !has_host || !matches!(endpoint.scheme_str(), Some("https" | "http")) {
            return Err(PushError::Endpoint);
        }
        if endpoint.to_string().len() > ENDPOINT_BYTES_MAX {
            return Err(PushError::EndpointTooLong);
        }
        let public_key = PublicKey::from_sec1_bytes(public_key).or(Err(PushError::PublicKey))?;
        Ok(Self { endpoint, public_key, auth })
    }

    /// Encodes the subscription for storage: the public key, the authentication secret, and the endpoint.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let public_key = self.public_key.to_sec1_point(false);
        [public_key.as_bytes(), &self.auth, self.endpoint().as_bytes()].concat()
    }

    /// Decodes the result of [`Subscription::to_bytes`].
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (public_key, rest) = bytes.split_first_chunk()?;
        let (auth, endpoint) = rest.split_first_chunk()?;
        Self::new(endpoint, public_key, *auth).ok()
    }

    /// The endpoint's URL, which is a secret.
    #[must_use]
    pub fn endpoint(&self) -> String {
        self.endpoint.to_string()
    }

    /// The host name of the push service.
    #[must_use]
    pub fn host(&self) -> String {
        self.endpoint.host().unwrap_or_default().to_ascii_lowercase()
    }

    /// The endpoint's origin (RFC 6454), which includes the port unless that is the default.
    pub(crate) fn origin(&self) -> String {
        let (scheme, host) = (self.endpoint.scheme_str().unwrap_or_default(), self.host());
        match (scheme, self.endpoint.port_u16()) {
            (_, None) | ("https", Some(443)) | ("http", Some(80)) => format!("{scheme}://{host}"),
            (_, Some(port)) => format!("{scheme}://{host}:{port}"),
        }
    }
}

impl fmt::Debug for Subscription {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "a subscription at {}", self.host())
    }
}

/// Decodes base64url of a fixed length. Some browsers add padding.
fn decode<const N: usize>(text: &str) -> Option<[u8; N]> {
    BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()?.try_into().ok()
}
