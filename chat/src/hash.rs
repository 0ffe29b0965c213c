//! Streaming FNV-1a over a postcard encoding, without a buffer.
//!
//! The hash detects accidents, such as state divergence or a reused request id. It is not collision-resistant: a
//! client that crafts a collision affects only its own requests.

use postcard::ser_flavors::Flavor;
use serde::Serialize;

/// The FNV offset basis.
pub(crate) const START: u64 = 0xcbf2_9ce4_8422_2325;

const PRIME: u64 = 0x0000_0100_0000_01b3;

/// Extends `hash` with the encoding of `value`.
pub(crate) fn continued<T: Serialize + ?Sized>(hash: u64, value: &T) -> u64 {
    match postcard::serialize_with_flavor(value, Fnv(hash)) {
        Ok(hash) => hash,
        Err(error) => unreachable!("hashed values can be encoded: {error}"),
    }
}

/// Extends `hash` with bytes, eight at a time. The result is never stored, so this function may change.
pub(crate) fn with_bytes(hash: u64, bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let mix =
        |hash: u64, word| (hash ^ u64::from_le_bytes(word)).wrapping_mul(PRIME).rotate_left(29);
    continued(words.iter().copied().fold(hash, mix), &(words.len(), rest))
}

struct Fnv(u64);

impl Flavor for Fnv {
    type Output = u64;
    type PushError = !;
    type FinalizeError = !;

    fn try_push(&mut self, byte: u8) -> Result<(), !> {
        self.0 = (self.0 ^ u64::from(byte)).wrapping_mul(PRIME);
        Ok(())
    }

    fn finalize(self) -> Result<u64, !> {
        Ok(self.0)
    }
}

/// Domain separator for command hashes. The variant order is frozen.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) enum Tag {
    Register,
    Login,
    Act,
    Reset,
    Sso,
    Account,
}
