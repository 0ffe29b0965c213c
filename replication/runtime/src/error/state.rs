//! Errors in rebuilding the state from the log, history and checkpoints.

use std::{io, path::PathBuf};

/// A fatal error in building the state. The node must not respond to anything after one.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// The log could not be read.
    #[error("write-ahead log")]
    Log(#[from] wal::Error),
    /// A committed entry that this version cannot apply. Skipping it would make the replicas diverge.
    #[error(
        "log entry {index} is not a command that this version understands ({reason}): run the version that \
         the other nodes run"
    )]
    UnreadableCommand {
        /// The entry's index.
        index: u64,
        /// The decoding error.
        reason: String,
    },
    /// A bug in the state machine.
    #[error(
        "the state machine panicked at log entry {index} ({kind}); no data was changed. Every node stops there until it \
         runs a version that fixes the bug"
    )]
    Panicked {
        /// The entry's index.
        index: u64,
        /// The command's position in the entry, or `None` if no command of it is to blame.
        position: Option<usize>,
        /// The kind of command, without any user's text.
        kind: String,
    },
    /// A checkpoint with valid checksums that this version should understand, but whose state breaks an invariant.
    #[error(
        "a checkpoint fails validation ({0}): keep the data directory, and report this as a bug"
    )]
    InvalidCheckpoint(String),
    /// A bug in the loader.
    #[error(
        "the state machine panicked while it loaded the checkpoint at index {index}; no data was changed. Run a version \
         that fixes the bug"
    )]
    LoaderPanicked {
        /// The checkpoint's index.
        index: u64,
    },
    /// The database of a state on disk cannot be read or written.
    #[error(
        "the database in {} has failed; no command is lost. Check the disk and its free space, then open the node \
         again, which rebuilds a corrupted database",
        path.display()
    )]
    Database {
        /// Its directory.
        path: PathBuf,
        /// The application's error.
        source: io::Error,
    },
    /// A checkpoint with valid checksums that this version cannot decode.
    #[error("a checkpoint cannot be read ({0}): run the version that the other nodes run")]
    UnreadableCheckpoint(String),
    /// No checkpoint can be read, and the log does not reach back to the beginning.
    #[error(
        "no checkpoint can be read, and earlier log entries were purged: the data can only be restored from \
         another node or a backup"
    )]
    NoState,
}
