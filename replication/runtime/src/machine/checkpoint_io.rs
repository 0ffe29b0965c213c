//! The streams through which a state machine writes and reads its checkpoints.
//!
//! A serializer turns an `io::Error` into an error of its own, or drops it. Both streams therefore keep the disk's real
//! error, which decides whether the node retries or repairs.

use std::{fmt, io, iter, mem, path::Path};

use bytes::{Buf as _, Bytes};

use super::StateMachine;

/// The action of the errors that [`Sink::error`] makes.
pub(crate) const ENCODE: &str = "encode";

type Destination<'a> = &'a mut (dyn FnMut(&[u8]) -> Result<(), wal::Error> + Send + Sync);

/// The destination of a checkpoint. It is buffered, and implements [`io::Write`] for serializers.
pub struct Sink<'a> {
    destination: Destination<'a>,
    failure: &'a mut Option<wal::Error>,
}

impl Sink<'_> {
    pub(crate) fn fill<S: StateMachine>(
        state: &S,
        destination: Destination<'_>,
    ) -> Result<(), wal::Error> {
        if S::IS_ON_DISK && state.live().next(0).is_some() {
            return Err(Self::error("a state on disk must have no `live` commands"));
        }
        let mut failure = None;
        let written = state.write_checkpoint(&mut Sink { destination, failure: &mut failure });
        failure.map_or(written, Err)
    }

    /// Encodes a small state in memory.
    pub(crate) fn collect(state: &impl StateMachine) -> Result<Bytes, wal::Error> {
        let mut bytes = Vec::new();
        Sink::fill(state, &mut |more| {
            bytes.extend_from_slice(more);
            Ok(())
        })?;
        Ok(bytes.into())
    }

    /// Appends bytes to the checkpoint.
    ///
    /// # Errors
    /// The disk is full or has failed.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), wal::Error> {
        (self.destination)(bytes)
    }

    /// Converts a serializer's error, as in `serde_json::to_writer(out, self).map_err(Sink::error)`. Unless the disk has
    /// caused it, the node keeps serving and reports a [`CheckpointFailure`](crate::CheckpointFailure).
    pub fn error(error: impl fmt::Display) -> wal::Error {
        wal::Error::Io {
            action: ENCODE,
            path: "the state".into(),
            source: io::Error::other(error.to_string()),
        }
    }
}

impl io::Write for Sink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.failure.is_none() {
            *self.failure = (self.destination)(bytes).err();
        }
        self.failure
            .as_ref()
            .map_or(Ok(bytes.len()), |error| Err(io::Error::other(error.to_string())))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl fmt::Debug for Sink<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sink").finish_non_exhaustive()
    }
}

/// The bytes of a checkpoint, with verified checksums. Iterate over its chunks, which do not end where the writes did,
/// or use it as a buffered [`io::Read`].
pub struct Chunks<'a> {
    source: &'a mut dyn Iterator<Item = Result<Bytes, wal::Error>>,
    /// The part of a chunk that `read` has not returned yet.
    rest: Bytes,
    directory: &'a Path,
    failure: &'a mut Option<wal::Error>,
}

impl<'a> Chunks<'a> {
    /// Loads a state. One on disk goes into `directory`, and stores `index`.
    pub(crate) fn load<S: StateMachine>(
        source: &mut dyn Iterator<Item = Result<Bytes, wal::Error>>,
        level: u16,
        directory: &Path,
        index: u64,
    ) -> Result<S, CheckpointError> {
        let mut failure = None;
        let chunks = Chunks { source, rest: Bytes::new(), directory, failure: &mut failure };
        let loaded = S::read_checkpoint(chunks, level);
        let mut loaded = failure.map_or(loaded, |error| Err(error.into()))?;
        if S::IS_ON_DISK {
            loaded.flush(index).map_err(CheckpointError::Database)?;
        }
        Ok(loaded)
    }

