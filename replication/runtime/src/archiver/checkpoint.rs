//! Writes a checkpoint, and installs it only after it has loaded to the same state.
//!
//! Installing evicts the older checkpoint, offers the new one to peers, and allows a compaction. After a failed check,
//! the last good checkpoint and the log after it therefore stay. The node leaves out the checkpoints of its backoff,
//! and then requests new ones from the leader, so that it catches up in an idle cluster too.

use std::{cell::Cell, io::ErrorKind, path::PathBuf, time::Duration};

use election::{EntryId, Micros};
use replication::DiskSpace;
use wal::UnlistedCheckpoint;

use super::{Step, Work, Worker, context::Context};
use crate::{
    CheckpointFailure,
    check::{CheckError, catch_panic},
    error::StateError,
    history::PendingCheckpoint,
    machine::ENCODE,
};

/// The attempts to write a checkpoint whose checksums are wrong when it is read back.
const WRITES_MAX: usize = 3;
/// A deleted entry is erased after this many checkpoints.
const CHECKPOINTS_PER_ERASURE: u8 = 2;

/// The progress of checkpoints.
#[derive(Debug)]
pub(super) struct Checkpoints {
    /// The index of the newest checkpoint that this process has started from or installed.
    loaded: u64,
    /// The index of the newest state that was written or left out.
    handled: u64,
    /// The good checkpoints that are needed to make up for those that were left out.
    owed: u8,
    /// The end of the backoff, and the length of the next one.
    retry_at: Micros,
    backoff: Micros,
    /// The time at which to request a checkpoint from the leader.
    pub(super) request_at: Option<Micros>,
}

impl Checkpoints {
    /// The first state in the queue is the one that the node has started from.
    pub(super) fn new(context: &Context) -> Self {
        let loaded = context.history.queue().states.front().map_or(0, |state| state.at().index.0);
        let is_behind = context.check.as_ref().is_some_and(|check| check.is_behind());
        // A reopened database may have passed checkpoints that a crash has kept from being written.
        let handled = context.history.queue().passed_checkpoint;
        Self {
            loaded,
            handled,
            owed: if is_behind || handled > loaded { CHECKPOINTS_PER_ERASURE } else { 0 },
            retry_at: Micros(0),
            backoff: context.tuning.check_backoff.0,
            request_at: None,
        }
    }
}

impl Worker {
    /// Writes a checkpoint unless it is known to be good, then compacts the log and history.
    pub(super) async fn checkpoint_and_compact(
        &mut self,
        state: &dyn PendingCheckpoint,
    ) -> Result<(), StateError> {
        let index = state.at().index.0;
        let newest =
            self.store.archive.checkpoints().first().map_or(0, |checkpoint| checkpoint.index);
        // If the node could not start from its newest checkpoint, this replaces it.
        let is_needed = index >= newest && index > self.checkpoints.loaded;
        let is_sound = self.context.history.check_own_state().is_ok();
        let mut written = Ok(());
        if !is_sound {
            // The next process makes up for the checkpoints that this one leaves out.
            self.context.check.iter().for_each(|check| check.set_behind(true));
        } else if is_needed && self.context.now() >= self.checkpoints.retry_at {
            self.check_space(state)?;
            self.context.history.queue().awaited_bytes = Some(0);
            written = self.write_checkpoint(state).await;
        }
        self.context.history.queue().awaited_bytes = None;
        written?;
        if is_sound && index >= newest && index == self.checkpoints.loaded {
            self.plan_compaction(state).await?;
        }
        let Checkpoints { handled, request_at, owed, retry_at, .. } = &mut self.checkpoints;
        (*handled, *request_at) = (index.max(*handled), (*owed > 0).then_some(*retry_at));
        self.context.history.queue().states.pop_front();
        Ok(())
    }

    /// Adds a request for a checkpoint to this node's reports. The leader ignores it once there is a newer one.
    pub(super) fn request_checkpoint(&mut self) {
        self.checkpoints.request_at = None;
        self.context.history.queue().check.wants_checkpoint_after = Some(self.checkpoints.handled);
    }

    /// Fails as a full disk would if the checkpoint cannot fit, because an attempt would take the rest of the reserve.
    fn check_space(&self, state: &dyn PendingCheckpoint) -> Result<(), wal::Error> {
        let short = self.context.host.free_space().filter(|it| it.level() != DiskSpace::Enough);
        let Some(space) = short else { return Ok(()) };
        let known = self.context.history.queue().awaited_bytes;
        // A state that cannot be encoded is reported by the attempt to write it.
        let bytes = known.or_else(|| catch_panic(|| state.measure()).ok()?.ok());
        if bytes.is_none_or(|bytes| space.fits_checkpoint(bytes)) {
            return Ok(());
        }
        self.context.history.queue().awaited_bytes = bytes;
        let (path, source) = (PathBuf::from("the new checkpoint"), ErrorKind::StorageFull.into());
        Err(wal::Error::Io { action: "find room for", path, source })
    }

