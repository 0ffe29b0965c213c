//! Collects every node's own status, since each has its own certificates and backups.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::{CheckResult, Verdict};
use crate::{Client, ClusterStatus, Endpoint, NodeStatus};

/// The limit on requests to a node's URL while other nodes respond there, as they do behind a load balancer.
const REQUESTS_PER_NODE_MAX: usize = 16;

/// The cluster status as one node reports it.
pub(super) struct NodeView {
    /// The node, as the subject of a check.
    pub(super) subject: String,
    pub(super) status: ClusterStatus,
}

/// Returns one view per node, and a warning if a running node has none.
pub(super) async fn collect(
    client: &Client,
    status: &ClusterStatus,
) -> (Vec<NodeView>, Option<CheckResult>) {
    collect_with(status, async |node| {
        let endpoint: Endpoint = node.client.as_deref()?.parse().ok()?;
        // A TCP load balancer chooses a node for each connection.
        client.reconnect(&endpoint).ok()?.cluster().await.ok()
    })
    .await
}

async fn collect_with(
    status: &ClusterStatus,
    request: impl AsyncFn(&NodeStatus) -> Option<ClusterStatus>,
) -> (Vec<NodeView>, Option<CheckResult>) {
    let running = || status.nodes.iter().filter(|node| node.reachable);
    let mut views = BTreeMap::new();
    views.insert(status.node, status.clone());
    let mut pending: Vec<_> = running().collect();
    for _ in 0..REQUESTS_PER_NODE_MAX {
        pending.retain(|node| !views.contains_key(&node.id));
        let requests = pending.drain(..).map(async |node| Some((node, request(node).await?)));
        for (node, response) in join_all(requests).await.into_iter().flatten() {
            views.insert(response.node, response);
            pending.push(node);
        }
    }
    let unchecked = running().filter(|node| !views.contains_key(&node.id));
    let unchecked: Vec<_> = unchecked.map(|node| format!("node {}", node.id)).collect();
    let warning = (!unchecked.is_empty()).then(|| {
        let detail =
            format!("certificates and backups were not checked on {}", unchecked.join(", "));
        CheckResult::new("nodes", "cluster", Verdict::Warn, detail).fix(
            "see the checks of their URLs above, or pass each node's own address as --endpoint",
        )
    });
    let view = |(id, status)| NodeView { subject: format!("node {id}"), status };
    (views.into_iter().map(view).collect(), warning)
}

/// Returns each view's subject, with a client that is connected to that node.
pub(super) async fn connect<'a>(client: &Client, views: &'a [NodeView]) -> Vec<(&'a str, Client)> {
    let connections = views.iter().map(async |view| {
        let id = view.status.node;
        let own = view.status.nodes.iter().find(|node| node.id == id);
        let own = own.and_then(|node| node.client.as_deref()?.parse::<Endpoint>().ok());
        // Its own URL may be unreachable from here, if it has responded through a proxy.
        for endpoint in own.iter().chain([client.preferred()]) {
            for _ in 0..REQUESTS_PER_NODE_MAX {
                let connected = client.reconnect(endpoint).ok()?;
                match connected.cluster().await {
                    Ok(status) if status.node == id => {
                        return Some((&*view.subject, connected));
                    }
                    Ok(_another_node) => {}
                    Err(_unreachable) => break,
                }
            }
        }
        None
    });
    join_all(connections).await.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use serde_json::json;

    use super::*;

    fn status(responder: u64) -> ClusterStatus {
        let nodes = [1, 2, 3, 4].map(|id| json!({"id": id, "reachable": id < 4}));
        serde_json::from_value(json!({"cluster": "x", "node": responder, "nodes": nodes})).unwrap()
    }

    #[tokio::test]
    async fn views_are_labeled_by_the_responding_node_and_the_others_are_named() {
        let requests = Cell::new(0);
        let (views, warning) = collect_with(&status(1), async |_| {
            requests.set(requests.get() + 1);
            Some(status(3))
        })
        .await;
        let labels: Vec<_> = views.iter().map(|it| (&*it.subject, it.status.node)).collect();
        assert_eq!(labels, [("node 1", 1), ("node 3", 3)]);
        assert!(warning.unwrap().detail.ends_with("not checked on node 2"));
        assert_eq!(requests.get(), 1 + REQUESTS_PER_NODE_MAX);
    }

    #[tokio::test]
    async fn dead_urls_leave_the_first_response() {
        let (views, warning) = collect_with(&status(2), async |_| None).await;
        assert_eq!((views.len(), &*views[0].subject), (1, "node 2"));
        assert!(warning.unwrap().detail.ends_with("node 1, node 3"));
    }
}
