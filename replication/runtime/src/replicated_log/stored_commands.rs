//! Shows the commands after the loaded state to the state machine, before the node starts.

use std::{iter, path::Path};

use super::Command;
use crate::{StateMachine, Unsupported, boot::Loaded, file_error::FileError};

const READ_BYTES_MAX: usize = 1 << 20;

/// Runs [`StateMachine::check_commands`]. The commands end before a damaged entry, which the running node repairs.
pub(super) fn check<S: StateMachine>(
    directory: &Path,
    loaded: &Loaded<S>,
) -> Result<(), FileError> {
    let (reader, last) = (loaded.log.reader(), loaded.recovery.last.0);
    let (mut next, mut sharing) = (loaded.start.at.index.0 + 1, loaded.start.sharing());
    let batches = iter::from_fn(|| {
        let entries = (next <= last).then(|| reader.read(next, last, READ_BYTES_MAX))?.ok()?;
        next = entries.last()?.index + 1;
        entries.iter().for_each(|entry| sharing.record::<S>(entry));
        Some(Command::of(&entries, sharing))
    });
    let checked = loaded.start.state.check_commands(&mut batches.flatten().map(|it| it.bytes));
    checked.map_err(|Unsupported(problem)| FileError::Other { path: directory.to_owned(), problem })
}
