//! Export downloads. The zip is streamed as it is written, so it is never buffered in memory or on disk.

use std::{io, time::Duration};

use axum::{
    Extension,
    body::{Body as ResponseBody, Bytes},
    http::header,
    response::{IntoResponse as _, Response},
};
use engine::{
    file_error::chain,
    service::{Caller, export::Export},
};
use futures_util::{Stream, stream};
use serde::Deserialize;
use tokio::{runtime::Handle, sync::mpsc, task::spawn_blocking, time::timeout};

#[cfg(test)]
use crate::request::Fresh;
use crate::{
    auth::{Reader, Writer},
    error::ApiError,
    limits,
    linger::Linger,
    request::{Body, Key, Params},
    wire::ReadQuery,
};

super::table! {
    /// Export the team's history.
    ///
    /// The response is a zip in Slack's export format, with the files. It holds the public channels and your own
    /// conversations, and with `private` everybody else's too. Owners only. The audit log records every request that
    /// succeeds, also if it repeats an idempotency key.
    ///
    /// A node serves one team export at a time. If an export fails, the response is aborted and is not a valid zip.
    post "/v1/admin/export" => export_team {
        tag = "admin", request_body = ExportTeam,
        responses((status = 200, description = "The export", body = String, content_type = "application/zip")),
    }

    /// Export your own data.
    ///
    /// The response is a zip in Slack's export format, with the files. It holds your profile, your direct messages,
    /// group DMs and private channels, and your own messages in public channels. It never shows an earlier state.
    ///
    /// An account runs one export at a time. If an export fails, the response is aborted and is not a valid zip.
    get "/v1/me/export" => export_personal [guest] {
        tag = "account", params(Fresh),
        responses((status = 200, description = "The export", body = String, content_type = "application/zip")),
    }
}

async fn export_team(
    Writer { caller, call }: Writer,
    _: Key,
    Extension(linger): Extension<Linger>,
    Body(body): Body<ExportTeam>,
) -> Result<Response, ApiError> {
    Ok(respond(caller, &linger, call.export_team(caller, body.private.unwrap_or(false)).await?))
}

async fn export_personal(
    Reader { caller, call }: Reader,
    Extension(linger): Extension<Linger>,
    _: Params<ReadQuery>,
) -> Result<Response, ApiError> {
    Ok(respond(caller, &linger, call.export_personal(caller)?))
}

fn respond(caller: Caller, linger: &Linger, export: Export) -> Response {
    linger.enable();
    let headers = [
        (header::CONTENT_TYPE, "application/zip".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{}\"", export.file_name())),
        (header::CACHE_CONTROL, "no-store".to_owned()),
    ];
    let account = caller.account.0;
    let chunks = stream_from_thread(limits::STREAM_STALL_TIMEOUT, move |send| {
        export.write(send).map_err(|error| {
            let error = chain(&error);
            tracing::warn!(account, error, "export aborted");
            io::Error::other(error)
        })?;
        tracing::info!(account, "export completed");
        Ok(())
    });
    (headers, ResponseBody::from_stream(chunks)).into_response()
}

/// Runs `write` on a blocking thread and streams its chunks with backpressure. Sending fails if the client reads
/// nothing for `stall`. Unless `write` succeeds, the stream ends with an error, which aborts the response.
fn stream_from_thread(
    stall: Duration,
    write: impl FnOnce(&dyn Fn(Bytes) -> io::Result<()>) -> io::Result<()> + Send + 'static,
) -> impl Stream<Item = io::Result<Bytes>> {
    let (sender, chunks) = mpsc::channel(limits::EXPORT_CHUNKS_MAX);
    let runtime = Handle::current();
    let writer = spawn_blocking(move || {
        write(&|chunk| {
            let sent = runtime.block_on(async { timeout(stall, sender.send(chunk)).await })?;
            sent.map_err(|_closed| io::ErrorKind::BrokenPipe.into())
        })
    });
    stream::try_unfold((chunks, writer), async |(mut chunks, writer)| match chunks.recv().await {
        Some(chunk) => Ok(Some((chunk, (chunks, writer)))),
        None => writer.await?.map(|()| None),
    })
}

/// The request body of `POST /v1/admin/export`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ExportTeam {
    /// Set to `true` to include other people's private channels, group DMs and direct messages.
    private: Option<bool>,
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt as _;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_stalled_client_frees_the_writer_and_then_gets_an_error() {
        let (ended, has_ended) = oneshot::channel::<()>();
        let chunks = stream_from_thread(Duration::from_millis(10), move |send| {
            let _ended = ended;
            loop {
                send(Bytes::from_static(b"chunk"))?;
            }
        });
        has_ended.await.unwrap_err();
        let mut received: Vec<_> = chunks.collect().await;
        assert_eq!(received.pop().unwrap().unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(received.len(), limits::EXPORT_CHUNKS_MAX);
    }
}
