//! Writes and sends the push notifications that the [`Pusher`] requests.

use std::{sync::LazyLock, time::Duration};

use chat::{AccountId, MessageMeta, State};
use machine::duties::push::{Outcome, Outside, Push, Pusher, Request, Subject, subscription};
use tokio::time::Instant;

use super::runner::Sender;
use crate::{
    fold::bodies_at,
    presence::Presence,
    service::{
        Service, ServiceError,
        admission::rate_limit::FixedWindows,
        features::push::{notification, send::Attempt},
        text_pool::text_bytes,
    },
};

/// Minimum time between warnings. An outage of a push service would otherwise cause one per device.
const WARNING_INTERVAL: Duration = Duration::from_secs(30);

fn log_failure(reason: &str) {
    static WARNINGS: LazyLock<FixedWindows<()>> =
        LazyLock::new(|| FixedWindows::new(1, WARNING_INTERVAL));
    if WARNINGS.take((), Instant::now().into_std()).is_ok() {
        tracing::warn!(reason, "a push notification was not sent");
    } else {
        tracing::debug!(reason, "a push notification was not sent");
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

impl Sender for Pusher<Service> {
    const HAS_SLOW_POLLS: bool = true;

    async fn send(service: &Service, request: &Request) -> Outcome {
        let Request::Push(push) = request else {
            service.ensure_push_key().await.unwrap_or_else(|error| log_failure(&error.message));
            return Outcome::Sent;
        };
        let attempt = service.attempt_push(push).await;
        let Attempt { outcome, problem } =
            attempt.unwrap_or_else(|error| Attempt::failed(Some(error.message)));
        service.metrics().push.count_attempt(outcome);
        problem.iter().filter(|_| outcome != Outcome::Gone).for_each(|it| log_failure(it));
        outcome
    }

    fn publish(&self, service: &Service) {
        service.metrics().push.set_waiting(self.waiting);
    }
}

impl Service {
    /// Reads the text only now, so that no copy needs erasing. If the message or the device has gone in the meantime,
    /// the attempt fails, and the schedule decides again.
    async fn attempt_push(&self, push: &Push) -> Result<Attempt, ServiceError> {
        let Push { device: (account, _), topic, subject, .. } = *push;
        let (address, now_us) = (self.address(), self.inner.clock.cluster_time_us());
        let (receiver, content, has_text) = {
            let state = self.inner.fold.state();
            let Some(subscription) = subscription(&state, push.device, now_us) else {
                return Ok(Attempt::failed(None));
            };
            let receiver = self.open_receiver(account, &subscription.target.sealed)?;
            let language = receiver.language(&state, account);
            let content = match subject {
                Subject::Message(message) => {
                    notification::of_message(&state, account, &message, &address, language)
                }
                Subject::Alert(id) => state
                    .scheduled_item(account, id)
                    .and_then(|item| notification::of_alert(id, &item, &address, language)),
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
        self.send_push(&receiver.subscription, &content, topic.0, web_push::TTL).await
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
                let bytes = text_bytes(&view);
                let summary = move || view.as_ref().and_then(notification::summary);
                Ok(self.text_share(message.author).run(bytes, summary).await)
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
