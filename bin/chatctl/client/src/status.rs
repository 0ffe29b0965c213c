//! The status of a cluster and its nodes.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{NodeFinding, lenient::or_default};

/// The cluster as one of its nodes sees it.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ClusterStatus {
    /// The cluster's name.
    pub cluster: String,
    /// The leader's id, when one is known.
    #[serde(default)]
    pub leader: Option<u64>,
    /// The newest term.
    #[serde(default)]
    pub term: u64,
    /// `majority`, `pair`, `armed`, `fenced` or `solo`.
    #[serde(default)]
    pub mode: String,
    /// The feature level that all nodes support.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<u16>,
    /// The maximal sets of voters whose simultaneous failure is currently tolerated.
    #[serde(default)]
    pub survives: Vec<Vec<u64>>,
    /// Every node in the cluster's configuration.
    #[serde(default)]
    pub nodes: Vec<NodeStatus>,
    /// The responding node.
    #[serde(default, deserialize_with = "or_default")]
    pub node: u64,
    /// Whether there is a leader with a responsive quorum.
    #[serde(default, deserialize_with = "or_default")]
    pub serves: bool,
    /// One sentence on the failures that are tolerated, or on how to restore chat.
    #[serde(default, deserialize_with = "or_default")]
    pub summary: String,
    /// The least number of disks that hold an acknowledged write.
    #[serde(default, deserialize_with = "or_default")]
    pub copies: u64,
    /// The minimal sets of nodes that restore chat when started.
    #[serde(default, deserialize_with = "or_default")]
    pub needs: Vec<Vec<u64>>,
    /// Whether chat is down until an operator runs `holdfast recover`.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "std::ops::Not::not")]
    pub needs_recovery: bool,
    /// The conditions on any node that need an operator.
    #[serde(default, deserialize_with = "or_default")]
    pub findings: Vec<NodeFinding>,
    /// The faults whose cause the responding node knows.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<NodeProblem>,
    /// The nodes that wait to be admitted.
    #[serde(default, deserialize_with = "or_default")]
    pub joiners: Vec<u64>,
    /// The members whose history has forked.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub forks: Vec<Fork>,
    /// The seconds by which the responding node's clock is ahead of the cluster's time.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub clock_difference_s: Option<i64>,
    /// The team's public URL.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub public: Option<String>,
    /// The responding node's public certificate.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub public_certificate: Option<PublicCertificate>,
    /// The state of ACME issuance, if the responding node uses it.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub acme: Option<AcmeStatus>,
    /// The ids of the seal keys that the cluster's secrets need.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub seal_keys: Vec<String>,
    /// The responding node's scheduled backups, if it takes any.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,
    /// The off-site backups, if they are on.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub offsite: Option<OffsiteStatus>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// One node of [`ClusterStatus`]. Fields may be `None` for an unreachable node.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct NodeStatus {
    /// Its id.
    pub id: u64,
    /// `leader`, `follower`, `candidate`, `learner` or `absent`.
    #[serde(default)]
    pub role: String,
    /// Whether the responding node can reach it.
    #[serde(default)]
    pub reachable: bool,
    /// Its commit index.
    #[serde(default)]
    pub commit: Option<u64>,
    /// The last index applied to its state.
    #[serde(default)]
    pub applied: Option<u64>,
    /// The last entry on its disk.
    #[serde(default)]
    pub durable: Option<u64>,
    /// Entries behind the leader.
    #[serde(default)]
    pub lag: Option<u64>,
    /// Its software version.
    #[serde(default)]
    pub version: Option<String>,
    /// The public address of its API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// `voter`, `learner`, or `known` for a node that rejoins when it returns.
    #[serde(default, deserialize_with = "or_default")]
    pub part: String,
    /// The newest term that it knows.
    #[serde(default, deserialize_with = "or_default")]
    pub term: u64,
    /// Whether it is drained, and so does not lead.
    #[serde(default, deserialize_with = "or_default")]
    pub draining: bool,
    /// Whether its version does not support the cluster's feature level.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "std::ops::Not::not")]
    pub too_old: bool,
    /// Its free disk space: `enough`, `low` or `full`.
    #[serde(default, deserialize_with = "or_default")]
    pub room: Option<String>,
    /// The random id of its data directory.
    #[serde(default, deserialize_with = "or_default")]
    pub disk: Option<String>,
    /// The bytes that its state transfer has copied so far.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub copied_bytes: Option<u64>,
    /// An unconfirmed jump of its clock.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub clock_gap: Option<ClockGap>,
    /// The state of its fence command, if it has one.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub fence: Option<FenceStatus>,
    /// The id of its seal key.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub seal_key: Option<String>,
    /// Its links to the other nodes.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkStatus>,
    /// The median time of its recent fsyncs.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub fsync_ms: Option<f64>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The scheduled backups of one node.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct BackupStatus {
    /// The interval between backups, in seconds.
    pub every_s: u64,
    /// The number of backups that are kept.
    pub keep: u64,
    /// The time of the newest verified backup, in RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_success: Option<String>,
    /// The size of that backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
    /// The number of failures since that backup, or since the node started.
    pub failures: u32,
    /// The reason for the last of these failures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The number of missing or damaged pieces that were written again since the node started.
    #[serde(default)]
    pub repaired_pieces: u64,
    /// The file names of restore points that can no longer be restored.
    #[serde(default)]
    pub broken_points: Vec<String>,
}

