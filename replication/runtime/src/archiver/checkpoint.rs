//! Writes a checkpoint, and installs it only after it has loaded to the same state. A canonical one must also be
//! confirmed (`archiver/confirm.rs`).
//!
//! Installing evicts the older checkpoint, offers the new one to peers, and allows a compaction. After a failed check,
//! the last good checkpoint and the log after it therefore stay. The node leaves out the checkpoints of its backoff,
//! and then requests new ones from the leader, so that it catches up in an idle cluster too.

use std::{io::ErrorKind, path::PathBuf, time::Duration};

use election::{EntryId, Micros};
use replication::DiskSpace;
use wal::UnlistedCheckpoint;

use super::{
    Step, Work, Worker,
    confirm::{Verdict, Written},
    context::Context,
};
use crate::{
    CheckpointFailure,
    check::{CheckError, catch_panic, load_watched},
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
    /// Writes a checkpoint unless it is known to be good, then compacts the log and history. Returns whether the node
    /// must rebuild its state instead.
    pub(super) async fn checkpoint_and_compact(
        &mut self,
        state: &dyn PendingCheckpoint,
    ) -> Result<bool, StateError> {
        let index = state.at().index.0;
        let newest =
            self.store.archive.checkpoints().first().map_or(0, |checkpoint| checkpoint.index);
        // If the node could not start from its newest checkpoint, this replaces it.
        let is_needed = index >= newest && index > self.checkpoints.loaded;
        let is_sound = self.context.history.check_own_state() != Err(CheckError::Lossy);
        let mut must_rebuild = Ok(false);
        if !is_sound {
            // The next process makes up for the checkpoints that this one leaves out.
            self.context.check.iter().for_each(|check| check.set_behind(true));
        } else if is_needed && self.context.now() >= self.checkpoints.retry_at {
            self.check_space(state)?;
            self.context.history.queue().awaited_bytes = Some(0);
            must_rebuild = self.write_checkpoint(state).await;
        } else if is_needed && state.is_canonical() {
            // Nodes whose backoffs differ would otherwise have no checkpoint in common.
            self.report_digest(state);
        }
        self.context.history.queue().awaited_bytes = None;
        if must_rebuild? {
            return Ok(true);
        }
        if is_sound && index >= newest && index == self.checkpoints.loaded {
            self.plan_compaction(state).await?;
        }
        self.checkpoints.handled = index.max(self.checkpoints.handled);
        self.schedule_request();
        self.context.history.queue().states.pop_front();
        Ok(false)
    }

    /// Sets the time at which this node needs the next checkpoint.
    pub(super) fn schedule_request(&mut self) {
        self.checkpoints.request_at = if self.checkpoints.owed > 0 || self.markers.is_disputed() {
            Some(self.checkpoints.retry_at)
        } else {
            self.context.tuning.checkpoint_interval.map(|it| self.context.now().plus(it))
        };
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
        let bytes = known.or_else(|| self.report_digest(state));
        if bytes.is_none_or(|bytes| space.fits_checkpoint(bytes)) {
            return Ok(());
        }
        self.context.history.queue().awaited_bytes = bytes;
        let (path, source) = (PathBuf::from("the new checkpoint"), ErrorKind::StorageFull.into());
        Err(wal::Error::Io { action: "find room for", path, source })
    }

    /// Reports the checksum of a checkpoint without writing it, and returns its size. A state that cannot be encoded is
    /// reported by the attempt to write it.
    fn report_digest(&self, state: &dyn PendingCheckpoint) -> Option<u64> {
        let (bytes, checksum) = catch_panic(|| state.digest()).ok()?.ok()?;
        self.report_checksum(state, checksum);
        Some(bytes)
    }

    fn report_checksum(&self, state: &dyn PendingCheckpoint, checksum: u32) {
        let (index, is_canonical) = (state.at().index.0, state.is_canonical());
        self.context.history.queue().findings.on_checkpoint(index, checksum, is_canonical);
    }

    /// Returns whether the node must rebuild its state.
    async fn write_checkpoint(
        &mut self,
        state: &dyn PendingCheckpoint,
    ) -> Result<bool, StateError> {
        // Sync the log first. After a crash, a log that ends before the checkpoint is discarded, including entries
        // that are not yet in the history.
        self.context.purge(0).await?;
        let (started, index) = (self.context.now(), state.at().index.0);
        let written = self.write_checked(state)?;
        let verdict = if state.is_canonical() {
            self.confirm(state, written, self.context.now().since(started)).await?
        } else {
            written.into()
        };
        let work = match verdict {
            Verdict::Install(file) => {
                let checkpoint = file.install()?;
                self.context.history.queue().checkpoint_bytes = checkpoint.bytes;
                let took = Duration::from_micros(self.context.now().since(started).0);
                tracing::info!(
                    index,
                    bytes = checkpoint.bytes,
                    checksum = checkpoint.checksum,
                    ?took,
                    "checkpoint"
                );
                self.record_success(index);
                self.markers.on_install()?;
                Work::Checkpoint(checkpoint)
            }
            Verdict::Failed(error) => {
                // A damaged database would fail every check, and so never be outvoted.
                if !error.is_of_host() {
                    self.context.history.distrust_database()?;
                }
                self.record_failure(index, &error);
                Work::CheckFailed
            }
            Verdict::Disputed => {
                self.record_dispute(index);
                Work::Disputed
            }
            Verdict::Rebuild => {
                self.prepare_rebuild(index)?;
                return Ok(true);
            }
        };
        self.context.check.iter().for_each(|check| check.set_behind(self.checkpoints.owed > 0));
        self.context.pause(Step::Worked(work)).await;
        Ok(false)
    }

    /// Writes the file, reports its checksum and loads it. The error is a full or failed disk.
    fn write_checked(&self, state: &dyn PendingCheckpoint) -> Result<Written, wal::Error> {
        let (EntryId { index, term }, mut digest) = (state.at(), None);
        for _ in 0..WRITES_MAX {
            let mut writer = self.store.archive.begin_checkpoint(index.0, term.0)?;
            let unwritable = |error| Ok(Written { digest: None, file: Err(error) });
            match catch_panic(|| state.write(&mut writer)) {
                Ok(Err(error @ wal::Error::Io { action: ENCODE, .. })) => {
                    return unwritable(CheckError::of_encoding(&error));
                }
                Ok(written) => written?,
                Err(panicked) => return unwritable(panicked),
            }
            let file = writer.close()?;
            // The peers wait for it, and need not wait for the load too.
            self.report_checksum(state, file.id().checksum);
            digest = Some((file.id().bytes, file.id().checksum));
            match self.check(state, &file) {
                Err(error @ wal::Error::Rotten { .. }) => {
                    tracing::error!(%error, "a new checkpoint is corrupt");
                }
                checked => return Ok(Written { digest, file: checked?.map(|()| file) }),
            }
        }
        Ok(Written { digest, file: Err(CheckError::Disk) })
    }

    fn check(
        &self,
        state: &dyn PendingCheckpoint,
        file: &UnlistedCheckpoint,
    ) -> Result<Result<(), CheckError>, wal::Error> {
        let Some(check) = &self.context.check else { return Ok(Ok(())) };
        let (id, history) = (file.id(), &self.context.history);
        let read = |offset, bytes_max| {
            // Copying a database can take an hour, for which closing the node must not wait.
            let is_cancelled = self.context.is_on_disk && self.context.is_stopping();
            if is_cancelled { Err(wal::Error::Poisoned) } else { file.read(offset, bytes_max) }
        };
        let checked = check.run(id.bytes, |watch| {
            Ok(load_watched(watch, read, |read| state.compare(id, &history.scratch(), read)))
        });
        let compared =
            checked.unwrap_or_else(|error| Ok(Err(error))).map_err(|(_, error)| error)?;
        Ok(compared.map(|encoding| history.queue().findings.on_load(id.index, encoding)))
    }

    fn record_success(&mut self, index: u64) {
        let Checkpoints { loaded, owed, .. } = &mut self.checkpoints;
        (*loaded, *owed) = (index, owed.saturating_sub(1));
        self.end_backoff();
        if self.context.history.clear_failure() {
            tracing::info!(
                index,
                "a checkpoint has passed its check: compaction and erasure resume"
            );
        }
    }

    pub(super) const fn end_backoff(&mut self) {
        self.checkpoints.retry_at = Micros(0);
        self.checkpoints.backoff = self.context.tuning.check_backoff.0;
    }

    fn back_off(&mut self) {
        let Checkpoints { owed, retry_at, backoff, .. } = &mut self.checkpoints;
        (*owed, *retry_at) = (CHECKPOINTS_PER_ERASURE, self.context.now().plus(*backoff));
        *backoff = self.context.tuning.check_backoff.1.min(backoff.times(2));
    }

    fn record_dispute(&mut self, index: u64) {
        self.back_off();
        self.context.history.clear_failure();
        tracing::warn!(
            index,
            "a checkpoint is not installed, because a voter has computed another. Nothing is lost, but until most \
             voters agree with this node, the log grows and deleted data is not erased"
        );
    }

    fn record_failure(&mut self, index: u64, error: &CheckError) {
        self.back_off();
        let advice =
            if self.context.is_on_disk && !error.is_of_host() && *error != CheckError::Unreproduced
            {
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
