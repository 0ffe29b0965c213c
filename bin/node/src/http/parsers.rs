//! A list of all parsers of client input, each as a function of bytes, for fuzzing.
//!
//! Invariants:
//! - These are the same parsers that the routes, WebSockets and middleware use; none exists only for tests.
//! - Every body and query in the OpenAPI document is listed.
//!
//! TLS, HTTP and WebSocket framing are parsed by libraries.

use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri, header};
use chat::Action;
use serde::de::DeserializeOwned;

use super::{
    api::message,
    auth, cookie,
    error::Refusal,
    events::frame::{ClientFrame, Hello, Named},
    origin,
    range::{self, Asked},
    request::{self, Consistency, Fresh, Key},
    tus, wire,
};
use crate::service::{Draft, Search};

/// A parser of client input.
#[derive(Clone, Copy, Debug)]
pub struct Parser {
    /// The part of a request that it parses.
    pub place: Place,
    /// The name of the OpenAPI schema or header that it parses.
    pub name: &'static str,
    read: fn(&[u8]) -> Result<Option<Action>, Refusal>,
}

/// A part of a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Place {
    /// The body.
    Body,
    /// A WebSocket text frame.
    Frame,
    /// The URL path.
    Path,
    /// The URL query string.
    Query,
    /// A header.
    Header,
}

/// All parsers.
pub const PARSERS: &[Parser] = &[
    body::<wire::Register>("Register"),
    body::<wire::Login>("Login"),
    body::<wire::DeleteAccount>("DeleteAccount"),
    body::<wire::SetPassword>("SetPassword"),
    body::<wire::CreateChannel>("CreateChannel"),
    body::<wire::Invite>("Invite"),
    body::<wire::EditMessage>("EditMessage"),
    body::<wire::Mark>("Mark"),
    body::<wire::AddNode>("AddNode"),
    body::<wire::Replace>("Replace"),
    body::<wire::Transfer>("Transfer"),
    body::<wire::SetCluster>("SetCluster"),
    body::<wire::ChangeSettings>("ChangeSettings"),
    body::<wire::NewInvite>("NewInvite"),
    body::<wire::ChangeUser>("ChangeUser"),
    body::<wire::Reset>("Reset"),
    body::<wire::SetProfile>("SetProfile"),
    body::<wire::ChangeChannel>("ChangeChannel"),
    body::<wire::SetPreference>("SetPreference"),
    body::<wire::OpenGroup>("OpenGroup"),
    body::<wire::ChangeFiles>("ChangeFiles"),
    body::<wire::SetFace>("SetFace"),
    parser(Place::Body, "SendMessage", |bytes| {
        kept(Draft::from(request::parse::<wire::SendMessage>(bytes)?))
    }),
    parser(Place::Frame, "Hello", |bytes| unkept(request::parse::<Hello>(bytes))),
    parser(Place::Frame, "ClientFrame", |bytes| {
        let ClientFrame::Send(asked) = request::parse(bytes)?;
        kept(Draft::from(asked.split().message))
    }),
    parser(Place::Frame, "Named", |bytes| unkept(request::parse::<Named>(bytes))),
    parser(Place::Path, "id", |bytes| found(wire::parse_id(text(bytes)?))),
    parser(Place::Path, "name", |bytes| unkept(chat::limits::name(text(bytes)?))),
    parser(Place::Path, "emoji", |bytes| {
        found(Some(text(bytes)?).filter(|text| chat::plain::emoji(text)))
    }),
    query::<wire::Listing>("Listing"),
    query::<wire::Paging>("Paging"),
    query::<wire::InboxQuery>("InboxQuery"),
    query::<wire::EventsQuery>("EventsQuery"),
    query::<wire::HashQuery>("HashQuery"),
    query::<wire::BodiesQuery>("BodiesQuery"),
    query::<wire::AuditQuery>("AuditQuery"),
    parser(Place::Query, "SearchQuery", |bytes| {
        unkept(Search::from(read_query::<wire::SearchQuery>(bytes)?).check())
    }),
    query::<wire::FilesQuery>("FilesQuery"),
    query::<wire::BackupQuery>("BackupQuery"),
    parser(Place::Query, "HistoryQuery", |bytes| unkept(message::window(&read_query(bytes)?))),
    parser(Place::Query, "Freshness", |bytes| {
        unkept(Fresh::of(&read_query(bytes)?, &HeaderMap::new()))
    }),
    parser(Place::Header, "Authorization", |bytes| {
        found(auth::bearer(&headers(header::AUTHORIZATION, bytes)?)?)
    }),
    parser(Place::Header, "Cookie", |bytes| {
        found(cookie::cookie(&headers(header::COOKIE, bytes)?))
    }),
    parser(Place::Header, "Host", |bytes| found(origin::host(text(bytes)?))),
    parser(Place::Header, "Origin", |bytes| found(origin::parse(&value(bytes)?))),
    parser(Place::Header, "Idempotency-Key", |bytes| unkept(Key::parse(&value(bytes)?))),
    parser(Place::Header, "Holdfast-Min-Index", |bytes| {
        let headers = headers(request::MIN_INDEX, bytes)?;
        unkept(Fresh::of(&Consistency::default(), &headers))
    }),
    parser(Place::Header, "Holdfast-At-Index", |bytes| {
        let headers = headers(request::AT_INDEX, bytes)?;
        unkept(Fresh::of(&Consistency::default(), &headers))
    }),
    parser(Place::Header, "Upload-Metadata", |bytes| {
        unkept(tus::describe(&headers(tus::METADATA, bytes)?, 0))
    }),
    parser(Place::Header, "Range", |bytes| {
        let headers = headers(header::RANGE, bytes)?;
        found(Some(range::asked(&headers, "", 1_000)).filter(|asked| *asked != Asked::Whole))
    }),
    parser(Place::Header, "Holdfast-Timeout-Ms", |bytes| {
        found(request::patience(&headers(request::TIMEOUT_MS, bytes)?)?)
    }),
];

