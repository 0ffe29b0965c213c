//! Membership and leadership: `cluster add`, `remove`, `replace`, `set-address`, `transfer` and `drain`.
//!
//! A change is reported once it is committed. A new node starts as a learner; on a terminal or with `--wait`, the
//! command waits until it is a voter.

use std::{
    io::{self, IsTerminal},
    time::Duration,
};

use clap::Args;
use serde_json::json;
use tokio::time::{Instant, interval};

use crate::{
    ClientError, ClusterStatus, Finding, NodeStatus, app::App, confirm::confirm_node_id,
    output::visible_line,
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Node id, as in its certificate
    node: u64,
    /// Address that other nodes connect to
    #[arg(long, value_name = "HOST:PORT")]
    peer: String,
    /// URL that clients connect to
    #[arg(long, value_name = "URL")]
    client: String,
    /// Wait until the node is a voter (the default on a terminal)
    #[arg(long)]
    wait: bool,
}

pub(super) async fn add(app: &App, args: AddArgs) -> Result<(), ClientError> {
    let AddArgs { node, peer, client, wait } = args;
    let index = app.client()?.add_node(node, &peer, &client).await?;
    report_admission(app, node, "add", index, wait).await
}

#[derive(Args, Debug)]
pub(crate) struct ReplaceArgs {
    /// Node id
    node: u64,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    /// Wait until the node is a voter (the default on a terminal)
    #[arg(long)]
    wait: bool,
}

pub(super) async fn replace(app: &App, args: ReplaceArgs) -> Result<(), ClientError> {
    let ReplaceArgs { node, yes, wait } = args;
    let client = app.client()?;
    let before = client.cluster().await?;
    let (warning, disk) = (replace_warning(&before, node), disk_of(&before, node));
    if confirm(app, node, yes, &warning)? {
        // The route reports success for another disk, because an attempt whose response was lost may be the cause.
        let now = client.cluster().await?;
        if disk_of(&now, node) != disk || replace_warning(&now, node) != warning {
            return Err(ClientError::usage(format!(
                "node {node} has changed since the question; nothing was done: check `chatctl cluster status`"
            )));
        }
    }
    let index = client.replace_node(node, Some(&disk)).await?;
    report_admission(app, node, "replace", index, wait).await
}

