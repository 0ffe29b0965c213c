//! The recovery key, and the part of it that nodes have.

#![expect(
    deprecated,
    reason = "the `age` program of stable distributions cannot read post-quantum keys yet"
)]

use std::{collections::BTreeSet, fmt};

use age::{secrecy::ExposeSecret as _, x25519};
use ring::hmac;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

const PREFIX: &str = "AGE-SECRET-KEY-1";
/// The characters after the prefix, with the checksum.
const BODY_CHARS: usize = 58;
/// These bytes are part of the format.
const MAC_LABEL: &[u8] = b"holdfast-offsite-index-v1";
const TAIL_LABEL: &[u8] = b"holdfast-offsite-tail-v1";
const CONFIG_LABEL: &[u8] = b"holdfast-offsite-config-v1";

/// The key that restores the backups of one series: an X25519 identity of `age`.
#[derive(Clone)]
pub struct RecoveryKey(x25519::Identity);

/// The keys with which a node writes a series. They decrypt nothing.
#[derive(Clone, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SeriesKey {
    recipient: String,
    /// `age` does not authenticate the sender, so anybody who knows the recipient could otherwise write a backup.
    mac_key: [u8; 32],
}

impl RecoveryKey {
    /// Generates a random key.
    #[must_use]
    pub fn generate() -> Self {
        Self(x25519::Identity::generate())
    }

    /// Finds the key in any text, by its prefix, its length and its checksum. Case, line breaks and signs within it do
    /// not matter. A key in a comment counts only if there is no other.
    ///
    /// # Errors
    /// The text does not have exactly one key. The message does not quote it.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        let lines = crate::lines(&crate::decode_text(bytes)?);
        let uncommented =
            String::from_iter(lines.iter().filter(|it| !it.starts_with('#')).cloned());
        let mut found = candidates(&uncommented);
        if found.is_empty() {
            found = candidates(&lines.concat());
        }
        let mut keys = found.iter().filter_map(|it| it.parse().ok());
        match (keys.next(), keys.next()) {
            (Some(key), None) => Ok(Self(key)),
            (Some(_), Some(_)) => {
                Err("it has several keys: pass only the one of these backups".to_owned())
            }
            (None, _) if found.is_empty() => {
                Err(format!("it has no recovery key, which begins with {PREFIX}"))
            }
            (None, _) => Err("the key is mistyped or incomplete".to_owned()),
        }
    }

    /// The key as `age` reads it.
    #[must_use]
    pub fn expose(&self) -> String {
        self.0.to_string().expose_secret().to_owned()
    }

    /// The keys for the nodes.
    #[must_use]
    pub fn series_key(&self) -> SeriesKey {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.expose().as_bytes());
        let mut mac_key = [0; 32];
        mac_key.copy_from_slice(hmac::sign(&key, MAC_LABEL).as_ref());
        SeriesKey { recipient: self.0.to_public().to_string(), mac_key }
    }

    pub(crate) fn decrypt(&self, ciphertext: &[u8]) -> Option<Vec<u8>> {
        age::decrypt(&self.0, ciphertext).ok()
    }
}

/// The parts of a text that begin like a key, in the spelling of `age`.
fn candidates(text: &str) -> BTreeSet<String> {
    let plain =
        |text: &str| text.replace(|it: char| !it.is_ascii_alphanumeric(), "").to_ascii_uppercase();
    let key = |rest: &str| PREFIX.chars().chain(rest.chars().take(BODY_CHARS)).collect();
    plain(text).split(&plain(PREFIX)).skip(1).map(key).collect()
}

impl SeriesKey {
    /// The start of the SHA-256 of the public key.
    #[must_use]
    pub fn id(&self) -> [u8; 8] {
        let mut id = [0; 8];
        id.copy_from_slice(&Sha256::digest(&self.recipient)[..8]);
        id
    }

    /// The name of the series' folder.
    #[must_use]
    pub fn series(&self) -> String {
        hex::encode(self.id())
    }

    /// Whether backups can be encrypted to it.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.recipient.parse::<x25519::Recipient>().is_ok()
    }

    pub(crate) fn encrypt(&self, plaintext: &[u8]) -> Vec<u8> {
        let recipient: x25519::Recipient =
            self.recipient.parse().expect("it is from a recovery key");
        age::encrypt(&recipient, plaintext).expect("one X25519 recipient is always usable")
    }

    pub(crate) fn mac(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, &self.mac_key)
    }

    pub(crate) fn tail_mac(&self) -> hmac::Key {
        self.derived(TAIL_LABEL)
    }

    /// A digest of settings, from which the provider can guess none of their secrets.
    #[must_use]
    pub fn fingerprint(&self, settings: &[u8]) -> String {
        hex::encode(hmac::sign(&self.derived(CONFIG_LABEL), settings))
    }

    fn derived(&self, label: &[u8]) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&self.mac(), label).as_ref())
    }
}

impl fmt::Debug for RecoveryKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.series_key().fmt(f)
    }
}

impl fmt::Debug for SeriesKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the key of series {}", self.series())
    }
}
