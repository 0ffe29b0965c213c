//! JSON types for cluster membership, settings and consistency checks.

use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

#[cfg(test)]
use super::super::schema::{ClusterTimeout, DecimalId, DiskId, MinCopies, NodeNumber, Time};
use crate::service::verify;

/// The query of `GET /v1/cluster/hash`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(in crate::http) struct HashQuery {
    pub(in crate::http) index: u64,
}

/// A node's state hash at a log index.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct StateHash {
    pub(in crate::http) index: u64,
    pub(in crate::http) hash: String,
}

/// The query of `GET /v1/admin/cluster/bodies`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(in crate::http) struct BodiesQuery {
    /// The range starts after this log index. Default: 0.
    pub(in crate::http) after: Option<u64>,
    /// The range ends at this log index. Default: the end of the log.
    pub(in crate::http) upto: Option<u64>,
}

/// A digest of the message bodies and files in a range of the log.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct BodyDigest {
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
        let hex = |bytes: [u8; 32]| bytes.map(|byte| format!("{byte:02x}")).concat();
        Self { upto, indexes: hex(indexes), contents: hex(contents), corrupt }
    }
}

/// The request body of `POST /v1/admin/cluster/nodes`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct AddNode {
    /// The node id, as in the node's certificate.
    #[cfg_attr(test, schema(value_type = NodeNumber))]
    pub(in crate::http) node: u64,
    /// The address for peer connections: `HOST:PORT`.
    #[cfg_attr(test, schema(example = "chat6.example.org:7410"))]
    pub(in crate::http) peer: String,
    /// The URL for clients.
    #[cfg_attr(test, schema(example = "https://chat6.example.org:7411"))]
    pub(in crate::http) client: String,
}

/// The request body of `POST /v1/admin/cluster/nodes/{node}/replace`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct Replace {
    /// The id of the lost disk, as shown in the cluster status. Default: the node's current disk id.
    #[cfg_attr(test, schema(value_type = Option<DiskId>))]
    pub(in crate::http) disk: Option<String>,
}

/// The request body of `POST /v1/admin/cluster/transfer`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct Transfer {
    /// The id of the new leader. Default: the best candidate.
    pub(in crate::http) to: Option<u64>,
}

/// The request body of `POST /v1/admin/cluster/settings`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct SetCluster {
    /// Whether unresponsive nodes are removed from the voter set, down to a sole voter.
    pub(in crate::http) auto_shrink: Option<bool>,
    /// A voter that does not respond for this many milliseconds is removed from the voter set. Range: 1 to 3600000.
    #[cfg_attr(test, schema(value_type = Option<ClusterTimeout>))]
    pub(in crate::http) dead_after_ms: Option<u64>,
    /// One of the last two voters continues as sole voter after this many milliseconds without a response from the
    /// other. Range: 1 to 3600000.
    #[cfg_attr(test, schema(value_type = Option<ClusterTimeout>))]
    pub(in crate::http) solo_after_ms: Option<u64>,
    /// The minimum number of disks that hold an acknowledged write: 1 or 2. With 2, a sole voter rejects writes.
    #[cfg_attr(test, schema(value_type = Option<MinCopies>))]
    pub(in crate::http) min_copies: Option<u8>,
}

/// The cluster's failover settings.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct ClusterSettings {
    /// Whether unresponsive nodes are removed from the voter set.
    pub(in crate::http) auto_shrink: bool,
    /// A voter that does not respond for this long is removed from the voter set.
    pub(in crate::http) dead_after_ms: u64,
    /// One of the last two voters continues as sole voter, or fences the other, after this long without a response.
    pub(in crate::http) solo_after_ms: u64,
    /// The minimum number of disks that hold an acknowledged write.
    pub(in crate::http) min_copies: u8,
    /// The smallest new value of `dead_after_ms` and `solo_after_ms`: four heartbeats of the slowest node.
    pub(in crate::http) min_delay_ms: u64,
}

/// A fence drill that has started.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct DrillStarted {
    /// The node that runs the command.
    pub(in crate::http) by: u64,
    /// The drill's number on that node.
    pub(in crate::http) drill: u64,
}

/// The result of confirming a node's clock.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct TimeConfirmed {
    /// The node that received the request.
    pub(in crate::http) node: u64,
    /// False if its clock had no unconfirmed gap.
    pub(in crate::http) confirmed: bool,
    /// The node's current time.
    #[cfg_attr(test, schema(value_type = Time))]
    pub(in crate::http) time: String,
}

/// The result of a cluster change.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(as = Changed))]
pub(in crate::http) struct ClusterChanged {
    /// A log index at which the change is in effect.
    #[cfg_attr(test, schema(value_type = DecimalId))]
    pub(in crate::http) index: String,
}
