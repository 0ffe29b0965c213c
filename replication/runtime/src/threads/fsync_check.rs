//! Checks once at startup whether fsync on the data directory is plausibly durable (F24).
//!
//! Invariant: the check only warns. A node on an unreliable disk is still one of several copies, but must not lose
//! data silently.

use std::{
    fs::{self, OpenOptions},
    io,
    os::unix::fs::FileExt,
    path::{self, Path},
    time::{Duration, Instant},
};

use super::platform::file_system;

/// The temporary probe file.
const NAME: &str = "probe.tmp";
const SYNCS: usize = 9;
/// A faster fsync cannot be durable: the fastest disks need two or three times as long.
const SYNC_MIN: Duration = Duration::from_micros(8);

/// The `statfs` magic numbers of non-persistent file systems.
const TMPFS: i128 = 0x0102_1994;
const RAMFS: i128 = 0x8584_58f6;
const OVERLAYFS: i128 = 0x794c_7630;

/// Logs a warning if `data_dir` may not be durable.
pub(super) fn check(data_dir: &Path) {
    let kind = file_system(data_dir).unwrap_or_default();
    match sync_time(data_dir) {
        Ok(sync) => {
            let sync_us = sync.as_micros();
            tracing::debug!(sync_us, "measured fsync latency");
            if let Some(warning) = durability_warning(kind, sync) {
                tracing::warn!(path = %data_dir.display(), sync_us, "{warning}");
            }
        }
        // The probe can fail on a full disk, for example. Opening the log will report the cause.
        Err(error) => tracing::debug!(%error, "cannot measure fsync latency"),
    }
}

/// Whether this directory is in memory, or would be if it were created.
#[must_use]
pub fn is_in_memory(dir: &Path) -> bool {
    let dir = path::absolute(dir).unwrap_or_default();
    matches!(dir.ancestors().find_map(file_system), Some(TMPFS | RAMFS))
}

/// The warning for this file system and fsync latency, if any.
fn durability_warning(kind: i128, sync: Duration) -> Option<&'static str> {
    match kind {
        TMPFS | RAMFS => Some(
            "the data directory is in memory and will be lost on power failure. Put it on a disk",
        ),
        OVERLAYFS => Some(
            "the data directory is in a container's writable layer and will be lost with the container. Put \
             it on a volume",
        ),
        _ if sync < SYNC_MIN => Some(
            "fsync returns faster than any disk can write: acknowledged data may be lost on power failure. \
             Disable write-back caching that has no power-loss protection",
        ),
        _ => None,
    }
}

/// Returns the median fsync latency of a few small writes.
fn sync_time(dir: &Path) -> io::Result<Duration> {
    let path = dir.join(NAME);
    let file = OpenOptions::new().write(true).create(true).truncate(true).open(&path)?;
    let median = (|| {
        let mut times = Vec::with_capacity(SYNCS);
        for round in 0..SYNCS {
            file.write_all_at(&[u8::try_from(round).unwrap_or(0); 512], 0)?;
            let start = Instant::now();
            file.sync_data()?;
            times.push(start.elapsed());
        }
        times.sort_unstable();
        Ok(times[SYNCS / 2])
    })();
    fs::remove_file(&path)?;
    median
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Non-durable storage is detected (F24).
    #[test]
    fn implausibly_fast_or_in_memory_storage_causes_a_warning() {
        const EXT4: i128 = 0xef53;
        let (fast, slow) = (Duration::from_micros(1), Duration::from_micros(100));
        assert!(durability_warning(EXT4, slow).is_none());
        assert!(
            durability_warning(EXT4, fast)
                .is_some_and(|warning| warning.contains("faster than any disk"))
        );
        assert!(
            durability_warning(TMPFS, slow).is_some_and(|warning| warning.contains("in memory"))
        );
        assert!(
            durability_warning(OVERLAYFS, slow).is_some_and(|warning| warning.contains("volume"))
        );
    }

    /// The probe measures fsync and removes its file (F24).
    #[test]
    fn the_probe_leaves_no_file() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(file_system(dir.path()).is_none(), super::super::platform::IS_FALLBACK);
        sync_time(dir.path()).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        // Without a directory there is an error and no panic.
        sync_time(&dir.path().join("missing")).unwrap_err();
        check(&dir.path().join("missing"));
    }
}
