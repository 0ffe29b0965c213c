//! Attachments: file metadata, and the log entries that hold the content.
//!
//! Invariants:
//! - Every file is readable by someone, in a channel that can be restored, kept by a legal hold, or still an upload.
//!   Other files are removed immediately.
//! - An attached file is complete and belongs to exactly one message.
//! - `bytes` and `used` are the sums over all files, and `link_images` has those over the images of shown link previews.

pub(crate) mod apply;
pub(crate) mod checkpoint;
mod chunk_list;
pub(crate) mod command;
pub(crate) mod images;
mod link_images;
pub(crate) mod query;

use alloc::{string::String, sync::Arc};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

pub use self::{
    chunk_list::ChunkList,
    command::{
        Bytes, ChunkPosition, FileAction, FileChunk, FileRetention, FileTick, ImageFormat, NewFile,
        SetFileLimits,
    },
    query::{FileSource, FileUsage, FileView, LargeFile, UploadView},
};
use crate::{
    id::{AccountId, ConversationId, FileId},
    limits::{CHUNK_BYTES_MAX, DAY_US, shrinkable},
    persistent_map::Map,
};

/// Files per team, including uploads.
pub const FILES_MAX: usize = shrinkable(4 << 20);
/// The same below [`LEVEL_15`](crate::limits::LEVEL_15).
pub const EARLY_FILES_MAX: usize = shrinkable(262_144);
/// Attachments per message.
pub const FILES_PER_MESSAGE_MAX: usize = 10;
/// Unsent uploads per account.
pub const UPLOADS_MAX: usize = 100;
/// The team's limits of bytes and of files, divided by this number, are one account's quotas.
pub const FILE_SHARES: u64 = 4;
/// The default file size limit.
pub const FILE_BYTES_DEFAULT: u64 = 25 << 20;
/// The default storage limit of a team.
pub const ALL_FILES_BYTES_DEFAULT: u64 = 10 << 30;
/// Lifetime of an upload that is not attached to a message.
pub const UPLOAD_LIFETIME_US: u64 = DAY_US;
/// Expired files that one entry removes.
pub const TICK_FILES_MAX: usize = shrinkable(256);

/// All files.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Files {
    /// Keyed by the index of the entry that started the upload, and so ordered by age.
    all: Map<FileId, Arc<File>>,
    /// Files that are not attached to a message, by uploader.
    uploads: Map<(AccountId, FileId), ()>,
    /// Storage use of each account that has files.
    used: Map<AccountId, StorageUse>,
    bytes: u64,
    link_images: link_images::LinkImages,
    pub(crate) limits: FileLimits,
}

/// One account's storage use.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct StorageUse {
    pub(crate) files: usize,
    pub(crate) bytes: u64,
}

/// File size limits and file retention.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct FileLimits {
    /// The maximum size of one file, in bytes.
    pub file_bytes: u64,
    /// The maximum total size of all files, in bytes.
    pub all_bytes: u64,
    /// File retention.
    pub keep: FileRetention,
}

impl Default for FileLimits {
    fn default() -> Self {
        Self {
            file_bytes: FILE_BYTES_DEFAULT,
            all_bytes: ALL_FILES_BYTES_DEFAULT,
            keep: FileRetention::AsMessages,
        }
    }
}

impl FileRetention {
    pub(crate) const fn period_us(self) -> Option<u64> {
        if let Self::For { within_us } = self { Some(within_us) } else { None }
    }
}

/// A file.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct File {
    pub(crate) by: AccountId,
    pub(crate) name: String,
    pub(crate) kind: String,
    pub(crate) bytes: u64,
    /// Width and height of an image.
    pub(crate) size: Option<(u32, u32)>,
    pub(crate) begun_us: u64,
    pub(crate) preview: Option<Preview>,
    /// The number of bytes received.
    pub(crate) received: u64,
    /// The entries that hold the chunks, in order. All chunks but the last are full.
    pub(crate) chunks: ChunkList,
    /// The conversation and `seq` of the message that the file is attached to.
    pub(crate) attached_to: Option<(ConversationId, u64)>,
    /// The uploader's opaque metadata; empty once the file is sent.
    pub(crate) metadata: String,
}

/// A thumbnail.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Preview {
    /// The entry that holds it.
    pub(crate) index: u64,
    pub(crate) bytes: u32,
    pub(crate) format: ImageFormat,
}

impl File {
    pub(crate) const fn is_complete(&self) -> bool {
        self.received == self.bytes
    }

    /// The storage that the file uses, including its thumbnail.
    pub(crate) fn stored_bytes(&self) -> u64 {
        self.bytes + self.preview.map_or(0, |preview| u64::from(preview.bytes))
    }

    /// The entries that hold the file's chunks and thumbnail.
    pub(crate) fn entries(&self) -> impl Iterator<Item = u64> {
        self.chunks.iter().chain(self.preview.map(|preview| preview.index))
    }

    /// The number of chunks in a file of this size.
    pub(crate) fn chunks_of(bytes: u64) -> usize {
        usize::try_from(bytes.div_ceil(CHUNK_BYTES_MAX as u64)).unwrap_or(usize::MAX)
    }
}

