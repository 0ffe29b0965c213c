//! Backup download for owners. The backup is streamed as it is written, so it is never buffered in memory or on
//! disk.

use std::{io, pin::pin, time::Duration};

use axum::{
    Extension,
    body::{Body, Bytes},
    extract::State,
    http::header,
    response::{IntoResponse as _, Response},
};
use engine::{
    backup::Verdict,
    file_error::chain,
    service::{Backup, Caller, RequestContext},
};
use futures_util::stream;
use serde::Deserialize;
use serde_json::json;
use tokio::{
    runtime::Handle,
    sync::mpsc,
    task::spawn_blocking,
    time::{error::Elapsed, timeout},
};

use crate::{Api, error::ApiError, limits, linger::Linger, request::Params};

super::table! {
    /// Download a backup.
    ///
    /// The backup is one file with all accounts, channels, messages and settings, including every write acknowledged
    /// before the request. `chatctl backup` verifies it while downloading, and `holdfast restore` creates a new cluster
    /// from it.
    ///
    /// A node serves one backup at a time. A truncated response is not a valid backup. The audit log records the
    /// request.
    ///
    /// The node checks meanwhile that the backup's state loads. If it does not, or if the backup has placeholders for
    /// content that no node can read, the response is aborted at its end, unless `verdict` is set.
    get "/v1/admin/backup" => download {
        tag = "admin", params(BackupQuery),
        responses((
            status = 200, description = "The backup", body = String,
            content_type = "application/octet-stream",
        )),
    }
}

type ChunkSender = mpsc::Sender<Result<Bytes, io::Error>>;

/// The last bytes of a backup wait for its check. They are sent one by one, so that no client or proxy times out.
const HELD_BYTES: usize = 4_096;
const HELD_BYTE_INTERVAL: Duration = Duration::from_secs(2);

async fn download(
    State(api): State<Api>,
    Extension(linger): Extension<Linger>,
    call: RequestContext,
    caller: Caller,
    Params(query): Params<BackupQuery>,
) -> Result<Response, ApiError> {
    let backup = call.backup(caller, query.files.unwrap_or(true)).await?;
    linger.enable();
    let check = spawn_blocking(api.service.backup_check(&backup));
    let (chunks, sent) = mpsc::channel(limits::BACKUP_CHUNKS_MAX);
    let runtime = Handle::current();
    spawn_blocking(move || {
        let (account, index) = (caller.account.0, backup.index());
        let verdict = async { check.await.unwrap_or(Verdict::Unchecked) };
        let result = send_most(&runtime, &chunks, backup).and_then(|(held, loss)| {
            let appends_verdict = query.verdict == Some(true);
            runtime
                .block_on(send_end(
                    &chunks,
                    held,
                    HELD_BYTE_INTERVAL,
                    loss,
                    verdict,
                    appends_verdict,
                ))
                .map_err(|error| chain(&error))
        });
        match result {
            Ok(Verdict::Loads | Verdict::Unchecked) => {
                tracing::info!(account, index, "backup completed");
            }
            Ok(Verdict::Failed(error)) => {
                tracing::error!(account, index, %error, "a backup failed its check");
            }
            Err(error) => {
                tracing::error!(account, index, error, "backup aborted");
                // Abort the response, so that the client cannot mistake it for a good backup.
                drop(chunks.blocking_send(Err(io::Error::other(error))));
            }
        }
    });
    let chunks = stream::unfold(sent, async |mut sent| Some((sent.recv().await?, sent)));
    let headers = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((headers, Body::from_stream(chunks)).into_response())
}

/// Sends the backup except for its last bytes, which it returns with a description of what the backup lacks.
fn send_most(
    runtime: &Handle,
    chunks: &ChunkSender,
    backup: Backup,
) -> Result<(Bytes, Option<String>), String> {
    let mut held = Bytes::new();
    let written = backup.write(|chunk| {
        held = [&held[..], &chunk].concat().into();
        runtime.block_on(send(chunks, held.split_to(held.len().saturating_sub(HELD_BYTES))))
    });
    written.map(|loss| (held, loss)).map_err(|error| chain(&error))
}

/// Sends the held bytes, and reports the verdict: in a line after them, or else by failing.
async fn send_end(
    chunks: &ChunkSender,
    mut held: Bytes,
    interval: Duration,
    loss: Option<String>,
    verdict: impl Future<Output = Verdict>,
    appends_verdict: bool,
) -> Result<Verdict, SendError> {
    let mut verdict = pin!(verdict);
    let verdict = loop {
        match timeout(interval, &mut verdict).await {
            Ok(verdict) => break verdict,
            Err(_elapsed) => send(chunks, held.split_to(held.len().min(1))).await?,
        }
    };
    send(chunks, held).await?;
    let error = if let Verdict::Failed(error) = &verdict { Some(error.to_string()) } else { None };
    if appends_verdict {
        let line = json!({"verified": verdict == Verdict::Loads, "error": error, "lacks": loss});
        send(chunks, format!("{line}\n").into()).await?;
    } else if let Some(error) = error {
        return Err(SendError::Unverified(error));
    } else if let Some(loss) = loss {
        return Err(SendError::Incomplete(loss));
    }
    Ok(verdict)
}

/// Sends one chunk. A stalled client is dropped, because a running backup keeps purged files on disk.
async fn send(chunks: &ChunkSender, chunk: Bytes) -> Result<(), SendError> {
    let sent = timeout(limits::STREAM_STALL_TIMEOUT, chunks.send(Ok(chunk))).await?;
    sent.map_err(|_closed| SendError::Closed)
}

/// The reason why a response is aborted.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error("the connection was closed")]
    Closed,
    #[error("the client stopped reading")]
    Stalled(#[from] Elapsed),
    #[error("the backup failed its check: {0}")]
    Unverified(String),
    #[error("the backup lacks {0}")]
    Incomplete(String),
}

/// The query of `GET /v1/admin/backup`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct BackupQuery {
    /// Set to `false` to exclude files. After a restore, messages show their attachments as expired.
    pub(crate) files: Option<bool>,
    /// Set to `true` to receive one line of JSON after the backup's end record, which is not part of the backup:
    /// `verified` says whether the state was loaded successfully, and `error` is the reason if that failed.
    /// `lacks` describes the content that no node could read, if there is any.
    pub(crate) verdict: Option<bool>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn bytes_keep_arriving_during_a_check_of_an_hour() {
        let (chunks, mut sent) = mpsc::channel(1);
        let held = Bytes::from_iter((0..=u8::MAX).cycle().take(HELD_BYTES));
        let expected = held.clone();
        let (end_check, verdict) = tokio::sync::oneshot::channel();
        let verdict = async { verdict.await.unwrap() };
        tokio::spawn(
            async move { send_end(&chunks, held, Duration::ZERO, None, verdict, false).await },
        );
        let mut next = async || {
            let chunk = timeout(Duration::from_secs(30), sent.recv()).await.unwrap()?;
            Some(chunk.ok().filter(|chunk| !chunk.is_empty()).unwrap())
        };
        let mut received = Vec::new();
        // One chunk follows each interval.
        for _ in 0..3_600 / HELD_BYTE_INTERVAL.as_secs() {
            received.extend(next().await.unwrap());
        }
        end_check.send(Verdict::Loads).unwrap();
        while let Some(chunk) = next().await {
            received.extend(chunk);
        }
        assert_eq!(received, expected);
    }
}
