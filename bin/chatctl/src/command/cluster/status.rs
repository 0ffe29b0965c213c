//! `cluster status`: the nodes, the leader and the fault tolerance.

use std::{collections::BTreeSet, time::Duration};

use advice::list;
use clap::Args;
use comfy_table::{Table, presets};

use super::{
    health::{self, nodes_are, number_word},
    help_url, links,
    membership::is_voter,
    older_nodes,
};
use crate::{
    ClientError, ClusterStatus, NodeStatus,
    app::App,
    fields::{NodeFields, StatusFields},
    output::{columns, visible_line},
    wrap::{terminal_columns, wrap},
};

const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Redraws the terminal without flicker: cursor home, then erase below.
const REDRAW: &str = "\x1b[H\x1b[J";
const INDENT: &str = "  ";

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
            let date = super::time::date_line(app, client, &state.status);
            let found = state.status.findings().unwrap_or_default().into_iter();
            let urls = found.filter_map(|it| Some(help_url(client, &it.code?)));
            let help = BTreeSet::from_iter(urls.map(|url| format!("\nhelp: {url}")));
            text(&state.status, terminal_columns())
                + &String::from_iter(help)
                + &date.unwrap_or_default()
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
                app.output.line(&format!("{before}{}\n", text(&status, terminal_columns())))?;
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
    health::outage(status, &[]).map_or_else(|| survives(status), |outage| outage.what)
}

/// Formats the status for a terminal of this width. For a pipe, each statement stays on one line.
fn text(status: &ClusterStatus, width: Option<usize>) -> String {
    let fit = |line: &str| width.map_or_else(|| line.to_owned(), |width| wrap_clauses(line, width));
    let leader = status.leader.map_or_else(|| "none".to_owned(), |id| format!("node {id}"));
    let heading = format!(
        "cluster {}: leader {leader}, term {}, mode {}{}{}",
        visible_line(&status.cluster),
        status.term,
        visible_line(&status.mode),
        status.level.map_or_else(String::new, |level| format!(", level {level}")),
        copies(status),
    );
    let mut table = Table::new();
    let header = ["node", "role", "term", "commit", "applied", "durable", "lag", "version"];
    table.load_style(presets::NOTHING).set_header(header);
    for node in &status.nodes {
        table.add_row(row(node, status.term));
    }
    let mut text =
        format!("{}\n{}\n\n{}", fit(&heading), fit(&health_summary(status)), columns(&table));
    let measured =
        |node: &NodeStatus| Some(format!("node {}: {}", node.id, links::measurements(node)?));
    let measured: Vec<String> = status.nodes.iter().filter_map(measured).collect();
    if !measured.is_empty() {
        text.push('\n');
    }
    for line in measured.into_iter().chain(remarks(status)) {
        text.push_str(&format!("\n{}", fit(&line)));
    }
    text
}

/// Joins a problem and its fix, which is a clause, or the sentences of its steps.
pub(in crate::command) fn with_fix(problem: &str, fix: &str) -> String {
    format!("{problem}{} {fix}", if fix.ends_with('.') { '.' } else { ';' })
}

/// Wraps a line after its sentences and at its semicolons, and between words only in a clause that is too long by itself.
fn wrap_clauses(line: &str, width: usize) -> String {
    let mut clauses =
        line.split_inclusive(". ").flat_map(|it| it.split_inclusive("; ")).map(str::trim_end);
    let mut text = clauses.next().unwrap_or_default().to_owned();
    for clause in clauses {
        let joined = wrap(&format!("{text} {clause}"), width, INDENT);
        let fits = joined.lines().count() == wrap(&text, width, INDENT).lines().count();
        text.extend([if fits { " " } else { "\n" }, clause]);
    }
    wrap(&text, width, INDENT)
}

/// The number of disks that hold each write, if the node reports it.
fn copies(status: &ClusterStatus) -> String {
    match StatusFields::from(&status.more).copies {
        None => String::new(),
        Some(1) => "; each write on 1 disk".to_owned(),
        Some(copies) => format!("; each write on {copies} disks"),
    }
}

/// The progress of the nodes that are catching up, and the findings.
fn remarks(status: &ClusterStatus) -> Vec<String> {
    let findings = older_nodes::findings(status).into_iter().map(|it| {
        let severity = it.severity.as_deref().unwrap_or("warning");
        visible_line(&format!("{severity}: {}", with_fix(&it.detail, &it.fix)))
    });
    status.nodes.iter().filter_map(progress).chain(findings).collect()
}

