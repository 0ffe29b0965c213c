//! Fatal errors. The node must not respond to anything after one.

mod state;

use std::io;

use election::NodeId;
use replication::{Fork, Halt};

pub use self::state::StateError;
use crate::file_error::FileError;

/// A fatal error of a running node.
#[derive(Debug, thiserror::Error)]
pub enum CoreError {
    /// The state cannot be brought up to date.
    #[error(transparent)]
    State(#[from] StateError),
    /// A log write or fsync failed. The state of the disk is unknown until a restart, so nothing more may be sent.
    #[error("the log failed ({0}): check the disk, then start the node again")]
    LogFailed(String),
    /// This node's state differs from the majority's at the same index.
    #[error(
        "state diverged from the majority of voters at index {index}; this node has stopped. Its log is kept \
         and replayed at the next start. If this happens again, check that the state machine is deterministic"
    )]
    DivergedState { index: u64 },
    /// Nodes have different states at the same index, and no state has a majority.
    #[error(
        "the nodes have different states at index {index} and none has a majority; all nodes stop serving. \
         Their logs are kept and replayed at the next start. If this happens again, keep a copy of every data \
         directory"
    )]
    SplitState { index: u64 },
    /// Consensus halted on this node.
    #[error("{}", describe(*.node, .halt))]
    Halted { node: NodeId, halt: Halt },
    /// A component exited without reporting an error.
    #[error("the {0} ended unexpectedly")]
    Ended(&'static str),
}

impl From<wal::Error> for CoreError {
    fn from(error: wal::Error) -> Self {
        Self::State(error.into())
    }
}

/// The reason why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The log cannot be opened, read or written.
    #[error("write-ahead log")]
    Log(#[from] wal::Error),
    #[error(transparent)]
    Core(#[from] CoreError),
    #[error(transparent)]
    File(#[from] FileError),
    /// A configuration entry that this version cannot read.
    #[error(
        "cannot decode the configuration in log entry {index} ({reason}): run the same version as the other \
         nodes"
    )]
    UnreadableConfig { index: u64, reason: String },
    #[cfg(feature = "tokio")]
    #[error("peer transport")]
    Transport(#[from] replication::quic::StartError),
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
}

impl From<StateError> for StartError {
    fn from(error: StateError) -> Self {
        Self::Core(error.into())
    }
}

impl StartError {
    /// Whether the node has a log but no state, which a resynchronization from a peer can fix.
    #[must_use]
    pub const fn needs_resync(&self) -> bool {
        matches!(self, Self::Core(CoreError::State(StateError::NoState)))
    }
}

/// Describes the cause of a halt and the fix.
fn describe(node: NodeId, halt: &Halt) -> String {
    let rejoin = format!(
        "To rejoin, keep this directory aside, give node {node} a new one (`create_node`), and admit it with \
         `Change::Replace`"
    );
    match halt {
        Halt::BoundElsewhere { by, bound } => format!(
            "node {by} knows this node with another disk ({bound}): this node was started elsewhere before, or its \
             log was deleted. Nothing was changed. {rejoin}"
        ),
        Halt::Removed => format!(
            "node {node} was removed from the cluster or replaced: do not start it with this directory again"
        ),
        Halt::TooOld { level } => format!(
            "the cluster is at feature level {level}, which this version does not support: nothing was changed; run \
             the version that the other nodes run"
        ),
        Halt::Diverged { by, at } | Halt::Forked { by, fork: Fork { differs_at: at, .. } } => {
            format!(
                "forked history: this node and node {by} have committed different entries at index {at}, probably because \
             a disk was restored from a snapshot, or a copy of a founder's unused directory was started. \
             This node has stopped and keeps its data unchanged. {rejoin}"
            )
        }
        Halt::DuplicateProcess { by } => format!(
            "node {by} is connected to another process that runs as node {node} with the same disk: one directory is \
             a copy of the other. To move a node, stop it before copying its directory"
        ),
        Halt::RolledBack { by, held } => format!(
            "node {by} saw entry {} on this disk, but it is missing: the directory was restored from an older copy. \
             It has the file `FORKED` now, and does not open with it. If you have the newer directory, put that back. \
             {rejoin}, or recover from another node if the cluster is down",
            held.index
        ),
    }
}
