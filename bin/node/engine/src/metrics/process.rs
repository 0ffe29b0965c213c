//! Process metrics: version, start time and memory.

use std::time::{SystemTime, UNIX_EPOCH};

use prometheus_client::{
    metrics::info::Info,
    registry::{Registry, Unit},
};
use replicated_log::threads::platform;

use super::{IntGauge, SecondsGauge, bytes};

#[derive(Clone, Debug)]
pub(super) struct Process {
    resident: IntGauge,
}

impl Process {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let build = Info::new(vec![("version", env!("CARGO_PKG_VERSION"))]);
        registry.register("build", "The running version", build);
        let start = SecondsGauge::default();
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        start.set(since.as_secs_f64());
        let help = "Process start time since the Unix epoch";
        registry.register_with_unit("process_start_time", help, Unit::Seconds, start);
        let help = "Resident memory of the process";
        Self { resident: bytes(registry, "process_resident_memory", help) }
    }

    /// Samples resident memory. It stays at zero on other systems than Linux.
    pub(super) fn sample(&self) {
        if let Some(pages) = platform::resident_pages() {
            let page_bytes = super::count(rustix::param::page_size());
            self.resident.set(pages.saturating_mul(page_bytes));
        }
    }
}
