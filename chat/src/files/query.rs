//! Attachment queries. A file is visible to those who can read its message.

use alloc::{collections::BinaryHeap, string::String, vec::Vec};
use core::cmp::Reverse;

use crate::{
    files::{
        ChunkList, FILE_SHARES, File, FileLimits, TICK_FILES_MAX, UPLOAD_LIFETIME_US,
        command::{FileTick, ImageFormat},
    },
    id::{AccountId, FileId, MessageId},
    limits,
    messages::history::MessageMeta,
    permissions::Permission,
    rejection::Rejection,
    request::RequestId,
    state::State,
    uptime::ExpiryTime,
};

/// A file, as its readers see it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FileView {
    /// Its id.
    pub id: FileId,
    /// The file name.
    pub name: String,
    /// The media type, as declared by the uploader.
    pub kind: String,
    /// The size in bytes.
    pub bytes: u64,
    /// Width and height of an image.
    pub size: Option<(u32, u32)>,
    /// The thumbnail's format, if there is one.
    pub preview: Option<ImageFormat>,
}

/// A file and the log entries that hold its content.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FileSource {
    /// The file's description.
    pub view: FileView,
    /// The number of bytes received.
    pub received: u64,
    /// The entries with its chunks, in order. All but the last have
    /// [`CHUNK_BYTES_MAX`](crate::limits::CHUNK_BYTES_MAX) bytes.
    pub chunks: ChunkList,
    /// The entry with its thumbnail.
    pub preview: Option<u64>,
}

/// The team's file storage use.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FileUsage {
    /// The current limits.
    pub limits: FileLimits,
    /// The number of files.
    pub files: usize,
    /// The limit of that number.
    pub files_max: usize,
    /// Their total size.
    pub bytes: u64,
    /// The number of further files, which are in the budget of link previews.
    pub link_images: usize,
}

/// A file among the largest.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LargeFile {
    /// Its id.
    pub id: FileId,
    /// The size, including the thumbnail.
    pub bytes: u64,
    /// The name of the account that sent it.
    pub by: String,
    /// The start of the upload, in microseconds of log time.
    pub time_us: u64,
    /// The file name, if the reader can read the file.
    pub name: Option<String>,
    /// The conversation and id of its message, if the reader can read it.
    pub message: Option<(String, MessageId)>,
}

impl File {
    pub(crate) fn view(&self, id: FileId) -> FileView {
        FileView {
            id,
            name: self.name.clone(),
            kind: self.kind.clone(),
            bytes: self.bytes,
            size: self.size,
            preview: self.preview.map(|preview| preview.format),
        }
    }
}

/// The details of an upload that only its uploader sees.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UploadView {
    /// The log time at which the upload is deleted unless it has been sent.
    pub expires_us: u64,
    /// The client's metadata, verbatim; empty if there is none.
    pub metadata: String,
}

impl State {
    /// Returns `reader`'s own upload, an attachment of a message that `reader` can read, a custom emoji, or the
    /// avatar of an account that `reader` knows.
    ///
    /// # Errors
    /// [`Rejection::NoSuchFile`].
    pub fn file(&self, reader: AccountId, id: FileId) -> Result<FileSource, Rejection> {
        if let Some(shown) = self
            .images
            .source(id, |account| self.name(account).filter(|_| self.knows(reader, account)))
        {
            return Ok(shown);
        }
        let file = self.files.get(id).filter(|file| self.may_read_file(reader, file));
        let file = file.ok_or(Rejection::NoSuchFile)?;
        Ok(FileSource {
            view: file.view(id),
            received: file.received,
            chunks: file.chunks.clone(),
            preview: file.preview.map(|preview| preview.index),
        })
    }

    fn may_read_file(&self, reader: AccountId, file: &File) -> bool {
        let Some((id, seq)) = file.attached_to else { return file.by == reader };
        self.reads(reader, id)
            && self.message_at(reader, id, seq).is_some_and(|message| message.body.is_some())
    }

    /// A message's attachments, and the number that have expired.
    pub(crate) fn files_of(&self, at: &MessageMeta) -> (Vec<FileView>, u64) {
        let conversation = self.conversations.get(&at.conversation);
        let Some(conversation) = conversation.filter(|it| !it.posts.is_erased(at.seq)) else {
            return (Vec::new(), 0);
        };
        let mut expired = 0;
        let files = conversation.annotations.files_of(at.seq).filter_map(|id| {
            let file = self.files.get(id);
            expired += u64::from(file.is_none());
            file.map(|file| file.view(id))
        });
        (files.collect(), expired)
    }

