//! The small front of the log, for programs that need durable records and no replication.

use std::{
    hash::{BuildHasher as _, RandomState},
    iter,
    ops::Range,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;

use crate::{
    Entry, EntryKind, Error, Identity, Io, Log, NotAppended, Options, RealIo, Writer,
    format::directory::foreign_file,
};

/// A journal has no elections, so all its entries have one term.
const TERM: u64 = 1;
/// Bytes that an iterator reads at a time.
const READ_BYTES: usize = 1 << 20;

/// A directory of durable records, numbered from 1. Threads can share it, and concurrent appends share one sync.
#[derive(Debug)]
pub struct Journal {
    writer: Writer,
    dir: PathBuf,
    record_bytes_max: usize,
    /// The last index that is known to be durable. Readers stop there.
    durable: AtomicU64,
}

/// An error of a [`Journal`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JournalError {
    /// A record is too large. Nothing was appended.
    #[error(
        "a record of {bytes} bytes exceeds the limit of {limit}: split it, or raise `entry_bytes_max`"
    )]
    TooLarge {
        /// The record's size.
        bytes: usize,
        /// [`Options::entry_bytes_max`].
        limit: usize,
    },
    /// The index is 0, has been dropped, or is beyond the next record's.
    #[error("index {index} is outside the journal, which holds {indexes:?}")]
    OutOfRange {
        /// The requested index.
        index: u64,
        /// [`Journal::indexes`].
        indexes: Range<u64>,
    },
    /// The directory is already open, in this process or another.
    #[error("{0} is already open: close it there first")]
    Locked(PathBuf),
    /// The directory holds a log that [`Log::create`] has made.
    #[error("{0} holds a replicated log, not a journal: use another directory")]
    NotAJournal(PathBuf),
    /// Durable records are corrupt.
    #[error("{path} is corrupt: {detail}. Keep a copy of the directory, and restore a backup")]
    Corrupt {
        /// The file or the directory.
        path: PathBuf,
        /// The kind and the place of the corruption.
        detail: String,
    },
    /// An earlier write failed.
    #[error("the journal in {0} has stopped after a failed write: open it again")]
    Stopped(PathBuf),
    /// An I/O error, an invalid option, or a newer format.
    #[error(transparent)]
    Storage(Error),
    /// The directory has no journal, and creating one would replace this unrelated file. Nothing was changed.
    #[error("{0} is not part of a journal, which needs that file name: use another directory")]
    ForeignFile(PathBuf),
}

impl Journal {
    /// Opens the journal in `dir` and recovers from a crash, or creates it. The parent directory must exist.
    ///
    /// # Errors
    /// The directory is in use, corrupt or not accessible, or an unrelated file has a name that the journal needs.
    pub fn open(dir: impl AsRef<Path>) -> Result<Self, JournalError> {
        Self::open_with(dir, Options::default())
    }

    /// Like [`open`](Self::open), with other limits. They may differ each time.
    ///
    /// # Errors
    /// As [`open`](Self::open), or an option is out of range.
    pub fn open_with(dir: impl AsRef<Path>, options: Options) -> Result<Self, JournalError> {
        let (dir, record_bytes_max) = (dir.as_ref(), options.entry_bytes_max);
        let failed = |error| JournalError::of(error, dir);
        let io: Arc<dyn Io> =
            Arc::new(RealIo::new(dir).map_err(Error::io("open", dir)).map_err(failed)?);
        if !Log::exists(&io).map_err(failed)? {
            if let Some(path) = foreign_file(&*io).map_err(failed)? {
                return Err(JournalError::ForeignFile(path));
            }
            // The random id lets recovery refuse the files of another journal.
            let store = u128::from(RandomState::new().hash_one(dir));
            Log::create(&io, Identity { cluster: 0, node: 0, store }, &options).map_err(failed)?;
        }
        let (log, recovery) = Log::open(io, options).map_err(failed)?;
        if (recovery.identity.cluster, recovery.identity.node) != (0, 0) || recovery.last.1 > TERM {
            return Err(JournalError::NotAJournal(dir.to_owned()));
        }
        recovery.check_whole().map_err(failed)?;
        let writer = Writer::spawn(log, Box::new(drop)).map_err(failed)?;
        Ok(Self { writer, dir: dir.to_owned(), record_bytes_max, durable: recovery.last.0.into() })
    }

    /// Appends a record, and returns its index once it is on disk.
    ///
    /// # Errors
    /// As [`append_all`](Self::append_all).
    pub fn append(&self, record: impl AsRef<[u8]>) -> Result<u64, JournalError> {
        Ok(self.append_all([record])?.start)
    }

