//! The `cluster` subcommands, and the output of `cluster status`: nodes, leader and fault tolerance.

pub(super) mod failover;
pub(super) mod state;

use std::time::Duration;

use clap::{Subcommand, ValueEnum};
use comfy_table::{Table, presets};
use serde_json::{Map, Value, json};

use self::state::{FullDisks, are, count};
use super::{
    app::App,
    membership::{self, part},
    verify,
};
use crate::{
    ClientError, ClusterStatus, NodeStatus,
    args::duration,
    output::{columns, visible_line},
};

const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Redraws the terminal without flicker: cursor home, then erase below.
const REDRAW: &str = "\x1b[H\x1b[J";

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the nodes, the leader and which node failures the cluster tolerates
    #[command(
        after_help = "Example:\n  chatctl cluster status\n  chatctl cluster status --watch\n\nExit codes: 0 the cluster \
         has a leader, 3 it has none and chat is down."
    )]
    Status {
        /// Refresh every second, until Ctrl-C
        #[arg(long)]
        watch: bool,
    },
    /// Compare the state, message bodies and files of all nodes
    #[command(
        after_help = "Example:\n  chatctl cluster verify\n\nMessage bodies and files are compared only for owners and \
         admins.\n\nExit codes: 0 all nodes agree, 4 a node differs, 3 some nodes could not be compared."
    )]
    Verify,
    /// Add a node as a learner; it is promoted to voter once it has caught up
    #[command(
        after_help = "Example:\n  node certs issue --dir team --node 6 chat6.example.org     # on the host with the \
         cluster's CA\n  node --config node-6/node.toml                            # on the new host\n  \
         chatctl cluster add 6 --peer chat6.example.org:7410 --client https://chat6.example.org:7411"
    )]
    Add {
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
    },
    /// Permanently remove a node
    #[command(
        after_help = "Example:\n  chatctl cluster remove 2\n  chatctl cluster remove 2 --yes"
    )]
    Remove {
        /// Node id
        node: u64,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Re-admit a node that lost its disk, with the same id and addresses
    #[command(
        after_help = "Example:\n  chatctl cluster replace 3\n  node --config node-3/node.toml     # on its host, with an \
         empty data directory"
    )]
    Replace {
        /// Node id
        node: u64,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
        /// Wait until the node is a voter (the default on a terminal)
        #[arg(long)]
        wait: bool,
    },
    /// Transfer leadership to another node
    #[command(after_help = "Example:\n  chatctl cluster transfer\n  chatctl cluster transfer 4")]
    Transfer {
        /// The new leader; if omitted, the best candidate
        node: Option<u64>,
    },
    /// Stop a node from being leader until it restarts; it still votes and serves clients
    #[command(after_help = "Example:\n  chatctl cluster drain 1\n  chatctl cluster drain 1 --undo")]
    Drain {
        /// Node id
        node: u64,
        /// Allow the node to be leader again
        #[arg(long)]
        undo: bool,
    },
    /// Change a failover setting
    #[command(after_help = "\
Settings:
 auto_shrink  on or off: remove unresponsive nodes from the voter set, down to a sole voter
 dead_after   time before an unresponsive node is removed from the voter set, such as 5s
 solo_after   time before one of two voters continues without the other, such as 700ms
 min_copies   1 or 2: minimum copies of an acknowledged message; with 2, a lone node rejects writes

Example:
 chatctl cluster set auto_shrink on
 chatctl cluster set dead_after 10s")]
    Set {
        /// Setting to change
        key: ClusterKey,
        /// New value
        value: String,
    },
    /// Show the settings that `cluster set` changes
    #[command(after_help = "Example:\n  chatctl cluster settings")]
    Settings,
    /// Test fencing: another node runs its fence command, which switches this node off
    #[command(
        after_help = "Example:\n  chatctl cluster fence 3 --yes\n  chatctl cluster fence 3 --from 1 --yes\n\nExit code 0 when the node was switched off, 1 when the command failed. Start the node again afterwards."
    )]
    Fence {
        /// The node to switch off
        node: u64,
        /// The node that runs its fence command [default: one whose command failed, else the leader, else any]
        #[arg(long, value_name = "NODE")]
        from: Option<u64>,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Confirm a node's clock after a gap of more than 7 days, so that retention resumes (owners only)
    #[command(
        after_help = "Example:\n  chatctl cluster confirm-time\n\nCheck the time in `chatctl cluster status` first: messages that have expired by it are deleted permanently."
    )]
    ConfirmTime,
}

/// A setting of the cluster.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
#[value(rename_all = "snake_case")]
pub(crate) enum ClusterKey {
    AutoShrink,
    DeadAfter,
    SoloAfter,
    MinCopies,
}

