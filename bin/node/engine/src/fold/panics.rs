//! Names the entry at which a bug makes the fold panic. Every node would stop there, at every start.
//!
//! The entry is never skipped automatically, because a node with another version may have applied it.

use std::{
    panic::{self, AssertUnwindSafe},
    sync::OnceLock,
};

use chat::Command;
use wal::Entry;

use crate::history::StateError;

/// The exit code for data that needs an operator. systemd does not restart the node after it.
const EXIT_CODE: i32 = 4;

static FAULT: OnceLock<fn(&Command)> = OnceLock::new();

/// Calls `fault` before every command is applied, so that a test can make the fold panic.
pub fn inject_fault_for_test(fault: fn(&Command)) {
    FAULT.get_or_init(|| fault);
}

/// Runs `apply`. After an error the state is half changed, and must not be used.
pub(super) fn catch<T>(
    entry: &Entry,
    command: Option<&Command>,
    apply: impl FnOnce() -> T,
) -> Result<T, StateError> {
    let result = panic::catch_unwind(AssertUnwindSafe(|| {
        if let Some((fault, command)) = FAULT.get().zip(command) {
            fault(command);
        }
        apply()
    }));
    result.map_err(|_panic| {
        let kind = command.map_or_else(|| format!("{:?}", entry.kind), Command::kind);
        StateError::Panicked { index: entry.index, kind }
    })
}

/// Ends the process. The caller holds the state's write lock, so no reader sees the half-changed state.
#[expect(clippy::exit, reason = "an orderly shutdown would release the lock")]
pub(super) fn exit(error: &StateError) -> ! {
    tracing::error!("{error}");
    std::process::exit(EXIT_CODE)
}
