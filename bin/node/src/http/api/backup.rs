//! Backup download for owners. The backup is streamed as it is written, so it is never buffered in memory or on
//! disk.

use std::io;

use axum::{
    body::{Body, Bytes},
    http::header,
    response::{IntoResponse, Response},
};
use futures_util::stream;
use tokio::{
    runtime::Handle,
    sync::mpsc,
    task::spawn_blocking,
    time::{error::Elapsed, timeout},
};

use super::super::{error::Refusal, limits, request::Params, wire};
use crate::{
    errors::chain,
    service::{Call, Caller},
};

super::table! {
    get "/v1/admin/backup" => download,
}

type Pieces = mpsc::Sender<Result<Bytes, io::Error>>;

/// Download a backup.
///
/// The backup is one file with all accounts, channels, messages and settings, including every write acknowledged
/// before the request. `chatctl backup` verifies it while downloading, and `node restore` creates a new cluster
/// from it.
///
/// A node serves one backup at a time. A truncated response is not a valid backup.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/backup", tag = "admin", params(wire::BackupQuery),
    responses((
        status = 200, description = "The backup", body = String,
        content_type = "application/octet-stream",
    )),
))]
async fn download(
    call: Call,
    caller: Caller,
    Params(asked): Params<wire::BackupQuery>,
) -> Result<Response, Refusal> {
    let backup = call.backup(caller, asked.files.unwrap_or(true)).await?;
    let (pieces, sent) = mpsc::channel(limits::BACKUP_PIECES_MAX);
    let runtime = Handle::current();
    spawn_blocking(move || {
        let index = backup.index();
        match backup.write(|piece| runtime.block_on(send(&pieces, piece))) {
            Ok(()) => tracing::info!(account = caller.account.0, index, "backup completed"),
            Err(error) => {
                let error = chain(&error);
                tracing::error!(account = caller.account.0, index, error, "backup aborted");
                // Abort the response, so that the client cannot mistake it for a complete backup.
                drop(pieces.blocking_send(Err(io::Error::other(error))));
            }
        }
    });
    let pieces = stream::unfold(sent, async |mut sent| Some((sent.recv().await?, sent)));
    let headers = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((headers, Body::from_stream(pieces)).into_response())
}

/// Sends one chunk. A stalled client is dropped, because a running backup keeps purged files on disk.
async fn send(pieces: &Pieces, piece: Bytes) -> Result<(), NotTaken> {
    let sent = timeout(limits::BACKUP_PATIENCE, pieces.send(Ok(piece))).await?;
    sent.map_err(|_closed| NotTaken::Gone)
}

/// The reason a chunk could not be sent to the client.
#[derive(Debug, thiserror::Error)]
enum NotTaken {
    #[error("the connection was closed")]
    Gone,
    #[error("the client stopped reading")]
    Late(#[from] Elapsed),
}
