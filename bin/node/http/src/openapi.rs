//! Serves the OpenAPI document. A test generates the file from the code, so nodes do not build it at run time.

#[cfg(test)]
mod document;

use std::sync::LazyLock;

use axum::{extract::State, http::header, response::IntoResponse};

#[cfg(test)]
pub(crate) use self::document::document;
use super::{Api, request::Params, wire::EmptyQuery};

/// Regenerate with `HOLDFAST_REWRITE=1 cargo test -p http-api --lib openapi`.
const DOCUMENT: &str = include_str!("openapi/document.json");

/// The pattern of a receiver's URL in that file.
pub(crate) const ANY_URL: &str = "^https?://[!-~]+$";
/// The pattern that a node serves instead if it has no `outbound.allow`: HTTPS to a host name.
const PUBLIC_URL: &str = concat!(
    "^https://([A-Za-z0-9]+(-+[A-Za-z0-9]+)*[.])+[A-Za-z]{2,}",
    "(:([0-9]{1,4}|[1-5][0-9]{4}|6[0-4][0-9]{3}))?([/?][A-Za-z0-9._~!$&'()*+,;=:@%/?-]*)?$",
);

crate::api::table! {
    /// Get this OpenAPI 3.1 document.
    get "/v1/openapi.json" => serve {
        tag = "node", security(()),
        responses((status = 200, description = "The OpenAPI document", body = serde_json::Value)),
    }
}

async fn serve(State(api): State<Api>, _: Params<EmptyQuery>) -> impl IntoResponse {
    static FOR_PUBLIC_RECEIVERS: LazyLock<String> =
        LazyLock::new(|| DOCUMENT.replace(ANY_URL, PUBLIC_URL));
    let document =
        if api.allows_private_receivers { DOCUMENT } else { FOR_PUBLIC_RECEIVERS.as_str() };
    ([(header::CONTENT_TYPE, "application/json")], document)
}
