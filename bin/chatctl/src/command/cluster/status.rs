//! `cluster status`: the nodes, the leader and the fault tolerance.

use std::{collections::BTreeSet, time::Duration};

use clap::Args;
use comfy_table::{Table, presets};

use super::{health, help_url, links};
use crate::{
    ClientError, ClusterStatus, NodeStatus,
    app::App,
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
            let found = state.status.findings.iter();
            let urls = found.map(|it| help_url(client, &it.code));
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
        table.add_row(row(node));
    }
    let mut text =
        format!("{}\n{}\n\n{}", fit(&heading), fit(&health_summary(status)), columns(&table));
    let measured =
        |node: &NodeStatus| Some(format!("node {}: {}", node.id, links::measurements(node)?));
    let measured: Vec<String> = status.nodes.iter().filter_map(measured).collect();
    if !measured.is_empty() {
        text.push('\n');
    }
    for line in measured.into_iter().chain(offsite_copy(status)).chain(remarks(status)) {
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

/// The number of disks that hold each write. A guest sees 0.
fn copies(status: &ClusterStatus) -> String {
    match status.copies {
        0 => String::new(),
        1 => "; each write on 1 disk".to_owned(),
        copies => format!("; each write on {copies} disks"),
    }
}

/// The age of the off-site copy, if there is one.
pub(in crate::command) fn offsite_copy(status: &ClusterStatus) -> Option<String> {
    let age = match status.offsite.as_ref()?.age_s? {
        0 => return Some("the off-site copy is up to date".to_owned()),
        age_s @ ..120 => format!("{age_s} s"),
        age_s @ ..7_200 => format!("{} min", age_s / 60),
        age_s => format!("{} h", age_s / 3_600),
    };
    Some(format!("the off-site copy is {age} old"))
}

/// The progress of the nodes that are catching up, and the findings.
fn remarks(status: &ClusterStatus) -> Vec<String> {
    let findings = status
        .findings
        .iter()
        .map(|it| visible_line(&format!("{}: {}", it.severity, with_fix(&it.detail, &it.fix))));
    status.nodes.iter().filter_map(progress).chain(findings).collect()
}

fn progress(node: &NodeStatus) -> Option<String> {
    let id = node.id;
    if let Some(size) = node.copied_bytes.map(crate::output::format_size) {
        return Some(format!("node {id} is copying the data from another node: {size} so far"));
    }
    let is_learning = node.part == "learner" && node.reachable && !node.too_old;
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
    match &*node.part {
        "voter" => {}
        "known" => role.push_str(", not voting"),
        kind if kind == role => {}
        kind => role.push_str(&format!(", {}", visible_line(kind))),
    }
    if node.draining {
        role.push_str(", drained");
    }
    role
}

fn row(node: &NodeStatus) -> [String; 8] {
    // The progress of an unreachable node is unknown.
    let reported = |value: Option<u64>| {
        let value = value.filter(|_| node.reachable);
        value.map_or_else(|| "-".to_owned(), |value| value.to_string())
    };
    [
        node.id.to_string(),
        role(node),
        reported(Some(node.term)),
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
    visible_line(&status.summary)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn remarks_are_reported_per_node() {
        let object = r#"{"cluster":"x","leader":1,"findings":[
            {"code":"x","severity":"serious","check":"x","failed":false,"detail":"node 5 is down","fix":"start it"}],"nodes":[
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
            "serves": true, "summary": "survives the loss of any one of 2 and 3; not of node 1; nodes 4 and 5 are down and do not vote", "nodes": Vec::from_iter(nodes),
            "findings": [{"code": "x", "severity": "serious", "check": "x", "failed": false, "detail": "node 5 is down", "fix": fix}],
        });
        let status = serde_json::from_value(status).unwrap();
        let (fitted, piped) = (text(&status, Some(80)), text(&status, None));
        assert!(fitted.lines().all(|line| line.len() <= 80), "{fitted}");
        assert!(fitted.contains("\n4     absent, not voting  -"), "{fitted}");
        assert!(fitted.contains("(process);\n  to node 4: down (process)"), "{fitted}");
        assert!(fitted.split_whitespace().eq(piped.split_whitespace()), "{fitted}");
        assert!(piped.contains(fix), "{piped}");
    }
}
