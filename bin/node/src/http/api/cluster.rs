//! Health checks, cluster status and consistency checks.

use axum::{Json, extract::State, http::HeaderName, response::IntoResponse};

use super::{
    super::{error::ApiError, request::Params, web_client, wire},
    Api,
};
use crate::{
    clock,
    service::{Caller, ClusterView, RequestContext},
};

super::table! {
    get "/healthz" => health,
    get "/readyz" => ready,
    get "/v1/cluster" => status,
    get "/v1/cluster/hash" => hash,
    get "/v1/admin/cluster/bodies" => bodies,
}

/// The host's wall clock, which may be wrong.
const HOST_TIME: HeaderName = HeaderName::from_static("holdfast-host-time");

/// Check that the process is alive.
#[cfg_attr(test, utoipa::path(
    get, path = "/healthz", tag = "node", security(()),
    responses((status = 200, description = "The process is alive", body = String, content_type = "text/plain")),
))]
async fn health() -> &'static str {
    "ok\n"
}

/// Check that the node is ready: it knows a leader and has caught up.
///
/// The `Holdfast-Host-Time` header contains the host's wall clock, which may be wrong.
#[cfg_attr(test, utoipa::path(
    get, path = "/readyz", tag = "node", security(()),
    responses((status = 200, description = "The node is ready", body = String, content_type = "text/plain")),
))]
async fn ready(State(api): State<Api>) -> impl IntoResponse {
    let readiness = api.service.readiness().map(|()| "ready\n").map_err(ApiError::from);
    ([(HOST_TIME, wire::rfc3339(clock::host_us()))], readiness)
}

/// Get the cluster status as this node sees it. Works without a quorum.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/cluster", tag = "node",
    responses((status = 200, description = "The cluster status", body = ClusterView)),
))]
async fn status(
    State(api): State<Api>,
    _caller: Caller,
    _: Params<wire::EmptyQuery>,
) -> Json<ClusterView> {
    Json(web_client::cluster(&api.service))
}

/// Get this node's state hash at a log index.
///
/// Use it to compare nodes at the same index. A lagging node waits until the request's deadline to reach the index.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/cluster/hash", tag = "node", params(wire::HashQuery),
    responses(
        (status = 200, description = "The state hash", body = wire::StateHash),
        (status = 404, description = "The node no longer has the hash for this index"),
    ),
))]
async fn hash(
    call: RequestContext,
    _caller: Caller,
    Params(query): Params<wire::HashQuery>,
) -> Result<Json<wire::StateHash>, ApiError> {
    let (index, hash) = (query.index, call.hash_at(query.index).await?);
    Ok(Json(wire::StateHash { index, hash: format!("{hash:016x}") }))
}

/// Get a digest of the message bodies and files that this node stores for a range of the log.
///
/// Use it to compare nodes. Owners and admins only. The response may cover only part of the range; continue after
/// its `upto`.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/cluster/bodies", tag = "admin", params(wire::BodiesQuery),
    responses((status = 200, description = "The digest", body = wire::BodyDigest)),
))]
async fn bodies(
    call: RequestContext,
    caller: Caller,
    Params(range): Params<wire::BodiesQuery>,
) -> Result<Json<wire::BodyDigest>, ApiError> {
    let (after, upto) = (range.after.unwrap_or(0), range.upto.unwrap_or(u64::MAX));
    Ok(Json(call.body_digest(caller, after, upto).await?.into()))
}
