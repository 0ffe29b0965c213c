//! Cluster health: whether chat is available and, if not, which nodes are missing.
//!
//! One node's view can be wrong briefly during an election, or indefinitely in a partition. An outage is therefore
//! reported only if no responding node knows a leader.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use super::{list, part};
use crate::{
    Client, ClientError, ClusterStatus, Endpoint, Finding, NodeStatus, output::visible_line,
};

/// Longer than an election takes, also on a busy machine.
const ELECTION: Duration = Duration::from_secs(2);
/// Polling interval.
const PAUSE: Duration = Duration::from_millis(200);
/// Timeout for a single node.
const NODE_TIMEOUT: Duration = Duration::from_millis(500);

/// The cluster as the best informed node sees it.
#[derive(Debug)]
pub(in crate::command) struct State {
    pub(in crate::command) status: ClusterStatus,
    /// Nodes that chatctl can reach but the other nodes cannot.
    cut_off: Vec<u64>,
}

/// The cause of an outage, and its fix.
#[derive(Debug)]
pub(in crate::command) struct Outage {
    pub(in crate::command) what: String,
    pub(in crate::command) fix: String,
}

/// Polls until some node knows a leader, or an election would have finished.
pub(in crate::command) async fn fetch(client: &Client) -> Result<State, ClientError> {
    let end = Instant::now() + ELECTION;
    loop {
        let status = client.cluster().await?;
        if leads(&status) {
            return Ok(State::from_status(status));
        }
        let state = query_all(client, status).await;
        let is_decided = leads(&state.status) || is_down(&state.status);
        if is_decided || Instant::now() >= end {
            return Ok(state);
        }
        sleep(PAUSE).await;
    }
}

/// Queries every node, after one has reported no leader.
async fn query_all(client: &Client, status: ClusterStatus) -> State {
    let asked = status.nodes.iter().map(async |node| {
        let endpoint: Endpoint = node.client.as_deref()?.parse().ok()?;
        let reported = timeout(NODE_TIMEOUT, client.only(&endpoint).cluster()).await.ok()?.ok()?;
        Some((node.id, reported))
    });
    let reported: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
    best(status, reported)
}

fn best(status: ClusterStatus, reported: Vec<(u64, ClusterStatus)>) -> State {
    let answered: Vec<u64> = reported.iter().map(|(id, _)| *id).collect();
    let worth = |status: &ClusterStatus| {
        let reachable = status.nodes.iter().filter(|node| node.reachable).count();
        (leads(status), reachable)
    };
    let views = reported.into_iter().map(|(_, reported)| reported);
    // On a tie, keep the view of the node that was queried first.
    let status =
        views.fold(status, |best, one| if worth(&one) > worth(&best) { one } else { best });
    let unheard = status.nodes.iter().filter(|node| !node.reachable).map(|node| node.id);
    let cut_off = unheard.filter(|id| answered.contains(id)).collect();
    State { status, cut_off }
}

/// Whether there is a reachable leader with a quorum.
fn leads(status: &ClusterStatus) -> bool {
    if let Some(serves) = status.more.get("serves").and_then(Value::as_bool) {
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
    let needs = status.more.get("needs").and_then(Value::as_array);
    needs.is_some_and(|needs| !needs.is_empty())
}

/// The node's own health summary; older nodes send none.
pub(super) fn summary(status: &ClusterStatus) -> Option<String> {
    status.more.get("summary")?.as_str().map(visible_line)
}

impl State {
    /// Wraps the status reported by one node.
    pub(in crate::command) const fn from_status(status: ClusterStatus) -> Self {
        Self { status, cut_off: Vec::new() }
    }

    /// The cause of the outage, if chat is down.
    pub(in crate::command) fn outage(&self) -> Option<Outage> {
        outage(&self.status, &self.cut_off)
    }

    /// Returns an error if chat is down.
    pub(super) fn verdict(&self) -> Result<(), ClientError> {
        self.outage().map_or(Ok(()), |Outage { what, fix }| {
            Err(ClientError::Found { finding: Finding::NoQuorum, message: what, hint: Some(fix) })
        })
    }
}

/// The cause of the outage in this status, if any. `cut_off` lists running nodes that the others cannot reach.
pub(super) fn outage(status: &ClusterStatus, cut_off: &[u64]) -> Option<Outage> {
    if leads(status) {
        return None;
    }
    let voters: Vec<&NodeStatus> =
        status.nodes.iter().filter(|node| part(node) == "voter").collect();
    let missing = voters.iter().filter(|node| !node.reachable).map(|node| node.id);
    let missing: Vec<u64> = missing.collect();
    let here = voters.len() - missing.len();
    if let Some(what) = summary(status).filter(|_| cut_off.is_empty()) {
        let fix = if status.more.contains_key("needs_recovery") {
            "`node recover` without --force shows what a data directory holds and what may be missing"
        } else if is_down(status) {
            "chat then resumes automatically, and no acknowledged message is lost"
        } else {
            "check again in a moment"
        };
        return Some(Outage { what, fix: fix.to_owned() });
    }
    let down = "chat is down: there is no leader";
    let Some(wanted @ 1..) = (voters.len() / 2 + 1).checked_sub(here) else {
        return Some(Outage {
            what: format!("{down}, although {here} of {} voters are running", voters.len()),
            fix: "check the nodes' logs to see what they are waiting for".to_owned(),
        });
    };
    let fix = if !cut_off.is_empty() {
        let verb = if cut_off.len() == 1 { "is" } else { "are" };
        format!(
            "{} {verb} running but unreachable from the other nodes: allow UDP on the peer port",
            nodes(cut_off)
        )
    } else if wanted == missing.len() {
        format!("start {}", nodes(&missing))
    } else if wanted == 1 {
        format!("start node {}", list(&missing, "or"))
    } else {
        format!("start any {} of {}", count(wanted), list(&missing, "and"))
    };
    Some(Outage { what: format!("{down}, because {}", are(&missing, "missing")), fix })
}

/// Nodes that are low on disk space.
#[derive(Debug, Eq, PartialEq)]
pub(in crate::command) struct FullDisks {
    pub(in crate::command) nodes: Vec<u64>,
    /// Whether the whole cluster rejects messages as a result.
    pub(in crate::command) refuses: bool,
}

/// The nodes whose disks are full, if any. Nodes that do not report disk space are ignored.
pub(in crate::command) fn full(status: &ClusterStatus) -> Option<FullDisks> {
    let short = |node: &&NodeStatus| matches!(disk_space(node), Some("low" | "none"));
    let nodes: Vec<u64> = status.nodes.iter().filter(short).map(|node| node.id).collect();
    if nodes.is_empty() {
        return None;
    }
    let voters = || status.nodes.iter().filter(|node| part(node) == "voter");
    let takes = voters().filter(|node| node.reachable && disk_space(node) != Some("none")).count();
    let leads = status.leader.is_some_and(|leader| nodes.contains(&leader));
    Some(FullDisks { nodes, refuses: leads || takes * 2 <= voters().count() })
}

impl FullDisks {
    pub(in crate::command) fn what(&self) -> String {
        let disks = if self.nodes.len() == 1 { "the disk" } else { "the disks" };
        let text = format!("{disks} of {} {} full", nodes(&self.nodes), is(&self.nodes));
        if self.refuses { format!("nothing can be sent: {text}") } else { text }
    }

    /// The fix for a full disk.
    pub(in crate::command) const FIX: &str = "free up disk space until more than storage.reserve_bytes (node.toml) is left; the node then resumes \
     automatically";
}

/// The node's reported disk space level.
fn disk_space(node: &NodeStatus) -> Option<&str> {
    node.more.get("room")?.as_str()
}

/// "node 1 is down", "nodes 1 and 2 are down".
pub(super) fn are(ids: &[u64], what: &str) -> String {
    format!("{} {} {what}", nodes(ids), is(ids))
}

const fn is(ids: &[u64]) -> &'static str {
    if ids.len() == 1 { "is" } else { "are" }
}