    /// Returns an empty directory, in which a [state on disk](StateMachine::IS_ON_DISK) creates its database. The
    /// path never changes, so `clone` can open the database again. The library deletes the directory when it is no
    /// longer needed. For a state in memory, the path is empty.
    #[must_use]
    pub const fn directory(&self) -> &'a Path {
        self.directory
    }

    /// Reads all remaining chunks into memory.
    ///
    /// # Errors
    /// The checkpoint is damaged, or the disk has failed.
    pub fn concat(self) -> Result<Vec<u8>, wal::Error> {
        let mut bytes = Vec::new();
        for chunk in self {
            bytes.extend_from_slice(&chunk?);
        }
        Ok(bytes)
    }

    // `Iterator` and `Read` share the next three names. These methods keep the calls unambiguous.

    /// Borrows the chunks, as an iterator or as a reader.
    pub const fn by_ref(&mut self) -> &mut Self {
        self
    }

    /// Calls [`Iterator::take`], which counts chunks. For bytes, call `Read::take(chunks, limit)`.
    pub fn take(self, chunks: usize) -> iter::Take<Self> {
        Iterator::take(self, chunks)
    }

    /// Calls [`Iterator::chain`].
    pub fn chain<I: IntoIterator<Item = Result<Bytes, wal::Error>>>(
        self,
        next: I,
    ) -> iter::Chain<Self, I::IntoIter> {
        Iterator::chain(self, next)
    }
}

impl Iterator for Chunks<'_> {
    type Item = Result<Bytes, wal::Error>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() { self.source.next() } else { Some(Ok(mem::take(&mut self.rest))) }
    }
}

impl io::Read for Chunks<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty()
            && let Some(chunk) = self.source.next()
        {
            self.rest =
                chunk.map_err(|error| io::Error::other(self.failure.insert(error).to_string()))?;
        }
        let count = buffer.len().min(self.rest.len());
        self.rest.copy_to_slice(&mut buffer[..count]);
        Ok(count)
    }
}

impl fmt::Debug for Chunks<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Chunks").finish_non_exhaustive()
    }
}

/// An error of [`StateMachine::read_checkpoint`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CheckpointError {
    /// The bytes could not be read. If they are damaged, the node uses another copy.
    #[error(transparent)]
    Read(#[from] wal::Error),
    /// A newer version of the application wrote the checkpoint.
    #[error("{0}")]
    Unsupported(String),
    /// The bytes are not a valid state. The node tries its older checkpoint.
    #[error("{0}")]
    Malformed(String),
    /// The database of a state on disk cannot be written, for example because the disk is full.
    #[error("the database cannot be written: {0}")]
    Database(io::Error),
}

impl CheckpointError {
    /// Converts a database's error, as in `transaction.commit().map_err(CheckpointError::database)`.
    pub fn database(error: impl fmt::Display) -> Self {
        Self::Database(io::Error::other(error.to_string()))
    }

    /// Converts a deserializer's error, as in `serde_json::from_reader(chunks).map_err(CheckpointError::malformed)`.
    pub fn malformed(error: impl fmt::Display) -> Self {
        Self::Malformed(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::{
        assert_matches,
        io::{Read as _, Write as _},
    };

    use super::*;
    use crate::{Applied, Unsupported};

    /// A state whose serializer hides the disk's errors.
    #[derive(Clone, Debug, PartialEq)]
    struct Careless(Vec<u8>);

    impl StateMachine for Careless {
        type Outcome = ();
        type Event = ();

        fn apply(&mut self, _: u64, _: u64, _: &[u8]) -> Result<Applied<Self>, Unsupported> {
            Ok(Applied::new(()))
        }

        fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), wal::Error> {
            io::BufWriter::new(out).write_all(&self.0).map_err(Sink::error)
        }

        fn read_checkpoint(mut chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
            chunks.by_ref().read_exact(&mut [0; 3]).map_err(CheckpointError::malformed)?;
            Ok(Self(chunks.concat()?))
        }

        fn is_canonical(&self, _: u16) -> bool {
            false
        }

        fn difference(&self, _: &Self) -> Option<String> {
            None
        }
    }

    #[test]
    fn the_error_of_the_disk_survives_a_serializer() {
        let written = Sink::fill(&Careless(vec![1]), &mut |_| Err(wal::Error::Poisoned));
        assert_matches!(written, Err(wal::Error::Poisoned));
        let loaded = Chunks::load::<Careless>(
            &mut iter::once(Err(wal::Error::Poisoned)),
            0,
            Path::new(""),
            0,
        );
        assert_matches!(loaded, Err(CheckpointError::Read(wal::Error::Poisoned)));
    }

    #[test]
    fn iterating_continues_where_reading_has_stopped() {
        let mut source = ["ab", "", "cde", "f"].into_iter().map(|chunk| Ok(chunk.into()));
        assert_eq!(Chunks::load::<Careless>(&mut source, 0, Path::new(""), 0).unwrap().0, b"def");
    }
}
