//! Cluster health: whether chat is available and, if not, which nodes are missing.
//!
//! One node's view can be wrong briefly during an election, or indefinitely in a partition. An outage is therefore
//! reported only if no responding node knows a leader.

use std::time::Duration;

use advice::list;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::membership::is_voter;
use crate::{
    Client, ClientError, ClusterStatus, Endpoint, Finding, NodeStatus, fields::StatusFields,
    output::visible_line,
};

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
        if has_leader(&status) {
            return Ok(Health::from_status(status));
        }
        let state = query_all(client, status, NODE_TIMEOUT + asked.elapsed() * 4).await;
        let is_decided = has_leader(&state.status) || is_down(&state.status);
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
        Some((StatusFields::from(&reported.more).node.unwrap_or(node.id), reported))
    });
    let reported: Vec<_> = join_all(queries).await.into_iter().flatten().collect();
    best_view(status, reported)
}

fn best_view(status: ClusterStatus, reported: Vec<(u64, ClusterStatus)>) -> Health {
    let responded: Vec<u64> = reported.iter().map(|(id, _)| *id).collect();
    let rank = |status: &ClusterStatus| {
        let reachable = status.nodes.iter().filter(|node| node.reachable).count();
        (has_leader(status), reachable)
    };
    let views = reported.into_iter().map(|(_, reported)| reported);
    // On a tie, keep the view of the node that was queried first.
    let status = views
        .fold(status, |best_view, one| if rank(&one) > rank(&best_view) { one } else { best_view });
    let unreachable = status.nodes.iter().filter(|node| !node.reachable).map(|node| node.id);
    let partitioned = unreachable.filter(|id| responded.contains(id)).collect();
    Health { status, partitioned }
}

/// Whether there is a reachable leader with a quorum.
fn has_leader(status: &ClusterStatus) -> bool {
    if let Some(serves) = StatusFields::from(&status.more).serves {
        return serves;
    }
    // Older nodes do not report whether the leader has a quorum.
    status.leader.is_some_and(|leader| {
        let node = status.nodes.iter().find(|node| node.id == leader);
        node.is_none_or(|node| node.reachable)
    })
}

/// Whether the outage is known to last until an operator starts a node.
fn is_down(status: &ClusterStatus) -> bool {
    !StatusFields::from(&status.more).needs.is_empty()
}

/// The node's own health summary; older nodes send none.
pub(super) fn summary(status: &ClusterStatus) -> Option<String> {
    StatusFields::from(&status.more).summary.as_deref().map(visible_line)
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
    if has_leader(status) {
        return None;
    }
    let voters: Vec<&NodeStatus> = status.nodes.iter().filter(|node| is_voter(node)).collect();
    let missing = voters.iter().filter(|node| !node.reachable).map(|node| node.id);
    let missing: Vec<u64> = missing.collect();
    let running = voters.len() - missing.len();
    if let Some(what) =
        summary(status).filter(|_| partitioned.is_empty() || !status.problems().is_empty())
    {
        let fix = if StatusFields::from(&status.more).needs_recovery {
            "see those steps"
        } else if is_down(status) {
            "see the findings above; once those nodes run, chat resumes, and no acknowledged message is lost"
        } else {
            "see the status again in a moment"
        };
        return Some(Outage { what, fix: fix.to_owned() });
    }
    let down = "chat is down: there is no leader";
    let Some(needed @ 1..) = (voters.len() / 2 + 1).checked_sub(running) else {
        return Some(Outage {
            what: format!("{down}, although {running} of {} voters are running", voters.len()),
            fix: "check the nodes' logs to see what they are waiting for".to_owned(),
        });
    };
    let fix = if !partitioned.is_empty() {
        let verb = if partitioned.len() == 1 { "is" } else { "are" };
        format!(
            "{} {verb} running but unreachable from the other nodes: allow UDP on the peer port",
            advice::nodes(partitioned, "and")
        )
    } else if needed == missing.len() {
        format!("start {}", advice::nodes(&missing, "and"))
    } else if needed == 1 {
        format!("start node {}", list(&missing, "or"))
    } else {
        format!("start any {} of {}", number_word(needed), list(&missing, "and"))
    };
    Some(Outage { what: format!("{down}, because {}", nodes_are(&missing, "missing")), fix })
}

/// Formats "node 1 is down" or "nodes 1 and 2 are down".
pub(super) fn nodes_are(ids: &[u64], what: &str) -> String {
    format!("{} {} {what}", advice::nodes(ids, "and"), is_or_are(ids))
}

const fn is_or_are(ids: &[u64]) -> &'static str {
    if ids.len() == 1 { "is" } else { "are" }
}

/// A small number in words.
pub(super) fn number_word(number: usize) -> String {
    match number {
        1 => "one".to_owned(),
        2 => "two".to_owned(),
        more => more.to_string(),
    }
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
        serde_json::from_value(json!({"cluster": "x", "leader": leader, "nodes": nodes})).unwrap()
    }

    fn outage_text(state: &Health) -> (String, String) {
        let Outage { what, fix } = state.outage().expect("there is no leader");
        (what, fix)
    }

    #[test]
    fn an_outage_names_the_missing_nodes() {
        for (voters, reachable, missing, fix) in [
            (5, &[4, 5][..], "nodes 1, 2 and 3 are missing", "start node 1, 2 or 3"),
            (5, &[5], "nodes 1, 2, 3 and 4 are missing", "start any two of 1, 2, 3 and 4"),
            (3, &[3], "nodes 1 and 2 are missing", "start node 1 or 2"),
            (2, &[1], "node 2 is missing", "start node 2"),
            (3, &[], "nodes 1, 2 and 3 are missing", "start any two of 1, 2 and 3"),
        ] {
            let state = Health::from_status(status(None, voters, reachable));
            let (what, reported) = outage_text(&state);
            assert_eq!(what, format!("chat is down: there is no leader, because {missing}"));
            assert_eq!(reported, fix);
            assert_eq!(state.check_available().unwrap_err().exit_code(), 3);
        }
        let (what, fix) = outage_text(&Health::from_status(status(None, 3, &[1, 2])));
        assert!(
            what.ends_with("although 2 of 3 voters are running") && fix.contains("logs"),
            "{what}; {fix}"
        );
    }

    #[test]
    fn an_unreachable_leader_does_not_count() {
        assert!(!has_leader(&status(Some(1), 3, &[2, 3])));
        let state = Health::from_status(status(Some(2), 3, &[2, 3]));
        assert!(state.outage().is_none() && state.check_available().is_ok());
    }

    #[test]
    fn a_partitioned_node_does_not_override_the_others() {
        let alone = || status(None, 3, &[1]);
        let state = best_view(alone(), vec![(1, alone()), (2, status(Some(3), 3, &[2, 3]))]);
        assert_eq!(state.status.leader, Some(3));
        let split = best_view(alone(), vec![(1, alone()), (2, status(None, 3, &[2]))]);
        assert_eq!(split.partitioned, [2]);
        let (what, fix) = outage_text(&split);
        assert!(what.ends_with("nodes 2 and 3 are missing"), "{what}");
        assert!(fix.starts_with("node 2 is running but unreachable from the other nodes"), "{fix}");
    }
}
