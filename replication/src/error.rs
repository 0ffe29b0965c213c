//! Errors from decoding bytes read from disk or received from a peer.

use postcard::{DeserializerError, UnexpectedEnd};

/// A decoding failure. Decoders return one of these for any invalid input, and never panic.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes do not follow the format.
    #[error("malformed {what}")]
    Malformed {
        /// The structure being decoded.
        what: &'static str,
        /// The decoder's error.
        source: DeserializerError<UnexpectedEnd, !>,
    },
    /// Bytes remain after the value.
    #[error("{bytes} trailing bytes after a {what}")]
    Trailing {
        /// The structure being decoded.
        what: &'static str,
        /// The number of extra bytes.
        bytes: usize,
    },
    /// The value has a shorter encoding, or its elements are out of order.
    #[error("{what} is not in its canonical encoding")]
    NotCanonical {
        /// The structure being decoded.
        what: &'static str,
    },
    /// A size limit is exceeded.
    #[error("{what}: {found} exceeds the limit of {max}")]
    TooLarge {
        /// The quantity that is limited.
        what: &'static str,
        /// The actual value.
        found: usize,
        /// The limit.
        max: usize,
    },
    /// A field has an invalid value.
    #[error("{what} is invalid")]
    Invalid {
        /// The field.
        what: &'static str,
    },
    /// An entry's checksum does not match.
    #[error("checksum mismatch in entry {index}: it was corrupted in transit")]
    Damaged {
        /// The entry's index.
        index: u64,
    },
    /// A newer version of this program wrote the data.
    #[error(
        "{what} has format {found}, newer than {known}, the newest known here: upgrade this node"
    )]
    Newer {
        /// The structure being decoded.
        what: &'static str,
        /// Its format.
        found: u8,
        /// The newest format known here.
        known: u8,
    },
}

impl DecodeError {
    /// The bytes end in the middle of `what`.
    pub(crate) const fn truncated(what: &'static str) -> Self {
        let source = DeserializerError::Decode(postcard::DecodeError::Pop(UnexpectedEnd));
        Self::Malformed { what, source }
    }
}
