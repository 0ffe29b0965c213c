//! The keys under which a cluster remembers the users and conversations of an export.
//!
//! A plain key is the SHA-256 of an id. Mattermost exports only names, which can pass to somebody else, so its users
//! get a composite key, and so does a conversation whose plain key is taken:
//!
//! | Bytes | Contents |
//! |---|---|
//! | 0..12 | The start of the plain key |
//! | 12..24 | The start of the SHA-256 of the email address, or zeros |
//! | 24..28 | A constant that marks the layout |
//! | 28..32 | The generation, which is above that of all earlier keys in the workspace |
//!
//! An account gains a key whenever its name or address changes at the source. Version 0.4.0 wrote only plain keys.

use sha2::{Digest as _, Sha256};

pub(crate) type Key = [u8; 32];
/// The part of a key that stands for a name or an address.
pub(crate) type Part = [u8; 12];

const MARK: [u8; 4] = *b"hfk1";

pub(crate) fn plain(id: &str) -> Key {
    Sha256::digest(id).into()
}

pub(crate) fn composite(name: Part, address: Option<Part>, generation: u32) -> Key {
    let parts = [&name[..], &address.unwrap_or_default(), &MARK, &generation.to_be_bytes()];
    let bytes = parts.concat();
    std::array::from_fn(|at| bytes[at])
}

/// The hash of an email address, unless it is empty.
pub(crate) fn hash_address(email: &str) -> Option<Part> {
    let email = email.trim().to_lowercase();
    (!email.is_empty()).then(|| name(&plain(&email)))
}

pub(crate) fn name(key: &Key) -> Part {
    std::array::from_fn(|at| key[at])
}

pub(crate) fn address(key: &Key) -> Option<Part> {
    let part: Part = std::array::from_fn(|at| key[12 + at]);
    (generation(key) > 0 && part != Part::default()).then_some(part)
}

/// The generation of a composite key, or 0 for a plain one.
pub(crate) fn generation(key: &Key) -> u32 {
    if key[24..28] == MARK { u32::from_be_bytes(std::array::from_fn(|at| key[28 + at])) } else { 0 }
}
