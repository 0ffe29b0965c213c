//! The team's resource usage and limits.

use serde::{Deserialize, Serialize};

use crate::{Client, ClientError, Page};

/// The usage and limit of one resource.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Usage {
    /// The resource.
    pub what: String,
    /// The amount in use.
    pub used: u64,
    /// The limit.
    pub limit: u64,
}

/// The team's recent activity, and the space that its files take.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct UsageDetails {
    /// The last 7 and 30 days.
    pub periods: Vec<UsagePeriod>,
    /// The public channels that have attachments, largest first.
    pub channels: Vec<FileSpace>,
    /// The accounts that have files, largest first.
    pub people: Vec<FileSpace>,
    /// The attachments of all private conversations.
    pub private: FileSpace,
    /// Unsent uploads, images of link previews, deleted channels, and files that a legal hold keeps.
    pub other: FileSpace,
}

/// The activity of the last days.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct UsagePeriod {
    /// The length of the period.
    pub days: u64,
    /// The messages that were posted in it and are not deleted.
    pub messages: u64,
    /// The people who have posted them.
    pub active_people: u64,
}

/// A number of files and their size.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct FileSpace {
    /// The channel or account; empty for a sum.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// The number.
    pub files: u64,
    /// The size in bytes, with thumbnails.
    pub bytes: u64,
}

impl Client {
    /// Returns the team's resource usage and limits.
    pub async fn usage(&self) -> Result<Vec<Usage>, ClientError> {
        let page: Page<Usage> = self.get(vec!["admin", "usage"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Returns the team's recent activity, and the space that its files take.
    pub async fn usage_details(&self) -> Result<UsageDetails, ClientError> {
        self.get(vec!["admin", "usage", "details"], Vec::new()).await
    }
}
