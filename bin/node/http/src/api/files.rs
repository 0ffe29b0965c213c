//! File uploads (single-request or resumable) and downloads with range support.
//!
//! Invariants:
//! - A file is served either with a type that browsers do not execute or as a download, and always sandboxed.
//! - Neither a whole file nor a whole request body is held in memory.

use axum::{
    Json,
    body::{Body, HttpBody as _},
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, request::Parts},
    response::{IntoResponse as _, Response},
};
use chat::{
    FileId, FileView, ImageFormat, Rejection, UploadView,
    limits::{CHUNK_BYTES_MAX, FILE_BYTES_MAX},
};
use engine::{
    clock::utc::http_date,
    config::size,
    service::{Caller, Download, FileProgress, RequestContext, Upload},
};
use futures_util::{TryStreamExt as _, stream};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use tokio::time::timeout;
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    Api,
    auth::{Reader, Writer},
    error::ApiError,
    range,
    range::RequestedRange,
    request::{Key, Params, Segment, read_body},
    tus,
    wire::{EmptyQuery, ReadQuery, parse_id},
};

super::table! {
    /// Create an upload, or upload a whole file.
    ///
    /// `Upload-Metadata` describes the file as in tus 1.0, with base64 values: `filename`, `filetype` and, for images,
    /// `width` and `height`.
    ///
    /// With `Upload-Length`, this creates a resumable upload; send its chunks with `PATCH` to any node. Without it, the
    /// request body is the file, and a retry with the same `Idempotency-Key` resumes where the upload stopped.
    post "/v1/files" => create_upload [guest] {
        tag = "file", operation_id = "begin_file",
        params(
            ("Upload-Length" = Option<schema::FileBytes>, Header),
            ("Upload-Metadata" = Option<schema::UploadMetadata>, Header),
        ),
        responses(
            (status = 201, description = "The new file; `Location` contains its URL", body = File),
            (status = 200, description = "The file, if this is a retry", body = File),
            (status = 412, description = "Unsupported tus version"),
        ),
    }

    /// Get the supported tus version, extensions and maximum file size.
    options "/v1/files" => capabilities {
        tag = "file", operation_id = "upload_options", security(()),
        responses((status = 204, description = "See `Tus-Version`, `Tus-Extension` and `Tus-Max-Size`")),
    }

    /// Get the supported tus version, extensions and maximum file size (same as for `/v1/files`).
    options "/v1/files/{id}" => file_capabilities {
        tag = "file", operation_id = "file_options", security(()),
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "See `Tus-Version`, `Tus-Extension` and `Tus-Max-Size`")),
    }

    /// Download a file or a byte range.
    ///
    /// Images (PNG, JPEG, GIF, WebP, AVIF) are served inline with their content type; all other files are served as
    /// downloads. `HEAD` returns the progress of an upload.
    get "/v1/files/{id}" => download [guest] {
        tag = "file", operation_id = "file",
        params(("id" = schema::DecimalId, Path), Fresh),
        responses(
            (status = 200, description = "The file", body = String, content_type = "application/octet-stream"),
            (
                status = 206, description = "The requested range", body = String,
                content_type = "application/octet-stream",
            ),
            (status = 412, description = "Unsupported tus version"),
            (status = 416, description = "The range is outside the file"),
        ),
    }

    /// Upload the next chunk of a file.
    ///
    /// `Upload-Offset` must equal the number of bytes received so far, which `HEAD` returns.
    patch "/v1/files/{id}" => upload_chunk [guest] {
        tag = "file", operation_id = "go_on_with_file",
        params(("id" = schema::DecimalId, Path), ("Upload-Offset" = u64, Header)),
        responses(
            (status = 204, description = "The chunk was stored; `Upload-Offset` contains the new offset"),
            (status = 412, description = "Unsupported tus version"),
        ),
    }

    /// Delete an upload that is not attached to a message.
    delete "/v1/files/{id}" => delete_upload [guest] {
        tag = "file", operation_id = "give_up_file",
        params(("id" = schema::DecimalId, Path)),
        responses(
            (status = 204, description = "The file was deleted"),
            (status = 412, description = "Unsupported tus version"),
        ),
    }

    /// Get a file's thumbnail, as supplied by its uploader.
    get "/v1/files/{id}/preview" => thumbnail [guest] {
        tag = "file", operation_id = "preview",
        params(("id" = schema::DecimalId, Path), Fresh),
        responses((status = 200, description = "The thumbnail", body = String, content_type = "image/*")),
    }

    /// Add a thumbnail to a file before attaching it to a message.
    ///
    /// The body is a PNG, JPEG, GIF, WebP or AVIF image of at most 60 KiB, with a matching `Content-Type`. Only the
    /// first thumbnail is kept.
    put "/v1/files/{id}/preview" => add_thumbnail [guest] {
        tag = "file", operation_id = "add_preview",
        params(("id" = schema::DecimalId, Path)),
        request_body(content = Option<schema::Thumbnail>, content_type = "image/*"),
        responses((status = 204, description = "The file has a thumbnail")),
    }
}

