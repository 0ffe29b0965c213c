//! WAL metrics, such as fsync latency and batch size.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, OnceLock, PoisonError},
    time::Duration,
};

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, histogram::Histogram},
    registry::{Registry, Unit},
};
use replicated_log::threads::timed_io::FileKind;
use wal::{Op, Reader, ScrubStep};

use super::{IntGauge, SECONDS, SecondsGauge, bytes, count, counter, float, gauge};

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

    /// Records a file's sync, with the bytes written since its last one.
    pub(crate) fn record_file_sync(&self, kind: FileKind, took: Duration, written: u64) {
        let file = match kind {
            FileKind::Vote => "vote",
            FileKind::Manifest => "manifest",
            FileKind::Segment => "segment",
            FileKind::Spare => "spare",
            FileKind::Footer => "footer",
        };
        self.sync.get_or_create(&FileLabel { file }).observe(took.as_secs_f64());
        if kind == FileKind::Segment {
            self.write.observe(float(written));
        }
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
