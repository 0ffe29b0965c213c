//! The token that admits one host: `holdfast1.` and, in Base64, a private key, the CA's hash, the address and a CRC-32.

use std::fmt;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};

use crate::config::HostPort;

const PREFIX: &str = "holdfast";
const VERSION: u32 = 1;
/// The longest input that is read as a token.
pub const BYTES_MAX: usize = 1_024;

/// An invitation for one host.
#[derive(Clone, Eq, PartialEq)]
pub struct Token {
    /// The one-off Ed25519 key with which both sides authenticate. It is never sent.
    pub key: [u8; 32],
    /// The SHA-256 of the public key of the cluster's CA, which a renewal keeps.
    pub authority: [u8; 32],
    /// The invited host's peer address.
    pub address: HostPort,
}

/// The reason why a text is no token.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum TokenError {
    /// It does not begin like one.
    #[error("this is not a join token, which begins with `{PREFIX}{VERSION}.`")]
    Other,
    /// It has a later format.
    #[error("the token is from a newer version: install the inviting host's version here")]
    Newer,
    /// Its checksum or contents are wrong.
    #[error("the token is mistyped or incomplete: copy all of it again")]
    Damaged,
}

impl Token {
    /// Creates a token with a new key.
    ///
    /// # Panics
    /// When the operating system has no random bytes.
    #[must_use]
    pub fn generate(address: HostPort, authority: [u8; 32]) -> Self {
        let mut key = [0; 32];
        getrandom::fill(&mut key).expect("the OS provides random bytes");
        Self { key, authority, address }
    }

    /// Returns the text for the operator.
    #[must_use]
    pub fn encode(&self) -> String {
        let mut bytes = [&self.key, &self.authority, self.address.to_string().as_bytes()].concat();
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        format!("{PREFIX}{VERSION}.{}", URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Parses a token, which may have white space anywhere, because a narrow console wraps it.
    pub fn parse(text: &str) -> Result<Self, TokenError> {
        let joined: String = text.split_whitespace().map(chat::normalize::word).collect();
        let parts = joined.strip_prefix(PREFIX).and_then(|rest| rest.split_once('.'));
        let (version, payload) =
            parts.filter(|_| text.len() <= BYTES_MAX).ok_or(TokenError::Other)?;
        match version.parse() {
            Ok(VERSION) => Self::decode(payload).ok_or(TokenError::Damaged),
            Ok(version) if version > VERSION => Err(TokenError::Newer),
            Ok(_) | Err(_) => Err(TokenError::Other),
        }
    }

    fn decode(payload: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(payload).ok()?;
        let (contents, checksum) = bytes.split_last_chunk()?;
        let (key, rest) = contents.split_first_chunk()?;
        let (authority, address) = rest.split_first_chunk()?;
        let address = str::from_utf8(address).ok()?.parse().ok()?;
        (crc32fast::hash(contents).to_le_bytes() == *checksum).then_some(Self {
            key: *key,
            authority: *authority,
            address,
        })
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Token({})", self.address)
    }
}