/// Content security policy that lets a browser display a file and nothing else.
const SANDBOX: &str = "sandbox; default-src 'none'; img-src 'self'; style-src 'unsafe-inline'";

async fn create_upload(
    State(api): State<Api>,
    call: RequestContext,
    caller: Caller,
    key: Key,
    request: Request,
) -> Result<Response, ApiError> {
    let (Parts { headers, .. }, body) = request.into_parts();
    let (is_tus, body_bytes) = (tus::is_declared(&headers), body.size_hint().exact());
    let FileProgress { about, mut received } =
        match create(&call, caller, key, &headers, body_bytes).await {
            Ok(created) => created,
            Err(api_error) => return Err(drain_body(&api, &headers, body, api_error).await),
        };
    let id = about.id;
    let is_retry = received > 0 && key.is_client_supplied && !is_tus;
    if (received < about.bytes || about.bytes == 0) && body_bytes != Some(0) {
        let upload = call.upload(caller, id, None).await?;
        received = receive(&api, upload, body.into_data_stream(), 0).await?;
    }
    let status = if is_retry { StatusCode::OK } else { StatusCode::CREATED };
    let mut response = (status, Json(File::from(about))).into_response();
    insert_header(response.headers_mut(), header::LOCATION, format!("/v1/files/{id}"));
    insert_progress_headers(
        response.headers_mut(),
        received,
        call.unsent_file(caller, id).as_ref(),
    );
    Ok(response)
}

/// Validates the headers of a `POST`, and creates the file that they describe.
async fn create(
    call: &RequestContext,
    caller: Caller,
    key: Key,
    headers: &HeaderMap,
    body_bytes: Option<u64>,
) -> Result<FileProgress, ApiError> {
    tus::check_upload(headers)?;
    let bytes = tus::file_size(headers, body_bytes)?;
    if headers.contains_key(tus::LENGTH) && body_bytes.is_some_and(|bytes| bytes > 0) {
        tus::check_chunk_type(headers)?;
    }
    let (about, metadata) = (tus::describe(headers, bytes)?, tus::verbatim_metadata(headers)?);
    call.begin_file(caller, key.id, about, metadata).await.map_err(|api_error| {
        let mut api_error = ApiError::from(api_error);
        if tus::is_declared(headers) && api_error.code == Rejection::FileTooLarge.code() {
            // tus requires this status.
            api_error.status = StatusCode::PAYLOAD_TOO_LARGE;
        }
        api_error
    })
}

/// Drains the body of a request that failed with a client error, up to the body timeout. A client that is
/// disconnected while still sending, such as curl over HTTP/2, reports a network error instead of the real one.
async fn drain_body(api: &Api, headers: &HeaderMap, body: Body, api_error: ApiError) -> ApiError {
    let is_sending = !headers.contains_key(header::EXPECT);
    let is_within_limit = body.size_hint().upper().is_some_and(|bytes| bytes <= FILE_BYTES_MAX);
    if api_error.status.is_client_error() && is_sending && is_within_limit {
        let discard = body.into_data_stream().try_for_each(async |_bytes| Ok(()));
        // The error is returned whether or not the body arrives.
        drop(timeout(api.timeouts.body, discard).await);
    }
    api_error
}

async fn capabilities(call: RequestContext, _: Params<EmptyQuery>) -> Response {
    tus::capabilities(call.file_bytes_max())
}

async fn file_capabilities(call: RequestContext, query: Params<EmptyQuery>) -> Response {
    capabilities(call, query).await
}

async fn upload_chunk(
    State(api): State<Api>,
    Writer { call, caller }: Writer,
    _: Key,
    Segment(id): Segment,
    request: Request,
) -> Result<Response, ApiError> {
    let (Parts { headers, .. }, body) = request.into_parts();
    let (id, upload) = match resume(&call, caller, &id, &headers).await {
        Ok(resumed) => resumed,
        Err(api_error) => return Err(drain_body(&api, &headers, body, api_error).await),
    };
    let offset = upload.received();
    let received = receive(&api, upload, body.into_data_stream(), offset).await?;
    let mut response = StatusCode::NO_CONTENT.into_response();
    insert_progress_headers(
        response.headers_mut(),
        received,
        call.unsent_file(caller, id).as_ref(),
    );
    Ok(response)
}