    /// Appends consecutive records with one sync, and returns their indexes. A crash may keep only the first ones.
    ///
    /// # Errors
    /// [`JournalError::TooLarge`]. After any other error the records may or may not be stored, and the journal must be
    /// opened again.
    pub fn append_all(
        &self,
        records: impl IntoIterator<Item: AsRef<[u8]>>,
    ) -> Result<Range<u64>, JournalError> {
        let payloads: Vec<_> =
            records.into_iter().map(|it| Bytes::copy_from_slice(it.as_ref())).collect();
        let limit = self.record_bytes_max;
        if let Some(bytes) = payloads.iter().map(Bytes::len).find(|bytes| *bytes > limit) {
            return Err(JournalError::TooLarge { bytes, limit });
        }
        let failed = |error| JournalError::of(error, &self.dir);
        let last = loop {
            match self.writer.append(TERM, EntryKind::Command, &payloads) {
                Ok(last) => break last,
                Err(NotAppended::Busy) => self.writer.purger().settle().map_err(failed)?,
                Err(NotAppended::Failed(error)) => return Err(failed(error)),
            }
        };
        self.durable.fetch_max(last, Ordering::AcqRel);
        Ok(last + 1 - payloads.len() as u64..last + 1)
    }

    /// The indexes of the records that can be read.
    #[must_use]
    pub fn indexes(&self) -> Range<u64> {
        self.writer.reader().bounds().0..self.durable.load(Ordering::Acquire) + 1
    }

    /// Reads the records from `index` up to the last one that is durable now, each with its index. It ends after an
    /// error.
    pub fn read_from(
        &self,
        index: u64,
    ) -> impl Iterator<Item = Result<(u64, Bytes), JournalError>> {
        let (end, mut next) = (self.indexes().end, Some(index));
        let mut buffered = Vec::new().into_iter();
        iter::from_fn(move || {
            let index = next.take().filter(|index| *index != end)?;
            if buffered.len() == 0 {
                match self.read(index, end) {
                    Ok(entries) => buffered = entries.into_iter(),
                    Err(error) => return Some(Err(error)),
                }
            }
            next = Some(index + 1);
            buffered.next().map(|entry| Ok((index, entry.payload)))
        })
    }

    fn read(&self, index: u64, end: u64) -> Result<Vec<Entry>, JournalError> {
        match (1..end)
            .contains(&index)
            .then(|| self.writer.reader().read(index, end - 1, READ_BYTES))
        {
            None | Some(Err(Error::Purged { .. })) => {
                Err(JournalError::OutOfRange { index, indexes: self.indexes() })
            }
            Some(read) => read.map_err(|error| JournalError::of(error, &self.dir)),
        }
    }

    /// Frees the space of the records before `index`, and returns the first index that remains. Only whole segment
    /// files are dropped, so that may be lower.
    ///
    /// # Errors
    /// `index` is beyond the next record's, or an I/O error.
    pub fn drop_before(&self, index: u64) -> Result<u64, JournalError> {
        let indexes = self.indexes();
        if index > indexes.end {
            return Err(JournalError::OutOfRange { index, indexes });
        }
        self.writer
            .purger()
            .purge(index.saturating_sub(1))
            .map_err(|error| JournalError::of(error, &self.dir))
    }

    /// Records a clean shutdown, which makes the next opening faster and lets it detect corruption of the last
    /// records. Dropping the journal instead is like a crash: all appended records are already durable.
    ///
    /// # Errors
    /// An I/O error, including an earlier one.
    pub fn close(self) -> Result<(), JournalError> {
        self.writer.stop().map_err(|error| JournalError::of(error, &self.dir))
    }
}

impl JournalError {
    /// Rewords the errors that speak of nodes and clusters.
    fn of(error: Error, dir: &Path) -> Self {
        match error {
            Error::Damaged { path, offset, damage } | Error::Rotten { path, offset, damage } => {
                Self::Corrupt { path, detail: format!("at byte {offset}, {damage}") }
            }
            Error::Faulty { index, .. } => Self::Corrupt {
                path: dir.to_owned(),
                detail: format!("record {index} is unreadable"),
            },
            Error::Locked { .. } | Error::Exists { .. } => Self::Locked(dir.to_owned()),
            Error::Poisoned => Self::Stopped(dir.to_owned()),
            Error::Io { .. }
            | Error::Purged { .. }
            | Error::Missing { .. }
            | Error::Version { .. }
            | Error::TooManySegments { .. }
            | Error::Options { .. } => Self::Storage(error),
        }
    }
}
