//! Membership and leadership: `cluster add`, `remove`, `replace`, `transfer`, `drain` and `set`.
//!
//! A change is reported once it is committed. A new node starts as a learner; on a terminal or with `--wait`, the
//! command waits until it is a voter.

use std::{
    io::{self, BufRead, IsTerminal, Write},
    time::Duration,
};

use serde_json::json;
use tokio::time::{Instant, interval};

use super::{app::App, cluster::ClusterKey};
use crate::{ClientError, ClusterStatus, Finding, NodeStatus, output::visible_line};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum length of the confirmation input.
const INPUT_BYTES_MAX: u64 = 64;

pub(super) async fn add(
    app: &App,
    node: u64,
    peer: &str,
    client: &str,
    wait: bool,
) -> Result<(), ClientError> {
    let index = app.client()?.add_node(node, peer, client).await?;
    admitted(app, node, "add", index, wait).await
}

pub(super) async fn replace(
    app: &App,
    node: u64,
    yes: bool,
    wait: bool,
) -> Result<(), ClientError> {
    let client = app.client()?;
    let before = client.cluster().await?;
    let found = find(&before, node);
    confirm(app, node, yes, &replacement(node, found))?;
    // Naming the disk makes retries idempotent: an attempt whose response was lost may have replaced it already.
    let disk = found.and_then(|found| found.more.get("disk")?.as_str());
    let index = client.replace_node(node, disk).await?;
    admitted(app, node, "replace", index, wait).await
}

pub(super) async fn remove(app: &App, node: u64, yes: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    let before = client.cluster().await?;
    // No confirmation is needed for a node that is not a member.
    if find(&before, node).is_some() {
        confirm(app, node, yes, &removal(&before, node))?;
    }
    let index = client.remove_node(node).await?;
    let object = json!({"change": "remove", "node": node, "index": index.to_string()});
    app.output.done(
        &object,
        &format!("node {node} was removed permanently: its data directory cannot be used again"),
    )
}

pub(super) async fn transfer(app: &App, to: Option<u64>) -> Result<(), ClientError> {
    let client = app.client()?;
    let before = client.cluster().await?.leader;
    if to.is_none() || to != before {
        client.transfer(to).await?;
    }
    let arrived = |status: &ClusterStatus| {
        status.leader.is_some()
            && if to.is_some() { status.leader == to } else { status.leader != before }
    };
    let Some(status) = until(app, arrived).await? else {
        return Err(ClientError::Found {
            finding: Finding::Unhealthy,
            message: "the leadership transfer timed out".to_owned(),
            hint: Some(
                "`chatctl cluster status` shows the leader and which nodes are lagging".to_owned(),
            ),
        });
    };
    let leader = status.leader.unwrap_or_default();
    let object = json!({"change": "transfer", "leader": leader, "term": status.term});
    app.output.done(&object, &format!("node {leader} is now the leader, in term {}", status.term))
}

pub(super) async fn drain(app: &App, node: u64, undo: bool) -> Result<(), ClientError> {
    app.client()?.drain_node(node, undo).await?;
    if undo {
        let object = json!({"change": "undrain", "node": node});
        return app.output.done(&object, &format!("node {node} can become leader again"));
    }
    if until(app, |status| status.leader.is_some_and(|leader| leader != node)).await?.is_none() {
        return Err(ClientError::Found {
            finding: Finding::Unhealthy,
            message: format!("node {node} is drained, but no other node has become leader yet"),
            hint: Some("`chatctl cluster status` shows which nodes are lagging or down".to_owned()),
        });
    }
    app.output.done(
        &json!({"change": "drain", "node": node}),
        &format!("node {node} is drained until `chatctl cluster drain {node} --undo` or a restart"),
    )
}

pub(super) async fn set(app: &App, key: ClusterKey, value: &str) -> Result<(), ClientError> {
    let settings = key.with(value).map_err(ClientError::usage)?;
    let index = app.client()?.set_cluster(settings.clone()).await?;
    let object = json!({"change": "set", "settings": settings, "index": index.to_string()});
    app.output.done(&object, "setting updated on all nodes")
}

/// Reports that a node was admitted and, on a terminal or with `wait`, waits until it is a voter.
async fn admitted(
    app: &App,
    node: u64,
    change: &str,
    index: u64,
    wait: bool,
) -> Result<(), ClientError> {
    let object = |part: &str| json!({"change": change, "node": node, "index": index.to_string(), "part": part});
    let learner = format!("node {node} is a learner: it becomes a voter once it has caught up");
    if !wait && !app.output.shows_progress() {
        return app.output.done(&object("learner"), &learner);
    }
    app.output.note(&learner);
    let watched = tokio::select! {
        watched = until_voter(app, node) => watched,
        // Promotion continues without this command.
        _interrupt = tokio::signal::ctrl_c() => return app.output.done(&object("learner"), ""),
    };
    watched?;
    app.output.done(&object("voter"), &format!("node {node} is a voter"))
}

