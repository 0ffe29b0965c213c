//! Request extractors: body, query and path (with this API's error format), the idempotency key, and the
//! consistency level of a read.

use std::{
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use axum::{
    body::{self, HttpBody as _},
    extract::{FromRequest, FromRequestParts, Path, Query, Request},
    http::{HeaderMap, HeaderName, HeaderValue, Uri, header, request::Parts},
};
use chat::{Rejection, RequestId};
use engine::{
    config::size,
    service::{Freshness, RequestContext, Service},
};
use futures_util::TryStreamExt as _;
use serde::{Deserialize, de::DeserializeOwned};
use tokio::time::timeout;
#[cfg(test)]
use utoipa::{
    IntoParams,
    openapi::{
        ObjectBuilder, Type,
        path::{Parameter, ParameterBuilder, ParameterIn},
    },
};

use super::{
    Api,
    error::ApiError,
    json::{Object, with_whole_numbers},
    limits,
};

/// The idempotency key: a write takes effect at most once per key.
pub(crate) const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// The lowest log index that the response may reflect.
pub(crate) const MIN_INDEX: HeaderName = HeaderName::from_static("holdfast-min-index");

/// Requests the state as of this log index.
pub(crate) const AT_INDEX: HeaderName = HeaderName::from_static("holdfast-at-index");

/// The client's timeout in milliseconds. The node responds within it, if necessary with 503 or 504.
pub(crate) const TIMEOUT_MS: HeaderName = HeaderName::from_static("holdfast-timeout-ms");

/// Parses the client's timeout, if it sent one.
pub(crate) fn client_timeout(headers: &HeaderMap) -> Result<Option<Duration>, ApiError> {
    let Some(value) = headers.get(TIMEOUT_MS) else { return Ok(None) };
    let time_ms = value.to_str().ok().and_then(|text| text.parse().ok());
    time_ms.map(|time_ms| Some(Duration::from_millis(time_ms))).ok_or_else(|| {
        ApiError::malformed("Holdfast-Timeout-Ms must be a decimal number of milliseconds")
    })
}

/// A JSON body. An unknown field, a wrong type or an oversized body rejects the request with a specific error.
pub(crate) struct Body<T>(pub(crate) T);

impl<T: DeserializeOwned> FromRequest<Api> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &Api) -> Result<Self, ApiError> {
        parse(&read_json(request, state).await?).map(Self)
    }
}

/// A [`Body`] that may be left out, which gives the default. Some HTTP libraries then send `null`.
pub(crate) struct OptionalBody<T>(pub(crate) T);

impl<T: DeserializeOwned + Default> FromRequest<Api> for OptionalBody<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &Api) -> Result<Self, ApiError> {
        let bytes = read_json(request, state).await?;
        if matches!(&*bytes, b"" | b"null") {
            Ok(Self(T::default()))
        } else {
            parse(&bytes).map(Self)
        }
    }
}

async fn read_json(request: Request, api: &Api) -> Result<Vec<u8>, ApiError> {
    let bytes = read_body(request, api, api.limits.body_bytes).await?;
    if bytes.starts_with(GZIP_MAGIC) { Err(ApiError::unsupported_encoding()) } else { Ok(bytes) }
}

/// Reads a whole request body of at most `bytes_max` bytes.
pub(crate) async fn read_body(
    request: Request,
    api: &Api,
    bytes_max: u64,
) -> Result<Vec<u8>, ApiError> {
    let is_encoded = is_encoded(request.headers());
    let bytes = timeout(api.timeouts.body, read(request.into_body(), size(bytes_max)))
        .await
        .map_err(|_elapsed| ApiError::body_timeout())?
        .map_err(|_unreadable| ApiError::malformed("cannot read the request body"))?
        .ok_or_else(|| ApiError::too_large(bytes_max))?;
    if is_encoded { Err(ApiError::unsupported_encoding()) } else { Ok(bytes) }
}

/// The gzip magic number, which cannot start valid JSON.
const GZIP_MAGIC: &[u8] = b"\x1f\x8b";

/// Whether the request declares a content encoding other than `identity`.
pub(crate) fn is_encoded(headers: &HeaderMap) -> bool {
    let is_plain = |coding: &HeaderValue| {
        coding.is_empty() || coding.as_bytes().eq_ignore_ascii_case(b"identity")
    };
    !headers.get_all(header::CONTENT_ENCODING).iter().all(is_plain)
}

