//! Cluster status for `node dev`. Each child writes a line of JSON to standard output whenever its status changes.
//! Logs go to standard error.

use std::{collections::BTreeMap, thread, time::Duration};

use election::NodeId;
use engine::service::{Service, TimelineEventKind};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::ChildStdout,
    sync::mpsc,
};

use super::{Event, seconds};
use crate::cli::output::print;

/// Interval at which a node polls its status.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// One node's view of the cluster.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct StatusReport {
    pub(super) term: u64,
    pub(super) leader: Option<u64>,
    pub(super) is_down: bool,
    pub(super) summary: String,
    /// Whether all nodes are running and voting.
    pub(super) is_whole: bool,
    /// If the last failover made this node the leader, its duration.
    pub(super) took_over_ms: Option<u64>,
}

/// The latest reports of the running nodes.
#[derive(Debug, Default)]
pub(super) struct ClusterView {
    report: BTreeMap<NodeId, StatusReport>,
    printed: String,
    /// The term of the last failover that was printed.
    failover_term: u64,
}

/// In a child of `node dev`, reports the cluster status to the parent until the node stops.
pub(crate) fn report_to_parent(service: &Service) {
    if super::is_child() {
        let service = service.clone();
        // A dedicated thread, because the write blocks if the parent does not read.
        thread::spawn(move || report_status(&service));
    }
}

#[expect(clippy::disallowed_methods, reason = "the status is polled")]
fn report_status(service: &Service) {
    let mut last = StatusReport::default();
    while !*service.draining().borrow() {
        let cluster = service.cluster();
        let (term, leader, is_down) = (cluster.term, cluster.leader, !cluster.needs.is_empty());
        let is_whole = cluster.nodes.iter().all(|node| node.reachable && node.part == "voter");
        let failover = service.timeline().into_iter().rfind(|event| event.took_ms.is_some());
        let took_over_ms = failover
            .filter(|event| event.kind == TimelineEventKind::TookOver && event.node == cluster.node)
            .and_then(|event| event.took_ms);
        let summary = cluster.summary;
        let report = StatusReport { term, leader, is_down, summary, is_whole, took_over_ms };
        if report != last {
            let line = serde_json::to_string(&report).expect("numbers and a text are JSON");
            if print(&format!("{line}\n")).is_err() {
                return;
            }
            last = report;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Forwards a child's reports until it exits.
pub(super) async fn listen(node: NodeId, output: ChildStdout, events: mpsc::Sender<Event>) {
    let mut lines = BufReader::new(output).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        if let Ok(report) = serde_json::from_str(&line)
            && events.send(Event::StatusReport { node, report }).await.is_err()
        {
            return;
        }
    }
}

impl ClusterView {
    pub(super) fn record(&mut self, node: NodeId, report: StatusReport) {
        self.report.insert(node, report);
    }

    pub(super) fn forget(&mut self, node: NodeId) {
        self.report.remove(&node);
    }

    /// The node that reports itself as leader in the highest term.
    pub(super) fn leader(&self) -> Option<NodeId> {
        let leaders = self.report.iter().filter(|(node, report)| report.leader == Some(node.0));
        leaders.max_by_key(|(_, report)| report.term).map(|(node, _)| *node)
    }

    /// Whether the leader reports that all nodes are running and voting.
    pub(super) fn is_whole(&self) -> bool {
        self.leader().is_some_and(|leader| self.report[&leader].is_whole)
    }

    /// Describes the last failover, unless it was already printed.
    pub(super) fn take_failover(&mut self) -> Option<String> {
        let leader = self.leader()?;
        let report = &self.report[&leader];
        let took = Duration::from_millis(report.took_over_ms?);
        let is_new = report.term > std::mem::replace(&mut self.failover_term, report.term);
        is_new.then(|| format!("node {leader} took over as leader in {}\n", seconds(took)))
    }

    /// The best-informed node's summary, unless it was already printed. A paused leader stops reporting, and a node
    /// that has just returned briefly lags.
    pub(super) fn changed_summary(&self) -> Option<&str> {
        let leader = self.leader().and_then(|leader| self.report.get(&leader));
        let term = leader.map_or(0, |leader| leader.term);
        let down = self.report.values().find(|report| report.is_down && report.term >= term);
        // The link stays the last line until something happens.
        let best = down.or(leader).filter(|best| !(best.is_whole && self.printed.is_empty()));
        best.map(|report| report.summary.as_str()).filter(|summary| *summary != self.printed)
    }

    /// Returns the new summary and marks it as printed.
    pub(super) fn take_summary(&mut self) -> Option<String> {
        let summary = self.changed_summary()?.to_owned();
        self.printed.clone_from(&summary);
        Some(summary)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_report_is_preferred_unless_a_node_reports_an_outage() {
        let report = |term, leader, is_down, summary: &str| {
            let summary = summary.to_owned();
            StatusReport { term, leader, is_down, summary, ..StatusReport::default() }
        };
        let mut cluster_view = ClusterView::default();
        assert_eq!((cluster_view.leader(), cluster_view.take_summary()), (None, None));
        cluster_view.record(NodeId(1), report(1, Some(1), false, "old"));
        cluster_view.record(NodeId(2), report(2, Some(2), false, "new"));
        cluster_view.record(NodeId(3), report(2, Some(2), false, "late"));
        assert_eq!(cluster_view.leader(), Some(NodeId(2)));
        assert_eq!(cluster_view.take_summary().as_deref(), Some("new"));
        assert_eq!(cluster_view.take_summary(), None, "once");
        cluster_view.forget(NodeId(2));
        cluster_view.record(NodeId(1), report(2, None, false, "an election"));
        assert_eq!((cluster_view.leader(), cluster_view.take_summary()), (None, None));
        cluster_view.record(NodeId(3), report(2, None, true, "start node 2"));
        assert_eq!(cluster_view.take_summary().as_deref(), Some("start node 2"));
        cluster_view.record(NodeId(2), report(3, Some(2), false, "back"));
        assert_eq!(cluster_view.take_summary().as_deref(), Some("back"), "a later term");
    }
}
