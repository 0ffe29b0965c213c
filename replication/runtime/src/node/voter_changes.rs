//! Logs every change of the voters with its reason.

use replication::{ClusterConfig, RemovalReason, Role};

use super::{Host, Node};

impl<H: Host> Node<H> {
    /// Compares the configuration that is about to become active with the current one.
    pub(super) fn log_voter_changes(&self, next: &ClusterConfig) {
        // A learner replays the changes of the past, which would read as new failures.
        if self.view.role == Role::Learner {
            return;
        }
        let ids =
            |config: &ClusterConfig| config.voters.iter().map(|it| it.node.0).collect::<Vec<_>>();
        let (before, voters, mode) = (ids(&self.view.config), ids(next), next.mode);
        let is_undone = next.predecessor < self.view.config.predecessor;
        let or_undone =
            |reason| if is_undone { "an uncommitted change was undone" } else { reason };
        for node in before.iter().filter(|node| !voters.contains(node)) {
            let reason = or_undone(self.removal_reason(next, *node));
            tracing::warn!(node, reason, ?voters, ?mode, "removed a voter");
        }
        for node in voters.iter().filter(|node| !before.contains(node)) {
            tracing::info!(
                node,
                reason = or_undone("it has caught up"),
                ?voters,
                ?mode,
                "added a voter"
            );
        }
        if before == voters && mode != self.view.config.mode {
            tracing::info!(?voters, ?mode, "changed the quorum mode");
        }
    }

    fn removal_reason(&self, next: &ClusterConfig, node: u64) -> &'static str {
        // A follower that receives several changes at once may see the node as a learner again.
        let mut others = next.known.iter().chain(&next.learners);
        let had =
            self.view.config.voters.iter().find(|it| it.node.0 == node).and_then(|it| it.store);
        let keeps = |store| had.is_none_or(|had| had == store);
        if !others.any(|member| member.node.0 == node && member.store.is_some_and(keeps)) {
            return "an operator removed or replaced it";
        }
        match self.replica.status().removal.filter(|_| self.view.role == Role::Leader) {
            Some(RemovalReason::Shutdown) => "it was shut down",
            Some(RemovalReason::Silent) => "it does not respond",
            Some(RemovalReason::DiskStalled) => "its disk is stalled",
            Some(RemovalReason::DiskFull) => "its disk is full",
            Some(RemovalReason::NoProgress) => "it responds, but stores no entries",
            None => "the leader found it failed, and has logged how",
        }
    }
}
