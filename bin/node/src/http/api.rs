//! HTTP routes, one file per resource. Each handler turns its request into a service call and the result into a
//! `wire` type. Routes are listed in the table at the top of each file and documented on their handlers.

mod account;
mod admin;
mod avatar_emoji;
mod backup;
mod channel;
mod cluster;
mod file;
mod membership;
pub(super) mod message;
mod message_action;
mod search;
mod settings;

use axum::{Router, extract::Request, handler::Handler, response::Response, routing::get};
use futures_util::future::BoxFuture;
#[cfg(test)]
use utoipa::{OpenApi, openapi::OpenApi as Description};

use super::{Api, events, metrics, openapi, web_client};
#[cfg(test)]
use super::{
    error::ErrorBody,
    schema::{
        DecimalId, EraseWithin, FileBytes, Glob, Limit, Name, NodeNumber, PreferenceKey,
        SearchText, Seq, UploadMetadata,
    },
};

/// The routes of one file.
pub(super) struct Table {
    add_to: fn(Router<Api>) -> Router<Api>,
    #[cfg(test)]
    describe: fn() -> Description,
    /// The method and path of each route.
    #[cfg(test)]
    rows: &'static [(&'static str, &'static str)],
}

/// A type-erased handler, so that axum's layers are compiled once instead of once per route.
#[derive(Clone)]
pub(super) struct Boxed(fn(Request, Api) -> BoxFuture<'static, Response>);

impl Handler<Self, Api> for Boxed {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, api: Api) -> Self::Future {
        self.0(request, api)
    }
}

/// Defines a file's `TABLE` from one list of routes. It feeds the router, the OpenAPI document (with
/// `#[utoipa::path]` on each handler) and the tests that iterate over all routes.
macro_rules! table {
    ($($method:ident $path:literal => $($handler:ident)::+,)+) => {
        #[cfg(test)]
        #[derive(utoipa::OpenApi)]
        #[openapi(paths($($($handler)::+),+))]
        struct Described;

        pub(in crate::http) const TABLE: $crate::http::api::Table = $crate::http::api::Table {
            add_to: |router| router$(.route($path, axum::routing::$method(
                $crate::http::api::Boxed(|request, api| axum::handler::Handler::call($($handler)::+, request, api))
            )))+,
            #[cfg(test)]
            describe: <Described as utoipa::OpenApi>::openapi,
            #[cfg(test)]
            rows: &[$((stringify!($method), $path)),+],
        };
    };
}
use table;

table! {
    get "/metrics" => metrics::guarded,
    get "/v1/openapi.json" => openapi::serve,
    get "/v1/events" => events::upgrade,
}

const TABLES: &[Table] = &[
    TABLE,
    account::TABLE,
    backup::TABLE,
    channel::TABLE,
    cluster::TABLE,
    avatar_emoji::TABLE,
    file::TABLE,
    membership::TABLE,
    message::TABLE,
    search::TABLE,
    settings::TABLE,
    message_action::TABLE,
    admin::TABLE,
];

/// Returns the routes of the API and the web client.
pub(super) fn routes() -> Router<Api> {
    let page = Router::new()
        .route("/", get(web_client::index))
        .route("/assets/{*name}", get(web_client::asset));
    TABLES.iter().fold(page, |router, table| (table.add_to)(router))
}

/// Collects the OpenAPI descriptions of all handlers.
#[cfg(test)]
pub(super) fn described() -> Description {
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
        UploadMetadata
    )))]
    struct Shared;

    TABLES.iter().fold(Shared::openapi(), |all, table| all.merge_from((table.describe)()))
}

/// Method and path of every route.
#[cfg(test)]
pub(super) fn rows() -> impl Iterator<Item = (&'static str, &'static str)> {
    TABLES.iter().flat_map(|table| table.rows).copied()
}
