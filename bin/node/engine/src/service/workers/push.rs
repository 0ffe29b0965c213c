//! The push worker: runs the [`Worker`] and sends what is due.

use std::{iter, panic::resume_unwind, time::Duration};

use chat::{AccountId, MessageMeta, State};
use machine::duties::push::{Activity, Now, Outcome, Outside, Push, Subject, Worker};
use tokio::{
    sync::watch,
    task::{JoinError, JoinSet, spawn_blocking},
    time::{Instant, MissedTickBehavior, interval},
};

use crate::{
    fold::bodies_at,
    presence::Presence,
    service::{
        Service, ServiceError,
        admission::rate_limit::FixedWindows,
        features::push::{notification, send::Attempt},
    },
};

/// Minimum time between warnings. An outage of a push service would otherwise cause one per device.
const WARNING_INTERVAL: Duration = Duration::from_secs(30);

/// A rate-limited log of failures.
struct Warnings(FixedWindows<()>);

impl Warnings {
    fn log(&self, reason: &str) {
        if self.0.take((), Instant::now().into_std()).is_ok() {
            tracing::warn!(reason, "a push notification was not sent");
        } else {
            tracing::debug!(reason, "a push notification was not sent");
        }
    }
}

impl Outside for Service {
    fn readings(&self, state: &State, message: &MessageMeta) -> Vec<String> {
        let bodies =
            bodies_at(&self.inner.store, &self.inner.history, message.body.into_iter().collect());
        let command = bodies.ok().and_then(|mut bodies| bodies.pop());
        let text = command.as_ref().and_then(|(_, command)| state.body_text(message, command));
        text.map(crate::markdown::readings).unwrap_or_default()
    }

    fn is_online(&self, account: AccountId) -> bool {
        self.shared.presence.update(|tables, _| tables.roster.presence(account)) == Presence::Online
    }
}

impl Service {
    /// Sends push notifications whenever this node is the leader and push is on, until `shutdown` is true. `delay` is
    /// `[push] delay`.
    pub async fn send_pushes(self, delay: Duration, mut shutdown: watch::Receiver<bool>) {
        tokio::select! {
            () = self.run_push_worker(Worker::new(delay)) => {}
            _ = shutdown.wait_for(|is_shutting_down| *is_shutting_down) => {}
        }
    }

    /// A copy of the state that shares its memory, so that a long search does not block the fold.
    fn state_snapshot(&self) -> State {
        self.inner.fold.state().clone()
    }

    async fn run_push_worker(&self, mut worker: Worker) {
        let (warnings, started) =
            (Warnings(FixedWindows::new(1, WARNING_INTERVAL)), Instant::now());
        let now =
            || Now { monotonic: started.elapsed(), wall_us: self.inner.clock.cluster_time_us() };
        let (mut attempts, mut reports) = (JoinSet::new(), JoinSet::new());
        let mut ticks = interval(worker.poll_interval());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = ticks.tick() => {
                    let activity = worker.tick(self.is_leader(), &self.inner.fold.state());
                    if activity == Activity::Active {
                        let (state, now, service) = (self.state_snapshot(), now(), self.clone());
                        let planned = spawn_blocking(move || (worker.plan(&state, now, &service), worker));
                        let Some((report, planned)) = joined(planned.await) else { return };
                        worker = planned;
                        if let Some(report) = report {
                            let service = self.clone();
                            reports.spawn(async move { service.report_pushed(report).await });
                        }
                    } else {
                        (attempts, reports) = (JoinSet::new(), JoinSet::new());
                    }
                    self.metrics().push.set_waiting(worker.waiting());
                    if activity == Activity::NeedsKey && let Err(error) = self.ensure_push_key().await {
                        warnings.log(&error.message);
                    }
                }
                Some(result) = attempts.join_next() => {
                    let Some((push, Attempt { outcome, problem })) = joined(result) else { return };
                    worker.finish(&push, outcome, now());
                    self.metrics().push.count_attempt(outcome);
                    if let Some(problem) = problem.filter(|_| outcome != Outcome::Gone) {
                        warnings.log(&problem);
                    }
                }
                Some(result) = reports.join_next() => joined(result).unwrap_or_default(),
            }
            let (now, is_leader) = (now(), self.is_leader());
            for push in iter::from_fn(|| worker.start(is_leader, &self.inner.fold.state(), now)) {
                let service = self.clone();
                attempts.spawn(async move {
                    let attempt = service.attempt_push(&push, now).await;
                    (push, attempt.unwrap_or_else(|error| Attempt::failed(Some(error.message))))
                });
            }
        }
    }

    /// Reads the text only now, so that no copy needs erasing. If the message or the device has gone in the meantime,
    /// the attempt fails, and the schedule decides again.
    async fn attempt_push(&self, push: &Push, now: Now) -> Result<Attempt, ServiceError> {
        let Push { device: (account, _), topic, subject, .. } = *push;
        let address = self.address();
        let (receiver, content, has_text) = {
            let state = self.inner.fold.state();
            let Some(subscription) =
                machine::duties::push::subscription(&state, push.device, now.wall_us)
            else {
                return Ok(Attempt::failed(None));
            };
            let receiver = self.open_receiver(account, &subscription.target.sealed)?;
            let content = match subject {
                Subject::Message(message) => {
                    notification::of_message(&state, account, &message, &address, receiver.language)
                }
                Subject::Alert(id) => state.scheduled_item(account, id).and_then(|item| {
                    notification::of_alert(id, &item, &address, receiver.language)
                }),
            };
            (receiver, content, state.settings().push_text)
        };
        let Some(mut content) = content else { return Ok(Attempt::failed(None)) };
        if has_text {
            let Some(text) = self.summary(account, subject).await? else {
                return Ok(Attempt::failed(None));
            };
            if !text.is_empty() {
                content.body = text;
            }
        }
        self.send_push(&receiver.subscription, &content, topic.0).await
    }

    async fn summary(
        &self,
        account: AccountId,
        subject: Subject,
    ) -> Result<Option<String>, ServiceError> {
        match subject {
            Subject::Message(message) => {
                let view =
                    self.request_context(Instant::now()).messages(account, &[message]).await?.pop();
                Ok(view.as_ref().and_then(notification::summary))
            }
            Subject::Alert(id) => {
                let item = self.inner.fold.state().scheduled_item(account, id);
                let mut texts = self
                    .scheduled_texts(account, Vec::from_iter(item.map(|it| (account, it.revision))))
                    .await?;
                Ok(texts.pop().map(|text| {
                    notification::one_line(&text.unwrap_or_default(), notification::BODY_CHARS_MAX)
                }))
            }
        }
    }
}

/// Returns a task's result, or `None` if the runtime is shutting down. A panic is passed on.
pub(super) fn joined<T>(result: Result<T, JoinError>) -> Option<T> {
    result.map_err(|error| error.try_into_panic().map(resume_unwind)).ok()
}
