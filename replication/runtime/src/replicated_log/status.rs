//! The status of a node, and waiting for it to change.

use std::{
    sync::atomic::Ordering,
    time::{Duration, SystemTime},
};

use election::{NodeId, StoreId};
use replication::Role;
use tokio::time::timeout;

use super::{RETRY_PAUSE, ReadError, ReplicatedLog};
use crate::{
    CheckpointFailure, StateMachine,
    addresses::differences,
    peers::{CoreStatus, links::Cause, problems::NodeProblem},
};

/// The cluster as one node sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Status {
    /// This node.
    pub node: NodeId,
    /// Its role.
    pub role: Role,
    /// The newest term that it knows.
    pub term: u64,
    /// The leader, if it knows one.
    pub leader: Option<NodeId>,
    /// The index up to which it knows that the log is committed.
    pub commit: u64,
    /// The index up to which it has applied the log.
    pub applied: u64,
    /// The index of its newest checkpoint that has passed all checks, or 0 if there is none.
    pub checkpoint: u64,
    /// The feature level that every member supports.
    pub level: u16,
    /// The members that vote. A promoted learner is listed once its promotion is committed.
    pub voters: Vec<NodeId>,
    /// The members that are catching up, and will vote when they have.
    pub learners: Vec<NodeId>,
    /// Whether there is a leader with a responsive quorum.
    pub is_available: bool,
    /// The largest sets of voters whose simultaneous failure is tolerated now.
    pub survives: Vec<Vec<NodeId>>,
    /// While the cluster is down: the smallest sets of nodes that restore it when they are started.
    pub needs: Vec<Vec<NodeId>>,
    /// The nodes that this one has found, since it was opened, to have committed another history. Nothing is exchanged
    /// with them, and both sides may be accepting commands.
    pub forks: Vec<NodeId>,
    /// The members whose address in [`Options::seeds`](crate::Options::seeds) is not the stored one.
    pub moved: Vec<NodeId>,
    /// Set while this node's checkpoints fail their check, so that it does not compact its log.
    pub checkpoint_failure: Option<CheckpointFailure>,
    /// A mismatch of checkpoints, in English. If they are [canonical](StateMachine::is_canonical), a voter has another
    /// state, and this node does not compact its log until a majority agrees with it.
    pub checkpoint_warning: Option<String>,
    /// Whether this node is the leader, and has caught up since it was opened. Work that only one node should do can
    /// follow this. It is no lock: a leader that is cut off notices that only after a timeout.
    pub leads: bool,
    /// The address and the lag of each member.
    pub members: Vec<MemberStatus>,
    /// The free space on this node's disk.
    pub free_bytes: u64,
    /// While this node can serve no commands and knows why: the cause and its fix, in English.
    pub outage: Option<String>,
    /// Whether the feature level is [held](ReplicatedLog::hold_level).
    pub is_level_held: bool,
    /// The end of this node's certificate. `None` for one that version 0.5 has issued, which lasts ten years.
    pub certificate_expires: Option<SystemTime>,
}

/// One member of the cluster.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct MemberStatus {
    /// Its id.
    pub node: NodeId,
    /// The id of its data directory, once the cluster has recorded one.
    pub store: Option<StoreId>,
    /// Its stored `HOST:PORT`.
    pub address: String,
    /// The committed entries that it had not applied at its last report, or `None` if it does not respond.
    pub lag: Option<u64>,
    /// The highest feature level that its program supports, or `None` if it does not respond.
    pub level: Option<u16>,
}

impl Status {
    /// Removes the figures that change with every command.
    fn without_progress(mut self) -> Self {
        (self.commit, self.applied, self.checkpoint, self.free_bytes) = (0, 0, 0, 0);
        self.members.iter_mut().for_each(|member| member.lag = member.lag.and(Some(0)));
        self
    }
}

