//! Writes verified backups on a schedule.
//!
//! Invariants:
//! - a backup follows a linearizable read, so a partitioned node never replaces good backups with stale ones;
//! - the schedule continues from the newest file, so restarts cause no additional backups;
//! - all file access is on a thread of its own, so a hung network mount delays neither requests nor shutdown.

mod directory;
#[cfg(test)]
mod tests;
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
use tokio::{
    sync::{oneshot, watch},
    time::{Instant, sleep, sleep_until},
};

use self::{
    directory::{BackupFile, Directory},
    writer::Written,
};
use crate::{
    clock::{host_us, utc::rfc3339_seconds},
    config::Config,
    file_error::{FileError, chain},
    fold::BodyError,
    service::{BackupStatus, ReadError, Service},
    units::format_size,
};

/// An attempt waits this long for a quorum, which covers a restart or an election.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);
const QUORUM_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The delay after the first failure. It doubles with each further one.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(5);
const RETRY_DELAY_MAX: Duration = Duration::from_hours(1);
/// The thread's niceness: it yields to requests, but still finishes on a busy machine.
const NICE: i32 = 10;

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
        "backup.dir has {} free, and backups leave {} unused; free some space or lower backup.keep",
        format_size(*.free),
        format_size(*.floor)
    )]
    NoSpace { free: u64, floor: u64 },
    #[error("backup.dir")]
    File(#[from] FileError),
    #[error(transparent)]
    Snapshot(ReadError),
    #[error(transparent)]
    Body(BodyError),
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
    #[error("the backup was interrupted")]
    Interrupted,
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
        // If the directory is unusable, the first attempt reports that.
        if let Ok(Some(newest)) = newest.await {
            due += first_delay(every, newest.time_s, now_s());
            record_success(&mut status, &newest);
        }
        let mut failed_writes = 0;
        loop {
            *self.backup_status() = Some(status.clone());
            sleep_until(due).await;
            let started = Instant::now();
            match self.attempt(dir.clone(), config.clone(), store).await {
                Ok(Written { file, index, rotation }) => {
                    let (path, bytes) = (file.path.display(), file.bytes);
                    tracing::info!(%path, bytes, index, "scheduled backup completed");
                    record_success(&mut status, &file);
                    // Not retried early: that would only add files to a directory that cannot be cleaned.
                    if let Err(error) = rotation {
                        record_failure(&mut status, &error);
                    }
                    (due, failed_writes) = (started + every, 0);
                    self.audit_backup(None, index).await;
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
        }
    }

    async fn attempt(
        &self,
        dir: PathBuf,
        config: Config,
        store: StoreId,
    ) -> Result<Written, ScheduledError> {
        let deadline = Instant::now() + QUORUM_TIMEOUT;
        while let Err(error) = self.barrier(deadline).await {
            if Instant::now() + QUORUM_POLL_INTERVAL >= deadline {
                return Err(ScheduledError::NoQuorum(error));
            }
            sleep(QUORUM_POLL_INTERVAL).await;
        }
        let service = self.clone();
        on_thread(move |is_cancelled| {
            let directory = Directory::open(dir, &config, store)?;
            // Without the permit of downloads, so that neither kind of backup blocks the other.
            let backup = service.backup(true).map_err(ScheduledError::Snapshot)?;
            drop(service);
            // Only now, because the snapshot takes a lock that requests need.
            if let Err(error) = rustix::process::setpriority_process(None, NICE) {
                tracing::debug!(%error, "cannot lower the priority of the backup thread");
            }
            writer::store(&directory, now_s(), is_cancelled, |send| backup.write(send))
        })
        .await
    }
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
    *status = BackupStatus {
        last_success: rfc3339_seconds(file.time_s),
        size_bytes: Some(file.bytes),
        ..BackupStatus::new(status.every_s, status.keep)
    };
}

fn record_failure(status: &mut BackupStatus, error: &ScheduledError) {
    let error = chain(error);
    // An outage would otherwise repeat the same line every few seconds.
    if status.error.as_ref() != Some(&error) {
        tracing::error!(error, "scheduled backup failed");
    }
    status.failures = status.failures.saturating_add(1);
    status.error = Some(error);
}
