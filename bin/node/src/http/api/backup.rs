//! The backup, for owners: written while it is sent, so that it takes no memory and no disk here.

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

/// Everything as it is now, in one file: accounts, channels, messages, settings. Whatever was acknowledged before
/// the request is in it. `chatctl backup` checks it as it comes, and `node restore` makes a new cluster of it.
///
/// A node makes one at a time. An answer that ends early is none.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/backup", tag = "admin", params(wire::BackupQuery),
    responses((
        status = 200, description = "the backup", body = String,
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
            Ok(()) => tracing::info!(account = caller.account.0, index, "a backup was taken"),
            Err(error) => {
                let error = chain(&error);
                tracing::error!(account = caller.account.0, index, error, "a backup ended early");
                // The answer ends without its end, so that nobody takes it for whole.
                drop(pieces.blocking_send(Err(io::Error::other(error))));
            }
        }
    });
    let pieces = stream::unfold(sent, async |mut sent| Some((sent.recv().await?, sent)));
    let headers = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((headers, Body::from_stream(pieces)).into_response())
}

/// Hand on a piece. Whoever takes none for so long takes no more: the disk keeps for them what is purged.
async fn send(pieces: &Pieces, piece: Bytes) -> Result<(), NotTaken> {
    let sent = timeout(limits::BACKUP_PATIENCE, pieces.send(Ok(piece))).await?;
    sent.map_err(|_closed| NotTaken::Gone)
}

/// Why a backup is not taken to its end.
#[derive(Debug, thiserror::Error)]
enum NotTaken {
    #[error("the connection is closed")]
    Gone,
    #[error("the client takes nothing")]
    Late(#[from] Elapsed),
}
