//! Words the replicated log's errors for an operator of a chat node, and chooses their steps.

use std::io;

use advice::{Action, Advice, On, When};
use election::NodeId;
use replicated_log::error::{CoreError, StateError};
use replication::{Fork, Halt};

use crate::{feature_level, program_name::PROGRAM, site::site};

/// Describes a fatal error, without its source and its steps.
#[must_use]
pub fn core_error(error: &CoreError) -> String {
    match error {
        CoreError::State(error) => state_error(error),
        CoreError::DivergedState { index } => format!(
            "state diverged from the majority of voters at index {index}, again after a rebuild; this node has \
             stopped, and keeps its log"
        ),
        CoreError::SplitState { index } => format!(
            "the nodes have different states at index {index} and none has a majority; all nodes stop serving, and \
             keep their logs"
        ),
        CoreError::Halted { node, halt } => describe(*node, halt),
        CoreError::LogFailed(error) => format!("the log failed ({error})"),
        CoreError::Ended(_) => error.to_string(),
    }
}

/// Describes an error in building the state, without its source and its steps.
#[must_use]
pub fn state_error(error: &StateError) -> String {
    let StateError::Panicked { index, kind, .. } = error else { return error.to_string() };
    format!("a bug in this version stops it at log entry {index} ({kind}); no data was changed")
}

/// The first step after an entry has made the fold panic.
pub const REPORT_BUG: &str = "report this bug, and install a release that fixes it";

/// The steps after a fatal error.
pub fn core_advice(error: &CoreError) -> Advice {
    let upgrade = |on: On| Action::Upgrade.on(on.clone()).then(Action::Start.on(on));
    match error {
        CoreError::State(StateError::Log(error)) => log_advice(error),
        CoreError::State(StateError::Panicked { index, .. }) => {
            let skip = site().recover(On::Here, &format!(" --skip-entry {index}"));
            Advice::from(REPORT_BUG).or(When::Lasts, Action::Stop.on(On::All).then(skip))
        }
        CoreError::State(StateError::InvalidCheckpoint(_) | StateError::NoState) => {
            site().unusable_data(false)
        }
        CoreError::DivergedState { .. } | CoreError::SplitState { .. } => {
            let test =
                "test the hosts' memory, keep a copy of each data directory, and report this bug";
            upgrade(On::All).or(When::Lasts, test)
        }
        CoreError::LogFailed(_) => Action::RepairDisk.on(On::Here).then(Action::Start.on(On::Here)),
        CoreError::Halted { node: NodeId(id), halt } => match halt {
            Halt::BoundElsewhere { .. } | Halt::Removed => site().former_disk(*id),
            Halt::TooOld { .. } => upgrade(On::Here),
            Halt::Diverged { at, .. } | Halt::Forked { fork: Fork { differs_at: at, .. }, .. } => {
                site().forked(*id, On::Here, at.0)
            }
            Halt::DuplicateProcess { .. } => {
                Advice::default().or(When::Unwanted(On::Here), site().retire(On::Here)).or(
                    When::FormerHostRuns(*id),
                    site().retire(On::That).then(Action::Start.on(On::Here)),
                )
            }
            Halt::RolledBack { .. } => site().unusable_data(true),
        },
        CoreError::State(_) | CoreError::Ended(_) => Advice::default(),
    }
}

/// The steps after an error of the log.
pub fn log_advice(error: &wal::Error) -> Advice {
    if let wal::Error::Io { source, .. } = error {
        return io_advice(source);
    }
    let is_damage = matches!(error, wal::Error::Damaged { .. } | wal::Error::Faulty { .. });
    if is_damage { site().unusable_data(false) } else { Advice::default() }
}

/// The steps after a failed file operation.
pub fn io_advice(error: &io::Error) -> Advice {
    if error.kind() != io::ErrorKind::StorageFull {
        return Advice::default();
    }
    Action::FreeSpace("delete other files, or enlarge the disk".to_owned()).on(On::Here)
}

/// Describes the cause of a halt.
fn describe(node: NodeId, halt: &Halt) -> String {
    match halt {
        Halt::BoundElsewhere { by, bound } => format!(
            "node {by} knows this node with another disk ({bound}): this node was started elsewhere before, \
             or its data directory was wiped; nothing was changed"
        ),
        Halt::Removed => {
            "this node was removed from the cluster, or replaced: do not start it with this data again".to_owned()
        }
        Halt::TooOld { level } => format!(
            "the cluster is at feature level {level}, but this version supports only {}; nothing was changed",
            feature_level::supported()
        ),
        Halt::Diverged { by, at } | Halt::Forked { by, fork: Fork { differs_at: at, .. } } => {
            format!(
                "forked history: this node and node {by} have committed different entries at index {at}, because a disk \
                 was restored from a snapshot, a copy of a founder's unused directory was started, or a fence command \
                 reported a running node as off; this node keeps its data unchanged (to continue with its history, see \
                 `{PROGRAM} clear-fork --help`)"
            )
        }
        Halt::DuplicateProcess { by } => format!(
            "node {by} is connected to another process that runs as node {node} with the same disk: one data \
             directory is a copy of the other; this process stops so that acknowledgements are not counted twice"
        ),
        Halt::RolledBack { by, held } => format!(
            "node {by} saw entry {} on this disk, but it is missing: the data directory is an older copy, made while \
             this node was the sole voter; no message was changed, and the node refuses to start with this copy",
            held.index
        ),
    }
}
