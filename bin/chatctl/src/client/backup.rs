//! Backup download.

mod verifier;

use reqwest::Method;

pub use self::verifier::{BackupSummary, BackupVerifier};
use super::{
    Client, Download,
    call::{Call, IdempotencyKey},
};
use crate::ClientError;

impl Client {
    /// Starts a backup download, failing over to other nodes.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn backup(&self) -> Result<Download, ClientError> {
        self.backup_of(&[]).await
    }

    /// Starts a backup download without attachments. Restored messages show them as unavailable.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn backup_without_files(&self) -> Result<Download, ClientError> {
        self.backup_of(&[("files", "false".to_owned())]).await
    }

    async fn backup_of(&self, query: &[(&'static str, String)]) -> Result<Download, ClientError> {
        let call = Call {
            method: Method::GET,
            path: vec!["admin", "backup"],
            query: query.to_vec(),
            body: None,
            key: IdempotencyKey::Read,
            anonymous: false,
        };
        self.begin_reading(&call, 0).await
    }

    /// Makes the next request start with another node.
    pub fn pass_over_preferred(&self) {
        let endpoints = &self.inner.endpoints;
        if let Some(at) = endpoints.order().next() {
            endpoints.skip(at);
        }
    }
}
