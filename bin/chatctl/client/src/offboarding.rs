//! People who leave: their offboarding, and the deletion of their accounts by an owner.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Client, ClientError, client::call::IdempotencyKey};

/// The effects of offboarding a person.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct OffboardingPlan {
    /// The current username.
    pub user: String,
    /// Whether the account is suspended already.
    pub suspended: bool,
    /// The new manager of the bots. There is none without bots, or if the caller is only an admin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub successor: Option<String>,
    /// The user groups that the person leaves.
    pub groups: Vec<String>,
    /// The number of their own API tokens, which end.
    pub tokens: u64,
    /// The ids of their invites, which end.
    pub invites: Vec<String>,
    /// Their repeating messages, which end.
    pub repeating: Vec<EndingRepeat>,
    /// Their bots.
    pub bots: Vec<LeaversBot>,
}

/// A repeating message that ends.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct EndingRepeat {
    /// Its channel, if that is public.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channel: Option<String>,
    /// `day`, `weekday` or `week`.
    pub every: String,
}

/// The effects of an offboarding on one bot.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LeaversBot {
    /// Its username.
    pub name: String,
    /// The number of incoming webhooks that keep posting.
    pub hooks: u64,
    /// The number of those that stop, because the bot leaves their channel.
    pub stopped_hooks: u64,
    /// The number of private channels that it leaves, because the successor is no member.
    pub private_channels: u64,
    /// The secrets that end.
    pub ending: Vec<EndingSecret>,
}

/// A secret of a bot that ends.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct EndingSecret {
    /// `token`, `webhook` or `command`.
    pub kind: String,
    /// The token's label or the command's name; empty for a webhook.
    pub name: String,
    /// The shell command with which the successor replaces it.
    pub replace: String,
}

impl Client {
    /// Returns the effects that [`offboard`](Self::offboard) would have now.
    pub async fn offboarding(
        &self,
        user: &str,
        to: Option<&str>,
    ) -> Result<OffboardingPlan, ClientError> {
        let query = Vec::from_iter(to.map(|to| ("to", to.to_owned())));
        self.get(vec!["admin", "users", user, "offboarding"], query).await
    }

    /// Suspends a person and removes them from all user groups. An owner also transfers their bots, by default to
    /// themselves.
    pub async fn offboard(&self, user: &str, to: Option<&str>) -> Result<(), ClientError> {
        let path = vec!["admin", "users", user, "offboarding"];
        self.write(Method::POST, path, Some(json!({"to": to})), IdempotencyKey::Fresh)
            .await
            .map(drop)
    }

    /// Deletes a suspended account after the undo period. Owners only.
    pub async fn delete_user(&self, user: &str, erase_messages: bool) -> Result<(), ClientError> {
        let body = Some(json!({"erase_messages": erase_messages}));
        self.write(Method::DELETE, vec!["admin", "users", user], body, IdempotencyKey::Fresh)
            .await
            .map(drop)
    }
}
