//! Files, as those see them who may read the messages that bring them.

use alloc::{string::String, vec::Vec};
use core::cmp::Reverse;

use crate::{
    command::{FileTick, Picture},
    files::{File, FileLimits},
    id::{AccountId, FileId, MessageId},
    limits::{self, FILES_OF_ONE_MAX, TICK_FILES_MAX},
    query::history::Posted,
    rejection::Rejection,
    request::RequestId,
    rights::Right,
    state::State,
};

/// A file, as its readers see it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FileView {
    /// Its id.
    pub id: FileId,
    /// What it is called.
    pub name: String,
    /// Its type, as its sender says.
    pub kind: String,
    /// How long it is.
    pub bytes: u64,
    /// Width and height of a picture.
    pub size: Option<(u32, u32)>,
    /// There is a small picture of it, of this type.
    pub preview: Option<Picture>,
}

/// A file, and where its bytes are.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FileSource {
    /// What it is.
    pub view: FileView,
    /// How many of its bytes have come.
    pub received: u64,
    /// The entries with its pieces, in order. All but the last have
    /// [`PIECE_BYTES_MAX`](crate::limits::PIECE_BYTES_MAX) bytes.
    pub pieces: Vec<u64>,
    /// The entry with its preview.
    pub preview: Option<u64>,
}

/// How much room files take.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FileUsage {
    /// What fits.
    pub limits: FileLimits,
    /// How many there are.
    pub files: usize,
    /// Their bytes.
    pub bytes: u64,
}

/// A file among the largest.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LargeFile {
    /// Its id.
    pub id: FileId,
    /// How much room it takes, with its preview.
    pub bytes: u64,
    /// The name of the account that sent it.
    pub by: String,
    /// When, in microseconds of log time.
    pub time_us: u64,
    /// What it is called, for whoever may read it.
    pub name: Option<String>,
    /// The message that brings it and its conversation, for whoever may read them.
    pub message: Option<(String, MessageId)>,
}

impl File {
    fn view(&self, id: FileId) -> FileView {
        FileView {
            id,
            name: self.name.clone(),
            kind: self.kind.clone(),
            bytes: self.bytes,
            size: self.size,
            preview: self.preview.map(|preview| preview.picture),
        }
    }
}

impl State {
    /// A file that `reader` sent and no message brings yet, or whose message `reader` can read; or a picture of
    /// somebody or of an emoji, which everyone may see.
    ///
    /// # Errors
    /// [`Rejection::NoSuchFile`].
    pub fn file(&self, reader: AccountId, id: FileId) -> Result<FileSource, Rejection> {
        if let Some(shown) = self.faces.source(id, |account| self.name(account)) {
            return Ok(shown);
        }
        let file = self.files.get(id).filter(|file| self.may_read_file(reader, file));
        let file = file.ok_or(Rejection::NoSuchFile)?;
        Ok(FileSource {
            view: file.view(id),
            received: file.received,
            pieces: file.pieces.clone(),
            preview: file.preview.map(|preview| preview.index),
        })
    }

    fn may_read_file(&self, reader: AccountId, file: &File) -> bool {
        let Some((id, seq)) = file.place else { return file.by == reader };
        let is_seen = self.conversations.get(&id).is_some_and(|talk| talk.is_seen_by(reader));
        is_seen && self.posted(reader, id, seq).is_some_and(|place| place.body.is_some())
    }

    /// The files that a message brings, and how many of them are gone.
    pub(crate) fn files_of(&self, at: &Posted) -> (Vec<FileView>, u64) {
        let Some(talk) = self.conversations.get(&at.conversation) else { return (Vec::new(), 0) };
        let mut gone = 0;
        let files = talk.extras.files_of(at.seq).filter_map(|id| {
            let file = self.files.get(id);
            gone += u64::from(file.is_none());
            file.map(|file| file.view(id))
        });
        (files.collect(), gone)
    }

    /// Returns whether file retention has deleted an attachment of this message.
    #[must_use]
    pub fn has_expired_files(&self, at: &Posted) -> bool {
        self.conversations.get(&at.conversation).is_some_and(|conversation| {
            conversation.extras.files_of(at.seq).any(|id| self.files.get(id).is_none())
        })
    }

    /// How much room files take.
    #[must_use]
    pub const fn file_usage(&self) -> FileUsage {
        FileUsage { limits: self.files.limits, files: self.files.len(), bytes: self.files.bytes() }
    }

    /// May an account begin one more file, however small? The fold bounds only the bytes of an account, and the
    /// outcome of a command never changes: so nodes ask this before they propose. A request that is repeated may
    /// always pass, to be answered with its first outcome.
    ///
    /// # Errors
    /// [`Rejection::FilesOfOneFull`].
    pub fn may_begin_file(&self, account: AccountId, request: RequestId) -> Result<(), Rejection> {
        let has_room = self.files.used_by(account).files < FILES_OF_ONE_MAX;
        if has_room || self.remembers(account, request) {
            Ok(())
        } else {
            Err(Rejection::FilesOfOneFull)
        }
    }

    /// The largest files, largest first.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`], [`Rejection::LimitInvalid`].
    pub fn largest_files(
        &self,
        reader: AccountId,
        limit: usize,
    ) -> Result<Vec<LargeFile>, Rejection> {
        self.may(reader, Right::SetFileLimits)?;
        let limit = limits::page(limit)?;
        let mut all: Vec<(u64, FileId)> =
            self.files.iter().map(|(id, file)| (file.weight(), id)).collect();
        all.sort_unstable_by_key(|(bytes, id)| (Reverse(*bytes), *id));
        all.truncate(limit);
        let view = |(bytes, id): (u64, FileId)| {
            let file = self.files.get(id)?;
            let is_readable = self.may_read_file(reader, file);
            let place = file.place.filter(|_| is_readable);
            Some(LargeFile {
                id,
                bytes,
                by: self.name(file.by).unwrap_or_default(),
                time_us: file.begun_us,
                name: is_readable.then(|| file.name.clone()),
                message: place.and_then(|(talk, seq)| {
                    Some((self.label(reader, talk)?, self.posted(reader, talk, seq)?.id))
                }),
            })
        };
        Ok(all.into_iter().filter_map(view).collect())
    }

    /// The files that have been there for long enough by the clock `now_us`, if there are any.
    #[must_use]
    pub fn files_due(&self, now_us: u64) -> Option<FileTick> {
        let old = self.files.old(now_us, FileId(u64::MAX)).take(TICK_FILES_MAX);
        old.max().map(|upto| FileTick { upto })
    }
}
