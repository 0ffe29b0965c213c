//! The seal key, which encrypts the secrets that the cluster keeps in its log.
//!
//! The key is the file `seal.key` beside `node.key`. It is the same on every node, and is never in a data directory or
//! a backup. A value is encrypted with ChaCha20-Poly1305 under a random nonce. Its purpose and owner are associated
//! data, so it cannot be moved to another use. The cluster's identity is not, because a restore changes it.

use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
};

use chat::{
    AccountId, TokenHash,
    sealed::{SealKeyId, Sealed},
};
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey},
    hkdf, hmac,
};
use sha2::{Digest as _, Sha256};

use crate::{
    config::Config, durable_fs, durable_fs::Access, file_error::FileError, program_name::PROGRAM,
};

/// The key's file name in a node's directory.
pub const SEAL_KEY_FILE: &str = "seal.key";
/// Maximum size of a secret.
pub const SECRET_BYTES_MAX: usize = 4_096;

const KEY_BYTES: usize = 32;

/// The key. Its `Debug` output shows only its id.
#[derive(Clone, Eq, PartialEq)]
pub struct SealKey([u8; KEY_BYTES]);

/// The use of a sealed value.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Purpose {
    /// The credentials of the cluster's ACME account.
    AcmeAccount,
    /// The private key of the cluster's ACME certificate.
    AcmeCertificateKey,
    /// The URL and signing key of this bot's outgoing webhook.
    Webhook(AccountId),
    /// The URL and signing key of one of this bot's slash commands.
    SlashCommand(AccountId),
    /// This account's TOTP seed.
    TotpSeed(AccountId),
    /// The private VAPID key.
    VapidKey,
    /// The URL and keys of one of this account's push subscriptions.
    PushSubscription(AccountId),
    /// The state of a single sign-on in progress, which the browser holds.
    SsoTicket,
    /// The refresh token of an identity at the single sign-on provider, below level 19.
    RefreshToken,
    /// A refresh token of the issuer with this hash.
    RefreshTokenOf(TokenHash),
    /// An e-mail address. It has no owner, because it moves from an invite to the new account.
    EmailAddress,
    /// The bucket of off-site backups, its credentials, and the keys that write there.
    OffsiteTarget,
}

/// The reason why a value cannot be sealed or opened. Each message includes the fix.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum SealError {
    /// This node has no key.
    #[error(
        "this node has no seal.key: copy it from another node, or create one with `{PROGRAM} certs seal`, and put it \
         beside node.key on every node"
    )]
    NoKey,
    /// A voter has another key, or none.
    #[error("node {0} does not report the same seal.key: copy one seal.key to every node")]
    Disagreement(u64),
    /// The value was sealed with another key.
    #[error("the value was sealed with another seal.key ({}): copy that file to this node", key_name(.0))]
    OtherKey(SealKeyId),
    /// The value was changed, or sealed for another purpose.
    #[error("the sealed value is not authentic")]
    NotAuthentic,
    /// The secret exceeds [`SECRET_BYTES_MAX`].
    #[error("the secret has {0} bytes; the limit is {SECRET_BYTES_MAX}")]
    TooLarge(usize),
}

impl Purpose {
    /// These strings are part of the data format.
    fn associated_data(self) -> String {
        match self {
            Self::AcmeAccount => "acme-account".to_owned(),
            Self::AcmeCertificateKey => "acme-certificate-key".to_owned(),
            Self::Webhook(bot) => format!("webhook:{}", bot.0),
            Self::SlashCommand(bot) => format!("slash-command:{}", bot.0),
            Self::TotpSeed(account) => format!("totp-seed:{}", account.0),
            Self::VapidKey => "vapid-key".to_owned(),
            Self::PushSubscription(account) => format!("push-subscription:{}", account.0),
            Self::SsoTicket => "sso-ticket".to_owned(),
            Self::RefreshToken => "refresh-token".to_owned(),
            Self::RefreshTokenOf(issuer) => format!("refresh-token:{}", hex::encode(issuer)),
            Self::EmailAddress => "email-address".to_owned(),
            Self::OffsiteTarget => "offsite-target".to_owned(),
        }
    }
}

impl SealKey {
    /// Generates a random key.
    #[must_use]
    pub fn generate() -> Self {
        Self(random())
    }

