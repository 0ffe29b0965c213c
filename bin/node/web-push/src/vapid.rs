//! VAPID: the signed token with which the cluster identifies itself to a push service.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Mutex, PoisonError},
};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde_json::json;
use web_push_native::p256::{
    SecretKey,
    elliptic_curve::{Generate as _, sec1::ToSec1Point as _},
    pkcs8::EncodePrivateKey as _,
};

use crate::PushError;

/// Push services refuse a token that expires more than a day ahead. Half of that leaves room for wrong clocks.
pub(crate) const TOKEN_LIFETIME_S: u64 = 12 * 3_600;
/// Time for which a token is used again, which saves a signature per push.
pub(crate) const TOKEN_REUSE_S: u64 = 2 * 3_600;
/// Push services whose token is cached.
pub(crate) const TOKENS_MAX: usize = 64;

/// A P-256 key pair.
pub struct KeyPair(SecretKey);

impl KeyPair {
    /// Creates a random key pair.
    #[must_use]
    pub fn generate() -> Self {
        Self(SecretKey::generate())
    }

    /// Decodes the result of [`KeyPair::private`].
    #[must_use]
    pub fn from_private(bytes: &[u8; 32]) -> Option<Self> {
        SecretKey::from_slice(bytes).ok().map(Self)
    }

    /// The private key.
    #[must_use]
    pub fn private(&self) -> Vec<u8> {
        self.0.to_bytes().to_vec()
    }

    /// The uncompressed public key, which browsers take as `applicationServerKey`.
    #[must_use]
    pub fn public(&self) -> Vec<u8> {
        self.0.public_key().to_sec1_point(false).as_bytes().to_vec()
    }
}

impl fmt::Debug for KeyPair {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str("KeyPair")
    }
}

/// Signs and caches tokens.
pub struct Signer {
    key: KeyPair,
    subject: String,
    /// By audience: the time of signing and the header's value.
    pub(crate) tokens: Mutex<BTreeMap<String, (u64, String)>>,
}

impl Signer {
    /// `subject` is an `https:` or `mailto:` URL at which a push service can reach the operator.
    #[must_use]
    pub const fn new(key: KeyPair, subject: String) -> Self {
        Self { key, subject, tokens: Mutex::new(BTreeMap::new()) }
    }

    /// Returns the `Authorization` header for an origin.
    pub(crate) fn authorization(&self, origin: &str, now_s: u64) -> Result<String, PushError> {
        let mut tokens = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        tokens.retain(|_, (signed_s, _)| (*signed_s..*signed_s + TOKEN_REUSE_S).contains(&now_s));
        if let Some((_, header)) = tokens.get(origin) {
            return Ok(header.clone());
        }
        let claims = json!({"aud": origin, "sub": self.subject, "exp": now_s + TOKEN_LIFETIME_S});
        let key = self.key.0.to_pkcs8_der().or(Err(PushError::Signature))?;
        let key = EncodingKey::from_ec_der(key.as_bytes());
        let token = jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &key);
        let token = token.or(Err(PushError::Signature))?;
        let header =
            format!("vapid t={token}, k={}", BASE64_URL_SAFE_NO_PAD.encode(self.key.public()));
        if tokens.len() < TOKENS_MAX {
            tokens.insert(origin.to_owned(), (now_s, header.clone()));
        }
        Ok(header)
    }
}

impl fmt::Debug for Signer {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "a signer for {}", self.subject)
    }
}
