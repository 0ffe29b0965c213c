//! Monitors free disk space, off the driver's thread, and passes it to the core. `datadir/free_space.rs` has the
//! thresholds. Writes resume automatically once space is freed.

use std::{io, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use replication::{DiskSpace, Input, ReserveFilter};
use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval},
};

use super::Driver;
use crate::{
    datadir::free_space::{DataDisk, FreeSpace},
    metrics::Disk,
};

/// Polling interval. The reserve is far larger than what the log writes in this time.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The free space monitor.
#[expect(missing_debug_implementations, reason = "it holds handles that cannot be printed")]
pub struct SpaceMonitor {
    measure: Arc<dyn Fn() -> io::Result<FreeSpace> + Send + Sync>,
    metrics: Disk,
    poll_interval: Duration,
}

impl SpaceMonitor {
    /// Creates a monitor for this disk.
    pub fn of(disk: DataDisk, metrics: Disk) -> Self {
        Self { measure: Arc::new(move || disk.measure()), metrics, poll_interval: POLL_INTERVAL }
    }

    /// Checks now, then keeps polling until all receivers are dropped.
    pub fn watch(self) -> watch::Receiver<FreeSpace> {
        let (sender, mut receiver) = watch::channel(FreeSpace::UNLIMITED);
        self.publish((self.measure)(), &sender);
        receiver.mark_unchanged();
        tokio::spawn(self.poll(sender).boxed());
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
        self.metrics.free.set(space.free_bytes);
        sender.send_if_modified(|before| {
            log_change(*before, space);
            std::mem::replace(before, space) != space
        });
    }
}

fn log_change(before: FreeSpace, space: FreeSpace) {
    let FreeSpace { free_bytes, reserve_bytes, .. } = space;
    if space.level() == before.level() {
        return;
    }
    match space.level() {
        DiskSpace::Enough => {
            tracing::info!(free_bytes, "enough free space again: accepting writes");
        }
        level @ (DiskSpace::Low | DiskSpace::None) => tracing::warn!(
            free_bytes,
            reserve_bytes,
            room = ?level,
            "too little free space: new content is refused until there is more (storage.reserve_bytes)"
        ),
    }
}

impl Driver {
    pub(super) fn on_space(&mut self) {
        let space = *self.parts.space.borrow_and_update();
        let filter: ReserveFilter =
            |body| chat::Command::decode(body).is_ok_and(|it| it.may_use_reserve());
        self.parts.replica.set_reserve_filter(space.has_reserve_left().then_some(filter));
        let before = std::mem::replace(&mut self.view.disk_space, space.level());
        if before != space.level() {
            self.push_input(Input::Space(space.level()));
            if before == DiskSpace::Enough {
                self.parts.history.compact_soon();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use tokio::time::timeout;

    use super::*;
    use crate::metrics::Metrics;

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
            metrics: Metrics::new().disk,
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
        let metrics = Metrics::new();
        let dir = tempfile::tempdir().unwrap();
        let space =
            SpaceMonitor::of(DataDisk::new(dir.path().to_path_buf(), 1), metrics.disk.clone())
                .watch();
        assert_eq!(space.borrow().level(), DiskSpace::Enough);
        assert!(metrics.disk.free.get() > 1);
    }
}
