//! What looks after a team, as it goes over the wire.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{User, decimal};

/// A link by which people register.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Invitation {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// What to open in a browser; told once, to whoever made it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// How many may register by it.
    #[serde(default)]
    pub uses: u32,
    /// How many have.
    #[serde(default)]
    pub used: u32,
    /// When it ends.
    #[serde(default)]
    pub expires: String,
    /// The channels that they are in from the start.
    #[serde(default)]
    pub channels: Vec<String>,
    /// What else the node tells.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A link by which an account sets a new password, once.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct ResetLink {
    /// What to open in a browser.
    pub link: String,
    /// When it ends.
    #[serde(default)]
    pub expires: String,
    /// What else the node tells.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// An account with all that the node tells of it.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Person {
    /// What each release tells.
    #[serde(flatten)]
    pub user: User,
    /// `display_name`, `status`, `status_until`, `picture`, `suspended`; of a channel's member `runs`.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// An emoji of the team: texts and reactions have it as `:name:`.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct TeamEmoji {
    /// What it is called, without colons.
    pub name: String,
    /// The file with its picture.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub file: u64,
    /// The user who added it.
    #[serde(default)]
    pub by: String,
    /// What else the node tells.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// How much there is of something, and how much fits.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Usage {
    /// Of what.
    pub what: String,
    /// So much.
    pub used: u64,
    /// So much fits.
    pub limit: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Preferences {
    #[serde(default)]
    pub(crate) items: BTreeMap<String, String>,
}

/// Something that an owner or an admin did.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Audited {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// When.
    #[serde(default)]
    pub time: String,
    /// The user who did it.
    #[serde(default)]
    pub by: String,
    /// What, in one word.
    pub act: String,
    /// To whom, where, and how: what belongs to it.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}
