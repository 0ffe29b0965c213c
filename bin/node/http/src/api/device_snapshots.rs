//! The rules for the copy of recent messages that a client may keep on its device.

use axum::Json;
use engine::clock::utc::rfc3339;
use serde::Serialize;

use crate::{auth::Reader, error::ApiError, request::Params, wire::ReadQuery};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    /// Get the rules for keeping messages on a device.
    ///
    /// A client deletes its copy `erase_within` seconds after its last contact, or when its session ends. Guests keep none.
    get "/v1/me/snapshot-policy" => snapshot_policy {
        tag = "account", params(Fresh),
        responses((status = 200, description = "The rules for your session", body = SnapshotPolicy)),
    }
}

async fn snapshot_policy(
    Reader { caller, call }: Reader,
    _: Params<ReadQuery>,
) -> Result<Json<SnapshotPolicy>, ApiError> {
    let policy = call.snapshot_policy(caller)?;
    Ok(Json(SnapshotPolicy {
        allowed: policy.is_allowed,
        cluster_id: format!("{:032x}", policy.cluster_id),
        erase_within: policy.erase_within_s,
        session_expires: rfc3339(policy.session_expires_us),
        retention: policy.retention_s,
    }))
}

/// Whether a session may keep messages on its device, and for how long.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct SnapshotPolicy {
    /// False if an owner has turned `device_snapshots` off.
    allowed: bool,
    /// A copy from a cluster with another id is not of this team.
    cluster_id: String,
    #[cfg_attr(test, schema(value_type = schema::EraseWithin))]
    erase_within: u64,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    session_expires: String,
    /// The retention period of direct messages in seconds; absent if they are kept forever. Each channel has its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
}
