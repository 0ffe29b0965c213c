//! The connection that delivers the events, and the one line that reports each failover.

use std::mem;

#[derive(Default)]
pub(super) struct NodeConnection {
    /// The node's URL. It stays while the connection is lost.
    endpoint: String,
    pub(super) is_lost: bool,
    node: Option<u64>,
    leader: Option<u64>,
    /// Whether the next election belongs to a failover that has been reported.
    has_lost_leader: bool,
}

impl NodeConnection {
    pub(super) fn new(endpoint: String) -> Self {
        Self { endpoint, ..Self::default() }
    }

    /// Returns the line that reports it.
    pub(super) fn on_reconnect(&mut self, endpoint: &str) -> String {
        let lost = mem::replace(&mut self.endpoint, endpoint.to_owned());
        self.is_lost = false;
        format!("{}reconnected to {endpoint}", if lost == endpoint { "" } else { "failover: " })
    }

    /// Takes the cluster status as `node` sees it, and returns the line that reports a new leader.
    pub(super) fn on_status(&mut self, node: Option<u64>, leader: Option<u64>) -> Option<String> {
        let former = mem::replace(&mut self.node, node);
        self.has_lost_leader |= former.is_some() && former != node && former == self.leader;
        let leader = leader?;
        let is_new = self.leader.replace(leader).is_some_and(|before| before != leader);
        let is_news = is_new && !mem::take(&mut self.has_lost_leader);
        is_news.then(|| format!("failover: node {leader} is the new leader"))
    }
}
