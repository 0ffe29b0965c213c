//! Commands for attachments, with their feature levels and dispatch.

use alloc::{string::String, vec::Vec};
use core::{fmt, ops::Deref};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, Visitor},
};

use crate::{
    apply::{Entry, ExecResult},
    command::class::{Class, ERASES, GUEST, RESERVE, TOKEN},
    id::{AccountId, FileId, SessionId},
    limits::{self, LEVEL_6, LEVEL_7, LEVEL_13},
    messages::Posting,
    outcome::CommandResponse,
    rejection::Rejection,
    state::State,
};

/// An action on attachments. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum FileAction {
    /// Start an upload. Its chunks follow.
    Begin(NewFile),
    /// Cancel an upload that is not attached to a message.
    Drop {
        /// The file.
        file: FileId,
    },
    /// Send a message with attachments. Its body may be empty.
    Post {
        /// The message.
        posting: Posting,
        /// The files, in their order.
        files: Vec<FileId>,
    },
    /// Set the file size limits and file retention.
    SetLimits(SetFileLimits),
    /// Store a client's metadata with an upload, until the file is sent.
    SetMetadata {
        /// The upload.
        file: FileId,
        /// Opaque text that the uploader can read back.
        metadata: String,
    },
    /// Start an upload and store its metadata in one entry, so that no failure leaves the upload without it.
    BeginWithMetadata {
        /// The file.
        file: NewFile,
        /// Opaque text that the uploader can read back.
        metadata: String,
    },
}

/// A file as its sender describes it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct NewFile {
    /// The file name.
    pub name: String,
    /// Its type, such as `image/png`.
    pub kind: String,
    /// The size in bytes.
    pub bytes: u64,
    /// Width and height of an image.
    pub size: Option<(u32, u32)>,
}

/// A change to the file limits. `None` leaves a value unchanged.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetFileLimits {
    /// The maximum size of one file, in bytes.
    pub file_bytes: Option<u64>,
    /// The maximum total size of all files, in bytes.
    pub all_bytes: Option<u64>,
    /// File retention.
    pub keep: Option<FileRetention>,
}

/// File retention.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum FileRetention {
    /// As long as their messages.
    AsMessages,
    /// For a fixed period, even if their messages stay.
    For {
        /// In microseconds.
        within_us: u64,
    },
}

/// A chunk of a file, or its thumbnail. This is a separate command because it is much larger than the others. It is
/// idempotent by offset, so its request id is not remembered.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct FileChunk {
    /// The account that sends the file.
    pub account: AccountId,
    /// The uploader's session.
    pub session: SessionId,
    /// The file.
    pub file: FileId,
    /// The chunk's position in the file.
    pub position: ChunkPosition,
    /// The bytes.
    pub bytes: Bytes,
}

/// The part of a file that a chunk holds.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ChunkPosition {
    /// The content at this offset, a multiple of [`CHUNK_BYTES_MAX`](crate::limits::CHUNK_BYTES_MAX).
    At(u64),
    /// The thumbnail. Only the first one is stored.
    Preview(ImageFormat),
}

/// The image formats that every browser displays and that cannot contain scripts.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ImageFormat {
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

/// Removes expired files and abandoned uploads. The leader proposes it, and the fold checks it against the entry's
/// time.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct FileTick {
    /// Up to this one, but no more than [`TICK_FILES_MAX`](crate::limits::TICK_FILES_MAX) files.
    pub upto: FileId,
}

impl FileAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::Begin(_) => Class(LEVEL_6, TOKEN | GUEST),
            Self::Drop { .. } => Class(LEVEL_6, TOKEN | GUEST | RESERVE),
            Self::Post { .. } => Class(LEVEL_6, TOKEN | GUEST),
            Self::SetLimits(_) => Class(LEVEL_6, RESERVE),
            Self::SetMetadata { .. } => Class(LEVEL_7, TOKEN | GUEST | ERASES),
            Self::BeginWithMetadata { .. } => Class(LEVEL_13, TOKEN | GUEST),
        }
    }

    /// The action for comparison with a retry. Another build may parse different mentions from the same body, and
    /// below [`LEVEL_13`] an upload begins without its metadata.
    pub(crate) fn as_retried(&self) -> Self {
        if let Self::BeginWithMetadata { file, .. } = self {
            return Self::Begin(file.clone());
        }
        let mut action = self.clone();
        if let Self::Post { posting, .. } = &mut action {
            (posting.mentions, posting.everyone) = (Vec::new(), false);
        }
        action
    }
}

impl ImageFormat {
    const ALL: [Self; 5] = [Self::Png, Self::Jpeg, Self::Gif, Self::Webp, Self::Avif];

    /// The media type.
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

    /// The format with this media type, if any.
    #[must_use]
    pub fn of(kind: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.kind() == kind)
    }

    /// The format whose signature the bytes begin with.
    #[must_use]
    pub fn of_content(bytes: &[u8]) -> Option<Self> {
        let has =
            |offset: usize, part: &[u8]| bytes.get(offset..).is_some_and(|it| it.starts_with(part));
        Self::ALL.into_iter().find(|format| match format {
            Self::Png => has(0, b"\x89PNG\r\n\x1a\n"),
            Self::Jpeg => has(0, b"\xff\xd8\xff"),
            Self::Gif => has(0, b"GIF87a") || has(0, b"GIF89a"),
            Self::Webp => has(0, b"RIFF") && has(8, b"WEBP"),
            Self::Avif => has(4, b"ftypavif") || has(4, b"ftypavis"),
        })
    }
}

/// A byte string that serde handles as one value instead of element by element.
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
        from.deserialize_bytes(BytesVisitor)
    }
}

struct BytesVisitor;

impl Visitor<'_> for BytesVisitor {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("bytes")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
        Ok(Bytes(bytes.into()))
    }
}

impl State {
    pub(crate) fn apply_file_action(
        &mut self,
        entry: Entry,
        account: AccountId,
        action: &FileAction,
    ) -> ExecResult {
        match action {
            FileAction::Begin(file) => self.begin_file(entry, account, file, ""),
            FileAction::BeginWithMetadata { file, metadata } => {
                limits::upload_metadata(metadata)?;
                self.begin_file(entry, account, file, metadata)
            }
            FileAction::Drop { file } => self.cancel_upload(entry, account, *file),
            FileAction::Post { posting, files } => {
                self.post_files(entry, account, posting, files, posting.recipients())
            }
            FileAction::SetLimits(change) => self.set_file_limits(entry, account, change),
            FileAction::SetMetadata { file, metadata } => {
                limits::upload_metadata(metadata)?;
                self.upload(account, *file).ok_or(Rejection::NoSuchFile)?;
                self.files.change(*file, |file| file.metadata.clone_from(metadata));
                Ok((CommandResponse::SettingChanged, None))
            }
        }
    }
}
