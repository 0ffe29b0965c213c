//! Cluster membership and leadership routes, for owners and admins.
//!
//! A change returns once it is committed. Changes are idempotent, so a client that does not know the outcome can
//! retry.

use axum::{Json, http::StatusCode};
use election::{Micros, NodeId, StoreId};
use engine::{
    clock::utc::rfc3339,
    config::{ClientUrl, HostPort, NODE_ID_MAX},
    service::{Caller, Operator, RequestContext},
};
use replication::{Change, Member, Setting};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, OptionalBody, Params, Segment},
    wire::{EmptyQuery, parse_id, parse_time},
};

super::table! {
    /// Add a node to the cluster.
    ///
    /// It joins as a learner and is promoted to voter automatically once it has caught up.
    post "/v1/admin/cluster/nodes" => add {
        tag = "admin", request_body = AddNode,
        responses((status = 201, description = "The node was added as a learner", body = ClusterChanged)),
    }

    /// Permanently remove a node from the cluster.
    ///
    /// If the node has a different disk id from the one in the request, it is refused with `node_changed`.
    delete "/v1/admin/cluster/nodes/{node}" => remove {
        tag = "admin",
        request_body = Replace,
        params(("node" = schema::NodeNumber, Path, description = "The node id")),
        responses((status = 200, description = "The node is no longer a member", body = ClusterChanged)),
    }

    /// Re-admit a node that lost its disk, with the same id and addresses.
    ///
    /// The node's old data no longer counts, and it rejoins as a learner. If the node already has a different disk id
    /// from the one in the request, nothing changes. With `new_disk`, that is refused with `already_member`, unless the
    /// node has the new disk.
    post "/v1/admin/cluster/nodes/{node}/replace" => replace {
        tag = "admin",
        request_body = ReplaceDisk,
        params(("node" = schema::NodeNumber, Path, description = "The node id")),
        responses((status = 200, description = "The node rejoins as a learner", body = ClusterChanged)),
    }

    /// Change a member's stored addresses.
    ///
    /// The node keeps its data and its vote.
    post "/v1/admin/cluster/nodes/{node}/address" => set_address {
        tag = "admin",
        request_body = SetAddress,
        params(("node" = schema::NodeNumber, Path, description = "The node id")),
        responses((status = 200, description = "The addresses are stored", body = ClusterChanged)),
    }

    /// Drain a node.
    ///
    /// The node does not become leader until it is undrained or restarted. It remains a voter and keeps serving
    /// clients.
    post "/v1/admin/cluster/nodes/{node}/drain" => drain {
        tag = "admin",
        params(("node" = schema::NodeNumber, Path, description = "The node id")),
        responses((status = 204, description = "The node is drained")),
    }

    /// Undrain a node, so that it can become leader again.
    delete "/v1/admin/cluster/nodes/{node}/drain" => undrain {
        tag = "admin",
        params(("node" = schema::NodeNumber, Path, description = "The node id")),
        responses((status = 204, description = "The node is no longer drained")),
    }

    /// Transfer leadership to the given node, or to the best candidate.
    post "/v1/admin/cluster/transfer" => transfer {
        tag = "admin", request_body = Transfer,
        responses((status = 200, description = "The leader is transferring leadership", body = ClusterChanged)),
    }

    /// Get the cluster's failover settings.
    get "/v1/admin/cluster/settings" => cluster_settings {
        tag = "admin",
        responses((status = 200, description = "The settings", body = ClusterSettings)),
    }

    /// Change the failover settings, which control how the cluster handles unresponsive nodes.
    post "/v1/admin/cluster/settings" => set {
        tag = "admin", request_body = SetCluster,
        responses((status = 200, description = "The settings apply to all nodes", body = ClusterChanged)),
    }

    /// Start a fence drill.
    ///
    /// The node that receives this request runs its fence command against the given node, which powers that node off.
    /// The result appears in `GET /v1/cluster`, in `fence.drill` of the receiving node.
    post "/v1/admin/cluster/nodes/{node}/fence" => fence {
        tag = "admin",
        params(("node" = schema::NodeNumber, Path, description = "The id of the node to power off")),
        responses((status = 202, description = "The fence command was started", body = DrillStarted)),
    }

    /// Show the date that the receiving node would confirm, and what that would delete.
    ///
    /// Owners only.
    get "/v1/admin/cluster/confirm-time" => time_to_confirm {
        tag = "admin",
        responses((status = 200, description = "The date and its effect", body = TimeToConfirm)),
    }

    /// Confirm the date on the receiving node's clock.
    ///
    /// That ends its clock gap, and retention permanently deletes what has expired by that date. Below feature level
    /// 17, the leader must receive it. Owners only.
    post "/v1/admin/cluster/confirm-time" => confirm_time {
        tag = "admin", request_body = ConfirmTime,
        responses((status = 200, description = "The node trusts its clock", body = TimeConfirmed)),
    }

    /// End the receiving node's wait for its peers after a reboot.
    ///
    /// Only `holdfast continue-alone` on the node's own host can call this.
    post "/v1/admin/cluster/continue-alone" => continue_alone {
        tag = "admin",
        responses((status = 200, description = "The node does not wait", body = WaitEnded)),
    }

    /// Keep the feature level from rising, so that an upgrade can be undone.
    post "/v1/admin/cluster/hold-level" => hold_level {
        tag = "admin",
        responses((status = 204, description = "The reachable nodes have stored the hold")),
    }

    /// Let the feature level rise once the voters and learners support a higher one.
    post "/v1/admin/cluster/release-level" => release_level {
        tag = "admin",
        responses((status = 204, description = "The reachable nodes have stored the release")),
    }

    /// Drop the secrets that the nodes' seal key cannot open.
    ///
    /// This deletes such second factors, push subscriptions, outgoing webhooks and slash commands. From feature level
    /// 15 on it also ends every session but the caller's, because access tokens are sealed too. Owners only.
    post "/v1/admin/cluster/drop-secrets" => drop_secrets {
        tag = "admin", request_body = DropSecrets,
        responses((status = 204, description = "All remaining secrets can be opened")),
    }
}