    async fn write_checkpoint(&mut self, state: &dyn PendingCheckpoint) -> Result<(), StateError> {
        // Sync the log first. After a crash, a log that ends before the checkpoint is discarded, including entries
        // that are not yet in the history.
        self.context.purge(0).await?;
        let (started, index) = (self.context.now(), state.at().index.0);
        let work = match self.write_checked(state)? {
            Ok(file) => {
                let checkpoint = file.install()?;
                self.context.history.queue().checkpoint_bytes = checkpoint.bytes;
                self.context
                    .history
                    .queue()
                    .findings
                    .on_checkpoint(checkpoint, state.is_canonical());
                let took = Duration::from_micros(self.context.now().since(started).0);
                tracing::info!(
                    index,
                    bytes = checkpoint.bytes,
                    checksum = checkpoint.checksum,
                    ?took,
                    "checkpoint"
                );
                self.record_success(index);
                Work::Checkpoint(checkpoint)
            }
            Err(error) => {
                // A damaged database would fail every check, and so never be outvoted.
                if !error.is_of_host() {
                    self.context.history.distrust_database()?;
                }
                self.record_failure(index, &error);
                Work::CheckFailed
            }
        };
        self.context.check.iter().for_each(|check| check.set_behind(self.checkpoints.owed > 0));
        self.context.pause(Step::Worked(work)).await;
        Ok(())
    }

    /// Writes and checks the file. The outer error is a full or failed disk.
    fn write_checked(
        &self,
        state: &dyn PendingCheckpoint,
    ) -> Result<Result<UnlistedCheckpoint, CheckError>, wal::Error> {
        let EntryId { index, term } = state.at();
        for _ in 0..WRITES_MAX {
            let mut writer = self.store.archive.begin_checkpoint(index.0, term.0)?;
            match catch_panic(|| state.write(&mut writer)) {
                Ok(Err(wal::Error::Io { action: ENCODE, source, .. })) => {
                    return Ok(Err(CheckError::Unwritable(source.to_string())));
                }
                Ok(written) => written?,
                Err(panicked) => return Ok(Err(panicked)),
            }
            let file = writer.close()?;
            match self.check(state, &file) {
                Err(error @ wal::Error::Rotten { .. }) => {
                    tracing::error!(%error, "a new checkpoint is corrupt");
                }
                checked => return Ok(checked?.map(|()| file)),
            }
        }
        Ok(Err(CheckError::Disk))
    }

    fn check(
        &self,
        state: &dyn PendingCheckpoint,
        file: &UnlistedCheckpoint,
    ) -> Result<Result<(), CheckError>, wal::Error> {
        let Some(check) = &self.context.check else { return Ok(Ok(())) };
        // The application's loader may turn an error of the disk into one of its own, so the real one is kept here.
        let disk_error = Cell::new(None);
        let read = |offset, bytes_max| {
            // Copying a database can take an hour, for which closing the node must not wait.
            let is_cancelled = self.context.is_on_disk && self.context.is_stopping();
            if is_cancelled { Err(wal::Error::Poisoned) } else { file.read(offset, bytes_max) }
        };
        let checked = check.run(file.id().bytes, |watch| {
            let encoding = state.compare(
                file.id(),
                &self.context.history.scratch(),
                &|offset, bytes_max| {
                    let chunk =
                        read(offset, bytes_max).map_err(|error| disk_error.set(Some(error)));
                    chunk.ok().filter(|chunk| watch.admits(chunk.len())).ok_or_else(|| {
                        wal::Error::Io {
                            action: "load",
                            path: PathBuf::from("the new checkpoint"),
                            source: ErrorKind::Other.into(),
                        }
                    })
                },
            )?;
            self.context.history.queue().findings.on_load(file.id().index, encoding);
            Ok(())
        });
        disk_error.take().map_or(Ok(checked), Err)
    }

    fn record_success(&mut self, index: u64) {
        let Checkpoints { loaded, owed, backoff, .. } = &mut self.checkpoints;
        (*loaded, *owed, *backoff) =
            (index, owed.saturating_sub(1), self.context.tuning.check_backoff.0);
        if self.context.history.queue().check.failure.take().is_some() {
            tracing::info!(
                index,
                "a checkpoint has passed its check: compaction and erasure resume"
            );
        }
    }

    fn record_failure(&mut self, index: u64, error: &CheckError) {
        let Checkpoints { owed, retry_at, backoff, .. } = &mut self.checkpoints;
        (*owed, *retry_at) = (CHECKPOINTS_PER_ERASURE, self.context.now().plus(*backoff));
        *backoff = self.context.tuning.check_backoff.1.min(backoff.times(2));
        let advice = if self.context.is_on_disk && !error.is_of_host() {
            "the database may be damaged, so restart the node to rebuild it. Otherwise, "
        } else {
            ""
        };
        let error = format!("{advice}{error}");
        self.context.history.queue().check.failure = Some(CheckpointFailure::new(index, &error));
        tracing::error!(
            index,
            "a checkpoint failed its check: {error}. Nothing is lost, but until one passes, the log grows and deleted \
             data is not erased"
        );
    }
}
