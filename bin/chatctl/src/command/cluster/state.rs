//! How the cluster does as a whole: whether chat goes on, and who is missing if it does not.
//!
//! One node's picture may be wrong for a moment, while another one is elected, or for long, when it is cut
//! off. So chat is only called down when no node that answers knows better.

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
/// The pause between two looks.
const PAUSE: Duration = Duration::from_millis(200);
/// How long a single node is waited for.
const ANSWER: Duration = Duration::from_millis(500);

/// The cluster as the best informed node sees it.
#[derive(Debug)]
pub(in crate::command) struct State {
    pub(in crate::command) status: ClusterStatus,
    /// Nodes that answered here, though the others do not hear them.
    cut_off: Vec<u64>,
}

/// Why nothing can be sent, and what to do about it.
#[derive(Debug)]
pub(in crate::command) struct Outage {
    pub(in crate::command) what: String,
    pub(in crate::command) mend: String,
}

/// Looks until some node knows a leader, or an election would be over.
pub(in crate::command) async fn look(client: &Client) -> Result<State, ClientError> {
    let end = Instant::now() + ELECTION;
    loop {
        let status = client.cluster().await?;
        if leads(&status) {
            return Ok(State::told(status));
        }
        let state = ask_all(client, status).await;
        let is_decided = leads(&state.status) || is_down(&state.status);
        if is_decided || Instant::now() >= end {
            return Ok(state);
        }
        sleep(PAUSE).await;
    }
}

/// Asks the other nodes when one node's picture has no leader.
async fn ask_all(client: &Client, status: ClusterStatus) -> State {
    let asked = status.nodes.iter().map(async |node| {
        let endpoint: Endpoint = node.client.as_deref()?.parse().ok()?;
        let told = timeout(ANSWER, client.only(&endpoint).cluster()).await.ok()?.ok()?;
        Some((node.id, told))
    });
    let told: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
    best(status, told)
}

fn best(status: ClusterStatus, told: Vec<(u64, ClusterStatus)>) -> State {
    let answered: Vec<u64> = told.iter().map(|(id, _)| *id).collect();
    let worth = |status: &ClusterStatus| {
        let heard = status.nodes.iter().filter(|node| node.reachable).count();
        (leads(status), heard)
    };
    let pictures = told.into_iter().map(|(_, told)| told);
    // Of equally good pictures the first one stays: it is of the node that was asked first.
    let status =
        pictures.fold(status, |best, one| if worth(&one) > worth(&best) { one } else { best });
    let unheard = status.nodes.iter().filter(|node| !node.reachable).map(|node| node.id);
    let cut_off = unheard.filter(|id| answered.contains(id)).collect();
    State { status, cut_off }
}

/// Whether a leader is known and heard, and enough voters answer it.
fn leads(status: &ClusterStatus) -> bool {
    if let Some(serves) = status.more.get("serves").and_then(Value::as_bool) {
        return serves;
    }
    // An older node does not say how many voters answer.
    status.leader.is_some_and(|leader| {
        let node = status.nodes.iter().find(|node| node.id == leader);
        node.is_none_or(|node| node.reachable)
    })
}

/// Whether it is known that somebody must start a node.
fn is_down(status: &ClusterStatus) -> bool {
    let needs = status.more.get("needs").and_then(Value::as_array);
    needs.is_some_and(|needs| !needs.is_empty())
}

/// The node's own words about this; an older node has none.
pub(super) fn summary(status: &ClusterStatus) -> Option<String> {
    status.more.get("summary")?.as_str().map(visible_line)
}

impl State {
    /// The state as one node tells it.
    pub(in crate::command) const fn told(status: ClusterStatus) -> Self {
        Self { status, cut_off: Vec::new() }
    }

    /// Why chat is down, if it is.
    pub(in crate::command) fn outage(&self) -> Option<Outage> {
        outage(&self.status, &self.cut_off)
    }

    /// Nothing, or the error of a cluster that does not serve.
    pub(super) fn verdict(&self) -> Result<(), ClientError> {
        self.outage().map_or(Ok(()), |Outage { what, mend }| {
            Err(ClientError::Found { finding: Finding::NoQuorum, message: what, hint: Some(mend) })
        })
    }
}

/// Why chat is down in this picture, if it is. `cut_off` are nodes that run, though the others do not hear them.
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
        let mend = if status.more.contains_key("needs_recovery") {
            "`node recover` without --force shows what a disk holds and what may be missing"
        } else if is_down(status) {
            "chat goes on by itself then, and nothing that was acknowledged is lost"
        } else {
            "look again in a moment"
        };
        return Some(Outage { what, mend: mend.to_owned() });
    }
    let down = "chat is down: no node leads";
    let Some(wanted @ 1..) = (voters.len() / 2 + 1).checked_sub(here) else {
        return Some(Outage {
            what: format!("{down}, though {here} of {} run", voters.len()),
            mend: "look at the nodes' logs: they say what they wait for".to_owned(),
        });
    };
    let mend = if !cut_off.is_empty() {
        let run = if cut_off.len() == 1 { "runs" } else { "run" };
        format!("{} {run}, but the others do not hear it: let UDP through there", nodes(cut_off))
    } else if wanted == missing.len() {
        format!("start {}", nodes(&missing))
    } else if wanted == 1 {
        format!("start node {}", list(&missing, "or"))
    } else {
        format!("start any {} of {}", count(wanted), list(&missing, "and"))
    };
    Some(Outage { what: format!("{down}, because {}", are(&missing, "missing")), mend })
}

