//! The user directory, roles and suspension.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{
    Client, ClientError, Page, client::call::IdempotencyKey, fields::UserFields,
    pagination::page_query,
};

/// An account as others see it.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct User {
    /// The name.
    pub name: String,
    /// `owner`, `admin`, `member` or `guest`.
    #[serde(default)]
    pub role: String,
    /// Whether the account was deleted.
    #[serde(default)]
    pub deleted: bool,
}

/// A user with all profile fields.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Person {
    /// The name, role and deletion state.
    #[serde(flatten)]
    pub user: User,
    /// `display_name`, `status`, `status_until`, `picture` and `suspended`; for a bot also `bot` and `manager`; for a
    /// channel member also `runs` (is a moderator). A guest may have `until`. Admins also get `unclaimed` for an imported account.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Person {
    /// Whether the account is a bot.
    #[must_use]
    pub fn is_bot(&self) -> bool {
        UserFields::from(&self.more).bot
    }

    /// Whether the account is a guest.
    #[must_use]
    pub fn is_guest(&self) -> bool {
        self.user.role == "guest"
    }

    /// Whether the account is suspended.
    #[must_use]
    pub fn is_suspended(&self) -> bool {
        UserFields::from(&self.more).suspended
    }
}

impl Client {
    /// Lists users that match a glob, sorted by name; `after` is exclusive.
    pub async fn users(
        &self,
        glob: Option<&str>,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<User>, ClientError> {
        self.get(vec!["users"], page_query(glob, after, limit)).await
    }

    /// Lists users that match a glob, with all profile fields.
    pub async fn people(
        &self,
        glob: Option<&str>,
        after: Option<&str>,
        limit: u64,
    ) -> Result<Page<Person>, ClientError> {
        self.get(vec!["users"], page_query(glob, after, Some(limit))).await
    }

    /// Lists users whose username, or a word of whose display name, begins with `text`.
    pub async fn find_people(
        &self,
        text: &str,
        after: Option<&str>,
        limit: u64,
    ) -> Result<Page<Person>, ClientError> {
        let mut query = page_query(None, after, Some(limit));
        query.push(("q", text.to_owned()));
        self.get(vec!["users"], query).await
    }

    /// Lists the users that match all filters: pairs of a parameter of `GET /v1/users`, such as `role` or `state`, and its
    /// value.
    pub async fn filter_people(
        &self,
        filters: &[(&'static str, &str)],
        after: Option<&str>,
        limit: u64,
    ) -> Result<Page<Person>, ClientError> {
        let mut query = page_query(None, after, Some(limit));
        query.extend(filters.iter().map(|(name, value)| (*name, (*value).to_owned())));
        self.get(vec!["users"], query).await
    }

    /// Changes an account: `{"name": …}`, `{"role": …}`, `{"suspended": …}`, or a guest's end, `{"until": …}`.
    pub async fn change_user(&self, name: &str, change: Value) -> Result<User, ClientError> {
        let path = vec!["admin", "users", name];
        self.write(Method::PATCH, path, Some(change), IdempotencyKey::Fresh).await?.json()
    }
}