    /// Returns whether file retention has deleted an attachment of this message.
    #[must_use]
    pub fn has_expired_files(&self, at: &MessageMeta) -> bool {
        self.conversations.get(&at.conversation).is_some_and(|conversation| {
            conversation.annotations.files_of(at.seq).any(|id| self.files.get(id).is_none())
        })
    }

    /// The team's file storage use.
    #[must_use]
    pub fn file_usage(&self) -> FileUsage {
        let counted = self.counted_files(None);
        FileUsage {
            limits: self.files.limits,
            files: counted.files,
            files_max: self.files_max(),
            bytes: counted.bytes,
            link_images: self.files.len() - counted.files,
        }
    }

    /// Checks the account's quota on the number of files. The fold limits only an account's bytes, and its outcomes
    /// must never change, so nodes run this check before proposing. A retry always passes, to get its first
    /// outcome.
    ///
    /// # Errors
    /// [`Rejection::FileQuota`].
    pub fn may_begin_file(&self, account: AccountId, request: RequestId) -> Result<(), Rejection> {
        let has_capacity = (self.counted_files(Some(account)).files as u64)
            < self.files_max() as u64 / FILE_SHARES;
        if has_capacity || self.is_importing(account) || self.remembers(account, request) {
            Ok(())
        } else {
            Err(Rejection::FileQuota)
        }
    }

    /// The largest files, largest first. Scans all files.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`], [`Rejection::LimitInvalid`].
    pub fn largest_files(
        &self,
        reader: AccountId,
        limit: usize,
    ) -> Result<Vec<LargeFile>, Rejection> {
        self.check_permission(reader, Permission::SetFileLimits)?;
        let limit = limits::page(limit)?;
        let mut largest = BinaryHeap::with_capacity(limit);
        for (id, file) in self
            .files
            .iter()
            .filter(|(id, file)| !self.is_link_image(*id) && !self.is_garbage(file))
        {
            let rank = (Reverse(file.stored_bytes()), id);
            if largest.len() < limit {
                largest.push(rank);
            } else if let Some(mut smallest) = largest.peek_mut().filter(|it| rank < **it) {
                *smallest = rank;
            }
        }
        let view = |(Reverse(bytes), id): (Reverse<u64>, FileId)| {
            let file = self.files.get(id)?;
            let is_readable = self.may_read_file(reader, file);
            let attached_to = file.attached_to.filter(|_| is_readable);
            Some(LargeFile {
                id,
                bytes,
                by: self.name(file.by).unwrap_or_default(),
                time_us: file.begun_us,
                name: is_readable.then(|| file.name.clone()),
                message: attached_to.and_then(|(conversation, seq)| {
                    Some((
                        self.label(reader, conversation)?,
                        self.message_at(reader, conversation, seq)?.id,
                    ))
                }),
            })
        };
        Ok(largest.into_sorted_vec().into_iter().filter_map(view).collect())
    }

    /// A tick for the files that have expired, if there are any.
    #[must_use]
    pub fn files_due(&self, time: impl Into<ExpiryTime>) -> Option<FileTick> {
        let time = time.into();
        let old = self
            .files
            .old(
                |period_us| self.aged_upto_us(period_us, time),
                self.has_legal_hold(),
                FileId(u64::MAX),
            )
            .take(TICK_FILES_MAX);
        old.max().map(|upto| FileTick { upto })
    }

    /// Returns an upload of `account`, or `None` if the file is missing, sent, or someone else's.
    #[must_use]
    pub fn upload(&self, account: AccountId, id: FileId) -> Option<UploadView> {
        let file =
            self.files.get(id).filter(|file| file.by == account && file.attached_to.is_none())?;
        let lifetime_us =
            self.files.limits.keep.period_us().unwrap_or(u64::MAX).min(UPLOAD_LIFETIME_US);
        let expires_us = file.begun_us.saturating_add(lifetime_us);
        Some(UploadView { expires_us, metadata: file.metadata.clone() })
    }
}
