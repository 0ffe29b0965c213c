//! Backup download for owners. The backup is streamed as it is written, so it is never buffered in memory or on
//! disk.

use std::io;

use axum::{
    body::{Body, Bytes},
    http::header,
    response::{IntoResponse as _, Response},
};
use engine::{
    file_error::chain,
    service::{Caller, RequestContext},
};
use futures_util::stream;
use serde::Deserialize;
use tokio::{
    runtime::Handle,
    sync::mpsc,
    task::spawn_blocking,
    time::{error::Elapsed, timeout},
};

use crate::{error::ApiError, limits, request::Params};

super::table! {
    /// Download a backup.
    ///
    /// The backup is one file with all accounts, channels, messages and settings, including every write acknowledged
    /// before the request. `chatctl backup` verifies it while downloading, and `holdfast restore` creates a new cluster
    /// from it.
    ///
    /// A node serves one backup at a time. A truncated response is not a valid backup. The audit log records the
    /// request.
    get "/v1/admin/backup" => download {
        tag = "admin", params(BackupQuery),
        responses((
            status = 200, description = "The backup", body = String,
            content_type = "application/octet-stream",
        )),
    }
}

type ChunkSender = mpsc::Sender<Result<Bytes, io::Error>>;

async fn download(
    call: RequestContext,
    caller: Caller,
    Params(query): Params<BackupQuery>,
) -> Result<Response, ApiError> {
    let backup = call.backup(caller, query.files.unwrap_or(true)).await?;
    let (chunks, sent) = mpsc::channel(limits::BACKUP_CHUNKS_MAX);
    let runtime = Handle::current();
    spawn_blocking(move || {
        let index = backup.index();
        match backup.write(|chunk| runtime.block_on(send(&chunks, chunk))) {
            Ok(()) => tracing::info!(account = caller.account.0, index, "backup completed"),
            Err(error) => {
                let error = chain(&error);
                tracing::error!(account = caller.account.0, index, error, "backup aborted");
                // Abort the response, so that the client cannot mistake it for a complete backup.
                drop(chunks.blocking_send(Err(io::Error::other(error))));
            }
        }
    });
    let chunks = stream::unfold(sent, async |mut sent| Some((sent.recv().await?, sent)));
    let headers = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((headers, Body::from_stream(chunks)).into_response())
}

/// Sends one chunk. A stalled client is dropped, because a running backup keeps purged files on disk.
async fn send(chunks: &ChunkSender, chunk: Bytes) -> Result<(), SendError> {
    let sent = timeout(limits::BACKUP_STALL_TIMEOUT, chunks.send(Ok(chunk))).await?;
    sent.map_err(|_closed| SendError::Closed)
}

/// The reason a chunk could not be sent to the client.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error("the connection was closed")]
    Closed,
    #[error("the client stopped reading")]
    Stalled(#[from] Elapsed),
}

/// The query of `GET /v1/admin/backup`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct BackupQuery {
    /// Set to `false` to exclude files. After a restore, messages show their attachments as expired.
    pub(crate) files: Option<bool>,
}