/// Enforces the header count limit. hyper does this for HTTP/1, but not for HTTP/2, where a client may split its
/// `Cookie` header into several that count as one.
pub(crate) fn check_header_count(headers: &HeaderMap, count_max: usize) -> Result<(), ApiError> {
    let cookies = headers.get_all(header::COOKIE).iter().count();
    let count = headers.len() - cookies.saturating_sub(1);
    if count > count_max { Err(ApiError::too_many_headers(count_max)) } else { Ok(()) }
}

/// Reads a whole body; returns `None` if it is too large.
async fn read(body: body::Body, bytes_max: usize) -> Result<Option<Vec<u8>>, axum::Error> {
    let drain_bytes_max = bytes_max.saturating_add(limits::OVERSIZE_READ_BYTES_MAX);
    if usize::try_from(body.size_hint().lower()).is_ok_and(|size| size > drain_bytes_max) {
        return Ok(None);
    }
    let mut stream = body.into_data_stream();
    let (mut bytes, mut size) = (Vec::new(), 0_usize);
    while let Some(chunk) = stream.try_next().await? {
        size = size.saturating_add(chunk.len());
        if size > drain_bytes_max {
            break;
        }
        // A client that is still writing when the connection closes never sees the error, so a moderately oversized
        // body is read to its end and discarded.
        if size > bytes_max {
            bytes = Vec::new();
        } else {
            bytes.extend_from_slice(&chunk);
        }
    }
    Ok((size <= bytes_max).then_some(bytes))
}

/// Parses the JSON of a body or frame.
pub(crate) fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ApiError> {
    serde_json::from_slice(&with_whole_numbers(bytes))
        .map(|Object(value)| value)
        .map_err(|error| ApiError::malformed(format!("invalid JSON request: {error}")))
}

/// The client's address: the peer of the connection, or the address that a trusted proxy reports.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Remote(pub(crate) IpAddr);

impl FromRequestParts<Api> for Remote {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _api: &Api) -> Result<Self, ApiError> {
        let unknown = Self(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
        Ok(parts.extensions.get().copied().unwrap_or(unknown))
    }
}

/// The context of a request that opens a session. It knows the client's device from the `User-Agent` header.
pub(crate) struct SignInContext(pub(crate) RequestContext);

impl FromRequestParts<Api> for SignInContext {
    type Rejection = <RequestContext as FromRequestParts<Api>>::Rejection;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, Self::Rejection> {
        let call = RequestContext::from_request_parts(parts, api).await?;
        let user_agent = parts.headers.get(header::USER_AGENT).and_then(|it| it.to_str().ok());
        Ok(Self(call.with_user_agent(user_agent.unwrap_or_default())))
    }
}

/// The parsed query string.
pub(crate) struct Params<T>(pub(crate) T);

impl<T: DeserializeOwned> FromRequestParts<Api> for Params<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _api: &Api) -> Result<Self, ApiError> {
        query(&parts.uri).map(Self)
    }
}

/// Parses the query string of a URL.
pub(crate) fn query<T: DeserializeOwned>(uri: &Uri) -> Result<T, ApiError> {
    let read = Query::try_from_uri(uri);
    let Query(value) = read.map_err(|rejection| ApiError::malformed(rejection.body_text()))?;
    Ok(value)
}

/// The parameter of a path that has one.
pub(crate) struct Segment(pub(crate) String);

impl FromRequestParts<Api> for Segment {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &Api) -> Result<Self, ApiError> {
        let Path(value) = Path::from_request_parts(parts, state)
            .await
            .map_err(|rejection| ApiError::malformed(rejection.body_text()))?;
        Ok(Self(value))
    }
}

/// The parameters of a path that has two.
pub(crate) struct Segments(pub(crate) String, pub(crate) String);

impl FromRequestParts<Api> for Segments {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &Api) -> Result<Self, ApiError> {
        let Path((first, second)) = Path::from_request_parts(parts, state)
            .await
            .map_err(|rejection| ApiError::malformed(rejection.body_text()))?;
        Ok(Self(first, second))
    }
}

/// The idempotency key of a write, supplied by the client or generated by the node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Key {
    pub(crate) id: RequestId,
    /// Whether the client supplied the key, in which case the request may be a retry.
    pub(crate) is_client_supplied: bool,
}

