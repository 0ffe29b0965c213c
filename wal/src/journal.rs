//! The small front of the log, for programs that need durable records and no replication.

use std::{
    hash::{BuildHasher as _, RandomState},
    iter,
    ops::{ControlFlow, Range},
    path::{Path, PathBuf},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;

use crate::{
    EntryKind, Error, Identity, Io, Log, NotAppended, Options, Reader, RealIo, Writer,
    format::directory::foreign_file,
    writer::group_commit::{End, Pushed},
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
}

/// A record that was [pushed](Journal::push). Call [`wait`](Self::wait) or `.await` it to learn that the record is
/// durable. Any async runtime can await it, and dropping it does not cancel the record.
#[derive(Debug)]
pub struct Ticket<'a> {
    journal: &'a Journal,
    index: u64,
    pushed: Pushed,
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
        Ok(Self { writer, dir: dir.to_owned(), record_bytes_max })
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
        let longest = payloads.iter().map(Bytes::len).max().unwrap_or(0);
        let last =
            self.queue(longest, || self.writer.append(TERM, EntryKind::Command, &payloads))?;
        Ok(last + 1 - payloads.len() as u64..last + 1)
    }

    /// Queues a record without waiting for the disk. The records that are pushed before the first wait share one sync.
    /// If nobody waits, they are written within a few milliseconds.
    ///
    /// This blocks only while [`Options::queue_bytes_max`] bytes are waiting for the disk.
    ///
    /// # Errors
    /// [`JournalError::TooLarge`], or the error that has stopped the journal.
    pub fn push(&self, record: impl AsRef<[u8]>) -> Result<Ticket<'_>, JournalError> {
        let record = record.as_ref();
        let (index, pushed) = self.queue(record.len(), || self.writer.push(TERM, record))?;
        Ok(Ticket { journal: self, index, pushed })
    }

    /// Repeats `attempt` until the queue has space. `bytes` is the size of its longest record.
    fn queue<T>(
        &self,
        bytes: usize,
        attempt: impl Fn() -> Result<T, NotAppended>,
    ) -> Result<T, JournalError> {
        if bytes > self.record_bytes_max {
            return Err(JournalError::TooLarge { bytes, limit: self.record_bytes_max });
        }
        let failed = |error| JournalError::of(error, &self.dir);
        loop {
            match attempt() {
                Ok(queued) => return Ok(queued),
                Err(NotAppended::Busy) => self.writer.purger().settle().map_err(failed)?,
                Err(NotAppended::Failed(error)) => return Err(failed(error)),
            }
        }
    }

    /// The indexes of the records that can be read.
    #[must_use]
    pub fn indexes(&self) -> Range<u64> {
        self.writer.reader().bounds().0..self.writer.commit().durable_index() + 1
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
                match self.read(index, end, |reader| reader.read(index, end - 1, READ_BYTES)) {
                    Ok(entries) => buffered = entries.into_iter(),
                    Err(error) => return Some(Err(error)),
                }
            }
            next = Some(index + 1);
            buffered.next().map(|entry| Ok((index, entry.payload)))
        })
    }

    /// Passes the same records as [`read_from`](Self::read_from) to `visit`. It only lends their bytes, which makes it
    /// the fastest way to replay a journal.
    ///
    /// # Errors
    /// The first error of `visit` or of the journal.
    pub fn scan<E: From<JournalError>>(
        &self,
        index: u64,
        mut visit: impl FnMut(u64, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let end = self.indexes().end;
        if index == end {
            return Ok(());
        }
        let scanned = self.read(index, end, |reader| {
            reader.scan(index, end - 1, |entry| match visit(entry.index, entry.payload) {
                Ok(()) => ControlFlow::Continue(()),
                Err(error) => ControlFlow::Break(error),
            })
        })?;
        scanned.break_value().map_or(Ok(()), Err)
    }

    /// Calls `read` if `index` is a record before `end`.
    fn read<T>(
        &self,
        index: u64,
        end: u64,
        read: impl FnOnce(Reader) -> Result<T, Error>,
    ) -> Result<T, JournalError> {
        let out_of_range = |index| JournalError::OutOfRange { index, indexes: self.indexes() };
        match (1..end).contains(&index).then(|| read(self.writer.reader())) {
            None => Err(out_of_range(index)),
            Some(Err(Error::Purged { index, .. })) => Err(out_of_range(index)),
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
    /// records. Dropping the journal instead writes the pushed records, and is otherwise like a crash.
    ///
    /// # Errors
    /// An I/O error, including an earlier one.
    pub fn close(mut self) -> Result<(), JournalError> {
        self.writer.end(End::Stop).map_err(|error| JournalError::of(error, &self.dir))
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        // There is no caller left to report an error to.
        drop(self.writer.purger().settle());
    }
}

impl Ticket<'_> {
    /// The record's index. If the record does not become durable, a later run may give the index to another one.
    #[must_use]
    pub const fn index(&self) -> u64 {
        self.index
    }

    /// Blocks until the record and all earlier ones are durable, and returns its index. If the journal is idle, this
    /// thread writes and syncs them.
    ///
    /// # Errors
    /// The record may or may not be stored, and the journal must be opened again.
    pub fn wait(self) -> Result<u64, JournalError> {
        self.result(self.journal.writer.commit().wait(self.pushed))
    }

    fn result(&self, outcome: Result<(), Error>) -> Result<u64, JournalError> {
        outcome.map(|()| self.index).map_err(|error| JournalError::of(error, &self.journal.dir))
    }
}

impl Future for Ticket<'_> {
    type Output = Result<u64, JournalError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let outcome = self.journal.writer.commit().poll(self.pushed, context.waker());
        outcome.map(|outcome| self.result(outcome))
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
