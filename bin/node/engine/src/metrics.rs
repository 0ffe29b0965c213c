//! Prometheus metrics.
//!
//! A node creates one [`Metrics`] at startup and gives each component its part. Counters and histograms are updated
//! where the events occur. Gauges that mirror other state are sampled on scrape or with the driver's report.
//!
//! Invariants:
//! - every name starts with `holdfast_` and ends with its base unit, if any;
//! - labels have low cardinality, such as route patterns and peer ids, and never contain paths, names, message
//!   bodies, tokens or addresses;
//! - recording a metric never fails, and takes no lock that is held across a wait.

mod certificates;
mod clients;
mod consensus;
mod disk;
mod email;
mod findings;
mod fold;
mod health;
mod jobs;

mod process;
mod push;

use std::sync::Arc;

use prometheus_client::{
    encoding::text,
    metrics::{counter::Counter, gauge::Gauge, histogram::Histogram},
    registry::{Registry, Unit},
};

pub use self::{
    certificates::{Certificates, ChainSummary},
    clients::{Clients, InUse, Open},
    consensus::Core,
    disk::{Disk, ScrubMetrics},
    fold::FoldMetrics,
    health::HealthMetrics,
};
use self::{
    email::EmailMetrics, findings::FindingMetrics, jobs::Jobs, process::Process, push::PushMetrics,
};

/// The media type of `Metrics::text`.
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// All metrics of a node. Clones are cheap and share their values.
#[derive(Clone, Debug)]
pub struct Metrics {
    registry: Arc<Registry>,
    process: Process,
    /// The log's files.
    pub disk: Disk,
    /// Consensus and the driver.
    pub(crate) core: Core,
    /// The cluster as a whole.
    pub(crate) health: HealthMetrics,
    /// The conditions that need an operator.
    pub(crate) findings: FindingMetrics,
    /// Scheduled backups and ACME.
    pub(crate) jobs: Jobs,
    /// Push notifications.
    pub(crate) push: PushMetrics,
    /// E-mail.
    pub(crate) email: EmailMetrics,
    /// The fold.
    pub fold: FoldMetrics,
    /// The client API.
    pub clients: Clients,
    /// The certificates in use.
    pub certificates: Certificates,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Registers all metrics.
    pub fn new() -> Self {
        let mut registry = Registry::with_prefix("holdfast");
        let process = Process::register(&mut registry);
        let disk = Disk::register(&mut registry);
        let core = Core::register(&mut registry);
        let health = HealthMetrics::register(&mut registry);
        let fold = FoldMetrics::register(&mut registry);
        let clients = Clients::register(&mut registry);
        let certificates = Certificates::register(&mut registry);
        let findings = FindingMetrics::register(&mut registry);
        let jobs = Jobs::register(&mut registry);
        let push = PushMetrics::register(&mut registry);
        let email = EmailMetrics::register(&mut registry);
        Self {
            registry: Arc::new(registry),
            process,
            certificates,
            disk,
            core,
            health,
            findings,
            jobs,
            push,
            email,
            fold,
            clients,
        }
    }

    /// Encodes all metrics in the `OpenMetrics` text format.
    pub(crate) fn text(&self) -> String {
        self.process.sample();
        self.disk.sample();
        let mut text = String::new();
        match text::encode(&mut text, &self.registry) {
            Ok(()) => text,
            // Writing to a string cannot fail, and partial output would be mistaken for a full scrape.
            Err(std::fmt::Error) => String::new(),
        }
    }
}

/// An integer gauge.
type IntGauge = Gauge<u64, std::sync::atomic::AtomicU64>;
/// A gauge in seconds.
type SecondsGauge = Gauge<f64, std::sync::atomic::AtomicU64>;

fn counter(registry: &mut Registry, name: &str, help: &str) -> Counter {
    let counter = Counter::default();
    registry.register(name, help, counter.clone());
    counter
}

fn gauge(registry: &mut Registry, name: &str, help: &str) -> IntGauge {
    let gauge = IntGauge::default();
    registry.register(name, help, gauge.clone());
    gauge
}

fn bytes(registry: &mut Registry, name: &str, help: &str) -> IntGauge {
    let gauge = IntGauge::default();
    registry.register_with_unit(name, help, Unit::Bytes, gauge.clone());
    gauge
}

fn seconds(registry: &mut Registry, name: &str, help: &str, bounds: &[f64]) -> Histogram {
    let histogram = Histogram::new(bounds.iter().copied());
    registry.register_with_unit(name, help, Unit::Seconds, histogram.clone());
    histogram
}

/// Histogram buckets in seconds.
const SECONDS: [f64; 15] = [
    0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
    10.0,
];

/// Converts a count for a histogram. The precision loss above 2^53 does not matter.
#[expect(clippy::cast_precision_loss, reason = "histograms only accept f64")]
const fn float(number: u64) -> f64 {
    number as f64
}

/// Converts a count for a gauge.
fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
