//! The leader's two threads of log shipping, and the full backups that it calls for.
//!
//! Invariants:
//! - the shipper begins before the leader's first snapshot, so no entry is between that backup and the first tail;
//! - at most one backup per [`EXTRA_INTERVAL`] is taken ahead of the schedule.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    thread,
    time::{Duration, Instant},
};

use chat::{
    Body, SystemAction,
    limits::{LEVEL_19, SECOND_US},
};
use offsite::{Log, Shipper, Standing};
use replication::EpochId;
use tokio::time::sleep;
use wal::{Entry, EntryKind};

use super::{
    super::{AGE_POLL_INTERVAL, RETRY_DELAY_MIN, lower_priority, on_thread, retry_delay},
    POLL_INTERVAL, ScheduledError, SharedUploading, Uploader, lock,
};
use crate::{
    file_error::chain,
    fold::command_of,
    offsite_target::{LAG_S_DEFAULT, SealedTarget},
    peers::offsite::Shipping,
    service::Service,
};

/// An import can outrun the uplink for days, and makes one gap after another.
const EXTRA_INTERVAL: Duration = Duration::from_hours(1);
/// The interval between listings of the tails, while there are new ones. It grows with their number, in these steps.
const LISTING_INTERVAL: Duration = Duration::from_hours(1);
const LISTING_TAILS: usize = 5_000;
/// A leader that has not found the end of the tails by then reports that.
const RESUME_WAIT: Duration = Duration::from_secs(15);
/// No entry that is only bookkeeping is longer.
const BOOKKEEPING_BYTES_MAX: usize = 256;

impl Log for Service {
    fn applied(&self) -> (u64, u64) {
        let state = self.inner.fold.state();
        (state.applied(), state.hash())
    }

    fn first(&self) -> u64 {
        self.inner.store.reader.bounds().0
    }

    fn epoch(&self, index: u64) -> Option<EpochId> {
        self.inner.fold.epoch_at(index)
    }

    fn read(&self, first: u64, last: u64, bytes_max: usize) -> Vec<Entry> {
        // The log reports and repairs its own damage.
        self.inner.store.reader.read(first, last, bytes_max).unwrap_or_default()
    }

    fn is_bookkeeping(&self, entry: &Entry) -> bool {
        use SystemAction::{BackupTaken, Offsite, Uptime};
        entry.kind == EntryKind::Command
            && entry.payload.len() <= BOOKKEEPING_BYTES_MAX
            && command_of(entry).is_ok_and(|(_, command)| {
                matches!(
                    command.body(),
                    Body::System(BackupTaken { by: None, .. } | Offsite(_) | Uptime(_))
                )
            })
    }
}

impl Service {
    /// Below this level, a leader of the previous release would neither continue the tails nor delete them.
    pub(super) fn ships_log(&self) -> bool {
        self.inner.fold.state().level() >= LEVEL_19
    }

    /// Ships the log until it is dropped.
    pub(super) async fn ship_log(&self, uploader: &Arc<Uploader>) {
        if !uploader.ships_log {
            return;
        }
        loop {
            match self.run_threads(uploader).await {
                Ok(()) | Err(ScheduledError::NoQuorum(_) | ScheduledError::Interrupted) => {}
                Err(error) => {
                    let (uploading, shipping) = (
                        Arc::clone(&self.checks().uploading),
                        self.unknown_shipping(uploader, LAG_S_DEFAULT),
                    );
                    report(&uploading, Some(chain(&error)));
                    lock(&uploading).shipping = shipping;
                }
            }
            sleep(RETRY_DELAY_MIN).await;
        }
    }

    /// The time up to which the former leader has recently reported the bucket to be complete.
    pub(super) fn inherited_us(&self) -> Option<u64> {
        let shipping = self.reported_shipping()?;
        Some(shipping.pending_since_us.unwrap_or_else(|| self.inner.clock.cluster_time_us()))
    }

    /// The progress while the tails cannot be examined. Without a former leader, only the backup is known to be there.
    fn unknown_shipping(&self, uploader: &Uploader, lag_s: u64) -> Option<Shipping> {
        let point = self.offsite().series.point?;
        Some(Shipping { lag_s, pending_since_us: uploader.inherited_us.or(Some(point.time_us)) })
    }

    async fn run_threads(&self, uploader: &Arc<Uploader>) -> Result<(), ScheduledError> {
        // All that a former leader can have shipped is then applied.
        self.await_quorum().await?;
        let job = Arc::new(Job {
            service: self.clone(),
            uploader: Arc::clone(uploader),
            target: SealedTarget::open(&self.seal_key()?, &uploader.setting.target)?,
            uploading: Arc::clone(&self.checks().uploading),
        });
        let reader = Arc::clone(&job);
        tokio::select! {
            result = on_thread(move |is_cancelled| reader.read(is_cancelled)) => result,
            result = on_thread(move |is_cancelled| job.upload(is_cancelled)) => result,
        }
    }

