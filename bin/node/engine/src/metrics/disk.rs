//! WAL metrics, such as fsync latency and batch size. `wal` has no clock, so it is given an I/O layer that measures
//! time.

use std::{
    collections::VecDeque,
    io,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, histogram::Histogram},
    registry::{Registry, Unit},
};
use wal::{File, FileLayer, Io, IoLayer, Op, Reader, ScrubStep};

use super::{IntGauge, LatencyWindow, SECONDS, SecondsGauge, bytes, count, counter, float, gauge};

/// Buckets for bytes per write, from one sector to the largest batch.
const WRITE_BYTES: [f64; 8] =
    [512.0, 2_048.0, 8_192.0, 32_768.0, 131_072.0, 524_288.0, 2_097_152.0, 8_388_608.0];
/// Buckets for entries per fsync.
const ENTRIES: [f64; 12] =
    [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0, 1_024.0, 4_096.0];

/// WAL and disk metrics.
#[derive(Clone, Debug)]
pub struct Disk {
    sync: Family<FileLabel, Histogram, fn() -> Histogram>,
    write: Histogram,
    entries: Histogram,
    submitted: Arc<Mutex<VecDeque<(u64, usize)>>>,
    recent: Arc<Mutex<LatencyWindow>>,
    /// Free space on the data directory's file system.
    pub(crate) free: IntGauge,
    /// The scrub.
    pub scrub: ScrubMetrics,
    recovery: RecoveryMetrics,
    segments: Segments,
}

/// Scrub metrics.
#[derive(Clone, Debug)]
pub struct ScrubMetrics {
    read: Counter,
    passes: Counter,
    errors: Counter,
}

/// The cost of opening the log.
#[derive(Clone, Debug)]
struct RecoveryMetrics {
    duration: SecondsGauge,
    read: IntGauge,
}

/// Segment counts, sampled on scrape.
#[derive(Clone, Debug)]
struct Segments {
    used: IntGauge,
    spare: IntGauge,
    faulty: IntGauge,
    log: Arc<OnceLock<Reader>>,
}

/// File label of the active segment. Acknowledgements wait for its syncs.
const SEGMENT: &str = "segment";
/// File label of a preallocated segment. Nothing waits for its syncs.
const SPARE: &str = "spare";
/// File label of a full segment's footer. Nothing waits for its syncs.
const FOOTER: &str = "footer";

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct FileLabel {
    file: &'static str,
}