/// Validates the headers of a `PATCH`, and opens the upload at their offset.
async fn resume(
    call: &RequestContext,
    caller: Caller,
    id: &str,
    headers: &HeaderMap,
) -> Result<(FileId, Upload), ApiError> {
    tus::check_upload(headers)?;
    tus::check_chunk_type(headers)?;
    let offset = tus::number(headers, &tus::OFFSET)?;
    let offset =
        offset.ok_or_else(|| ApiError::malformed("the `Upload-Offset` header is required"))?;
    let (id, length) = (file_id(id)?, tus::number(headers, &tus::LENGTH)?);
    let upload = call.upload(caller, id, Some(offset)).await?;
    if length.is_some_and(|length| length != upload.size()) {
        return Err(ApiError::malformed("`Upload-Length` cannot be changed"));
    }
    Ok((id, upload))
}

/// Streams a body that starts at offset `from` of the file into the log, skipping bytes that are already stored. If
/// the body ends early, the bytes received so far are kept.
pub(crate) async fn receive<E: Send>(
    api: &Api,
    mut upload: Upload,
    mut stream: impl futures_util::Stream<Item = Result<bytes::Bytes, E>> + Send + Unpin,
    from: u64,
) -> Result<u64, ApiError> {
    let mut read_error = None;
    let mut bytes_to_skip = upload.received() - from;
    loop {
        let bytes = match timeout(api.timeouts.body, stream.try_next()).await {
            Ok(Ok(Some(bytes))) => bytes,
            Ok(Ok(None)) => break,
            Ok(Err(_unreadable)) => {
                read_error = Some(ApiError::malformed("the request body ended unexpectedly"));
                break;
            }
            Err(_elapsed) => {
                read_error = Some(ApiError::body_timeout());
                break;
            }
        };
        let skipped = bytes_to_skip.min(bytes.len() as u64);
        bytes_to_skip -= skipped;
        upload.write(&bytes[size(skipped)..]).await?;
    }
    let received = upload.finish().await?;
    read_error.map_or(Ok(received), Err)
}

/// Adds the offset of an upload, and its expiry if it is not attached to a message yet.
fn insert_progress_headers(headers: &mut HeaderMap, received: u64, unsent: Option<&UploadView>) {
    headers.insert(tus::OFFSET, received.into());
    if let Some(date) = unsent.and_then(|upload| http_date(upload.expires_us)) {
        insert_header(headers, tus::EXPIRES, date);
    }
}

async fn download(
    method: Method,
    headers: HeaderMap,
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    _: Params<ReadQuery>,
) -> Result<Response, ApiError> {
    tus::check_version(&headers)?;
    let FileProgress { about, received } = call.file(caller, file_id(&id)?)?;
    let mut response = match (received == about.bytes, method == Method::HEAD) {
        (true, _) => contents(&call, caller, &about, &headers).await?,
        (false, true) => StatusCode::OK.into_response(),
        (false, false) => return Err(Rejection::FileIncomplete.into()),
    };
    let unsent = call.unsent_file(caller, about.id);
    let headers = response.headers_mut();
    insert_progress_headers(headers, received, unsent.as_ref());
    headers.insert(tus::LENGTH, about.bytes.into());
    if method == Method::HEAD {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if let Some(upload) = unsent.filter(|upload| !upload.metadata.is_empty()) {
            insert_header(headers, tus::METADATA, upload.metadata);
        }
    }
    Ok(response)
}

/// The response with a complete file, or with the part of it that the request's headers select.
pub(crate) async fn contents(
    call: &RequestContext,
    caller: Caller,
    about: &FileView,
    request: &HeaderMap,
) -> Result<Response, ApiError> {
    let tag = format!("\"{}-{:x}\"", about.id, call.file_version(caller, about.id).await?);
    let mut response = if range::is_cached(request, &tag) {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        let (status, part) = match range::requested(request, &tag, about.bytes) {
            RequestedRange::Whole => (StatusCode::OK, 0..about.bytes),
            RequestedRange::Part(part) => (StatusCode::PARTIAL_CONTENT, part),
            RequestedRange::Unsatisfiable => return Ok(range_not_satisfiable(about.bytes)),
        };
        let download = call.download(caller, about.id, part.clone())?;
        let mut response = (status, stream_body(download)).into_response();
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_LENGTH, (part.end - part.start).into());
        if status == StatusCode::PARTIAL_CONTENT {
            let range = format!("bytes {}-{}/{}", part.start, part.end - 1, about.bytes);
            insert_header(headers, header::CONTENT_RANGE, range);
        }
        response
    };
    let headers = response.headers_mut();
    set_safe_content_headers(headers, ImageFormat::of(&about.kind), &about.name);
    insert_header(headers, header::ETAG, tag);
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    Ok(response)
}

