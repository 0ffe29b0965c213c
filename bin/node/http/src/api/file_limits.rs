//! The team's file size limits and storage usage.

use axum::Json;
use chat::{FileLimits, FileRetention, FileUsage, LargeFile, SetFileLimits, limits::SECOND_US};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::settings::RetentionParam;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request,
    request::{Key, Params},
};

super::table! {
    /// Get file storage usage, file limits and the largest files. Owners and admins only.
    get "/v1/admin/files" => file_usage {
        tag = "admin", operation_id = "files", params(FilesQuery),
        responses((status = 200, description = "Usage, limits and the largest files", body = Files)),
    }

    /// Change the file size limits and file retention. Existing files are kept.
    patch "/v1/admin/files" => change {
        tag = "admin", operation_id = "change_files",
        request_body = ChangeFiles,
        responses((status = 200, description = "Usage and the updated limits", body = Files)),
    }
}

/// File quota usage, in percent, at which admins are warned.
const WARN_PERCENT: u64 = 80;

async fn file_usage(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<FilesQuery>,
) -> Result<Json<Files>, ApiError> {
    let (usage, largest) = call.files(caller, params.limit).await?;
    Ok(Json(Files::of(&usage, largest, call.node_short_of_file_space(&usage))))
}

async fn change(
    call: RequestContext,
    caller: Caller,
    key: Key,
    request::Body(params): request::Body<ChangeFiles>,
) -> Result<Json<Files>, ApiError> {
    call.set_file_limits(caller, key.id, params.into()).await?;
    let (usage, largest) = call.files(caller, None).await?;
    Ok(Json(Files::of(&usage, largest, call.node_short_of_file_space(&usage))))
}

/// The query of `GET /v1/admin/files`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct FilesQuery {
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    pub(crate) limit: Option<usize>,
}

/// The request body of `PATCH /v1/admin/files`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeFiles {
    /// The maximum size of one file in bytes, up to 1 GiB.
    #[cfg_attr(test, schema(value_type = Option<schema::FileBytes>))]
    file_bytes: Option<u64>,
    /// The quota for all files in bytes, up to 4 TiB. One account may use a quarter of it.
    #[cfg_attr(test, schema(value_type = Option<schema::AllFilesBytes>))]
    all_bytes: Option<u64>,
    /// The retention period for files. Files expire after it even if their messages are kept.
    #[cfg_attr(test, schema(value_type = Option<schema::Retention>))]
    retention: Option<RetentionParam>,
}

/// File storage usage and limits.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Files {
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
    /// The id of a node whose disk would be full before the files reach their quota; otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    node_lacking_space: Option<u64>,
    /// The largest files, in descending order of size.
    largest: Vec<LargeFileItem>,
}

/// One of the largest files.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(as = Large))]
pub(crate) struct LargeFileItem {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    bytes: u64,
    /// The user who uploaded it.
    user: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    time: String,
    /// The file name. This field, `conversation` and `message` are absent if you may not read the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Label>))]
    conversation: Option<String>,
    /// The id of the message that it is attached to.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    message: Option<String>,
}

impl From<ChangeFiles> for SetFileLimits {
    fn from(params: ChangeFiles) -> Self {
        let ChangeFiles { file_bytes, all_bytes, retention } = params;
        let keep = retention.map(|RetentionParam(keep)| match keep {
            chat::RetentionPolicy::For { within_us } => FileRetention::For { within_us },
            chat::RetentionPolicy::TeamDefault | chat::RetentionPolicy::Forever => {
                FileRetention::AsMessages
            }
        });
        Self { file_bytes, all_bytes, keep }
    }
}

impl Files {
    pub(crate) fn of(usage: &FileUsage, largest: Vec<LargeFile>, short_node: Option<u64>) -> Self {
        let FileUsage {
            limits: FileLimits { file_bytes, all_bytes, keep },
            files,
            files_max,
            bytes,
            link_images: _,
        } = *usage;
        let count_percent = (files * 100 / files_max) as u64;
        let percent = (bytes * 100).checked_div(all_bytes).unwrap_or(100).max(count_percent);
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
                FileRetention::AsMessages => None,
                FileRetention::For { within_us } => Some(within_us / SECOND_US),
            },
            files,
            bytes,
            percent,
            warning: (percent >= WARN_PERCENT).then(warning),
            node_lacking_space: short_node,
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
