//! Files: begun, brought in pieces, and sent with a message.

use alloc::{string::String, vec::Vec};
use core::{fmt, ops::Deref};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, Visitor},
};

use crate::{
    command::Posting,
    id::{AccountId, FileId, SessionId},
    limits::{ACCESS_LEVEL, FILES_LEVEL},
};

/// One act of it, in a session. Later kinds are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum FileAct {
    /// Begin a file, whose pieces follow.
    Begin(NewFile),
    /// Give up a file that is in no message.
    Drop {
        /// Which one.
        file: FileId,
    },
    /// Send a message with files. Its text may be empty.
    Post {
        /// The message.
        posting: Posting,
        /// The files, in their order.
        files: Vec<FileId>,
    },
    /// Say how large files may be, and for how long they are kept.
    SetLimits(SetFileLimits),
    /// Store a client's metadata with an upload, until the file is sent.
    SetMetadata {
        /// The upload.
        file: FileId,
        /// Opaque text that the uploader can read back.
        metadata: String,
    },
}

/// A file as its sender describes it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct NewFile {
    /// What it is called.
    pub name: String,
    /// Its type, such as `image/png`.
    pub kind: String,
    /// How long it is.
    pub bytes: u64,
    /// Width and height of a picture.
    pub size: Option<(u32, u32)>,
}

/// What is missing stays.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetFileLimits {
    /// Bytes of a file.
    pub file_bytes: Option<u64>,
    /// Bytes of all files.
    pub all_bytes: Option<u64>,
    /// For how long files are kept.
    pub keep: Option<KeepFiles>,
}

/// For how long files are kept.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum KeepFiles {
    /// As long as their messages.
    AsMessages,
    /// So long, even if their messages stay.
    For {
        /// In microseconds.
        within_us: u64,
    },
}

/// Some bytes that belong to a file. A command of its own, since it is so much longer than all others, and not
/// remembered as a request: it can be repeated by its place.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Piece {
    /// The account that sends the file.
    pub account: AccountId,
    /// In which session.
    pub session: SessionId,
    /// Which file.
    pub file: FileId,
    /// What they are there.
    pub place: Place,
    /// The bytes.
    pub bytes: Bytes,
}

/// What a piece is of its file.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Place {
    /// Its bytes from this one on: a multiple of [`PIECE_BYTES_MAX`](crate::limits::PIECE_BYTES_MAX).
    At(u64),
    /// A small picture of it: the first one counts.
    Preview(Picture),
}

/// The types of pictures that every browser shows, and runs nothing of.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Picture {
    /// `image/png`
    Png,
    /// `image/jpeg`
    Jpeg,
    /// `image/gif`
    Gif,
    /// `image/webp`
    Webp,
    /// `image/avif`
    Avif,
}

/// Remove files that are too old, and uploads that nobody finished. Proposed by the leader's node; the fold judges
/// it by log time.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct FileTick {
    /// Up to this one, but no more than [`TICK_FILES_MAX`](crate::limits::TICK_FILES_MAX) files.
    pub upto: FileId,
}

impl FileAct {
    /// The feature level that brought it.
    pub(super) const fn level(&self) -> u16 {
        match self {
            Self::Begin(_) | Self::Drop { .. } | Self::Post { .. } | Self::SetLimits(_) => {
                FILES_LEVEL
            }
            Self::SetMetadata { .. } => ACCESS_LEVEL,
        }
    }

    /// What a retry has in common with the first attempt. Another build may find other names in the same text.
    pub(crate) fn as_retried(&self) -> Self {
        let mut act = self.clone();
        if let Self::Post { posting, .. } = &mut act {
            (posting.mentions, posting.everyone) = (Vec::new(), false);
        }
        act
    }
}

impl Picture {
    const ALL: [Self; 5] = [Self::Png, Self::Jpeg, Self::Gif, Self::Webp, Self::Avif];

    /// Its type as the web calls it.
    #[must_use]
    pub const fn kind(self) -> &'static str {
        match self {
            Self::Png => "image/png",
            Self::Jpeg => "image/jpeg",
            Self::Gif => "image/gif",
            Self::Webp => "image/webp",
            Self::Avif => "image/avif",
        }
    }

    /// The picture of this type, if it is one.
    #[must_use]
    pub fn of(kind: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|picture| picture.kind() == kind)
    }
}

/// Bytes that are written and read at once, and not one by one.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct Bytes(pub Vec<u8>);

impl Deref for Bytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_bytes(Whole)
    }
}

struct Whole;

impl Visitor<'_> for Whole {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("bytes")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
        Ok(Bytes(bytes.into()))
    }
}
