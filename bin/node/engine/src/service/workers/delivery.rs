//! The delivery worker: runs the [`Schedule`] on the leader and sends what is due.

use std::time::Duration;

use chat::SystemAction;
use futures_util::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use machine::duties::webhooks::{DeliveryId, Outcome, Schedule, Streams};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use crate::service::Service;

/// Maximum time between checks for leadership, new streams and due retries.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Minimum time between searches that new log entries cause, so that a busy log does not cost one search per entry.
const ENTRY_INTERVAL: Duration = Duration::from_millis(5);

/// Sends deliveries to their receivers.
pub trait Sender: Streams + Send + Sync {
    /// Makes one attempt, within a time limit. The content is read now, so a deleted message is not sent and no copy
    /// needs erasing.
    fn send(&self, service: &Service, id: DeliveryId) -> BoxFuture<'static, Outcome>;
}

impl Service {
    /// Sends deliveries whenever this node is the leader, until `shutdown` is true. A node runs one such worker,
    /// because a report of the cursors ends the streams that it does not list.
    pub async fn deliver(self, sender: impl Sender, mut shutdown: watch::Receiver<bool>) {
        let work = async {
            loop {
                self.deliver_while_leader(&sender).await;
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            () = work => {}
            _ = shutdown.wait_for(|is_shutting_down| *is_shutting_down) => {}
        }
    }

    async fn deliver_while_leader(&self, sender: &impl Sender) {
        let (mut schedule, started) = (Schedule::default(), Instant::now());
        let (mut attempts, mut reports) = (FuturesUnordered::new(), FuturesUnordered::new());
        while self.is_leader() {
            let applied = self.applied_index();
            let due = schedule.start_due(sender, &self.inner.fold.state(), started.elapsed());
            for id in due {
                let attempt = sender.send(self, id);
                attempts.push(async move { (id, attempt.await) });
            }
            if let Some(report) = schedule.report(started.elapsed()) {
                reports.push(self.submit_system(SystemAction::Delivered(report)));
            }
            if let Some(results) = schedule.report_attempts(started.elapsed()) {
                reports.push(self.submit_system(SystemAction::WebhookAttempts(results)));
            }
            let next_entry = async {
                sleep(ENTRY_INTERVAL).await;
                self.applied(applied + 1, Instant::now() + 2 * POLL_INTERVAL).await
            };
            tokio::select! {
                Some((id, outcome)) = attempts.next() => {
                    schedule.finish(id, outcome, started.elapsed());
                }
                Some(result) = reports.next() => {
                    if result.is_err() {
                        schedule.report_failed();
                    }
                }
                Ok(_) = next_entry, if schedule.has_streams() => {}
                () = sleep(POLL_INTERVAL) => {}
            }
        }
    }
}
