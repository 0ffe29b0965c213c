//! JSON types for files and file storage usage.

use chat::{
    FileLimits, FileUsage, FileView, KeepFiles, LargeFile, SetFileLimits, limits::SECOND_US,
};
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

#[cfg(test)]
use super::super::schema::{AllFilesBytes, DecimalId, FileBytes, Label, Limit, Retention, Time};
use super::{Keep, rfc3339};

/// A file.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct File {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    name: String,
    /// The content type declared by the uploader.
    #[serde(rename = "type")]
    kind: String,
    bytes: u64,
    /// The image width in pixels; absent if the uploader did not provide it.
    #[serde(skip_serializing_if = "Option::is_none")]
    width: Option<u32>,
    /// The image height in pixels; absent if the uploader did not provide it.
    #[serde(skip_serializing_if = "Option::is_none")]
    height: Option<u32>,
    /// The URL path of the thumbnail; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    preview: Option<String>,
}

impl From<FileView> for File {
    fn from(view: FileView) -> Self {
        let FileView { id, name, kind, bytes, size, preview } = view;
        Self {
            id: id.to_string(),
            name,
            kind,
            bytes,
            width: size.map(|(width, _)| width),
            height: size.map(|(_, height)| height),
            preview: preview.map(|_picture| format!("/v1/files/{id}/preview")),
        }
    }
}

/// File quota usage, in percent, at which admins are warned.
const WARN_PERCENT: u64 = 80;

/// The query of `GET /v1/admin/files`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(in crate::http) struct FilesQuery {
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    pub(in crate::http) limit: Option<usize>,
}

/// The query of `GET /v1/admin/backup`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(in crate::http) struct BackupQuery {
    /// Set to `false` to exclude files. After a restore, messages show their attachments as expired.
    pub(in crate::http) files: Option<bool>,
}

/// The request body of `PATCH /v1/admin/files`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ChangeFiles {
    /// The maximum size of one file in bytes, up to 100 MiB.
    #[cfg_attr(test, schema(value_type = Option<FileBytes>))]
    file_bytes: Option<u64>,
    /// The quota for all files in bytes, up to 50 GiB. One account may use a quarter of it.
    #[cfg_attr(test, schema(value_type = Option<AllFilesBytes>))]
    all_bytes: Option<u64>,
    /// The retention period for files. Files expire after it even if their messages are kept.
    #[cfg_attr(test, schema(value_type = Option<Retention>))]
    retention: Option<Keep>,
}

/// File storage usage and limits.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Files {
    /// The maximum size of one file in bytes.
    file_bytes: u64,
    /// The quota for all files in bytes.
    all_bytes: u64,
    /// The retention period for files in seconds; absent if files are kept as long as their messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
    /// The number of files.
    files: usize,
    /// The total size of all files in bytes.
    bytes: u64,
    /// Quota usage in percent, by size or by file count, whichever is higher.
    percent: u64,
    /// A warning that the quota is nearly full; otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
    /// The largest files, in descending order of size.
    largest: Vec<LargeFileItem>,
}

/// One of the largest files.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(as = Large))]
pub(in crate::http) struct LargeFileItem {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    bytes: u64,
    /// The user who uploaded it.
    user: String,
    #[cfg_attr(test, schema(value_type = Time))]
    time: String,
    /// The file name. This field, `conversation` and `message` are absent if you may not read the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Label>))]
    conversation: Option<String>,
    /// The id of the message that it is attached to.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
    message: Option<String>,
}

impl From<ChangeFiles> for SetFileLimits {
    fn from(params: ChangeFiles) -> Self {
        let ChangeFiles { file_bytes, all_bytes, retention } = params;
        let keep = retention.map(|Keep(keep)| match keep {
            chat::Keep::For { within_us } => KeepFiles::For { within_us },
            chat::Keep::AsAll | chat::Keep::Forever => KeepFiles::AsMessages,
        });
        Self { file_bytes, all_bytes, keep }
    }
}

impl Files {
    pub(in crate::http) fn of(usage: &FileUsage, largest: Vec<LargeFile>) -> Self {
        let FileUsage { limits: FileLimits { file_bytes, all_bytes, keep }, files, bytes } = *usage;
        let by_number = (files * 100 / chat::limits::FILES_MAX) as u64;
        let percent = (bytes * 100).checked_div(all_bytes).unwrap_or(100).max(by_number);
        let warning = || {
            format!(
                "files use {percent}% of their quota: delete messages with large attachments, shorten file \
                 retention, or raise the quota"
            )
        };
        Self {
            file_bytes,
            all_bytes,
            retention: match keep {
                KeepFiles::AsMessages => None,
                KeepFiles::For { within_us } => Some(within_us / SECOND_US),
            },
            files,
            bytes,
            percent,
            warning: (percent >= WARN_PERCENT).then(warning),
            largest: largest.into_iter().map(LargeFileItem::from).collect(),
        }
    }
}

impl From<LargeFile> for LargeFileItem {
    fn from(file: LargeFile) -> Self {
        let LargeFile { id, bytes, by, time_us, name, message } = file;
        let (conversation, message) = message.unzip();
        Self {
            id: id.to_string(),
            bytes,
            user: by,
            time: rfc3339(time_us),
            name,
            conversation,
            message: message.map(|id| id.to_string()),
        }
    }
}