/// The state of the cluster's ACME certificate.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct AcmeStatus {
    /// The host name that the certificate is for.
    pub name: String,
    /// The authority's directory URL.
    pub directory: String,
    /// Whether the cluster has an unexpired certificate for that name.
    pub issued: bool,
    /// Whether an order is open.
    pub ordering: bool,
    /// The number of consecutive failed attempts.
    pub failures: u32,
    /// The reason why the last attempt failed, or why the responding node cannot order or use a certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The time of the next attempt or renewal, in RFC 3339. `None` while an order is open or due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_attempt: Option<String>,
}

/// The link from one node to another.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LinkStatus {
    /// The node at the other end.
    pub node: u64,
    /// Whether the two are connected.
    pub up: bool,
    /// The round-trip time without queueing.
    pub rtt_ms: Option<f64>,
    /// The share of recent packets to that node that were lost.
    pub loss_percent: Option<f64>,
    /// The reason why it is down, as in [`NodeProblem::cause`].
    pub cause: Option<String>,
}

/// A broken link or stalled disk whose cause is known.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct NodeProblem {
    /// The affected node.
    pub node: u64,
    /// The node that observes the fault.
    pub seen_by: u64,
    /// `process`, `udp`, `dns`, `host`, `refused`, `link` or `disk`.
    pub cause: String,
    /// A description in English.
    pub detail: String,
    /// The suggested fix.
    pub fix: String,
}

/// The off-site backups of the cluster.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct OffsiteStatus {
    /// The interval between backups, in seconds.
    pub every_s: u64,
    /// The number of backups that are kept.
    pub keep: u64,
    /// The time of the newest verified backup, in RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_success: Option<String>,
    /// The size of that backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
    /// The time for which a change may wait for its upload, in seconds, while the log is being shipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_s: Option<u64>,
    /// The age of the oldest change that a restore would lack, in seconds, if there is a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_s: Option<u64>,
}

/// A member whose history differs from that of the responding node.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Fork {
    /// The member.
    pub node: u64,
    /// An index at which the two histories differ.
    pub index: u64,
}

/// A node's public certificate.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct PublicCertificate {
    /// The earliest expiry in its chain, in RFC 3339.
    pub expires: String,
    /// Whether the node has the certificate of its issuer.
    pub chain_complete: bool,
}

/// An unconfirmed jump of a node's clock.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ClockGap {
    /// The time before the jump, in RFC 3339.
    pub from: String,
    /// The time after it.
    pub to: String,
}

/// The state of a node's fence command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct FenceStatus {
    /// The setting `fence_timeout_ms`.
    pub timeout_ms: Option<u64>,
    /// The nodes against which the last run failed.
    pub failures: Vec<FenceFailure>,
    /// The last drill.
    pub drill: Option<FenceDrill>,
}

/// A failed run of a fence command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct FenceFailure {
    /// The node that was to be switched off.
    pub node: u64,
    /// The reason, such as the exit status.
    pub error: String,
}

/// A test of a fence command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct FenceDrill {
    /// Its number, as [`Client::start_fence_drill`](crate::Client::start_fence_drill) returns it.
    pub number: u64,
    /// The node to switch off.
    pub node: u64,
    /// Whether it has ended.
    pub done: bool,
    /// The reason why it failed.
    pub error: Option<String>,
}
