//! Cluster status, membership and failover settings.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Client, ClientError,
    client::call::IdempotencyKey,
    decimal,
    fields::{NodeFields, StatusFields},
};

/// The cluster as one of its nodes sees it.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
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
    /// The feature level that all nodes support; `None` if the node does not report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<u16>,
    /// The maximal sets of voters whose simultaneous failure is currently tolerated.
    #[serde(default)]
    pub survives: Vec<Vec<u64>>,
    /// Every node in the cluster's configuration.
    #[serde(default)]
    pub nodes: Vec<NodeStatus>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// One node of [`ClusterStatus`]. Fields may be `None` for an unreachable node.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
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
    pub last_success: Option<String>,
    /// The size of that backup.
    pub size_bytes: Option<u64>,
    /// The number of failures since that backup, or since the node started.
    pub failures: u32,
    /// The reason for the last of these failures.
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
    pub error: Option<String>,
    /// The time of the next attempt or renewal, in RFC 3339. `None` while an order is open or due.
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

impl ClusterStatus {
    /// The faults whose cause the responding node knows.
    #[must_use]
    pub fn problems(&self) -> Vec<NodeProblem> {
        StatusFields::from(&self.more).problems
    }

    /// The responding node's scheduled backups, if it takes any.
    #[must_use]
    pub fn backup(&self) -> Option<BackupStatus> {
        StatusFields::from(&self.more).backup
    }

    /// The state of ACME issuance, if the responding node uses ACME.
    #[must_use]
    pub fn acme(&self) -> Option<AcmeStatus> {
        StatusFields::from(&self.more).acme
    }

    /// The id of the seal key that the cluster's secrets are encrypted with, if there are secrets.
    #[must_use]
    pub fn sealed_with(&self) -> Option<&str> {
        StatusFields::from(&self.more).sealed_with
    }

    /// The ids of all seal keys that the cluster's secrets need. A node before 0.4.0 names only one.
    #[must_use]
    pub fn seal_keys(&self) -> Vec<&str> {
        let all = StatusFields::from(&self.more).seal_keys;
        all.unwrap_or_else(|| self.sealed_with().into_iter().collect())
    }
}

impl NodeStatus {
    /// The node's links to the others, if it is reachable and reports them.
    #[must_use]
    pub fn links(&self) -> Vec<LinkStatus> {
        NodeFields::from(&self.more).links
    }

    /// The median time of the node's recent fsyncs.
    #[must_use]
    pub fn fsync_ms(&self) -> Option<f64> {
        NodeFields::from(&self.more).fsync_ms
    }

    /// The id of the node's seal key, if it has one and is reachable.
    #[must_use]
    pub fn seal_key(&self) -> Option<&str> {
        NodeFields::from(&self.more).seal_key
    }
}

/// The log index of a change.
#[derive(Deserialize)]
struct Changed {
    #[serde(deserialize_with = "decimal::deserialize")]
    index: u64,
}

/// The date that a node would confirm.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct TimeToConfirm {
    /// The responding node.
    pub node: u64,
    /// The date, in RFC 3339.
    pub time: String,
    /// The number of messages that have expired by that date.
    pub messages: u64,
    /// The number of attachments whose own retention period has passed by that date.
    pub attachments: u64,
}

impl Client {
    /// Returns the cluster status as the responding node sees it.
    pub async fn cluster(&self) -> Result<ClusterStatus, ClientError> {
        self.get(vec!["cluster"], Vec::new()).await
    }

    /// Adds a node, which is promoted to voter once it has caught up. Returns the log index of the change.
    pub async fn add_node(&self, node: u64, peer: &str, client: &str) -> Result<u64, ClientError> {
        let body = json!({"node": node, "peer": peer, "client": client});
        self.change(Method::POST, &["nodes"], Some(body)).await
    }

    /// Changes a member's stored addresses. `None` keeps an address. Returns the log index of the change.
    pub async fn set_address(
        &self,
        node: u64,
        peer: Option<&str>,
        client: Option<&str>,
    ) -> Result<u64, ClientError> {
        let body = json!({"peer": peer, "client": client});
        self.change(Method::POST, &["nodes", &node.to_string(), "address"], Some(body)).await
    }

    /// Permanently removes a node. Returns the log index of the change.
    pub async fn remove_node(&self, node: u64) -> Result<u64, ClientError> {
        self.change(Method::DELETE, &["nodes", &node.to_string()], None).await
    }

    /// Like [`remove_node`](Self::remove_node), but fails with `node_changed` unless the node still has this disk id
    /// from the cluster status. Pass 32 zeros for a node without one. Nodes before 0.8.0 ignore it.
    pub async fn remove_node_with_disk(&self, node: u64, disk: &str) -> Result<u64, ClientError> {
        let body = json!({"disk": disk});
        self.change(Method::DELETE, &["nodes", &node.to_string()], Some(body)).await
    }

