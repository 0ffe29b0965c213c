//! The file `LAST_RESULT`: a checksum of what this node has computed, against which the next program's replay is checked.
//!
//! A changed `apply` replays old commands to other replies and another state than callers have seen. Peers notice that
//! in a rolling upgrade. Nothing else would on a single node, or if all nodes are replaced at once.

use std::{any, fs, path::Path};

use serde::{Deserialize, Serialize};

use super::Log;
use crate::{
    App, Consistency, Error, ErrorKind, StateMachine as _,
    app::{Machine, encoding, level_of},
    durable_fs::{self, Access},
    error::StateError,
    file_error::{FileError, chain},
    replicated_log::open_stopped,
};

const FILE: &str = "LAST_RESULT";

// This is stored with postcard, followed by its CRC-32.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct LastResult {
    pub(super) index: u64,
    term: u64,
    /// The running hash of all replies.
    replies: Option<u64>,
    /// The checksum of the state, unless that was too large.
    state: Option<u32>,
}

impl LastResult {
    /// Returns the result of a running node. Commands wait while up to `bytes_max` of the state are encoded.
    pub(super) async fn of<A: App>(log: &Log<A>, bytes_max: usize) -> Option<Self> {
        let machine = log.read(Consistency::Stale).await.ok()?;
        let (index, state) = (machine.index(), checksum(&machine, bytes_max));
        let term = log.internals().store.reader.term_of(index)?;
        Some(Self { index, term, replies: machine.hash(), state })
    }

    /// An older result is still true, so a failure is only logged.
    pub(super) fn write(&self, directory: &Path) {
        let mut bytes = postcard::to_vec(self).expect("numbers have an encoding");
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        log_failure(durable_fs::replace_file(&directory.join(FILE), &bytes, Access::Private));
    }

    fn read(directory: &Path) -> Option<Self> {
        let bytes = fs::read(directory.join(FILE)).ok()?;
        let (body, stored) = bytes.split_last_chunk()?;
        postcard::from_bytes(body).ok().filter(|_| crc32fast::hash(body).to_le_bytes() == *stored)
    }
}

fn checksum<A: App>(machine: &Machine<A>, bytes_max: usize) -> Option<u32> {
    encoding::encode(machine.state(), bytes_max).ok().map(|bytes| crc32fast::hash(&bytes))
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

/// Refuses a program that replays the stopped node's log to another result. This blocks, and changes nothing.
pub(super) fn check<A: App>(directory: &Path) -> Result<(), Error> {
    if replays_alike::<A>(directory) != Some(false) {
        return Ok(());
    }
    let text = format!(
        "`{}` replays the stored commands to another result than they have had, so nothing was changed. Let `apply` \
         depend only on its arguments. To change it, raise `VERSION`, and act differently only from that \
         `context.version` on. To accept the new result instead, delete {}",
        any::type_name::<A>(),
        directory.join(FILE).display()
    );
    Err(Error::new(ErrorKind::StateMachine, text))
}

/// Returns `None` if there is nothing to compare, or a problem that opening the node reports or repairs.
fn replays_alike<A: App>(directory: &Path) -> Option<bool> {
    let last = LastResult::read(directory)?;
    let (log, mut replay) = open_stopped(directory, Machine::<A>::default()).ok()?;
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
    let has_state = |stored| checksum(&replay.state, usize::MAX) == Some(stored);
    Some(replay.state.hash() == last.replies && last.state.is_none_or(has_state))
}
