//! The routes under `/slack`. They apply this node's limits, and leave the protocol to the crate `slack_api`.

use axum::{
    Json, Router,
    body::HttpBody as _,
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
    routing::{any, get, post},
};
use chat::{FileId, Rejection};
use engine::{
    config::size,
    service::{hooks::HOOK_BODY_BYTES_MAX, shares::InFlight},
};
use futures_util::FutureExt as _;
use serde_json::{Value, json};
use slack_api::{Arguments, Error, Socket};
use slack_format::id::Id;
use tokio::sync::OwnedSemaphorePermit;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

use crate::{
    Api,
    api::files,
    auth,
    error::ApiError,
    limits::{READ_BUFFER_BYTES, REQUEST_BYTES_MIN},
    origin,
    request::{self, IDEMPOTENCY_KEY, Key, Remote},
    ws::{self, handshake::Handshake},
};

const METHOD_PREFIX: &str = "/slack/api/";
const FILE_PREFIX: &str = "/slack/files/";
/// Maximum size of a request's body, as for an incoming webhook.
const BODY_BYTES_MAX: usize = HOOK_BODY_BYTES_MAX;
/// Maximum size of a bot's frame, which may hold the reply to a command.
const FRAME_BYTES_MAX: usize = 64 << 10;
/// The parts of a multipart upload that may precede the file.
const FORM_FIELDS_MAX: usize = 8;
/// The bytes of a multipart upload that are not the file's.
const FORM_BYTES_MAX: u64 = 64 << 10;
/// Errbot does not connect without this header. A bot has the permissions of its token, whatever it lists.
const SCOPES: (&str, &str) = (
    "x-oauth-scopes",
    "chat:write,channels:read,channels:history,groups:read,im:read,im:write,mpim:read,users:read,reactions:write,files:write",
);

pub(crate) fn routes() -> Router<Api> {
    Router::new()
        .route("/slack/api/{*method}", any(method))
        .route("/slack/socket", get(socket))
        .route("/slack/upload", post(upload).put(upload))
        .route("/slack/response", post(respond))
        .route("/slack/files/{id}", get(download))
}

/// Whether the request is for one of these routes, which have their own admission control and error format.
pub(crate) fn is_route(request: &Request) -> bool {
    request.uri().path().starts_with("/slack/")
}

async fn method(State(api): State<Api>, request: Request) -> Response {
    let result = async {
        let (call, held) = admit(&api, &request, BODY_BYTES_MAX)?;
        let name = request
            .uri()
            .path()
            .trim_start_matches(METHOD_PREFIX)
            .trim_start_matches('/')
            .to_owned();
        let bearer = bearer(request.headers())?.map(str::to_owned);
        let arguments = arguments(&api, request, &held.1).await?;
        slack_api::call(call, &name, bearer.as_deref(), &arguments).await
    };
    let response = match result.await {
        Ok(json) => ([(header::CONTENT_TYPE, "application/json")], json).into_response(),
        Err(error) => finish(Err(error), StatusCode::OK),
    };
    ([SCOPES], response).into_response()
}

async fn respond(State(api): State<Api>, request: Request) -> Response {
    let result = async {
        let ((call, held), ticket) = (admit(&api, &request, BODY_BYTES_MAX)?, ticket(&request));
        slack_api::respond(call, &ticket, &arguments(&api, request, &held.1).await?).await?;
        Ok(json!({"ok": true}))
    };
    finish(result.await, StatusCode::BAD_REQUEST)
}

