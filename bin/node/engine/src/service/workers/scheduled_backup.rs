//! Writes verified backups on a schedule.
//!
//! Invariants:
//! - a backup follows a linearizable read, so a partitioned node never replaces good backups with stale ones;
//! - the schedule continues from the newest file, so restarts cause no additional backups;
//! - all file access is on a thread of its own, so a hung network mount delays neither requests nor shutdown.

mod directory;
mod former;
mod incremental;
mod offsite;
mod packing;
mod pieces;
#[cfg(test)]
mod tests;
mod unfinished;
mod writer;

use std::{
    io,
    path::PathBuf,
    sync::{MutexGuard, PoisonError},
    thread,
    time::Duration,
};

use chat::limits::SECOND_US;
use election::StoreId;
use replicated_log::{check::CheckError, datadir::free_space::reserve_in_effect};
use tokio::{
    sync::{oneshot, watch},
    time::{Instant, sleep, sleep_until},
};

pub use self::offsite::{OffsiteConfig, OffsiteHost};
use self::{
    directory::{BackupFile, Directory, cluster_prefix, shares_space},
    former::Team,
    pieces::{Broken, Inventory, Turn},
    writer::Written,
};
use crate::{
    clock::{
        host_us,
        utc::{from_rfc3339, rfc3339_seconds},
    },
    config::Config,
    file_error::{FileError, chain},
    fold::LiveError,
    genesis::Genesis,
    peers::{backup::BackupFailure, findings::host::is_backup_current},
    seal::SealError,
    service::{BackupStatus, ReadError, Service, SystemError},
    units::format_size,
};

/// An attempt waits this long for a quorum, which covers a restart or an election.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);
const QUORUM_POLL_INTERVAL: Duration = Duration::from_millis(200);
const AGE_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The delay after the first failure. It doubles with each further one.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(5);
const RETRY_DELAY_MAX: Duration = Duration::from_hours(1);
/// The thread's niceness: it yields to requests, but still finishes on a busy machine.
const NICE: i32 = 10;
/// The number of broken restore points that the status names.
const BROKEN_POINTS_MAX: usize = 16;

