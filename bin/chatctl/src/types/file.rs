//! Attachments and their storage quota.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::decimal;

/// A file attached to a message.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Attachment {
    /// The file id.
    #[serde(with = "decimal")]
    pub id: u64,
    /// The original file name.
    pub name: String,
    /// The media type declared by the sender.
    #[serde(rename = "type")]
    pub kind: String,
    /// The size in bytes.
    pub bytes: u64,
    /// The image width in pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub width: Option<u32>,
    /// The image height in pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub height: Option<u32>,
    /// The location of its thumbnail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<String>,
}

/// Attachment limits and storage usage.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct FileQuota {
    pub(crate) file_bytes: u64,
    pub(crate) all_bytes: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) retention: Option<u64>,
    pub(crate) files: u64,
    pub(crate) bytes: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) warning: Option<String>,
    #[serde(default)]
    pub(crate) largest: Vec<LargeFile>,
}

/// One of the largest files. The name is omitted if the requester may not read the file.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct LargeFile {
    #[serde(with = "decimal")]
    pub(crate) id: u64,
    pub(crate) bytes: u64,
    pub(crate) user: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    #[serde(flatten)]
    pub(crate) more: Map<String, Value>,
}
