//! Serves the web client. `/` has its script and stylesheet inlined by `build.rs`: nodes of different builds may
//! share one address, so parts that must match are sent in one response.
//!
//! Invariants:
//! - All content is fixed at build time; no request path reaches the file system.
//! - The web client runs only its own script and styles, never builds markup from strings, and connects only to
//!   this cluster's nodes. The response headers make the browser enforce this.
//! - Browsers revalidate their cached copy on every load, so that it matches the node. The service worker serves
//!   its copy only when the node does not respond.

mod compression;

use std::sync::LazyLock;

use axum::{
    body::Bytes,
    extract::{Path, State},
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use catalogs::Language;
use engine::service::{ClusterView, Service};
use sha2::{Digest as _, Sha256};

use super::{Api, compression::accepts, error::ApiError};

const HTML: &str = "text/html; charset=utf-8";

/// The start of the HTML. [`NODES`] is the placeholder for the cluster's client URLs, [`LANGUAGES`] for the names of the
/// languages, and [`PAGE`] for the build id.
const HEAD: &str = include_str!(concat!(env!("OUT_DIR"), "/head.html"));
/// The rest of the HTML, which is the same for every cluster.
const REST: &str = include_str!(concat!(env!("OUT_DIR"), "/rest.html"));
const NODES: &str = "{{nodes}}";
const LANGUAGES: &str = "{{languages}}";
const PAGE: &str = "{{page}}";
/// Number of hash bytes in an entity tag or build id.
const TAG_BYTES: usize = 16;

/// Path under `/assets/`, content type and content. Modules and stylesheets are served only as part of `/`.
pub(crate) const ASSETS: &[(&str, &str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// The code of each language, and its catalog in Brotli.
const COMPRESSED_CATALOGS: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/catalogs.rs"));

const SERVICE_WORKER: &str = include_str!("../../assets/service-worker.js");
/// The service worker fetches the app shell and the icon of its notifications, and nothing else.
const SERVICE_WORKER_POLICY: &str = "default-src 'none'; connect-src 'self'; img-src 'self'";
/// The response header with the build id, by which the service worker keeps builds apart in its cache.
const BUILD_HEADER: HeaderName = HeaderName::from_static("holdfast-page");

/// Browser features that the web client never uses.
const PERMISSIONS: &str = "camera=(), display-capture=(), geolocation=(), microphone=(), \
                           payment=(), usb=()";

/// `GET /`.
pub(crate) async fn index(State(api): State<Api>, headers: HeaderMap) -> Response {
    let clients = api.service.clients();
    let head = BUILD_HEAD.replace(NODES, &escape(&clients.join(" ")));
    let coding = compression::choose(&headers);
    // The head contains the build id, so its hash covers the rest too.
    let tag = tag(coding.map_or("", |(name, _)| name), head.as_bytes());
    let page = || {
        coding.map_or_else(|| [head.as_str(), REST].concat().into(), |(_, encode)| encode(&head))
    };
    let mut response = cacheable_response(&headers, HTML, &tag, page);
    if let Some((name, _)) = coding
        && response.status() == StatusCode::OK
    {
        response.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static(name));
    }
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("accept-encoding"));
    let security_headers: [(HeaderName, &str); 4] = [
        (header::REFERRER_POLICY, "no-referrer"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
        (HeaderName::from_static("permissions-policy"), PERMISSIONS),
        (header::CONTENT_SECURITY_POLICY, &policy(&clients)),
    ];
    for (name, value) in security_headers {
        if let Ok(value) = HeaderValue::from_str(value) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}

/// `GET /sso/callback`. It is the same page, but its URL holds an authorization code, so no cache may store it.
pub(crate) async fn sso_callback(api: State<Api>, headers: HeaderMap) -> Response {
    let mut response = index(api, headers).await;
    response.headers_mut().remove(header::ETAG);
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// `GET /assets/{*name}`.
pub(crate) async fn asset(
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    if let Some(language) = Language::all().find(|it| name == format!("lang/{}.json", it.code())) {
        return Ok(catalog(language, &headers));
    }
    let found = ASSETS.iter().find(|(known, ..)| *known == name);
    let (_, kind, content) = found
        .ok_or_else(|| ApiError::not_found("no such asset", "reload the web client at `/`"))?;
    let bytes = || Bytes::from_static(content);
    let mut response = cacheable_response(&headers, kind, &tag("", content), bytes);
    // An image that is opened directly is a document, so it must not run scripts either.
    response.headers_mut().insert(
        header::CONTENT_SECURITY_POLICY,
        HeaderValue::from_static("default-src 'none'; style-src 'unsafe-inline'; sandbox"),
    );
    Ok(response)
}

fn catalog(language: Language, headers: &HeaderMap) -> Response {
    let compressed = COMPRESSED_CATALOGS.iter().find(|(code, _)| *code == language.code());
    let compressed = compressed.filter(|_| accepts(headers, "br")).map(|(_, bytes)| *bytes);
    let tag = tag(compressed.map_or("", |_| "br"), BUILD.name.as_bytes());
    let content = || Bytes::from_static(compressed.unwrap_or_else(|| language.source().as_bytes()));
    let mut response = cacheable_response(headers, "application/json", &tag, content);
    if compressed.is_some() && response.status() == StatusCode::OK {
        response.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static("br"));
    }
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("accept-encoding"));
    response
}

/// Returns a JSON object with one text, by the code of each language.
fn in_every_language(key: &str) -> String {
    let texts = Language::all().map(|it| (it.code(), it.text(key, &[])));
    serde_json::Value::from_iter(texts).to_string()
}

/// `GET /service-worker.js`. A worker's scope cannot be wider than its directory, so it is not under `/assets/`.
pub(crate) async fn service_worker(headers: HeaderMap) -> Response {
    // Browsers reinstall a worker whose bytes have changed, and the installation replaces the cached shell.
    static SCRIPT: LazyLock<String> = LazyLock::new(|| {
        let texts = in_every_language("notification.resubscribe");
        format!("self.texts = {texts};\n{SERVICE_WORKER}\n// Build {}\n", BUILD.name)
    });
    static TAG: LazyLock<String> = LazyLock::new(|| tag("", SCRIPT.as_bytes()));
    let script = || SCRIPT.as_str().into();
    let mut response = cacheable_response(&headers, "text/javascript; charset=utf-8", &TAG, script);
    response
        .headers_mut()
        .insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(SERVICE_WORKER_POLICY));
    response
}

/// The identity of this build's web client.
struct Build {
    name: String,
    /// The hashes of its script and stylesheet, in content security policy syntax.
    script: String,
    style: String,
}

static BUILD: LazyLock<Build> = LazyLock::new(|| {
    let hash_between = |begin: &str, end: &str| {
        let rest = REST.split_once(begin).map_or("", |(_, rest)| rest);
        let text = rest.split_once(end).map_or("", |(text, _)| text);
        format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)))
    };
    Build {
        name: short_hash(&Vec::from_iter(
            [HEAD, REST]
                .into_iter()
                .chain(Language::all().map(Language::source))
                .map(str::as_bytes),
        )),
        script: hash_between("<script type=\"module\">", "</script>"),
        style: hash_between("<style>", "</style>"),
    }
});

