//! The audit log.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{Client, ClientError, Page, decimal};

/// An audit log entry.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Audited {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// The timestamp.
    #[serde(default)]
    pub time: String,
    /// The user who did it; empty if the cluster did, as for a scheduled backup.
    #[serde(default)]
    pub by: String,
    /// The action.
    pub act: String,
    /// The action's details.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Lists the audit log, newest first; `before` is an entry id.
    pub async fn audit_log(
        &self,
        before: Option<&str>,
        limit: u64,
    ) -> Result<Page<Audited>, ClientError> {
        let before = before.map(|id| ("before", id.to_owned()));
        let query = before.into_iter().chain([("limit", limit.to_string())]).collect();
        self.get(vec!["admin", "audit"], query).await
    }
}