#[derive(Args, Debug)]
pub(crate) struct RemoveArgs {
    /// Node id
    node: u64,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

pub(super) async fn remove(app: &App, args: RemoveArgs) -> Result<(), ClientError> {
    let RemoveArgs { node, yes } = args;
    let client = app.client()?;
    let before = client.cluster().await?;
    // No confirmation is needed for a node that is not a member.
    if find(&before, node).is_some() {
        confirm(app, node, yes, &remove_warning(&before, node))?;
    }
    let index = client.remove_node(node, Some(&disk_of(&before, node))).await?;
    let keys = format!("{}/help/operations/replacing-keys", client.preferred());
    let object = json!({"change": "remove", "node": node, "index": index.to_string()});
    app.output.done(
        &object,
        &format!("node {node} was removed permanently: its data directory cannot be used again\nWipe its host: if it \
             holds ca.key, it can pose as any node. If you cannot, see {keys}"),
    )
}

#[derive(Args, Debug)]
pub(crate) struct SetAddressArgs {
    /// Node id
    node: u64,
    /// Address that other nodes connect to
    #[arg(long, value_name = "HOST:PORT", required_unless_present = "client")]
    peer: Option<String>,
    /// URL that clients connect to
    #[arg(long, value_name = "URL")]
    client: Option<String>,
}

pub(super) async fn set_address(app: &App, args: SetAddressArgs) -> Result<(), ClientError> {
    let SetAddressArgs { node, peer, client } = args;
    let index = app.client()?.set_address(node, peer.as_deref(), client.as_deref()).await?;
    let object = json!({"change": "set_address", "node": node, "index": index.to_string()});
    app.output.done(&object, &format!("the new address of node {node} is stored"))
}

#[derive(Args, Debug)]
pub(crate) struct TransferArgs {
    /// The new leader; if omitted, the best candidate
    node: Option<u64>,
}

pub(super) async fn transfer(app: &App, args: TransferArgs) -> Result<(), ClientError> {
    let to = args.node;
    let client = app.client()?;
    let before = client.cluster().await?.leader;
    if to.is_none() || to != before {
        client.transfer(to).await?;
    }
    let is_done = |status: &ClusterStatus| {
        status.leader.is_some()
            && if to.is_some() { status.leader == to } else { status.leader != before }
    };
    let Some(status) = poll_until(app, is_done).await? else {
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

#[derive(Args, Debug)]
pub(crate) struct DrainArgs {
    /// Node id
    node: u64,
    /// Allow the node to be leader again
    #[arg(long)]
    undo: bool,
}

pub(super) async fn drain(app: &App, args: DrainArgs) -> Result<(), ClientError> {
    let DrainArgs { node, undo } = args;
    app.client()?.drain_node(node, undo).await?;
    if undo {
        let object = json!({"change": "undrain", "node": node});
        return app.output.done(&object, &format!("node {node} can become leader again"));
    }
    if poll_until(app, |status| status.leader.is_some_and(|leader| leader != node)).await?.is_none()
    {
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

/// Reports that a node was admitted and, on a terminal or with `wait`, waits until it is a voter.
async fn report_admission(
    app: &App,
    node: u64,
    change: &str,
    index: u64,
    wait: bool,
) -> Result<(), ClientError> {
    let object = |state: &str| json!({"change": change, "node": node, "index": index.to_string(), "part": state});
    let learner = format!("node {node} is a learner: it becomes a voter once it has caught up");
    if !wait && !app.output.shows_progress() {
        return app.output.done(&object("learner"), &learner);
    }
    app.output.note(&learner);
    let watched = tokio::select! {
        watched = wait_for_voter(app, node, index) => watched,
        // Promotion continues without this command.
        _interrupt = tokio::signal::ctrl_c() => return app.output.done(&object("learner"), ""),
    };
    watched?;
    app.output.done(&object("voter"), &format!("node {node} is a voter"))
}

async fn wait_for_voter(app: &App, node: u64, index: u64) -> Result<(), ClientError> {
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
        if found.is_some_and(|found| votes_since(found, index)) {
            return Ok(());
        }
        let text = progress(node, found);
        if app.output.shows_progress() && text != last_text {
            app.output.note(&text);
            last_text = text;
        }
    }
}

/// Whether a node votes after the change at `index`. A status from before a replacement still shows the old disk's vote.
fn votes_since(node: &NodeStatus, index: u64) -> bool {
    is_voter(node) && node.commit >= Some(index)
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
async fn poll_until(
    app: &App,
    is_done: impl Fn(&ClusterStatus) -> bool,
) -> Result<Option<ClusterStatus>, ClientError> {
    let client = app.client()?;
    let deadline = Instant::now() + app.timeout;
    let mut polls = interval(POLL_INTERVAL);
    while Instant::now() < deadline {
        polls.tick().await;
        let status = client.cluster().await?;
        if is_done(&status) {
            return Ok(Some(status));
        }
    }
    Ok(None)
}

/// The confirmation text for replacing a node.
fn replace_warning(status: &ClusterStatus, node: u64) -> String {
    let warning = if find(status, node).is_some_and(|found| found.reachable) {
        " Warning: the node is still running with its current data!"
    } else if status.joiners.contains(&node) {
        " A host with this id is already waiting, and gets all messages: make sure that it is not a former one."
    } else {
        ""
    };
    format!(
        "Replacing {}: its current data is abandoned, and it rejoins with a new data directory.{warning}",
        label(status, node)
    )
}

/// The confirmation text for removing a node.
fn remove_warning(status: &ClusterStatus, node: u64) -> String {
    let left = status.nodes.iter().filter(|found| is_voter(found) && found.id != node).count();
    let losses = left.saturating_sub(1) / 2;
    format!(
        "Permanently removing {}: {left} voter{} remain{}, tolerating {}.",
        label(status, node),
        if left == 1 { "" } else { "s" },
        if left == 1 { "s" } else { "" },
        match losses {
            0 => "no failures".to_owned(),
            1 => "1 failure".to_owned(),
            losses => format!("{losses} failures"),
        },
    )
}

/// Names a node with its address, by which an operator recognizes the host.
fn label(status: &ClusterStatus, node: u64) -> String {
    let url = find(status, node).and_then(|found| found.client.as_ref());
    format!("node {node}{}", url.map(|url| format!(" at {url}")).unwrap_or_default())
}

/// The disk id that a request names, so that it cannot affect a later disk. Zeros stand for none.
fn disk_of(status: &ClusterStatus, node: u64) -> String {
    let disk = find(status, node).and_then(|found| found.disk.clone());
    disk.unwrap_or_else(|| "0".repeat(32))
}

fn find(status: &ClusterStatus, node: u64) -> Option<&NodeStatus> {
    status.nodes.iter().find(|found| found.id == node)
}

/// Whether the node votes.
pub(in crate::command) fn is_voter(node: &NodeStatus) -> bool {
    node.part == "voter"
}

/// Prints the warning and, on a terminal, prompts the user to type the node id. Returns whether it has prompted.
pub(super) fn confirm(app: &App, node: u64, yes: bool, text: &str) -> Result<bool, ClientError> {
    app.output.note(&visible_line(text));
    if yes || app.no_input || !io::stdin().is_terminal() {
        return Ok(false);
    }
    if confirm_node_id(node)? {
        return Ok(true);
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
    fn the_vote_of_a_replaced_disk_does_not_end_the_wait() {
        let node = |commit| {
            let mut node = status(&["voter"]).nodes.remove(0);
            node.commit = commit;
            node
        };
        let votes = [None, Some(8), Some(9)].map(|commit| votes_since(&node(commit), 9));
        assert_eq!(votes, [false, false, true]);
    }

    #[test]
    fn removal_reports_the_remaining_fault_tolerance() {
        let reported = |parts: &[&str]| remove_warning(&status(parts), 1);
        let voters = |count| vec!["voter"; count];
        assert!(reported(&voters(5)).ends_with("4 voters remain, tolerating 1 failure."));
        assert!(reported(&voters(6)).ends_with("5 voters remain, tolerating 2 failures."));
        assert!(reported(&voters(2)).ends_with("1 voter remains, tolerating no failures."));
        assert!(reported(&["voter", "voter", "voter", "learner"]).contains(": 2 voters remain"));
    }

    #[test]
    fn replacing_a_running_or_waiting_node_warns() {
        let mut status = status(&["voter", "voter"]);
        let reported = |node| replace_warning(&status, node);
        assert!(reported(1).ends_with("the node is still running with its current data!"));
        assert!(reported(2).ends_with("it rejoins with a new data directory."));
        status.joiners = vec![2];
        status.nodes[1].client = Some("https://b.test".to_owned());
        let text = replace_warning(&status, 2);
        assert!(text.contains("node 2 at https://b.test") && text.contains("is already waiting"));
    }

    #[test]
    fn learner_progress_is_reported() {
        let status = status(&["learner", "learner"]);
        assert_eq!(progress(1, find(&status, 1)), "node 1: 7 entries behind");
        assert_eq!(progress(2, find(&status, 2)), "node 2: offline; start it");
        assert_eq!(progress(3, find(&status, 3)), "node 3: not yet known to the responding node");
    }
}
