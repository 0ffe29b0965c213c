//! Full-text message search.

use axum::Json;

#[cfg(test)]
use super::super::request::Fresh;
use super::super::{auth::Reader, error::ApiError, request::Params, wire};

super::table! {
    get "/v1/search" => search,
}

/// Search messages.
///
/// Searches your conversations and all public channels, newest first. A page may have fewer items than requested,
/// or none, and still have a `next` cursor. Only a page without `next` is the last one.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/search", tag = "message", params(Fresh, wire::SearchQuery),
    responses((status = 200, description = "A page of results", body = wire::Page<wire::SearchResult>)),
))]
async fn search(
    Reader { caller, call }: Reader,
    Params(query): Params<wire::SearchQuery>,
) -> Result<Json<wire::Page<wire::SearchResult>>, ApiError> {
    let (items, next) = call.search(caller, &query.into()).await?;
    let items = items.into_iter().map(wire::SearchResult::from).collect();
    Ok(Json(wire::Page { items, next: next.map(|id| id.to_string()) }))
}
