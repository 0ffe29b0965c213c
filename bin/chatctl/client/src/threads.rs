//! Threads: a message and its replies, the collapsed view, and following.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Client, ClientError, History, HistoryQuery, Message, Outgoing, Page, Target,
    client::call::IdempotencyKey, decimal, pagination::page_query,
};

/// A page of a conversation without its thread-only replies.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct CollapsedHistory {
    /// The messages.
    #[serde(flatten)]
    pub page: History,
    /// The conversation's newest `seq`, thread-only or not.
    #[serde(default)]
    pub last_seq: u64,
}

/// A thread that the user follows.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Thread {
    /// The id of the root.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// `#channel` or `@user`.
    pub conversation: String,
    /// The `seq` of the root.
    pub seq: u64,
    /// Replies by others after the read marker.
    #[serde(default)]
    pub unread: u64,
    /// Unread thread-only replies that mention the user by name.
    #[serde(default)]
    pub mentions: u64,
    /// The thread's read marker.
    #[serde(default)]
    pub read_upto: u64,
    /// The `seq` of the last reply, or of the root if there is none.
    #[serde(default)]
    pub last_seq: u64,
    /// The root.
    pub root: Message,
    /// The last reply.
    #[serde(default)]
    pub last: Option<Message>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Returns a page of a thread: its root and all replies. `seq` identifies any message in it.
    pub async fn thread(
        &self,
        of: &Target,
        seq: u64,
        query: HistoryQuery,
    ) -> Result<History, ClientError> {
        self.history_page(of, Some(("thread", seq.to_string())), query).await
    }

    /// Returns a page of a conversation without its thread-only replies.
    pub async fn collapsed_history(
        &self,
        of: &Target,
        query: HistoryQuery,
    ) -> Result<CollapsedHistory, ClientError> {
        self.history_page(of, Some(("collapsed", "true".to_owned())), query).await
    }

    /// Sends a reply that appears only in its thread, with these uploaded files. It must have `reply_to`.
    pub async fn send_thread_only(
        &self,
        reply: &Outgoing,
        files: &[u64],
    ) -> Result<Message, ClientError> {
        self.post(reply, files, true).await
    }

    /// Lists the followed threads, most recently active first; `after` is the previous page's `next`.
    pub async fn threads(
        &self,
        unread_only: bool,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<Thread>, ClientError> {
        let mut query = page_query(None, after, limit);
        query.push(("unread", unread_only.to_string()));
        self.get(vec!["threads"], query).await
    }

    /// Follows or unfollows the thread that a message is in or would start.
    pub async fn follow_thread(&self, id: u64, following: bool) -> Result<(), ClientError> {
        let (id, method) = (id.to_string(), if following { Method::PUT } else { Method::DELETE });
        self.write(method, vec!["messages", &id, "follow"], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Advances a followed thread's read marker to this `seq`, or at most to its last reply.
    pub async fn mark_thread_read(&self, id: u64, upto: u64) -> Result<(), ClientError> {
        let (id, body) = (id.to_string(), Some(json!({"upto": upto})));
        self.write(Method::POST, vec!["threads", &id, "read"], body, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Marks a reply and all later ones as unread in their thread, and follows it.
    pub async fn mark_thread_unread(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::POST, vec!["threads", &id, "unread"], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }
}
