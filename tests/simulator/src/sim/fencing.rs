//! Automatic shrinking in the simulator: which seeds enable it, how nodes fence each other, and regrowth after
//! healing.
//!
//! Invariant: fencing reports a peer as down only if it really was. A liveness lock keeps the peer down until the
//! lock is released. A fence command only proves that the peer was down at some moment after the request.

use std::collections::BTreeMap;

use election::{Micros, NodeId, StoreId, VoterId};
use replication::{Change, ClusterConfig, FenceMethod, Input, Mode, Setting, Settings};

use super::{
    event_loop::{Event, World},
    invariants::Checked,
    node::Node,
    rng::Rng,
};

/// Mixed into the seed of a separate generator, so that drawing the fencing mode does not shift the seed's other
/// random numbers.
const SEED_OFFSET: u64 = 0x5eed_0f50_10b1;
/// Retry interval for the liveness lock, both when fencing and when starting.
const TRY_EVERY_US: u64 = 20_000;
/// Maximum delay before a fence command takes effect. Its result takes up to the same time again to arrive.
const COMMAND_US_MAX: u64 = 400_000;
/// Per-mille probability that a fence command is inconclusive.
const INCONCLUSIVE_PER_MILLE: u64 = 200;
/// Per-mille probability that a fence command only checks the peer, without powering it off.
const CHECK_ONLY_PER_MILLE: u64 = 300;
/// Per-mille probability that a configuration change alters a setting.
const SETTING_PER_MILLE: u64 = 150;

/// Whether a seed's cluster shrinks automatically, and its fencing method.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Survival {
    /// The cluster never shrinks automatically.
    Never,
    /// The cluster shrinks automatically, but has no way to fence a node.
    Unfenced,
    /// Fencing by liveness locks, as when all nodes run on one machine.
    Locks,
    /// Fencing by a command that powers the peer off.
    Commands,
}

/// The fencing state of a process.
#[derive(Debug, Default)]
pub(crate) struct FencingState {
    /// The peers that this process has connected to, with their store ids.
    known_peers: BTreeMap<NodeId, StoreId>,
    /// The sequence number of the current fence request.
    number: u64,
    target: Option<NodeId>,
    /// The voter whose liveness lock this process holds.
    held_lock: Option<VoterId>,
}

/// A fence request, possibly outdated.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FenceRequest {
    by: NodeId,
    incarnation: u64,
    number: u64,
    peer_id: NodeId,
}

/// A step of a fence request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum FenceEvent {
    /// An attempt to take the peer's liveness lock.
    Try(FenceRequest),
    /// The command takes effect, even if the requesting node has died.
    Act(FenceRequest),
    /// The command reports whether the peer was down.
    Report(FenceRequest, bool),
}

impl Survival {
    /// All variants.
    pub const ALL: [Self; 4] = [Self::Never, Self::Unfenced, Self::Locks, Self::Commands];

    /// Returns the name used on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Never => "never",
            Self::Unfenced => "bare",
            Self::Locks => "locks",
            Self::Commands => "commands",
        }
    }

    /// Parses a name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|survival| survival.name() == name)
    }

    /// Draws a seed's fencing mode, unless `wanted` overrides it, and its initial cluster settings.
    pub(super) fn draw(seed: u64, wanted: Option<Self>) -> (Self, Settings) {
        let mut rng = Rng::new(seed ^ SEED_OFFSET);
        let drawn = *rng.pick(&[
            Self::Never,
            Self::Never,
            Self::Never,
            Self::Unfenced,
            Self::Locks,
            Self::Commands,
        ]);
        let survival = wanted.unwrap_or(drawn);
        if survival == Self::Never {
            return (survival, Settings::default());
        }
        let dead_after = Micros::from_millis(*rng.pick(&[300, 500, 2_000]));
        let solo_after = Micros::from_millis(*rng.pick(&[200, 700]));
        let settings =
            Settings { auto_shrink: true, dead_after, solo_after, ..Settings::default() };
        (survival, settings)
    }

    const fn proof(self) -> Option<FenceMethod> {
        match self {
            Self::Never | Self::Unfenced => None,
            Self::Locks => Some(FenceMethod::Lock),
            Self::Commands => Some(FenceMethod::Command),
        }
    }
}