/// Streams a download with backpressure. The client detects truncation from `Content-Length`.
fn stream_body(download: Download) -> Body {
    Body::from_stream(stream::try_unfold(download, async |mut download| {
        let next =
            download.next().await.map_err(|api_error| std::io::Error::other(api_error.message))?;
        Ok::<_, std::io::Error>(next.map(|bytes| (bytes, download)))
    }))
}

fn range_not_satisfiable(bytes: u64) -> Response {
    let api_error = ApiError::new(
        StatusCode::RANGE_NOT_SATISFIABLE,
        "range_invalid",
        format!("the range is outside the file, which is {bytes} bytes long"),
        "request a range within the file",
    );
    let mut response = api_error.into_response();
    insert_header(response.headers_mut(), header::CONTENT_RANGE, format!("bytes */{bytes}"));
    response
}

/// Sets the headers that stop a browser from executing the file's content.
fn set_safe_content_headers(
    headers: &mut HeaderMap,
    image_format: Option<ImageFormat>,
    name: &str,
) {
    let kind = image_format.map_or(tus::DEFAULT_CONTENT_TYPE, ImageFormat::kind);
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    let disposition = if image_format.is_some() { "inline" } else { "attachment" };
    insert_header(
        headers,
        header::CONTENT_DISPOSITION,
        format!(
            "{disposition}; filename=\"{}\"; filename*=UTF-8''{}",
            ascii_name(name),
            utf8_percent_encode(name, RESERVED)
        ),
    );
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(SANDBOX));
    // Force revalidation, so that a deleted file is not served from the cache.
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
}

/// The bytes that `filename*` escapes (RFC 8187).
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The fallback name for clients that ignore `filename*`, such as curl (RFC 6266, appendix D). Accents are dropped.
/// Non-ASCII characters, characters that need escaping and a leading dot become `_`.
fn ascii_name(name: &str) -> String {
    let letters = name.nfd().filter(|c| !is_combining_mark(*c));
    let safe = |(at, c): (usize, char)| {
        let is_plain = c.is_ascii_alphanumeric() || " !#$&'()+,-.=@[]^_{}~".contains(c);
        if is_plain && (at, c) != (0, '.') { c } else { '_' }
    };
    let name: String = letters.enumerate().map(safe).collect();
    if name.is_empty() { "_".to_owned() } else { name }
}

fn insert_header(headers: &mut HeaderMap, name: HeaderName, value: String) {
    headers.extend(HeaderValue::try_from(value).ok().map(|value| (name, value)));
}

async fn delete_upload(
    call: RequestContext,
    caller: Caller,
    key: Key,
    headers: HeaderMap,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    tus::check_version(&headers)?;
    call.delete_file(caller, key.id, file_id(&id)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn thumbnail(
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    _: Params<ReadQuery>,
) -> Result<Response, ApiError> {
    let (format, bytes) = call.thumbnail(caller, file_id(&id)?).await?;
    let mut response = bytes.into_response();
    set_safe_content_headers(response.headers_mut(), Some(format), "preview");
    Ok(response)
}

async fn add_thumbnail(
    State(api): State<Api>,
    Writer { call, caller }: Writer,
    _: Key,
    Segment(id): Segment,
    request: Request,
) -> Result<StatusCode, ApiError> {
    let kind = request.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let format = ImageFormat::of(kind.unwrap_or_default()).ok_or(Rejection::FileInvalid)?;
    let bytes = read_body(request, &api, CHUNK_BYTES_MAX as u64).await?;
    call.add_thumbnail(caller, file_id(&id)?, format, &bytes).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) fn file_id(text: &str) -> Result<FileId, Rejection> {
    parse_id(text).map(FileId).ok_or(Rejection::NoSuchFile)
}

/// A file.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct File {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    name: String,
    /// The content type declared by the uploader.
    #[serde(rename = "type")]
    kind: String,
    bytes: u64,
    /// The image width in pixels; absent if the uploader did not provide it.
    #[serde(skip_serializing_if = "Option::is_none")]
    width: Option<u32>,
    /// The image height in pixels; absent if the uploader did not provide it.
    #[serde(skip_serializing_if = "Option::is_none")]
    height: Option<u32>,
    /// The URL path of the thumbnail; absent if there is none.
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
            preview: preview.map(|_format| format!("/v1/files/{id}/preview")),
        }
    }
}
