//! Attachment limits and storage usage, for owners and admins.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{Client, ClientError, client::call::IdempotencyKey, decimal};

/// Attachment limits and storage usage.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct FileQuota {
    /// Maximum size of one file, in bytes.
    pub file_bytes: u64,
    /// Maximum size of all files, in bytes.
    pub all_bytes: u64,
    /// File retention in seconds; `None` means forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<u64>,
    /// The number of stored files.
    pub files: u64,
    /// The total size of the stored files, in bytes.
    pub bytes: u64,
    /// The node's warning about the limits or the usage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The id of a node whose disk would be full before the files reach their limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_lacking_space: Option<u64>,
    /// The largest files.
    #[serde(default)]
    pub largest: Vec<LargeFile>,
}

/// One of the largest files.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LargeFile {
    /// The file id.
    #[serde(with = "decimal")]
    pub id: u64,
    /// The size in bytes.
    pub bytes: u64,
    /// The user who uploaded it.
    pub user: String,
    /// The file name, if the requester may read the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Returns the attachment limits and usage.
    pub async fn file_quota(&self) -> Result<FileQuota, ClientError> {
        self.get(vec!["admin", "files"], Vec::new()).await
    }

    /// Updates the attachment limits, using the fields of `PATCH /v1/admin/files`, and returns the result.
    pub async fn change_file_quota(&self, change: Value) -> Result<FileQuota, ClientError> {
        let path = vec!["admin", "files"];
        self.write(Method::PATCH, path, Some(change), IdempotencyKey::Fresh).await?.json()
    }
}
