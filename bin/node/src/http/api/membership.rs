//! Routes that change the cluster's members and its leader: for owners and admins.
//!
//! A change is answered when it is committed. What is done already is not done again: whoever does not
//! know what came of a request asks the same once more.

use axum::{Json, http::StatusCode};
use election::{Micros, NodeId, StoreId};
use replication::{Change, Member, Setting};

use super::super::{
    error::Refusal,
    request::{Body, Key, Params, Segment},
    wire,
};
use crate::{
    config::{ClientUrl, HostPort, NODE_ID_MAX},
    service::{Call, Caller},
};

super::table! {
    post "/v1/admin/cluster/nodes" => add,
    delete "/v1/admin/cluster/nodes/{node}" => remove,
    post "/v1/admin/cluster/nodes/{node}/replace" => replace,
    post "/v1/admin/cluster/nodes/{node}/drain" => drain,
    delete "/v1/admin/cluster/nodes/{node}/drain" => undrain,
    post "/v1/admin/cluster/transfer" => transfer,
    get "/v1/admin/cluster/settings" => cluster_settings,
    post "/v1/admin/cluster/settings" => set,
    post "/v1/admin/cluster/nodes/{node}/fence" => fence,
    post "/v1/admin/cluster/confirm-time" => confirm_time,
}

/// Admit a node: it learns what there is, and becomes a voter by itself when it has caught up.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/cluster/nodes", tag = "admin", request_body = wire::AddNode,
    responses((status = 201, description = "it is a learner", body = wire::Changed)),
))]
async fn add(
    call: Call,
    caller: Caller,
    _: Key,
    Body(asked): Body<wire::AddNode>,
) -> Result<(StatusCode, Json<wire::Changed>), Refusal> {
    if !(1..=NODE_ID_MAX).contains(&asked.node) {
        return Err(Refusal::malformed(format!("a node's number is 1 to {NODE_ID_MAX}")));
    }
    let allowed = |what: &str, allowed: &str| Refusal::malformed(format!("{what} is {allowed}"));
    let peer: HostPort = asked.peer.parse().map_err(|()| allowed("peer", HostPort::ALLOWED))?;
    let client: ClientUrl =
        asked.client.parse().map_err(|()| allowed("client", ClientUrl::ALLOWED))?;
    let member = Member {
        node: NodeId(asked.node),
        store: None,
        peer: peer.to_string(),
        client: client.to_string(),
    };
    let changed = change(&call, caller, Change::Add(member)).await?;
    Ok((StatusCode::CREATED, changed))
}

/// Have a node leave for good.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/admin/cluster/nodes/{node}", tag = "admin",
    params(("node" = super::NodeNumber, Path, description = "its number")),
    responses((status = 200, description = "it is no member", body = wire::Changed)),
))]
async fn remove(
    call: Call,
    caller: Caller,
    _: Key,
    Segment(node): Segment,
) -> Result<Json<wire::Changed>, Refusal> {
    change(&call, caller, Change::Remove(number(&node)?)).await
}

/// Take a node whose disk is lost for a new one under its old number and addresses: what it had
/// counts no more, and it learns anew. It is done already when the number has another disk by now than
/// the one that the request names.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/cluster/nodes/{node}/replace", tag = "admin",
    request_body = wire::Replace,
    params(("node" = super::NodeNumber, Path, description = "its number")),
    responses((status = 200, description = "it is a learner", body = wire::Changed)),
))]
async fn replace(
    call: Call,
    caller: Caller,
    _: Key,
    Segment(node): Segment,
    Body(asked): Body<wire::Replace>,
) -> Result<Json<wire::Changed>, Refusal> {
    let lost = asked.disk.as_deref().map(disk).transpose()?;
    change(&call, caller, Change::Replace(number(&node)?, lost)).await
}

/// Give leadership to a node, or to the best there is.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/cluster/transfer", tag = "admin", request_body = wire::Transfer,
    responses((status = 200, description = "the leader hands over", body = wire::Changed)),
))]
async fn transfer(
    call: Call,
    caller: Caller,
    _: Key,
    Body(asked): Body<wire::Transfer>,
) -> Result<Json<wire::Changed>, Refusal> {
    change(&call, caller, Change::Transfer(asked.to.map(NodeId))).await
}

/// The cluster's failover settings.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/cluster/settings", tag = "admin",
    responses((status = 200, description = "the settings", body = wire::ClusterSettings)),
))]
async fn cluster_settings(
    call: Call,
    caller: Caller,
    _: Params<wire::Nothing>,
) -> Result<Json<wire::ClusterSettings>, Refusal> {
    let (settings, min_delay_ms) = call.cluster_settings(caller).await?;
    Ok(Json(wire::ClusterSettings {
        auto_shrink: settings.auto_shrink,
        dead_after_ms: settings.dead_after.0 / 1_000,
        solo_after_ms: settings.solo_after.0 / 1_000,
        min_copies: settings.min_copies,
        min_delay_ms,
    }))
}

