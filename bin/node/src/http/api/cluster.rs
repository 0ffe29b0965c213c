//! The node and its cluster: alive, ready, status.

use axum::{Json, extract::State, http::HeaderName, response::IntoResponse};

use super::{
    super::{error::Refusal, page, request::Params, wire},
    Api,
};
use crate::{
    clock,
    service::{Call, Caller, ClusterView},
};

super::table! {
    get "/healthz" => health,
    get "/readyz" => ready,
    get "/v1/cluster" => status,
    get "/v1/cluster/hash" => hash,
    get "/v1/admin/cluster/bodies" => bodies,
}

/// What the clock of this node's host shows, be it wrong.
const HOST_TIME: HeaderName = HeaderName::from_static("holdfast-host-time");

/// The process lives.
#[cfg_attr(test, utoipa::path(
    get, path = "/healthz", tag = "node", security(()),
    responses((status = 200, description = "alive", body = String, content_type = "text/plain")),
))]
async fn health() -> &'static str {
    "ok\n"
}

/// The node knows a leader and has caught up. `Holdfast-Host-Time` is what the clock of its host shows, be
/// it wrong.
#[cfg_attr(test, utoipa::path(
    get, path = "/readyz", tag = "node", security(()),
    responses((status = 200, description = "ready", body = String, content_type = "text/plain")),
))]
async fn ready(State(api): State<Api>) -> impl IntoResponse {
    let readiness = api.service.readiness().map(|()| "ready\n").map_err(Refusal::from);
    ([(HOST_TIME, wire::rfc3339(clock::host_us()))], readiness)
}

/// The cluster as this node sees it. It needs no quorum.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/cluster", tag = "node",
    responses((status = 200, description = "the cluster", body = ClusterView)),
))]
async fn status(
    State(api): State<Api>,
    _caller: Caller,
    _: Params<wire::Nothing>,
) -> Json<ClusterView> {
    Json(page::cluster(&api.service))
}

/// The running hash of this node's state behind the entry at an index, so that nodes can be
/// compared at the same one. A node that is behind has until the request's deadline to get there.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/cluster/hash", tag = "node", params(wire::HashQuery),
    responses(
        (status = 200, description = "the hash", body = wire::StateHash),
        (status = 404, description = "no longer known"),
    ),
))]
async fn hash(
    call: Call,
    _caller: Caller,
    Params(asked): Params<wire::HashQuery>,
) -> Result<Json<wire::StateHash>, Refusal> {
    let (index, hash) = (asked.index, call.hash_at(asked.index).await?);
    Ok(Json(wire::StateHash { index, hash: format!("{hash:016x}") }))
}

/// A digest of the message bodies and files that this node holds in a range of the log, so that nodes can be
/// compared. For owners and admins. The response may cover less than the range: continue after its `upto`.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/cluster/bodies", tag = "admin", params(wire::BodiesQuery),
    responses((status = 200, description = "the digest", body = wire::BodyDigest)),
))]
async fn bodies(
    call: Call,
    caller: Caller,
    Params(range): Params<wire::BodiesQuery>,
) -> Result<Json<wire::BodyDigest>, Refusal> {
    let (after, upto) = (range.after.unwrap_or(0), range.upto.unwrap_or(u64::MAX));
    Ok(Json(call.body_digest(caller, after, upto).await?.into()))
}