impl FenceEvent {
    /// The node whose process the event belongs to.
    pub(super) const fn node(&self) -> Option<NodeId> {
        match self {
            Self::Try(request) | Self::Report(request, _) => Some(request.by),
            Self::Act(_) => None,
        }
    }
}

impl World {
    /// Records a connected peer, which can be fenced from now on.
    pub(super) fn record_peer(&mut self, id: NodeId, peer: VoterId) {
        let (method, runs) = (self.survival.proof(), self.runs(peer));
        let Some(process) = &mut self.node_mut(id).process else { return };
        let methods = &mut process.runtime.node.host.fence_methods;
        if let Some(method) = method.filter(|method| runs || *method == FenceMethod::Command) {
            process.fencing.known_peers.insert(peer.node, peer.store);
            methods.insert(peer.node, method);
        } else {
            process.fencing.known_peers.remove(&peer.node);
            methods.remove(&peer.node);
        }
    }

    /// Starts or cancels a fence request.
    pub(super) fn request_fence(&mut self, id: NodeId, peer_id: Option<NodeId>) {
        self.trace_event("prove", id, peer_id.map_or(0, |node| node.0), 0);
        let incarnation = self.nodes[&id].incarnation;
        let fencing = &mut self.running(id).fencing;
        fencing.number += 1;
        (fencing.target, fencing.held_lock) = (peer_id, None);
        let number = fencing.number;
        let Some(peer_id) = peer_id else { return };
        let request = FenceRequest { by: id, incarnation, number, peer_id };
        if self.survival == Survival::Commands {
            let takes_us = self.rng.within(1_000, COMMAND_US_MAX);
            self.commands_until = self.queue.now().plus(Micros(COMMAND_US_MAX));
            self.queue.after(takes_us, Event::Fence(FenceEvent::Act(request)));
        } else {
            self.queue.after(0, Event::Fence(FenceEvent::Try(request)));
        }
    }

    pub(super) fn fence_event(&mut self, event: FenceEvent) -> Checked {
        match event {
            FenceEvent::Try(request) => self.try_lock(request),
            FenceEvent::Act(request) => {
                self.run_command(request);
                Ok(())
            }
            FenceEvent::Report(request, is_off) => {
                if is_off && self.fencing(request).is_some() {
                    self.trace.count("a fence command proved that a node is down");
                }
                let input = if is_off { Input::Fenced } else { Input::FenceFailed };
                self.deliver_fence_result(request, input(request.peer_id))
            }
        }
    }

    /// Returns the requesting process's fencing state, if the request is still current.
    fn fencing(&mut self, request: FenceRequest) -> Option<&mut FencingState> {
        let process = self.process(request.by, request.incarnation)?;
        (process.fencing.number == request.number).then_some(&mut process.fencing)
    }

    fn deliver_fence_result(&mut self, request: FenceRequest, input: Input) -> Checked {
        if self.fencing(request).is_none() {
            self.trace.count("a fence result arrived too late");
            return Ok(());
        }
        self.trace_event("proof", request.by, request.peer_id.0, request.number);
        let now = self.moment(request.by);
        self.running(request.by).runtime.on_proof(&now, input);
        self.handle_outputs(request.by)
    }

    fn try_lock(&mut self, request: FenceRequest) -> Checked {
        let FenceRequest { peer_id, .. } = request;
        let Some(fencing) = self.fencing(request) else { return Ok(()) };
        let Some(&store) = fencing.known_peers.get(&peer_id) else { return Ok(()) };
        let other = VoterId { node: peer_id, store };
        if self.runs(other) || self.is_locked_out(other) {
            self.queue.after(TRY_EVERY_US, Event::Fence(FenceEvent::Try(request)));
            return Ok(());
        }
        if let Some(fencing) = self.fencing(request) {
            fencing.held_lock = Some(other);
        }
        self.trace.count("a lock proved that a node is down");
        self.deliver_fence_result(request, Input::Fenced(peer_id))
    }

    /// Whether a process is running on that disk, even a paused one.
    fn runs(&self, id: VoterId) -> bool {
        let node = &self.nodes[&id.node];
        node.is_up() && node.identity() == Some(id)
    }