    /// Reads a key file. Returns `None` if there is none.
    ///
    /// # Errors
    /// The file is unreadable or is not a key.
    pub fn load(path: &Path) -> Result<Option<Self>, FileError> {
        let length = match fs::metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            metadata => metadata.map_err(FileError::io("read", path))?.len(),
        };
        let bytes = (length == KEY_BYTES as u64).then(|| fs::read(path)).transpose();
        let key = bytes.map_err(FileError::io("read", path))?.and_then(|key| key.try_into().ok());
        key.map(|key| Some(Self(key))).ok_or_else(|| FileError::Damaged {
            path: path.to_path_buf(),
            problem: format!(
                "a seal key has {KEY_BYTES} bytes, not {length}: copy it again from another node, as a binary file"
            ),
        })
    }

    /// Writes the key to a new file that only its owner can read.
    ///
    /// # Errors
    /// The file exists or cannot be written.
    pub fn create(&self, path: &Path) -> Result<(), FileError> {
        durable_fs::create_file(path, &self.0, Access::Private)
    }

    /// The key's fingerprint, which is not secret.
    #[must_use]
    pub fn id(&self) -> SealKeyId {
        let digest =
            Sha256::new_with_prefix("holdfast seal key id").chain_update(self.0).finalize();
        std::array::from_fn(|at| digest[at])
    }

    /// Encrypts a secret. Use `Service::seal` for values that enter the log.
    ///
    /// # Errors
    /// The secret is too large.
    pub fn seal(&self, purpose: Purpose, secret: &[u8]) -> Result<Sealed, SealError> {
        let too_large = SealError::TooLarge(secret.len());
        if secret.len() > SECRET_BYTES_MAX {
            return Err(too_large);
        }
        let (nonce, mut ciphertext) = (random(), secret.to_vec());
        let unique = Nonce::assume_unique_for_key(nonce);
        let data = Aad::from(purpose.associated_data());
        self.cipher().seal_in_place_append_tag(unique, data, &mut ciphertext).or(Err(too_large))?;
        Ok(Sealed { key: self.id(), nonce, ciphertext })
    }

    /// Decrypts a secret.
    ///
    /// # Errors
    /// It was sealed with another key or for another purpose, or was changed.
    pub fn open(&self, purpose: Purpose, sealed: &Sealed) -> Result<Vec<u8>, SealError> {
        if sealed.key != self.id() {
            return Err(SealError::OtherKey(sealed.key));
        }
        let mut buffer = sealed.ciphertext.clone();
        let nonce = Nonce::assume_unique_for_key(sealed.nonce);
        let data = Aad::from(purpose.associated_data());
        let secret = self.cipher().open_in_place(nonce, data, &mut buffer);
        secret.map(|secret| secret.to_vec()).or(Err(SealError::NotAuthentic))
    }

    /// Derives the key that hashes e-mail addresses and authenticates unsubscribe links.
    pub(crate) fn email_key(&self) -> hmac::Key {
        self.hmac_key(b"holdfast email")
    }

    /// Derives the key of the checksums by which nodes compare their settings.
    pub(crate) fn drift_key(&self) -> hmac::Key {
        self.hmac_key(b"holdfast drift")
    }

    fn hmac_key(&self, purpose: &[u8]) -> hmac::Key {
        let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, &[]).extract(&self.0);
        secret
            .expand(&[purpose], hmac::HMAC_SHA256)
            .expect("HKDF can produce one hash of output")
            .into()
    }

    /// Derives the key of one access token. A large team makes too many of them for random nonces under one key.
    pub(crate) fn access_token_key(&self, salt: &[u8]) -> LessSafeKey {
        let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(&self.0);
        let key = secret.expand(&[b"holdfast access token"], &CHACHA20_POLY1305);
        LessSafeKey::new(key.expect("HKDF can produce one hash of output").into())
    }

    fn cipher(&self) -> LessSafeKey {
        let key = UnboundKey::new(&CHACHA20_POLY1305, &self.0);
        LessSafeKey::new(key.expect("the key has the cipher's key size"))
    }
}

/// The path of a node's seal key.
#[must_use]
pub fn key_path(config: &Config) -> PathBuf {
    config.tls.key.with_file_name(SEAL_KEY_FILE)
}