impl Files {
    /// Creates an empty set with these limits.
    pub(crate) fn with(limits: FileLimits) -> Self {
        Self { limits, ..Self::default() }
    }

    pub(crate) fn get(&self, id: FileId) -> Option<&File> {
        self.all.get(&id).map(|file| &**file)
    }

    pub(crate) const fn len(&self) -> usize {
        self.all.len()
    }

    /// The total size of all files.
    pub(crate) const fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn used_by(&self, account: AccountId) -> StorageUse {
        self.used.get(&account).copied().unwrap_or_default()
    }

    /// The accounts that have files.
    pub(crate) fn uploaders(&self) -> impl Iterator<Item = AccountId> {
        self.used.keys().copied()
    }

    /// All files, the oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (FileId, &File)> {
        self.all.iter().map(|(id, file)| (*id, &**file))
    }

    pub(crate) fn next_after(&self, id: FileId) -> Option<(FileId, &File)> {
        self.all.after(Bound::Excluded(&id)).next().map(|(id, file)| (*id, &**file))
    }

    /// An account's files that are not attached to a message.
    pub(crate) fn uploads_of(&self, account: AccountId) -> impl Iterator<Item = FileId> {
        let own = self.uploads.after(Bound::Included(&(account, FileId::default())));
        own.take_while(move |((by, _), ())| *by == account).map(|((_, id), ())| *id)
    }

    pub(crate) const fn has_uploads(&self) -> bool {
        self.uploads.len() > 0
    }

    /// The expired files and abandoned uploads with ids up to `upto`. `aged_upto_us` returns the log time up to which
    /// everything has outlived a period. With `keeps_sent`, only uploads expire.
    pub(crate) fn old(
        &self,
        aged_upto_us: impl Fn(u64) -> Option<u64>,
        keeps_sent: bool,
        upto: FileId,
    ) -> impl Iterator<Item = FileId> {
        let expired_us = self.limits.keep.period_us().and_then(&aged_upto_us);
        let abandoned_us = expired_us.max(aged_upto_us(UPLOAD_LIFETIME_US));
        let is_old = move |(_, file): &(FileId, &File)| {
            Some(file.begun_us)
                <= if file.attached_to.is_some() { expired_us } else { abandoned_us }
        };
        let uploads = self.uploads.keys().filter_map(|(_, id)| Some((*id, self.get(*id)?)));
        let uploads = uploads.filter(is_old);
        let sent = self.iter().take_while(move |it| !keeps_sent && is_old(it));
        let sent = sent.filter(|(_, file)| file.attached_to.is_some());
        uploads.chain(sent).map(|(id, _)| id).filter(move |id| *id <= upto)
    }

    /// Adds a file. Returns false if the id was in use.
    pub(crate) fn add(&mut self, id: FileId, file: File) -> bool {
        if file.attached_to.is_none() {
            self.uploads.insert((file.by, id), ());
        }
        self.load(id, file)
    }

    /// Adds a file from a checkpoint, where it is not known yet whether it is an upload. Indexing every file as one,
    /// only to remove it again, would take most of a restart.
    pub(crate) fn load(&mut self, id: FileId, file: File) -> bool {
        let (by, stored_bytes) = (file.by, file.stored_bytes());
        if self.all.insert(id, Arc::new(file)).is_some() {
            return false;
        }
        self.count(by, None, Some(stored_bytes));
        true
    }

    /// Indexes the uploads among the [loaded](Self::load) files.
    pub(crate) fn index_uploads(&mut self) {
        for (id, file) in self.all.iter().filter(|(_, file)| file.attached_to.is_none()) {
            self.uploads.insert((file.by, *id), ());
        }
    }

    /// Modifies a file and updates the totals.
    pub(crate) fn change(&mut self, id: FileId, change: impl FnOnce(&mut File)) {
        let Some(file) = self.all.get_mut(&id) else { return };
        let (by, before) = (file.by, file.stored_bytes());
        change(Arc::make_mut(file));
        let (stored_bytes, is_upload) = (file.stored_bytes(), file.attached_to.is_none());
        if !is_upload {
            self.uploads.remove(&(by, id));
        }
        self.count(by, Some(before), Some(stored_bytes));
    }

    /// Removes a file. Returns whether there was one.
    pub(crate) fn remove(&mut self, id: FileId) -> bool {
        let Some(file) = self.all.remove(&id) else { return false };
        self.uploads.remove(&(file.by, id));
        self.link_images.remove(id, &file);
        self.count(file.by, Some(file.stored_bytes()), None);
        true
    }

    /// Updates the totals for a size change. `before` is `None` for a new file, and `after` for a removed one.
    fn count(&mut self, by: AccountId, before: Option<u64>, after: Option<u64>) {
        let changed = |bytes: u64| bytes - before.unwrap_or(0) + after.unwrap_or(0);
        self.bytes = changed(self.bytes);
        let StorageUse { files, bytes } = self.used_by(by);
        let files = files + usize::from(after.is_some()) - usize::from(before.is_some());
        let used = StorageUse { files, bytes: changed(bytes) };
        if files == 0 {
            self.used.remove(&by);
        } else if before != after {
            self.used.insert(by, used);
        }
    }
}
