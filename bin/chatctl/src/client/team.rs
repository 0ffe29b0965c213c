//! Looking after a team: who comes, who may do what, how channels are run.

use std::collections::BTreeMap;

use reqwest::Method;
use serde_json::{Value, json};

use super::{Client, call::Key, page_query};
use crate::{
    ClientError,
    types::{
        Audited, Channel, Invitation, Me, Message, Page, Person, Preferences, ResetLink, Signed,
        Usage, User,
    },
};

impl Client {
    /// Makes a link by which people register.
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
        self.write(Method::POST, vec!["admin", "invites"], Some(body), Key::Fresh).await?.json()
    }

    /// The invitations that can still be used, newest first.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn invites(&self) -> Result<Vec<Invitation>, ClientError> {
        let page: Page<Invitation> = self.get(vec!["admin", "invites"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Ends an invitation before its time.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn revoke_invite(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["admin", "invites", &id], None, Key::Fresh).await?;
        Ok(())
    }

    /// Accounts by wildcard, with all that the node tells of them.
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

    /// The members of a channel, by name, with all that the node tells of them there.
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
        self.write(Method::PATCH, path, Some(change), Key::Fresh).await?.json()
    }

    /// Makes a link by which an account sets a new password, once.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn open_reset(&self, name: &str) -> Result<ResetLink, ClientError> {
        let path = vec!["admin", "users", name, "reset"];
        self.write(Method::POST, path, None, Key::Fresh).await?.json()
    }

    /// Revokes a user's unused password-reset link.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn revoke_reset(&self, name: &str) -> Result<(), ClientError> {
        let path = vec!["admin", "users", name, "reset"];
        self.write(Method::DELETE, path, None, Key::Fresh).await?;
        Ok(())
    }

    /// Sets a new password by such a link, and signs in.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn reset_password(&self, link: &str, new: &str) -> Result<Signed, ClientError> {
        self.sign_in("reset", json!({"token": link, "new_password": new})).await
    }

    /// What owners and admins did, newest first; `before` is an id.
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

    /// What is used of the bounds that a team may reach.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn usage(&self) -> Result<Vec<Usage>, ClientError> {
        let page: Page<Usage> = self.get(vec!["admin", "usage"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Says how one is called, or what one is up to: `display_name`, `status`, `status_until`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_profile(&self, change: Value) -> Result<Me, ClientError> {
        self.write(Method::PATCH, vec!["me"], Some(change), Key::Fresh).await?.json()
    }

    /// Keeps something for the account's own devices; an empty value removes it.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_preference(&self, key: &str, value: &str) -> Result<(), ClientError> {
        let body = Some(json!({"value": value}));
        self.write(Method::PUT, vec!["me", "preferences", key], body, Key::Fresh).await?;
        Ok(())
    }

    /// What the account keeps for its own devices.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn preferences(&self) -> Result<BTreeMap<String, String>, ClientError> {
        let kept: Preferences = self.get(vec!["me", "preferences"], Vec::new()).await?;
        Ok(kept.items)
    }

    /// The talk of the account and these people: the one that there is, or a new one.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn open_group(&self, users: &[String]) -> Result<Channel, ClientError> {
        let body = Some(json!({"users": users}));
        self.write(Method::POST, vec!["groups"], body, Key::Fresh).await?.json()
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
        self.write(Method::PATCH, vec!["channels", name], Some(change), Key::Fresh).await?.json()
    }

    /// Has somebody be a member of a channel no longer.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn remove_member(&self, channel: &str, user: &str) -> Result<(), ClientError> {
        let path = vec!["channels", channel, "members", user];
        self.write(Method::DELETE, path, None, Key::Fresh).await?;
        Ok(())
    }

    /// Permanently deletes a channel with its messages and files.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn delete_channel(&self, channel: &str) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["channels", channel], None, Key::Fresh).await?;
        Ok(())
    }

    /// Has a member run a channel too, or no longer.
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
        self.write(method, vec!["channels", channel, "runners", user], None, Key::Fresh).await?;
        Ok(())
    }

    /// Deletes a message of somebody else for everyone: for who runs the channel.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn delete_for_everyone(&self, id: u64) -> Result<Message, ClientError> {
        let id = id.to_string();
        self.write(Method::POST, vec!["messages", &id, "remove"], None, Key::Fresh).await?.json()
    }
}
