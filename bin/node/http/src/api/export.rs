//! Export downloads. The zip is streamed as it is written, so it is never buffered in memory or on disk.

use std::{io, time::Duration};

use axum::{
    Extension, Json,
    body::{Body as ResponseBody, Bytes},
    extract::State,
    http::{HeaderMap, header},
    response::{IntoResponse as _, Response},
};
use engine::{
    file_error::chain,
    service::{
        Caller, Freshness, RequestContext,
        export::{Export, ExportRequest},
    },
};
use futures_util::{Stream, stream};
use serde::Deserialize;
use tokio::{runtime::Handle, sync::mpsc, task::spawn_blocking, time::timeout};

use super::downloads::{DownloadTicket, TicketQuery, expired_ticket};
use crate::{
    Api,
    auth::{Reader, Writer, bearer_text, no_token},
    error::ApiError,
    limits,
    linger::Linger,
    request::{Body, Key, Params},
    wire::ReadQuery,
};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    /// Export the team's history.
    ///
    /// The response is a zip in Slack's export format, with the files. It holds the public channels and your own
    /// conversations, and with `private` everybody else's too. Owners only. The audit log records every request that
    /// succeeds with its filters, also if it repeats an idempotency key.
    ///
    /// With a filter, it has only the matching messages, their files, and the people whom they name.
    ///
    /// A node serves one team export at a time. If an export fails, the response is aborted and is not a valid zip.
    post "/v1/admin/export" => export_team {
        tag = "admin", request_body = ExportTeam,
        responses((status = 200, description = "The export", body = String, content_type = "application/zip")),
    }

    /// Get a URL from which a browser can download an export of the team without a token.
    ///
    /// It checks the request as the export does. The URL works on every node for one minute, while your session lasts.
    post "/v1/admin/export/ticket" => export_ticket {
        tag = "admin", request_body = ExportTeam,
        responses((status = 200, description = "The URL", body = DownloadTicket)),
    }

    /// Download an export of the team with a ticket. The audit log records every download.
    get "/v1/export/download" => export_with_ticket {
        tag = "admin", security(()), params(TicketQuery),
        responses(
            (status = 200, description = "The export", body = String, content_type = "application/zip"),
            (status = 401, description = "The ticket is invalid or has expired, or its session has ended"),
        ),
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
    let export = call.resolve_export(caller, &body.into()).await?;
    Ok(respond(caller, &linger, call.export_team(caller, export).await?))
}

async fn export_ticket(
    headers: HeaderMap,
    Writer { caller, call }: Writer,
    _: Key,
    Body(body): Body<ExportTeam>,
) -> Result<Json<DownloadTicket>, ApiError> {
    let token = bearer_text(&headers)?.ok_or_else(no_token)?;
    let export = call.resolve_export(caller, &body.into()).await?;
    let (ticket, expires_us) = call.export_ticket(caller, &export, token)?;
    Ok(Json(DownloadTicket::new("/v1/export/download", &ticket, expires_us)))
}

async fn export_with_ticket(
    State(api): State<Api>,
    call: RequestContext,
    Extension(linger): Extension<Linger>,
    Params(TicketQuery { ticket }): Params<TicketQuery>,
) -> Result<Response, ApiError> {
    let (token, export) = api.service.open_export_ticket(&ticket).ok_or_else(expired_ticket)?;
    let (caller, _) = call.reader(token, Freshness::Linearizable).await?;
    Ok(respond(caller, &linger, call.export_team(caller, export).await?))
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
    /// Export only the messages of these users.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = Vec<schema::Name>, max_items = 100))]
    from: Vec<String>,
    /// Export only the messages in these channels.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = Vec<schema::Name>, max_items = 100))]
    channels: Vec<String>,
    /// Export only the messages that were sent at or after this time. A date means midnight in UTC.
    after: Option<String>,
    /// Export only the messages that were sent before this time or date.
    before: Option<String>,
    /// Set to `true` to add what a legal hold keeps and the channels in their undo period, below `__deleted/`.
    include_deleted: Option<bool>,
}

impl From<ExportTeam> for ExportRequest {
    fn from(
        ExportTeam { private, from, channels, after, before, include_deleted }: ExportTeam,
    ) -> Self {
        let (private, includes_deleted) = (private == Some(true), include_deleted == Some(true));
        Self { private, from, channels, after, before, includes_deleted }
    }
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
