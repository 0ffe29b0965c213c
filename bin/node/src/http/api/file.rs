//! Files: whole or in resumable parts to the cluster, and from it with ranges.
//!
//! What always holds: a file is sent with a type that no browser runs, or as a download, and in a sandbox either
//! way; neither a whole file nor a whole body is held in memory.

use axum::{
    Json,
    body::{Body, HttpBody as _},
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use chat::{FileId, Picture, Rejection, limits::PIECE_BYTES_MAX};
use futures_util::{TryStreamExt as _, stream};
use tokio::time::timeout;

use super::super::{
    Api,
    auth::Reader,
    error::Refusal,
    range,
    range::Asked,
    request,
    request::{Key, Params, Segment, is_encoded, whole},
    tus, wire,
};
#[cfg(test)]
use super::super::{request::Fresh, schema};
use crate::{
    config::size,
    service::{Call, Caller, Download, FileStanding, Upload},
};

super::table! {
    get "/v1/admin/files" => all,
    patch "/v1/admin/files" => change,
    post "/v1/files" => begin,
    get "/v1/files/{id}" => show,
    patch "/v1/files/{id}" => go_on,
    delete "/v1/files/{id}" => give_up,
    get "/v1/files/{id}/preview" => preview,
    put "/v1/files/{id}/preview" => add_preview,
}

/// What a browser may do with a file that it opens: show it, and nothing else.
const SANDBOX: &str = "sandbox; default-src 'none'; img-src 'self'; style-src 'unsafe-inline'";

/// Begin a file, or send it whole. `Upload-Metadata` describes it as in tus 1.0: `filename`, `filetype`, and of a
/// picture `width` and `height`, each with its value in base64.
///
/// With `Upload-Length` the file is begun, and its bytes follow by `PATCH`, in parts, through any node. Without it the
/// body is the file: asked again under the same `Idempotency-Key`, it goes on where it ended.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/files", tag = "file", operation_id = "begin_file",
    responses(
        (status = 201, description = "the file; `Location` leads to it", body = wire::File),
        (status = 200, description = "the file, begun before under this key", body = wire::File),
        (status = 412, description = "another version of tus"),
    ),
))]
async fn begin(
    State(api): State<Api>,
    call: Call,
    caller: Caller,
    key: Key,
    request: Request,
) -> Result<Response, Refusal> {
    let headers = request.headers();
    check(headers)?;
    let length = tus::number(headers, &tus::LENGTH)?;
    let body_bytes = request.body().size_hint().exact();
    let bytes = length.or(body_bytes).ok_or_else(|| {
        Refusal::malformed("`Upload-Length` or `Content-Length` says how long the file is")
    })?;
    let about = tus::describe(headers, bytes)?;
    let FileStanding { about, mut received } = call.begin_file(caller, key.id, about).await?;
    let is_known = received > 0;
    if received < about.bytes && body_bytes != Some(0) {
        let upload = call.upload(caller, about.id, None).await?;
        received = receive(&api, upload, request.into_body(), 0).await?;
    }
    let status = if is_known && key.is_given { StatusCode::OK } else { StatusCode::CREATED };
    let location = format!("/v1/files/{}", about.id);
    let mut response = (status, Json(wire::File::from(about))).into_response();
    let headers = response.headers_mut();
    headers.extend(HeaderValue::try_from(location).ok().map(|path| (header::LOCATION, path)));
    tell_offset(headers, received);
    Ok(response)
}

/// Send the next part of a file, from `Upload-Offset` on: so much must be there already, as `HEAD` tells.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/files/{id}", tag = "file", operation_id = "go_on_with_file",
    params(("id" = schema::DecimalId, Path), ("Upload-Offset" = u64, Header)),
    responses(
        (status = 204, description = "`Upload-Offset` says how much is there now"),
        (status = 412, description = "another version of tus"),
    ),
))]
async fn go_on(
    State(api): State<Api>,
    (call, caller): (Call, Caller),
    _: Key,
    Segment(id): Segment,
    request: Request,
) -> Result<Response, Refusal> {
    let headers = request.headers();
    check(headers)?;
    let offset = tus::number(headers, &tus::OFFSET)?;
    let offset =
        offset.ok_or_else(|| Refusal::malformed("`Upload-Offset` says where it goes on"))?;
    let upload = call.upload(caller, file_id(&id)?, Some(offset)).await?;
    let received = receive(&api, upload, request.into_body(), offset).await?;
    let mut response = StatusCode::NO_CONTENT.into_response();
    tell_offset(response.headers_mut(), received);
    Ok(response)
}