/// Start a fence drill: the node that receives this request runs its fence command against the named node, which
/// switches that node off. The result appears in `GET /v1/cluster`, in `fence.drill` of the receiving node.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/cluster/nodes/{node}/fence", tag = "admin",
    params(("node" = super::NodeNumber, Path, description = "the node to switch off")),
    responses((status = 202, description = "the command was started", body = wire::DrillStarted)),
))]
async fn fence(
    call: Call,
    caller: Caller,
    key: Key,
    Segment(node): Segment,
) -> Result<(StatusCode, Json<wire::DrillStarted>), Refusal> {
    let (by, drill) = call.start_fence_drill(caller, number(&node)?, key.id).await?;
    Ok((StatusCode::ACCEPTED, Json(wire::DrillStarted { by: by.0, drill })))
}

/// Confirm the clock of the node that receives this request, after a gap of more than seven days. Retention then
/// resumes by that clock. Owners only.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/cluster/confirm-time", tag = "admin",
    responses((status = 200, description = "the node trusts its clock", body = wire::TimeConfirmed)),
))]
async fn confirm_time(
    call: Call,
    caller: Caller,
    _: Key,
) -> Result<Json<wire::TimeConfirmed>, Refusal> {
    let (node, confirmed, time_us) = call.confirm_time(caller).await?;
    Ok(Json(wire::TimeConfirmed { node: node.0, confirmed, time: wire::rfc3339(time_us) }))
}

/// Set what the cluster does by itself when nodes fall silent.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/cluster/settings", tag = "admin", request_body = wire::SetCluster,
    responses((status = 200, description = "all nodes go by it", body = wire::Changed)),
))]
async fn set(
    call: Call,
    caller: Caller,
    _: Key,
    Body(asked): Body<wire::SetCluster>,
) -> Result<Json<wire::Changed>, Refusal> {
    let span = |millis: u64| Micros(millis.saturating_mul(1_000));
    let settings: Vec<Setting> = [
        asked.auto_shrink.map(Setting::AutoShrink),
        asked.dead_after_ms.map(|millis| Setting::DeadAfter(span(millis))),
        asked.solo_after_ms.map(|millis| Setting::SoloAfter(span(millis))),
        asked.min_copies.map(Setting::MinCopies),
    ]
    .into_iter()
    .flatten()
    .collect();
    changed(call.set_cluster(caller, &settings).await?)
}

/// Have a node lead no more until that is undone or it is started again. It stays a voter and serves its
/// clients.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/cluster/nodes/{node}/drain", tag = "admin",
    params(("node" = super::NodeNumber, Path, description = "its number")),
    responses((status = 204, description = "it knows")),
))]
async fn drain(
    call: Call,
    caller: Caller,
    _: Key,
    Segment(node): Segment,
) -> Result<StatusCode, Refusal> {
    drain_or_undo(&call, caller, &node, false).await
}

/// Let a node that was drained lead again.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/admin/cluster/nodes/{node}/drain", tag = "admin",
    params(("node" = super::NodeNumber, Path, description = "its number")),
    responses((status = 204, description = "it knows")),
))]
async fn undrain(
    call: Call,
    caller: Caller,
    _: Key,
    Segment(node): Segment,
) -> Result<StatusCode, Refusal> {
    drain_or_undo(&call, caller, &node, true).await
}

async fn drain_or_undo(
    call: &Call,
    caller: Caller,
    node: &str,
    undo: bool,
) -> Result<StatusCode, Refusal> {
    call.drain(caller, number(node)?, undo).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn change(
    call: &Call,
    caller: Caller,
    change: Change,
) -> Result<Json<wire::Changed>, Refusal> {
    changed(call.change_cluster(caller, change).await?)
}

fn changed(index: u64) -> Result<Json<wire::Changed>, Refusal> {
    Ok(Json(wire::Changed { index: index.to_string() }))
}

/// A disk as the status of the cluster tells it.
fn disk(text: &str) -> Result<StoreId, Refusal> {
    let read = u128::from_str_radix(text, 16).ok().filter(|_| text.len() == 32);
    let malformed = || Refusal::malformed("a disk is 32 digits of hex, as in the cluster's status");
    read.map(StoreId).ok_or_else(malformed)
}

fn number(text: &str) -> Result<NodeId, Refusal> {
    let node = wire::parse_id(text).filter(|node| (1..=NODE_ID_MAX).contains(node));
    let malformed = || Refusal::malformed(format!("a node's number is 1 to {NODE_ID_MAX}"));
    node.map(NodeId).ok_or_else(malformed)
}
