//! Writes one backup file without delaying the log, verifies it, and then rotates the older ones.
//!
//! Invariants:
//! - a file has its final name only after it was fsynced, read back and verified;
//! - one of the newest `keep` backups is deleted only after that;
//! - a failed attempt leaves no file behind, except a complete one whose state failed its check.

use std::{
    cell::Cell,
    fs::{self, File},
    io::Write as _,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use wal::IndexSet;

use super::{
    ScheduledError,
    directory::{BACKUP_SUFFIX, BackupFile, Directory},
    unfinished,
};
use crate::{
    backup::{Verdict, contents::read_back},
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
    /// The bytes that it added to the directory.
    pub(super) added_bytes: u64,
    /// The number of missing or damaged pieces that it wrote again.
    pub(super) repaired_pieces: u64,
    /// The content that it lacks, because no node could read it.
    pub(super) loss: Option<String>,
    /// The result of deleting the older backups.
    pub(super) rotation: Result<(), ScheduledError>,
}

/// Stores the single file that `produce` writes as the newest backup in the directory.
pub(super) fn store(
    directory: &Directory,
    live: &IndexSet,
    verdict: Verdict,
    time_s: i64,
    is_cancelled: &dyn Fn() -> bool,
    produce: impl FnOnce(Sink<'_>) -> Result<Option<String>, BackupFailed<ScheduledError>>,
) -> Result<Written, ScheduledError> {
    // Frees space after `keep` was lowered. A failure must not prevent the backup, and is reported below if it recurs.
    drop(directory.rotate());
    unfinished::end(directory);
    directory.check_space(0)?;
    let loss = Cell::new(None);
    let produce = |sink: Sink<'_>| {
        produce(sink).map(|lost| loss.set(lost)).map_err(|failed| match failed {
            BackupFailed::Send(error) => error,
            BackupFailed::Access(_) => unreachable!("only a download has a caller"),
            BackupFailed::Entries(error) => ScheduledError::Body(error),
        })
    };
    through_temporary(directory, is_cancelled, produce, |path, bytes| {
        let loss = loss.take();
        Ok(Written {
            index: uncached(path, |path| read_back(path, live))?,
            file: directory.publish(
                path,
                (BACKUP_SUFFIX, loss.is_none()),
                verdict,
                time_s,
                bytes,
            )?,
            added_bytes: bytes,
            repaired_pieces: 0,
            loss,
            rotation: directory.rotate(),
        })
    })
}

/// Writes a temporary file, and passes its path and size to `publish`, which must verify and rename it.
pub(super) fn through_temporary<T>(
    directory: &Directory,
    is_cancelled: &dyn Fn() -> bool,
    produce: impl FnOnce(Sink<'_>) -> Result<(), ScheduledError>,
    publish: impl FnOnce(&Path, u64) -> Result<T, ScheduledError>,
) -> Result<T, ScheduledError> {
    let path = directory.temporary_path();
    let published =
        write(directory, &path, is_cancelled, produce).and_then(|bytes| publish(&path, bytes));
    // If the removal fails too, the next attempt repeats it.
    published.inspect_err(|_| drop(fs::remove_file(&path)))
}

/// Writes and fsyncs the file, and returns its size.
fn write(
    directory: &Directory,
    path: &Path,
    is_cancelled: &dyn Fn() -> bool,
    produce: impl FnOnce(Sink<'_>) -> Result<(), ScheduledError>,
) -> Result<u64, ScheduledError> {
    let (mut written, mut synced) = (0, 0);
    durable_fs::write_file(path, Access::Private, |file| {
        produce(&mut |chunk| {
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
        })
    })?;
    Ok(written)
}

/// Lets `read` see the file as it is on the disk.
pub(super) fn uncached<T>(
    path: &Path,
    read: impl FnOnce(&Path) -> Result<T, FileError>,
) -> Result<T, FileError> {
    let file = File::open(path).map_err(FileError::io("open", path))?;
    evict(&file);
    let result = read(path);
    evict(&file);
    result
}

/// Drops a synced file from the page cache, where it would displace the log and hide a bad write.
fn evict(file: &File) {
    replicated_log::threads::platform::drop_cache(file);
}
