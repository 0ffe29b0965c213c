//! The user directory, roles and suspension.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{Client, ClientError, Page, client::call::IdempotencyKey, pagination::page_query};

/// An account as others see it.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct User {
    /// The name.
    pub name: String,
    /// `owner`, `admin`, `member` or `guest`.
    #[serde(default)]
    pub role: String,
    /// Whether the account was deleted.
    #[serde(default)]
    pub deleted: bool,
    /// Whether the account is suspended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
    /// Whether it is a bot.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bot: bool,
    /// The display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// The job title.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job_title: Option<String>,
    /// The time zone, such as `Europe/Berlin`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// The status text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// The time at which the status expires, which may have passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status_until: Option<String>,
    /// The end of a pause of notifications, which may have passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_until: Option<String>,
    /// The end of a guest's access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Whether it was imported, and nobody has signed in to it. Only admins get this and the following fields.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unclaimed: bool,
    /// The number of a guest's private channels and group DMs that you cannot see.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hidden_channels: Option<u64>,
    /// The problem with the user's sign-in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<Problem>,
    /// The provider's error, if the user's rechecks fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recheck_error: Option<String>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The reason why an account, a bot or an invite does not work.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Problem {
    /// A stable name, such as `manager_expired`.
    pub code: String,
    /// The problem, in English.
    pub message: String,
    /// Its fix, in English.
    pub hint: String,
}

impl Client {
    /// Lists the users that match all filters: pairs of a parameter of `GET /v1/users`, such as `match` for a glob, `q` for the
    /// beginning of a name, `role` or `state`, and its value. They are sorted by name, and `after` is exclusive.
    pub async fn filter_people(
        &self,
        filters: &[(&'static str, &str)],
        after: Option<&str>,
        limit: u64,
    ) -> Result<Page<User>, ClientError> {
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