/// Nodes whose disks have too little room.
#[derive(Debug, Eq, PartialEq)]
pub(in crate::command) struct Full {
    pub(in crate::command) nodes: Vec<u64>,
    /// Whether the full disks keep the whole cluster from taking messages.
    pub(in crate::command) refuses: bool,
}

/// The nodes whose disks are full, if any. A node that does not report its room is not counted.
pub(in crate::command) fn full(status: &ClusterStatus) -> Option<Full> {
    let short = |node: &&NodeStatus| matches!(room(node), Some("low" | "none"));
    let nodes: Vec<u64> = status.nodes.iter().filter(short).map(|node| node.id).collect();
    if nodes.is_empty() {
        return None;
    }
    let voters = || status.nodes.iter().filter(|node| part(node) == "voter");
    let takes = voters().filter(|node| node.reachable && room(node) != Some("none")).count();
    let leads = status.leader.is_some_and(|leader| nodes.contains(&leader));
    Some(Full { nodes, refuses: leads || takes * 2 <= voters().count() })
}

impl Full {
    pub(in crate::command) fn what(&self) -> String {
        let disks = if self.nodes.len() == 1 { "the disk" } else { "the disks" };
        let text = format!("{disks} of {} {} full", nodes(&self.nodes), is(&self.nodes));
        if self.refuses { format!("nothing can be sent: {text}") } else { text }
    }

    /// What to do about a full disk.
    pub(in crate::command) const MEND: &str = "free some space there: \
        storage.reserve_bytes in node.toml says how much must be left; it goes on by itself";
}

/// What a node tells of its disk.
fn room(node: &NodeStatus) -> Option<&str> {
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

    /// Voters from 1 on, of which these are heard.
    fn status(leader: Option<u64>, voters: u64, heard: &[u64]) -> ClusterStatus {
        let nodes: Vec<Value> = (1..=voters)
            .map(|id| json!({"id": id, "role": "x", "reachable": heard.contains(&id)}))
            .collect();
        serde_json::from_value(json!({"cluster": "x", "leader": leader, "nodes": nodes})).unwrap()
    }

    fn said(state: &State) -> (String, String) {
        let Outage { what, mend } = state.outage().expect("nobody leads");
        (what, mend)
    }

    #[test]
    fn a_cluster_without_a_leader_names_who_is_missing() {
        for (voters, heard, missing, mend) in [
            (5, &[4, 5][..], "nodes 1, 2 and 3 are missing", "start node 1, 2 or 3"),
            (5, &[5], "nodes 1, 2, 3 and 4 are missing", "start any two of 1, 2, 3 and 4"),
            (3, &[3], "nodes 1 and 2 are missing", "start node 1 or 2"),
            (2, &[1], "node 2 is missing", "start node 2"),
            (3, &[], "nodes 1, 2 and 3 are missing", "start any two of 1, 2 and 3"),
        ] {
            let state = State::told(status(None, voters, heard));
            let (what, told) = said(&state);
            assert_eq!(what, format!("chat is down: no node leads, because {missing}"));
            assert_eq!(told, mend);
            assert_eq!(state.verdict().unwrap_err().exit_code(), 3);
        }
        let (what, mend) = said(&State::told(status(None, 3, &[1, 2])));
        assert!(what.ends_with("though 2 of 3 run") && mend.contains("logs"), "{what}; {mend}");
    }

    #[test]
    fn a_leader_that_died_just_now_does_not_lead() {
        assert!(!leads(&status(Some(1), 3, &[2, 3])));
        let state = State::told(status(Some(2), 3, &[2, 3]));
        assert!(state.outage().is_none() && state.verdict().is_ok());
    }

    #[test]
    fn a_node_that_is_cut_off_does_not_speak_for_the_cluster() {
        let alone = || status(None, 3, &[1]);
        let state = best(alone(), vec![(1, alone()), (2, status(Some(3), 3, &[2, 3]))]);
        assert_eq!(state.status.leader, Some(3));
        let parted = best(alone(), vec![(1, alone()), (2, status(None, 3, &[2]))]);
        assert_eq!(parted.cut_off, [2]);
        let (what, mend) = said(&parted);
        assert!(what.ends_with("nodes 2 and 3 are missing"), "{what}");
        assert!(mend.starts_with("node 2 runs, but the others do not hear"), "{mend}");
    }

    #[test]
    fn full_disks_are_told_with_what_they_keep_from_being_done() {
        let full = |rooms: [Option<&str>; 3]| {
            let mut status = status(Some(1), 3, &[1, 2, 3]);
            for (node, room) in status.nodes.iter_mut().zip(rooms) {
                node.more.insert("room".to_owned(), json!(room));
            }
            full(&status).map(|full| full.what())
        };
        let (enough, low, none) = (Some("enough"), Some("low"), Some("none"));
        assert_eq!(full([enough; 3]), None);
        assert_eq!(full([None; 3]), None, "older nodes do not tell");
        assert_eq!(full([enough, low, low]).unwrap(), "the disks of nodes 2 and 3 are full");
        assert_eq!(full([enough, none, enough]).unwrap(), "the disk of node 2 is full");
        let refused = full([enough, none, none]).unwrap();
        assert_eq!(refused, "nothing can be sent: the disks of nodes 2 and 3 are full");
        let refused = full([low, enough, enough]).unwrap();
        assert_eq!(refused, "nothing can be sent: the disk of node 1 is full");
    }
}