impl ClusterKey {
    /// Converts the setting to the API's JSON.
    pub(crate) fn with(self, value: &str) -> Result<Value, String> {
        let millis = || duration(value).map(|time| time.as_millis());
        match (self, value) {
            (Self::AutoShrink, "on") => Ok(json!({"auto_shrink": true})),
            (Self::AutoShrink, "off") => Ok(json!({"auto_shrink": false})),
            (Self::AutoShrink, _) => Err(format!("expected on or off, got {value:?}")),
            (Self::DeadAfter, _) => Ok(json!({"dead_after_ms": millis()?})),
            (Self::SoloAfter, _) => Ok(json!({"solo_after_ms": millis()?})),
            (Self::MinCopies, "1") => Ok(json!({"min_copies": 1})),
            (Self::MinCopies, "2") => Ok(json!({"min_copies": 2})),
            (Self::MinCopies, _) => Err(format!("expected 1 or 2, got {value:?}")),
        }
    }
}

pub(super) async fn perform(app: &App, command: ClusterCommand) -> Result<(), ClientError> {
    match command {
        ClusterCommand::Status { watch } => status(app, watch).await,
        ClusterCommand::Verify => verify::verify(app).await,
        ClusterCommand::Add { node, peer, client, wait } => {
            membership::add(app, node, &peer, &client, wait).await
        }
        ClusterCommand::Remove { node, yes } => membership::remove(app, node, yes).await,
        ClusterCommand::Replace { node, yes, wait } => {
            membership::replace(app, node, yes, wait).await
        }
        ClusterCommand::Transfer { node } => membership::transfer(app, node).await,
        ClusterCommand::Drain { node, undo } => membership::drain(app, node, undo).await,
        ClusterCommand::Set { key, value } => membership::set(app, key, &value).await,
        ClusterCommand::Settings => failover::settings(app).await,
        ClusterCommand::Fence { node, from, yes } => failover::fence(app, node, from, yes).await,
        ClusterCommand::ConfirmTime => failover::confirm_time(app).await,
    }
}

async fn status(app: &App, watch: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    if !watch {
        let state = state::fetch(client).await?;
        app.output.item(&state.status, &text(&state.status))?;
        return state.verdict();
    }
    let mut ticks = tokio::time::interval(WATCH_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let asked = async {
            ticks.tick().await;
            client.cluster().await
        };
        let status = tokio::select! {
            status = asked => status,
            _interrupt = tokio::signal::ctrl_c() => return Ok(()),
        };
        match status {
            Ok(status) if app.output.is_json() => app.output.item(&status, "")?,
            Ok(status) => {
                let before = if app.output.is_terminal() { REDRAW } else { "" };
                app.output.line(&format!("{before}{}\n", text(&status)))?;
            }
            // The next poll may succeed, unlike after a rejection.
            Err(error @ (ClientError::Unavailable { .. } | ClientError::Unknown { .. })) => {
                app.output.error(&error);
            }
            Err(error) => return Err(error),
        }
    }
}

/// The health summary: availability and fault tolerance.
fn health_summary(status: &ClusterStatus) -> String {
    let mut text =
        state::outage(status, &[]).map_or_else(|| survives(status), |outage| outage.what);
    if let Some(full) = state::full(status) {
        text.push_str(&format!("\n{}: {}", full.what(), FullDisks::FIX));
    }
    text
}

fn text(status: &ClusterStatus) -> String {
    let leader = status.leader.map_or_else(|| "none".to_owned(), |id| format!("node {id}"));
    let mut text = format!(
        "cluster {}: leader {leader}, term {}, mode {}{}{}\n{}\n\n",
        visible_line(&status.cluster),
        status.term,
        visible_line(&status.mode),
        status.level.map_or_else(String::new, |level| format!(", level {level}")),
        copies(status),
        health_summary(status),
    );
    let mut table = Table::new();
    let header =
        ["node", "role", "reachable", "term", "commit", "applied", "durable", "lag", "version"];
    table.load_style(presets::NOTHING).set_header(header);
    for node in &status.nodes {
        table.add_row(row(node, status.term));
    }
    text.push_str(&columns(&table));
    for remark in remarks(status) {
        text.push_str(&format!("\n{remark}"));
    }
    text
}

/// The number of disks that hold each write, if the node reports it.
fn copies(status: &ClusterStatus) -> String {
    match number(&status.more, "copies") {
        None => String::new(),
        Some(1) => ", each write on 1 disk".to_owned(),
        Some(copies) => format!(", each write on {copies} disks"),
    }
}

