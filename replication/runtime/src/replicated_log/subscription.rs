//! Reads the applied commands in order.

use std::{collections::VecDeque, fmt};

use bytes::Bytes;
use replication::split_stamp;
use tokio::task::spawn_blocking;
use wal::{Entry, EntryKind};

use super::{ReadError, ReplicatedLog};
use crate::StateMachine;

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
}

impl Command {
    pub(super) fn of(entry: &Entry) -> Option<Self> {
        let (time_us, bytes) =
            split_stamp(&entry.payload).filter(|_| entry.kind == EntryKind::Command)?;
        Some(Self { index: entry.index, time_us, bytes })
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
            self.buffered.extend(entries.iter().filter_map(Command::of));
        }
    }
}

impl<S: StateMachine> fmt::Debug for Subscription<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription").field("after", &self.after).finish_non_exhaustive()
    }
}
