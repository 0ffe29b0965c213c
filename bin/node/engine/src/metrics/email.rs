//! E-mail.

use prometheus_client::{
    metrics::{counter::Counter, family::Family},
    registry::Registry,
};
use smtp::Fault;

use super::{IntGauge, count, gauge};

/// The metrics of the mail worker, which change only on the leader.
#[derive(Clone, Debug)]
pub(crate) struct EmailMetrics {
    attempts: Family<[(&'static str, &'static str); 1], Counter>,
    waiting: IntGauge,
}

impl EmailMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let attempts = Family::default();
        registry.register(
            "email_attempts",
            "Attempts to send a mail, by outcome",
            attempts.clone(),
        );
        let waiting = gauge(
            registry,
            "email_waiting",
            "Mails with a link or a security notice that wait to be sent",
        );
        let metrics = Self { attempts, waiting };
        // A series that starts at 0 gives a rate from its first increment on.
        for outcome in ["sent", "refused", "failed"] {
            metrics.attempts.get_or_create(&[("outcome", outcome)]).inc_by(0);
        }
        metrics
    }

    pub(crate) fn count_attempt(&self, fault: Option<Fault>) {
        let outcome = match fault {
            None => "sent",
            Some(Fault::Recipient | Fault::Rejected) => "refused",
            Some(Fault::Relay | Fault::Mail) => "failed",
        };
        self.attempts.get_or_create(&[("outcome", outcome)]).inc();
    }

    pub(crate) fn set_waiting(&self, mails: usize) {
        self.waiting.set(count(mails));
    }
}
