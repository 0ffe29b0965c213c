//! The routes of HTTP and JSON, one file per kind of thing. Each handler reads its request into a
//! call of the service, and the answer into the JSON of `wire`. A route stands in the table at the head of its
//! handler's file, and is described at the handler.

mod account;
mod backup;
mod channel;
mod cluster;
mod face;
mod file;
mod membership;
pub(super) mod message;
mod search;
mod settings;
mod talk;
mod team;

use axum::{Router, extract::Request, handler::Handler, response::Response, routing::get};
use futures_util::future::BoxFuture;
#[cfg(test)]
use utoipa::{OpenApi, openapi::OpenApi as Description};

use super::{Api, events, openapi, page, scrape};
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
    /// Method and path of each.
    #[cfg(test)]
    rows: &'static [(&'static str, &'static str)],
}

/// Any handler as one type: axum's layers around a handler are then compiled once, and not for each route.
#[derive(Clone)]
pub(super) struct Boxed(fn(Request, Api) -> BoxFuture<'static, Response>);

impl Handler<Self, Api> for Boxed {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, api: Api) -> Self::Future {
        self.0(request, api)
    }
}

/// Makes a file's `TABLE` of one list: for the router, for the description (`#[utoipa::path]` at each handler),
/// and for the tests that walk all routes.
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
    get "/metrics" => scrape::guarded,
    get "/v1/openapi.json" => openapi::serve,
    get "/v1/events" => events::upgrade,
}

const TABLES: &[Table] = &[
    TABLE,
    account::TABLE,
    backup::TABLE,
    channel::TABLE,
    cluster::TABLE,
    face::TABLE,
    file::TABLE,
    membership::TABLE,
    message::TABLE,
    search::TABLE,
    settings::TABLE,
    talk::TABLE,
    team::TABLE,
];

/// Every path of the API, and the page.
pub(super) fn routes() -> Router<Api> {
    let page =
        Router::new().route("/", get(page::index)).route("/assets/{*name}", get(page::asset));
    TABLES.iter().fold(page, |router, table| (table.add_to)(router))
}

/// The description of every path of the API, as its handler gives it.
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