async fn until_voter(app: &App, node: u64) -> Result<(), ClientError> {
    let client = app.client()?;
    let mut polls = interval(POLL_INTERVAL);
    let mut last_text = String::new();
    loop {
        polls.tick().await;
        let status = match client.cluster().await {
            Ok(status) => status,
            // The next poll may succeed.
            Err(ClientError::Unavailable { .. } | ClientError::Unknown { .. }) => continue,
            Err(error) => return Err(error),
        };
        let found = find(&status, node);
        if found.is_some_and(|found| part(found) == "voter") {
            return Ok(());
        }
        let text = progress(node, found);
        if app.output.shows_progress() && text != last_text {
            app.output.note(&text);
            last_text = text;
        }
    }
}

fn progress(node: u64, found: Option<&NodeStatus>) -> String {
    match found {
        None => format!("node {node}: not yet known to the responding node"),
        Some(found) if !found.reachable => format!("node {node}: offline; start it"),
        Some(found) => match found.lag {
            Some(0) | None => format!("node {node}: caught up"),
            Some(lag) => format!("node {node}: {lag} entries behind"),
        },
    }
}

/// Polls the cluster status until the condition holds or the timeout expires.
async fn until(
    app: &App,
    arrived: impl Fn(&ClusterStatus) -> bool,
) -> Result<Option<ClusterStatus>, ClientError> {
    let client = app.client()?;
    let deadline = Instant::now() + app.timeout;
    let mut polls = interval(POLL_INTERVAL);
    while Instant::now() < deadline {
        polls.tick().await;
        let status = client.cluster().await?;
        if arrived(&status) {
            return Ok(Some(status));
        }
    }
    Ok(None)
}

/// The confirmation text for replacing a node.
fn replacement(node: u64, found: Option<&NodeStatus>) -> String {
    let text = format!(
        "Replacing node {node}: its current data is abandoned, and it rejoins with a new data directory."
    );
    match found {
        Some(found) if found.reachable => {
            format!("{text} Warning: the node is still running with its current data!")
        }
        Some(_) | None => text,
    }
}

/// The confirmation text for removing a node.
fn removal(status: &ClusterStatus, node: u64) -> String {
    let left =
        status.nodes.iter().filter(|found| part(found) == "voter" && found.id != node).count();
    let losses = left.saturating_sub(1) / 2;
    format!(
        "Permanently removing node {node}: {left} voter{} remain{}, tolerating {}.",
        if left == 1 { "" } else { "s" },
        if left == 1 { "s" } else { "" },
        match losses {
            0 => "no failures".to_owned(),
            1 => "1 failure".to_owned(),
            losses => format!("{losses} failures"),
        },
    )
}

fn find(status: &ClusterStatus, node: u64) -> Option<&NodeStatus> {
    status.nodes.iter().find(|found| found.id == node)
}

/// The node's membership: `voter`, `learner`, and so on.
pub(super) fn part(node: &NodeStatus) -> &str {
    node.more.get("part").and_then(serde_json::Value::as_str).unwrap_or("voter")
}

/// Prints the warning and, on a terminal, prompts the user to type the node id.
pub(super) fn confirm(app: &App, node: u64, yes: bool, text: &str) -> Result<(), ClientError> {
    app.output.note(&visible_line(text));
    if yes || app.no_input || !io::stdin().is_terminal() {
        return Ok(());
    }
    let wrong = |source| ClientError::Io { action: "reading the confirmation".to_owned(), source };
    let mut err = io::stderr().lock();
    write!(err, "Type the node id {node} to confirm: ").map_err(wrong)?;
    err.flush().map_err(wrong)?;
    let mut answer = String::new();
    io::Read::take(io::stdin().lock(), INPUT_BYTES_MAX).read_line(&mut answer).map_err(wrong)?;
    if answer.trim() == node.to_string() {
        return Ok(());
    }
    Err(ClientError::usage("the node id does not match; nothing was done"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(parts: &[&str]) -> ClusterStatus {
        let nodes: Vec<_> = (1..)
            .zip(parts)
            .map(|(id, part)| json!({"id": id, "part": part, "reachable": id != 2, "lag": 7 * id}))
            .collect();
        serde_json::from_value(json!({"cluster": "x", "nodes": nodes})).unwrap()
    }

    #[test]
    fn removal_reports_the_remaining_fault_tolerance() {
        let reported = |parts: &[&str]| removal(&status(parts), 1);
        let voters = |count| vec!["voter"; count];
        assert!(reported(&voters(5)).ends_with("4 voters remain, tolerating 1 failure."));
        assert!(reported(&voters(6)).ends_with("5 voters remain, tolerating 2 failures."));
        assert!(reported(&voters(2)).ends_with("1 voter remains, tolerating no failures."));
        assert!(reported(&["voter", "voter", "voter", "learner"]).contains(": 2 voters remain"));
    }

    #[test]
    fn replacing_a_running_node_warns() {
        let status = status(&["voter", "voter"]);
        let reported = |node| replacement(node, find(&status, node));
        assert!(reported(1).ends_with("the node is still running with its current data!"));
        assert!(reported(2).ends_with("it rejoins with a new data directory."));
    }

    #[test]
    fn learner_progress_is_reported() {
        let status = status(&["learner", "learner"]);
        assert_eq!(progress(1, find(&status, 1)), "node 1: 7 entries behind");
        assert_eq!(progress(2, find(&status, 2)), "node 2: offline; start it");
        assert_eq!(progress(3, find(&status, 3)), "node 3: not yet known to the responding node");
    }
}
