//! Background jobs: retention, local and off-site backups, and ACME issuance. An unused job's gauges are 0.

use chat::limits::SECOND_US;
use prometheus_client::registry::{Registry, Unit};

use super::{IntGauge, bytes, gauge};
use crate::{
    clock::utc::from_rfc3339,
    peers::{acme::AcmeStatus, backup::BackupStatus, offsite::OffsiteStatus},
};

/// Gauges that mirror the jobs' status.
#[derive(Clone, Debug)]
pub(crate) struct Jobs {
    pub(crate) retention_overdue: IntGauge,
    backup_interval: IntGauge,
    backup_last_success: IntGauge,
    offsite_age: IntGauge,
    backup_size: IntGauge,
    backup_failures: IntGauge,
    backup_broken_points: IntGauge,
    acme_enabled: IntGauge,
    acme_issued: IntGauge,
    acme_failures: IntGauge,
    acme_error: IntGauge,
}

impl Jobs {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let mut seconds = |name, help| {
            let gauge = IntGauge::default();
            registry.register_with_unit(name, help, Unit::Seconds, gauge.clone());
            gauge
        };
        Self {
            retention_overdue: seconds(
                "retention_overdue",
                "Longest time for which a message has outlived its retention period",
            ),
            backup_interval: seconds(
                "backup_interval",
                "Interval between scheduled backups; 0 if this node takes none",
            ),
            backup_last_success: seconds(
                "backup_last_success_timestamp",
                "Unix time of the newest verified scheduled backup; 0 if there is none",
            ),
            offsite_age: seconds(
                "offsite_age",
                "Age of the oldest change that a restore from the bucket would lack; 0 if there is none, or no backup",
            ),
            backup_size: bytes(registry, "backup_size", "Size of the newest scheduled backup"),
            backup_failures: gauge(
                registry,
                "backup_failures",
                "Consecutive failures of scheduled backups",
            ),
            backup_broken_points: gauge(
                registry,
                "backup_broken_points",
                "Restore points that can no longer be restored, counted up to 16",
            ),
            acme_enabled: gauge(
                registry,
                "acme_enabled",
                "1 if the public certificate is obtained by ACME",
            ),
            acme_issued: gauge(
                registry,
                "acme_issued",
                "1 while the cluster has an unexpired ACME certificate",
            ),
            acme_failures: gauge(
                registry,
                "acme_failures",
                "Consecutive failed attempts to obtain the ACME certificate",
            ),
            acme_error: gauge(
                registry,
                "acme_error",
                "1 while the ACME certificate cannot be ordered or used; chatctl doctor has the reason",
            ),
        }
    }

    pub(crate) fn sample_backup(&self, status: &BackupStatus) {
        let last_success_us = status.last_success.as_deref().and_then(from_rfc3339);
        self.backup_interval.set(status.every_s);
        self.backup_last_success.set(last_success_us.unwrap_or(0) / SECOND_US);
        self.backup_size.set(status.size_bytes.unwrap_or(0));
        self.backup_failures.set(status.failures.into());
        self.backup_broken_points.set(status.broken_points.len() as u64);
    }

    pub(crate) fn sample_offsite(&self, status: Option<&OffsiteStatus>) {
        self.offsite_age.set(status.and_then(|it| it.age_s).unwrap_or(0));
    }

    pub(crate) fn sample_acme(&self, status: &AcmeStatus) {
        self.acme_enabled.set(1);
        self.acme_issued.set(status.issued.into());
        self.acme_failures.set(status.failures.into());
        self.acme_error.set((status.error.is_some() || status.failures > 0).into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;

    #[test]
    fn acme_gauges_follow_the_status() {
        let metrics = Metrics::new();
        let gauges = || {
            let Jobs { acme_enabled, acme_issued, acme_failures, acme_error, .. } = &metrics.jobs;
            [acme_enabled, acme_issued, acme_failures, acme_error].map(IntGauge::get)
        };
        assert_eq!(gauges(), [0; 4]);
        let failing = AcmeStatus {
            name: "chat.test".to_owned(),
            directory: "https://127.0.0.1/dir".to_owned(),
            issued: false,
            ordering: false,
            failures: 3,
            error: Some("refused".to_owned()),
            next_attempt: None,
        };
        metrics.jobs.sample_acme(&failing);
        assert_eq!(gauges(), [1, 0, 3, 1]);
        metrics.jobs.sample_acme(&AcmeStatus { issued: true, failures: 0, error: None, ..failing });
        assert_eq!(gauges(), [1, 1, 0, 0]);
    }
}