fn nodes(ids: &[u64]) -> String {
    format!("node{} {}", if ids.len() == 1 { "" } else { "s" }, list(ids, "and"))
}

/// A small number in words.
pub(super) fn count(number: usize) -> String {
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
        let nodes: Vec<Value> = (1..=voters)
            .map(|id| json!({"id": id, "role": "x", "reachable": reachable.contains(&id)}))
            .collect();
        serde_json::from_value(json!({"cluster": "x", "leader": leader, "nodes": nodes})).unwrap()
    }

    fn outage_text(state: &State) -> (String, String) {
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
            let state = State::from_status(status(None, voters, reachable));
            let (what, reported) = outage_text(&state);
            assert_eq!(what, format!("chat is down: there is no leader, because {missing}"));
            assert_eq!(reported, fix);
            assert_eq!(state.verdict().unwrap_err().exit_code(), 3);
        }
        let (what, fix) = outage_text(&State::from_status(status(None, 3, &[1, 2])));
        assert!(
            what.ends_with("although 2 of 3 voters are running") && fix.contains("logs"),
            "{what}; {fix}"
        );
    }

    #[test]
    fn an_unreachable_leader_does_not_count() {
        assert!(!leads(&status(Some(1), 3, &[2, 3])));
        let state = State::from_status(status(Some(2), 3, &[2, 3]));
        assert!(state.outage().is_none() && state.verdict().is_ok());
    }

    #[test]
    fn a_partitioned_node_does_not_override_the_others() {
        let alone = || status(None, 3, &[1]);
        let state = best(alone(), vec![(1, alone()), (2, status(Some(3), 3, &[2, 3]))]);
        assert_eq!(state.status.leader, Some(3));
        let parted = best(alone(), vec![(1, alone()), (2, status(None, 3, &[2]))]);
        assert_eq!(parted.cut_off, [2]);
        let (what, fix) = outage_text(&parted);
        assert!(what.ends_with("nodes 2 and 3 are missing"), "{what}");
        assert!(fix.starts_with("node 2 is running but unreachable from the other nodes"), "{fix}");
    }

    #[test]
    fn full_disks_are_reported_with_their_effect() {
        let full = |levels: [Option<&str>; 3]| {
            let mut status = status(Some(1), 3, &[1, 2, 3]);
            for (node, disk_space) in status.nodes.iter_mut().zip(levels) {
                node.more.insert("room".to_owned(), json!(disk_space));
            }
            full(&status).map(|full| full.what())
        };
        let (enough, low, none) = (Some("enough"), Some("low"), Some("none"));
        assert_eq!(full([enough; 3]), None);
        assert_eq!(full([None; 3]), None, "older nodes do not report disk space");
        assert_eq!(full([enough, low, low]).unwrap(), "the disks of nodes 2 and 3 are full");
        assert_eq!(full([enough, none, enough]).unwrap(), "the disk of node 2 is full");
        let refused = full([enough, none, none]).unwrap();
        assert_eq!(refused, "nothing can be sent: the disks of nodes 2 and 3 are full");
        let refused = full([low, enough, enough]).unwrap();
        assert_eq!(refused, "nothing can be sent: the disk of node 1 is full");
    }
}