    /// Returns when a backup is needed ahead of the schedule. `last` is the time at which it last returned.
    pub(super) async fn wait_for_extra(
        &self,
        uploader: &Arc<Uploader>,
        last: &mut Option<Instant>,
    ) {
        loop {
            sleep(AGE_POLL_INTERVAL).await;
            if last.is_some_and(|it| it.elapsed() < EXTRA_INTERVAL) {
                continue;
            }
            let (service, uploader) = (self.clone(), Arc::clone(uploader));
            if on_thread(move |_| service.needs_extra(&uploader)).await.unwrap_or(false) {
                *last = Some(Instant::now());
                return;
            }
        }
    }

    fn needs_extra(&self, uploader: &Uploader) -> Result<bool, ScheduledError> {
        let Some(standing) = uploader.standing() else { return Ok(false) };
        let key = SealedTarget::open(&self.seal_key()?, &uploader.setting.target)?.key;
        // An unreadable file fails the backup, which reports it.
        let config = (uploader.host.read_config)().map(|it| key.fingerprint(&it.shared));
        let now_us = self.inner.clock.cluster_time_us();
        Ok(needs_extra(&standing, &config.unwrap_or_default(), now_us, uploader.setting.every_s))
    }
}

/// An extra backup restarts the timer of the schedule, so the next scheduled one is asked for here too.
fn needs_extra(standing: &Standing, config: &str, now_us: u64, every_s: u64) -> bool {
    let Some(base) = &standing.base else { return true };
    let age_s = |time_us: u64| now_us.abs_diff(time_us) / SECOND_US;
    let is_needed = standing.needs_backup || base.config != config;
    if base.is_extra() {
        age_s(base.time_us) >= EXTRA_INTERVAL.as_secs()
            && (is_needed || age_s(base.scheduled_us) >= every_s)
    } else {
        is_needed
    }
}

/// The time of the newest scheduled backup, once there is one from `time_us`.
pub(super) fn scheduled_us(former_us: Option<u64>, time_us: u64, every_s: u64) -> u64 {
    // The schedule counts from the beginning of a round, which precedes its snapshot.
    let is_early = |it: &u64| time_us.abs_diff(*it) < every_s * SECOND_US / 8 * 7;
    former_us.filter(is_early).unwrap_or(time_us)
}

impl Uploader {
    /// Returns the shipper, which begins at the first call.
    pub(super) fn shipper(
        &self,
        service: &Service,
        target: &SealedTarget,
    ) -> Result<&Shipper, ScheduledError> {
        if let Some(shipper) = self.shipper.get() {
            return Ok(shipper);
        }
        let backup = service.offsite().series.point.map(|it| it.number);
        let new = Shipper::new(
            target.key.clone(),
            service,
            backup,
            service.inner.clock.cluster_time_us(),
        );
        let new = new.ok_or(ScheduledError::Interrupted)?;
        Ok(self.shipper.get_or_init(|| new))
    }

    /// The progress of the tails, once it is known. This may block for a moment.
    pub(super) fn standing(&self) -> Option<Standing> {
        self.shipper.get().filter(|_| self.has_resumed.load(Relaxed)).map(Shipper::standing)
    }
}

struct Job {
    service: Service,
    uploader: Arc<Uploader>,
    target: SealedTarget,
    uploading: SharedUploading,
}

impl Job {
    /// Copies new entries, and keeps the status current. It keeps its priority, because it takes the state's lock.
    fn read(&self, is_cancelled: &dyn Fn() -> bool) -> Result<(), ScheduledError> {
        let (shipper, began) =
            (self.uploader.shipper(&self.service, &self.target)?, Instant::now());
        while !is_cancelled() {
            shipper.read(&self.service, self.now_us());
            let (standing, lag_s) = (self.uploader.standing(), self.target.lag_s);
            let unknown = self.service.unknown_shipping(&self.uploader, lag_s);
            // A start with a working bucket must not raise an alarm.
            let is_shown = self.uploader.inherited_us.is_some() || began.elapsed() >= RESUME_WAIT;
            let mut uploading = lock(&self.uploading);
            uploading.has_gap = standing.as_ref().is_some_and(|it| it.needs_backup);
            uploading.shipping = match standing {
                Some(Standing { base, pending_since_us, .. }) => {
                    base.map(|_| Shipping { lag_s, pending_since_us })
                }
                None => unknown.filter(|_| is_shown || uploading.tail_error.is_some()),
            };
            drop(uploading);
            pause(POLL_INTERVAL);
        }
        Ok(())
    }

