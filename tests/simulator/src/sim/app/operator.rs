//! The operator: upgrades the programs one by one, perhaps under a hold and with a way back, and admits wiped nodes.

use std::collections::VecDeque;

use election::{NodeId, StoreId};
use replicated_log::{app::level_of, datadir::level_hold::Hold, node::Request};
use replication::{Change, Watermarks};
use tokio::sync::oneshot;

use super::{AppWorld, Event, STORM_US, process::Stop};
use crate::sim::{
    disk::SimDisk,
    invariants::{Checked, violated},
    node::member,
    rng::Rng,
};

/// The time for which a program is stopped for a change.
const OFF_US: u64 = 50_000;

#[derive(Debug)]
pub(super) struct Operator {
    begins_us: u64,
    steps: VecDeque<Step>,
    /// The version that the cluster must reach in the end.
    pub(super) target: u16,
    /// The victim's disk, once it has been a member's.
    admitted: Option<StoreId>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Step {
    Hold,
    /// Waits until every node has stored the hold.
    AwaitHold,
    Install(NodeId, u16),
    Wait,
    Release,
}

impl Operator {
    /// Returns the operator, and the version with which the hosts begin.
    pub(super) fn draw(ids: &[NodeId], victim: Option<NodeId>, rng: &mut Rng) -> (Self, u16) {
        // A node that may be outside the cluster comes first, because the version does not wait for it.
        let mut order = ids.to_vec();
        order.sort_by_key(|id| Some(*id) != victim);
        let install = |nodes: &[NodeId], version| {
            Vec::from_iter(nodes.iter().map(|node| Step::Install(*node, version)))
        };
        let (first, target, steps) = match rng.below(8) {
            0 => (1, 1, Vec::new()),
            1 => (2, 2, Vec::new()),
            2..5 => (1, 2, install(&order, 2)),
            _ => {
                let tried = if rng.chance(700) { &order } else { &order[..=rng.slot(order.len())] };
                let steps = [
                    vec![Step::Hold, Step::AwaitHold],
                    install(tried, 2),
                    vec![Step::Wait; 3],
                    install(tried, 1),
                    install(&order, 2),
                    vec![Step::Release],
                ];
                (1, 2, steps.concat())
            }
        };
        let begins_us = rng.below(STORM_US / 2);
        (Self { begins_us, steps: steps.into(), target, admitted: None }, first)
    }

    pub(super) fn is_done(&self) -> bool {
        self.steps.is_empty()
    }
}

impl AppWorld {
    pub(super) fn operate(&mut self) -> Checked {
        let next_us = self.rng.within(100_000, 700_000);
        self.queue.after(next_us, Event::Operate);
        if self.queue.now().0 >= self.operator.begins_us
            && let Some(&step) = self.operator.steps.front()
        {
            let is_done = match step {
                Step::Hold | Step::Release => self.set_hold(step == Step::Hold),
                Step::AwaitHold => self.hosts.values().all(|host| host.hold.is_held),
                Step::Install(node, version) => self.install(node, version).map(|()| true)?,
                Step::Wait => true,
            };
            self.operator.steps.pop_front_if(|_| is_done);
        }
        self.victim.map_or(Ok(()), |victim| self.admit(victim))
    }

    /// Returns whether a node has stored the decision. The victim is not asked, because it could lose it.
    fn set_hold(&mut self, is_held: bool) -> bool {
        let node = self.draw_node();
        let (is_victim, host) = (self.victim == Some(node), self.host(node));
        let Some(process) = host.process.as_ref().filter(|_| !is_victim) else { return false };
        let released_to = if is_held { 0 } else { level_of(host.version) };
        host.hold = Hold { generation: host.hold.generation + 1, is_held, released_to };
        process.runtime.shared.reports.hold.store(host.hold).expect("it has no file");
        self.trace_event("hold", node, is_held.into(), 0);
        true
    }

    fn install(&mut self, node: NodeId, version: u16) -> Checked {
        let before = self.hosts[&node].version;
        if version != before {
            self.stop(node, Stop::Close, OFF_US)?;
            self.host(node).version = version;
            self.trace.add("an app went back to its old version", (version < before).into());
        }
        Ok(())
    }

    pub(super) fn check_hold(&self) -> Checked {
        if self.ledger.version > 1 && self.operator.steps.back() == Some(&Step::Release) {
            return violated("the version has risen under a hold".to_owned());
        }
        Ok(())
    }

    /// The version does not wait for a node that the cluster has removed from its voters. That node must stop.
    pub(super) fn on_too_old(&mut self, node: NodeId) -> Checked {
        let shrinks = self.ledger.config().is_some_and(|it| it.settings.auto_shrink);
        if !shrinks || self.hosts[&node].version > 1 {
            return violated(format!("the version has risen without node {node}"));
        }
        self.stop(node, Stop::Failure, OFF_US)?;
        self.install(node, 2)
    }

    /// Whether the newest committed configuration has this running node as a voter.
    pub(super) fn is_voter(&self, node: NodeId) -> bool {
        let store = self.hosts[&node].process.as_ref().map(|it| it.runtime.me.store);
        let mut voters = self.ledger.config().into_iter().flat_map(|config| &config.voters);
        store.is_some() && voters.any(|it| it.node == node && it.store == store)
    }

    /// Takes the next step toward making the victim a member again.
    fn admit(&mut self, node: NodeId) -> Checked {
        let store = self.hosts[&node].process.as_ref().map(|it| it.runtime.me.store);
        let Some((store, config)) = store.zip(self.ledger.config()) else { return Ok(()) };
        let change = match config.member(node).map(|it| it.store) {
            Some(None) => return Ok(()),
            Some(Some(known)) if known == store => {
                let is_new = self.operator.admitted.replace(store).is_some_and(|it| it != store);
                self.trace.add("a new disk joined an app", is_new.into());
                return Ok(());
            }
            Some(lost) => Change::Replace(node, lost),
            // It may never learn of its removal.
            None if self.operator.admitted == Some(store) || !self.hosts[&node].was_wiped => {
                return self.wipe(node);
            }
            None => {
                self.trace.count("a removed node of an app was added again");
                Change::Add(member(node))
            }
        };
        let at = self.draw_node();
        self.reconfigure(at, change)
    }

    pub(super) fn reconfigure(&mut self, at: NodeId, change: Change) -> Checked {
        self.trace.detail(&(at, &change));
        self.request(at, Request::Reconfigure { change, responder: oneshot::channel().0 })
    }

    /// Gives a host an empty disk.
    pub(super) fn wipe(&mut self, node: NodeId) -> Checked {
        self.stop(node, Stop::Failure, OFF_US)?;
        self.trace_event("wipe", node, 0, 0);
        let disk = SimDisk::new(self.rng.next_u64());
        let host = self.host(node);
        (host.disk, host.watermarks, host.hold) = (disk, Watermarks::default(), Hold::default());
        (host.was_wiped, host.was_damaged) = (true, false);
        Ok(())
    }
}
