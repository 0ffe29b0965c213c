//! WAL errors, with the file, the offset and the remedy.

use std::{
    fmt, io,
    path::{Path, PathBuf},
};

use rustix::io::Errno;

use crate::{FaultyRange, disk::platform::MEDIA_ERRORS};

/// An error of the log or the archive.
#[derive(Debug, thiserror::Error)]
#[expect(clippy::error_impl_error, reason = "callers write wal::Error")]
pub enum Error {
    /// A system call failed.
    #[error("cannot {action} {path}{}", advice(.source))]
    Io {
        /// The attempted operation.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The OS error.
        source: io::Error,
    },
    /// Acknowledged data is corrupt. Nothing was changed.
    #[error(
        "{path} is damaged at byte {offset}: {damage}; nothing was changed. Keep a copy of the \
         directory, and restore it from a replica if there is one"
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The byte offset.
        offset: u64,
        /// The kind of corruption.
        damage: Damage,
    },
    /// This entry is unreadable. Other entries are not affected.
    #[error(
        "entry {index} is damaged on this disk (indexes {} to {}) and waits to be repaired from another \
         node", range.first, range.last
    )]
    Faulty {
        /// The entry's index.
        index: u64,
        /// The faulty range that contains it.
        range: FaultyRange,
    },
    /// Part of a checkpoint or of the history is unreadable. The rest is not affected.
    #[error(
        "{path} is damaged at byte {offset}: {damage}; that part is waiting to be repaired from another node"
    )]
    Rotten {
        /// The file.
        path: PathBuf,
        /// The byte offset.
        offset: u64,
        /// The kind of corruption.
        damage: Damage,
    },
    /// The entry has been purged.
    #[error("entry {index} is no longer in the log, which begins with {first}")]
    Purged {
        /// The entry's index.
        index: u64,
        /// The first index of the log.
        first: u64,
    },
    /// Another process has the log open.
    #[error("{path} is held by another process: is this node running already?")]
    Locked {
        /// The lock file.
        path: PathBuf,
    },
    /// A log, or the remains of one, already exists.
    #[error("{path} exists: a log is there already, or what is left of one")]
    Exists {
        /// The existing file.
        path: PathBuf,
    },
    /// There is no log.
    #[error("no log at {path}")]
    Missing {
        /// The missing file.
        path: PathBuf,
    },
    /// Written by a newer version.
    #[error("{path} has format {found}, and this version reads {supported}: use a newer version")]
    Version {
        /// The file.
        path: PathBuf,
        /// The file's format version.
        found: u16,
        /// The newest supported version.
        supported: u16,
    },
    /// An earlier write or sync failed, so the disk's contents are unknown until a restart.
    #[error("the log stopped after a failed write or sync; restart the node")]
    Poisoned,
    /// The manifest cannot list another segment, or `ARCHIVE` another file.
    #[error("{path} has reached its limit of {limit} files")]
    TooManySegments {
        /// The manifest file.
        path: PathBuf,
        /// The maximum number of files.
        limit: usize,
    },
    /// An option is out of range.
    #[error("option {name} = {value} is out of bounds: {rule}")]
    Options {
        /// The option's name.
        name: &'static str,
        /// The given value.
        value: u64,
        /// The violated constraint.
        rule: &'static str,
    },
}

impl Error {
    /// For `map_err`: `action` on `path` failed.
    pub(crate) fn io(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::Io { action, path: path.to_path_buf(), source }
    }

    /// Duplicates the error for another waiter on the same write. Non-I/O errors become [`Error::Poisoned`].
    pub(crate) fn duplicate(&self) -> Self {
        let Self::Io { action, path, source } = self else { return Self::Poisoned };
        let source = source
            .raw_os_error()
            .map_or_else(|| source.kind().into(), io::Error::from_raw_os_error);
        Self::Io { action, path: path.clone(), source }
    }

