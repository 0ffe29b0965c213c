//! Membership and failover settings.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{Client, ClientError, ClusterStatus, client::call::IdempotencyKey, decimal};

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

/// The result of [`Client::confirm_time`].
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct TimeConfirmed {
    /// The responding node.
    pub node: u64,
    /// Whether that has had an effect.
    pub confirmed: bool,
    /// The node's time, in RFC 3339.
    pub time: String,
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
    ///
    /// With `disk`, it fails with `node_changed` unless the node still has that disk id from the cluster status. Pass
    /// 32 zeros for a node without one.
    pub async fn remove_node(&self, node: u64, disk: Option<&str>) -> Result<u64, ClientError> {
        let body = disk.map(|disk| json!({"disk": disk}));
        self.change(Method::DELETE, &["nodes", &node.to_string()], body).await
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

    /// Confirms that the responding node's clock is right, so that retention deletes by its date.
    ///
    /// With `shown`, in RFC 3339, it fails with `time_differs` unless the node's clock is within five minutes of that.
    pub async fn confirm_time(&self, shown: Option<&str>) -> Result<TimeConfirmed, ClientError> {
        let (path, body) =
            (vec!["admin", "cluster", "confirm-time"], shown.map(|time| json!({"time": time})));
        self.write(Method::POST, path, body, IdempotencyKey::Fresh).await?.json()
    }

    /// Keeps the feature level from rising, or lets it rise again.
    pub async fn hold_level(&self, is_held: bool) -> Result<(), ClientError> {
        let path = vec!["admin", "cluster", if is_held { "hold-level" } else { "release-level" }];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Drops the secrets that the nodes' seal key cannot open.
    ///
    /// With `keep`, it fails with `seal_key_differs` unless the voters have the seal key with that id.
    pub async fn drop_secrets(&self, keep: Option<&str>) -> Result<(), ClientError> {
        let (path, body) =
            (vec!["admin", "cluster", "drop-secrets"], keep.map(|keep| json!({"keep": keep})));
        self.write(Method::POST, path, body, IdempotencyKey::Fresh).await.map(drop)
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
