//! Push notifications.

use machine::duties::push::Outcome;
use prometheus_client::{
    metrics::{counter::Counter, family::Family},
    registry::Registry,
};

use super::{IntGauge, count, gauge};

/// The metrics of push notifications. Apart from attempts for calls, they change only on the leader.
#[derive(Clone, Debug)]
pub(crate) struct PushMetrics {
    attempts: Family<[(&'static str, &'static str); 1], Counter>,
    waiting: IntGauge,
}

impl PushMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let attempts = Family::default();
        registry.register(
            "push_attempts",
            "Attempts to send a push notification, by outcome",
            attempts.clone(),
        );
        let waiting =
            gauge(registry, "push_waiting_devices", "Devices that wait for a push notification");
        let metrics = Self { attempts, waiting };
        // A series that starts at 0 gives a rate from its first increment on.
        for outcome in ["sent", "refused", "gone", "failed"] {
            metrics.attempts.get_or_create(&[("outcome", outcome)]).inc_by(0);
        }
        metrics
    }

    pub(crate) fn count_attempt(&self, outcome: Outcome) {
        let outcome = match outcome {
            Outcome::Sent => "sent",
            Outcome::Refused => "refused",
            Outcome::Gone => "gone",
            Outcome::Failed { .. } => "failed",
        };
        self.attempts.get_or_create(&[("outcome", outcome)]).inc();
    }

    pub(crate) fn set_waiting(&self, devices: usize) {
        self.waiting.set(count(devices));
    }
}