impl Disk {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let sync = Family::new_with_constructor((|| Histogram::new(SECONDS)) as fn() -> Histogram);
        let help = "Duration of fdatasync, by kind of file";
        registry.register_with_unit("log_sync_duration", help, Unit::Seconds, sync.clone());
        let write = Histogram::new(WRITE_BYTES);
        let help = "Bytes written to the log between two syncs";
        registry.register_with_unit("log_write", help, Unit::Bytes, write.clone());
        let entries = Histogram::new(ENTRIES);
        let help = "Entries made durable per log sync, excluding syncs without entries";
        registry.register("log_sync_entries", help, entries.clone());
        let free = bytes(registry, "disk_free", "Free space on the data directory's file system");
        Self {
            sync,
            write,
            entries,
            submitted: Arc::default(),
            recent: Arc::default(),
            free,
            scrub: ScrubMetrics::register(registry),
            recovery: RecoveryMetrics::register(registry),
            segments: Segments::register(registry),
        }
    }

    /// Records the cost of opening the log, and keeps its reader for sampling.
    pub fn record_open(&self, took: Duration, scanned_bytes: u64, log: Reader) {
        self.recovery.duration.set(took.as_secs_f64());
        self.recovery.read.set(scanned_bytes);
        // A process opens only one log, so this never fails.
        drop(self.segments.log.set(log));
    }

    pub(super) fn sample(&self) {
        self.segments.sample();
    }

    /// Records that an operation was submitted with this ticket.
    pub(crate) fn record_submit(&self, ticket: u64, op: &Op) {
        if let Op::Append(entries) = op {
            self.waiting().push_back((ticket, entries.len()));
        }
    }

    /// Records a sync that made everything up to this ticket durable.
    pub fn record_sync(&self, ticket: u64) {
        let mut sum = 0;
        let mut waiting = self.waiting();
        while let Some((_, entries)) =
            waiting.pop_front_if(|(submitted_ticket, _)| *submitted_ticket <= ticket)
        {
            sum += entries;
        }
        drop(waiting);
        if sum > 0 {
            self.entries.observe(float(count(sum)));
        }
    }

    /// Returns the 99th percentile of recent log syncs.
    pub(crate) fn sync_p99(&self) -> Duration {
        self.recent().p99(Instant::now())
    }

    pub(crate) fn sync_median(&self) -> Option<Duration> {
        self.recent().recent_median()
    }

    fn recent(&self) -> std::sync::MutexGuard<'_, LatencyWindow> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn waiting(&self) -> std::sync::MutexGuard<'_, VecDeque<(u64, usize)>> {
        self.submitted.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ScrubMetrics {
    fn register(registry: &mut Registry) -> Self {
        let read = Counter::default();
        let help = "Bytes read by the scrub to detect corruption";
        registry.register_with_unit("scrub_read", help, Unit::Bytes, read.clone());
        Self {
            read,
            passes: counter(
                registry,
                "scrub_passes",
                "Completed scrub passes over all full segments",
            ),
            errors: counter(registry, "scrub_errors", "Corrupt locations found by the scrub"),
        }
    }

    /// Records one step of the scrub.
    pub fn record_step(&self, step: &ScrubStep) {
        self.read.inc_by(step.read_bytes);
        self.passes.inc_by(u64::from(step.is_pass_over));
        self.errors.inc_by(count(step.findings.len()));
    }
}

impl RecoveryMetrics {
    fn register(registry: &mut Registry) -> Self {
        let duration = SecondsGauge::default();
        let help = "Time to open the log at startup";
        registry.register_with_unit("log_open_duration", help, Unit::Seconds, duration.clone());
        Self { duration, read: bytes(registry, "log_open_read", "Bytes read to open the log") }
    }
}

impl Segments {
    fn register(registry: &mut Registry) -> Self {
        let help = "Unreadable entries in the log";
        Self {
            used: gauge(registry, "log_segments", "Segments in use"),
            spare: gauge(registry, "log_spare_segments", "Preallocated segments"),
            faulty: gauge(registry, "log_faulty_entries", help),
            log: Arc::default(),
        }
    }

    fn sample(&self) {
        let Some(log) = self.log.get() else { return };
        let found = log.stats();
        self.used.set(count(found.segments));
        self.spare.set(count(found.spare_segments));
        self.faulty.set(found.faulty_entries);
    }
}

/// A directory whose syncs are timed.
#[derive(Debug)]
pub struct TimedIo<I> {
    io: I,
    disk: Disk,
}

impl<I: Io> TimedIo<I> {
    /// Wraps `io`.
    pub const fn new(io: I, disk: Disk) -> Self {
        Self { io, disk }
    }

    fn timed(&self, name: &str, file: Box<dyn File>, existing_len: Option<u64>) -> Box<dyn File> {
        let kind = match name {
            "VOTE" => "vote",
            "MANIFEST" => "manifest",
            _segment => SEGMENT,
        };
        Box::new(TimedFile {
            file,
            kind,
            disk: self.disk.clone(),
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
    kind: &'static str,
    disk: Disk,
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
        self.written.fetch_add(count(bytes.len()), Ordering::Relaxed);
        let end = offset.saturating_add(count(bytes.len()));
        if self.len.fetch_max(end, Ordering::Relaxed) <= end && self.kind == SEGMENT {
            self.is_footer.store(true, Ordering::Relaxed);
        }
        self.file.write_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        let started = Instant::now();
        self.file.sync_data()?;
        let span = started.elapsed();
        let written = self.written.swap(0, Ordering::Relaxed);
        let is_footer = self.is_footer.swap(false, Ordering::Relaxed);
        let file = match self.is_created.load(Ordering::Relaxed) {
            false => SPARE,
            true if is_footer => FOOTER,
            true => self.kind,
        };
        self.disk.sync.get_or_create(&FileLabel { file }).observe(span.as_secs_f64());
        if file == SEGMENT {
            self.disk.write.observe(float(written));
            self.disk.recent().add(Instant::now(), span);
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
