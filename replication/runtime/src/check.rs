//! The check that a stored state loads again.
//!
//! Replication is no defense against a bug in writing or loading checkpoints, because all nodes run the same code on
//! the same entries. A node therefore loads each new checkpoint before it gives up anything on its account. An
//! application can check its backups in the same way.
//!
//! That covers one version. Across versions, a loaded state is compared with its stored bytes (`check/encoding.rs`),
//! and a node's checkpoints with those of the voters (`check/findings.rs`). A checkpoint that they do not confirm is
//! computed a second time (`check/replay.rs`).
//!
//! Invariants:
//! - at most one loaded copy of the state exists at a time;
//! - a panic or a lack of memory fails the check, and not the node;
//! - a load that ends the process is retried once, and after that only with a long backoff.

mod encoding;
mod findings;
mod marker;
mod memory;
mod replay;

use std::{
    cell::Cell,
    io::ErrorKind,
    panic::{self, AssertUnwindSafe},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use election::Micros;
use serde::{Deserialize, Serialize};
use wal::Io;

use self::marker::Marker;
pub(crate) use self::{
    encoding::Digest,
    findings::{Findings, Outvoted},
    marker::MarkerFile,
    replay::{Replay, Replayed},
};
pub use self::{
    encoding::{Encoding, compare_encoding},
    memory::{Memory, MemoryWatch},
};
use crate::{StateMachine, clock::Clock, error::StateError, setup::Tuning};

/// An ordinary crash can fall into a load, so only this many in a row are blamed on it.
const CRASHES_MIN: u64 = 2;
/// The pause after such crashes doubles with each further one, at most this many times.
const CRASH_DOUBLINGS_MAX: u64 = 7;
/// The longest reason that a status report carries.
const REASON_BYTES_MAX: usize = 400;

/// A checkpoint that failed its check. The node keeps its last good checkpoint and the whole log after it, so nothing
/// is lost. But the log grows, and nothing more is erased, until a checkpoint passes.
// Sent between nodes as postcard, which is positional. Do not add, reorder or skip fields.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct CheckpointFailure {
    /// The checkpoint's log index.
    pub index: u64,
    /// The cause and its fix, in English.
    pub reason: String,
}

impl CheckpointFailure {
    pub(crate) fn new(index: u64, error: &impl ToString) -> Self {
        let mut reason = error.to_string();
        reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        Self { index, reason }
    }
}

/// The reason why a stored state cannot be relied on.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum CheckError {
    #[error(
        "the state cannot be encoded ({0}); report this bug, and upgrade to a version that fixes it"
    )]
    Unwritable(String),
    #[error(
        "the state does not load ({0}); report this bug, and upgrade to a version that fixes it"
    )]
    Unloadable(String),
    #[error(
        "the loaded state differs in {0}; report this bug, and upgrade to a version that fixes it"
    )]
    Differs(String),
    #[error(
        "the loaded state does not encode to the stored bytes, so this version may drop data when it loads; report \
         this bug, and go back to the previous version or upgrade to one that fixes it"
    )]
    Lossy,
    #[error(
        "the state differs from that of most voters. Damage since the last checkpoint is rebuilt automatically. If this \
         lasts, run the same version on all nodes; if it still lasts, report this bug, keep a copy of the affected node's \
         data directory, and replace it like a lost disk"
    )]
    Outvoted,
    #[error(
        "the state differs from a replay of the log, so the node rebuilds it. If this repeats, either the host's memory \
         is faulty, so test it, or applying commands is not deterministic, so report this bug"
    )]
    Unreproduced,
    #[error(
        "writing or loading the state panicked; report this bug, and upgrade to a version that fixes it"
    )]
    Panicked,
    #[error(
        "loading a copy of the state needs about {} MB of memory, and {} MB are available; add memory, or set \
         `verify_checkpoints = false`",
        .needed.div_ceil(1_000_000),
        .available / 1_000_000
    )]
    NoMemory { needed: u64, available: u64 },
    #[error(
        "the process ended {0} times while it loaded a copy of the state; if it ran out of memory, add some or set \
         `verify_checkpoints = false`, and otherwise report this bug. Checks are paused for now; a clean restart resumes \
         them"
    )]
    Crashed(u64),
    #[error("a copy of the database cannot be written ({0}); check the disk and its free space")]
    Database(String),
    #[error("the disk returns other bytes than were written; replace it")]
    Disk,
}

impl CheckError {
    pub(crate) fn of_encoding(error: &wal::Error) -> Self {
        let cause = std::error::Error::source(error);
        Self::Unwritable(cause.map_or_else(|| error.to_string(), ToString::to_string))
    }

    pub(crate) fn of_load(error: StateError) -> Self {
        match error {
            StateError::LoaderPanicked { .. } | StateError::Panicked { .. } => Self::Panicked,
            StateError::Database { source, .. } => Self::Database(source.to_string()),
            StateError::InvalidCheckpoint(reason) | StateError::UnreadableCheckpoint(reason) => {
                Self::Unloadable(reason)
            }
            StateError::Log(_) | StateError::UnreadableCommand { .. } | StateError::NoState => {
                Self::Unloadable(error.to_string())
            }
        }
    }

