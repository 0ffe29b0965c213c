//! The activity feed: the messages that mention the user, and the user's own that have reactions.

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
    pub async fn mentions(
        &self,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<Mention>, ClientError> {
        self.get(vec!["mentions"], page_query(None, after, limit)).await
    }

    /// Lists the user's recent messages that somebody else has reacted to, newest first.
    pub async fn reacted_messages(&self, limit: Option<u64>) -> Result<Vec<Message>, ClientError> {
        let page: Page<Message> =
            self.get(vec!["me", "reactions"], page_query(None, None, limit)).await?;
        Ok(page.items)
    }
}