    /// Re-admits a node that lost its disk, with the same id. `disk` is the id of the lost disk, from the cluster
    /// status. It makes retries safe: if the node already has another disk, nothing changes.
    /// Returns the log index of the change.
    pub async fn replace_node(&self, node: u64, disk: Option<&str>) -> Result<u64, ClientError> {
        let body = json!({"disk": disk});
        self.change(Method::POST, &["nodes", &node.to_string(), "replace"], Some(body)).await
    }

    /// Transfers leadership to `to`, or to the best candidate. Returns the log index at which the transfer began.
    pub async fn transfer(&self, to: Option<u64>) -> Result<u64, ClientError> {
        self.change(Method::POST, &["transfer"], Some(json!({"to": to}))).await
    }

    /// Updates the failover settings, using the fields of `POST /v1/admin/cluster/settings`. Returns the log index
    /// of the change.
    pub async fn set_cluster(&self, settings: Value) -> Result<u64, ClientError> {
        self.change(Method::POST, &["settings"], Some(settings)).await
    }

    /// Returns the cluster settings, as `GET /v1/admin/cluster/settings` does.
    pub async fn cluster_settings(&self) -> Result<Value, ClientError> {
        self.get(vec!["admin", "cluster", "settings"], Vec::new()).await
    }

    /// Runs the responding node's fence command against `node`. Returns the responding node's id and the drill
    /// number; the result appears in [`Client::cluster`]. Use [`Client::only`] to choose the node.
    pub async fn start_fence_drill(&self, node: u64) -> Result<(u64, u64), ClientError> {
        #[derive(Deserialize)]
        struct Started {
            by: u64,
            drill: u64,
        }
        let node = node.to_string();
        let path = vec!["admin", "cluster", "nodes", &node, "fence"];
        let started: Started =
            self.write(Method::POST, path, None, IdempotencyKey::Fresh).await?.json()?;
        Ok((started.by, started.drill))
    }

    /// Returns the date that [`Client::confirm_time`] would confirm, and what that would delete.
    pub async fn time_to_confirm(&self) -> Result<TimeToConfirm, ClientError> {
        self.get(vec!["admin", "cluster", "confirm-time"], Vec::new()).await
    }

    /// Confirms that the responding node's clock is right, so that retention deletes by its date. Returns the
    /// response of `POST /v1/admin/cluster/confirm-time`.
    pub async fn confirm_time(&self) -> Result<Value, ClientError> {
        let path = vec!["admin", "cluster", "confirm-time"];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await?.json()
    }

    /// As [`Client::confirm_time`], but fails with `time_differs` unless the node's clock is within five minutes of
    /// `time`, in RFC 3339. Nodes before 0.8.0 do not check that.
    pub async fn confirm_shown_time(&self, time: &str) -> Result<Value, ClientError> {
        let (path, body) = (vec!["admin", "cluster", "confirm-time"], json!({"time": time}));
        self.write(Method::POST, path, Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Keeps the feature level from rising, or lets it rise again.
    pub async fn hold_level(&self, is_held: bool) -> Result<(), ClientError> {
        let path = vec!["admin", "cluster", if is_held { "hold-level" } else { "release-level" }];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Drops the secrets that the nodes' seal key cannot open.
    pub async fn drop_secrets(&self) -> Result<(), ClientError> {
        let path = vec!["admin", "cluster", "drop-secrets"];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await.map(drop)
    }

    /// As [`Client::drop_secrets`], but fails with `seal_key_differs` unless the voters have the seal key with this id.
    /// Nodes before 0.8.0 do not check that.
    pub async fn drop_secrets_except(&self, keep: &str) -> Result<(), ClientError> {
        let (path, body) = (vec!["admin", "cluster", "drop-secrets"], json!({"keep": keep}));
        self.write(Method::POST, path, Some(body), IdempotencyKey::Fresh).await.map(drop)
    }

    /// Stops a node from becoming leader until it restarts, or undoes that.
    pub async fn drain_node(&self, node: u64, undo: bool) -> Result<(), ClientError> {
        let node = node.to_string();
        let path = vec!["admin", "cluster", "nodes", &node, "drain"];
        let method = if undo { Method::DELETE } else { Method::POST };
        self.write(method, path, None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    async fn change(
        &self,
        method: Method,
        path: &[&str],
        body: Option<Value>,
    ) -> Result<u64, ClientError> {
        let path = ["admin", "cluster"].iter().chain(path).copied().collect();
        let changed: Changed =
            self.write(method, path, body, IdempotencyKey::Fresh).await?.json()?;
        Ok(changed.index)
    }
}
