//! Export downloads: zips in Slack's export format.

use reqwest::Method;
use serde::Serialize;
use serde_json::json;

use crate::{
    Client, ClientError, Download,
    client::call::{Body, Call, IdempotencyKey},
};

/// The selection of a team export. The default has the public channels and the caller's own conversations.
#[derive(Clone, Debug, Default, Eq, PartialEq, Serialize)]
pub struct ExportOptions {
    /// Whether it includes everybody else's conversations too.
    pub private: bool,
    /// Only the messages of these users, unless it is empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    /// Only the messages in these channels, unless it is empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<String>,
    /// Only the messages that were sent at or after this time, in RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Only those before this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    /// Whether it adds what a legal hold keeps, and the channels in their undo period.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub include_deleted: bool,
}

impl Client {
    /// Starts an export of the public channels and the caller's own conversations. With `private`, it includes
    /// everybody else's conversations too. Owners only; the audit log records it.
    pub async fn export_team(&self, private: bool) -> Result<Download, ClientError> {
        self.export_selected(&ExportOptions { private, ..ExportOptions::default() }).await
    }

    /// Starts an export with filters or with deleted content. Owners only; the audit log records it.
    pub async fn export_selected(&self, options: &ExportOptions) -> Result<Download, ClientError> {
        let call = Call {
            method: Method::POST,
            path: vec!["admin", "export"],
            query: Vec::new(),
            body: Some(Body::Json(json!(options))),
            key: IdempotencyKey::Fresh,
            anonymous: false,
        };
        self.start_download(&call, 0).await
    }

    /// Starts an export of the caller's profile, private conversations and own messages in public channels.
    pub async fn export_personal(&self) -> Result<Download, ClientError> {
        let call = Call {
            method: Method::GET,
            path: vec!["me", "export"],
            query: Vec::new(),
            body: None,
            key: IdempotencyKey::Read,
            anonymous: false,
        };
        self.start_download(&call, 0).await
    }
}
