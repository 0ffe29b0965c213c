//! Calls an outgoing webhook, with the JSON body of a delivery.

use chat::{
    MessageId, MessageView,
    bots::outgoing::{Attempt, Trigger},
};
use machine::duties::webhooks::{DeliveryId, Outcome};
use serde::Serialize;
use tokio::time::Instant;

use super::client::Traffic;
use crate::{
    clock::utc::rfc3339,
    seal::Purpose,
    service::{Service, ServiceError},
};

impl Service {
    /// Makes one attempt. The content is read now, so a deleted message is not sent and no copy needs erasing.
    pub(crate) async fn call_webhook(&self, id: DeliveryId) -> Result<Outcome, ServiceError> {
        let (bot, name, webhook, meta) = {
            let state = self.inner.fold.state();
            let found = state.webhook_of(id.stream);
            let Some((bot, webhook)) = found.filter(|(bot, _)| state.is_webhook_enabled(*bot))
            else {
                return Ok(Outcome::Postponed);
            };
            let meta = state.webhook_message(bot, MessageId(id.index));
            (bot, state.name(bot).unwrap_or_default(), webhook.clone(), meta)
        };
        let context = self.request_context(Instant::now());
        let message = context.messages(bot, meta.as_slice()).await?.pop();
        let Some(body) = message.as_ref().and_then(|it| Event::of(&name, &webhook.trigger, it))
        else {
            return Ok(Outcome::Skipped);
        };
        let endpoint = match self.open_endpoint(Purpose::Webhook(bot), &webhook.endpoint) {
            Ok(endpoint) => endpoint,
            Err(error) => {
                tracing::warn!(bot = name, %error, "cannot open an outgoing webhook's URL");
                return Ok(Outcome::Attempted(Attempt::NoSealKey));
            }
        };
        // A restored cluster reuses log indexes, but not their times.
        let time_us = meta.map_or(0, |meta| meta.time_us);
        let webhook_id = format!("msg_{}_{}_{time_us}", id.stream.0, id.index);
        let body = serde_json::to_string(&body).expect("strings and numbers are valid JSON");
        let request = endpoint.request(Traffic::Webhook, webhook_id, self.clock_us(), body);
        let (attempt, reason) = match self.http_client()?.post(request).await {
            Ok(response) => (Attempt::Status(response.status), None),
            Err(failure) => (failure.attempt, Some(failure.reason)),
        };
        if !attempt.is_delivered() {
            tracing::warn!(bot = name, ?attempt, reason, "an outgoing webhook failed");
        }
        Ok(Outcome::Attempted(attempt))
    }
}

/// The body of a delivery.
#[derive(Serialize)]
struct Event<'a> {
    r#type: &'static str,
    timestamp: String,
    bot: &'a str,
    data: EventMessage<'a>,
}

/// A message, with the field names of the HTTP API.
#[derive(Serialize)]
struct EventMessage<'a> {
    id: String,
    conversation: &'a str,
    seq: u64,
    author: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    author_name: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    guest: bool,
    time: String,
    text: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    reply_to: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thread: Option<u64>,
}

impl<'a> Event<'a> {
    /// Returns `None` if the message is deleted or does not start with the trigger word.
    fn of(bot: &'a str, trigger: &Trigger, message: &'a MessageView) -> Option<Self> {
        let content = message.content.as_ref()?;
        if let Trigger::Word(word) = trigger
            && content.text.split_whitespace().next() != Some(word)
        {
            return None;
        }
        let data = EventMessage {
            id: message.id.to_string(),
            conversation: &message.conversation,
            seq: message.seq,
            author: &message.author,
            author_name: message.author_name.as_deref(),
            guest: message.details.guest,
            time: rfc3339(message.time_us),
            text: &content.text,
            reply_to: content.reply_to.map(|id| id.to_string()),
            thread: message.details.thread,
        };
        Some(Self { r#type: "message.created", timestamp: data.time.clone(), bot, data })
    }
}
