//! Uploads: files that are not attached to a message yet.

use alloc::string::String;

use crate::{
    command::KeepFiles,
    id::{AccountId, FileId},
    limits::UPLOAD_LIFETIME_US,
    state::State,
};

/// The details of an upload that only its uploader sees.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UploadView {
    /// The log time at which the upload is deleted unless it has been sent.
    pub expires_us: u64,
    /// The client's metadata, verbatim; empty if there is none.
    pub metadata: String,
}

impl State {
    /// Returns an upload of `account`, or `None` if the file is missing, sent, or someone else's.
    #[must_use]
    pub fn upload(&self, account: AccountId, id: FileId) -> Option<UploadView> {
        let file = self.files.get(id).filter(|file| file.by == account && file.place.is_none())?;
        let lifetime_us = match self.files.limits.keep {
            KeepFiles::For { within_us } => within_us.min(UPLOAD_LIFETIME_US),
            KeepFiles::AsMessages => UPLOAD_LIFETIME_US,
        };
        let expires_us = file.begun_us.saturating_add(lifetime_us);
        Some(UploadView { expires_us, metadata: file.metadata.clone() })
    }
}