/// Bytes come as they are, and as this version of tus has them.
fn check(headers: &HeaderMap) -> Result<(), Refusal> {
    tus::check_version(headers)?;
    if is_encoded(headers) { Err(Refusal::encoded()) } else { Ok(()) }
}

/// Puts a body, which begins at this place of the file, into the log as it comes. What is there already may come
/// again. When the body ends early, what has come of it stays.
async fn receive(api: &Api, mut upload: Upload, body: Body, from: u64) -> Result<u64, Refusal> {
    let mut stream = body.into_data_stream();
    let mut broken = None;
    let mut known = upload.received() - from;
    loop {
        let bytes = match timeout(api.patience.body, stream.try_next()).await {
            Ok(Ok(Some(bytes))) => bytes,
            Ok(Ok(None)) => break,
            Ok(Err(_unreadable)) => {
                broken = Some(Refusal::malformed("the body could not be read to its end"));
                break;
            }
            Err(_elapsed) => {
                broken = Some(Refusal::body_late());
                break;
            }
        };
        let skipped = known.min(bytes.len() as u64);
        known -= skipped;
        upload.take(&bytes[size(skipped)..]).await?;
    }
    let received = upload.finish().await?;
    broken.map_or(Ok(received), Err)
}

fn tell_offset(headers: &mut HeaderMap, received: u64) {
    headers.insert(tus::RESUMABLE, tus::VERSION);
    headers.insert(tus::OFFSET, received.into());
}

/// A file, or a range of its bytes. `HEAD` tells how much of an upload has come.
///
/// Pictures (png, jpeg, gif, webp, avif) come with their type; everything else is a download.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/files/{id}", tag = "file", operation_id = "file",
    params(("id" = schema::DecimalId, Path), Fresh),
    responses(
        (status = 200, description = "the file", body = String, content_type = "application/octet-stream"),
        (status = 206, description = "the range", body = String, content_type = "application/octet-stream"),
        (status = 416, description = "it has no such bytes"),
    ),
))]
async fn show(
    method: Method,
    headers: HeaderMap,
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    _: Params<wire::Plain>,
) -> Result<Response, Refusal> {
    let FileStanding { about, received } = call.file(caller, file_id(&id)?)?;
    let is_whole = received == about.bytes;
    if method == Method::HEAD && !is_whole {
        let mut response = StatusCode::OK.into_response();
        tell_offset(response.headers_mut(), received);
        response.headers_mut().insert(tus::LENGTH, about.bytes.into());
        return Ok(response);
    }
    let tag = format!("\"{}\"", about.id);
    let mut response = if range::is_known(&headers, &tag) && is_whole {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        let (status, part) = match range::asked(&headers, &tag, about.bytes) {
            Asked::Whole => (StatusCode::OK, 0..about.bytes),
            Asked::Part(part) => (StatusCode::PARTIAL_CONTENT, part),
            Asked::Beyond => return Ok(beyond(about.bytes)),
        };
        let download = call.download(caller, about.id, part.clone())?;
        let mut response = (status, body_of(download)).into_response();
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_LENGTH, (part.end - part.start).into());
        if status == StatusCode::PARTIAL_CONTENT {
            let range = format!("bytes {}-{}/{}", part.start, part.end - 1, about.bytes);
            put(headers, header::CONTENT_RANGE, range);
        }
        response
    };
    let headers = response.headers_mut();
    make_harmless(headers, Picture::of(&about.kind), &about.name);
    put(headers, header::ETAG, tag);
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    tell_offset(headers, received);
    headers.insert(tus::LENGTH, about.bytes.into());
    Ok(response)
}

/// The bytes are read as the client takes them. An answer that ends early is not whole, as its length shows.
fn body_of(download: Download) -> Body {
    Body::from_stream(stream::try_unfold(download, async |mut download| {
        let next =
            download.next().await.map_err(|refusal| std::io::Error::other(refusal.message))?;
        Ok::<_, std::io::Error>(next.map(|bytes| (bytes, download)))
    }))
}