/// Takes the file as the whole body, whatever its declared type, or as the first file of a multipart form.
async fn upload(State(api): State<Api>, request: Request) -> Response {
    let result = async {
        let (call, _held) = admit(&api, &request, REQUEST_BYTES_MIN)?;
        let upload = slack_api::open_upload(call, &ticket(&request)).await?;
        let (size, boundary) = (upload.size(), boundary(request.headers()));
        let stream = request.into_body().into_data_stream();
        let received = match boundary {
            None => files::receive(&api, upload, stream, 0).await,
            Some(boundary) => {
                let limit =
                    multer::SizeLimit::new().whole_stream(size.saturating_add(FORM_BYTES_MAX));
                let mut form = multer::Multipart::with_constraints(
                    stream,
                    boundary,
                    multer::Constraints::new().size_limit(limit),
                );
                let file = tokio::time::timeout(api.timeouts.body, file_field(&mut form))
                    .await
                    .ok()
                    .flatten();
                let file =
                    file.ok_or_else(|| Error::new("invalid_form_data", "the form has no file"))?;
                files::receive(&api, upload, file, 0).await
            }
        };
        if received.map_err(slack_error)? < size {
            return Err(Error::new(
                "invalid_arguments",
                format!("the file is shorter than its declared {size} bytes"),
            ));
        }
        Ok(json!({"ok": true}))
    };
    finish(result.await, StatusCode::BAD_REQUEST)
}

async fn file_field<'a>(form: &mut multer::Multipart<'a>) -> Option<multer::Field<'a>> {
    for _ in 0..=FORM_FIELDS_MAX {
        let field = form.next_field().await.ok()??;
        if field.file_name().is_some() || matches!(field.name(), Some("body" | "file")) {
            return Some(field);
        }
    }
    None
}

async fn download(State(api): State<Api>, request: Request) -> Response {
    let admitted = admit(&api, &request, REQUEST_BYTES_MIN);
    let (parts, _) = request.into_parts();
    let result = async {
        let (call, _held) = admitted?;
        let caller = call.caller(bearer(&parts.headers)?.unwrap_or_default()).await?;
        let id = Id::parse(parts.uri.path().trim_start_matches(FILE_PREFIX), &['F'])
            .ok_or(Rejection::NoSuchFile)?;
        let about = call.context.file(caller, FileId(id))?.about;
        files::contents(&call.context, caller, &about, &parts.headers).await.map_err(slack_error)
    };
    result.await.unwrap_or_else(|error| finish(Err(error), StatusCode::NOT_FOUND))
}

async fn socket(State(api): State<Api>, Remote(client): Remote, mut request: Request) -> Response {
    let result = async {
        let handshake = Handshake::of(&mut request)
            .map_err(|problem| Error::new("invalid_arguments", problem))?;
        let ((call, _held), ticket) = (admit(&api, &request, REQUEST_BYTES_MIN)?, ticket(&request));
        let address = ws::address_permit(&api, request.extensions_mut().remove(), client)
            .map_err(slack_error)?;
        let permits = (address, ws::node_permit(&api).map_err(slack_error)?);
        let socket = Socket::open(call, &ticket).await?;
        let config = WebSocketConfig::default()
            .max_message_size(Some(FRAME_BYTES_MAX))
            .max_frame_size(Some(FRAME_BYTES_MAX))
            .read_buffer_size(READ_BUFFER_BYTES);
        let ((response, frames), api) = (handshake.accept(config), api.clone());
        let serve = async move {
            if let Some(frames) = frames.await {
                socket.serve(frames, api.shutdown.clone()).await;
            }
            // Shutdown waits for every handle of the API.
            drop((permits, api));
        };
        tokio::spawn(serve.boxed());
        Ok(response)
    };
    result.await.unwrap_or_else(|error| finish(Err(error), StatusCode::UNAUTHORIZED))
}

