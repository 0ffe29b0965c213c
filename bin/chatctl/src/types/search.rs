//! Search queries and results.

use serde::{Deserialize, Serialize};

use super::{Message, Target};

/// A search query.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct SearchQuery {
    /// Words and "phrases"; also `from:`, `in:`, `before:` and `after:`.
    pub text: String,
    /// Only in this conversation.
    pub to: Option<Target>,
    /// Only messages from this user.
    pub author: Option<String>,
    /// Only messages sent before this UTC date or timestamp.
    pub before: Option<String>,
    /// Only messages sent on or after this UTC date or timestamp.
    pub after: Option<String>,
    /// The page size.
    pub limit: Option<u64>,
    /// The previous page's `next`.
    pub next: Option<String>,
}

/// A search result.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Found {
    /// The message.
    #[serde(flatten)]
    pub message: Message,
    /// An excerpt, as strings that alternate between context and match.
    #[serde(default)]
    pub excerpt: Vec<String>,
}
