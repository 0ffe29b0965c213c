//! `node wal`: inspects, verifies and repairs a node's log. Only `inspect` works while the node is running.
//!
//! Invariants:
//! - `inspect` and `verify` open files read-only;
//! - the `wal` crate, not this module, determines a log's contents and integrity;
//! - the full report is printed before the command fails.

pub(crate) mod args;
mod changes;
mod live_inspect;
mod repair;
mod report;
#[cfg(test)]
mod tests;
mod text;
mod verify;

use std::{io::ErrorKind, path::Path, sync::Arc};

use engine::file_error::FileError;
use serde::Serialize;
use wal::{Inspection, Io, RealIo};

use self::{
    args::WalCommand,
    report::{Report, Verdict},
};
use crate::{NodeError, cli::output::print};

const DATA_DIR_HINT: &str = "pass a node's data directory (`data_dir` in its node.toml)";

/// The result of a command.
#[derive(Debug)]
struct CommandOutput {
    /// The text for stdout.
    text: String,
    /// Determines the exit code.
    outcome: Result<(), NodeError>,
}

/// Runs the command.
pub(crate) fn command(command: &WalCommand) -> Result<(), NodeError> {
    let output = execute(command)?;
    print(&output.text)?;
    output.outcome
}

fn execute(command: &WalCommand) -> Result<CommandOutput, NodeError> {
    match command {
        WalCommand::Inspect(args) => {
            let report = live_inspect::inspect_live(&args.data_dir)?;
            Ok(CommandOutput::of(&report, args.json, text::inspected))
        }
        WalCommand::Verify(args) => {
            let report = Report::of(&args.data_dir, verify::verify(&args.data_dir)?);
            Ok(CommandOutput::of(&report, args.json, text::verified))
        }
        WalCommand::Repair(args) => repair::repair(args),
    }
}

impl CommandOutput {
    fn of(report: &Report, json: bool, text: fn(&Report) -> String) -> Self {
        Self { text: if json { to_json(report) } else { text(report) }, outcome: outcome(report) }
    }
}

/// Returns an error if corruption was found.
fn outcome(report: &Report) -> Result<(), NodeError> {
    if report.verdict == Verdict::Whole {
        return Ok(());
    }
    let fault_count = report.faults.len().max(report.lost.len()) + report.archive.faults.len();
    Err(FileError::Damaged {
        path: report.path.clone(),
        problem: format!("{fault_count} fault{} found", text::plural(fault_count)),
    }
    .into())
}

/// One object on one line.
fn to_json(value: &impl Serialize) -> String {
    let mut text = serde_json::to_string(value).expect("text and numbers can be written");
    text.push('\n');
    text
}

/// Inspects the log in `dir`, read-only.
fn inspect(dir: &Path) -> Result<Inspection, NodeError> {
    let io: Arc<dyn Io> = Arc::new(RealIo::read_only(dir).map_err(|error| open_error(dir, error))?);
    wal::inspect(&io).map_err(|error| log_error(dir, error))
}

pub(crate) fn open_error(dir: &Path, error: std::io::Error) -> NodeError {
    let shown = dir.display();
    if error.kind() == ErrorKind::NotFound {
        return NodeError::Usage(format!("there is no directory {shown}"));
    }
    if error.kind() == ErrorKind::NotADirectory {
        return NodeError::Usage(format!("{shown} is not a directory: {DATA_DIR_HINT}"));
    }
    NodeError::io("open", dir)(error)
}

pub(crate) fn log_error(dir: &Path, error: wal::Error) -> NodeError {
    if matches!(error, wal::Error::Locked { .. }) {
        return NodeError::InUse { path: dir.to_path_buf() };
    }
    if matches!(error, wal::Error::Missing { .. }) {
        return NodeError::Usage(format!(
            "there is no log in {}: {DATA_DIR_HINT}; a node creates its log when it first starts",
            dir.display()
        ));
    }
    if matches!(error, wal::Error::Version { .. }) {
        return NodeError::Usage(error.to_string());
    }
    NodeError::Log(error)
}
