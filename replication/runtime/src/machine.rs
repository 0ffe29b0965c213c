//! The trait that an application implements, and the types in its signatures.

mod checkpoint_io;

use std::{fmt, io, path::Path};

use bytes::Bytes;
use wal::IndexSet;

pub(crate) use self::checkpoint_io::ENCODE;
pub use self::checkpoint_io::{CheckpointError, Chunks, Sink};

/// A deterministic state machine, which every node builds from the same commands in the same order.
///
/// The same commands must give the same state, outcomes and checkpoint bytes on every node. An implementation
/// therefore uses no clock, randomness, file or hash order. [`testing::check`](crate::testing::check) finds such
/// mistakes. Reads and later commands wait for `apply`, and for the `clone` that each checkpoint takes.
pub trait StateMachine: Clone + Send + Sync + 'static {
    /// The result of a command, which its proposer receives.
    type Outcome: Clone + Send;
    /// A description of a command's effect, for the [`Observer`](crate::Observer). Use `()` if you have none.
    type Event: Send;

    /// The feature level to which a cluster rises even while an operator holds it. Set it to the lowest level that this
    /// version still serves.
    const FLOOR_LEVEL: u16 = 0;

    /// Whether the state is a database in [`Chunks::directory`], instead of a value in memory. The guide's section
    /// [A state on disk](crate::guide#a-state-on-disk) has the rules.
    ///
    /// Such a state implements [`flush`](Self::flush) and [`reopen`](Self::reopen), and has no [`live`](Self::live)
    /// commands. Its clones are read-only snapshots as of the last `flush`, which other threads read meanwhile.
    const IS_ON_DISK: bool = false;

    /// Applies a committed command. `time_us` is the leader's estimate of the time, in microseconds since 1970.
    ///
    /// # Errors
    /// Only for a command that a newer version of the application understands. The node then stops. To refuse a
    /// command, return an outcome that says so. A panic also stops the node, with an error that names the command.
    fn apply(
        &mut self,
        index: u64,
        time_us: u64,
        command: &[u8],
    ) -> Result<Applied<Self>, Unsupported>;

    /// Writes the whole state, and not a reference to a file: other nodes and backups get only these bytes. This usually
    /// runs on a clone, on a background thread.
    ///
    /// # Errors
    /// Any error from `out`, or a serializer's error as [`Sink::error`].
    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), wal::Error>;

    /// Reads what [`write_checkpoint`](Self::write_checkpoint) wrote. `level` is the cluster's feature level at that
    /// point.
    ///
    /// # Errors
    /// Any error from `chunks`, or bytes that are not a state.
    fn read_checkpoint(chunks: Chunks<'_>, level: u16) -> Result<Self, CheckpointError>;

    /// Ends a batch of a [state on disk](Self::IS_ON_DISK): commits its changes and `index` in one transaction. It is
    /// also called after `read_checkpoint`, and may be called without changes, or with the same index again.
    ///
    /// A crash may lose the last batches, but not a part of one. To avoid a rebuild after a crash, sync in the first
    /// call after `read_checkpoint` or [`Marker::Checkpoint`]. Dropping the state closes the database, which should sync
    /// the flushed batches, and must discard any other changes.
    ///
    /// # Errors
    /// An I/O error, also one that `apply` has saved. The node stops before any outcome of the batch is sent. Its next
    /// start rebuilds the database, unless the error's kind is `StorageFull`.
    fn flush(&mut self, _index: u64) -> io::Result<()> {
        Ok(())
    }

    /// Opens the database that `read_checkpoint` has created in `directory`, and returns it with the index that `flush`
    /// has stored. After `None`, for example for another schema, the node rebuilds it from a checkpoint and the log.
    ///
    /// # Errors
    /// The database does not open. The node logs that, and rebuilds it.
    fn reopen(_directory: &Path) -> io::Result<Option<(Self, u64)>> {
        Ok(None)
    }

    /// Names a part of the state in which `loaded` differs, or returns `None` if the two are the same.
    ///
    /// A node reads each new checkpoint back, and compacts its log only if [`hash`](Self::hash), [`live`](Self::live)
    /// and this method find no difference. Implement it with `==`, because a hash that is itself stored in the
    /// checkpoint misses a field that is not. The name appears in logs, so it must contain no confidential data.
    fn difference(&self, loaded: &Self) -> Option<String>;

    /// Declares that the checkpoint of this state is canonical: every node and every version of the application encodes
    /// it to the same bytes, also after loading it. `level` is the cluster's feature level at that checkpoint.
    ///
    /// A node encodes each loaded state again, and compares its checkpoints with those of the voters. If this returns
    /// true, it relies on a checkpoint only after a second computation has given the same bytes. A version whose loader
    /// drops a field then destroys nothing, and a damaged state is rebuilt. Otherwise a mismatch is only a warning,
    /// and the log is purged nevertheless. Return false only if the bytes can vary, as those of a `HashMap` do.
    fn is_canonical(&self, level: u16) -> bool;

    /// Whether concurrent commands may share a log entry, and so an index and a time, at this feature level. That is
    /// much faster under load. Such a state has no [`live`](Self::live) commands.
    ///
    /// If the program already has a cluster, raise `Options::level`, and return true only from that level on, in every
    /// later version too. The guide's section [Shared entries](crate::guide#shared-entries) has the rules.
    #[must_use]
    fn shares_entries(_level: u16) -> bool {
        false
    }

    /// Receives the stored commands after this state when a node opens, before it applies any or contacts its peers. A
    /// version that would misread them can refuse here, while the previous one can still open the directory.
    ///
    /// # Errors
    /// A command that `apply` would find unsupported. `open` then fails.
    fn check_commands(
        &self,
        _commands: &mut dyn Iterator<Item = Bytes>,
    ) -> Result<(), Unsupported> {
        Ok(())
    }

    /// Receives an entry that is not a command.
    fn pass(&mut self, _index: u64, _marker: Marker) {}

    /// Returns a hash of the state. Nodes compare their hashes several times a second, and one that differs from the
    /// majority stops. Keep a running hash: it is called after every entry, and a difference must last to be noticed.
    fn hash(&self) -> Option<u64> {
        None
    }

    /// Returns the indexes of the commands that must stay readable after the log is compacted. An index that has left
    /// the set must never return to it. Mark large commands [as bulk data](IndexSet::with_bulk) if they add up to many
    /// gigabytes.
    fn live(&self) -> IndexSet {
        IndexSet::default()
    }

    /// Returns the times that the state has reached or is waiting for.
    fn times(&self) -> Times {
        Times::default()
    }

    /// Names the kind of a command, for the report of a panic in `apply`. It must contain no confidential data.
    #[must_use]
    fn describe(command: &[u8]) -> String {
        format!("a command of {} bytes", command.len())
    }

    /// Whether a command takes at most a few milliseconds in any state. Only such commands are applied on the thread
    /// that sends the heartbeats, which saves a lone client the time to wake another one.
    #[must_use]
    fn is_quick(_command: &[u8]) -> bool {
        true
    }

    /// Whether a command is still accepted when the disks are nearly full, because it frees space.
    #[must_use]
    fn may_use_reserve(_command: &[u8]) -> bool {
        false
    }
}