/// Per-node notes on conditions that need action or patience.
fn remarks(status: &ClusterStatus) -> Vec<String> {
    let mut remarks: Vec<String> = Vec::new();
    for node in &status.nodes {
        let id = node.id;
        if part(node) == "learner" {
            remarks.push(match node.lag.filter(|_| node.reachable) {
                None => format!("learner {id} is offline: start it"),
                Some(0) => format!("node {id} has caught up and will be promoted to voter shortly"),
                Some(lag) => format!(
                    "node {id} is a learner, {lag} entries behind: it becomes a voter once it has caught up"
                ),
            });
        }
        if flag(node, "draining") {
            remarks.push(format!(
                "node {id} is drained until `chatctl cluster drain {id} --undo` or a restart"
            ));
        }
        if let Some(faulty) = number(&node.more, "faulty").filter(|faulty| *faulty > 0) {
            let entries = if faulty == 1 { "entry" } else { "entries" };
            remarks.push(format!(
                "node {id} cannot read {faulty} {entries} of its log and is repairing from the other nodes"
            ));
        }
    }
    if let Some(fault) = status.more.get("certificate_fault").and_then(Value::as_str) {
        remarks
            .push(format!("certificate problem on the responding node: {}", visible_line(fault)));
    }
    if status.more.contains_key("forks") {
        remarks.push(
            "a forked node cannot rejoin as it is: `chatctl doctor` lists the steps".to_owned(),
        );
    }
    let joiners = status.more.get("joiners").and_then(Value::as_array);
    let joiners = joiners.into_iter().flatten().filter_map(Value::as_u64);
    remarks.extend(joiners.map(|id| joiner_remark(status, id)));
    remarks.extend(status.nodes.iter().filter_map(|node| {
        Some(format!("{}; {}", failover::clock_gap(node)?, failover::CLOCK_GAP_FIX))
    }));
    remarks
}

/// The next step for a node that waits to be admitted. Admission needs a leader.
fn joiner_remark(status: &ClusterStatus, id: u64) -> String {
    let is_member = status.nodes.iter().any(|node| node.id == id);
    if state::outage(status, &[]).is_some() {
        let what = if is_member { "has an empty data directory" } else { "is new" };
        format!("node {id} {what}, and cannot be admitted while chat is down")
    } else if is_member {
        format!(
            "node {id} has an empty data directory; if its disk is lost: chatctl cluster replace {id}"
        )
    } else {
        format!(
            "node {id} is waiting to be added; run the command from its log: chatctl cluster add {id} --peer \
             HOST:PORT --client URL"
        )
    }
}

fn flag(node: &NodeStatus, name: &str) -> bool {
    node.more.get(name).and_then(Value::as_bool).unwrap_or(false)
}

fn number(more: &Map<String, Value>, name: &str) -> Option<u64> {
    more.get(name).and_then(Value::as_u64)
}

/// The node's role, with its membership and drain state.
fn role(node: &NodeStatus) -> String {
    let mut role = visible_line(&node.role);
    if part(node) != "voter" && part(node) != node.role {
        role.push_str(&format!(" {}", visible_line(part(node))));
    }
    if flag(node, "draining") {
        role.push_str(", drained");
    }
    role
}

fn row(node: &NodeStatus, term: u64) -> [String; 9] {
    let term = number(&node.more, "term").unwrap_or(term);
    // The progress of an unreachable node is unknown.
    let reported = |value: Option<u64>| {
        let value = value.filter(|_| node.reachable);
        value.map_or_else(|| "-".to_owned(), |value| value.to_string())
    };
    [
        node.id.to_string(),
        role(node),
        if node.reachable { "yes" } else { "no" }.to_owned(),
        reported(Some(term)),
        reported(node.commit),
        reported(node.applied),
        reported(node.durable),
        reported(node.lag),
        node.version
            .as_deref()
            .filter(|text| !text.is_empty())
            .map_or_else(|| "-".to_owned(), visible_line),
    ]
}

/// Describes which node failures are tolerated, which are not, and which nodes are already down.
pub(super) fn survives(status: &ClusterStatus) -> String {
    if let Some(summary) = state::summary(status) {
        return summary;
    }
    let mut sets: Vec<&[u64]> =
        status.survives.iter().map(Vec::as_slice).filter(|set| !set.is_empty()).collect();
    sets.sort_unstable();
    let mut named: Vec<u64> = sets.iter().flat_map(|set| set.iter().copied()).collect();
    named.sort_unstable();
    named.dedup();
    let others = |reachable: bool| -> Vec<u64> {
        let voters = status.nodes.iter().filter(|node| part(node) == "voter");
        let others = voters.filter(|node| node.reachable == reachable && !named.contains(&node.id));
        others.map(|node| node.id).collect()
    };
    let mut text = match losses(&sets, &named) {
        Some(losses) => format!("survives the loss of {losses}"),
        None => return with_down("survives the loss of no node".to_owned(), &others(false)),
    };
    if let fatal @ [_, ..] = others(true).as_slice() {
        text.push_str(&format!("; not of node {}", list(fatal, "or")));
    }
    with_down(text, &others(false))
}

