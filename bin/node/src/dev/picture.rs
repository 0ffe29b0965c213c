//! Cluster status for `node dev`. Each child writes a line of JSON to standard output whenever its status changes.
//! Logs go to standard error.

use std::{collections::BTreeMap, thread, time::Duration};

use election::NodeId;
use futures_util::{
    FutureExt as _,
    future::{BoxFuture, ready},
};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::ChildStdout,
    sync::{mpsc, watch},
};

use super::{Event, PARENT_VARIABLE};
use crate::{
    output::say,
    service::{Gateway, GatewayError, Service},
};

/// Interval at which a node polls its status.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// One node's view of the cluster.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Told {
    pub(super) term: u64,
    pub(super) leader: Option<u64>,
    pub(super) is_down: bool,
    pub(super) summary: String,
}

/// The latest reports of the running nodes.
#[derive(Debug, Default)]
pub(super) struct Picture {
    told: BTreeMap<NodeId, Told>,
    said: String,
}

/// Returns the gateway that reports to the parent, in a child of `node dev`.
pub(crate) fn to_parent() -> Option<Box<dyn Gateway>> {
    std::env::var_os(PARENT_VARIABLE).map(|_| Box::new(ToParent) as Box<dyn Gateway>)
}

/// Reports the cluster status to the parent until the node stops.
#[derive(Debug)]
struct ToParent;

impl Gateway for ToParent {
    fn serve(
        self: Box<Self>,
        service: Service,
        _shutdown: watch::Receiver<bool>,
    ) -> BoxFuture<'static, Result<(), GatewayError>> {
        // A dedicated thread, because the write blocks if the parent does not read.
        thread::spawn(move || tell(&service));
        ready(Ok(())).boxed()
    }
}

#[expect(clippy::disallowed_methods, reason = "the status is polled")]
fn tell(service: &Service) {
    let mut last = Told::default();
    while !*service.draining().borrow() {
        let cluster = service.cluster();
        let (term, leader, is_down) = (cluster.term, cluster.leader, !cluster.needs.is_empty());
        let told = Told { term, leader, is_down, summary: cluster.summary };
        if told != last {
            let line = serde_json::to_string(&told).expect("numbers and a text are JSON");
            if say(&format!("{line}\n")).is_err() {
                return;
            }
            last = told;
        }
        thread::sleep(LOOK_EVERY);
    }
}

/// Forwards a child's reports until it exits.
pub(super) async fn listen(node: NodeId, output: ChildStdout, events: mpsc::Sender<Event>) {
    let mut lines = BufReader::new(output).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        if let Ok(told) = serde_json::from_str(&line)
            && events.send(Event::Told { node, told }).await.is_err()
        {
            return;
        }
    }
}

impl Picture {
    pub(super) fn hear(&mut self, node: NodeId, told: Told) {
        self.told.insert(node, told);
    }

    pub(super) fn forget(&mut self, node: NodeId) {
        self.told.remove(&node);
    }

    /// The node that reports itself as leader in the highest term.
    pub(super) fn leader(&self) -> Option<NodeId> {
        let leaders = self.told.iter().filter(|(node, told)| told.leader == Some(node.0));
        leaders.max_by_key(|(_, told)| told.term).map(|(node, _)| *node)
    }

    /// The best-informed node's summary, unless it was already printed. A paused leader stops reporting, and a node
    /// that has just returned briefly lags.
    pub(super) fn news(&self) -> Option<&str> {
        let leader = self.leader().and_then(|leader| self.told.get(&leader));
        let term = leader.map_or(0, |leader| leader.term);
        let down = self.told.values().find(|told| told.is_down && told.term >= term);
        let best = down.or(leader);
        best.map(|told| told.summary.as_str()).filter(|summary| *summary != self.said)
    }

    /// Returns the new summary and marks it as printed.
    pub(super) fn say(&mut self) -> Option<String> {
        let news = self.news()?.to_owned();
        self.said.clone_from(&news);
        Some(news)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_report_is_preferred_unless_a_node_reports_an_outage() {
        let told = |term, leader, is_down, summary: &str| {
            let summary = summary.to_owned();
            Told { term, leader, is_down, summary }
        };
        let mut picture = Picture::default();
        assert_eq!((picture.leader(), picture.say()), (None, None));
        picture.hear(NodeId(1), told(1, Some(1), false, "old"));
        picture.hear(NodeId(2), told(2, Some(2), false, "new"));
        picture.hear(NodeId(3), told(2, Some(2), false, "late"));
        assert_eq!(picture.leader(), Some(NodeId(2)));
        assert_eq!(picture.say().as_deref(), Some("new"));
        assert_eq!(picture.say(), None, "once");
        picture.forget(NodeId(2));
        picture.hear(NodeId(1), told(2, None, false, "an election"));
        assert_eq!((picture.leader(), picture.say()), (None, None));
        picture.hear(NodeId(3), told(2, None, true, "start node 2"));
        assert_eq!(picture.say().as_deref(), Some("start node 2"));
        picture.hear(NodeId(2), told(3, Some(2), false, "back"));
        assert_eq!(picture.say().as_deref(), Some("back"), "a later term");
    }
}