impl Parser {
    /// Parses the bytes, and returns the action that would be appended to the log, if any.
    ///
    /// # Errors
    /// The input is invalid. The error is the message that the client would receive.
    pub fn parse(&self, bytes: &[u8]) -> Result<Option<Action>, String> {
        (self.read)(bytes).map_err(|refusal| refusal.message)
    }
}

type Read = Result<Option<Action>, Refusal>;

const fn parser(place: Place, name: &'static str, read: fn(&[u8]) -> Read) -> Parser {
    Parser { place, name, read }
}

const fn body<T: DeserializeOwned>(name: &'static str) -> Parser {
    parser(Place::Body, name, |bytes| unkept(request::parse::<T>(bytes)))
}

const fn query<T: DeserializeOwned>(name: &'static str) -> Parser {
    parser(Place::Query, name, |bytes| unkept(read_query::<T>(bytes)))
}

fn read_query<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Refusal> {
    let uri = Uri::try_from([b"/?", bytes].concat());
    request::query(&uri.map_err(|error| Refusal::malformed(error.to_string()))?)
}

fn kept(draft: Draft) -> Read {
    Ok(Some(draft.action()?))
}

fn unkept<T, E: Into<Refusal>>(read: Result<T, E>) -> Read {
    read.map(|_| None).map_err(Into::into)
}

fn found<T>(read: Option<T>) -> Read {
    read.map(|_| None).ok_or_else(|| Refusal::malformed("the input contains no valid value"))
}

fn text(bytes: &[u8]) -> Result<&str, Refusal> {
    str::from_utf8(bytes).map_err(|error| Refusal::malformed(error.to_string()))
}

fn value(bytes: &[u8]) -> Result<HeaderValue, Refusal> {
    HeaderValue::from_bytes(bytes).map_err(|error| Refusal::malformed(error.to_string()))
}

fn headers(name: HeaderName, bytes: &[u8]) -> Result<HeaderMap, Refusal> {
    Ok(HeaderMap::from_iter([(name, value(bytes)?)]))
}
