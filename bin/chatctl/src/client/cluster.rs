//! Cluster status and membership requests.

use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Client, call::IdempotencyKey};
use crate::{
    ClientError,
    types::{ClusterStatus, decimal},
};

/// The log index of a change.
#[derive(Deserialize)]
struct Changed {
    #[serde(deserialize_with = "decimal::deserialize")]
    index: u64,
}

/// A digest of the message bodies and files that one node holds in a range of the log.
#[derive(Debug, Deserialize)]
pub(crate) struct BodyDigest {
    /// The last index that it covers.
    pub(crate) upto: u64,
    /// The digest of the indexes of the live entries.
    pub(crate) indexes: String,
    /// The digest of their contents.
    pub(crate) contents: String,
    /// The first entry that the node itself found to be corrupt.
    pub(crate) corrupt: Option<u64>,
}

impl Client {
    /// The digest of the responding node's bodies after the log index `after`, at most up to `upto`.
    pub(crate) async fn body_digest(
        &self,
        after: u64,
        upto: u64,
    ) -> Result<BodyDigest, ClientError> {
        let range = vec![("after", after.to_string()), ("upto", upto.to_string())];
        self.get(vec!["admin", "cluster", "bodies"], range).await
    }

    /// Returns the cluster status as the responding node sees it.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn cluster(&self) -> Result<ClusterStatus, ClientError> {
        self.get(vec!["cluster"], Vec::new()).await
    }

    /// Adds a node, which is promoted to voter once it has caught up. Returns the log index of the change.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn add_node(&self, node: u64, peer: &str, client: &str) -> Result<u64, ClientError> {
        let body = json!({"node": node, "peer": peer, "client": client});
        self.change(Method::POST, &["nodes"], Some(body)).await
    }

    /// Permanently removes a node. Returns the log index of the change.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn remove_node(&self, node: u64) -> Result<u64, ClientError> {
        self.change(Method::DELETE, &["nodes", &node.to_string()], None).await
    }

    /// Re-admits a node that lost its disk, with the same id. If `disk` (from the status) is given and the node
    /// already has a different one, the change counts as done. Returns the log index of the change.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn replace_node(&self, node: u64, disk: Option<&str>) -> Result<u64, ClientError> {
        let body = json!({"disk": disk});
        self.change(Method::POST, &["nodes", &node.to_string(), "replace"], Some(body)).await
    }

    /// Transfers leadership to `to`, or to the best candidate. Returns the log index at which the transfer began.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn transfer(&self, to: Option<u64>) -> Result<u64, ClientError> {
        self.change(Method::POST, &["transfer"], Some(json!({"to": to}))).await
    }

    /// Updates the failover settings, using the fields of `POST /v1/admin/cluster/settings`. Returns the log index
    /// of the change.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_cluster(&self, settings: Value) -> Result<u64, ClientError> {
        self.change(Method::POST, &["settings"], Some(settings)).await
    }

    /// Returns the cluster settings, as `GET /v1/admin/cluster/settings` does.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn cluster_settings(&self) -> Result<Value, ClientError> {
        self.get(vec!["admin", "cluster", "settings"], Vec::new()).await
    }

    /// Runs the responding node's fence command against `node`. Returns the responding node's id and the drill
    /// number; the result appears in [`Client::cluster`]. Use [`Client::only`] to choose the node.
    ///
    /// # Errors
    /// See [`ClientError`].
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

    /// Confirms the answering node's clock after a gap. Returns the object of
    /// `POST /v1/admin/cluster/confirm-time`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn confirm_time(&self) -> Result<Value, ClientError> {
        let path = vec!["admin", "cluster", "confirm-time"];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await?.json()
    }

    /// Stops a node from becoming leader until it restarts, or undoes that.
    ///
    /// # Errors
    /// See [`ClientError`].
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