    /// Whether another process holds this node's liveness lock.
    fn is_locked_out(&self, id: VoterId) -> bool {
        let mut processes = self.nodes.values().filter_map(|node| node.process.as_ref());
        processes.any(|process| process.fencing.held_lock == Some(id))
    }

    /// Whether the node's liveness lock is free. If not, schedules another start.
    pub(super) fn may_start(&mut self, id: NodeId) -> bool {
        let is_locked_out = self.nodes[&id].identity().is_some_and(|id| self.is_locked_out(id));
        if is_locked_out {
            self.trace.count("a start waited for its lock");
            self.queue.after(TRY_EVERY_US, Event::Restart { node: id });
        }
        !is_locked_out
    }

    /// Runs a fence command, which powers the peer off, only checks it, or fails. The peer may restart before the
    /// result arrives.
    fn run_command(&mut self, request: FenceRequest) {
        let FenceRequest { peer_id, .. } = request;
        let is_conclusive = self.is_healed || !self.rng.chance(INCONCLUSIVE_PER_MILLE);
        let only_checks = self.rng.chance(CHECK_ONLY_PER_MILLE);
        if self.nodes[&peer_id].has_process() && is_conclusive && !only_checks {
            self.trace.count("a fence command powered a node off");
            self.crash(peer_id);
        }
        let is_off = is_conclusive && !self.nodes[&peer_id].is_up();
        let takes_us = self.rng.within(1_000, COMMAND_US_MAX);
        self.queue.after(takes_us, Event::Fence(FenceEvent::Report(request, is_off)));
    }

    /// Completes the shutdown of a node that the cluster no longer needs.
    pub(super) fn finish_shutdown(&mut self, id: NodeId) {
        self.trace_event("spared", id, 0, 0);
        self.trace.count("a stopping node was removed from the voters");
        let incarnation = self.nodes[&id].incarnation;
        self.queue.after(0, Event::ShutdownComplete { node: id, incarnation });
    }

    /// Whether an auto-shrinking cluster has regrown to its target size.
    pub(super) fn is_grown(&self) -> bool {
        let config = self.checkers.newest_config();
        let is_full = config.voters.len() == usize::from(config.target_size);
        let is_whole = is_full && config.learners.is_empty() && config.known.is_empty();
        self.survival == Survival::Never || is_whole && config.settings.auto_shrink
    }

    /// Whether the simulator may destroy this node's disk. It must not if any log makes the node a sole voter or
    /// one of a pair. Nor may it while any voter is unreachable, because the cluster might be shrinking to this
    /// node.
    pub(super) fn may_lose(&self, id: NodeId) -> bool {
        if self.survival == Survival::Never {
            return true;
        }
        let now = self.queue.now();
        let is_reachable = |node: &Node| node.is_up() && node.paused_until <= now;
        let voters = &self.checkers.newest_config().voters;
        let are_reachable = voters.iter().all(|voter| is_reachable(&self.nodes[&voter.node]));
        let logs =
            self.nodes.values().flat_map(|node| [&node.shadow.requested, &node.shadow.durable]);
        let mut configs = logs.map(|log| self.checkers.active_config(log));
        let has_voter = |config: &ClusterConfig| config.voters.iter().any(|voter| voter.node == id);
        are_reachable
            && self.partitions.is_empty()
            && configs.all(|config| config.voters.len() >= 3 || !has_voter(config))
    }

    /// Whether this member of a pair may be corrupted. Its peer must be intact and hold all its entries.
    pub(super) fn may_corrupt_in_pair(&self, id: NodeId) -> bool {
        let config = self.checkers.newest_config();
        let [one, two] = &config.voters[..] else { return false };
        let other = if one.node == id { two.node } else { one.node };
        let [mine, others] = [id, other].map(|node| &self.nodes[&node]);
        let all = &mine.shadow.requested.entries;
        self.survival != Survival::Never
            && [one.node, two.node].contains(&id)
            && !self.is_sole_voter(id)
            && [id, other].iter().all(|node| !self.is_lost(config, *node))
            && !others.may_need_repair()
            && others.shadow.durable.entries.starts_with(all)
    }

