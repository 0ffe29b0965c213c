//! Opens a real data directory in two phases, between which an application may import a checkpoint.

use std::{
    io,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use election::StoreId;
use replication::{Watermark, Watermarks};
use wal::{Archive, RealIo};

use super::{
    Deployment,
    boot_record::BootRecord,
    fsync_check, random_u128,
    timed_io::{SyncTimes, TimedIo},
};
use crate::{
    StateMachine,
    boot::{Disk, Loaded},
    clock::Clock,
    datadir::{liveness_lock::LivenessLock, peer_watermarks::WatermarkFile},
    error::StartError,
    file_error::FileError,
    setup::Setup,
};

/// A data directory whose log is open.
#[derive(Debug)]
pub(crate) struct Opened {
    pub disk: Disk,
    deployment: Deployment,
    sync_times: SyncTimes,
    took: Duration,
}

/// A data directory whose state is loaded.
#[derive(Debug)]
pub(crate) struct Booted<S> {
    pub loaded: Loaded<S>,
    pub clock: Arc<Clock>,
    pub(super) deployment: Deployment,
    pub(super) sync_times: SyncTimes,
    /// The liveness lock. `None` if the disk is too full to create it.
    pub(super) lock: Option<LivenessLock>,
    pub(super) watermarks: Watermarks,
    /// The files that keep the watermarks.
    pub(super) files: (Option<WatermarkFile>, Option<BootRecord>),
}

impl Opened {
    /// Opens the log, creating it at the first start. This blocks.
    ///
    /// # Errors
    /// The log cannot be opened, or belongs to another node or cluster.
    pub(crate) fn new(setup: Arc<Setup>, deployment: Deployment) -> Result<Self, StartError> {
        let path = &deployment.data_dir;
        let real = RealIo::new(path).map_err(|source| wal::Error::Io {
            action: "open",
            path: path.clone(),
            source,
        })?;
        let real = real.with_reserve(deployment.reserve_bytes);
        let (sync_times, started) =
            (SyncTimes::new(Arc::clone(&deployment.monitor)), Instant::now());
        let disk =
            Disk::open(Arc::new(TimedIo::new(real, sync_times.clone())), setup, random_u128())?;
        Ok(Self { disk, deployment, sync_times, took: started.elapsed() })
    }

    /// Loads the state, and takes the liveness lock. This blocks.
    ///
    /// # Errors
    /// See [`Disk::load`].
    pub(crate) fn load<S: StateMachine>(
        self,
        archive: Archive,
        initial: S,
        clock: Arc<Clock>,
    ) -> Result<Booted<S>, StartError> {
        let Self { disk, deployment, sync_times, took } = self;
        let data_dir = &deployment.data_dir;
        // The check writes to the directory, so it runs only after ownership is verified.
        fsync_check::check(data_dir);
        let loaded = disk.load(archive, initial)?;
        let wal::Recovery { last: (last_index, last_term), tail, scanned_bytes, .. } =
            loaded.recovery;
        deployment.monitor.opened(took, scanned_bytes, loaded.log.reader());
        tracing::info!(last_index, last_term, ?tail, scanned_bytes, ?took, "log open");
        if !loaded.log.writes_directly() {
            tracing::debug!(
                "the log's file system does not support direct I/O: using the page cache"
            );
        }
        let lock = acquire_liveness_lock(data_dir, loaded.me().store)?;
        let (file, mut stored) = open_watermarks(data_dir);
        let boot_record = BootRecord::new(&deployment.runtime_dir, loaded.me().store);
        // The upgrade of the last node from a release without boot records must not make it wait.
        let is_upgrade = stored.predates_own && clock.is_same_boot(&stored);
        stored.own = boot_record
            .as_ref()
            .and_then(BootRecord::read)
            .or_else(|| is_upgrade.then(Watermark::default));
        loaded.restore_clock(&clock, &stored);
        let files = (file, boot_record);
        Ok(Booted { loaded, clock, deployment, sync_times, lock, watermarks: stored, files })
    }
}

/// Acquires the liveness lock before any message is sent. A fencing node may hold it briefly.
fn acquire_liveness_lock(
    data_dir: &Path,
    store: StoreId,
) -> Result<Option<LivenessLock>, FileError> {
    match LivenessLock::claim(data_dir, store) {
        Ok(lock) => Ok(Some(lock)),
        Err(error) if error.kind() == io::ErrorKind::StorageFull => {
            tracing::warn!(%error, "cannot create the liveness lock: nodes on this host cannot detect whether this one is down");
            Ok(None)
        }
        Err(error) => {
            Err(FileError::io("lock", data_dir.join(crate::datadir::liveness_lock::FILE))(error))
        }
    }
}

/// Opens the watermark file. The node still starts if a full disk prevents creating it.
fn open_watermarks(data_dir: &Path) -> (Option<WatermarkFile>, Watermarks) {
    match WatermarkFile::open(data_dir) {
        Ok((file, watermarks)) => (Some(file), watermarks),
        Err(error) => {
            tracing::warn!(%error, "cannot open the watermark file: peer watermarks are not saved until the next start");
            (None, Watermarks::default())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_starts_without_a_watermark_file() {
        let dir = tempfile::tempdir().unwrap();
        let (file, watermarks) = open_watermarks(&dir.path().join("no-such-dir"));
        assert!(file.is_none());
        assert_eq!(watermarks, Watermarks::default());
    }
}