fn with_down(text: String, down: &[u64]) -> String {
    if down.is_empty() { text } else { format!("{text}; {}", are(down, "down")) }
}

/// Describes the sets of tolerated failures; `None` if there are none.
fn losses(sets: &[&[u64]], named: &[u64]) -> Option<String> {
    let size = sets.first()?.len();
    let is_every =
        sets.iter().all(|set| set.len() == size) && sets.len() == combinations(named.len(), size);
    if is_every && named.len() > size {
        return Some(format!("any {} of {}", count(size), list(named, "and")));
    }
    let each: Vec<String> = sets
        .iter()
        .map(|set| match set {
            [one] => format!("node {one}"),
            many => format!("nodes {} together", list(many, "and")),
        })
        .collect();
    Some(each.join(", or of "))
}

fn combinations(from: usize, size: usize) -> usize {
    (0..size).fold(1, |product, step| product * from.saturating_sub(step) / (step + 1))
}

/// Formats ids as "1, 2 and 3".
pub(super) fn list(ids: &[u64], word: &str) -> String {
    let texts: Vec<String> = ids.iter().map(ToString::to_string).collect();
    match texts.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, first)) => format!("{} {word} {last}", first.join(", ")),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary_of(sets: &str, nodes: u64, down: u64) -> String {
        let nodes: Vec<String> = (1..=nodes)
            .map(|id| format!(r#"{{"id":{id},"role":"follower","reachable":{}}}"#, id != down))
            .collect();
        let object = format!(
            r#"{{"cluster":"x","leader":1,"term":7,"mode":"majority","survives":{sets},
                "nodes":[{}]}}"#,
            nodes.join(",")
        );
        survives(&serde_json::from_str(&object).unwrap())
    }

    #[test]
    fn tolerated_failures_are_listed_by_node() {
        for (sets, nodes, text) in [
            ("[[1],[2],[3]]", 3, "any one of 1, 2 and 3"),
            ("[[1],[3]]", 3, "any one of 1 and 3; not of node 2"),
            ("[[2]]", 3, "node 2; not of node 1 or 3"),
            ("[[1,2],[1,3],[2,3]]", 3, "any two of 1, 2 and 3"),
            ("[[1,2],[3]]", 3, "nodes 1 and 2 together, or of node 3"),
            ("[[]]", 1, "no node"),
            ("[]", 2, "no node"),
        ] {
            assert_eq!(
                summary_of(sets, nodes, 0),
                format!("survives the loss of {text}"),
                "{sets}"
            );
        }
    }

    #[test]
    fn nodes_that_are_down_are_listed_separately() {
        let text = "survives the loss of any one of 2 and 3; node 1 is down";
        assert_eq!(summary_of("[[2],[3]]", 3, 1), text);
        assert_eq!(summary_of("[]", 2, 1), "survives the loss of no node; node 1 is down");
    }

    #[test]
    fn remarks_are_reported_per_node() {
        let object = r#"{"cluster":"x","leader":1,"joiners":[7],"nodes":[
            {"id":1,"role":"leader","part":"voter","reachable":true,"lag":0,"draining":true},
            {"id":2,"role":"follower","part":"voter","reachable":true,"lag":0,"faulty":1},
            {"id":3,"role":"learner","part":"learner","reachable":true,"lag":9},
            {"id":4,"role":"learner","part":"learner","reachable":true,"lag":0},
            {"id":5,"role":"absent","part":"learner","reachable":false,"lag":9}]}"#;
        let reported = remarks(&serde_json::from_str(object).unwrap());
        let [drained, damaged, behind, ready, away, joiner] = reported.try_into().unwrap();
        assert!(drained.contains("`chatctl cluster drain 1 --undo`"), "{drained}");
        assert!(damaged.starts_with("node 2 cannot read 1 entry of its log"), "{damaged}");
        assert!(behind.starts_with("node 3 is a learner, 9 entries behind"), "{behind}");
        assert!(ready.starts_with("node 4 has caught up"), "{ready}");
        assert!(away.contains("is offline: start it"), "{away}");
        assert!(joiner.ends_with("chatctl cluster add 7 --peer HOST:PORT --client URL"));
    }

    #[test]
    fn combinations_are_counted() {
        assert_eq!((combinations(5, 2), combinations(7, 3), combinations(3, 1)), (10, 35, 3));
    }
}
