//! HTTP routes, one file per feature. A file describes its routes in a table at the top, followed by their handlers
//! and JSON types. Each handler turns its request into a service call and the result into JSON.

pub(crate) mod accounts;
pub(crate) mod activity;
pub(crate) mod audit;
pub(crate) mod avatars;
pub(crate) mod backup;
pub(crate) mod bots;
pub(crate) mod buttons;
pub(crate) mod cards;
pub(crate) mod channels;
pub(crate) mod claim_links;
pub(crate) mod closed_dms;
pub(crate) mod cluster;
pub(crate) mod commands;
pub(crate) mod departures;
mod device_snapshots;
pub(crate) mod downloads;
pub(crate) mod email;
pub(crate) mod email_admin;
pub(crate) mod emoji;
pub(crate) mod export;
pub(crate) mod file_limits;
pub(crate) mod files;
pub(crate) mod history;
pub(crate) mod hooks;
pub(crate) mod import;
pub(crate) mod invites;
pub(crate) mod ldap;
pub(crate) mod link_previews;
pub(crate) mod membership;
pub(crate) mod messages;
pub(crate) mod notices;
pub(crate) mod notifications;
pub(crate) mod offboarding;
pub(crate) mod offsite;
pub(crate) mod password_resets;
pub(crate) mod pins;
pub(crate) mod preferences;
pub(crate) mod presence;
mod problems;
pub(crate) mod profiles;
pub(crate) mod push;
pub(crate) mod quotas;
pub(crate) mod reactions;
pub(crate) mod read_markers;
pub(crate) mod saved;
pub(crate) mod scheduled;
pub(crate) mod search;
pub(crate) mod second_factor;
pub(crate) mod sessions;
pub(crate) mod settings;
pub(crate) mod sso;
pub(crate) mod team;
pub(crate) mod threads;
pub(crate) mod tokens;
pub(crate) mod undo;
pub(crate) mod user_groups;
pub(crate) mod users;
pub(crate) mod webhooks;

use axum::{Router, extract::Request, handler::Handler, response::Response, routing::get};
use futures_util::future::BoxFuture;
#[cfg(test)]
use utoipa::{OpenApi, openapi::OpenApi as Description};

use super::{Api, metrics, openapi, web_client, ws};
#[cfg(test)]
use super::{
    error::ErrorBody,
    schema::{
        DecimalId, EraseWithin, FileBytes, Glob, Limit, Name, NodeNumber, PreferenceKey,
        SearchText, Seq, Text, UploadMetadata,
    },
};

/// The routes of one file.
pub(crate) struct Table {
    pub(crate) add_to: fn(Router<Api>) -> Router<Api>,
    #[cfg(test)]
    pub(crate) describe: fn() -> Description,
    pub(crate) rows: &'static [Row],
}

pub(crate) struct Row {
    /// In lowercase.
    pub(crate) method: &'static str,
    pub(crate) path: &'static str,
    pub(crate) access: &'static [crate::access::Access],
}

/// A type-erased handler, so that axum's layers are compiled once instead of once per route.
#[derive(Clone)]
pub(crate) struct BoxedHandler(pub(crate) fn(Request, Api) -> BoxFuture<'static, Response>);

impl Handler<Self, Api> for BoxedHandler {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, api: Api) -> Self::Future {
        self.0(request, api)
    }
}