/// The result of [`StateMachine::apply`].
#[non_exhaustive]
pub struct Applied<S: StateMachine> {
    /// The outcome for the proposer.
    pub outcome: S::Outcome,
    /// The event for the observer.
    pub event: Option<S::Event>,
    /// The bytes that the command counts toward the next checkpoint. The default is its size.
    pub weight: Option<usize>,
}

impl<S: StateMachine> Applied<S> {
    /// Creates a result without an event.
    pub const fn new(outcome: S::Outcome) -> Self {
        Self { outcome, event: None, weight: None }
    }
}

impl<S: StateMachine> fmt::Debug for Applied<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Applied").field("weight", &self.weight).finish_non_exhaustive()
    }
}

/// A command that this version of the application cannot decode, with the reason.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct Unsupported(pub String);

/// A log entry that is not a command.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Marker {
    /// The first entry of a new leader, or an entry whose commands a recovery leaves out.
    NoOp,
    /// A new configuration of the cluster, with its feature level.
    Level(u16),
    /// Every node writes a checkpoint of the state after this entry.
    Checkpoint,
}

/// The result of [`StateMachine::times`], in microseconds.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Times {
    /// The newest time in the state, since 1970, or 0 if it keeps none.
    pub log_time_us: u64,
    /// The time by which the next checkpoint is due, since 1970. Commands are erased only after checkpoints.
    pub checkpoint_due_us: Option<u64>,
    /// The period within which commands that are no longer live should leave the disks. The default is a day.
    pub erase_within_us: u64,
}

impl Default for Times {
    fn default() -> Self {
        Self { log_time_us: 0, checkpoint_due_us: None, erase_within_us: 86_400_000_000 }
    }
}

/// A state machine must decide how its checkpoints are checked.
///
/// ```
/// # use replicated_log::*;
/// #[derive(Clone)]
/// struct Empty;
///
/// impl StateMachine for Empty {
/// #   type Outcome = ();
/// #   type Event = ();
/// #   fn apply(&mut self, _: u64, _: u64, _: &[u8]) -> Result<Applied<Self>, Unsupported> { Ok(Applied::new(())) }
/// #   fn write_checkpoint(&self, _: &mut Sink<'_>) -> Result<(), LogError> { Ok(()) }
/// #   fn read_checkpoint(_: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> { Ok(Self) }
///     fn is_canonical(&self, _: u16) -> bool { true }
///     fn difference(&self, _: &Self) -> Option<String> { None }
/// }
/// ```
///
/// ```compile_fail,E0046
/// # use replicated_log::*;
/// #[derive(Clone)]
/// struct Empty;
///
/// impl StateMachine for Empty {
/// #   type Outcome = ();
/// #   type Event = ();
/// #   fn apply(&mut self, _: u64, _: u64, _: &[u8]) -> Result<Applied<Self>, Unsupported> { Ok(Applied::new(())) }
/// #   fn write_checkpoint(&self, _: &mut Sink<'_>) -> Result<(), LogError> { Ok(()) }
/// #   fn read_checkpoint(_: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> { Ok(Self) }
///     fn is_canonical(&self, _: u16) -> bool { true }
/// }
/// ```
///
/// ```compile_fail,E0046
/// # use replicated_log::*;
/// #[derive(Clone)]
/// struct Empty;
///
/// impl StateMachine for Empty {
/// #   type Outcome = ();
/// #   type Event = ();
/// #   fn apply(&mut self, _: u64, _: u64, _: &[u8]) -> Result<Applied<Self>, Unsupported> { Ok(Applied::new(())) }
/// #   fn write_checkpoint(&self, _: &mut Sink<'_>) -> Result<(), LogError> { Ok(()) }
/// #   fn read_checkpoint(_: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> { Ok(Self) }
///     fn difference(&self, _: &Self) -> Option<String> { None }
/// }
/// ```
#[cfg(doctest)]
struct RequiredChecks;
