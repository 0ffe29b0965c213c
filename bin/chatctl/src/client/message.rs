//! Sending, reading, marking, editing and deleting messages.

use reqwest::Method;
use serde_json::{Map, Value, json};

use super::{Client, HistoryQuery, Outgoing, call::IdempotencyKey};
use crate::{
    ClientError,
    types::{History, Message, Target},
};

impl Client {
    /// Sends one message.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn send(&self, message: &Outgoing) -> Result<Message, ClientError> {
        self.post(message, &[]).await
    }

    pub(super) async fn post(
        &self,
        message: &Outgoing,
        files: &[u64],
    ) -> Result<Message, ClientError> {
        let mut body = Map::new();
        body.insert("to".to_owned(), message.to.to_string().into());
        body.insert("text".to_owned(), message.text.as_str().into());
        if let Some(id) = message.reply_to {
            body.insert("reply_to".to_owned(), id.to_string().into());
        }
        if let Some(id) = message.after_request {
            body.insert("after_request".to_owned(), id.to_string().into());
        }
        // Older nodes reject this field.
        if !files.is_empty() {
            let ids: Vec<String> = files.iter().map(u64::to_string).collect();
            body.insert("files".to_owned(), ids.into());
        }
        let key = message.request_id.map_or(IdempotencyKey::Fresh, IdempotencyKey::Given);
        let answer =
            self.write(Method::POST, vec!["messages"], Some(Value::Object(body)), key).await?;
        let sent: Message = answer.json()?;
        Ok(Message { request_id: sent.request_id.or(answer.request_id), ..sent })
    }

    /// Returns a page of a conversation; the newest if neither `before` nor `after` is set.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn history(&self, of: &Target, query: HistoryQuery) -> Result<History, ClientError> {
        self.part(of, None, query).await
    }

    /// Returns a page of a thread: its root and all replies. `seq` identifies any message in it.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn thread(
        &self,
        of: &Target,
        seq: u64,
        query: HistoryQuery,
    ) -> Result<History, ClientError> {
        self.part(of, Some(seq), query).await
    }

    /// Returns a page of a conversation, or of the thread that contains the message `thread`.
    pub(crate) async fn part(
        &self,
        of: &Target,
        thread: Option<u64>,
        query: HistoryQuery,
    ) -> Result<History, ClientError> {
        let HistoryQuery { before, after, limit } = query;
        let [kind, name] = of.path();
        let parts = [("before", before), ("after", after), ("limit", limit), ("thread", thread)];
        let query = parts
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?.to_string())))
            .collect();
        self.get(vec![kind, name, "messages"], query).await
    }

    /// Advances the read marker to this `seq`; it never moves back.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn mark_read(&self, of: &Target, upto: u64) -> Result<(), ClientError> {
        let [kind, name] = of.path();
        let body = Some(json!({"upto": upto}));
        self.write(Method::POST, vec![kind, name, "read"], body, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Returns one message.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn message(&self, id: u64) -> Result<Message, ClientError> {
        self.get(vec!["messages", &id.to_string()], Vec::new()).await
    }

    /// Edits one of the user's messages and returns the updated message.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn edit(&self, id: u64, text: &str) -> Result<Message, ClientError> {
        let (id, body) = (id.to_string(), Some(json!({"text": text})));
        self.write(Method::PATCH, vec!["messages", &id], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Deletes the user's own message for everyone, or hides another user's message.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn delete(&self, id: u64) -> Result<Message, ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["messages", &id], None, IdempotencyKey::Fresh).await?.json()
    }
}
