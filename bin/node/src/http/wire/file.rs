//! A file in answers and messages.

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
    /// Its type, as its sender says.
    #[serde(rename = "type")]
    kind: String,
    bytes: u64,
    /// Of a picture, in pixels; absent when its sender did not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    width: Option<u32>,
    /// Of a picture, in pixels; absent when its sender did not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    height: Option<u32>,
    /// The path of a small picture of it; absent when there is none.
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

/// Of the room for files so many hundredths may be taken before admins are warned.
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
    /// `false` leaves the files out: their messages say then that they are gone.
    pub(in crate::http) files: Option<bool>,
}

/// `PATCH /v1/admin/files`: what is missing stays.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ChangeFiles {
    /// Bytes of a file, at most 100 MiB.
    #[cfg_attr(test, schema(value_type = Option<FileBytes>))]
    file_bytes: Option<u64>,
    /// Bytes of all files, at most 50 GiB. One account may have a quarter of them.
    #[cfg_attr(test, schema(value_type = Option<AllFilesBytes>))]
    all_bytes: Option<u64>,
    /// How long files are kept, even if their messages stay.
    #[cfg_attr(test, schema(value_type = Option<Retention>))]
    retention: Option<Keep>,
}

/// How much room files take.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Files {
    /// So large a file may be.
    file_bytes: u64,
    /// So much all of them may take.
    all_bytes: u64,
    /// For so many seconds files are kept; absent for as long as their messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
    /// How many there are.
    files: usize,
    /// How much they take.
    bytes: u64,
    /// How full the room for files is, of a hundred: by their bytes, or by their number if that is nearer its bound.
    percent: u64,
    /// What is soon to be done; absent when that is nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
    /// The largest first.
    largest: Vec<Large>,
}

/// A file among the largest.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Large {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    bytes: u64,
    /// The account that sent it.
    user: String,
    #[cfg_attr(test, schema(value_type = Time))]
    time: String,
    /// Absent when the asker may not read the file, as are the next two.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Label>))]
    conversation: Option<String>,
    /// The message that brings it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
    message: Option<String>,
}

impl From<ChangeFiles> for SetFileLimits {
    fn from(asked: ChangeFiles) -> Self {
        let ChangeFiles { file_bytes, all_bytes, retention } = asked;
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
                "files take {percent} % of their room: delete messages with large ones, keep them for a \
                 shorter time, or give them more"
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
            largest: largest.into_iter().map(Large::from).collect(),
        }
    }
}

impl From<LargeFile> for Large {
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
