//! Team settings, for owners and admins.

use std::fmt;

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Client, ClientError, client::call::IdempotencyKey};

/// The rule for registering new accounts.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Registration {
    /// Everyone.
    Open,
    /// People with an invite.
    Invite,
    /// No one.
    Closed,
}

impl fmt::Display for Registration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Open => "open",
            Self::Invite => "invite",
            Self::Closed => "closed",
        })
    }
}

/// All team settings.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct TeamSettings {
    /// The team's name, or the cluster's if the team has none.
    pub name: String,
    /// The rule for registering new accounts.
    pub registration: Registration,
    /// Deadline in seconds for erasing a deleted message's body from all files.
    pub erase_within: u64,
    /// The node's warning about possibly unintended effects of the settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice: Option<String>,
    /// Message retention in seconds; `None` means forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<u64>,
    /// The undo period in seconds; 0 if there is none.
    pub undo_within: u64,
    /// Whether push notifications are on.
    pub push: bool,
    /// Whether push notifications include the message's text.
    pub push_text: bool,
    /// Whether everyone must use two-factor authentication.
    pub require_second_factor: bool,
    /// Whether users other than owners may log in with a password.
    pub password_login: bool,
    /// Whether single sign-on creates accounts for people without an invite.
    pub sso_signup: bool,
    /// The group at the provider that these people must be in, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sso_group: Option<String>,
    /// Whether e-mail is sent; a restore turns it off. A node without a relay omits this and the next field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<bool>,
    /// Whether e-mail notifications include the message's text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_text: Option<bool>,
    /// The conversations whose links get previews: `off`, `public` or `all`.
    pub link_previews: String,
    /// The URL pattern for calls; empty if there is none.
    pub call_url: String,
    /// Whether web clients may keep recent messages on their devices.
    pub device_snapshots: bool,
    /// Whether a legal hold keeps everything that is deleted, edited or expires.
    #[serde(default)]
    pub legal_hold: bool,
}

impl Client {
    /// Returns all team settings.
    pub async fn team_settings(&self) -> Result<TeamSettings, ClientError> {
        self.get(vec!["admin", "settings"], Vec::new()).await
    }

    /// Updates the team settings, using the fields of `PATCH /v1/admin/settings`, and returns all of them.
    pub async fn change_team_settings(&self, change: Value) -> Result<TeamSettings, ClientError> {
        let path = vec!["admin", "settings"];
        self.write(Method::PATCH, path, Some(change), IdempotencyKey::Fresh).await?.json()
    }
}
