//! A list of all parsers of client input, each as a function of bytes, for fuzzing.
//!
//! Invariants:
//! - These are the same parsers that the routes, WebSockets and middleware use; none exists only for tests.
//! - Every body and query in the OpenAPI document is listed.
//!
//! TLS, HTTP and WebSocket framing are parsed by libraries.

use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri, header};
use chat::Action;
use engine::service::{Draft, Search, push::NewDevice};
use serde::de::DeserializeOwned;

use super::{
    api, auth, cookie,
    error::ApiError,
    forwarded, origin,
    range::{self, RequestedRange},
    request::{self, Consistency, Fresh, Key},
    tus, wire,
    ws::{
        client_frame::ClientFrame,
        frame::{Hello, SendRequestId},
    },
};

/// A parser of client input.
#[derive(Clone, Copy, Debug)]
pub struct Parser {
    /// The part of a request that it parses.
    pub part: RequestPart,
    /// The name of the OpenAPI schema or header that it parses.
    pub name: &'static str,
    parse: fn(&[u8]) -> Result<Option<Action>, ApiError>,
}

/// A part of a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RequestPart {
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
    body::<api::accounts::Register>("Register"),
    body::<api::sessions::Login>("Login"),
    body::<api::accounts::DeleteAccount>("DeleteAccount"),
    body::<api::accounts::SetPassword>("SetPassword"),
    body::<api::second_factor::ChangeTotp>("ChangeTotp"),
    body::<api::second_factor::ConfirmTotp>("ConfirmTotp"),
    body::<api::channels::CreateChannel>("CreateChannel"),
    body::<api::channels::Invite>("Invite"),
    body::<api::messages::EditMessage>("EditMessage"),
    body::<api::read_markers::MarkRead>("Mark"),
    body::<api::membership::AddNode>("AddNode"),
    body::<api::membership::Replace>("Replace"),
    body::<api::membership::ReplaceDisk>("ReplaceDisk"),
    body::<api::membership::SetAddress>("SetAddress"),
    body::<api::membership::Transfer>("Transfer"),
    body::<api::membership::ConfirmTime>("ConfirmTime"),
    body::<api::membership::DropSecrets>("DropSecrets"),
    body::<api::offsite::SetOffsite>("SetOffsite"),
    body::<api::membership::SetCluster>("SetCluster"),
    body::<api::settings::ChangeSettings>("ChangeSettings"),
    body::<api::undo::UndoAction>("UndoAction"),
    body::<api::undo::DiscardAction>("DiscardAction"),
    body::<api::invites::NewInvite>("NewInvite"),
    body::<api::email::ConfirmEmail>("ConfirmEmail"),
    body::<api::email::ChangeEmail>("ChangeEmail"),
    body::<api::email::RemoveEmail>("RemoveEmail"),
    body::<api::email::SetEmail>("SetEmail"),
    body::<api::email_admin::MailClaimLinks>("MailClaimLinks"),
    body::<api::email_admin::MailInvites>("MailInvites"),
    body::<api::email_admin::TestEmail>("TestEmail"),
    parser(RequestPart::Body, "RequestReset", |bytes| {
        no_action(engine::service::email::parse_known_address(
            &request::parse::<api::email::RequestReset>(bytes)?.email,
        ))
    }),
    body::<api::bots::NewBot>("NewBot"),
    body::<api::bots::TransferBot>("TransferBot"),
    body::<api::tokens::NewToken>("NewToken"),
    body::<api::hooks::NewHook>("NewHook"),
    body::<api::team::AcceptInvite>("AcceptInvite"),
    body::<api::users::ChangeUser>("ChangeUser"),
    body::<api::password_resets::Reset>("Reset"),
    body::<api::password_resets::NewRescueLink>("NewRescueLink"),
    body::<api::profiles::SetProfile>("SetProfile"),
    body::<api::user_groups::NewUserGroup>("NewUserGroup"),
    body::<api::user_groups::SetUserGroupMembers>("SetUserGroupMembers"),
    body::<api::user_groups::ChangeUserGroup>("ChangeUserGroup"),
    body::<api::preferences::SetPreferences>("SetPreferences"),
    body::<api::user_groups::SetUserGroupBot>("SetUserGroupBot"),
    body::<api::notifications::PauseNotifications>("PauseNotifications"),
    body::<api::notifications::SetKeywords>("SetKeywords"),
    body::<api::messages::PreviewText>("PreviewText"),
    body::<api::scheduled::NewScheduled>("NewScheduled"),
    body::<api::scheduled::Reschedule>("Reschedule"),
    body::<api::channels::ChangeChannel>("ChangeChannel"),
    body::<api::preferences::SetPreference>("SetPreference"),
    body::<api::channels::ShownChannel>("ShownChannel"),
    body::<api::departures::ReportRequest>("ReportRequest"),
    body::<api::channels::OpenGroup>("OpenGroup"),
    body::<api::file_limits::ChangeFiles>("ChangeFiles"),
    body::<api::export::ExportTeam>("ExportTeam"),
    body::<api::offboarding::Successor>("Successor"),
    body::<api::offboarding::DeleteUser>("DeleteUser"),
    body::<api::avatars::SetImage>("SetFace"),
    body::<api::webhooks::SetWebhook>("SetWebhook"),
    body::<api::webhooks::PauseWebhook>("PauseWebhook"),
    body::<api::commands::SetCommand>("SetCommand"),
    body::<api::buttons::EphemeralClick>("EphemeralClick"),
    body::<api::commands::RunCommand>("RunCommand"),
    body::<api::ldap::LdapLogin>("LdapLogin"),
    body::<api::sso::StartSso>("StartSso"),
    body::<api::sso::FinishSso>("FinishSso"),
    body::<api::sso::VerifySso>("VerifySso"),
    body::<api::sso::UnlinkIdentity>("UnlinkIdentity"),
    parser(RequestPart::Body, "ApproveSession", |bytes| {
        no_action(api::sso::parse_hash(
            &request::parse::<api::sso::ApproveSession>(bytes)?.token_hash,
        ))
    }),
    body::<api::claim_links::IssueClaimLinks>("IssueClaimLinks"),
    body::<api::import::ImportProfiles>("ImportProfiles"),
    parser(RequestPart::Body, "BeginImport", |bytes| {
        no_action(request::parse::<api::import::BeginImport>(bytes)?.digest())
    }),
    parser(RequestPart::Body, "ImportSteps", |bytes| {
        let (_, first, steps) = request::parse::<api::import::ImportSteps>(bytes)?.split()?;
        no_action(engine::service::import::check_steps(first, &steps))
    }),
    parser(RequestPart::Body, "NewPushDevice", |bytes| {
        no_action(NewDevice::from(request::parse::<api::push::NewPushDevice>(bytes)?).check())
    }),
    parser(RequestPart::Body, "SendMessage", |bytes| {
        to_action(Draft::from(request::parse::<api::messages::SendMessage>(bytes)?))
    }),
    parser(RequestPart::Frame, "Hello", |bytes| no_action(request::parse::<Hello>(bytes))),
    parser(RequestPart::Frame, "ClientFrame", |bytes| {
        let send = request::parse::<ClientFrame>(bytes)?.into_send();
        send.map_or(Ok(None), |send| to_action(Draft::from(send.split().message)))
    }),
    parser(RequestPart::Frame, "Named", |bytes| no_action(request::parse::<SendRequestId>(bytes))),
    parser(RequestPart::Path, "id", |bytes| require_some(wire::parse_id(text(bytes)?))),
    parser(RequestPart::Path, "name", |bytes| no_action(chat::limits::name(text(bytes)?))),
    parser(RequestPart::Path, "emoji", |bytes| no_action(chat::limits::reaction(text(bytes)?))),
    query::<wire::Listing>("Listing"),
    query::<api::users::UsersQuery>("UsersQuery"),
    query::<api::ldap::LdapQuery>("LdapQuery"),
    query::<api::channels::TitleQuery>("TitleQuery"),
    query::<api::threads::ThreadsQuery>("ThreadsQuery"),
    query::<api::presence::PresenceQuery>("PresenceQuery"),
    query::<wire::Paging>("Paging"),
    query::<wire::InboxQuery>("InboxQuery"),
    query::<api::history::ConversationsQuery>("ConversationsQuery"),
    query::<api::activity::ReactedQuery>("ReactedQuery"),
    query::<wire::EventsQuery>("EventsQuery"),
    query::<api::cluster::HashQuery>("HashQuery"),
    query::<api::cluster::BodiesQuery>("BodiesQuery"),
    query::<api::tokens::IdPaging>("IdPaging"),
    query::<api::audit::AuditQuery>("AuditQuery"),
    query::<api::offboarding::Successor>("SuccessorQuery"),
    query::<api::team::SetupQuery>("SetupQuery"),
    query::<api::import::ImportedQuery>("ImportedQuery"),
    parser(RequestPart::Query, "SearchQuery", |bytes| {
        no_action(Search::from(read_query::<api::search::SearchQuery>(bytes)?).check())
    }),
    query::<api::file_limits::FilesQuery>("FilesQuery"),
    query::<api::downloads::TicketQuery>("TicketQuery"),
    query::<api::backup::BackupQuery>("BackupQuery"),
    parser(RequestPart::Query, "HistoryQuery", |bytes| {
        no_action(api::history::window(&read_query(bytes)?))
    }),
    parser(RequestPart::Query, "Freshness", |bytes| {
        no_action(Fresh::of(&read_query(bytes)?, &HeaderMap::new()))
    }),
    parser(RequestPart::Header, "Authorization", |bytes| {
        require_some(auth::bearer_text(&headers(header::AUTHORIZATION, bytes)?)?)
    }),
    parser(RequestPart::Header, "Cookie", |bytes| {
        require_some(cookie::cookie(&headers(header::COOKIE, bytes)?))
    }),
    parser(RequestPart::Header, "Host", |bytes| require_some(origin::host(text(bytes)?))),
    parser(RequestPart::Header, "Origin", |bytes| require_some(origin::parse(&value(bytes)?))),
    parser(RequestPart::Header, "X-Forwarded-For", |bytes| {
        require_some(forwarded::hops(&headers(forwarded::X_FORWARDED_FOR, bytes)?).last())
    }),
    parser(RequestPart::Header, "Idempotency-Key", |bytes| no_action(Key::parse(&value(bytes)?))),
    parser(RequestPart::Header, "Holdfast-Min-Index", |bytes| {
        let headers = headers(request::MIN_INDEX, bytes)?;
        no_action(Fresh::of(&Consistency::default(), &headers))
    }),
    parser(RequestPart::Header, "Holdfast-At-Index", |bytes| {
        let headers = headers(request::AT_INDEX, bytes)?;
        no_action(Fresh::of(&Consistency::default(), &headers))
    }),
    parser(RequestPart::Header, "Upload-Metadata", |bytes| {
        no_action(tus::describe(&headers(tus::METADATA, bytes)?, 0))
    }),
    parser(RequestPart::Header, "Range", |bytes| {
        let headers = headers(header::RANGE, bytes)?;
        require_some(
            Some(range::requested(&headers, "", 1_000))
                .filter(|params| *params != RequestedRange::Whole),
        )
    }),
    parser(RequestPart::Header, "Holdfast-Timeout-Ms", |bytes| {
        require_some(request::client_timeout(&headers(request::TIMEOUT_MS, bytes)?)?)
    }),
];

