//! `cluster status`: the nodes, the leader and the fault tolerance.

use std::time::Duration;

use clap::Args;
use comfy_table::{Table, presets};
use serde_json::{Map, Value};

use super::{
    health::{self, FullDisks, nodes_are, number_word},
    level, links,
    membership::member_kind,
    time,
};
use crate::{
    ClientError, ClusterStatus, NodeStatus,
    app::App,
    output::{columns, visible_line},
};

const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Redraws the terminal without flicker: cursor home, then erase below.
const REDRAW: &str = "\x1b[H\x1b[J";

#[derive(Args, Debug)]
pub(crate) struct StatusArgs {
    /// Refresh every second, until Ctrl-C
    #[arg(long)]
    watch: bool,
}

pub(super) async fn status(app: &App, args: StatusArgs) -> Result<(), ClientError> {
    let StatusArgs { watch } = args;
    let client = app.client()?;
    if !watch {
        let state = health::fetch(client).await?;
        // A guest's status has zeros in place of the terms and log positions.
        let is_reduced = state.status.leader.is_some()
            && state.status.nodes.iter().all(|node| node.applied.unwrap_or(0) == 0);
        let text = if is_reduced && client.me().await.is_ok_and(|me| me.role == "guest") {
            "chat is up; guests cannot see the cluster's details".to_owned()
        } else {
            let date = client
                .cluster_time()
                .map(|it| format!("\ndate: {}", app.output.time_with_offset(&it)));
            text(&state.status) + &date.unwrap_or_default()
        };
        app.output.item(&state.status, &text)?;
        return state.check_available();
    }
    let mut ticks = tokio::time::interval(WATCH_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let poll = async {
            ticks.tick().await;
            client.cluster().await
        };
        let status = tokio::select! {
            status = poll => status,
            _interrupt = tokio::signal::ctrl_c() => return Ok(()),
        };
        match status {
            Ok(status) if app.output.is_json() => app.output.item(&status, "")?,
            Ok(status) => {
                let before = if app.output.is_terminal() { REDRAW } else { "" };
                app.output.line(&format!("{before}{}\n", text(&status)))?;
            }
            // These errors are temporary, so keep polling.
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
        health::outage(status, &[]).map_or_else(|| survives(status), |outage| outage.what);
    if let Some(full) = health::full(status) {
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
    let measured =
        |node: &NodeStatus| Some(format!("\nnode {}: {}", node.id, links::measurements(node)?));
    let measured: String = status.nodes.iter().filter_map(measured).collect();
    if !measured.is_empty() {
        text.push_str(&format!("\n{measured}"));
    }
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

/// Notes on nodes that need attention or are still catching up.
fn remarks(status: &ClusterStatus) -> Vec<String> {
    let problems = status.problems().into_iter();
    let mut remarks: Vec<String> =
        problems.map(|it| visible_line(&format!("{}: {}", it.detail, it.fix))).collect();
    remarks.extend(level::notes(status).iter().map(|(note, step)| format!("{note}: {step}")));
    for node in &status.nodes {
        let id = node.id;
        if let Some(bytes) = number(&node.more, "copied_bytes") {
            remarks.push(format!(
                "node {id} is copying the data from another node: {} so far",
                crate::output::format_size(bytes)
            ));
        } else if member_kind(node) == "learner" && !level::is_too_old(node) {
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
        time::clock_gap(node).map(|text| format!("{text}; {}", time::CLOCK_GAP_FIX))
    }));
    remarks.extend(status.nodes.iter().filter_map(checkpoint_failure));
    remarks.extend(status.nodes.iter().filter_map(checkpoint_warning));
    remarks
}

/// Describes why a node's checkpoints fail their check, if they do.
pub(in crate::command) fn checkpoint_failure(node: &NodeStatus) -> Option<String> {
    let reason = visible_line(node.more.get("checkpoint_failure")?.get("reason")?.as_str()?);
    Some(format!(
        "checkpoints fail their check on node {}, so its log grows and erasure waits: {reason}",
        node.id
    ))
}

/// Describes a difference between checkpoints that no majority has decided.
pub(in crate::command) fn checkpoint_warning(node: &NodeStatus) -> Option<String> {
    let warning = visible_line(node.more.get("checkpoint_warning")?.as_str()?);
    Some(format!("node {} reports that {warning}", node.id))
}

/// The next step for a node that waits to be admitted. Admission needs a leader.
fn joiner_remark(status: &ClusterStatus, id: u64) -> String {
    let is_member = status.nodes.iter().any(|node| node.id == id);
    if health::outage(status, &[]).is_some() {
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
    match member_kind(node) {
        "voter" => {}
        "known" => role.push_str(", not voting"),
        kind if kind == node.role => {}
        kind => role.push_str(&format!(", {}", visible_line(kind))),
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
pub(in crate::command) fn survives(status: &ClusterStatus) -> String {
    if let Some(summary) = health::summary(status) {
        return summary;
    }
    let mut sets: Vec<&[u64]> =
        status.survives.iter().map(Vec::as_slice).filter(|set| !set.is_empty()).collect();
    sets.sort_unstable();
    let mut tolerated: Vec<u64> = sets.iter().flat_map(|set| set.iter().copied()).collect();
    tolerated.sort_unstable();
    tolerated.dedup();
    let others = |reachable: bool| -> Vec<u64> {
        let voters = status.nodes.iter().filter(|node| member_kind(node) == "voter");
        let others =
            voters.filter(|node| node.reachable == reachable && !tolerated.contains(&node.id));
        others.map(|node| node.id).collect()
    };
    let mut text = match losses(&sets, &tolerated) {
        Some(losses) => format!("survives the loss of {losses}"),
        None => return with_down("has no redundancy left".to_owned(), &others(false)),
    };
    if let critical @ [_, ..] = others(true).as_slice() {
        text.push_str(&format!("; not of node {}", join_ids(critical, "or")));
    }
    with_down(text, &others(false))
}

fn with_down(text: String, down: &[u64]) -> String {
    if down.is_empty() { text } else { format!("{text}; {}", nodes_are(down, "down")) }
}

/// Describes the sets of tolerated failures; `None` if there are none.
fn losses(sets: &[&[u64]], tolerated: &[u64]) -> Option<String> {
    let size = sets.first()?.len();
    let is_every = sets.iter().all(|set| set.len() == size)
        && sets.len() == combinations(tolerated.len(), size);
    if is_every && tolerated.len() > size {
        return Some(format!("any {} of {}", number_word(size), join_ids(tolerated, "and")));
    }
    let each: Vec<String> = sets
        .iter()
        .map(|set| match set {
            [one] => format!("node {one}"),
            many => format!("nodes {} together", join_ids(many, "and")),
        })
        .collect();
    Some(each.join(", or of "))
}

fn combinations(from: usize, size: usize) -> usize {
    (0..size).fold(1, |product, step| product * from.saturating_sub(step) / (step + 1))
}

/// Formats ids as "1, 2 and 3".
pub(in crate::command) fn join_ids(ids: &[u64], word: &str) -> String {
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
        ] {
            assert_eq!(
                summary_of(sets, nodes, 0),
                format!("survives the loss of {text}"),
                "{sets}"
            );
        }
        assert_eq!(summary_of("[[]]", 1, 0), "has no redundancy left");
        assert_eq!(summary_of("[]", 2, 0), "has no redundancy left");
    }

    #[test]
    fn nodes_that_are_down_are_listed_separately() {
        let text = "survives the loss of any one of 2 and 3; node 1 is down";
        assert_eq!(summary_of("[[2],[3]]", 3, 1), text);
        assert_eq!(summary_of("[]", 2, 1), "has no redundancy left; node 1 is down");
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
