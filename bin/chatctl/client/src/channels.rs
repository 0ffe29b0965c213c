//! Channels, their members and moderators.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Client, ClientError, PAGE_ITEMS_MAX, Page, PendingAction, User, client::call::IdempotencyKey,
    pagination::page_query,
};

/// A channel.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Channel {
    /// The name, without `#`.
    pub name: String,
    /// Whether only its members can see it.
    #[serde(default)]
    pub private: bool,
    /// The topic.
    #[serde(default)]
    pub topic: Option<String>,
    /// Its id, which a renaming keeps.
    #[serde(default)]
    pub id: String,
    /// The title.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// For a group DM, the other members.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub people: Vec<String>,
    /// Whether you are a member.
    #[serde(default)]
    pub member: bool,
    /// Who may post: `everyone` or `moderators`.
    #[serde(default)]
    pub posting: String,
    /// Whether it is read-only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub archived: bool,
    /// Whether a member is a guest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_guests: bool,
    /// The retention period in seconds; `None` means forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<u64>,
    /// Whether a legal hold keeps what is deleted, edited or expires.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub legal_hold: bool,
    /// The `seq` of the newest message.
    #[serde(default)]
    pub last_seq: u64,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The effects of a departure, besides the end of the membership.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Departure {
    /// Whether the channel was deleted, because it is private and has lost its last member.
    pub channel_deleted: bool,
    /// That deletion, during its undo period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<PendingAction>,
    /// The number of invites that no longer add people to the channel.
    pub invites_changed: u32,
}

impl Client {
    /// Lists channels that match a glob, sorted by name; `after` is exclusive.
    pub async fn channels(
        &self,
        glob: Option<&str>,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<Channel>, ClientError> {
        self.get(vec!["channels"], page_query(glob, after, limit)).await
    }

    /// Returns one channel.
    pub async fn channel(&self, name: &str) -> Result<Channel, ClientError> {
        self.get(vec!["channels", name], Vec::new()).await
    }

    /// Creates a channel and joins it.
    pub async fn create_channel(
        &self,
        name: &str,
        private: bool,
        topic: Option<&str>,
    ) -> Result<Channel, ClientError> {
        let mut body = json!({"name": name, "private": private});
        if let Some(topic) = topic {
            body["topic"] = topic.into();
        }
        self.write(Method::POST, vec!["channels"], Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Creates a channel with a title in any script, and joins it. Its name is derived from the title.
    pub async fn create_titled_channel(
        &self,
        title: &str,
        private: bool,
        topic: Option<&str>,
    ) -> Result<Channel, ClientError> {
        #[derive(Deserialize)]
        struct Derived {
            name: String,
        }
        let derived: Derived =
            self.get(vec!["channel-name"], vec![("title", title.to_owned())]).await?;
        let topic = topic.unwrap_or_default();
        let body =
            json!({"name": derived.name, "title": title, "private": private, "topic": topic});
        self.write(Method::POST, vec!["channels"], Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Updates the fields `name`, `title`, `topic`, `archived`, `retention` and `newcomers` (makes it a default channel).
    pub async fn change_channel(&self, name: &str, change: Value) -> Result<Channel, ClientError> {
        self.write(Method::PATCH, vec!["channels", name], Some(change), IdempotencyKey::Fresh)
            .await?
            .json()
    }

    /// Deletes a channel with its messages and files. This is permanent once the undo period has ended.
    ///
    /// With `id`, it fails with `channel_differs` if the name now belongs to another channel.
    pub async fn delete_channel(&self, channel: &str, id: Option<&str>) -> Result<(), ClientError> {
        let body = id.map(|id| json!({"id": id}));
        self.write(Method::DELETE, vec!["channels", channel], body, IdempotencyKey::Fresh)
            .await
            .map(drop)
    }

    /// Makes a public channel private, permanently. Idempotent. `id` is checked as by [`Client::delete_channel`].
    pub async fn make_channel_private(
        &self,
        channel: &str,
        id: Option<&str>,
    ) -> Result<Channel, ClientError> {
        let (path, body) = (vec!["channels", channel, "private"], id.map(|id| json!({"id": id})));
        self.write(Method::POST, path, body, IdempotencyKey::Fresh).await?.json()
    }

    /// Joins a channel. Idempotent.
    pub async fn join(&self, channel: &str) -> Result<(), ClientError> {
        self.write(Method::POST, vec!["channels", channel, "join"], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Leaves a channel. A private channel is deleted when its last member leaves.
    pub async fn leave(&self, channel: &str) -> Result<Departure, ClientError> {
        self.depart(Method::POST, vec!["channels", channel, "leave"]).await
    }

    async fn depart(&self, method: Method, path: Vec<&str>) -> Result<Departure, ClientError> {
        let body = Some(json!({"report": true}));
        let response = self.write(method, path, body, IdempotencyKey::Fresh).await?;
        // A node of 0.8.0 sends no report.
        if response.body.is_empty() { Ok(Departure::default()) } else { response.json() }
    }

    /// Invites a user to a private channel.
    pub async fn invite(&self, channel: &str, user: &str) -> Result<(), ClientError> {
        let (path, body) = (vec!["channels", channel, "invites"], json!({"user": user}));
        self.write(Method::POST, path, Some(body), IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Lists the members of a channel; `after` is exclusive.
    pub async fn members(
        &self,
        channel: &str,
        after: Option<&str>,
    ) -> Result<Page<User>, ClientError> {
        self.get(
            vec!["channels", channel, "members"],
            page_query(None, after, Some(PAGE_ITEMS_MAX)),
        )
        .await
    }

    /// Lists a channel's members by name, with all profile and membership fields.
    pub async fn channel_people(
        &self,
        channel: &str,
        after: Option<&str>,
    ) -> Result<Page<User>, ClientError> {
        self.get(
            vec!["channels", channel, "members"],
            page_query(None, after, Some(PAGE_ITEMS_MAX)),
        )
        .await
    }

    /// Removes a user from a channel. A private channel is also taken off all existing invites.
    pub async fn remove_member(&self, channel: &str, user: &str) -> Result<Departure, ClientError> {
        self.depart(Method::DELETE, vec!["channels", channel, "members", user]).await
    }

    /// Grants or revokes a member's channel moderator role.
    pub async fn set_runner(
        &self,
        channel: &str,
        user: &str,
        is_moderator: bool,
    ) -> Result<(), ClientError> {
        let method = if is_moderator { Method::PUT } else { Method::DELETE };
        self.write(method, vec!["channels", channel, "runners", user], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }
}
