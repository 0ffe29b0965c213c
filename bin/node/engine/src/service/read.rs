//! Read consistency: the linearizable read barrier, waiting for an index, and stale reads.

use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};

use chat::{AccountId, Command};
use futures_util::FutureExt as _;
use replicated_log::Pace;
use replication::DiskSpace;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout_at},
};

use super::{RETRY_PAUSE, Service};
use crate::{
    file_error::chain,
    fold::{bodies_at, command_of},
};

/// Time allowed for in-flight entries to reach a node whose disk is full.
const IN_FLIGHT_GRACE: Duration = Duration::from_millis(100);

/// A larger page is decoded on the blocking pool even if it is in memory.
const INLINE_PAGE_BYTES_MAX: usize = 256 << 10;

/// The reason why a read failed.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub(crate) enum ReadError {
    /// No leader could be confirmed before the deadline.
    #[error("no leader could be confirmed in time")]
    Unavailable,
    /// No leader can be elected, or this node cannot follow the log. The message has the reason.
    #[error("{0}")]
    Down(Arc<str>),
    /// The local state did not reach the index before the deadline.
    #[error(
        "this node has applied the log up to {applied}, but the read requires index {required}"
    )]
    Behind {
        /// The required index.
        required: u64,
        /// The applied index.
        applied: u64,
    },
    /// The log could not be read.
    #[error("the log could not be read: {0}")]
    Log(String),
    /// The requested earlier state can no longer be rebuilt.
    #[error("this node no longer has the state as of index {index}")]
    Gone {
        /// The requested index.
        index: u64,
    },
    /// Another point-in-time read is in progress.
    #[error("this node serves one point-in-time read at a time")]
    Busy,
}

impl Service {
    /// A linearizable read barrier: when it returns, the local state holds everything that was
    /// acknowledged anywhere before the call.
    pub(super) async fn barrier(&self, deadline: Instant) -> Result<u64, ReadError> {
        self.paced_barrier(deadline, Pace::Now).await
    }

    pub(super) async fn paced_barrier(
        &self,
        deadline: Instant,
        pace: Pace,
    ) -> Result<u64, ReadError> {
        let started = Instant::now();
        loop {
            let mut core = self.inner.core.clone();
            if let Some(down) = core.borrow_and_update().blockage() {
                return Err(ReadError::Down(down));
            }
            match timeout_at(deadline, self.inner.log.read_index(pace)).await {
                Ok(Ok(index)) => {
                    let index = self.applied(index, deadline).await?;
                    self.shared.staleness.record_confirmation(started);
                    return Ok(index);
                }
                Ok(Err(error @ replicated_log::ReadError::Outvoted)) => {
                    return Err(ReadError::Down(error.to_string().into()));
                }
                Ok(Err(_)) | Err(_) => {}
            }
            if Instant::now() + RETRY_PAUSE >= deadline {
                return Err(ReadError::Unavailable);
            }
            tokio::select! {
                _ = core.changed() => {}
                () = sleep(RETRY_PAUSE) => {}
            }
        }
    }

    /// Waits until `index` is applied and returns the applied index. Fails at `deadline`, or if the disk is too
    /// full to store the entry.
    pub(super) async fn applied(&self, index: u64, deadline: Instant) -> Result<u64, ReadError> {
        let mut applied = self.inner.fold.applier.applied_watch();
        let reached = async {
            let reached = applied.wait_for(|applied| *applied >= index);
            timeout_at(deadline, reached).await.ok()?.ok().map(|applied| *applied)
        };
        let reached = tokio::select! {
            biased;
            reached = reached => reached,
            () = self.disk_full_before(index) => None,
        };
        reached.ok_or_else(|| ReadError::Behind { required: index, applied: self.applied_index() })
    }

    /// Completes if the entry is missing and the disk is full, so that the client can try another node.
    async fn disk_full_before(&self, index: u64) {
        sleep(IN_FLIGHT_GRACE).await;
        let is_missing = || self.inner.store.reader.bounds().1 < index;
        let mut core = self.inner.core.clone();
        if core.wait_for(|core| core.disk_space == DiskSpace::None && is_missing()).await.is_err() {
            // The node is going down.
            pending::<()>().await;
        }
    }

    /// Returns an upper bound on the local state's staleness, in milliseconds.
    #[must_use]
    pub fn age_ms(&self) -> u64 {
        self.shared.staleness.millis().unwrap_or_else(|| {
            // No read barrier has completed since startup, so the state is only known to be as recent as its
            // newest entry.
            let newest_us = self.inner.fold.state().time_us();
            self.clock_us().saturating_sub(newest_us) / 1000
        })
    }

    /// Runs a read barrier in the background after a stale read, to keep the reported staleness accurate.
    pub fn refresh(&self, timeout: Duration) {
        if let Some(permit) = self.shared.staleness.refresh_permit() {
            let service = self.clone();
            tokio::spawn(
                async move {
                    if let Err(error) = service.barrier(Instant::now() + timeout).await {
                        tracing::debug!(%error, "cannot confirm that the state is current");
                    }
                    drop(permit);
                }
                .boxed(),
            );
        }
    }

    /// Like [`commands`](Self::commands), for a page of messages. Recent ones are in memory. Reads from disk take turns,
    /// or thousands of reloading clients would each get a thread.
    pub(super) async fn message_bodies(
        &self,
        reader: AccountId,
        indexes: Vec<u64>,
    ) -> Result<BTreeMap<u64, Command>, ReadError> {
        let mut bytes_left = INLINE_PAGE_BYTES_MAX;
        let cached = |index: &u64| {
            let entry = self.inner.store.reader.cached_entry(*index)?;
            (entry.kind == wal::EntryKind::Command).then_some(())?;
            bytes_left = bytes_left.checked_sub(entry.payload.len())?;
            Some((*index, command_of(&entry).ok()?.1))
        };
        if let Some(commands) = indexes.iter().map(cached).collect() {
            return Ok(commands);
        }
        let _turn = self.shared.page_reads.lock(reader).await;
        self.commands(indexes).await
    }

    /// Reads the commands at these indexes, omitting any that were just deleted.
    pub(super) async fn commands(
        &self,
        indexes: Vec<u64>,
    ) -> Result<BTreeMap<u64, Command>, ReadError> {
        let (store, history) = (self.inner.store.clone(), self.inner.history.clone());
        let found = spawn_blocking(move || bodies_at(&store, &history, indexes)).await;
        let found = found.map_err(|error| ReadError::Log(error.to_string()))?;
        Ok(found.map_err(|error| ReadError::Log(chain(&error)))?.into_iter().collect())
    }
}
