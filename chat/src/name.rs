//! A name stored inline, so that comparing map keys follows no pointers.

use alloc::string::String;
use core::{borrow::Borrow, fmt};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::{limits, limits::NAME_BYTES_MAX};

/// A username, channel name or emoji name. Sorts and is encoded like its string.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
pub struct Name {
    /// Zero-padded. Names never contain a zero byte.
    bytes: [u8; NAME_BYTES_MAX],
    len: usize,
}

impl Name {
    pub(crate) fn new(text: &str) -> Self {
        assert!(limits::is_name(text), "the name has been validated");
        let mut bytes = [0; NAME_BYTES_MAX];
        bytes[..text.len()].copy_from_slice(text.as_bytes());
        Self { bytes, len: text.len() }
    }

    /// The name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        str::from_utf8(self.borrow()).unwrap_or_default()
    }
}

impl Borrow<[u8]> for Name {
    fn borrow(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().fmt(f)
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        limits::is_name(&text)
            .then(|| Self::new(&text))
            .ok_or_else(|| D::Error::custom("not a name"))
    }
}