impl Parser {
    /// Parses the bytes, and returns the action that would be appended to the log, if any.
    ///
    /// # Errors
    /// The input is invalid. The error is the message that the client would receive.
    pub fn parse(&self, bytes: &[u8]) -> Result<Option<Action>, String> {
        (self.parse)(bytes).map_err(|api_error| api_error.message)
    }
}

type ParseResult = Result<Option<Action>, ApiError>;

const fn parser(part: RequestPart, name: &'static str, parse: fn(&[u8]) -> ParseResult) -> Parser {
    Parser { part, name, parse }
}

const fn body<T: DeserializeOwned>(name: &'static str) -> Parser {
    parser(RequestPart::Body, name, |bytes| no_action(request::parse::<T>(bytes)))
}

const fn query<T: DeserializeOwned>(name: &'static str) -> Parser {
    parser(RequestPart::Query, name, |bytes| no_action(read_query::<T>(bytes)))
}

fn read_query<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ApiError> {
    let uri = Uri::try_from([b"/?", bytes].concat());
    request::query(&uri.map_err(|error| ApiError::malformed(error.to_string()))?)
}

fn to_action(draft: Draft) -> ParseResult {
    Ok(Some(draft.action()?))
}

fn no_action<T, E: Into<ApiError>>(parsed: Result<T, E>) -> ParseResult {
    parsed.map(|_| None).map_err(Into::into)
}

fn require_some<T>(parsed: Option<T>) -> ParseResult {
    parsed.map(|_| None).ok_or_else(|| ApiError::malformed("the input contains no valid value"))
}

fn text(bytes: &[u8]) -> Result<&str, ApiError> {
    str::from_utf8(bytes).map_err(|error| ApiError::malformed(error.to_string()))
}

fn value(bytes: &[u8]) -> Result<HeaderValue, ApiError> {
    HeaderValue::from_bytes(bytes).map_err(|error| ApiError::malformed(error.to_string()))
}

fn headers(name: HeaderName, bytes: &[u8]) -> Result<HeaderMap, ApiError> {
    Ok(HeaderMap::from_iter([(name, value(bytes)?)]))
}