async fn add(
    call: RequestContext,
    operator: Operator,
    _: Key,
    Body(params): Body<AddNode>,
) -> Result<(StatusCode, Json<ClusterChanged>), ApiError> {
    if !(1..=NODE_ID_MAX).contains(&params.node) {
        return Err(ApiError::malformed(format!("a node id must be between 1 and {NODE_ID_MAX}")));
    }
    let member = Member {
        node: NodeId(params.node),
        store: params.new_disk.as_deref().map(parse_new_disk_id).transpose()?,
        peer: parse_peer(&params.peer)?,
        client: parse_client(&params.client)?,
    };
    let changed = changed(call.add_node(operator, member).await?)?;
    Ok((StatusCode::CREATED, changed))
}

async fn set_address(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Segment(node): Segment,
    Body(SetAddress { peer, client }): Body<SetAddress>,
) -> Result<Json<ClusterChanged>, ApiError> {
    if peer.is_none() && client.is_none() {
        return Err(ApiError::malformed("specify peer, client or both"));
    }
    let peer = peer.as_deref().map(parse_peer).transpose()?.unwrap_or_default();
    let client = client.as_deref().map(parse_client).transpose()?.unwrap_or_default();
    change(&call, caller, Change::set_address(parse_node_id(&node)?, &peer, &client)).await
}

fn parse_peer(text: &str) -> Result<String, ApiError> {
    let refused = |()| ApiError::malformed(format!("peer must be {}", HostPort::ALLOWED));
    Ok(text.parse::<HostPort>().map_err(refused)?.to_string())
}

fn parse_client(text: &str) -> Result<String, ApiError> {
    let refused = |()| ApiError::malformed(format!("client must be {}", ClientUrl::ALLOWED));
    Ok(text.parse::<ClientUrl>().map_err(refused)?.to_string())
}