    /// Whether the cause is the host's memory or disk, and not the state.
    pub(crate) const fn is_of_host(&self) -> bool {
        matches!(self, Self::NoMemory { .. } | Self::Crashed(_) | Self::Database(_) | Self::Disk)
    }
}

/// Names a part in which a loaded state differs from the one that was written.
pub(crate) fn difference<S: StateMachine>(state: &S, loaded: &S) -> Option<String> {
    let part = |differs: bool, name: &str| differs.then(|| name.to_owned());
    state
        .difference(loaded)
        .or_else(|| part(loaded.hash() != state.hash(), "its hash"))
        .or_else(|| part(loaded.live() != state.live(), "its live entries"))
}

/// Runs the loads of one node.
#[derive(Debug)]
pub struct StateCheck {
    /// The lock is held while a copy exists.
    marker: Mutex<Marker>,
    memory: Arc<dyn Memory>,
    clock: Arc<Clock>,
    /// The end of the backoff after crashes.
    resumes_at: Micros,
}

impl StateCheck {
    /// Continues from the marker in this data directory.
    pub fn new(
        io: Arc<dyn Io>,
        memory: Arc<dyn Memory>,
        clock: Arc<Clock>,
        tuning: &Tuning,
    ) -> Self {
        let marker = Marker::read(io);
        let doublings = marker.unfinished_loads().checked_sub(CRASHES_MIN);
        let pause =
            doublings.map_or(0, |count| tuning.crash_backoff.0 << count.min(CRASH_DOUBLINGS_MAX));
        let resumes_at = clock.monotonic().plus(Micros(pause));
        Self { marker: Mutex::new(marker), memory, clock, resumes_at }
    }

    /// Runs `load`, which loads a state from about `bytes` bytes, compares it, and drops it. It must pass each chunk to
    /// the watch first. This blocks while another copy exists.
    ///
    /// # Errors
    /// The check has failed.
    pub fn run<T>(
        &self,
        bytes: u64,
        load: impl FnOnce(&MemoryWatch<'_>) -> Result<T, CheckError>,
    ) -> Result<T, CheckError> {
        let mut marker = self.marker();
        let crashes = marker.unfinished_loads();
        if self.clock.monotonic() < self.resumes_at {
            return Err(CheckError::Crashed(crashes));
        }
        marker.set_unfinished_loads(crashes.saturating_add(1));
        let watch = MemoryWatch::new(&*self.memory, bytes);
        let loaded = catch_panic(|| load(&watch));
        self.memory.release();
        marker.set_unfinished_loads(0);
        watch.shortage().map_or(loaded?, Err)
    }

    /// Runs a load that the node cannot do without, once no other copy exists.
    pub(crate) fn exclusively<T>(&self, load: impl FnOnce() -> T) -> T {
        let _marker = self.marker();
        load()
    }

    /// Whether checkpoints were left out, in this run or an earlier one, and have not been made up for.
    pub(crate) fn is_behind(&self) -> bool {
        self.marker().is_behind()
    }

    pub(crate) fn set_behind(&self, is_behind: bool) {
        self.marker().set_behind(is_behind);
    }

    /// Lets the next start try at once. An operator who stops the node may have added memory or upgraded it.
    pub(crate) fn on_graceful_stop(&self) {
        // A load that holds the lock has already ended the backoff.
        if let Ok(mut marker) = self.marker.try_lock() {
            let crashes = marker.unfinished_loads().min(CRASHES_MIN - 1);
            marker.set_unfinished_loads(crashes);
        }
    }

    fn marker(&self) -> MutexGuard<'_, Marker> {
        self.marker.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns up to so many bytes of a checkpoint from an offset, and no bytes at its end.
pub(crate) type ReadCheckpoint<'a> = &'a dyn Fn(u64, usize) -> Result<Bytes, wal::Error>;

/// Lets `load` read a checkpoint for as long as the memory suffices. The application's loader may turn an error of the
/// disk into one of its own, so the real one is returned here, with its offset.
pub(crate) fn load_watched<T>(
    watch: &MemoryWatch<'_>,
    read: impl Fn(u64, usize) -> Result<Bytes, wal::Error>,
    load: impl FnOnce(ReadCheckpoint<'_>) -> T,
) -> Result<T, (u64, wal::Error)> {
    let disk_error = Cell::new(None);
    let loaded = load(&|offset, bytes_max| {
        let chunk = read(offset, bytes_max).map_err(|it| disk_error.set(Some((offset, it))));
        chunk.ok().filter(|chunk| watch.admits(chunk.len())).ok_or_else(|| wal::Error::Io {
            action: "load",
            path: "the checkpoint".into(),
            source: ErrorKind::Other.into(),
        })
    });
    disk_error.take().map_or(Ok(loaded), Err)
}

/// Runs the application's code on a copy of the state, which a panic therefore cannot damage. The panic's message
/// may hold users' data, so it goes only to standard error.
pub(crate) fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, CheckError> {
    panic::catch_unwind(AssertUnwindSafe(work)).or(Err(CheckError::Panicked))
}

#[cfg(test)]
mod tests;
