//! Monitors free disk space, off the node's thread. `datadir/free_space.rs` has the
//! thresholds. Writes resume automatically once space is freed.

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval},
};

use super::Monitor;
use crate::{
    check::{CheckError, Memory},
    datadir::free_space::{FreeSpace, reserve_in_effect},
    history::History,
    notice::Notice,
};

/// Polling interval. The reserve is far larger than what the log writes in this time.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The file system that holds the data directory.
#[derive(Clone, Debug)]
pub(super) struct DataDisk {
    directory: PathBuf,
    reserve_bytes: u64,
    history: History,
}

impl DataDisk {
    /// The disk that contains `directory`, with this reserve and room for the checkpoints of `history`.
    #[must_use]
    pub(super) const fn new(directory: PathBuf, reserve_bytes: u64, history: History) -> Self {
        Self { directory, reserve_bytes, history }
    }

    /// Measures the free space. This blocks on a hung disk.
    pub(super) fn measure(&self) -> io::Result<FreeSpace> {
        let checkpoint_bytes = self.history.reserved_checkpoint_bytes();
        let found = rustix::fs::statvfs(&self.directory)?;
        Ok(FreeSpace {
            free_bytes: found.f_bavail.saturating_mul(found.f_frsize),
            total_bytes: found.f_blocks.saturating_mul(found.f_frsize),
            reserve_bytes: reserve_in_effect(self.reserve_bytes, checkpoint_bytes),
        })
    }
}

/// The room for a copy of a state on disk: the free space in this directory.
#[derive(Debug)]
pub(crate) struct DatabaseSpace(pub(crate) PathBuf);

impl Memory for DatabaseSpace {
    fn available(&self) -> Option<u64> {
        rustix::fs::statvfs(&self.0).ok().map(|it| it.f_bavail.saturating_mul(it.f_frsize))
    }

    fn shortage(&self, needed: u64, available: u64) -> CheckError {
        let (needed, available) = (needed.div_ceil(1_000_000), available / 1_000_000);
        CheckError::Database(format!("it needs about {needed} MB, and {available} MB are free"))
    }
}

/// The free space monitor.
pub(super) struct SpaceMonitor {
    measure: Arc<dyn Fn() -> io::Result<FreeSpace> + Send + Sync>,
    monitor: Arc<dyn Monitor>,
    poll_interval: Duration,
}

impl SpaceMonitor {
    /// Creates a monitor for this disk.
    pub(super) fn of(disk: DataDisk, monitor: Arc<dyn Monitor>) -> Self {
        Self { measure: Arc::new(move || disk.measure()), monitor, poll_interval: POLL_INTERVAL }
    }

    /// Checks now, then keeps polling until all receivers are dropped.
    pub(super) fn watch(self) -> watch::Receiver<FreeSpace> {
        let (sender, mut receiver) = watch::channel(FreeSpace::UNLIMITED);
        self.publish((self.measure)(), &sender);
        receiver.mark_unchanged();
        tokio::spawn(self.poll(sender));
        receiver
    }

    async fn poll(self, sender: watch::Sender<FreeSpace>) {
        let mut ticks = interval(self.poll_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = sender.closed() => return,
                _ = ticks.tick() => {}
            }
            let measure = Arc::clone(&self.measure);
            // Poll on a blocking thread, so that a hung disk stalls only this task.
            let Ok(measured) = tokio::task::spawn_blocking(move || measure()).await else { return };
            self.publish(measured, &sender);
        }
    }

    fn publish(&self, measured: io::Result<FreeSpace>, sender: &watch::Sender<FreeSpace>) {
        let space = match measured {
            Ok(space) => space,
            // Keep the last known value.
            Err(error) => return tracing::warn!(%error, "cannot determine the free disk space"),
        };
        self.monitor.free_space(space.free_bytes);
        sender.send_if_modified(|before| {
            if space.level() != before.level() {
                self.monitor.notice(Notice::Space(space));
            }
            std::mem::replace(before, space) != space
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use replication::DiskSpace;
    use tokio::time::timeout;

    use super::*;

    const RESERVE_BYTES: u64 = 1_000;
    /// Simulates a failing `statvfs`.
    const UNKNOWN: u64 = u64::MAX;

    fn monitor(disk: &Arc<AtomicU64>) -> watch::Receiver<FreeSpace> {
        let disk = Arc::clone(disk);
        let measure = move || match disk.load(Ordering::Relaxed) {
            UNKNOWN => Err(io::ErrorKind::Other.into()),
            free_bytes => {
                Ok(FreeSpace { free_bytes, total_bytes: 1 << 20, reserve_bytes: RESERVE_BYTES })
            }
        };
        SpaceMonitor {
            measure: Arc::new(measure),
            monitor: Arc::new(()),
            poll_interval: Duration::from_millis(1),
        }
        .watch()
    }

    async fn becomes(space: &mut watch::Receiver<FreeSpace>, level: DiskSpace) {
        let changed = timeout(Duration::from_secs(10), space.wait_for(|now| now.level() == level));
        drop(changed.await.expect("the level changes in time").expect("the monitor is running"));
    }

    #[tokio::test]
    async fn level_drops_below_the_reserve_and_recovers() {
        let disk = Arc::new(AtomicU64::new(RESERVE_BYTES));
        let mut space = monitor(&disk);
        assert_eq!(
            space.borrow_and_update().level(),
            DiskSpace::Enough,
            "the reserve itself is enough"
        );
        for (free_bytes, level) in [
            (RESERVE_BYTES - 1, DiskSpace::Low),
            (RESERVE_BYTES / 2, DiskSpace::Low),
            (RESERVE_BYTES / 2 - 1, DiskSpace::None),
            (0, DiskSpace::None),
            (RESERVE_BYTES, DiskSpace::Enough),
        ] {
            disk.store(free_bytes, Ordering::Relaxed);
            becomes(&mut space, level).await;
        }
    }

    #[tokio::test]
    async fn full_disk_is_reported_at_startup() {
        let space = monitor(&Arc::new(AtomicU64::new(0)));
        assert_eq!(space.borrow().level(), DiskSpace::None);
    }

    #[tokio::test]
    async fn last_level_is_kept_while_polling_fails() {
        let disk = Arc::new(AtomicU64::new(0));
        let mut space = monitor(&disk);
        disk.store(UNKNOWN, Ordering::Relaxed);
        let changed = timeout(Duration::from_millis(50), space.changed()).await;
        assert!(changed.is_err() && space.borrow().level() == DiskSpace::None);
        disk.store(RESERVE_BYTES, Ordering::Relaxed);
        becomes(&mut space, DiskSpace::Enough).await;
    }

    #[tokio::test]
    async fn real_directory_has_free_space() {
        let dir = tempfile::tempdir().unwrap();
        let disk = DataDisk::new(dir.path().to_path_buf(), 1, History::default());
        let space = SpaceMonitor::of(disk, Arc::new(())).watch();
        assert_eq!(space.borrow().level(), DiskSpace::Enough);
        assert!(space.borrow().free_bytes > 1);
    }
}