async fn remove(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Segment(node): Segment,
    OptionalBody(params): OptionalBody<Replace>,
) -> Result<Json<ClusterChanged>, ApiError> {
    let disk = params.disk.as_deref().map(parse_disk_id).transpose()?;
    changed(call.remove_node(caller, parse_node_id(&node)?, disk).await?)
}

async fn replace(
    call: RequestContext,
    operator: Operator,
    _: Key,
    Segment(node): Segment,
    Body(params): Body<ReplaceDisk>,
) -> Result<Json<ClusterChanged>, ApiError> {
    let lost = params.disk.as_deref().map(parse_disk_id).transpose()?;
    let new = params.new_disk.as_deref().map(parse_new_disk_id).transpose()?;
    changed(call.replace_disk(operator, parse_node_id(&node)?, lost, new).await?)
}

async fn transfer(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Body(params): Body<Transfer>,
) -> Result<Json<ClusterChanged>, ApiError> {
    change(&call, caller, Change::Transfer(params.to.map(NodeId))).await
}

async fn cluster_settings(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<ClusterSettings>, ApiError> {
    let (settings, min_delay_ms) = call.cluster_settings(caller).await?;
    Ok(Json(ClusterSettings {
        auto_shrink: settings.auto_shrink,
        dead_after_ms: settings.dead_after.0 / 1_000,
        solo_after_ms: settings.solo_after.0 / 1_000,
        min_copies: settings.min_copies,
        min_delay_ms,
    }))
}

async fn fence(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(node): Segment,
) -> Result<(StatusCode, Json<DrillStarted>), ApiError> {
    let (by, drill) = call.start_fence_drill(caller, parse_node_id(&node)?, key.id).await?;
    Ok((StatusCode::ACCEPTED, Json(DrillStarted { by: by.0, drill })))
}

async fn time_to_confirm(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<TimeToConfirm>, ApiError> {
    let (node, time_us, (messages, attachments)) = call.time_to_confirm(caller).await?;
    Ok(Json(TimeToConfirm { node: node.0, time: rfc3339(time_us), messages, attachments }))
}

async fn confirm_time(
    call: RequestContext,
    caller: Caller,
    _: Key,
    OptionalBody(ConfirmTime { time }): OptionalBody<ConfirmTime>,
) -> Result<Json<TimeConfirmed>, ApiError> {
    let shown_us = time.map(|time| parse_time("time", &time)).transpose()?;
    let (node, confirmed, time_us) = call.confirm_time(caller, shown_us).await?;
    Ok(Json(TimeConfirmed { node: node.0, confirmed, time: rfc3339(time_us) }))
}

async fn continue_alone(
    call: RequestContext,
    operator: Operator,
    _: Key,
) -> Result<Json<WaitEnded>, ApiError> {
    Ok(Json(WaitEnded { was_waiting: call.continue_alone(operator).await? }))
}

async fn hold_level(call: RequestContext, caller: Caller, _: Key) -> Result<StatusCode, ApiError> {
    call.hold_level(Operator::Account(caller), true).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn release_level(
    call: RequestContext,
    operator: Operator,
    _: Key,
) -> Result<StatusCode, ApiError> {
    call.hold_level(operator, false).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn drop_secrets(
    call: RequestContext,
    caller: Caller,
    key: Key,
    OptionalBody(DropSecrets { keep }): OptionalBody<DropSecrets>,
) -> Result<StatusCode, ApiError> {
    call.drop_secrets(caller, key.id, keep.as_deref()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn set(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Body(params): Body<SetCluster>,
) -> Result<Json<ClusterChanged>, ApiError> {
    let micros = |millis: u64| Micros(millis.saturating_mul(1_000));
    let settings: Vec<Setting> = [
        params.auto_shrink.map(Setting::AutoShrink),
        params.dead_after_ms.map(|millis| Setting::DeadAfter(micros(millis))),
        params.solo_after_ms.map(|millis| Setting::SoloAfter(micros(millis))),
        params.min_copies.map(Setting::MinCopies),
    ]
    .into_iter()
    .flatten()
    .collect();
    changed(call.set_cluster(caller, &settings).await?)
}

async fn drain(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Segment(node): Segment,
) -> Result<StatusCode, ApiError> {
    drain_or_undo(&call, caller, &node, false).await
}

async fn undrain(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Segment(node): Segment,
) -> Result<StatusCode, ApiError> {
    drain_or_undo(&call, caller, &node, true).await
}

async fn drain_or_undo(
    call: &RequestContext,
    caller: Caller,
    node: &str,
    undo: bool,
) -> Result<StatusCode, ApiError> {
    call.drain(caller, parse_node_id(node)?, undo).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn change(
    call: &RequestContext,
    caller: Caller,
    change: Change,
) -> Result<Json<ClusterChanged>, ApiError> {
    changed(call.change_cluster(Operator::Account(caller), change).await?)
}

fn changed(index: u64) -> Result<Json<ClusterChanged>, ApiError> {
    Ok(Json(ClusterChanged { index: index.to_string() }))
}

/// Parses a disk id as shown in the cluster status.
fn parse_disk_id(text: &str) -> Result<StoreId, ApiError> {
    let parsed = u128::from_str_radix(text, 16).ok().filter(|_| text.len() == 32);
    let malformed =
        || ApiError::malformed("a disk id must be 32 hex digits, as shown in the cluster status");
    parsed.map(StoreId).ok_or_else(malformed)
}

/// Zeros stand for no disk, and the highest id marks a change of addresses.
fn parse_new_disk_id(text: &str) -> Result<StoreId, ApiError> {
    let store = Some(parse_disk_id(text)?).filter(|it| !matches!(it.0, 0 | u128::MAX));
    store.ok_or_else(|| ApiError::malformed("new_disk must be a random disk id"))
}

fn parse_node_id(text: &str) -> Result<NodeId, ApiError> {
    let node = parse_id(text).filter(|node| (1..=NODE_ID_MAX).contains(node));
    let malformed =
        || ApiError::malformed(format!("a node id must be between 1 and {NODE_ID_MAX}"));
    node.map(NodeId).ok_or_else(malformed)
}

/// The request body of `POST /v1/admin/cluster/nodes`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct AddNode {
    /// The node id, as in the node's certificate.
    #[cfg_attr(test, schema(value_type = schema::NodeNumber))]
    pub(crate) node: u64,
    /// The address for peer connections: `HOST:PORT`.
    #[cfg_attr(test, schema(example = "chat6.example.org:7410"))]
    pub(crate) peer: String,
    /// The URL for clients.
    #[cfg_attr(test, schema(example = "https://chat6.example.org:7411"))]
    pub(crate) client: String,
    /// The id of the only disk to admit, which needs feature level 19. Default: the first disk that connects.
    #[cfg_attr(test, schema(value_type = Option<schema::DiskId>))]
    pub(crate) new_disk: Option<String>,
}

/// The request body of `POST /v1/admin/cluster/nodes/{node}/replace`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ReplaceDisk {
    /// The id of the lost disk as shown in the cluster status, or 32 zeros if the node has none. Default: the node's
    /// current disk id.
    #[cfg_attr(test, schema(value_type = Option<schema::DiskId>))]
    pub(crate) disk: Option<String>,
    /// The id of the only disk to admit, which needs feature level 19. Default: the first disk that connects.
    #[cfg_attr(test, schema(value_type = Option<schema::DiskId>))]
    pub(crate) new_disk: Option<String>,
}

/// The request body of `POST /v1/admin/cluster/nodes/{node}/address`. An address that is left out stays as it is.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetAddress {
    /// The address for peer connections: `HOST:PORT`.
    #[cfg_attr(test, schema(example = "chat6.example.org:7410"))]
    pub(crate) peer: Option<String>,
    /// The URL for clients.
    #[cfg_attr(test, schema(example = "https://chat6.example.org:7411"))]
    pub(crate) client: Option<String>,
}

/// The disk that is given up when a node is removed.
#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Replace {
    /// Its id as shown in the cluster status, or 32 zeros if the node has none. Default: the node's current disk id.
    #[cfg_attr(test, schema(value_type = Option<schema::DiskId>))]
    pub(crate) disk: Option<String>,
}

/// The response of `POST /v1/admin/cluster/continue-alone`.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct WaitEnded {
    /// Whether the node was waiting. Otherwise nothing has changed.
    was_waiting: bool,
}

/// The request body of `POST /v1/admin/cluster/transfer`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Transfer {
    /// The id of the new leader. Default: the best candidate.
    pub(crate) to: Option<u64>,
}

/// The request body of `POST /v1/admin/cluster/settings`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetCluster {
    /// Whether unresponsive nodes are removed from the voter set, down to a sole voter.
    pub(crate) auto_shrink: Option<bool>,
    /// A voter that does not respond for this many milliseconds is removed from the voter set.
    #[cfg_attr(test, schema(value_type = Option<schema::ClusterTimeout>))]
    pub(crate) dead_after_ms: Option<u64>,
    /// One of the last two voters continues as sole voter after this many milliseconds without a response from the
    /// other.
    #[cfg_attr(test, schema(value_type = Option<schema::ClusterTimeout>))]
    pub(crate) solo_after_ms: Option<u64>,
    /// The minimum number of disks that hold an acknowledged write: 1 or 2. With 2, a sole voter rejects writes.
    #[cfg_attr(test, schema(value_type = Option<schema::MinCopies>))]
    pub(crate) min_copies: Option<u8>,
}