/// Formats a key id as it appears in the cluster status and in errors.
#[must_use]
pub fn key_name(id: &SealKeyId) -> String {
    format!("{:016x}", u64::from_be_bytes(*id))
}

fn random<const BYTES: usize>() -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    getrandom::fill(&mut bytes).expect("the kernel provides random bytes");
    bytes
}

impl fmt::Debug for SealKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SealKey({})", key_name(&self.id()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_opens_only_with_its_key_and_purpose_and_unchanged() {
        let key = SealKey::generate();
        let sealed = key.seal(Purpose::AcmeAccount, b"secret").unwrap();
        assert_eq!(key.open(Purpose::AcmeAccount, &sealed).unwrap(), b"secret");
        assert_ne!(key.seal(Purpose::AcmeAccount, b"secret").unwrap().nonce, sealed.nonce);
        let other = SealKey::generate().open(Purpose::AcmeAccount, &sealed);
        assert_eq!(other, Err(SealError::OtherKey(key.id())));
        assert_eq!(key.open(Purpose::AcmeCertificateKey, &sealed), Err(SealError::NotAuthentic));
        for at in 0..sealed.ciphertext.len() {
            let mut changed = sealed.clone();
            changed.ciphertext[at] ^= 1;
            assert_eq!(key.open(Purpose::AcmeAccount, &changed), Err(SealError::NotAuthentic));
        }
        let empty = Sealed { ciphertext: Vec::new(), ..sealed };
        assert_eq!(key.open(Purpose::AcmeAccount, &empty), Err(SealError::NotAuthentic));
    }

    /// The value was made with Python's `cryptography` package. Values in old logs and backups must keep opening.
    #[test]
    fn the_format_is_frozen() {
        let key = SealKey([7; KEY_BYTES]);
        assert_eq!(format!("{key:?}"), "SealKey(87b68a4dc3c9d293)");
        for (purpose, ciphertext) in [
            (
                Purpose::AcmeAccount,
                b"\x94\x10\xe2\xdf\x94\x1f\x69\x9d\x3e\xf4\x1f\x71\x59\x51\x6f\x67\x16\x0e",
            ),
            (
                Purpose::AcmeCertificateKey,
                b"\x94\x10\x37\xa4\xb5\x4d\xdc\x78\xc6\x29\x0b\xc8\xa4\xcf\x7b\xf9\x14\x68",
            ),
        ] {
            let sealed = Sealed { key: key.id(), nonce: [9; 12], ciphertext: ciphertext.to_vec() };
            assert_eq!(key.open(purpose, &sealed).unwrap(), b"hi");
        }
    }

    #[test]
    fn a_url_opens_only_for_its_bot_and_use() {
        let (key, bot) = (SealKey::generate(), AccountId(7));
        let sealed = key.seal(Purpose::Webhook(bot), b"url").unwrap();
        assert_eq!(key.open(Purpose::Webhook(bot), &sealed).unwrap(), b"url");
        for other in [Purpose::Webhook(AccountId(8)), Purpose::SlashCommand(bot)] {
            assert_eq!(key.open(other, &sealed), Err(SealError::NotAuthentic));
        }
        let frozen = [Purpose::Webhook(bot), Purpose::SlashCommand(bot)];
        assert_eq!(frozen.map(Purpose::associated_data), ["webhook:7", "slash-command:7"]);
    }

    #[test]
    fn secrets_are_limited_in_size() {
        let seal = |bytes| SealKey::generate().seal(Purpose::AcmeAccount, &vec![0; bytes]);
        seal(SECRET_BYTES_MAX).unwrap();
        assert_eq!(seal(SECRET_BYTES_MAX + 1), Err(SealError::TooLarge(SECRET_BYTES_MAX + 1)));
    }

    #[test]
    fn a_key_file_may_be_missing_but_not_malformed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(SEAL_KEY_FILE);
        assert_eq!(SealKey::load(&path).unwrap(), None);
        let key = SealKey::generate();
        key.create(&path).unwrap();
        assert_eq!(SealKey::load(&path).unwrap(), Some(key));
        SealKey::generate().create(&path).unwrap_err();
        fs::write(&path, [0; KEY_BYTES + 1]).unwrap();
        let error = SealKey::load(&path).unwrap_err().to_string();
        assert!(error.contains("32 bytes, not 33"), "{error}");
    }
}
