//! Health checks, cluster status and consistency checks.

use axum::{Json, extract::State, http::HeaderName, response::IntoResponse};
use engine::{
    clock,
    clock::utc::rfc3339,
    service::{Caller, ClusterView, NodeFinding, Operator, RequestContext, TimelineEvent, verify},
};
use serde::{Deserialize, Serialize};

use crate::{api::Api, error::ApiError, request::Params, web_client, wire::EmptyQuery};

super::table! {
    /// Check that the process is alive.
    get "/healthz" => health {
        tag = "node", security(()),
        responses((status = 200, description = "The process is alive", body = String, content_type = "text/plain")),
    }

    /// Check that the node is ready: it knows a leader and has caught up.
    ///
    /// The `Holdfast-Host-Time` header contains the host's wall clock, which may be wrong.
    get "/readyz" => ready {
        tag = "node", security(()),
        responses((status = 200, description = "The node is ready", body = String, content_type = "text/plain")),
    }

    /// Get the cluster status as this node sees it. Works without a quorum.
    get "/v1/cluster" => status [guest, socket] {
        tag = "node",
        responses((status = 200, description = "The cluster status", body = ClusterView)),
    }

    /// List the last 100 failures, failovers and recoveries, oldest first. Works without a quorum.
    ///
    /// Nodes keep these events only in memory. Each observes them itself, so their times differ slightly between nodes.
    get "/v1/cluster/timeline" => timeline {
        tag = "node",
        responses((status = 200, description = "The events", body = ClusterTimeline)),
    }

    /// Get this node's state hash at a log index.
    ///
    /// Use it to compare nodes at the same index. A lagging node waits until the request's deadline to reach the index.
    get "/v1/cluster/hash" => hash {
        tag = "node", params(HashQuery),
        responses(
            (status = 200, description = "The state hash", body = StateHash),
            (status = 404, description = "The node no longer has the hash for this index"),
        ),
    }

    /// Get a digest of the message bodies and files that this node stores for a range of the log.
    ///
    /// Use it to compare nodes. Owners and admins only. The response may cover only part of the range; continue after
    /// its `upto`.
    get "/v1/admin/cluster/bodies" => bodies {
        tag = "admin", params(BodiesQuery),
        responses((status = 200, description = "The digest", body = BodyDigest)),
    }

    /// Check this node's state against the rules of policy, such as that a guest is no moderator.
    ///
    /// Owners and admins only. A violation shows a bug, but does not keep a node from starting.
    get "/v1/admin/cluster/policy" => policy {
        tag = "admin",
        responses((status = 200, description = "The violations", body = PolicyCheck)),
    }

    /// List the findings about this node and the team.
    ///
    /// Owners and admins only. Unlike the findings in `GET /v1/cluster`, these name people, addresses and messages.
    get "/v1/admin/cluster/findings" => findings {
        tag = "admin",
        responses((status = 200, description = "The problems", body = NodeFindings)),
    }
}

/// The host's wall clock, which may be wrong.
const HOST_TIME: HeaderName = HeaderName::from_static("holdfast-host-time");

async fn health() -> &'static str {
    "ok\n"
}

async fn ready(State(api): State<Api>) -> impl IntoResponse {
    let readiness = api.service.readiness().map(|()| "ready\n").map_err(ApiError::from);
    ([(HOST_TIME, rfc3339(clock::host_us()))], readiness)
}

async fn status(
    State(api): State<Api>,
    operator: Operator,
    _: Params<EmptyQuery>,
) -> Json<ClusterView> {
    let status = web_client::cluster(&api.service);
    Json(match operator {
        Operator::Host => api.service.with_peer_addresses(status),
        Operator::Account(caller) if caller.is_guest => status.for_guests(),
        Operator::Account(_) => status,
    })
}

async fn timeline(
    State(api): State<Api>,
    _caller: Caller,
    _: Params<EmptyQuery>,
) -> Json<ClusterTimeline> {
    Json(ClusterTimeline { items: api.service.timeline() })
}

async fn hash(
    call: RequestContext,
    _caller: Caller,
    Params(query): Params<HashQuery>,
) -> Result<Json<StateHash>, ApiError> {
    let (index, hash) = (query.index, call.hash_at(query.index).await?);
    Ok(Json(StateHash { index, hash: format!("{hash:016x}") }))
}

async fn bodies(
    call: RequestContext,
    caller: Caller,
    Params(range): Params<BodiesQuery>,
) -> Result<Json<BodyDigest>, ApiError> {
    let (after, upto) = (range.after.unwrap_or(0), range.upto.unwrap_or(u64::MAX));
    Ok(Json(call.body_digest(caller, after, upto).await?.into()))
}

async fn policy(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<PolicyCheck>, ApiError> {
    Ok(Json(PolicyCheck { violations: call.policy_violations(caller).await? }))
}

async fn findings(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<NodeFindings>, ApiError> {
    Ok(Json(NodeFindings { findings: call.node_findings(caller).await? }))
}

/// The cluster's recent failures, failovers and recoveries.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ClusterTimeline {
    /// The events, oldest first.
    items: Vec<TimelineEvent>,
}

/// The result of a node's own checks.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct NodeFindings {
    /// Empty if the node has found no problem.
    findings: Vec<NodeFinding>,
}

/// The result of checking a node's state against the rules of policy.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct PolicyCheck {
    /// Each broken rule, in English, with the ids that break it.
    violations: Vec<String>,
}

/// The query of `GET /v1/cluster/hash`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct HashQuery {
    pub(crate) index: u64,
}

/// A node's state hash at a log index.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct StateHash {
    pub(crate) index: u64,
    pub(crate) hash: String,
}

/// The query of `GET /v1/admin/cluster/bodies`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct BodiesQuery {
    /// The range starts after this log index. Default: 0.
    pub(crate) after: Option<u64>,
    /// The range ends at this log index. Default: the end of the log.
    pub(crate) upto: Option<u64>,
}

/// A digest of the message bodies and files in a range of the log.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct BodyDigest {
    /// The last log index that the digest covers.
    upto: u64,
    /// SHA-256 of the indexes of the entries that are not deleted. Contents are comparable only if this is equal.
    indexes: String,
    /// SHA-256 of the contents of these entries.
    contents: String,
    /// The first entry that is missing, damaged, or not the body of its message; null if there is none.
    corrupt: Option<u64>,
}

impl From<verify::BodyDigest> for BodyDigest {
    fn from(verify::BodyDigest { upto, indexes, contents, corrupt }: verify::BodyDigest) -> Self {
        Self { upto, indexes: hex::encode(indexes), contents: hex::encode(contents), corrupt }
    }
}