/// [`HEAD`] with the values that are the same for every request.
static BUILD_HEAD: LazyLock<String> = LazyLock::new(|| {
    HEAD.replace(PAGE, &BUILD.name).replace(LANGUAGES, &escape(&in_every_language("language")))
});

/// Returns the cluster status with this node's web client build id, so that an outdated web client can offer to
/// reload.
pub(crate) fn cluster(service: &Service) -> ClusterView {
    ClusterView { page: Some(&BUILD.name), ..service.cluster() }
}

fn cacheable_response(
    request_headers: &HeaderMap,
    kind: &'static str,
    tag: &str,
    content: impl FnOnce() -> Bytes,
) -> Response {
    let is_cached = request_headers
        .get_all(header::IF_NONE_MATCH)
        .iter()
        .filter_map(|etag| etag.to_str().ok())
        .flat_map(|etag| etag.split(','))
        .any(|etag| etag.trim().trim_start_matches("W/") == tag || etag.trim() == "*");
    let mut response = if is_cached {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        ([(header::CONTENT_TYPE, HeaderValue::from_static(kind))], content()).into_response()
    };
    let headers = response.headers_mut();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    if let Ok(tag) = HeaderValue::from_str(tag) {
        headers.insert(header::ETAG, tag);
    }
    if let Ok(build) = HeaderValue::from_str(&BUILD.name) {
        headers.insert(BUILD_HEADER, build);
    }
    response
}

fn tag(form: &str, content: &[u8]) -> String {
    format!("\"{}\"", short_hash(&[form.as_bytes(), content]))
}

fn short_hash(parts: &[&[u8]]) -> String {
    let mut hash = Sha256::new();
    parts.iter().for_each(|part| hash.update(part));
    let hash: [u8; 32] = hash.finalize().into();
    URL_SAFE_NO_PAD.encode(hash.split_at(TAG_BYTES).0)
}

/// Returns the content security policy, which allows only this node and the cluster's other nodes. A policy cannot
/// express an IPv6 address, so the whole scheme is allowed for a node that has no other name.
///
/// There are two Trusted Types policies. That of `worker_registration.js` accepts only the service worker's URL, and
/// `pasted_html.js` uses its own only to parse into a document that is never shown.
fn policy(clients: &[String]) -> String {
    let mut connect = String::from("'self'");
    for url in clients {
        let url = match url.split_once("//[") {
            Some((scheme, _)) => scheme,
            None => url,
        };
        if let Some(socket) = url.strip_prefix("http") {
            connect.push_str(&format!(" {url} ws{socket}"));
        }
        // A page that was opened as `localhost` has its session cookie under that name.
        if let Some(port) = url.strip_prefix("http://127.0.0.1:") {
            connect.push_str(&format!(" http://localhost:{port}"));
        }
    }
    let Build { script, style, .. } = &*BUILD;
    let media =
        connect.split(' ').filter(|url| !url.starts_with("ws")).collect::<Vec<_>>().join(" ");
    format!(
        "default-src 'none'; script-src {script}; style-src {style}; img-src 'self' data: blob:; \
         media-src blob: {media}; \
         font-src 'self'; manifest-src 'self'; worker-src 'self'; connect-src {connect}; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'; trusted-types service-worker clipboard"
    )
}

/// Escapes text for an HTML attribute.
fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('"', "&quot;").replace('<', "&lt;")
}

#[cfg(test)]
mod tests {
    use super::policy;

    #[test]
    fn csp_allows_an_ipv6_node_by_scheme() {
        let clients = ["https://[fd00::1]:7411".to_owned(), "https://a.example:7411".to_owned()];
        let policy = policy(&clients);
        let rule = "connect-src 'self' https: wss: https://a.example:7411 wss://a.example:7411;";
        assert!(policy.contains(rule), "{policy}");
    }
}
