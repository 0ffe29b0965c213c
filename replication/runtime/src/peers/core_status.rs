//! The core's status, shared with the rest of the node.

use std::sync::Arc;

use election::{Index, NodeId, Term};
use replication::{Awaited, ClusterConfig, DiskSpace, Member, ProposeError, Replica, Role};

use super::storage::ClusterStorage;

/// The core's status, published whenever it changes.
#[derive(Clone, Debug, PartialEq)]
pub struct CoreStatus {
    pub role: Role,
    pub term: Term,
    pub leader: Option<NodeId>,
    pub commit: Index,
    pub config: Arc<ClusterConfig>,
    /// The voters before that configuration, until it is known to be committed.
    pub previous_voters: Option<Vec<NodeId>>,
    /// The node is joining a running cluster and has not been admitted yet.
    pub is_joining: bool,
    /// The cluster's feature level: commands that need a higher one must not be proposed.
    pub level: u16,
    /// The node has caught up with the others once it has applied this index.
    pub ready_index: Option<Index>,
    pub disk_space: DiskSpace,
    /// The disk space of the cluster as a whole.
    pub storage: ClusterStorage,
    /// The reason why this node's disk keeps it from following the log, if it does.
    pub stuck: Option<&'static str>,
    /// A majority of the voters has another state, so this node's may be wrong.
    pub is_outvoted: bool,
    /// The peers that must confirm this node's disk after a reboot.
    pub awaited: Option<Awaited>,
    /// The node is shutting down, and the others can continue without it.
    pub may_shut_down: bool,
    /// Set while the cluster is down, with instructions for restoring it.
    pub down: Option<Arc<str>>,
}

impl CoreStatus {
    /// The status of a replica that has not run yet.
    pub fn of(replica: &Replica) -> Self {
        let status = replica.status();
        Self {
            role: status.role,
            term: status.term,
            leader: status.leader,
            commit: status.commit,
            config: Arc::new(status.config),
            previous_voters: replica.previous_voters(),
            is_joining: status.role == Role::Learner && !replica.is_named(),
            level: status.level,
            ready_index: None,
            disk_space: DiskSpace::Enough,
            storage: ClusterStorage::default(),
            stuck: None,
            is_outvoted: false,
            awaited: replica.awaited(),
            may_shut_down: false,
            down: None,
        }
    }

    /// A promoted node is among the learners until its promotion is committed.
    pub fn voters_and_learners(&self) -> (Vec<NodeId>, Vec<NodeId>) {
        let ids = |members: &[Member]| Vec::from_iter(members.iter().map(|member| member.node));
        let (mut voters, mut learners) = (ids(&self.config.voters), ids(&self.config.learners));
        if let Some(previous) = &self.previous_voters {
            learners.extend(voters.extract_if(.., |node| !previous.contains(node)));
        }
        (voters, learners)
    }

    /// Whether this node is the leader and has caught up. A leader that loses its quorum steps down.
    pub fn leads(&self, me: NodeId, applied: u64) -> bool {
        self.leader == Some(me) && self.ready_index.is_some_and(|ready| applied >= ready.0)
    }

    /// The reason why this node can serve neither writes nor linearizable reads, if it knows one.
    pub fn outage(&self) -> Option<Arc<str>> {
        self.blockage()
            .or_else(|| self.is_outvoted.then(|| ProposeError::Outvoted.to_string().into()))
    }

    /// The reason why this node's requests would wait in vain, if it knows one.
    pub fn blockage(&self) -> Option<Arc<str>> {
        self.down.clone().or_else(|| self.stuck.map(Arc::from))
    }

    /// The reason why not even a stale read should use this node's state, while its disk may be an older copy.
    pub fn unconfirmed_disk(&self) -> Option<Arc<str>> {
        let unchecked = "this node waits for the others to confirm that its disk is no older copy";
        self.awaited.as_ref().map(|_| self.down.clone().unwrap_or_else(|| unchecked.into()))
    }
}