    /// Whether the write failed for lack of disk space.
    #[must_use]
    pub fn is_full(&self) -> bool {
        use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
        matches!(self, Self::Io { source, .. }
            if matches!(source.kind(), StorageFull | QuotaExceeded | FileTooLarge))
    }
}

/// A hint in parentheses for this OS error.
fn advice(source: &io::Error) -> &'static str {
    match Errno::from_io_error(source) {
        Some(Errno::NOSPC | Errno::DQUOT) => " (free up space on its disk)",
        Some(Errno::ACCESS | Errno::PERM) => " (it must belong to the user that runs this)",
        Some(Errno::ROFS) => {
            " (its file system must be writable; a failing disk can make it read-only)"
        }
        Some(Errno::NOENT) => " (is its disk mounted?)",
        Some(Errno::IO) => " (its disk is failing: check it)",
        Some(_) | None => "",
    }
}

/// Whether this is a media error or an unexpected end of file.
pub(crate) fn is_media_error(error: &io::Error) -> bool {
    match Errno::from_io_error(error) {
        Some(code) => MEDIA_ERRORS.contains(&code),
        None => error.kind() == io::ErrorKind::UnexpectedEof,
    }
}

/// The kind of corruption.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Damage {
    /// A header fails its checksum.
    Header,
    /// A header belongs to another file or offset.
    Misplaced,
    /// A batch does not follow the one before it.
    OutOfSequence,
    /// A batch fails its checksum, and a later one shows that it was acknowledged.
    Acknowledged,
    /// The last batch is corrupt in a way that a crash cannot cause. It may have been acknowledged.
    Suspect,
    /// The log ends before the durable watermark in the manifest or vote file.
    LostTail,
    /// An entry fails its checksum.
    Entry,
    /// A part of a checkpoint fails its checksum.
    Chunk,
    /// The checksums are valid but the contents are not.
    Contents,
    /// A file of the log is missing.
    FileMissing,
    /// A file is shorter than its header says.
    FileShort,
    /// Neither of the two slots can be read.
    BothSlots,
    /// A segment that the manifest does not list holds data.
    Unlisted,
    /// The disk cannot read it.
    Unreadable,
    /// The footer of a full segment is invalid. No data is lost.
    Footer,
    /// Batches are lost, and their effects cannot be inferred from the rest.
    Unbounded,
    /// The record that binds a node to its store is lost.
    LostBinding,
    /// There are too many faulty ranges to list.
    TooMuch,
    /// The manifest is lost, so later segments may be missing unnoticed.
    Unlisting,
    /// The manifest is stale: the log has a newer epoch.
    Stale,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Header => "a header fails its checksum",
            Self::Misplaced => "a header belongs to another file or offset",
            Self::OutOfSequence => "a batch does not follow the one before it",
            Self::Acknowledged => "an acknowledged batch fails its checksum",
            Self::Suspect => {
                "the last batch fails its checksum in a way that a crash cannot cause, and may have been \
acknowledged"
            }
            Self::LostTail => "the log ends before its last known durable write",
            Self::Entry => "an entry fails its checksum",
            Self::Chunk => "a part of a checkpoint fails its checksum",
            Self::Contents => "the checksums are valid but the contents are not",
            Self::FileMissing => "the file is not there",
            Self::FileShort => "the file is shorter than its header says",
            Self::BothSlots => "neither of its two slots can be read",
            Self::Footer => {
                "the footer is invalid (no data is lost: it is rewritten at the next start)"
            }
            Self::Unreadable => "the disk cannot read it",
            Self::Unlisted => "a segment that the manifest does not list holds data",
            Self::Unbounded => {
                "batches are lost, and their effects cannot be inferred from the rest of the log"
            }
            Self::LostBinding => "the record that binds a node to its data directory was lost",
            Self::TooMuch => "the log has too many damaged ranges to list",
            Self::Unlisting => {
                "the log seems to end here, but the manifest is lost, and with it the list of the \
                 segments that may have followed"
            }
            Self::Stale => "its newest state is lost: the log was opened more often than it records",
        })
    }
}
