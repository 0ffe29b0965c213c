//! Reads the applied commands in order.

use std::{collections::VecDeque, fmt};

use bytes::Bytes;
use replication::split_stamp;
use tokio::task::spawn_blocking;
use wal::{Entry, EntryKind};

use super::{ReadError, ReplicatedLog};
use crate::{StateMachine, shared_entry::Sharing};

/// The bytes that a subscription reads and buffers at once.
const READ_BYTES_MAX: usize = 1 << 20;

/// A committed command.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Command {
    /// Its log index. Indexes have gaps, because the log also has entries of its own.
    pub index: u64,
    /// The time that [`StateMachine::apply`] received.
    pub time_us: u64,
    /// The bytes that were proposed.
    pub bytes: Bytes,
    /// Whether no later command has the same index. It is false only in a [shared](StateMachine::shares_entries) entry.
    /// Store the index, for a later [`subscribe`](ReplicatedLog::subscribe), only with the last command.
    pub is_last: bool,
}

impl Command {
    /// The commands of applied entries.
    pub(super) fn of(entries: &[Entry], sharing: Sharing) -> Vec<Self> {
        let mut all = Vec::new();
        for entry in entries.iter().filter(|entry| entry.kind == EntryKind::Command) {
            let command =
                |time_us, bytes, is_last| Self { index: entry.index, time_us, bytes, is_last };
            if let Some((time_us, commands)) = sharing.unpack(entry) {
                let left = (0..commands.len()).rev();
                all.extend(
                    commands
                        .zip(left)
                        .map(|(it, left)| command(time_us, entry.payload.slice_ref(it), left == 0)),
                );
            } else {
                all.extend(
                    split_stamp(&entry.payload)
                        .map(|(time_us, bytes)| command(time_us, bytes, true)),
                );
            }
        }
        all
    }
}

/// The result of [`ReplicatedLog::subscribe`]. A slow subscriber delays nobody. Like a handle, it keeps its
/// node running.
pub struct Subscription<S: StateMachine> {
    log: ReplicatedLog<S>,
    /// The last index that was read.
    after: u64,
    buffered: VecDeque<Command>,
}

impl<S: StateMachine> Subscription<S> {
    pub(super) const fn new(log: ReplicatedLog<S>, after: u64) -> Self {
        Self { log, after, buffered: VecDeque::new() }
    }

    /// Waits for the next command that this node has applied. Cancel safe.
    ///
    /// # Errors
    /// [`ReadError::Compacted`] if the subscriber is too far behind, [`ReadError::Damaged`] or [`ReadError::Stopped`].
    pub async fn next(&mut self) -> Result<Command, ReadError> {
        loop {
            if let Some(command) = self.buffered.pop_front() {
                return Ok(command);
            }
            let first = self.after.saturating_add(1);
            self.log.wait_until_applied(first).await?;
            let (reader, last) =
                (self.log.inner.store.reader.clone(), self.log.inner.applier.applied());
            let read = spawn_blocking(move || reader.read(first, last, READ_BYTES_MAX)).await;
            let entries = read.map_err(|_cancelled| ReadError::Stopped)??;
            self.after = entries.last().map_or(self.after, |entry| entry.index);
            self.buffered.extend(Command::of(&entries, self.log.inner.applier.sharing()));
        }
    }
}

impl<S: StateMachine> fmt::Debug for Subscription<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription").field("after", &self.after).finish_non_exhaustive()
    }
}