/// The reason why a scheduled backup failed.
#[derive(Debug, thiserror::Error)]
enum ScheduledError {
    #[error("this node cannot confirm that its data is current")]
    NoQuorum(#[source] ReadError),
    #[error(
        "backup.dir: there is no directory {}; mount it, or create it for the node's user",
        .0.display()
    )]
    NoDirectory(PathBuf),
    #[error("backup.dir leads into node.data_dir; choose a directory elsewhere")]
    InsideDataDir,
    #[error(
        "backup.dir has {} free, and backups leave {} unused",
        format_size(*.free),
        format_size(*.floor)
    )]
    NoSpace { free: u64, floor: u64 },
    #[error("backup.dir")]
    File(#[from] FileError),
    #[error(
        "no piece is deleted while a restore point in backup.dir is unreadable; repair or remove it"
    )]
    UnreadablePoint(#[source] FileError),
    #[error("the backup failed its check, so it replaces no older one and is kept as {}", .0.display())]
    Unverified(PathBuf, #[source] CheckError),
    #[error(
        "the newest backup lacks {0}, which no node can read, so the last complete one is kept too"
    )]
    Incomplete(String),
    #[error(transparent)]
    Snapshot(ReadError),
    #[error(transparent)]
    Body(LiveError),
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
    #[error("the backup was interrupted")]
    Interrupted,
    #[error(transparent)]
    Bucket(#[from] ::offsite::Error),
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error("cannot read the node's configuration")]
    Config(#[source] FileError),
    #[error("the backup failed its check, so it replaces no older one")]
    FailedCheck(#[source] CheckError),
    #[error("the upload was not recorded in the log")]
    NotCommitted(#[source] SystemError),
    #[error("the next round continues the upload")]
    RoundIsOver,
}

impl Service {
    /// Takes the backups that `[backup]` requests, until `shutdown` is true. `store` is this node's store id.
    pub async fn take_scheduled_backups(
        self,
        config: Config,
        store: StoreId,
        mut shutdown: watch::Receiver<bool>,
    ) {
        let Some(dir) = config.backup.dir.clone() else { return };
        tokio::select! {
            () = self.run_schedule(dir, &config, store) => {}
            _ = shutdown.wait_for(|shutdown| *shutdown) => {}
        }
    }

    pub(crate) fn backup_status(&self) -> MutexGuard<'_, Option<BackupStatus>> {
        self.shared.backup_status.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn run_schedule(&self, dir: PathBuf, config: &Config, store: StoreId) {
        let every = config.backup.every;
        let mut status = BackupStatus::new(every.as_secs(), config.backup.keep);
        *self.backup_status() = Some(status.clone());
        let location = (dir.clone(), config.clone());
        let newest = on_thread(move |_| Directory::open(location.0, &location.1, store)?.newest());
        let mut due = Instant::now();
        let paths = (dir.clone(), config.node.data_dir.clone());
        let shares_disk = on_thread(move |_| Ok(shares_space(&paths.0, &paths.1).unwrap_or(false)));
        status.shares_data_disk = shares_disk.await.unwrap_or(false);
        // If the directory is unusable, the first attempt reports that.
        if let Ok(Some(newest)) = newest.await {
            due += first_delay(every, newest.time_s, now_s());
            record_success(&mut status, &newest);
        }
        *self.backup_status() = Some(status.clone());
        let mut failed_writes = 0;
        loop {
            match self.clean(dir.clone(), config.clone(), store).await {
                Ok(broken) => record_broken(&mut status, &broken),
                // The attempt's own error explains more. At startup, the first attempt reports an unusable directory.
                Err(_) if status.error.is_some() || status.last_success.is_none() => {}
                Err(error) => record_failure(&mut status, &error),
            }
            *self.backup_status() = Some(status.clone());
            let newest_s =
                status.last_success.as_deref().and_then(from_rfc3339).map(|us| us / SECOND_US);
            let newest_s = newest_s.filter(|_| status.error.is_none());
            wait_until_due(due, every, || {
                newest_s.map(|it| (host_us() / SECOND_US).saturating_sub(it))
            })
            .await;
            let started = Instant::now();
            match self.attempt(dir.clone(), config.clone(), store).await {
                Ok(Written { file, index, added_bytes, repaired_pieces, loss, rotation }) => {
                    let (path, bytes) = (file.path.display(), file.bytes);
                    tracing::info!(%path, bytes, added_bytes, index, "scheduled backup completed");
                    status.repaired_pieces += repaired_pieces;
                    record_success(&mut status, &file);
                    // Not retried early: that would only add files to a directory that cannot be cleaned.
                    if let Some(error) =
                        rotation.err().or_else(|| loss.map(ScheduledError::Incomplete))
                    {
                        record_failure(&mut status, &error);
                    }
                    (due, failed_writes) = (started + every, 0);
                    self.audit_backup(None, index).await;
                }
                // The data is saved, and an early retry would only write all of it again.
                Err(error @ ScheduledError::Unverified(..)) => {
                    record_failure(&mut status, &error);
                    due = started + every;
                }
                Err(error) => {
                    record_failure(&mut status, &error);
                    // Waiting for a quorum costs nothing, so it does not lengthen the delay.
                    if !matches!(error, ScheduledError::NoQuorum(_)) {
                        failed_writes = u32::saturating_add(failed_writes, 1);
                    }
                    due = Instant::now() + retry_delay(every, failed_writes);
                }
            }
            *self.backup_status() = Some(status.clone());
        }
    }

    async fn attempt(
        &self,
        dir: PathBuf,
        mut config: Config,
        store: StoreId,
    ) -> Result<Written, ScheduledError> {
        self.await_quorum().await?;
        // The space that backups leave free grows with the checkpoint, as the reserve does.
        config.storage.reserve_bytes =
            reserve_in_effect(config.storage.reserve_bytes, self.inner.history.checkpoint_bytes());
        if config.backup.incremental {
            return self.take_restore_point(dir, config, store).await;
        }
        let service = self.clone();
        on_thread(move |is_cancelled| {
            let directory = Directory::open(dir, &config, store)?;
            // Without the permit of downloads, so that neither kind of backup blocks the other.
            let backup = service.backup(true).map_err(ScheduledError::Snapshot)?;
            let (check, time_s) = (service.backup_check(&backup), now_s());
            drop(service);
            // Only now, because the snapshot takes a lock that requests need.
            lower_priority();
            let live = backup.data.entries.bodies.live().clone();
            writer::store(&directory, &live, check(), time_s, is_cancelled, |send| {
                backup.write(send)
            })
        })
        .await
    }

    async fn await_quorum(&self) -> Result<(), ScheduledError> {
        let deadline = Instant::now() + QUORUM_TIMEOUT;
        while let Err(error) = self.barrier(deadline).await {
            if Instant::now() + QUORUM_POLL_INTERVAL >= deadline {
                return Err(ScheduledError::NoQuorum(error));
            }
            sleep(QUORUM_POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn take_restore_point(
        &self,
        dir: PathBuf,
        config: Config,
        store: StoreId,
    ) -> Result<Written, ScheduledError> {
        // This precedes the snapshot, which keeps deleted history files on the data disk while it exists.
        let (directory, inventory) = on_thread(move |is_cancelled| {
            lower_priority();
            let directory = Directory::open(dir, &config, store)?;
            let turn = Turn { sequence: directory.next_sequence()?, every: config.backup.every };
            let inventory = Inventory::take(&directory, Some(turn), is_cancelled)?;
            Ok((directory, inventory))
        })
        .await?;
        // The verification may have taken long.
        self.await_quorum().await?;
        let service = self.clone();
        on_thread(move |is_cancelled| {
            let backup = service.backup(true).map_err(ScheduledError::Snapshot)?;
            let (check, data, time_s) = (service.backup_check(&backup), backup.data, now_s());
            lower_priority();
            let reusable = incremental::reusable_pieces(
                &directory,
                data.entries.bodies.live(),
                &service.inner.store,
            )?;
            drop(service);
            incremental::store(
                &directory,
                &inventory,
                (data, reusable),
                check(),
                time_s,
                is_cancelled,
            )
            .inspect_err(|error| {
                // The pieces of a backup that does not fit must not keep the disk full.
                if matches!(error, ScheduledError::NoSpace { .. }) {
                    unfinished::end(&directory);
                }
            })
        })
        .await
    }

    /// Deletes surplus backups and the pieces that nothing needs any more. Returns the broken restore points.
    async fn clean(
        &self,
        dir: PathBuf,
        config: Config,
        store: StoreId,
    ) -> Result<Vec<Broken>, ScheduledError> {
        let view = self.cluster();
        let others =
            Vec::from_iter(view.nodes.iter().map(|it| it.id).filter(|id| *id != view.node));
        // A node that is catching up may not know all members.
        let since_us = self.inner.fold.state().oldest_audit_us().filter(|_| self.can_serve());
        on_thread(move |is_cancelled| {
            lower_priority();
            let directory = Directory::open(dir, &config, store)?;
            directory.rotate()?;
            let broken =
                Inventory::take(&directory, None, is_cancelled)?.clean(&directory, is_cancelled)?;
            // A founder has had no earlier disk in its team.
            let genesis = Genesis::load(&config.node.data_dir)?.filter(|it| it.joined);
            if let Some((genesis, since_us)) = genesis.zip(since_us) {
                let (prefix, highest_id) =
                    (cluster_prefix(&genesis), view.highest_node_id.unwrap_or(0));
                former::rotate(
                    &directory,
                    &Team { prefix, others, highest_id, since_us },
                    is_cancelled,
                )?;
            }
            Ok(broken)
        })
        .await
    }
}

/// Waits until `due`, or until the newest backup is overdue by its age in seconds. That comes first after a clock was
/// corrected, or a laptop has slept.
async fn wait_until_due(due: Instant, every: Duration, age_s: impl Fn() -> Option<u64>) {
    while Instant::now() < due
        && age_s().is_none_or(|age_s| is_backup_current(age_s, every.as_secs()))
    {
        sleep_until(due.min(Instant::now() + AGE_POLL_INTERVAL)).await;
    }
}

fn lower_priority() {
    replicated_log::threads::platform::lower_thread_priority(NICE);
}

/// Runs `work` on a new thread. Its argument returns true once the result is no longer awaited.
async fn on_thread<T: Send + 'static>(
    work: impl FnOnce(&dyn Fn() -> bool) -> Result<T, ScheduledError> + Send + 'static,
) -> Result<T, ScheduledError> {
    let (sender, result) = oneshot::channel();
    let thread = thread::Builder::new().name("backup".to_owned()).spawn(move || {
        let result = work(&|| sender.is_closed());
        drop(sender.send(result));
    });
    thread.map_err(ScheduledError::Thread)?;
    result.await.unwrap_or(Err(ScheduledError::Interrupted))
}

fn now_s() -> i64 {
    i64::try_from(host_us() / SECOND_US).unwrap_or(i64::MAX)
}

/// The time from startup to the next backup. A backup that is dated in the future, because a clock was wrong, delays
/// it by at most one interval.
fn first_delay(every: Duration, newest_s: i64, now_s: i64) -> Duration {
    every.saturating_sub(Duration::from_secs(now_s.abs_diff(newest_s)))
}

/// Exponential back-off, but never longer than the interval.
fn retry_delay(every: Duration, failures: u32) -> Duration {
    let factor = 2_u32.saturating_pow(failures.saturating_sub(1));
    RETRY_DELAY_MIN.saturating_mul(factor).min(RETRY_DELAY_MAX).min(every)
}

fn record_success(status: &mut BackupStatus, file: &BackupFile) {
    (status.last_success, status.size_bytes) = (rfc3339_seconds(file.time_s), Some(file.bytes));
    (status.failures, status.error) = (0, None);
}

fn record_broken(status: &mut BackupStatus, broken: &[Broken]) {
    let named = || broken.iter().rev().take(BROKEN_POINTS_MAX);
    for Broken { name, reason } in named().filter(|it| !status.broken_points.contains(&it.name)) {
        tracing::error!(name, reason, "a restore point can no longer be restored");
    }
    status.broken_points = named().map(|it| it.name.clone()).collect();
}

fn record_failure(status: &mut BackupStatus, error: &ScheduledError) {
    status.cause = match error {
        ScheduledError::NoSpace { .. } => Some(BackupFailure::Space),
        ScheduledError::File(FileError::Io { source, .. })
            if source.kind() == io::ErrorKind::StorageFull =>
        {
            Some(BackupFailure::Space)
        }
        ScheduledError::NoQuorum(_)
        | ScheduledError::Interrupted
        | ScheduledError::Unverified(_, CheckError::Outvoted | CheckError::Unreproduced) => {
            Some(BackupFailure::Passing)
        }
        ScheduledError::NoDirectory(_)
        | ScheduledError::InsideDataDir
        | ScheduledError::File(_)
        | ScheduledError::UnreadablePoint(_)
        | ScheduledError::Unverified(..)
        | ScheduledError::Incomplete(_)
        | ScheduledError::Snapshot(_)
        | ScheduledError::Body(_)
        | ScheduledError::Thread(_)
        | ScheduledError::Bucket(_)
        | ScheduledError::Seal(_)
        | ScheduledError::Config(_)
        | ScheduledError::FailedCheck(_)
        | ScheduledError::NotCommitted(_)
        | ScheduledError::RoundIsOver => None,
    };
    let error = chain(error);
    // An outage would otherwise repeat the same line every few seconds.
    if status.error.as_ref() != Some(&error) {
        tracing::error!(error, "scheduled backup failed");
    }
    status.failures = status.failures.saturating_add(1);
    status.error = Some(error);
}
