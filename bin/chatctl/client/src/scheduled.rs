//! Scheduled messages and reminders. Times are in RFC 3339, and must be within the coming year.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use uuid::Uuid;

use crate::{
    Client, ClientError, Outgoing, Page, client::call::IdempotencyKey, pagination::page_query,
};

/// A scheduled message or a reminder.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Scheduled {
    /// Its id.
    #[serde(with = "crate::decimal")]
    pub id: u64,
    /// `message` or `reminder`.
    pub kind: String,
    /// A message's recipient, unless you can no longer see it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Its text.
    pub text: String,
    /// Its time.
    pub at: String,
    /// `pending`, `due`, `failed` or `held`.
    pub state: String,
    /// The id of the message that it replies to or reminds of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The days on which it repeats: `day`, `weekday` or `week`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<String>,
    /// The reason why it has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The response to a new item.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq)]
#[non_exhaustive]
pub struct ScheduledReceipt {
    /// The item's id.
    #[serde(with = "crate::decimal")]
    pub id: u64,
    /// The people that a message mentions, but who are not in the conversation now or are suspended.
    #[serde(default)]
    pub not_notified: Vec<String>,
}

/// A repeating message, as its channel's moderators see it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct RepeatingMessage {
    /// Its id.
    #[serde(with = "crate::decimal")]
    pub id: u64,
    /// The author.
    pub user: String,
    /// `day`, `weekday` or `week`.
    pub every: String,
    /// The time zone in which it repeats.
    pub zone: String,
    /// Its next time.
    pub at: String,
    /// The id of the latest message that it has posted.
    #[serde(with = "crate::decimal")]
    pub message: u64,
}

fn message_body(outgoing: &Outgoing, at: &str, thread_only: bool) -> Value {
    let (to, message) = (outgoing.to.to_string(), outgoing.reply_to.map(|id| id.to_string()));
    json!({"to": to, "text": outgoing.text, "at": at, "message": message, "thread_only": thread_only})
}

impl Client {
    /// Schedules a message. `after_request` does not apply.
    pub async fn schedule_message(
        &self,
        outgoing: &Outgoing,
        at: &str,
        thread_only: bool,
    ) -> Result<ScheduledReceipt, ClientError> {
        self.schedule(message_body(outgoing, at, thread_only), outgoing.request_id).await
    }

    /// Schedules a message that repeats, by the rules of [`remind_every`](Self::remind_every).
    pub async fn schedule_every(
        &self,
        outgoing: &Outgoing,
        at: &str,
        thread_only: bool,
        (every, zone): (&str, &str),
    ) -> Result<ScheduledReceipt, ClientError> {
        let mut body = message_body(outgoing, at, thread_only);
        (body["every"], body["zone"]) = (every.into(), zone.into());
        self.schedule(body, outgoing.request_id).await
    }

    /// Lists the repeating messages that have posted in a channel that you moderate; `after` is an item's id.
    pub async fn repeating_messages(
        &self,
        channel: &str,
        after: Option<&str>,
        limit: u64,
    ) -> Result<Page<RepeatingMessage>, ClientError> {
        self.get(vec!["channels", channel, "repeating"], page_query(None, after, Some(limit))).await
    }

    /// Stops one of those messages. Its author is notified.
    pub async fn stop_repeating(&self, channel: &str, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(
            Method::DELETE,
            vec!["channels", channel, "repeating", &id],
            None,
            IdempotencyKey::Fresh,
        )
        .await
        .map(drop)
    }

    /// Sets a reminder, optionally of a message, and returns its id.
    pub async fn remind(
        &self,
        text: &str,
        at: &str,
        message: Option<u64>,
    ) -> Result<u64, ClientError> {
        let body = json!({"text": text, "at": at, "message": message.map(|id| id.to_string())});
        Ok(self.schedule(body, None).await?.id)
    }

    /// Sets a reminder that comes again every `day`, `weekday` or `week`, at the same local time in a zone such as
    /// `Europe/Berlin`.
    pub async fn remind_every(
        &self,
        text: &str,
        at: &str,
        message: Option<u64>,
        (every, zone): (&str, &str),
    ) -> Result<u64, ClientError> {
        let message = message.map(|id| id.to_string());
        let body =
            json!({"text": text, "at": at, "message": message, "every": every, "zone": zone});
        Ok(self.schedule(body, None).await?.id)
    }

    async fn schedule(
        &self,
        body: Value,
        request: Option<Uuid>,
    ) -> Result<ScheduledReceipt, ClientError> {
        let key = request.map_or(IdempotencyKey::Fresh, IdempotencyKey::Given);
        self.write(Method::POST, vec!["scheduled"], Some(body), key).await?.json()
    }

    /// Sends a scheduled message now.
    pub async fn send_scheduled(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::POST, vec!["scheduled", &id, "send"], None, IdempotencyKey::Fresh)
            .await
            .map(drop)
    }

    /// Lists your scheduled messages and reminders, by time.
    pub async fn scheduled(&self) -> Result<Vec<Scheduled>, ClientError> {
        let page: Page<Scheduled> = self.get(vec!["scheduled"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Replaces an item's text and time.
    pub async fn reschedule(&self, id: u64, text: &str, at: &str) -> Result<(), ClientError> {
        let body = Some(json!({"text": text, "at": at}));
        self.write(Method::PUT, vec!["scheduled", &id.to_string()], body, IdempotencyKey::Fresh)
            .await
            .map(drop)
    }

    /// Cancels a pending item, or deletes one that has ended.
    pub async fn cancel_scheduled(&self, id: u64) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["scheduled", &id.to_string()], None, IdempotencyKey::Fresh)
            .await
            .map(drop)
    }
}
