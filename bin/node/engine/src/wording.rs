//! Words the replicated log's errors for an operator of a chat node, with the commands that fix them.

use election::NodeId;
use replicated_log::{
    addresses::Difference,
    error::{CoreError, StateError},
};
use replication::{Fork, Halt};

use crate::{feature_level, program_name::PROGRAM, readmission};

/// Describes a fatal error, without its source.
#[must_use]
pub fn core_error(error: &CoreError) -> String {
    match error {
        CoreError::State(error) => state_error(error),
        CoreError::DivergedState { index } => format!(
            "state diverged from the majority of voters at index {index}, again after a rebuild; this node has \
             stopped. Its log is kept. Run the same version on all nodes, and start it again. If it stops again, test \
             this host's memory, report this bug, and replace its data like a lost disk"
        ),
        CoreError::Halted { node, halt } => describe(*node, halt),
        CoreError::LogFailed(_) | CoreError::SplitState { .. } | CoreError::Ended(_) => {
            error.to_string()
        }
    }
}

/// Describes an error in building the state, without its source.
#[must_use]
pub fn state_error(error: &StateError) -> String {
    let StateError::Panicked { index, kind } = error else { return error.to_string() };
    format!(
        "a bug in this version stops it at log entry {index} ({kind}); no data was changed. Report it, and install a \
         version that fixes it. To go on without that entry instead, stop all nodes and run `{PROGRAM} recover --config \
         FILE --skip-entry {index}`"
    )
}

/// The fix for an address in `node.toml` that is not the stored one.
pub(crate) fn address_fix(Difference { node, kind, configured, .. }: Difference<'_>) -> String {
    format!(
        "if the node has moved, run `chatctl cluster set-address {node} --{kind} {configured}`; otherwise correct \
         node.toml"
    )
}

/// Describes the cause of a halt and the fix.
fn describe(node: NodeId, halt: &Halt) -> String {
    match halt {
        Halt::BoundElsewhere { by, bound } => format!(
            "node {by} knows this node with another disk ({bound}): this node was started elsewhere before, \
             or its data directory was wiped. Nothing was changed. If the other disk is lost or no longer \
             needed, {}",
            readmission::of_member(node)
        ),
        Halt::Removed => {
            let steps = readmission::of_non_member().unwrap_or_else(|| {
                format!(
                    "use a new node id (`{PROGRAM} certs issue`). If it was replaced and has no successor on another \
                     host, start it with an empty data directory, and keep the old one until it has caught up"
                )
            });
            format!(
                "this node was removed from the cluster, or replaced: do not start it with this data again. If this \
                 host should rejoin, {steps}"
            )
        }
        Halt::TooOld { level } => format!(
            "the cluster is at feature level {level}, but this version supports only {}: nothing was \
             changed; run the version that the other nodes run",
            feature_level::supported()
        ),
        Halt::Diverged { by, at } | Halt::Forked { by, fork: Fork { differs_at: at, .. } } => {
            format!(
                "forked history: this node and node {by} have committed different entries at index {at}. A disk was \
             restored from a snapshot, a copy of a founder's unused directory was started, or a fence command \
             reported a running node as off. This node has stopped \
             and keeps its data unchanged. Save the messages that only it has with `{PROGRAM} salvage --config FILE \
             --out FILE`. To rejoin, {}. To keep this node's history instead, see `{PROGRAM} clear-fork --help`",
                readmission::of_member(node)
            )
        }
        Halt::DuplicateProcess { by } => format!(
            "node {by} is connected to another process that runs as node {node} with the same disk: one data \
             directory is a copy of the other. This process stops so that acknowledgements are not counted \
             twice. To move a node, stop it before copying its data directory. To add a node, use `{PROGRAM} certs \
             issue`"
        ),
        Halt::RolledBack { by, held } => format!(
            "node {by} saw entry {} on this disk, but it is missing: the data directory is an older copy, made while \
             this node was the sole voter. No message was changed, and the node refuses to start with this copy. If \
             you have the newer data directory, put it back. Otherwise start all other nodes. If chat is then up, {}. \
             If it stays down, do not start or recover this node: run `{PROGRAM} recover` on each of the others, and \
             add `--force` on the one with the highest last entry",
            held.index,
            readmission::of_member(node)
        ),
    }
}