    fn upload(&self, is_cancelled: &dyn Fn() -> bool) -> Result<(), ScheduledError> {
        let Self { service, uploader, target, uploading } = self;
        let (shipper, bucket) =
            (uploader.shipper(service, target)?, uploader.bucket(target, is_cancelled)?);
        let lag = Duration::from_secs(target.lag_s);
        let (mut list_at, mut has_new_tails, mut failures, mut retry_at) =
            (Instant::now() + LISTING_INTERVAL, false, 0, Instant::now());
        while !is_cancelled() {
            let is_due = || shipper.is_due(self.now_us(), target.lag_s.saturating_mul(SECOND_US));
            let result = if Instant::now() < retry_at {
                None
            } else if !uploader.has_resumed.load(Relaxed) {
                Some(shipper.resume(&bucket, service, self.now_us()).map(|()| {
                    shipper.read(service, self.now_us());
                    // Only now, because those take locks that requests need.
                    lower_priority();
                    uploader.has_resumed.store(true, Relaxed);
                }))
            } else if is_due() {
                has_new_tails = true;
                let _first = lock(&uploader.uplink);
                Some(shipper.upload(&bucket, self.now_us()))
            } else if has_new_tails && Instant::now() >= list_at {
                (list_at, has_new_tails) = (Instant::now() + LISTING_INTERVAL, false);
                let steps = |tails: usize| u32::try_from(tails / LISTING_TAILS).unwrap_or(0);
                Some(shipper.check(&bucket).map(|tails| list_at += LISTING_INTERVAL * steps(tails)))
            } else {
                None
            };
            if let Some(result) = result.filter(|_| !is_cancelled()) {
                failures = if result.is_ok() { 0 } else { u32::saturating_add(failures, 1) };
                if result.is_err() {
                    retry_at = Instant::now() + retry_delay(lag, failures);
                }
                report(uploading, result.err().map(|error| chain(&error)));
            }
            // This also gives a waiting backup its turn.
            pause(POLL_INTERVAL / 5);
        }
        Ok(())
    }

    fn now_us(&self) -> u64 {
        self.service.inner.clock.cluster_time_us()
    }
}

/// Records the result of an attempt. An outage is logged once.
fn report(uploading: &SharedUploading, error: Option<String>) {
    let former = std::mem::replace(&mut lock(uploading).tail_error, error.clone());
    if error.is_some() && error != former {
        tracing::error!(error, "cannot ship the log off-site");
    }
}

#[expect(clippy::disallowed_methods, reason = "shipping has threads of its own")]
fn pause(duration: Duration) {
    thread::sleep(duration);
}

#[cfg(test)]
mod tests {
    use offsite::{Base, Id, Mark};

    use super::*;

    const HOUR_US: u64 = 3_600 * SECOND_US;
    const DAY_S: u64 = 86_400;

    fn base(scheduled_h: u64, time_h: u64) -> Option<Base> {
        let mark = Mark { entry: 1, epoch: Id([0; 16]), checksum: 0 };
        let (time_us, scheduled_us) = (time_h * HOUR_US, scheduled_h * HOUR_US);
        Some(Base { mark, time_us, scheduled_us, config: "a".to_owned() })
    }

    #[test]
    fn a_gap_or_new_settings_cause_a_backup_at_once_but_the_next_waits_an_hour() {
        let needs = |base, needs_backup, config, now_us| {
            let standing = Standing { base, needs_backup, pending_since_us: None };
            needs_extra(&standing, config, now_us, DAY_S)
        };
        assert!(needs(None, true, "a", 0) && !needs(base(0, 0), false, "a", HOUR_US));
        for (has_gap, config) in [(true, "a"), (false, "b")] {
            assert!(needs(base(0, 0), has_gap, config, 1));
            assert!(!needs(base(0, 5), has_gap, config, 6 * HOUR_US - 1));
            assert!(needs(base(0, 5), has_gap, config, 6 * HOUR_US));
        }
        assert!(!needs(base(0, 5), false, "a", 24 * HOUR_US - 1));
        assert!(needs(base(0, 5), false, "a", 24 * HOUR_US), "the schedule is not postponed");
    }

    #[test]
    fn only_a_backup_well_ahead_of_the_schedule_is_extra() {
        let scheduled_h =
            |former_us, time_h| scheduled_us(former_us, time_h * HOUR_US, DAY_S) / HOUR_US;
        assert_eq!([5, 20, 23, 24].map(|it| scheduled_h(Some(0), it)), [0, 0, 23, 24]);
        assert_eq!(scheduled_h(None, 5), 5);
    }
}
