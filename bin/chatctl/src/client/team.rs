//! Team administration: invites, users, roles, profiles and channel moderation.

use std::collections::BTreeMap;

use reqwest::Method;
use serde_json::{Value, json};

use super::{Client, call::IdempotencyKey, page_query};
use crate::{
    ClientError,
    types::{
        Audited, Channel, Invitation, LoginResponse, Me, Message, Page, Person, Preferences,
        ResetLink, Usage, User,
    },
};

impl Client {
    /// Creates an invite link.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn make_invite(
        &self,
        uses: Option<u32>,
        expires_in_s: Option<u64>,
        channels: &[String],
    ) -> Result<Invitation, ClientError> {
        let mut body = json!({"channels": channels});
        if let Some(uses) = uses {
            body["uses"] = uses.into();
        }
        if let Some(seconds) = expires_in_s {
            body["expires_in"] = seconds.into();
        }
        self.write(Method::POST, vec!["admin", "invites"], Some(body), IdempotencyKey::Fresh)
            .await?
            .json()
    }

    /// Lists active invites, newest first.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn invites(&self) -> Result<Vec<Invitation>, ClientError> {
        let page: Page<Invitation> = self.get(vec!["admin", "invites"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Revokes an invite.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn revoke_invite(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["admin", "invites", &id], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Lists users that match a glob, with all profile fields.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn people(
        &self,
        glob: Option<&str>,
        after: Option<&str>,
        limit: u64,
    ) -> Result<Page<Person>, ClientError> {
        self.get(vec!["users"], page_query(glob, after, Some(limit))).await
    }

    /// Lists a channel's members by name, with all profile and membership fields.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn channel_people(
        &self,
        channel: &str,
        after: Option<&str>,
    ) -> Result<Page<Person>, ClientError> {
        self.get(vec!["channels", channel, "members"], page_query(None, after, None)).await
    }

    /// Changes an account: `{"role": …}` or `{"suspended": …}`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn change_user(&self, name: &str, change: Value) -> Result<User, ClientError> {
        let path = vec!["admin", "users", name];
        self.write(Method::PATCH, path, Some(change), IdempotencyKey::Fresh).await?.json()
    }

    /// Creates a single-use password reset link.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn open_reset(&self, name: &str) -> Result<ResetLink, ClientError> {
        let path = vec!["admin", "users", name, "reset"];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await?.json()
    }

    /// Revokes a user's unused password-reset link.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn revoke_reset(&self, name: &str) -> Result<(), ClientError> {
        let path = vec!["admin", "users", name, "reset"];
        self.write(Method::DELETE, path, None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Sets a new password with a reset link, and logs in.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn reset_password(
        &self,
        link: &str,
        new: &str,
    ) -> Result<LoginResponse, ClientError> {
        self.sign_in("reset", json!({"token": link, "new_password": new})).await
    }

    /// Lists the audit log, newest first; `before` is an entry id.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn audit_log(
        &self,
        before: Option<&str>,
        limit: u64,
    ) -> Result<Page<Audited>, ClientError> {
        let before = before.map(|id| ("before", id.to_owned()));
        let query = before.into_iter().chain([("limit", limit.to_string())]).collect();
        self.get(vec!["admin", "audit"], query).await
    }

    /// Returns the team's resource usage and limits.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn usage(&self) -> Result<Vec<Usage>, ClientError> {
        let page: Page<Usage> = self.get(vec!["admin", "usage"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Updates the profile fields `display_name`, `status` and `status_until`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_profile(&self, change: Value) -> Result<Me, ClientError> {
        self.write(Method::PATCH, vec!["me"], Some(change), IdempotencyKey::Fresh).await?.json()
    }

    /// Stores a preference shared by the user's devices; an empty value removes it.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_preference(&self, key: &str, value: &str) -> Result<(), ClientError> {
        let body = Some(json!({"value": value}));
        self.write(Method::PUT, vec!["me", "preferences", key], body, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Returns the user's preferences.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn preferences(&self) -> Result<BTreeMap<String, String>, ClientError> {
        let kept: Preferences = self.get(vec!["me", "preferences"], Vec::new()).await?;
        Ok(kept.items)
    }

    /// Returns the group DM with these users, creating it if necessary.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn open_group(&self, users: &[String]) -> Result<Channel, ClientError> {
        let body = Some(json!({"users": users}));
        self.write(Method::POST, vec!["groups"], body, IdempotencyKey::Fresh).await?.json()
    }

    /// One channel.
    pub(crate) async fn channel(&self, name: &str) -> Result<Channel, ClientError> {
        self.get(vec!["channels", name], Vec::new()).await
    }

    /// Changes a channel: `name`, `topic`, `archived`, `newcomers`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn change_channel(&self, name: &str, change: Value) -> Result<Channel, ClientError> {
        self.write(Method::PATCH, vec!["channels", name], Some(change), IdempotencyKey::Fresh)
            .await?
            .json()
    }

    /// Removes a user from a channel.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn remove_member(&self, channel: &str, user: &str) -> Result<(), ClientError> {
        let path = vec!["channels", channel, "members", user];
        self.write(Method::DELETE, path, None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Permanently deletes a channel with its messages and files.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn delete_channel(&self, channel: &str) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["channels", channel], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Grants or revokes a member's channel moderator role.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_runner(
        &self,
        channel: &str,
        user: &str,
        runs: bool,
    ) -> Result<(), ClientError> {
        let method = if runs { Method::PUT } else { Method::DELETE };
        self.write(method, vec!["channels", channel, "runners", user], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Deletes another user's message for everyone. Requires being a channel moderator.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn delete_for_everyone(&self, id: u64) -> Result<Message, ClientError> {
        let id = id.to_string();
        self.write(Method::POST, vec!["messages", &id, "remove"], None, IdempotencyKey::Fresh)
            .await?
            .json()
    }
}
