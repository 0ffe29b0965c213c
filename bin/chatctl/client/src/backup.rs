//! Backup download.

mod verifier;

use reqwest::Method;
use serde::Deserialize;

pub use self::verifier::{BackupSummary, BackupVerifier};
use crate::{
    Client, ClientError, Download,
    client::call::{Call, IdempotencyKey},
};

/// A node's verdict on whether the state in its backup loads.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq)]
#[non_exhaustive]
pub struct BackupVerdict {
    /// The node has loaded the state, so `restore` accepts the backup.
    pub verified: bool,
    /// The reason why the check failed. Without one, a backup that is not verified was not checked.
    pub error: Option<String>,
    /// Describes the content that no node could read, and for which the backup has placeholders.
    pub lacks: Option<String>,
}

impl Client {
    /// Starts a backup download that is followed by a [`BackupVerdict`] in JSON, failing over to other nodes.
    /// [`BackupVerifier::push_to_end`] separates the two. Without files, restored messages show them as unavailable.
    pub async fn backup_with_verdict(&self, with_files: bool) -> Result<Download, ClientError> {
        let mut query = vec![("verdict", "true".to_owned())];
        query.extend((!with_files).then(|| ("files", "false".to_owned())));
        let call = Call {
            method: Method::GET,
            path: vec!["admin", "backup"],
            query,
            body: None,
            key: IdempotencyKey::Read,
            anonymous: false,
        };
        self.start_download(&call, 0).await
    }
}
