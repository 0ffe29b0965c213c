//! Scheduled messages and reminders. Times are in RFC 3339, and must be within the coming year.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use uuid::Uuid;

use crate::{Client, ClientError, Outgoing, Page, client::call::IdempotencyKey};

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
    /// The other fields, such as the `reason` of a failure.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

#[derive(Deserialize)]
struct Created {
    #[serde(with = "crate::decimal")]
    id: u64,
}

impl Client {
    /// Schedules a message, and returns the item's id. `after_request` does not apply.
    pub async fn send_later(
        &self,
        outgoing: &Outgoing,
        at: &str,
        thread_only: bool,
    ) -> Result<u64, ClientError> {
        let (to, message) = (outgoing.to.to_string(), outgoing.reply_to.map(|id| id.to_string()));
        let body = json!({"to": to, "text": outgoing.text, "at": at, "message": message, "thread_only": thread_only});
        self.schedule(body, outgoing.request_id).await
    }

    /// Sets a reminder, optionally of a message, and returns its id.
    pub async fn remind(
        &self,
        text: &str,
        at: &str,
        message: Option<u64>,
    ) -> Result<u64, ClientError> {
        self.schedule(
            json!({"text": text, "at": at, "message": message.map(|id| id.to_string())}),
            None,
        )
        .await
    }

    async fn schedule(&self, body: Value, request: Option<Uuid>) -> Result<u64, ClientError> {
        let key = request.map_or(IdempotencyKey::Fresh, IdempotencyKey::Given);
        Ok(self
            .write(Method::POST, vec!["scheduled"], Some(body), key)
            .await?
            .json::<Created>()?
            .id)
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
