//! The requests of `invite` and `offsite` to the node on its own host.

use std::{io, time::Duration};

use chat::limits::{LEVEL_19, SECOND_US};
use election::NodeId;
use engine::{
    clock::host_us,
    config::{ClusterNode, Config, HostPort, NODE_ID_MAX},
    joining::signature::{RequestKey, SignedRequest},
};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::{
    NodeError,
    cli::{local_http, node_files, output::note},
};

/// The time for which a request is repeated. It covers a restart of the node, and a failover.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
/// A longer wait is explained.
const SILENCE_MAX: Duration = Duration::from_secs(3);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The part of the cluster status that `invite` needs.
#[derive(Debug, Deserialize)]
pub(crate) struct Status {
    pub(crate) level: u16,
    pub(super) nodes: Vec<Member>,
    /// The nodes that run without being members, or with another disk than the member's.
    pub(super) joiners: Vec<u64>,
    highest_node_id: u64,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Member {
    pub(super) id: u64,
    pub(super) part: String,
    pub(super) reachable: bool,
    /// `None` for a learner that takes the first disk that connects.
    pub(super) disk: Option<String>,
    /// `None` for a node that was removed while the status was made.
    peer: Option<String>,
    client: String,
}

impl Status {
    pub(super) fn member_at(&self, address: &HostPort) -> Option<&Member> {
        self.nodes.iter().find(|member| member.listed().is_some_and(|node| node.peer == *address))
    }

    /// An id that no node has had. If an operator has used up the last one, it is any that is free.
    pub(super) fn next_id(&self) -> NodeId {
        let taken =
            || self.nodes.iter().map(|member| member.id).chain(self.joiners.iter().copied());
        let highest = taken().fold(self.highest_node_id, u64::max);
        let mut ids = (highest.saturating_add(1)..=NODE_ID_MAX).chain((1..=NODE_ID_MAX).rev());
        NodeId(ids.find(|id| taken().all(|it| it != *id)).unwrap_or(NODE_ID_MAX))
    }
}

impl Member {
    /// Whether `invite` may give its place to another disk without `--replace`. From feature level 19, a `join` that
    /// was interrupted leaves such a member, and no acknowledged write depends on a learner.
    pub(super) fn is_unfinished(&self, level: u16) -> bool {
        level >= LEVEL_19 && self.part == "learner" && !self.reachable
    }

    pub(super) fn listed(&self) -> Option<ClusterNode> {
        let (peer, client) = (self.peer.as_ref()?.parse().ok()?, self.client.parse().ok()?);
        Some(ClusterNode { id: NodeId(self.id), peer, client, data_dir: None })
    }
}

pub(crate) struct LocalNode<'a> {
    config: &'a Config,
    key: RequestKey,
}

impl<'a> LocalNode<'a> {
    pub(crate) fn new(config: &'a Config) -> Result<Self, NodeError> {
        Ok(Self { config, key: RequestKey::derive(&node_files::read(&config.tls.key)?) })
    }

    /// Returns the status once the cluster can change its members.
    pub(crate) async fn status(&self) -> Result<Status, NodeError> {
        self.get("/v1/cluster").await
    }

    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, NodeError> {
        serde_json::from_value(self.call("GET", path, "").await?).map_err(|error| {
            NodeError::Failed(format!("cannot read the response to {path}: {error}"))
        })
    }

    /// Adds a learner. Returns false if another node has its id.
    pub(super) async fn add(
        &self,
        node: &ClusterNode,
        disk: Option<&str>,
    ) -> Result<bool, NodeError> {
        let body = json!({"node": node.id.0, "peer": node.peer.to_string(), "client": node.client.to_string()});
        self.admit("/v1/admin/cluster/nodes", body, disk).await
    }

    /// Gives up a member's disk. A later disk of that member is not affected, and with `disk` that returns false.
    pub(super) async fn replace(
        &self,
        lost: &Member,
        disk: Option<&str>,
    ) -> Result<bool, NodeError> {
        let path = format!("/v1/admin/cluster/nodes/{}/replace", lost.id);
        let none = "0".repeat(32);
        self.admit(&path, json!({"disk": lost.disk.as_ref().unwrap_or(&none)}), disk).await
    }

    /// With `disk`, the cluster admits no other.
    async fn admit(
        &self,
        path: &str,
        mut body: Value,
        disk: Option<&str>,
    ) -> Result<bool, NodeError> {
        if let Some(disk) = disk {
            body["new_disk"] = disk.into();
        }
        Ok(self.call("POST", path, &body.to_string()).await?["error"].is_null())
    }

    /// All of these requests are idempotent.
    pub(crate) async fn call(
        &self,
        method: &str,
        path: &str,
        body: &str,
    ) -> Result<Value, NodeError> {
        let (started, mut has_noted) = (Instant::now(), false);
        loop {
            match self.attempt(method, path, body).await {
                Err(NodeError::NotReady(_)) if started.elapsed() < RETRY_TIMEOUT => {
                    if started.elapsed() > SILENCE_MAX && !std::mem::replace(&mut has_noted, true) {
                        note("Waiting for this host's node, which does not serve yet.");
                    }
                    sleep(POLL_INTERVAL).await;
                }
                result => return result,
            }
        }
    }

    async fn attempt(&self, method: &str, path: &str, body: &str) -> Result<Value, NodeError> {
        let not_ready = |reason: &str| {
            NodeError::NotReady(format!("this host's node cannot change the cluster: {reason}"))
        };
        let now_s = host_us() / SECOND_US;
        let signature = self.key.sign(SignedRequest { method, path, body: body.as_bytes() }, now_s);
        let sent = async {
            let (method, url) =
                (method.parse().map_err(io::Error::other)?, local_http::url(self.config) + path);
            let request = local_http::request(method, &url, RETRY_TIMEOUT)?.body(body.to_owned());
            let request = request
                .header(AUTHORIZATION, signature.to_string())
                .header(CONTENT_TYPE, "application/json");
            local_http::send(request).await
        };
        let response = sent.await.map_err(|error| {
            not_ready(&format!(
                "it does not respond on {} ({error}); start it first, or use another host if it was removed",
                self.config.listen.client
            ))
        })?;
        let (status, reason) = (response.status.as_u16(), response.reason());
        if status == 204 {
            return Ok(Value::Null);
        }
        let json = response.json.ok_or_else(|| not_ready(&reason))?;
        match status {
            200 if json["serves"] == false => {
                Err(not_ready(json["summary"].as_str().unwrap_or_default()))
            }
            200..300 => Ok(json),
            _ if json["error"]["code"] == "already_member" => Ok(json),
            // A node without a leader passes its clients on to another one.
            401 => Err(not_ready(
                "it does not accept its key; if it was started before an upgrade or with another key, restart it",
            )),
            429 | 500.. => Err(not_ready(&reason)),
            _ => Err(NodeError::Failed(format!("the cluster refuses the change: {reason}"))),
        }
    }
}
