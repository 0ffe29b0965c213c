//! The manual as web pages. Only the `node` program depends on this crate, so editing a page rebuilds little.
//!
//! Invariants:
//! - All content is fixed at build time. A response needs no chat state, file or other server.
//! - A page runs no script, and a search's words appear in it only as text.

mod index;
mod layout;
mod search;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use http::{HeaderMap, HeaderValue, Response, StatusCode, Uri, header};

/// A rendered page.
struct Page {
    /// Its path in the repository.
    source: &'static str,
    url: &'static str,
    title: &'static str,
    html: &'static str,
    sections: &'static [Section],
}

/// A heading, and the plain text up to the next one.
struct Section {
    level: usize,
    anchor: &'static str,
    heading: &'static str,
    text: &'static str,
}

/// A picture, or an example that a page links to.
struct File {
    url: &'static str,
    bytes: &'static [u8],
}

struct Link {
    /// The heading above it.
    section: &'static str,
    text: &'static str,
    url: &'static str,
}

include!(concat!(env!("OUT_DIR"), "/manual.rs"));

const STYLE: File = File { url: "/help/style.css", bytes: include_bytes!("style.css") };
const ICON: File = File { url: "/help/icon.svg", bytes: include_bytes!("../../assets/icon.svg") };
const HTML: &str = "text/html; charset=utf-8";
const POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'; \
                      frame-ancestors 'none'";

type Body = Cow<'static, [u8]>;

/// Responds to a `GET` of `/help` or of a path under it.
#[must_use]
pub fn respond(uri: &Uri, headers: &HeaderMap) -> Response<Cow<'static, [u8]>> {
    let path = uri.path().trim_end_matches('/');
    if let Some(page) = PAGES.iter().find(|page| page.url == path) {
        response(StatusCode::OK, HTML, layout::page(page).into_bytes().into())
    } else if let Some(found) = FILES.iter().chain([&STYLE, &ICON]).find(|it| it.url == path) {
        file(found, headers)
    } else if path == layout::SEARCH_URL {
        let mut pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
        let query = pairs.find(|(key, _)| key == "q").map(|(_, value)| value).unwrap_or_default();
        let (status, html) = search::results(&query);
        response(status, HTML, html.into_bytes().into())
    } else if let Some(code) = path.strip_prefix("/help/findings/") {
        // During an upgrade, another node may report a code that this one does not know.
        let known = FINDINGS.iter().find(|link| link.text == code);
        let url = known.map_or("/help/operations/monitoring#findings", |link| link.url);
        let mut response = response(StatusCode::FOUND, HTML, Body::default());
        response.headers_mut().extend(HeaderValue::from_str(url).map(|it| (header::LOCATION, it)));
        response
    } else {
        response(StatusCode::NOT_FOUND, HTML, layout::not_found().into_bytes().into())
    }
}

fn file(File { url, bytes }: &File, headers: &HeaderMap) -> Response<Body> {
    let kind = match url.rsplit('.').next() {
        Some("css") => "text/css; charset=utf-8",
        Some("png") => "image/png",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
    let tag = format!("\"{CONTENT_HASH}\"");
    let is_cached = headers.get(header::IF_NONE_MATCH).is_some_and(|it| *it == *tag);
    let mut response = if is_cached {
        response(StatusCode::NOT_MODIFIED, kind, Body::default())
    } else {
        response(StatusCode::OK, kind, Body::Borrowed(bytes))
    };
    response.headers_mut().extend(HeaderValue::from_str(&tag).map(|it| (header::ETAG, it)));
    response
}

fn response(status: StatusCode, kind: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    let headers = [
        (header::CONTENT_TYPE, kind),
        // An upgrade changes the manual.
        (header::CACHE_CONTROL, "no-cache"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        // A link to another site must not reveal the team's address.
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    response.headers_mut().extend(headers.map(|(name, it)| (name, HeaderValue::from_static(it))));
    response
}
