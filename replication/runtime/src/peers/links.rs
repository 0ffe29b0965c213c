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
pub struct LinksReport {
    pub links: Vec<(u64, LinkState)>,
    /// The median of the recent fsync times.
    pub fsync_us: Option<u64>,
    pub is_disk_stalled: bool,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub enum LinkState {
    Up { rtt_us: u64, loss_per_mille: u64 },
    Down(Option<Cause>),
}

/// The reason why a node takes no part, or a link is down.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
    pub fn views(&self) -> Vec<LinkView> {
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

    /// The round trip to each voter, if it is another node and is connected.
    fn voter_rtts(&self, config: &ClusterConfig) -> impl ExactSizeIterator<Item = Option<Micros>> {
        config.voters.iter().map(|member| self.rtt(member.node))
    }
}

impl Report {
    pub fn with_links(mut self, links: LinksReport) -> Self {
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
    pub fn set_slack(&self, slack: Micros) {
        self.slack_us.store(slack.0, Ordering::Relaxed);
    }

    pub fn slack(&self) -> Micros {
        Micros(self.slack_us.load(Ordering::Relaxed))
    }

    /// Whether a peer reports the loss of packets to this node, which only the sender can count.
    pub fn has_inbound_loss(&self) -> bool {
        let is_lossy = |links: &LinksReport| {
            matches!(links.link(self.me.0), Some(LinkState::Up { loss_per_mille: 1.., .. }))
        };
        self.nodes().values().filter_map(PeerRecord::links).any(is_lossy)
    }

    /// Each voter's round trip to a majority, for those that reach all other voters.
    pub fn quorum_rtts(&self, config: &ClusterConfig) -> Vec<(NodeId, Micros)> {
        let nodes = self.nodes();
        let reaches_all = |links: &&LinksReport| {
            links.voter_rtts(config).flatten().count() + 1 == config.voters.len()
        };
        let of = |node| {
            let links = nodes.get(&node)?.links().filter(reaches_all)?;
            Some((node, quorum_rtt(links.voter_rtts(config))?))
        };
        config.voters.iter().filter_map(|member| of(member.node)).collect()
    }

    /// The longer of the two round trips in a commit: from this node to the leader, and from there to a quorum.
    pub fn commit_rtt(&self, view: &CoreStatus) -> Duration {
        let (nodes, leader) = (self.nodes(), view.leader.unwrap_or(self.me));
        let voters = view.config.voters.iter().map(|member| member.node).collect::<Vec<_>>();
        let rtt = commit_rtt(self.me, leader, &voters, |node| nodes.get(&node)?.links());
        Duration::from_micros(rtt.unwrap_or_default().0)
    }

    /// Whether a peer's reports have stopped.
    pub fn is_silent(&self, node: NodeId) -> bool {
        let last = self.nodes().get(&node).and_then(|record| record.last);
        last.is_some_and(|last| !self.is_recent(last))
    }

    /// Records the result of connecting to the client port of a peer whose link is down.
    pub fn set_probed(&self, node: NodeId, cause: Option<Cause>) {
        self.nodes().entry(node).or_default().probed = cause;
    }

    pub fn probed(&self, node: NodeId) -> Option<Cause> {
        self.nodes().get(&node)?.probed
    }
}

fn commit_rtt<'a>(
    me: NodeId,
    leader: NodeId,
    voters: &[NodeId],
    links: impl Fn(NodeId) -> Option<&'a LinksReport>,
) -> Option<Micros> {
    // Only the node that fills a queue knows that the delay is no distance, so the lower of both reports applies.
    let rtt = |from, to| {
        let forward = links(from)?.rtt(to)?;
        Some(links(to).and_then(|links| links.rtt(from)).map_or(forward, |back| back.min(forward)))
    };
    rtt(me, leader).max(quorum_rtt(voters.iter().map(|voter| rtt(leader, *voter))))
}

/// The round trip to the farthest voter of the nearest majority, given that to each voter. A sole voter has none.
fn quorum_rtt(rtts: impl ExactSizeIterator<Item = Option<Micros>>) -> Option<Micros> {
    let others = rtts.len() / 2;
    let mut rtts: Vec<_> = rtts.flatten().collect();
    rtts.sort_unstable();
    rtts.get(others.checked_sub(1)?).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queue_that_one_end_takes_for_distance_does_not_speed_up_uploads() {
        let voters = [1, 2, 3].map(NodeId);
        let through_follower = |rtts: [[u64; 3]; 3]| {
            let reports = voters.map(|from| {
                let links = (1..).zip(rtts[usize::try_from(from.0).unwrap() - 1]);
                let links = links.filter(|(to, _)| *to != from.0);
                let up = |(to, rtt_us)| (to, LinkState::Up { rtt_us, loss_per_mille: 0 });
                LinksReport { links: links.map(up).collect(), ..LinksReport::default() }
            });
            let links = |node| reports.get(voters.iter().position(|voter| *voter == node)?);
            commit_rtt(NodeId(2), NodeId(1), &voters, links).unwrap().0
        };
        assert_eq!(through_follower([[0, 20, 30], [600, 0, 20], [600, 20, 0]]), 20);
        assert_eq!(through_follower([[0, 600, 600], [20, 0, 20], [30, 20, 0]]), 20);
        assert_eq!(through_follower([[0, 250, 30], [260, 0, 20], [30, 20, 0]]), 250);
    }
}
