//! User groups.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    Client, ClientError, PAGE_ITEMS_MAX, Page, client::call::IdempotencyKey, pagination::page_query,
};

/// A name that mentions several people.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct UserGroup {
    /// Its name, without `@`.
    pub name: String,
    /// Its members.
    pub users: Vec<String>,
    /// The bot that may replace them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bot: Option<String>,
}

impl Client {
    /// Lists a page of user groups.
    pub async fn user_groups(&self, after: Option<&str>) -> Result<Page<UserGroup>, ClientError> {
        self.get(vec!["usergroups"], page_query(None, after, Some(PAGE_ITEMS_MAX))).await
    }

    /// Creates a user group. Requires the admin role.
    pub async fn create_user_group(
        &self,
        name: &str,
        users: &[&str],
    ) -> Result<UserGroup, ClientError> {
        let body = Some(json!({"name": name, "users": users}));
        self.write(Method::POST, vec!["usergroups"], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Replaces a group's members. Requires the admin role, or a token of the group's bot.
    pub async fn set_user_group_members(
        &self,
        name: &str,
        users: &[&str],
    ) -> Result<UserGroup, ClientError> {
        let body = Some(json!({"users": users}));
        self.write(Method::PUT, vec!["usergroups", name, "members"], body, IdempotencyKey::Fresh)
            .await?
            .json()
    }

    /// Names the bot that may replace a group's members. Requires the admin role.
    pub async fn set_user_group_bot(
        &self,
        name: &str,
        bot: Option<&str>,
    ) -> Result<UserGroup, ClientError> {
        let body = Some(json!({"bot": bot}));
        self.write(Method::PUT, vec!["usergroups", name, "bot"], body, IdempotencyKey::Fresh)
            .await?
            .json()
    }

    /// Deletes a user group. Requires the admin role.
    pub async fn delete_user_group(&self, name: &str) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["usergroups", name], None, IdempotencyKey::Fresh)
            .await
            .map(drop)
    }
}
