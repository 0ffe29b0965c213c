//! Downloads with a ticket, for browsers, which cannot add a token to a download or a video.

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, HeaderValue, header},
    response::Response,
};
use engine::{
    clock::utc::rfc3339,
    service::{Freshness, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::files::{contents, file_id};
use crate::{
    Api,
    auth::{Reader, bearer_text, no_token},
    error::ApiError,
    request::{Params, Segment},
    wire::ReadQuery,
};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    /// Get a URL from which a browser can download one file without a token.
    ///
    /// The URL works on every node for ten minutes, while your session lasts and you may read the file.
    get "/v1/files/{id}/ticket" => create_ticket [guest] {
        tag = "file", operation_id = "download_ticket",
        params(("id" = schema::DecimalId, Path), Fresh),
        responses((status = 200, description = "The URL", body = DownloadTicket)),
    }

    /// Download a file or a byte range with a ticket.
    ///
    /// Every file is served as a download. Audio and video keep their content type, so that a page can play them.
    get "/v1/files/{id}/download" => download [guest] {
        tag = "file", operation_id = "download_with_ticket", security(()),
        params(("id" = schema::DecimalId, Path), TicketQuery),
        responses(
            (status = 200, description = "The file", body = String, content_type = "application/octet-stream"),
            (
                status = 206, description = "The requested range", body = String,
                content_type = "application/octet-stream",
            ),
            (status = 401, description = "The ticket is invalid or has expired, or its session has ended"),
            (status = 416, description = "The range is outside the file"),
        ),
    }
}

async fn create_ticket(
    headers: HeaderMap,
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    _: Params<ReadQuery>,
) -> Result<Json<DownloadTicket>, ApiError> {
    let (id, token) = (file_id(&id)?, bearer_text(&headers)?.ok_or_else(no_token)?);
    let (ticket, expires_us) = call.create_ticket(caller, id, token)?;
    Ok(Json(DownloadTicket::new(&format!("/v1/files/{id}/download"), &ticket, expires_us)))
}

pub(super) fn expired_ticket() -> ApiError {
    ApiError::unauthenticated("the download link has expired: start the download again")
}

async fn download(
    State(api): State<Api>,
    headers: HeaderMap,
    call: RequestContext,
    Segment(id): Segment,
    Params(TicketQuery { ticket }): Params<TicketQuery>,
) -> Result<Response, ApiError> {
    let id = file_id(&id)?;
    let token = api.service.ticket_hash(&ticket, id).ok_or_else(expired_ticket)?;
    let (caller, call) = call.reader(token, Freshness::Linearizable).await?;
    let mut about = call.file(caller, id)?.about;
    // Without its type, an image is not shown inline.
    let kind = std::mem::take(&mut about.kind);
    let mut response = contents(&call, caller, &about, &headers).await?;
    if let Some(kind) = media_type(&kind).filter(|_| response.status().is_success()) {
        response.headers_mut().insert(header::CONTENT_TYPE, kind);
    }
    Ok(response)
}

/// The type of audio or video. One with a suffix, such as `+xml`, could be rendered as a document.
fn media_type(kind: &str) -> Option<HeaderValue> {
    let subtype = kind.strip_prefix("audio/").or_else(|| kind.strip_prefix("video/"))?;
    HeaderValue::from_str(kind).ok().filter(|_| !subtype.contains('+'))
}

/// The query of a download with a ticket.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct TicketQuery {
    /// The ticket, which is part of the URL that its request has returned.
    pub(super) ticket: String,
}

/// A URL for downloading one file or export.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct DownloadTicket {
    /// The path and the query, without a host.
    url: String,
    /// The time until which a download can start or resume.
    #[cfg_attr(test, schema(value_type = schema::Time))]
    expires: String,
}

impl DownloadTicket {
    pub(super) fn new(path: &str, ticket: &str, expires_us: u64) -> Self {
        Self { url: format!("{path}?ticket={ticket}"), expires: rfc3339(expires_us) }
    }
}
