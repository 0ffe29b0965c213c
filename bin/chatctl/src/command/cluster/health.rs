//! Cluster health: whether chat is available and, if not, which nodes are missing.
//!
//! One node's view can be wrong briefly during an election, or indefinitely in a partition. An outage is therefore
//! reported only if no responding node knows a leader.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use crate::{Client, ClientError, ClusterStatus, Endpoint, Finding, output::visible_line};

/// Long enough for an election, even on a busy machine.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const PEEK_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for a single node.
const NODE_TIMEOUT: Duration = Duration::from_millis(500);

/// The cluster status from the node with the most complete view.
#[derive(Debug)]
pub(in crate::command) struct Health {
    pub(in crate::command) status: ClusterStatus,
    /// Nodes that chatctl can reach but the other nodes cannot.
    partitioned: Vec<u64>,
}

/// The cause of an outage, and its fix.
#[derive(Debug)]
pub(in crate::command) struct Outage {
    pub(in crate::command) what: String,
    pub(in crate::command) fix: String,
}

/// Polls until some node knows a leader, or an election would have finished.
pub(in crate::command) async fn fetch(client: &Client) -> Result<Health, ClientError> {
    let end = Instant::now() + ELECTION_TIMEOUT;
    loop {
        let asked = Instant::now();
        let status = client.cluster().await?;
        if status.serves {
            return Ok(Health::from_status(status));
        }
        let state = query_all(client, status, NODE_TIMEOUT + asked.elapsed() * 4).await;
        let is_decided = state.status.serves || is_down(&state.status);
        if is_decided || Instant::now() >= end {
            return Ok(state);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns a status if one arrives soon. Unlike [`fetch`], this does not wait for a cluster that is not running.
pub(in crate::command) async fn peek(client: &Client) -> Option<ClusterStatus> {
    timeout(PEEK_TIMEOUT, fetch(client)).await.ok()?.ok().map(|health| health.status)
}

/// Queries every node, after one has reported no leader. `limit` allows for the round trips of a new connection.
async fn query_all(client: &Client, status: ClusterStatus, limit: Duration) -> Health {
    let queries = status.nodes.iter().map(async |node| {
        let endpoint: Endpoint = node.client.as_deref()?.parse().ok()?;
        let reported = timeout(limit, client.only(&endpoint).cluster()).await.ok()?.ok()?;
        // Behind a proxy, another node may have responded.
        Some((reported.node, reported))
    });
    let reported: Vec<_> = join_all(queries).await.into_iter().flatten().collect();
    best_view(status, reported)
}

fn best_view(status: ClusterStatus, reported: Vec<(u64, ClusterStatus)>) -> Health {
    let responded: Vec<u64> = reported.iter().map(|(id, _)| *id).collect();
    let rank = |status: &ClusterStatus| {
        let reachable = status.nodes.iter().filter(|node| node.reachable).count();
        (status.serves, reachable)
    };
    let views = reported.into_iter().map(|(_, reported)| reported);
    // On a tie, keep the view of the node that was queried first.
    let status = views
        .fold(status, |best_view, one| if rank(&one) > rank(&best_view) { one } else { best_view });
    let unreachable = status.nodes.iter().filter(|node| !node.reachable).map(|node| node.id);
    let partitioned = unreachable.filter(|id| responded.contains(id)).collect();
    Health { status, partitioned }
}

/// Whether the outage is known to last until an operator starts a node.
fn is_down(status: &ClusterStatus) -> bool {
    !status.needs.is_empty()
}

impl Health {
    /// Wraps the status reported by one node.
    pub(in crate::command) const fn from_status(status: ClusterStatus) -> Self {
        Self { status, partitioned: Vec::new() }
    }

    /// The cause of the outage, if chat is down.
    pub(in crate::command) fn outage(&self) -> Option<Outage> {
        outage(&self.status, &self.partitioned)
    }

    /// Returns an error if chat is down.
    pub(super) fn check_available(&self) -> Result<(), ClientError> {
        self.outage().map_or(Ok(()), |Outage { what, fix }| {
            Err(ClientError::Found { finding: Finding::NoQuorum, message: what, hint: Some(fix) })
        })
    }
}

/// The cause of the outage in this status, if any. `partitioned` lists running nodes that the others cannot reach.
pub(super) fn outage(status: &ClusterStatus, partitioned: &[u64]) -> Option<Outage> {
    if status.serves {
        return None;
    }
    if partitioned.is_empty() || !status.problems.is_empty() {
        let fix = if status.needs_recovery {
            "see those steps"
        } else if is_down(status) {
            "see the findings above; once those nodes run, chat resumes, and no acknowledged message is lost"
        } else {
            "see the status again in a moment"
        };
        return Some(Outage { what: visible_line(&status.summary), fix: fix.to_owned() });
    }
    let (nodes, verb) =
        (advice::nodes(partitioned, "and"), if partitioned.len() == 1 { "is" } else { "are" });
    Some(Outage {
        what: "chat is down: there is no leader, because the nodes cannot reach each other"
            .to_owned(),
        fix: format!(
            "{nodes} {verb} running but unreachable from the other nodes: allow UDP on the peer port"
        ),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A status with voters numbered from 1, of which `reachable` are reachable.
    fn status(leader: Option<u64>, voters: u64, reachable: &[u64]) -> ClusterStatus {
        let nodes: Vec<_> = (1..=voters)
            .map(|id| json!({"id": id, "role": "x", "reachable": reachable.contains(&id)}))
            .collect();
        serde_json::from_value(
            json!({"cluster": "x", "leader": leader, "serves": leader.is_some(), "nodes": nodes}),
        )
        .unwrap()
    }

    fn outage_text(state: &Health) -> (String, String) {
        let Outage { what, fix } = state.outage().expect("there is no leader");
        (what, fix)
    }

    #[test]
    fn a_partitioned_node_does_not_override_the_others() {
        let alone = || status(None, 3, &[1]);
        let state = best_view(alone(), vec![(1, alone()), (2, status(Some(3), 3, &[2, 3]))]);
        assert_eq!(state.status.leader, Some(3));
        let split = best_view(alone(), vec![(1, alone()), (2, status(None, 3, &[2]))]);
        assert_eq!(split.partitioned, [2]);
        let (what, fix) = outage_text(&split);
        assert!(what.ends_with("cannot reach each other"), "{what}");
        assert!(fix.starts_with("node 2 is running but unreachable from the other nodes"), "{fix}");
    }
}
