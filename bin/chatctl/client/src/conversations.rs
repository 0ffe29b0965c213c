//! Conversations: their names, and the inbox that lists them.

use std::{fmt, str::FromStr};

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{
    Client, ClientError, Message, PAGE_ITEMS_MAX, Page, client::call::IdempotencyKey,
    pagination::page_query,
};

/// A message's recipient: a user or a channel.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Target {
    /// A direct conversation with this user, written `@name`.
    User(String),
    /// A channel, written `#name`.
    Channel(String),
}

impl Target {
    /// The path of the conversation under `/v1`.
    pub(crate) fn path(&self) -> [&str; 2] {
        match self {
            Self::User(name) => ["direct", name],
            Self::Channel(name) => ["channels", name],
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(name) => write!(f, "@{name}"),
            Self::Channel(name) => write!(f, "#{name}"),
        }
    }
}

impl FromStr for Target {
    type Err = ClientError;

    fn from_str(text: &str) -> Result<Self, ClientError> {
        let text = chat::normalize::word(text);
        if let Some(name) = text.strip_prefix('@') {
            return parse_name(name).map(Self::User);
        }
        if let Some(name) = text.strip_prefix('#') {
            return parse_name(name).map(Self::Channel);
        }
        let name = if chat::limits::name(text).is_ok() { text } else { "name" };
        Err(ClientError::usage_hint(
            format!("{text:?} is neither a user nor a channel"),
            format!("write @{name} for a user and '#{name}', quoted, for a channel"),
        ))
    }
}

/// Validates a username or channel name, given without `@` or `#`, and converts it to lowercase.
///
/// # Errors
/// Fails with [`ClientError::Usage`] if the name is invalid.
pub fn parse_name(name: &str) -> Result<String, ClientError> {
    chat::limits::name(name).map_err(|_invalid| {
        let place = chat::normalize::invalid_name_character(name).map_or(String::new(), |it| format!(": {it}"));
        ClientError::usage_hint(
            format!("{name:?} is not a valid name{place}"),
            "a name is 1 to 32 letters (a-z), digits, dots, underscores or hyphens, and starts with a letter \
             or digit",
        )
    })
}

/// A conversation in the inbox.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Conversation {
    /// `#channel` or `@user`.
    pub conversation: String,
    /// Unread messages from other users.
    #[serde(default)]
    pub unread: u64,
    /// Unread messages that mention the reader.
    #[serde(default)]
    pub mentions: u64,
    /// The newest message.
    #[serde(default)]
    pub last: Option<Message>,
    /// The `seq` up to which it was read.
    #[serde(default)]
    pub read_upto: u64,
    /// Its id, which a renaming keeps.
    #[serde(default)]
    pub id: String,
    /// For a group DM, the other members.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub people: Vec<String>,
    /// Whether you have closed this DM since its last message.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Lists conversations with unread counts, latest first; `after` is the previous page's `next`.
    pub async fn conversations(
        &self,
        after: Option<&str>,
    ) -> Result<Page<Conversation>, ClientError> {
        self.get(vec!["conversations"], page_query(None, after, Some(PAGE_ITEMS_MAX))).await
    }

    /// Returns one conversation of the inbox, or `None` if it is not listed there.
    ///
    /// # Errors
    /// See [`ClientError`]. A node of version 0.8 refuses it with status 400.
    pub async fn conversation(&self, of: &Target) -> Result<Option<Conversation>, ClientError> {
        let page: Page<_> = self.get(vec!["conversations"], vec![("in", of.to_string())]).await?;
        Ok(page.items.into_iter().next())
    }

    /// Closes a direct conversation or a group DM until its next message, or reopens it. Idempotent.
    pub async fn set_closed(&self, of: &Target, closed: bool) -> Result<(), ClientError> {
        let ([kind, name], method) = (of.path(), if closed { Method::PUT } else { Method::DELETE });
        self.write(method, vec![kind, name, "closed"], None, IdempotencyKey::Fresh).await.map(drop)
    }
}
