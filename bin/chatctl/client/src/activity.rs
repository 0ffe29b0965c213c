//! The activity feed: the messages that mention the user.

use serde::{Deserialize, Serialize};

use crate::{Client, ClientError, Message, Page, pagination::page_query};

/// A message that mentions the user.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Mention {
    /// The message.
    #[serde(flatten)]
    pub message: Message,
    /// Whether the user has not read it.
    #[serde(default)]
    pub unread: bool,
}

impl Client {
    /// Lists the messages that mention the user, newest first; `after` is the previous page's `next`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn mentions(
        &self,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<Mention>, ClientError> {
        self.get(vec!["mentions"], page_query(None, after, limit)).await
    }
}
