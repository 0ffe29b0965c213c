//! Compresses the lists that a web client loads at every start.

use std::io::{self, Write as _};

use axum::{
    body::{Body, HttpBody as _, to_bytes},
    extract::Request,
    http::{HeaderMap, HeaderValue, StatusCode, header},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use engine::service::text_pool::TextShare;
use flate2::{Compression, write::GzEncoder};

use crate::access::Access;

/// A smaller body fits into one packet anyway.
pub(crate) const BYTES_MIN: u64 = 1_024;

pub(crate) async fn middleware(request: Request, next: Next) -> Response {
    if !Access::Gzip.admits(request.method(), &request) {
        return next.run(request).await;
    }
    let is_accepted = accepts(request.headers(), "gzip");
    let mut response = next.run(request).await;
    response.headers_mut().append(header::VARY, HeaderValue::from_static("accept-encoding"));
    if !is_accepted || response.body().size_hint().exact().is_none_or(|bytes| bytes < BYTES_MIN) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let Ok(compressed) = gzip(body, parts.extensions.remove()).await else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    Response::from_parts(parts, compressed.into())
}

/// Fails only while the runtime shuts down, because the body is in memory.
async fn gzip(body: Body, share: Option<TextShare>) -> io::Result<Vec<u8>> {
    let plain = to_bytes(body, usize::MAX).await.map_err(io::Error::other)?;
    let bytes = plain.len();
    let compress = move || {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::new(3));
        encoder.write_all(&plain)?;
        encoder.finish()
    };
    match share {
        // A page of long messages takes tens of milliseconds, so it counts against its reader's share.
        Some(share) => share.run(bytes, compress).await,
        None => tokio::task::spawn_blocking(compress).await?,
    }
}

/// Whether a request's `Accept-Encoding` allows a coding.
pub(crate) fn accepts(request_headers: &HeaderMap, wanted: &str) -> bool {
    let all =
        request_headers.get_all(header::ACCEPT_ENCODING).iter().filter_map(|all| all.to_str().ok());
    all.flat_map(|all| all.split(',')).any(|coding| {
        let (name, quality) = coding.split_once(';').unwrap_or((coding, ""));
        let quality = quality.trim().strip_prefix("q=").and_then(|quality| quality.parse().ok());
        name.trim().eq_ignore_ascii_case(wanted) && quality.is_none_or(|quality: f32| quality > 0.0)
    })
}