fn progress(node: &NodeStatus) -> Option<String> {
    let (id, fields) = (node.id, NodeFields::from(&node.more));
    if let Some(size) = fields.copied_bytes.map(crate::output::format_size) {
        return Some(format!("node {id} is copying the data from another node: {size} so far"));
    }
    let is_learning = fields.part? == "learner" && node.reachable && !fields.too_old;
    Some(match node.lag.filter(|_| is_learning)? {
        0 => format!("node {id} has caught up and will be promoted to voter shortly"),
        lag => format!(
            "node {id} is a learner, {lag} entries behind: it becomes a voter once it has caught up"
        ),
    })
}

/// The node's role, with its membership and drain state. An unreachable node is absent, whatever its last role.
fn role(node: &NodeStatus) -> String {
    let mut role = visible_line(if node.reachable { &node.role } else { "absent" });
    let fields = NodeFields::from(&node.more);
    match fields.part.as_deref() {
        None | Some("voter") => {}
        Some("known") => role.push_str(", not voting"),
        Some(kind) if kind == role => {}
        Some(kind) => role.push_str(&format!(", {}", visible_line(kind))),
    }
    if fields.draining {
        role.push_str(", drained");
    }
    role
}

fn row(node: &NodeStatus, term: u64) -> [String; 8] {
    let term = NodeFields::from(&node.more).term.unwrap_or(term);
    // The progress of an unreachable node is unknown.
    let reported = |value: Option<u64>| {
        let value = value.filter(|_| node.reachable);
        value.map_or_else(|| "-".to_owned(), |value| value.to_string())
    };
    [
        node.id.to_string(),
        role(node),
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
        let voters = status.nodes.iter().filter(|node| is_voter(node));
        let others =
            voters.filter(|node| node.reachable == reachable && !tolerated.contains(&node.id));
        others.map(|node| node.id).collect()
    };
    let mut text = match losses(&sets, &tolerated) {
        Some(losses) => format!("survives the loss of {losses}"),
        None => return with_down("has no redundancy left".to_owned(), &others(false)),
    };
    if let critical @ [_, ..] = others(true).as_slice() {
        text.push_str(&format!("; not of node {}", list(critical, "or")));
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
        return Some(format!("any {} of {}", number_word(size), list(tolerated, "and")));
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

#[cfg(test)]
mod tests {
    use serde_json::json;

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
        let object = r#"{"cluster":"x","leader":1,"findings":[
            {"severity":"serious","check":"x","failed":false,"detail":"node 5 is down","fix":"start it"}],"nodes":[
            {"id":3,"role":"learner","part":"learner","reachable":true,"lag":9},
            {"id":4,"role":"learner","part":"learner","reachable":true,"lag":0},
            {"id":5,"role":"absent","part":"learner","reachable":false,"lag":9}]}"#;
        let reported = remarks(&serde_json::from_str(object).unwrap());
        let [behind, ready, away] = reported.try_into().unwrap();
        assert!(behind.starts_with("node 3 is a learner, 9 entries behind"), "{behind}");
        assert!(ready.starts_with("node 4 has caught up"), "{ready}");
        assert_eq!(away, "serious: node 5 is down; start it");
    }

    #[test]
    fn the_status_fits_80_columns_while_nodes_are_down() {
        let link = |node| json!({"node": node, "up": false, "cause": "process"});
        let nodes = (1..=5).map(|id| {
            let (index, links) = (123_456_789, [2, 3, 4, 5].map(link));
            json!({
                "id": id, "role": "follower", "reachable": id < 4, "part": if id < 4 { "voter" } else { "known" },
                "commit": index, "applied": index, "durable": index, "lag": 1234, "version": "0.7.0", "links": links,
            })
        });
        let fix = "start it; if its host is lost, run `node invite HOST --replace` on another node's host, and \
                   `node join` on the new one";
        let status = json!({
            "cluster": "example-team", "leader": 1, "term": 12, "mode": "majority", "level": 17, "copies": 2,
            "survives": [[2], [3]], "nodes": Vec::from_iter(nodes),
            "findings": [{"severity": "serious", "check": "x", "failed": false, "detail": "node 5 is down", "fix": fix}],
        });
        let status = serde_json::from_value(status).unwrap();
        let (fitted, piped) = (text(&status, Some(80)), text(&status, None));
        assert!(fitted.lines().all(|line| line.len() <= 80), "{fitted}");
        assert!(fitted.contains("\n4     absent, not voting  -"), "{fitted}");
        assert!(fitted.contains("(process);\n  to node 4: down (process)"), "{fitted}");
        assert!(fitted.split_whitespace().eq(piped.split_whitespace()), "{fitted}");
        assert!(piped.contains(fix), "{piped}");
    }

    #[test]
    fn combinations_are_counted() {
        assert_eq!((combinations(5, 2), combinations(7, 3), combinations(3, 1)), (10, 35, 3));
    }
}
