//! Presence: whether users are online.

use serde::{Deserialize, Serialize};

use crate::{Client, ClientError, Page};

/// A user's presence.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct UserPresence {
    /// The username.
    pub name: String,
    /// `online`, `away` or `offline`.
    pub presence: String,
}

impl Client {
    /// Returns the presence of up to 500 users, in the given order. Unknown names are omitted.
    pub async fn presence(&self, users: &[String]) -> Result<Vec<UserPresence>, ClientError> {
        let page: Page<UserPresence> =
            self.get(vec!["presence"], vec![("users", users.join(","))]).await?;
        Ok(page.items)
    }
}
