//! Measures the time of every fsync. `wal` has no clock, so it is given this I/O layer.

use std::{
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use wal::{File, FileLayer, Io, IoLayer};

use super::{Monitor, latency_window::LatencyWindow};

/// The purpose of a sync.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum FileKind {
    Vote,
    Manifest,
    /// The log's entries. Election timeouts adapt to these syncs.
    Segment,
    /// A file that is still being created.
    Spare,
    /// The footer of a full segment.
    Footer,
}

/// The recent fsync times of the log.
#[derive(Clone, Debug)]
pub struct SyncTimes {
    recent: Arc<Mutex<LatencyWindow>>,
    monitor: Arc<dyn Monitor>,
}

impl SyncTimes {
    pub fn new(monitor: Arc<dyn Monitor>) -> Self {
        Self { recent: Arc::default(), monitor }
    }

    pub(super) fn p99_and_median(&self) -> (Duration, Option<Duration>) {
        let recent = self.recent();
        (recent.p99(Instant::now()), recent.recent_median())
    }

    fn recent(&self) -> MutexGuard<'_, LatencyWindow> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An [`Io`] that times the syncs of its files.
#[derive(Debug)]
pub struct TimedIo<I> {
    io: I,
    times: SyncTimes,
}

impl<I: Io> TimedIo<I> {
    /// Wraps `io`.
    pub const fn new(io: I, times: SyncTimes) -> Self {
        Self { io, times }
    }

    fn timed(&self, name: &str, file: Box<dyn File>, existing_len: Option<u64>) -> Box<dyn File> {
        let kind = match name {
            "VOTE" => FileKind::Vote,
            "MANIFEST" => FileKind::Manifest,
            _segment => FileKind::Segment,
        };
        Box::new(TimedFile {
            file,
            kind,
            times: self.times.clone(),
            is_created: AtomicBool::new(existing_len.is_some()),
            len: AtomicU64::new(existing_len.unwrap_or(0)),
            written: AtomicU64::new(0),
            is_footer: AtomicBool::new(false),
        })
    }
}

impl<I: Io> IoLayer for TimedIo<I> {
    fn below(&self) -> &dyn Io {
        &self.io
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn File>> {
        Ok(self.timed(name, self.io.create(name)?, None))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn File>> {
        let file = self.io.open(name)?;
        let len = file.len()?;
        Ok(self.timed(name, file, Some(len)))
    }
}

#[derive(Debug)]
struct TimedFile {
    file: Box<dyn File>,
    kind: FileKind,
    times: SyncTimes,
    /// Whether the file is fully created. Creation ends with a full sync.
    is_created: AtomicBool,
    /// The file's length, which is fixed after creation.
    len: AtomicU64,
    /// Bytes since the last sync.
    written: AtomicU64,
    /// Whether a write since the last sync reached the end of the segment, which only a footer does.
    is_footer: AtomicBool,
}

impl FileLayer for TimedFile {
    fn below(&self) -> &dyn File {
        &*self.file
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.written.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        let end = offset.saturating_add(bytes.len() as u64);
        if self.len.fetch_max(end, Ordering::Relaxed) <= end && self.kind == FileKind::Segment {
            self.is_footer.store(true, Ordering::Relaxed);
        }
        self.file.write_at(bytes, offset)
    }

    fn allocate(&self, len: u64) -> io::Result<bool> {
        self.file.allocate(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        let started = Instant::now();
        self.file.sync_data()?;
        let span = started.elapsed();
        let written = self.written.swap(0, Ordering::Relaxed);
        let is_footer = self.is_footer.swap(false, Ordering::Relaxed);
        let file = match self.is_created.load(Ordering::Relaxed) {
            false => FileKind::Spare,
            true if is_footer => FileKind::Footer,
            true => self.kind,
        };
        self.times.monitor.synced(file, span, written);
        if file == FileKind::Segment {
            self.times.recent().add(Instant::now(), span);
        }
        Ok(())
    }

    fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()?;
        self.written.store(0, Ordering::Relaxed);
        self.is_footer.store(false, Ordering::Relaxed);
        self.is_created.store(true, Ordering::Relaxed);
        Ok(())
    }
}