/// Defines a file's `TABLE` from one list of routes. It feeds the router, the OpenAPI document and the tests that
/// iterate over all routes. A route's doc comment and the arguments in its braces go to `#[utoipa::path]`, which only
/// tests compile. The flags `[guest, socket, gzip]` after its handler are those of [`crate::access::Access`].
macro_rules! table {
    ($($(#[doc = $doc:tt])+ $method:ident $path:literal => $handler:ident $([$($flag:ident),+])? { $($description:tt)+ })+) => {
        pub(crate) const TABLE: $crate::api::Table = $crate::api::Table {
            add_to: |router| router$(.route($path, axum::routing::$method(
                $crate::api::BoxedHandler(|request, api| axum::handler::Handler::call($handler, request, api))
            )))+,
            #[cfg(test)]
            describe: || {
                $(
                    $(#[doc = $doc])+
                    #[utoipa::path($method, path = $path, $($description)+)]
                    #[expect(dead_code, reason = "the attribute needs a function, whose name is the operation id")]
                    fn $handler() {}
                )+
                #[derive(utoipa::OpenApi)]
                #[openapi(paths($($handler),+))]
                struct ApiDoc;
                <ApiDoc as utoipa::OpenApi>::openapi()
            },
            rows: &[$($crate::api::Row {
                method: stringify!($method),
                path: $path,
                access: &[$($($crate::access::flag!($flag)),+)?],
            }),+],
        };
    };
}
pub(crate) use table;

const TABLES: &[Table] = &[
    metrics::TABLE,
    openapi::TABLE,
    ws::TABLE,
    accounts::TABLE,
    activity::TABLE,
    audit::TABLE,
    avatars::TABLE,
    backup::TABLE,
    bots::TABLE,
    buttons::TABLE,
    channels::TABLE,
    departures::TABLE,
    claim_links::TABLE,
    closed_dms::TABLE,
    cluster::TABLE,
    commands::TABLE,
    device_snapshots::TABLE,
    email::TABLE,
    email_admin::TABLE,
    emoji::TABLE,
    export::TABLE,
    downloads::TABLE,
    file_limits::TABLE,
    files::TABLE,
    history::TABLE,
    hooks::TABLE,
    import::TABLE,
    invites::TABLE,
    ldap::TABLE,
    membership::TABLE,
    messages::TABLE,
    notices::TABLE,
    scheduled::TABLE,
    notifications::TABLE,
    user_groups::TABLE,
    offboarding::TABLE,
    offsite::TABLE,
    password_resets::TABLE,
    pins::TABLE,
    link_previews::TABLE,
    preferences::TABLE,
    presence::TABLE,
    profiles::TABLE,
    push::TABLE,
    quotas::TABLE,
    reactions::TABLE,
    read_markers::TABLE,
    saved::TABLE,
    search::TABLE,
    second_factor::TABLE,
    sessions::TABLE,
    settings::TABLE,
    sso::TABLE,
    team::TABLE,
    threads::TABLE,
    tokens::TABLE,
    undo::TABLE,
    users::TABLE,
    webhooks::TABLE,
];

/// Returns the routes of the API, of Slack's API, of MCP and of the web client.
pub(crate) fn routes() -> Router<Api> {
    let web_client_routes = Router::new()
        .route("/", get(web_client::index))
        .route("/service-worker.js", get(web_client::service_worker))
        .route(engine::service::sso::CALLBACK_PATH, get(web_client::sso_callback))
        .route("/assets/{*name}", get(web_client::asset));
    let routes = web_client_routes.merge(crate::slack::routes()).merge(crate::mcp::routes());
    TABLES.iter().fold(routes, |router, table| (table.add_to)(router))
}

/// Collects the OpenAPI descriptions of all routes.
#[cfg(test)]
pub(crate) fn description() -> Description {
    #[derive(OpenApi)]
    #[openapi(components(schemas(
        ErrorBody,
        DecimalId,
        EraseWithin,
        FileBytes,
        Glob,
        Limit,
        Name,
        NodeNumber,
        PreferenceKey,
        SearchText,
        Seq,
        Text,
        UploadMetadata
    )))]
    struct Shared;

    TABLES.iter().fold(Shared::openapi(), |all, table| all.merge_from((table.describe)()))
}

/// Method and path of every route.
#[cfg(test)]
pub(crate) fn rows() -> impl Iterator<Item = (&'static str, &'static str)> {
    all_rows().map(|row| (row.method, row.path))
}

pub(crate) fn all_rows() -> impl Iterator<Item = &'static Row> {
    TABLES.iter().flat_map(|table| table.rows)
}
