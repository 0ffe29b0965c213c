//! API types for team administration.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{User, decimal};

/// An invite link.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Invitation {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// The URL; returned only once, to its creator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// Maximum number of uses.
    #[serde(default)]
    pub uses: u32,
    /// Number of uses so far.
    #[serde(default)]
    pub used: u32,
    /// The expiry time.
    #[serde(default)]
    pub expires: String,
    /// The channels that invited users join.
    #[serde(default)]
    pub channels: Vec<String>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A single-use password reset link.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct ResetLink {
    /// The URL.
    pub link: String,
    /// The expiry time.
    #[serde(default)]
    pub expires: String,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A user with all profile fields.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Person {
    /// The fields that every release returns.
    #[serde(flatten)]
    pub user: User,
    /// `display_name`, `status`, `status_until`, `picture` and `suspended`; for a channel member also `runs` (is a
    /// moderator).
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A custom emoji, used as `:name:` in messages and reactions.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct TeamEmoji {
    /// The name, without colons.
    pub name: String,
    /// The file id of its image.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub file: u64,
    /// The user who added it.
    #[serde(default)]
    pub by: String,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The usage and limit of one resource.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Usage {
    /// The resource.
    pub what: String,
    /// The amount in use.
    pub used: u64,
    /// The limit.
    pub limit: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Preferences {
    #[serde(default)]
    pub(crate) items: BTreeMap<String, String>,
}

/// An audit log entry.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Audited {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// The timestamp.
    #[serde(default)]
    pub time: String,
    /// The user who did it.
    #[serde(default)]
    pub by: String,
    /// The action.
    pub act: String,
    /// The action's details.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}