fn beyond(bytes: u64) -> Response {
    let refusal = Refusal::new(
        StatusCode::RANGE_NOT_SATISFIABLE,
        "range_invalid",
        format!("the file has {bytes} bytes"),
        "ask for some of them",
    );
    let mut response = refusal.into_response();
    put(response.headers_mut(), header::CONTENT_RANGE, format!("bytes */{bytes}"));
    response
}

/// Whatever a file holds, a browser runs none of it.
fn make_harmless(headers: &mut HeaderMap, picture: Option<Picture>, name: &str) {
    let kind = picture.map_or(tus::ANY_KIND, Picture::kind);
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    let place = if picture.is_some() { "inline" } else { "attachment" };
    put(
        headers,
        header::CONTENT_DISPOSITION,
        format!("{place}; filename*=UTF-8''{}", encoded(name)),
    );
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(SANDBOX));
    // A deleted file is asked for again, and then is gone.
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
}

/// A name as RFC 8187 has it.
fn encoded(name: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let sign = |byte| if is_plain(byte) { char::from(byte).into() } else { format!("%{byte:02X}") };
    name.bytes().map(sign).collect()
}

fn put(headers: &mut HeaderMap, name: HeaderName, value: String) {
    headers.extend(HeaderValue::try_from(value).ok().map(|value| (name, value)));
}

/// Give up a file that no message brings.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/files/{id}", tag = "file", operation_id = "give_up_file",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 204, description = "it is gone")),
))]
async fn give_up(
    call: Call,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, Refusal> {
    call.drop_file(caller, key.id, file_id(&id)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The small picture of a file that its sender made.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/files/{id}/preview", tag = "file",
    params(("id" = schema::DecimalId, Path), Fresh),
    responses((status = 200, description = "the picture", body = String, content_type = "image/*")),
))]
async fn preview(
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    _: Params<wire::Plain>,
) -> Result<Response, Refusal> {
    let (picture, bytes) = call.preview(caller, file_id(&id)?).await?;
    let mut response = bytes.into_response();
    make_harmless(response.headers_mut(), Some(picture), "preview");
    Ok(response)
}

/// Add a small picture to a file before it is sent: png, jpeg, gif, webp or avif, as `Content-Type` says, of at most
/// 60 KiB. The first one counts.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/files/{id}/preview", tag = "file",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 204, description = "it has one")),
))]
async fn add_preview(
    State(api): State<Api>,
    (call, caller): (Call, Caller),
    _: Key,
    Segment(id): Segment,
    request: Request,
) -> Result<StatusCode, Refusal> {
    let kind = request.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let picture = Picture::of(kind.unwrap_or_default()).ok_or(Rejection::FileInvalid)?;
    let bytes = whole(request, &api, PIECE_BYTES_MAX as u64).await?;
    call.add_preview(caller, file_id(&id)?, (picture, &bytes)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// How much room files take and may take, and the largest of them: for owners and admins.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/files", tag = "admin", operation_id = "files", params(wire::FilesQuery),
    responses((status = 200, description = "all about them", body = wire::Files)),
))]
async fn all(
    call: Call,
    caller: Caller,
    Params(asked): Params<wire::FilesQuery>,
) -> Result<Json<wire::Files>, Refusal> {
    let (usage, largest) = call.files(caller, asked.limit).await?;
    Ok(Json(wire::Files::of(&usage, largest)))
}

/// Say how large files may be, and for how long they are kept. What is there already stays.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/admin/files", tag = "admin", operation_id = "change_files",
    request_body = wire::ChangeFiles,
    responses((status = 200, description = "as it is now", body = wire::Files)),
))]
async fn change(
    call: Call,
    caller: Caller,
    key: Key,
    request::Body(asked): request::Body<wire::ChangeFiles>,
) -> Result<Json<wire::Files>, Refusal> {
    call.set_file_limits(caller, key.id, asked.into()).await?;
    let (usage, largest) = call.files(caller, None).await?;
    Ok(Json(wire::Files::of(&usage, largest)))
}

fn file_id(text: &str) -> Result<FileId, Rejection> {
    wire::parse_id(text).map(FileId).ok_or(Rejection::NoSuchFile)
}
