//! The secret part of the setting of off-site backups. `offsite on` seals it on the host, so no request carries it in
//! plaintext, and no account can make one.

use chat::sealed::Sealed;
use offsite::{SeriesKey, Target};
use serde::{Deserialize, Serialize};

use crate::seal::{Purpose, SealError, SealKey};

/// The directory in which an off-site restore point expects its pieces.
pub const PIECES_DIR: &str = "pieces";

/// The usual [`SealedTarget::lag_s`].
pub const LAG_S_DEFAULT: u64 = 60;

/// A bucket, and the keys that write one series in it.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct SealedTarget {
    /// The bucket and its credentials.
    pub bucket: Target,
    /// The keys.
    pub key: SeriesKey,
    /// The time for which a change may wait for its upload. It is here because the log's own setting has a frozen form.
    #[serde(default = "lag_s_default")]
    pub lag_s: u64,
    /// Whether the first backup with this setting counts towards those that are kept.
    #[serde(default)]
    pub replaces_oldest: bool,
}

const fn lag_s_default() -> u64 {
    LAG_S_DEFAULT
}

impl SealedTarget {
    /// Encrypts it for the log.
    ///
    /// # Errors
    /// It is too large.
    pub fn seal(&self, key: &SealKey) -> Result<Sealed, SealError> {
        key.seal(Purpose::OffsiteTarget, &serde_json::to_vec(self).unwrap_or_default())
    }

    /// Decrypts it.
    ///
    /// # Errors
    /// Another key has sealed it, or it is no target.
    pub fn open(key: &SealKey, sealed: &Sealed) -> Result<Self, SealError> {
        let target = serde_json::from_slice::<Self>(&key.open(Purpose::OffsiteTarget, sealed)?);
        target.ok().filter(|it| it.key.is_valid()).ok_or(SealError::NotAuthentic)
    }
}
