//! Pending actions: deletions, shorter retentions and the end of a legal hold during their undo period.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    Client, ClientError, Page, client::call::IdempotencyKey, decimal, pagination::page_query,
};

/// An action that waits for the end of its undo period.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct PendingAction {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// `delete_channel`, `channel_retention`, `retention`, `file_retention`, `undo_within`, `delete_account` or
    /// `end_legal_hold`.
    pub action: String,
    /// The user who requested it.
    pub by: String,
    /// The channel's name. Only its former members see that of a deleted private channel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channel: Option<String>,
    /// The account that it deletes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Whether that account's messages are deleted too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub erase_messages: bool,
    /// Whether a legal hold keeps what it deletes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub held: bool,
    /// The new retention or undo period in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period: Option<u64>,
    /// The time at which it takes effect, in RFC 3339.
    pub until: String,
    /// The time by which its content is erased from all disks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erased_by: Option<String>,
    /// Whether it deletes a private channel because `by` was its last member, and has left.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub last_member_left: bool,
    /// Whether that member's account is deleted, so that the owner who undoes it becomes the only member.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undo_joins: bool,
    /// Whether the caller may undo it.
    pub may_undo: bool,
}

/// A page of pending actions, with the periods that apply to new ones.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct PendingActions {
    /// The actions, oldest first.
    #[serde(flatten)]
    pub page: Page<PendingAction>,
    /// The undo period in seconds; 0 if there is none.
    pub undo_within: u64,
    /// The erasure deadline in seconds, which counts from the end of that period.
    pub erase_within: u64,
    /// Whether a legal hold keeps deleted content.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub legal_hold: bool,
}

impl Client {
    /// Lists the pending actions that the caller may see; `after` is an action's id.
    pub async fn pending_actions(
        &self,
        after: Option<&str>,
        limit: u64,
    ) -> Result<PendingActions, ClientError> {
        self.get(vec!["undo"], page_query(None, after, Some(limit))).await
    }

    /// Withdraws a pending action. A deleted channel returns, under `name` if there is one.
    pub async fn undo(&self, id: u64, name: Option<&str>) -> Result<(), ClientError> {
        let body = name.map_or_else(|| json!({}), |name| json!({"name": name}));
        self.write(Method::POST, vec!["undo", &id.to_string()], Some(body), IdempotencyKey::Fresh)
            .await
            .map(drop)
    }

    /// Lets a pending action take effect now, while the disks are full. A
    /// [`confirmed`](crate::AccountSecurity::confirmed) session needs no password.
    pub async fn discard(&self, id: u64, password: Option<&str>) -> Result<(), ClientError> {
        let (id, body) =
            (id.to_string(), password.map_or_else(|| json!({}), |it| json!({"password": it})));
        self.write(Method::POST, vec!["undo", &id, "discard"], Some(body), IdempotencyKey::Fresh)
            .await
            .map(drop)
    }
}