/// Charges a request to the limits of its token, or else of its address.
fn admit(
    api: &Api,
    request: &Request,
    bytes_max: usize,
) -> Result<(slack_api::Request, (OwnedSemaphorePermit, InFlight)), Error> {
    let (headers, service) = (request.headers(), &api.service);
    let declared = request.body().size_hint().upper().and_then(|size| usize::try_from(size).ok());
    // A body of unknown size is charged like the largest one of `/v1`, which every account's share can hold.
    let bytes = declared
        .unwrap_or(usize::MAX)
        .min(size(api.limits.body_bytes))
        .clamp(REQUEST_BYTES_MIN, bytes_max);
    let from = request
        .extensions()
        .get::<Remote>()
        .map_or_else(|| std::net::Ipv4Addr::UNSPECIFIED.into(), |it| it.0);
    let held = (
        service.reserve(bytes)?,
        service.charge_request(bearer(headers)?.map(slack_api::hash_of), from, bytes)?,
    );
    let key = headers.get(IDEMPOTENCY_KEY).map(Key::parse).transpose().map_err(slack_error)?;
    let authority = origin::authority(headers, request.uri()).unwrap_or_default();
    let is_https = api.has_tls
        || api.names.is_public_https(authority)
        || headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
    let origin = format!("{}://{authority}", if is_https { "https" } else { "http" });
    Ok((
        slack_api::Request {
            service: service.clone(),
            context: api.call(),
            origin,
            key: key.map(|key| key.id),
        },
        held,
    ))
}

fn bearer(headers: &HeaderMap) -> Result<Option<&str>, Error> {
    auth::bearer_text(headers).map_err(|error| Error::new("invalid_auth", error.message))
}

/// A ticket has no character that a URL would encode.
fn ticket(request: &Request) -> String {
    let mut fields = request.uri().query().unwrap_or_default().split('&');
    fields.find_map(|field| field.strip_prefix("ticket=")).unwrap_or_default().to_owned()
}

async fn arguments(api: &Api, request: Request, client: &InFlight) -> Result<Arguments, Error> {
    let boundary = boundary(request.headers());
    let query = request.uri().query().unwrap_or_default().to_owned();
    let body =
        request::read_body(request, api, BODY_BYTES_MAX as u64).await.map_err(slack_error)?;
    let (call, bytes) = (api.call(), body.len());
    let parse = move || match boundary {
        None => Arguments::parse(&query, &body),
        Some(boundary) => {
            let fields = form_fields(body, boundary).now_or_never();
            let fields =
                fields.ok_or_else(|| Error::new("invalid_form_data", "incomplete form"))?;
            Arguments::parse(&query, fields?.to_string().as_bytes())
        }
    };
    call.run_text_job(client.account(), bytes, parse).await?
}

/// Reads a multipart form. It never waits, because the body is in memory.
async fn form_fields(body: Vec<u8>, boundary: String) -> Result<Value, Error> {
    let invalid =
        |error: &dyn std::fmt::Display| Error::new("invalid_form_data", error.to_string());
    let body = futures_util::stream::iter([Ok::<_, !>(body)]);
    let (mut form, mut fields) = (multer::Multipart::new(body, boundary), serde_json::Map::new());
    while let Some(field) = form.next_field().await.map_err(|it| invalid(&it))? {
        let name = field.name().unwrap_or_default().to_owned();
        let value = field.bytes().await.map_err(|it| invalid(&it))?;
        fields.insert(name, str::from_utf8(&value).map_err(|it| invalid(&it))?.into());
    }
    Ok(fields.into())
}

/// The boundary of a multipart form.
fn boundary(headers: &HeaderMap) -> Option<String> {
    multer::parse_boundary(headers.get(header::CONTENT_TYPE)?.to_str().ok()?).ok()
}

fn slack_error(error: ApiError) -> Error {
    let code =
        if error.code == Rejection::SessionEnded.code() { "invalid_auth" } else { error.code };
    Error {
        code,
        detail: format!("{}: {}", error.message, error.hint),
        is_temporary: error.may_retry,
    }
}

/// `refused` is the status of an error that a retry cannot fix.
fn finish(result: Result<Value, Error>, refused: StatusCode) -> Response {
    match result {
        Ok(body) => Json(body).into_response(),
        Err(error) if error.is_temporary => {
            let wait = [(header::RETRY_AFTER, HeaderValue::from_static("1"))];
            (StatusCode::SERVICE_UNAVAILABLE, wait, Json(error.json())).into_response()
        }
        Err(error) => (refused, Json(error.json())).into_response(),
    }
}
