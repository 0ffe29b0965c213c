//! The file `LAST_RESULT`: a checksum of what this node has computed, against which the next program's replay is checked.
//!
//! A changed `apply` replays old commands to other replies and another state than callers have seen. Peers notice that
//! in a rolling upgrade. Nothing else would on a single node, or if all nodes are replaced at once.
//!
//! The file also names the program's commands. A program that has new ones, but not a new version, would stop the old nodes.

use std::{any, fs, path::Path};

use serde::{Deserialize, Serialize};

use super::Log;
use crate::{
    App, Consistency, Error, ErrorKind, StateMachine as _,
    app::{Machine, level_of, shape},
    backup::StoppedLog,
    durable_fs::{self, Access},
    error::StateError,
    file_error::{FileError, chain},
    replicated_log::open_stopped,
    start::Start,
};

const FILE: &str = "LAST_RESULT";

// This is stored with postcard, followed by its CRC-32.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct LastResult {
    pub(super) index: u64,
    term: u64,
    /// The machine's running hash.
    hash: Option<u64>,
    /// The checksum of the state, if the node was closed.
    state: Option<u32>,
    /// The type of the state, the version of the program, and the names in its commands.
    name: String,
    version: u16,
    commands: Vec<String>,
}

impl LastResult {
    /// Returns the result of a running node. Commands wait for the checksum of the state, so only the last has one.
    pub(super) async fn of<A: App>(log: &Log<A>, is_last: bool) -> Option<Self> {
        let machine = log.read(Consistency::Stale).await.ok()?;
        let (index, state) =
            (machine.index(), is_last.then(|| machine.checksum(usize::MAX)).flatten());
        let term = log.internals().store.reader.term_of(index)?;
        Some(Self {
            index,
            term,
            hash: machine.hash(),
            state,
            name: machine.name().to_owned(),
            version: A::VERSION,
            commands: shape::names::<A::Command>(),
        })
    }

    /// An older result is still true, so a failure is only logged.
    pub(super) fn write(&self, directory: &Path) {
        let mut bytes = postcard::to_vec(self).expect("a result has an encoding");
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        log_failure(durable_fs::replace_file(&directory.join(FILE), &bytes, Access::Private));
    }

    fn read(directory: &Path) -> Option<Self> {
        let bytes = fs::read(directory.join(FILE)).ok()?;
        let (body, stored) = bytes.split_last_chunk()?;
        postcard::from_bytes(body).ok().filter(|_| crc32fast::hash(body).to_le_bytes() == *stored)
    }
}

/// Forgets the result of a state that may have been wrong.
pub(super) fn remove(directory: &Path) {
    if directory.join(FILE).exists() {
        log_failure(durable_fs::remove_file(&directory.join(FILE)));
    }
}

fn log_failure(result: Result<(), FileError>) {
    result.unwrap_or_else(|error| tracing::warn!("{}", chain(&error)));
}

/// Refuses a program that has changed without saying so. This blocks, and changes nothing.
pub(super) fn check<A: App>(directory: &Path) -> Result<(), Error> {
    let Some(last) = LastResult::read(directory) else { return Ok(()) };
    let Ok((log, start)) = open_stopped(directory, Machine::<A>::default()) else { return Ok(()) };
    let is_new = |name: &String| last.version == A::VERSION && !last.commands.contains(name);
    // Opening the node has the better error for a program of another type.
    let problem = if start.state.name() == last.name
        && let Some(name) = shape::names::<A::Command>().into_iter().find(is_new)
    {
        format!(
            "has the new command or field `{name}`, which would stop the nodes that run the previous program: raise \
             `VERSION`, and return it from `since` for that command"
        )
    } else if replays_alike(&log, start, &last) == Some(false) {
        "replays the stored commands to another result than they have had: let `apply` depend only on its arguments. To \
         change it, raise `VERSION`, and act differently only from that `context.version` on"
            .to_owned()
    } else {
        return Ok(());
    };
    let (name, file) = (any::type_name::<A>(), directory.join(FILE));
    let text = format!(
        "`{name}` {problem}. Nothing was changed. For data that you can afford to lose, delete {} instead",
        file.display()
    );
    Err(Error::new(ErrorKind::StateMachine, text))
}

/// Returns `None` if there is nothing to compare, or a problem that opening the node reports or repairs.
fn replays_alike<A: App>(
    log: &StoppedLog,
    mut replay: Start<Machine<A>>,
    last: &LastResult,
) -> Option<bool> {
    let has_entry = log.store.reader.term_of(last.index) == Some(last.term);
    (has_entry && replay.at.index.0 < last.index).then_some(())?;
    while replay.at.index.0 < last.index {
        let mut entries = log.read_from(replay.at.index.0 + 1).ok()?.ok()?;
        entries.retain(|entry| entry.index <= last.index);
        let applied = replay.apply(&entries, &[]);
        (replay.level() <= level_of(A::VERSION)).then_some(())?;
        if let Err(error) = applied {
            return matches!(error, StateError::Panicked { position: Some(_), .. })
                .then_some(false);
        }
    }
    let has_state = |stored| replay.state.checksum(usize::MAX) == Some(stored);
    Some(replay.state.hash() == last.hash && last.state.is_none_or(has_state))
}
