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

impl Client {
    /// Returns the team's resource usage and limits.
    pub async fn usage(&self) -> Result<Vec<Usage>, ClientError> {
        let page: Page<Usage> = self.get(vec!["admin", "usage"], Vec::new()).await?;
        Ok(page.items)
    }
}