impl<S: StateMachine> ReplicatedLog<S> {
    /// Returns the cluster's status as far as this node knows. A stopped node knows no leader.
    #[must_use]
    pub fn status(&self) -> Status {
        let (mut core, is_stopped) = (self.inner.core.borrow().clone(), self.is_stopped());
        if is_stopped {
            (core.role, core.leader) = (Role::Follower, None);
        }
        let (applied, directory) = (self.inner.applier.applied(), self.directory.as_deref());
        let expires_s = directory.map_or(0, |it| it.certificate_expires_s.load(Ordering::Relaxed));
        let members =
            self.inner.reports.overview(&core).members.into_iter().map(|it| MemberStatus {
                node: it.member.node,
                store: it.member.store,
                address: it.member.peer,
                level: it.report.as_ref().filter(|_| !is_stopped).map(|report| report.level),
                lag: it
                    .report
                    .filter(|_| !is_stopped)
                    .map(|report| core.commit.0.saturating_sub(report.applied)),
            });
        let view = self.inner.reports.voters(&core);
        let health = view.health();
        let certificate_expires = SystemTime::UNIX_EPOCH
            .checked_add(Duration::from_secs(expires_s))
            .filter(|_| expires_s > 0);
        let refusal = || refusal(certificate_expires, &view.problems);
        let (mut voters, learners) = core.voters_and_learners();
        // Until a new disk has caught up, its log names the lost one.
        voters.retain(|node| *node != self.inner.me || core.role != Role::Learner);
        let sets = |sets: Vec<Vec<u64>>| {
            sets.into_iter().map(|set| set.into_iter().map(NodeId).collect()).collect()
        };
        Status {
            node: self.inner.me,
            role: core.role,
            term: core.term.0,
            leader: core.leader,
            commit: core.commit.0,
            applied,
            checkpoint: self.inner.store.archive.checkpoints().first().map_or(0, |it| it.index),
            level: core.level.max(self.restored_level()),
            voters,
            learners,
            is_available: health.serves && !is_stopped,
            survives: if is_stopped { Vec::new() } else { sets(health.survives) },
            needs: sets(health.needs),
            forks: self.inner.forks.borrow().clone(),
            moved: differences(&self.inner.addresses, &core.config)
                .iter()
                .map(|it| it.node)
                .collect(),
            checkpoint_failure: self.inner.history.check_report().failure,
            checkpoint_warning: self.inner.history.comparison_report().warning,
            leads: core.leads(self.inner.me, applied),
            members: members.collect(),
            free_bytes: directory.map_or(0, |it| it.counters.free_bytes.load(Ordering::Relaxed)),
            outage: outage(&core, is_stopped, refusal),
            is_level_held: self.inner.reports.newest_hold().is_held,
            certificate_expires,
        }
    }

    /// Waits until the status differs from that at the time of this call, apart from indexes, lags and free space.
    /// To act on a condition, use [`wait_for`](Self::wait_for), which cannot miss a change between two calls.
    ///
    /// # Errors
    /// [`ReadError::Stopped`] if the node had already stopped.
    pub fn status_changed(&self) -> impl Future<Output = Result<Status, ReadError>> + Send {
        let before = self.status().without_progress();
        self.wait_for(move |status| status.clone().without_progress() != before)
    }

    /// Waits until the status meets a condition, such as `|status| status.leads`, and returns it. A new leader is
    /// noticed at once, and anything else within about 20 ms.
    ///
    /// # Errors
    /// [`ReadError::Stopped`] if the node stops without meeting it.
    pub async fn wait_for(
        &self,
        mut condition: impl FnMut(&Status) -> bool,
    ) -> Result<Status, ReadError> {
        let mut core = self.inner.core.clone();
        loop {
            let (is_stopped, status) = (self.is_stopped(), self.status());
            if condition(&status) {
                return Ok(status);
            } else if is_stopped {
                return Err(ReadError::Stopped);
            }
            drop(timeout(RETRY_PAUSE, core.wait_for(|core| core.leader != status.leader)).await);
        }
    }
}

/// Describes the handshakes that fail. The peers may be running, so advice to start them would mislead.
fn refusal(certificate_expires: Option<SystemTime>, problems: &[NodeProblem]) -> Option<String> {
    let refused = problems.iter().filter(|problem| problem.cause == Cause::Refused);
    let mut parts = Vec::from_iter(refused.map(|it| format!("{}: {}", it.detail, it.fix)));
    if certificate_expires.is_some_and(|end| end < SystemTime::now()) {
        parts.push(
            "this node's certificate has expired: call `renew_node`, then `reload_identity`"
                .to_owned(),
        );
    }
    (!parts.is_empty()).then(|| parts.join("; "))
}

fn outage(
    core: &CoreStatus,
    is_stopped: bool,
    refusal: impl Fn() -> Option<String>,
) -> Option<String> {
    let is_new = core.config.voters.iter().all(|voter| voter.store.is_none());
    let from_core = || core.outage().as_deref().map(str::to_owned);
    let text = match core.leader {
        _ if is_stopped => "this node has stopped",
        None if core.is_joining => {
            "this node waits to be admitted: on a member, call `change` with `Change::Add`, or with `Change::Replace` for a \
             lost disk. Its directory must come from the running cluster's `authority.toml`"
        }
        None if is_new && core.config.voters.len() > 1 => {
            "the cluster starts once all its founders run: their directories must come from one call of \
             `create_cluster` or `restore_cluster`"
        }
        _ if core.down.is_some() => return refusal().or_else(from_core),
        _ => return from_core(),
    };
    Some(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_names_a_refused_handshake_and_an_expired_certificate() {
        let problem =
            |cause| NodeProblem { node: 2, seen_by: 1, cause, detail: "link".into(), fix: "fix" };
        let valid = Some(SystemTime::now() + Duration::from_hours(1));
        assert_eq!(refusal(valid, &[problem(Cause::Host)]), None);
        assert_eq!(refusal(valid, &[problem(Cause::Refused)]).unwrap(), "link: fix");
        assert!(refusal(Some(SystemTime::UNIX_EPOCH), &[]).unwrap().contains("has expired"));
    }
}
