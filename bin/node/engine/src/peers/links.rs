//! The links and the disk in a node's report, and what the other nodes derive from them.
//!
//! The report's types are sent between nodes as postcard, which is positional. Do not add, reorder or skip fields or
//! variants.

use std::{sync::atomic::Ordering, time::Duration};

use election::{Micros, NodeId};
use replication::ClusterConfig;
use serde::{Deserialize, Serialize};

use super::{CoreStatus, PeerRecord, Report, Reports};

/// A node's measurements.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(crate) struct LinksReport {
    pub(crate) links: Vec<(u64, LinkState)>,
    /// The median of the recent fsync times.
    pub(crate) fsync_us: Option<u64>,
    pub(crate) is_disk_stalled: bool,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) enum LinkState {
    Up { rtt_us: u64, loss_per_mille: u64 },
    Down(Option<Cause>),
}

/// The reason why a node takes no part, or a link is down.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "testkit", derive(utoipa::ToSchema))]
pub enum Cause {
    /// Its host refuses connections to the client port, so the process is not running.
    Process,
    /// It responds on its client port, but not on its peer port.
    Udp,
    /// Its name does not resolve.
    Dns,
    /// Its host responds on neither port.
    Host,
    /// A certificate or protocol version is refused.
    Refused,
    /// Other nodes reach it.
    Link,
    /// Its disk completes no write.
    Disk,
}

/// The link from one node to another.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "testkit", derive(utoipa::ToSchema))]
pub struct LinkView {
    /// The node at the other end.
    pub node: u64,
    /// Whether the two are connected.
    pub up: bool,
    /// The round-trip time without queueing; null while the link is down.
    pub rtt_ms: Option<f64>,
    /// The share of recent packets to that node that were lost; null while the link is down.
    pub loss_percent: Option<f64>,
    /// The reason why the link is down; null if it is up or the reason is unknown.
    pub cause: Option<Cause>,
}

impl LinksReport {
    pub(super) fn views(&self) -> Vec<LinkView> {
        let view = |&(node, state)| match state {
            LinkState::Up { rtt_us, loss_per_mille } => LinkView {
                node,
                up: true,
                rtt_ms: Some(rtt_us as f64 / 1e3),
                loss_percent: Some(loss_per_mille as f64 / 10.0),
                cause: None,
            },
            LinkState::Down(cause) => {
                LinkView { node, up: false, rtt_ms: None, loss_percent: None, cause }
            }
        };
        self.links.iter().map(view).collect()
    }

    pub(super) fn link(&self, to: u64) -> Option<LinkState> {
        self.links.iter().find(|(node, _)| *node == to).map(|(_, state)| *state)
    }

    pub(super) fn rtt(&self, to: NodeId) -> Option<Micros> {
        let LinkState::Up { rtt_us, .. } = self.link(to.0)? else { return None };
        Some(Micros(rtt_us))
    }

    /// The round trips to the other voters that are connected, shortest first.
    fn voter_rtts(&self, config: &ClusterConfig) -> Vec<Micros> {
        let mut rtts: Vec<_> = config.voters.iter().filter_map(|it| self.rtt(it.node)).collect();
        rtts.sort_unstable();
        rtts
    }

    /// The round trip to the farthest voter of the nearest majority. A sole voter has none.
    fn quorum_rtt(&self, config: &ClusterConfig) -> Option<Micros> {
        self.voter_rtts(config).get((config.voters.len() / 2).checked_sub(1)?).copied()
    }
}

impl Report {
    pub(crate) fn with_links(mut self, links: LinksReport) -> Self {
        self.extension.links = Some(links);
        self
    }
}

impl PeerRecord {
    pub(super) fn links(&self) -> Option<&LinksReport> {
        self.report.as_ref()?.0.extension.links.as_ref()
    }
}

impl Reports {
    /// Sets the time for which a working link may deliver nothing.
    pub(crate) fn set_slack(&self, slack: Micros) {
        self.slack_us.store(slack.0, Ordering::Relaxed);
    }

    pub(crate) fn slack(&self) -> Duration {
        Duration::from_micros(self.slack_us.load(Ordering::Relaxed))
    }

    /// Whether a peer reports the loss of packets to this node, which only the sender can count.
    pub(crate) fn has_inbound_loss(&self) -> bool {
        let is_lossy = |links: &LinksReport| {
            matches!(links.link(self.me.0), Some(LinkState::Up { loss_per_mille: 1.., .. }))
        };
        self.nodes().values().filter_map(PeerRecord::links).any(is_lossy)
    }

    /// Each voter's round trip to a majority, for those that reach all other voters.
    pub(crate) fn quorum_rtts(&self, config: &ClusterConfig) -> Vec<(NodeId, Micros)> {
        let nodes = self.nodes();
        let reaches_all =
            |links: &&LinksReport| links.voter_rtts(config).len() + 1 == config.voters.len();
        let of =
            |node| Some((node, nodes.get(&node)?.links().filter(reaches_all)?.quorum_rtt(config)?));
        config.voters.iter().filter_map(|member| of(member.node)).collect()
    }

    /// The longer of the two round trips in a commit: from this node to the leader, and from there to a quorum.
    pub(crate) fn commit_rtt(&self, view: &CoreStatus) -> Duration {
        let (nodes, leader) = (self.nodes(), view.leader.unwrap_or(self.me));
        let links = |node| nodes.get(&node).and_then(PeerRecord::links);
        let to_leader = links(self.me).and_then(|links| links.rtt(leader));
        let to_quorum = links(leader).and_then(|links| links.quorum_rtt(&view.config));
        Duration::from_micros(to_leader.max(to_quorum).unwrap_or_default().0)
    }

    /// Whether a peer's reports have stopped.
    pub(crate) fn is_silent(&self, node: NodeId) -> bool {
        let last = self.nodes().get(&node).and_then(|record| record.last);
        last.is_some_and(|last| !self.is_recent(last))
    }

    /// Records the result of connecting to the client port of a peer whose link is down.
    pub(crate) fn set_probed(&self, node: NodeId, cause: Option<Cause>) {
        self.nodes().entry(node).or_default().probed = cause;
    }

    pub(crate) fn probed(&self, node: NodeId) -> Option<Cause> {
        self.nodes().get(&node)?.probed
    }
}