/// The cluster's failover settings.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ClusterSettings {
    /// Whether unresponsive nodes are removed from the voter set.
    pub(crate) auto_shrink: bool,
    /// A voter that does not respond for this long is removed from the voter set.
    pub(crate) dead_after_ms: u64,
    /// One of the last two voters continues as sole voter, or fences the other, after this long without a response.
    pub(crate) solo_after_ms: u64,
    /// The minimum number of disks that hold an acknowledged write.
    pub(crate) min_copies: u8,
    /// The smallest new value of `dead_after_ms` and `solo_after_ms`: four heartbeats of the slowest node.
    pub(crate) min_delay_ms: u64,
}

/// A fence drill that has started.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct DrillStarted {
    /// The node that runs the command.
    pub(crate) by: u64,
    /// The drill's number on that node.
    pub(crate) drill: u64,
}

/// The optional request body of `POST /v1/admin/cluster/confirm-time`.
#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ConfirmTime {
    /// The time that the owner has checked. A node whose clock differs by over five minutes refuses with
    /// `time_differs`.
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    time: Option<String>,
}

/// The optional request body of `POST /v1/admin/cluster/drop-secrets`.
#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct DropSecrets {
    /// The id of the seal key whose secrets are kept. If the voters have another, the request fails with
    /// `seal_key_differs`.
    keep: Option<String>,
}

/// The date that a node would confirm.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TimeToConfirm {
    /// The node that received the request.
    pub(crate) node: u64,
    /// The date.
    #[cfg_attr(test, schema(value_type = schema::Time))]
    pub(crate) time: String,
    /// The number of messages that have expired by that date.
    pub(crate) messages: usize,
    /// The number of attachments whose own retention period has passed by that date.
    pub(crate) attachments: usize,
}

/// The result of confirming a node's clock.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TimeConfirmed {
    /// The node that received the request.
    pub(crate) node: u64,
    /// False if that had no effect.
    pub(crate) confirmed: bool,
    /// The node's current time.
    #[cfg_attr(test, schema(value_type = schema::Time))]
    pub(crate) time: String,
}

/// The result of a cluster change.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(as = Changed))]
pub(crate) struct ClusterChanged {
    /// A log index at which the change is in effect.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    pub(crate) index: String,
}
