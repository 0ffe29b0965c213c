//! The leader's schedule of off-site backups, and the steps of a round that involve the log.
//!
//! Invariants:
//! - the schedule continues from the log, so a failover causes no additional backup, and repeats at most one round;
//! - nothing is deleted before the round's index is committed;
//! - all requests to the bucket are on threads of low priority, which end with the leadership or the setting.

mod shipping;
mod upload;

use std::{
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, atomic::AtomicBool},
    time::Duration,
};

use chat::{
    SystemAction,
    limits::SECOND_US,
    offsite::{DAMAGED_MAX, Offsite, OffsiteStep, Setting, Upload},
};
use offsite::{Bucket, Id, Index, IndexName, Kind, Round, Shipper};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::{ScheduledError, lower_priority, on_thread, pieces::Turn, retry_delay, wait_until_due};
use crate::{
    file_error::{FileError, chain},
    offsite_target::SealedTarget,
    peers::offsite::{UploadFailure, Uploading},
    service::Service,
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The things that the uploader needs from its host.
#[derive(Clone)]
#[expect(missing_debug_implementations, reason = "it holds a password and a function")]
pub struct OffsiteHost {
    /// The settings of `[outbound]`.
    pub outbound: outbound::Options,
    /// Returns the node's configuration with its files.
    pub read_config: Arc<dyn Fn() -> Result<OffsiteConfig, FileError> + Send + Sync>,
}

/// A node's configuration with its files.
#[expect(missing_debug_implementations, reason = "it holds secrets")]
pub struct OffsiteConfig {
    /// All of it, as a backup has it.
    pub saved: Vec<u8>,
    /// The part that is the same on all nodes. A change of it starts a backup.
    pub shared: Vec<u8>,
}

/// The uploads of one leader with one setting.
struct Uploader {
    host: OffsiteHost,
    revision: u64,
    setting: Setting,
    /// The present round, or else the last one.
    round: Mutex<Option<Round>>,
    ships_log: bool,
    shipper: OnceLock<Shipper>,
    /// See [`Service::inherited_us`].
    inherited_us: Option<u64>,
    /// Whether the shipper has found the end of the tails in the bucket.
    has_resumed: AtomicBool,
    /// A tail holds this during its upload, and a backup waits for it before each object.
    uplink: Mutex<()>,
}

impl Service {
    /// Uploads the backups that `offsite on` has requested whenever this node leads, until `shutdown` is true.
    pub async fn take_offsite_backups(
        self,
        host: OffsiteHost,
        mut shutdown: watch::Receiver<bool>,
    ) {
        let follow_setting = async {
            loop {
                let record = self.offsite();
                if let Some(setting) = record.setting().filter(|_| self.is_leader()).cloned() {
                    let (revision, ships_log) = (record.revision, self.ships_log());
                    let uploader = Arc::new(Uploader {
                        host: host.clone(),
                        revision,
                        setting,
                        round: Mutex::default(),
                        ships_log,
                        shipper: OnceLock::new(),
                        inherited_us: self.inherited_us(),
                        has_resumed: AtomicBool::new(false),
                        uplink: Mutex::default(),
                    });
                    let run = async {
                        tokio::join!(self.run_uploads(&uploader), self.ship_log(&uploader))
                    };
                    let is_outdated = async {
                        while self.is_leader()
                            && (self.offsite().revision, self.ships_log()) == (revision, ships_log)
                        {
                            sleep(POLL_INTERVAL).await;
                        }
                    };
                    tokio::select! {
                        _ = run => {}
                        () = is_outdated => {}
                    }
                    // The thread may outlive this, and keeps the old value to itself.
                    self.checks().uploading = Arc::default();
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            () = follow_setting => {}
            _ = shutdown.wait_for(|shutdown| *shutdown) => {}
        }
    }

    async fn run_uploads(&self, uploader: &Arc<Uploader>) {
        let every = Duration::from_secs(uploader.setting.every_s);
        // A backup that is dated in the future delays the next by at most one interval.
        let point = self.offsite().series.point.filter(|it| it.revision == uploader.revision);
        let age_us =
            point.map_or(u64::MAX, |it| self.inner.clock.cluster_time_us().abs_diff(it.time_us));
        let (mut delay, mut failures) = (every.saturating_sub(Duration::from_micros(age_us)), 0);
        let (mut last_extra, mut is_retrying) = (None, false);
        loop {
            let point = self.offsite().series.point.filter(|_| failures == 0);
            let age_s = || {
                point.map(|it| {
                    self.inner.clock.cluster_time_us().saturating_sub(it.time_us) / SECOND_US
                })
            };
            tokio::select! {
                () = wait_until_due(Instant::now() + delay, every, age_s) => {}
                () = self.wait_for_extra(uploader, &mut last_extra), if !is_retrying => {}
            }
            let started = Instant::now();
            let result = self.run_round(uploader).await;
            let failure = result.as_ref().err().map(|error| UploadFailure {
                error: chain(error),
                is_of_bucket: matches!(error, ScheduledError::Bucket(_)),
            });
            let uploading = Arc::clone(&self.checks().uploading);
            let mut uploading = lock(&uploading);
            if let Some(failure) =
                failure.as_ref().filter(|it| uploading.failure.as_ref() != Some(it))
            {
                tracing::error!(error = failure.error, "an off-site backup has failed");
            }
            uploading.failure = failure;
            failures = if result.is_ok() { 0 } else { u32::saturating_add(failures, 1) };
            (delay, is_retrying) = match result {
                Ok(Kind::Partial) => (Duration::ZERO, false),
                // An early retry would only upload the same again.
                Ok(_) | Err(ScheduledError::Incomplete(_) | ScheduledError::FailedCheck(_)) => {
                    (every.saturating_sub(started.elapsed()), false)
                }
                Err(_) => (retry_delay(every, failures), true),
            };
        }
    }

    async fn run_round(&self, uploader: &Arc<Uploader>) -> Result<Kind, ScheduledError> {
        self.await_quorum().await?;
        let target = SealedTarget::open(&self.seal_key()?, &uploader.setting.target)?;
        let (record, revision) = (self.offsite(), uploader.revision);
        let previous = record.series.newest;
        let damaged = uploader.survey(&target, Arc::clone(&record)).await?;
        if let Some(name) = previous.filter(|_| damaged != record.series.damaged) {
            self.commit(OffsiteStep::Damaged(revision, name, damaged)).await?;
        }
        // The verification may have taken long.
        self.await_quorum().await?;
        if (self.offsite().revision, self.offsite().series.newest) != (revision, previous) {
            return Err(ScheduledError::Interrupted);
        }

        let uploading = Arc::clone(&self.checks().uploading);
        let job = upload::Job {
            service: self.clone(),
            uploader: Arc::clone(uploader),
            target: target.clone(),
            has_conflict: record.series.has_conflict,
            replaces_oldest: target.replaces_oldest
                && record.series.point.is_none_or(|it| it.revision != revision),
            uploading: Arc::clone(&uploading),
        };
        let upload::Uploaded { index, time_us, broken_pieces, problem } =
            on_thread(move |is_cancelled| job.run(is_cancelled)).await?;
        let (kind, bytes) = (index.kind, index.bytes());
        let upload = Upload {
            name: (index.name.number, index.name.id.0),
            point: (kind != Kind::Partial).then_some((time_us, bytes)),
            broken_pieces,
            has_conflict: index.conflict,
        };
        self.commit(OffsiteStep::Uploaded(revision, previous, upload)).await?;
        if kind != Kind::Partial {
            tracing::info!(
                number = index.name.number,
                bytes,
                index = index.entry,
                "off-site backup completed"
            );
            lock(&uploading).progress = None;
            let error = uploader.rotate(target, index).await.err().map(|error| chain(&error));
            if let Some(error) = &error {
                tracing::warn!(error, "cannot delete old off-site backups");
            }
            lock(&uploading).not_deleting = error;
        }
        problem.map_or(Ok(kind), Err)
    }

    async fn commit(&self, step: OffsiteStep) -> Result<u64, ScheduledError> {
        self.submit_system(SystemAction::Offsite(step.into()))
            .await
            .map_err(ScheduledError::NotCommitted)
    }
}

impl Uploader {
    fn bucket<'a>(
        &self,
        target: &SealedTarget,
        is_cancelled: &'a dyn Fn() -> bool,
    ) -> Result<Bucket<'a>, ScheduledError> {
        let mut bucket = Bucket::new(&target.bucket, &self.host.outbound)?;
        (bucket.bytes_per_s, bucket.is_cancelled) = (Some(self.setting.bytes_per_s), is_cancelled);
        Ok(bucket)
    }

    /// Begins a round, and verifies the pieces that are due. Returns all damaged ones. This precedes the snapshot, which
    /// keeps erased history on the disk while it exists.
    async fn survey(
        self: &Arc<Self>,
        target: &SealedTarget,
        record: Arc<Offsite>,
    ) -> Result<Vec<[u8; 16]>, ScheduledError> {
        let (this, target) = (Arc::clone(self), target.clone());
        on_thread(move |is_cancelled| {
            lower_priority();
            let (bucket, mut last) = (this.bucket(&target, is_cancelled)?, lock(&this.round));
            let previous =
                record.series.newest.map(|(number, id)| IndexName { number, id: Id(id) });
            let round = Round::begin(&bucket, &target.key, previous, last.as_ref())?;
            let round = last.insert(round);
            let mut damaged = Vec::from_iter(record.series.damaged.iter().copied().map(Id));
            round.discard(|id| damaged.contains(id));
            // Providers bill downloads, so a small store is not read more often than a large one.
            let turn =
                Turn { sequence: round.number(), every: Duration::from_secs(this.setting.every_s) };
            let is_due = |id: &Id| turn.includes(&id.to_string(), u64::MAX);
            round.verify(&bucket, is_due, &mut damaged, DAMAGED_MAX)?;
            // With so many, the others cannot be trusted either.
            round.discard(|id| damaged.len() >= DAMAGED_MAX || damaged.contains(id));
            Ok(damaged.iter().map(|id| id.0).collect())
        })
        .await
    }

    /// Makes a committed backup the base of the tails, and deletes what is surplus now.
    async fn rotate(
        self: &Arc<Self>,
        target: SealedTarget,
        index: Index,
    ) -> Result<(), ScheduledError> {
        let this = Arc::clone(self);
        on_thread(move |is_cancelled| {
            if let Some((shipper, base)) = this.shipper.get().zip(index.base.clone()) {
                shipper.set_base(base);
            }
            lower_priority();
            let bucket = this.bucket(&target, is_cancelled)?;
            Ok(lock(&this.round).iter().try_for_each(|round| round.rotate(&bucket, &index))?)
        })
        .await
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn seconds(time_us: u64) -> i64 {
    i64::try_from(time_us / SECOND_US).unwrap_or(i64::MAX)
}

/// The state of the uploads, as the findings read it.
type SharedUploading = Arc<Mutex<Uploading>>;