    /// Whether this node is the sole voter. No peer could then resolve a garbled log tail.
    pub(super) fn is_sole_voter(&self, id: NodeId) -> bool {
        let logs =
            self.nodes.values().flat_map(|node| [&node.shadow.requested, &node.shadow.durable]);
        let mut configs = logs.map(|log| self.checkers.active_config(log));
        let is_alone = |config: &ClusterConfig| {
            config.mode == Mode::Solo && config.voters.iter().any(|voter| voter.node == id)
        };
        configs.any(is_alone)
    }

    /// Returns the non-voting members whose disks are lost.
    pub(super) fn lost_non_voters(&self, config: &ClusterConfig) -> Vec<NodeId> {
        let others = config.learners.iter().chain(&config.known);
        let others = others.filter(|member| member.store.is_some()).map(|member| member.node);
        let is_wanted =
            |node: &NodeId| self.survival != Survival::Never && self.is_lost(config, *node);
        others.filter(is_wanted).collect()
    }

    /// Occasionally returns a random change to an auto-shrink setting or an address.
    pub(super) fn draw_setting(&mut self) -> Option<Change> {
        if self.survival == Survival::Never || !self.rng.chance(SETTING_PER_MILLE) {
            return None;
        }
        let span = Micros::from_millis(self.rng.within(100, 3_000));
        let shrinks = self.rng.chance(500);
        if span.0.is_multiple_of(3) {
            // Like a setting, an address changes the configuration and no quorum.
            let voter = self.rng.pick(&self.checkers.newest_config().voters).node;
            return Some(Change::set_address(voter, &format!("moved:{}", span.0 / 1_000), ""));
        }
        let settings =
            [Setting::AutoShrink(shrinks), Setting::DeadAfter(span), Setting::SoloAfter(span)];
        if span.0.is_multiple_of(7) {
            return Change::set_all(&settings);
        }
        Some(Change::Set(*self.rng.pick(&settings)))
    }

    /// Returns the change that re-enables auto-shrinking, if an operator has disabled it. The cluster needs it to
    /// grow back.
    pub(super) fn reenable_auto_shrink(&self) -> Option<Change> {
        let settings = self.checkers.newest_config().settings;
        let is_off = self.survival != Survival::Never && !settings.auto_shrink;
        is_off.then_some(Change::Set(Setting::AutoShrink(true)))
    }
}

/// Returns a process's fence timeout. Only every second one has any, so that pairs with and without one are tested.
pub(super) fn timeout_ms(incarnation: u64) -> Option<u64> {
    incarnation.is_multiple_of(2).then_some(2 * COMMAND_US_MAX / 1_000)
}

/// Returns the coverage counter for a configuration change in an auto-shrinking cluster.
pub(super) fn step(before: &ClusterConfig, after: &ClusterConfig) -> Option<&'static str> {
    if !after.settings.auto_shrink {
        return None;
    }
    match (before.mode, after.mode) {
        (Mode::Majority, Mode::Majority) if after.known.len() > before.known.len() => {
            Some("a majority removed an unresponsive voter")
        }
        (Mode::Majority, Mode::Pair) => Some("a majority became a pair"),
        (Mode::Pair, Mode::Armed { .. }) => Some("a pair was armed"),
        (Mode::Pair, Mode::Fenced) => Some("a pair was fenced"),
        (Mode::Pair, Mode::Solo) => Some("the leader of a pair became sole voter"),
        (Mode::Armed { .. }, Mode::Solo) => Some("the survivor of an armed pair became sole voter"),
        (Mode::Fenced, Mode::Solo) => Some("one of a fenced pair became sole voter"),
        (Mode::Solo, Mode::Armed { .. }) => Some("a sole voter added a peer, armed"),
        (Mode::Solo, Mode::Fenced) => Some("a sole voter added a peer, fenced"),
        (Mode::Armed { .. }, Mode::Pair) => Some("an armed pair was disarmed"),
        (Mode::Fenced, Mode::Pair) => Some("a fenced pair became a plain one"),
        (Mode::Pair, Mode::Majority) => Some("a pair became a majority"),
        _ if after.known.len() < before.known.len() => {
            Some("a removed voter rejoined as a learner")
        }
        _ => None,
    }
}
