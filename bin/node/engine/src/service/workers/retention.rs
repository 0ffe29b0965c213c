//! Retention: the leader finds expired messages, files and scheduled items, and proposes their deletion. It
//! also ends the undo periods and the access of guests, and removes old mails.
//!
//! Expiry is measured by the cluster's clock, never by a log time that is ahead of it. Nothing is deleted while the
//! time is unconfirmed. Entries may get timestamps that are too early meanwhile, so those periods are logged here.

use std::time::Duration;

use chat::{
    Body, Command, ConversationId, State, SystemAction,
    email::MailStep,
    limits::{
        ACCESS_LEVEL, FILES_LEVEL, RESILIENCE_LEVEL, SAFEGUARDS_LEVEL, SECOND_US, TEAM_LEVEL,
    },
    uncertain_time::{Confirmation, UncertainTime},
};
use tokio::{
    sync::watch,
    task::spawn_blocking,
    time::{Instant, sleep},
};

use crate::service::{GatewayError, Service};

/// Interval between checks for expired data.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between measurements of overdue retention.
const OVERDUE_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum conversations examined while holding the state lock.
const CONVERSATIONS_MAX: usize = 1_000;
/// Timeout for one deletion.
const TIMEOUT: Duration = Duration::from_secs(5);

impl Service {
    /// Deletes expired messages and files until `shutdown` is true.
    pub async fn delete_expired(
        self,
        mut shutdown: watch::Receiver<bool>,
    ) -> Result<(), GatewayError> {
        let mut after = ConversationId::default();
        let mut measure_at = Instant::now();
        while !*shutdown.borrow_and_update() {
            if Instant::now() >= measure_at {
                self.measure_overdue().await?;
                measure_at = Instant::now() + OVERDUE_INTERVAL;
            }
            self.log_uncertain_time().await;
            let is_deleted = self.delete_next(&mut after).await;
            if is_deleted {
                continue;
            }
            tokio::select! {
                () = sleep(POLL_INTERVAL) => {}
                changed = shutdown.changed() => if changed.is_err() { break },
            }
        }
        Ok(())
    }

    /// Every node measures this, without the leader's search for expired messages, so that a fault there shows.
    async fn measure_overdue(&self) -> Result<(), GatewayError> {
        let (state, now_us) = (self.inner.fold.state().clone(), self.inner.clock.cluster_time_us());
        let overdue_us = spawn_blocking(move || state.retention_overdue_us(now_us)).await?;
        self.metrics().jobs.retention_overdue.set(overdue_us / SECOND_US);
        Ok(())
    }

    /// Logs the beginning or the end of a period of uncertain timestamps. A failure is retried in the next round.
    async fn log_uncertain_time(&self) {
        if self.inner.core.borrow().level < RESILIENCE_LEVEL {
            return;
        }
        let (clock, logged_us) = (&self.inner.clock, self.inner.fold.state().uncertain_since_us());
        let own = clock.uncertain_period();
        let (since_us, end) = match (own, logged_us, clock.retention_us()) {
            (Some(own), ..) if own.end.is_some() || logged_us.is_none() => (own.since_us, own.end),
            // The node that began the period has stopped, so the error of its timestamps is unknown.
            (None, Some(since_us), Some(now_us))
                if self.is_leader() && self.inner.reports.are_clocks_confirmed() =>
            {
                (since_us, Some((now_us, u64::MAX)))
            }
            _ => return,
        };
        let end = end.map(|(at_us, lag_us)| Confirmation { at_us, lag_us });
        let logged =
            self.submit_system(SystemAction::UncertainTime(UncertainTime { since_us, end })).await;
        own.filter(|_| logged.is_ok()).into_iter().for_each(|period| clock.on_recorded(period));
    }

    /// Proposes the deletion of the next expired messages or files. Returns whether any were deleted.
    async fn delete_next(&self, after: &mut ConversationId) -> bool {
        let (is_leader, level) = {
            let core = self.inner.core.borrow();
            (core.leader == Some(self.inner.me), core.level)
        };
        if !is_leader || level < TEAM_LEVEL {
            return false;
        }
        let Some(now_us) = self.inner.clock.retention_us() else { return false };
        let due = if level >= SAFEGUARDS_LEVEL {
            due_action(&self.inner.fold.state(), now_us)
        } else {
            None
        };
        if let Some(action) = due
            && self.delete(Body::System(action)).await
        {
            return true;
        }
        let (due, next) = self.inner.fold.state().due(*after, CONVERSATIONS_MAX, now_us);
        *after = next;
        if let Some(tick) = due {
            return self.delete(Body::Tick(tick)).await;
        }
        if level >= SAFEGUARDS_LEVEL && self.delete_expired_item(now_us).await {
            return true;
        }
        // Below this level the fold selects the expired files by log time.
        if level < ACCESS_LEVEL && self.inner.clock.frozen_timestamps().is_some() {
            return false;
        }
        let files = || self.inner.fold.state().files_due(now_us);
        match Some(level).filter(|level| *level >= FILES_LEVEL).and_then(|_| files()) {
            Some(tick) => self.delete(Body::FileTick(tick)).await,
            None => false,
        }
    }

    async fn delete_expired_item(&self, now_us: u64) -> bool {
        let Some(author) = self.inner.fold.state().author_of_expired_item(now_us) else {
            return false;
        };
        self.delete(Body::System(SystemAction::ExpireScheduled(author))).await
    }

    async fn delete(&self, body: Body) -> bool {
        let Ok(request) = self.request_id() else { return false };
        let command = Command::new(request, body);
        match self.submit(&command, Instant::now() + TIMEOUT).await {
            Ok(submitted) => submitted.outcome.is_ok(),
            Err(error) => {
                tracing::debug!(%error, "cannot delete expired data; retrying later");
                false
            }
        }
    }
}

/// The next action whose time has come. Guests are first, because their open pages wait for it.
fn due_action(state: &State, now_us: u64) -> Option<SystemAction> {
    let sweep = || state.unneeded_mails(now_us).next().map(|_| SystemAction::Mail(MailStep::Sweep));
    state
        .guest_due(now_us)
        .map(SystemAction::EndGuest)
        .or_else(|| state.undo_due(now_us))
        .or_else(sweep)
}