impl Key {
    /// Parses the request's key, or generates one from the node's clock, which is never earlier than log time.
    pub(crate) fn of(headers: &HeaderMap, service: &Service) -> Result<Self, ApiError> {
        let Some(value) = headers.get(IDEMPOTENCY_KEY) else {
            return Ok(Self { id: service.request_id()?, is_client_supplied: false });
        };
        Self::parse(value)
    }

    /// Parses an `Idempotency-Key` header.
    pub(crate) fn parse(value: &HeaderValue) -> Result<Self, ApiError> {
        let text = value.to_str().map_err(|_source| Rejection::RequestIdMalformed)?;
        Ok(Self { id: RequestId::parse(text)?, is_client_supplied: true })
    }
}

impl FromRequestParts<Api> for Key {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, ApiError> {
        if parts.uri.query().is_some_and(|query| !query.is_empty()) {
            return Err(ApiError::malformed("write requests do not accept query parameters"));
        }
        // The middleware resolved the key of every write before routing.
        parts.extensions.get().copied().map_or_else(|| Self::of(&parts.headers, &api.service), Ok)
    }
}

/// The consistency parameters of a read. The `consistency` query parameter takes precedence over the headers.
pub(crate) struct Fresh;

/// The `consistency` query parameter.
#[derive(Default, Deserialize)]
pub(crate) struct Consistency {
    consistency: Option<String>,
}

impl Fresh {
    /// Returns the requested consistency level.
    pub(crate) fn of(query: &Consistency, headers: &HeaderMap) -> Result<Freshness, ApiError> {
        match query.consistency.as_deref() {
            Some("stale") => return Ok(Freshness::Stale),
            Some("linearizable") => return Ok(Freshness::Linearizable),
            None => {}
            Some(_) => {
                return Err(ApiError::malformed("`consistency` must be `linearizable` or `stale`"));
            }
        }
        Ok(match (index(headers, &AT_INDEX)?, index(headers, &MIN_INDEX)?) {
            (Some(at), _) => Freshness::At(at),
            (None, Some(min)) => Freshness::Session(min),
            (None, None) => Freshness::Linearizable,
        })
    }
}

/// Parses a header that contains a log index.
fn index(headers: &HeaderMap, name: &HeaderName) -> Result<Option<u64>, ApiError> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let index = value.to_str().ok().and_then(|text| text.parse().ok());
    let malformed = || ApiError::malformed(format!("{name} must be a decimal log index"));
    index.map(Some).ok_or_else(malformed)
}

#[cfg(test)]
impl IntoParams for Fresh {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let consistency = ObjectBuilder::new()
            .schema_type(Type::String)
            .enum_values(Some(["linearizable", "stale"]))
            .default(Some("linearizable".into()));
        let index = || {
            let integer = ObjectBuilder::new().schema_type(Type::Integer);
            integer.minimum(Some(0)).maximum(Some(u64::MAX))
        };
        let parameter = |name: &str, location, description: &str, schema: ObjectBuilder| {
            ParameterBuilder::new()
                .name(name)
                .parameter_in(location)
                .description(Some(description))
                .schema(Some(schema))
                .build()
        };
        vec![
            parameter(
                "consistency",
                ParameterIn::Query,
                "With `stale`, the node responds from its local state, without contacting a quorum.",
                consistency,
            ),
            parameter(
                "Holdfast-Min-Index",
                ParameterIn::Header,
                "A `Holdfast-Index` from an earlier response. The response reflects at least that index.",
                index(),
            ),
            parameter(
                "Holdfast-At-Index",
                ParameterIn::Header,
                "Read the state as of this `Holdfast-Index`. Message contents are always current. Only \
                 recent indexes are available; older ones return 404 `index_gone`.",
                index(),
            ),
        ]
    }
}

/// Returns the consistency level of a request.
pub(crate) fn requested_freshness(parts: &Parts) -> Result<Freshness, ApiError> {
    Fresh::of(&query(&parts.uri)?, &parts.headers)
}

/// Whether the query string requests a stale read.
pub(crate) fn is_stale_read(query: Option<&str>) -> bool {
    query.is_some_and(|query| query.split('&').any(|part| part == "consistency=stale"))
}
