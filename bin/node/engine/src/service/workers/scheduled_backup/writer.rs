//! Writes one backup file without delaying the log, verifies it, and then rotates the older ones.
//!
//! Invariants:
//! - a file has its final name only after it was fsynced, read back and verified;
//! - one of the newest `keep` backups is deleted only after that;
//! - a failed attempt leaves no file behind.

use std::{
    fs::{self, File},
    io::Write as _,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use rustix::fs::{Advice, fadvise};

use super::{
    ScheduledError,
    directory::{BackupFile, Directory},
};
use crate::{
    backup::contents::Contents,
    durable_fs::{self, Access},
    file_error::FileError,
    service::BackupFailed,
};

/// The file is synced after this many bytes, so that the log's fdatasync never waits behind a large flush.
const SYNC_BYTES: u64 = 1 << 20;
/// The longest pause after a sync.
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// The receiver of a backup's chunks.
pub(super) type Sink<'a> = &'a mut dyn FnMut(Bytes) -> Result<(), ScheduledError>;

/// A completed backup.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) file: BackupFile,
    /// The last entry that it covers.
    pub(super) index: u64,
    /// The result of deleting the older backups.
    pub(super) rotation: Result<(), ScheduledError>,
}

/// Stores the backup that `produce` writes as the newest in the directory.
pub(super) fn store(
    directory: &Directory,
    time_s: i64,
    is_cancelled: &dyn Fn() -> bool,
    produce: impl FnOnce(Sink<'_>) -> Result<(), BackupFailed<ScheduledError>>,
) -> Result<Written, ScheduledError> {
    // Frees space after `keep` was lowered. A failure must not prevent the backup, and is reported below if it recurs.
    drop(directory.rotate());
    directory.check_space(0)?;
    let temporary = directory.temporary_path();
    let stored = write(directory, &temporary, is_cancelled, produce).and_then(|bytes| {
        let index = verify(&temporary)?;
        Ok((directory.publish(&temporary, time_s, bytes)?, index))
    });
    // If the removal fails too, the next attempt repeats it.
    let (file, index) = stored.inspect_err(|_| drop(fs::remove_file(&temporary)))?;
    Ok(Written { file, index, rotation: directory.rotate() })
}

/// Writes and fsyncs the file, and returns its size.
fn write(
    directory: &Directory,
    path: &Path,
    is_cancelled: &dyn Fn() -> bool,
    produce: impl FnOnce(Sink<'_>) -> Result<(), BackupFailed<ScheduledError>>,
) -> Result<u64, ScheduledError> {
    let (mut written, mut synced) = (0, 0);
    durable_fs::write_file(path, Access::Private, |file| {
        let produced = produce(&mut |chunk| {
            if is_cancelled() {
                return Err(ScheduledError::Interrupted);
            }
            let bytes = chunk.len() as u64;
            // Some file systems count written bytes only once they are synced.
            directory.check_space(written - synced + bytes)?;
            file.write_all(&chunk).map_err(FileError::io("write", path))?;
            written += bytes;
            if written - synced >= SYNC_BYTES {
                let started = Instant::now();
                file.sync_data().map_err(FileError::io("fsync", path))?;
                synced = written;
                evict(file);
                // Leaves the disk to the log for half of the time.
                #[expect(clippy::disallowed_methods, reason = "the pause paces the writes")]
                thread::sleep(started.elapsed().min(PAUSE_MAX));
            }
            Ok(())
        });
        produced.map_err(|failed| match failed {
            BackupFailed::Send(error) => error,
            BackupFailed::Access(_) => unreachable!("only a download has a caller"),
            BackupFailed::BodyReader(error) => ScheduledError::Body(error),
        })
    })?;
    Ok(written)
}

/// Validates the file on the disk as `node restore` does, and returns the last entry that it covers.
fn verify(path: &Path) -> Result<u64, FileError> {
    let file = File::open(path).map_err(FileError::io("open", path))?;
    evict(&file);
    let contents = Contents::of(path)?;
    evict(&file);
    Ok(contents.head.index)
}

/// Drops a synced file from the page cache, where it would displace the log and hide a bad write.
fn evict(file: &File) {
    if let Err(error) = fadvise(file, 0, None, Advice::DontNeed) {
        tracing::debug!(%error, "cannot drop a backup from the page cache");
    }
}
