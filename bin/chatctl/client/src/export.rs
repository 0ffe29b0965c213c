//! Export downloads: zips in Slack's export format.

use reqwest::Method;
use serde_json::json;

use crate::{
    Client, ClientError, Download,
    client::call::{Body, Call, IdempotencyKey},
};

impl Client {
    /// Starts an export of the public channels and the caller's own conversations. With `private`, it includes
    /// everybody else's conversations too. Owners only; the audit log records it.
    pub async fn export_team(&self, private: bool) -> Result<Download, ClientError> {
        let call = Call {
            method: Method::POST,
            path: vec!["admin", "export"],
            query: Vec::new(),
            body: Some(Body::Json(json!({"private": private}))),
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
