//! Checks that the failures which the status calls tolerated are tolerated at that instant.
//!
//! A healed cluster changes its members or a setting. At some step of that, a set of nodes that the
//! leader's status names is killed, and stays down until the others have committed a new entry.

use election::{Index, Micros, NodeId};
use replicated_log::node::Request;

use super::{
    event_loop::{Event, World},
    invariants::{Checked, Violation, violated},
    node::Node,
};

/// The share of the seeds that run this check. A change that it leaves unfinished keeps the liveness check from running.
const SEEDS_PER_MILLE: u64 = 500;
/// The interval at which the status is read. The commit of a configuration usually takes longer.
const WATCH_US: u64 = 1_000;
/// The time after which the nodes are killed even if nothing changes.
const WATCH_US_MAX: u64 = 2_500_000;
/// The probability that they are killed when the configuration or the tolerated failures have just changed.
const KILL_PER_MILLE: u64 = 300;
const POLL_US: u64 = 50_000;
/// The time limit for the next commit, which may need fencing.
const FAILOVER_US_MAX: u64 = 20_000_000;

/// The leader's configuration, and the failures that its status calls tolerated.
type Promise = (Index, Vec<Vec<u64>>);

/// The progress of the check.
#[derive(Debug)]
pub(crate) enum ToleranceCheck {
    NotStarted,
    Watching {
        /// The configuration before the operator's request.
        before: Index,
        last: Promise,
        until: Micros,
    },
    Killed {
        nodes: Vec<NodeId>,
        /// The end of the longest log at that time.
        last: u64,
        until: Micros,
    },
    Over,
}

impl World {
    /// Starts the check once all nodes have converged. Returns false if it is over or not applicable.
    pub(super) fn begin_tolerance_check(&mut self) -> Result<bool, Violation> {
        if !matches!(self.tolerance, ToleranceCheck::NotStarted) {
            return Ok(false);
        }
        self.tolerance = ToleranceCheck::Over;
        self.clear_repaired();
        let now = self.queue.now();
        let is_calm =
            self.duties.is_none() && self.network.is_calm(now) && self.stable_leader().is_some();
        let Some(last) = self.promise().filter(|_| is_calm) else { return Ok(false) };
        if !self.rng.chance(SEEDS_PER_MILLE) {
            return Ok(false);
        }
        self.change_members()?;
        let until = now.plus(Micros(WATCH_US_MAX));
        self.tolerance = ToleranceCheck::Watching { before: last.0, last, until };
        self.queue.after(WATCH_US, Event::CheckProgress);
        Ok(true)
    }

    /// Takes the next step of the check. Returns false if it is not in progress.
    pub(super) fn continue_tolerance_check(&mut self) -> Result<bool, Violation> {
        match std::mem::replace(&mut self.tolerance, ToleranceCheck::Over) {
            ToleranceCheck::Watching { before, last, until } => {
                self.check_listed_voters()?;
                self.watch(before, last, until);
            }
            ToleranceCheck::Killed { nodes, last, .. } if self.checkers.newest() > last => {
                self.trace.count("a failure that the status named was tolerated");
                nodes.into_iter().try_for_each(|node| self.start(node))?;
            }
            ToleranceCheck::Killed { nodes, until, .. } if self.queue.now() > until => {
                return violated(format!(
                    "the status called the loss of {nodes:?} tolerated, but nothing commits: {}",
                    self.describe()
                ));
            }
            killed @ ToleranceCheck::Killed { last, .. } => {
                self.tolerance = killed;
                let is_idle = |leader: &NodeId| self.nodes[leader].shadow.requested.last() <= last;
                if let Some(leader) = self.leader().filter(is_idle) {
                    self.request(leader, Request::Checkpoint)?;
                }
            }
            idle @ (ToleranceCheck::NotStarted | ToleranceCheck::Over) => {
                self.tolerance = idle;
                return Ok(false);
            }
        }
        let is_watching = matches!(self.tolerance, ToleranceCheck::Watching { .. });
        self.queue.after(if is_watching { WATCH_US } else { POLL_US }, Event::CheckProgress);
        Ok(true)
    }

    fn watch(&mut self, before: Index, last: Promise, until: Micros) {
        let is_late = self.queue.now() >= until;
        // No status can foresee a request that is still on its way.
        let mut processes = self.nodes.values().filter_map(|node| node.process.as_ref());
        let is_answered = processes.all(|process| process.calls.changes.is_empty());
        let promise = self.promise().filter(|promise| is_answered || promise.0 != before);
        if let Some(promise) = promise.as_ref().filter(|promise| !promise.1.is_empty())
            && (is_late || *promise != last && self.rng.chance(KILL_PER_MILLE))
        {
            let nodes = Vec::from_iter(self.rng.pick(&promise.1).iter().copied().map(NodeId));
            for node in &nodes {
                self.trace_event("tolerated", *node, promise.0.0, 0);
                self.stop(*node);
            }
            let last = self.nodes.values().map(|node| node.shadow.requested.last()).max();
            let until = self.queue.now().plus(Micros(FAILOVER_US_MAX));
            self.tolerance = ToleranceCheck::Killed { nodes, last: last.unwrap_or(0), until };
        } else if !is_late {
            self.tolerance =
                ToleranceCheck::Watching { before, last: promise.unwrap_or(last), until };
        }
    }

    /// The leader's status names no voter whose promotion is not committed.
    fn check_listed_voters(&mut self) -> Checked {
        let Some(leader) = self.leader() else { return Ok(()) };
        let (mut listed, _) = self.running(leader).runtime.node.status().voters_and_learners();
        listed.extend(self.promise().into_iter().flat_map(|it| it.1.concat()).map(NodeId));
        let committed = &self.checkers.newest_config().voters;
        match listed.iter().find(|node| committed.iter().all(|voter| voter.node != **node)) {
            Some(node) => {
                violated(format!("the status counts node {node}, which is no committed voter"))
            }
            None => Ok(()),
        }
    }

    /// Reads the leader's status, unless a voter has a fault that the leader may not have noticed yet.
    fn promise(&self) -> Option<Promise> {
        let (now, runtime) =
            (self.queue.now(), &self.nodes[&self.leader()?].process.as_ref()?.runtime);
        let view = runtime.node.status();
        let is_healthy = |node: &Node| {
            node.is_up() && !node.may_need_repair() && node.paused_until.max(node.slow_until) <= now
        };
        let are_healthy =
            view.config.voters.iter().all(|voter| is_healthy(&self.nodes[&voter.node]));
        (are_healthy && now >= self.commands_until)
            .then(|| (view.config.predecessor, runtime.shared.reports.health(view).survives))
    }
}
