//! What ends the core of a node. Nothing may be answered after any of these.

use election::NodeId;
use replication::{Fork, Halt};

use crate::{history::StateError, level};

/// Why the core of the node cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum CoreError {
    /// The state cannot be brought up to date.
    #[error(transparent)]
    State(#[from] StateError),
    /// A write or fsync of the log failed: what reached the disk is unknown, so nothing more may be
    /// said. A restart finds out.
    #[error("the log failed ({0}): check the disk, then start the node again")]
    LogFailed(String),
    /// A majority has another state at the same index.
    #[error(
        "the state of this node behind entry {index} is not that of a majority of the voters: it \
         serves no more. Its log is kept and read anew at the next start; if this comes again, keep a \
         copy of its data directory and admit it anew with `chatctl cluster replace N`"
    )]
    OddState {
        /// Where.
        index: u64,
    },
    /// Nodes have different states at the same index, and none of these has a majority.
    #[error(
        "the nodes have different states behind entry {index}, and no majority has the same: nobody \
         serves. Their logs are kept and read anew at the next start; if this comes again, keep a copy \
         of every data directory"
    )]
    SplitState {
        /// Where.
        index: u64,
    },
    /// Consensus refuses to go on.
    #[error("{}", describe(*.node, .halt))]
    Halted {
        /// This node.
        node: NodeId,
        /// Why.
        halt: Halt,
    },
    /// A part ended without a word.
    #[error("the {0} ended unexpectedly")]
    Ended(&'static str),
}

impl From<wal::Error> for CoreError {
    fn from(error: wal::Error) -> Self {
        Self::State(error.into())
    }
}

/// Why the core halted, and what to do.
fn describe(node: NodeId, halt: &Halt) -> String {
    match halt {
        Halt::BoundElsewhere { by, bound } => format!(
            "node {by} knows this node with another disk ({bound}): this one was started before \
             elsewhere, or was wiped. Nothing was changed. If the other disk is lost or to go, admit this \
             one with `chatctl cluster replace {node}` and start it again"
        ),
        Halt::Removed => format!(
            "this node was removed from the cluster: do not start its data again. To return, this \
             machine joins as a node of another number (`node certs issue`), or was replaced and \
             starts as node {node} with an empty data directory"
        ),
        Halt::TooOld { level } => format!(
            "the cluster went on to feature level {level}, and this version understands only {}: \
             nothing was changed; run the version that the other nodes run",
            level::understood()
        ),
        Halt::Diverged { by, at } | Halt::Forked { by, fork: Fork { differs_at: at, .. } } => {
            format!(
                "forked history: this node and node {by} have committed different entries at index {at}. A disk was \
             restored from a snapshot, or a fence command reported a running node as off. This node has stopped \
             and keeps its data unchanged. Save the messages that only it has with `node salvage --config FILE \
             --out FILE`. To rejoin, replace its data directory with an empty one, run \
             `chatctl cluster replace {node}` and start it again. To keep this node's history instead, see \
             `node clear-fork --help`"
            )
        }
        Halt::Twin { by } => format!(
            "node {by} is linked to another process that runs as node {node} with the same disk: one of the two \
             has a copy of the other's data directory. This one stops, for what both acknowledge would count \
             twice. To move a node, stop it before its folder is copied; for another node, `node certs issue`"
        ),
        Halt::Older { by, held } => format!(
            "node {by} saw entry {} on this disk, which is not there: it was put back from a copy of the time \
             when this node was alone, and the others went on. Nothing was changed. Admit this node again with \
             `chatctl cluster replace {node}` at one of them, and start it with an empty data directory",
            held.index
        ),
    }
}
