//! `node wal verify`: reads every byte of a log and checks all checksums; a terminal shows the progress.

use std::{
    io::{self, IsTerminal, Write},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use engine::units::format_size;
use wal::{File, FileLayer, Inspection, Io, IoLayer, RealIo, SegmentState};

use super::{log_error, open_error};
use crate::NodeError;

/// Interval between progress updates.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Reads the whole log. A quick inspection first rejects a directory without a log and estimates the total size.
pub(super) fn verify(dir: &Path) -> Result<Inspection, NodeError> {
    let disk = RealIo::read_only(dir).map_err(|error| open_error(dir, error))?;
    verify_through(dir, Arc::new(disk))
}

/// The same for the directory as `disk` shows it.
pub(super) fn verify_through(dir: &Path, disk: Arc<dyn Io>) -> Result<Inspection, NodeError> {
    let total = to_read(&wal::inspect(&disk).map_err(|error| log_error(dir, error))?);
    let progress = Arc::new(Progress {
        total,
        done: AtomicU64::new(0),
        started: Instant::now(),
        updates: AtomicU64::new(0),
    });
    let io: Arc<dyn Io> = Arc::new(Metered { io: disk, progress: Arc::clone(&progress) });
    let inspection = wal::verify(&io).map_err(|error| log_error(dir, error));
    progress.end();
    inspection
}

/// Bytes to read: the used part of each sealed segment, the whole active segment, and the archive.
fn to_read(inspection: &Inspection) -> u64 {
    let bytes = inspection.segments.iter().map(|segment| match segment.state {
        SegmentState::Active => segment.data_end,
        SegmentState::Sealed => segment.used_bytes,
        SegmentState::Dropped
        | SegmentState::Spare
        | SegmentState::Missing
        | SegmentState::Unreadable => 0,
    });
    bytes.sum::<u64>() + inspection.archive.bytes
}

/// The progress of the reading.
#[derive(Debug)]
struct Progress {
    /// Expected total bytes, and bytes read so far.
    total: u64,
    done: AtomicU64,
    started: Instant,
    /// The number of the last progress update.
    updates: AtomicU64,
}

impl Progress {
    fn add(&self, bytes: usize) {
        let bytes = u64::try_from(bytes).unwrap_or(0);
        let done = self.done.fetch_add(bytes, Relaxed) + bytes;
        let elapsed = self.started.elapsed();
        let due =
            u64::try_from(elapsed.as_millis() / PROGRESS_INTERVAL.as_millis()).unwrap_or(u64::MAX);
        if self.updates.fetch_max(due, Relaxed) < due {
            show_progress(&line(done, self.total, elapsed));
        }
    }

    /// Clears the progress line.
    fn end(&self) {
        if self.updates.load(Relaxed) > 0 {
            show_progress("");
        }
    }
}

/// Formats the progress line.
fn line(done: u64, total: u64, elapsed: Duration) -> String {
    let per_s = u128::from(done) * 1_000 / elapsed.as_millis().max(1);
    let per_s = format_size(u64::try_from(per_s).unwrap_or(u64::MAX));
    format!("{} of {} read, {per_s}/s", format_size(done), format_size(total.max(done)))
}

/// Overwrites the terminal's current line, ignoring errors.
fn show_progress(line: &str) {
    let mut terminal = io::stderr().lock();
    if terminal.is_terminal() {
        drop(write!(terminal, "\r\x1b[K{line}").and_then(|()| terminal.flush()));
    }
}

/// A directory that counts the bytes read.
#[derive(Debug)]
struct Metered {
    io: Arc<dyn Io>,
    progress: Arc<Progress>,
}

impl IoLayer for Metered {
    fn below(&self) -> &dyn Io {
        &*self.io
    }

    fn file(&self, _name: &str, below: Box<dyn File>) -> Box<dyn File> {
        Box::new(MeteredFile { file: below, progress: Arc::clone(&self.progress) })
    }
}

#[derive(Debug)]
struct MeteredFile {
    file: Box<dyn File>,
    progress: Arc<Progress>,
}

impl FileLayer for MeteredFile {
    fn below(&self) -> &dyn File {
        &*self.file
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.progress.add(buffer.len());
        self.file.read_at(buffer, offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_shows_bytes_and_throughput() {
        let mib = 1 << 20;
        let text = line(96 * mib, 384 * mib, Duration::from_millis(500));
        assert_eq!(text, "96 MB of 384 MB read, 192 MB/s");
        // More may be read than estimated, if another process has written since.
        assert_eq!(line(mib, 0, Duration::ZERO), "1 MB of 1 MB read, 1000 MB/s");
    }
}
