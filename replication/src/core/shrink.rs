//! Automatic resizing by the leader. Unresponsive voters are removed one at a time while the rest can still commit
//! the change. When two voters remain, the leader picks a quorum mode that tolerates the loss of one. Nodes that
//! return are re-added.
//!
//! ```text
//!  majority ──► pair ──► fenced if each can fence the other, else armed ──► solo
//!      ▲          ▲         │
//!      └──────────┴─────────┘  a learner is ready
//! ```
//!
//! Invariants:
//! - a voter is removed only if a whole commit quorum of the new configuration has just responded, and only if one
//!   more failure would stop the cluster: five voters stay five while four are up;
//! - a removed voter stays known, with its store id. It becomes a learner when it reconnects, and a voter when it
//!   keeps up;
//! - with `min_copies 2`, three voters never shrink to a pair;
//! - the cluster never shrinks to a node that is also shutting down: if all nodes stop, the configuration is
//!   unchanged.

use std::collections::BTreeMap;

use election::{Index, Micros, NodeId, Term, VoterId};

use super::Core;
use crate::{ClusterConfig, Effect, Effects, Message, Mode, Now, ShrinkMessage};

/// The initial and maximum delay before re-adding a flapping node. The delay doubles each time.
const BACK_OFF: [Micros; 2] = [Micros::from_millis(250), Micros::from_millis(5_000)];

/// The minimum interval between resize checks under one configuration.
const RESIZE_INTERVAL: Micros = Micros::from_millis(10);

/// The time that a pair stays disarmed for a pending change.
const DISARM_DURATION: Micros = Micros::from_millis(1_000);

/// The time that a node waits for a leader during shutdown.
const LEADERLESS_WAIT: Micros = Micros::from_millis(1_000);

/// The longest gap between responses from a removed node that is running again.
const RESPONSE_INTERVAL_MAX: Micros = Micros::from_millis(400);

/// A voter that has no sole-voter right after this many heartbeats has given it up.
const RIGHT_TIMEOUT_HEARTBEATS: u64 = 20;

/// For each member, the number of times it was re-added and the time at which this node last removed it.
#[derive(Debug, Default)]
pub(crate) struct RejoinHistory(BTreeMap<NodeId, (u32, Micros)>);

/// A peer's last report on fencing and shutdown.
#[derive(Clone, Debug, Default)]
pub(crate) struct FenceState {
    can_fence_leader: bool,
    has_solo_right: bool,
    shutting_down: bool,
    /// The configuration index, and the number of consecutive reports under it without a sole-voter right.
    without_right: (Index, u32),
}

impl FenceState {
    /// The right ends with its configuration, before the peer can report that.
    pub(crate) fn has_solo_right(&self, config_index: Index) -> bool {
        self.has_solo_right && self.without_right.0 == config_index
    }
}

impl Core {
    pub(crate) fn on_fence_state(
        &mut self,
        from: NodeId,
        can_fence: &[NodeId],
        has_solo_right: bool,
        shutting_down: bool,
    ) {
        let me = self.me.node;
        let Some(progress) = self.lead.as_mut().and_then(|lead| lead.peers.get_mut(&from)) else {
            return;
        };
        let at = self.log.config_index();
        let (reported_at, count) = progress.fence_state.without_right;
        let count = if has_solo_right || reported_at != at { 0 } else { count.saturating_add(1) };
        let can_fence_leader = can_fence.contains(&me);
        progress.fence_state = FenceState {
            can_fence_leader,
            has_solo_right,
            shutting_down,
            without_right: (at, count),
        };
    }

    /// Sends this node's fencing and shutdown state with a heartbeat response, if `auto_shrink` is on.
    pub(crate) fn report_fence_state(&self, to: VoterId, effects: &mut Effects) {
        if self.log.config().settings.auto_shrink {
            self.send_fence_state(to, effects);
        }
    }

    fn send_fence_state(&self, to: VoterId, effects: &mut Effects) {
        let solo = self.solo_right().unwrap_or_default();
        let can_fence = self.fenceable_nodes().collect();
        let reported =
            ShrinkMessage::FenceState { can_fence, solo, shutting_down: self.shutting_down };
        self.send_to(to, Message::Shrink(reported), self.tickets.hard_state, effects);
    }

    /// Grants the sole-voter right to the other voter of a fenced pair, and notifies nodes whose shutdown may
    /// proceed. Runs at each heartbeat round.
    pub(crate) fn send_shrink_updates(&mut self, now: Now, effects: &mut Effects) {
        self.grant_solo_right();
        let (term, after) = (self.term, self.tickets.hard_state);
        if let (Some(at), Some(other)) = (self.solo_right(), self.other_voter()) {
            self.send(other, Message::Shrink(ShrinkMessage::Fenced { term, at }), after, effects);
        }
        let shutting_down = self.lead.iter().flat_map(|lead| &lead.peers);
        let shutting_down =
            shutting_down.filter(|(_, peer)| peer.fence_state.shutting_down).map(|(node, _)| *node);
        let config = self.log.config();
        let known = config.known.iter().map(|member| member.node);
        let known = known.filter(|node| self.is_connected(*node));
        let released: Vec<NodeId> =
            shutting_down.filter(|node| !self.is_needed(now, *node)).chain(known).collect();
        for node in released {
            self.send(node, Message::Shrink(ShrinkMessage::Released { term }), after, effects);
        }
    }

    pub(super) fn is_shutting_down(&self, node: NodeId) -> bool {
        let peer = self.lead.as_ref().and_then(|lead| lead.peers.get(&node));
        if node == self.me.node {
            self.shutting_down
        } else {
            peer.is_some_and(|peer| peer.fence_state.shutting_down)
        }
    }

    /// Whether `node` must delay its shutdown: the others would have no quorum without it, but will once the
    /// cluster has shrunk.
    fn is_needed(&self, now: Now, node: NodeId) -> bool {
        let config = self.log.config();
        let stays = |other: &NodeId| {
            *other != node && !self.is_shutting_down(*other) && self.is_responsive(now, *other)
        };
        let staying: Vec<NodeId> = self.electorate.voters().iter().copied().filter(stays).collect();
        let serves = self.electorate.commits(|voter| staying.contains(&voter));
        self.electorate.contains(node)
            && config.settings.auto_shrink
            && staying.len() >= self.voters_needed_to_serve()
            && !serves
    }

    /// The fewest running voters that automatic shrinking can leave in service. With `min_copies 2` it stops at
    /// three voters, because any two of three can serve, while a pair depends on two particular nodes.
    fn voters_needed_to_serve(&self) -> usize {
        let config = self.log.config();
        if config.mode == Mode::Majority { usize::from(config.settings.min_copies) } else { 1 }
    }

    /// Ends the shutdown wait if no other voter keeps running, or no leader will shrink the cluster.
    pub(crate) fn finish_shutdown_wait(&mut self, now: Now, effects: &mut Effects) {
        let Some(since) = self.shutdown_wait_since else { return };
        let auto = self.log.config().settings.auto_shrink;
        let others = self.electorate.voters().iter().filter(|node| **node != self.me.node);
        let no_voter_stays = || {
            others
                .clone()
                .all(|node| self.is_shutting_down(*node) || !self.is_responsive(now, *node))
        };
        let may_stop = match self.leader {
            Some(leader) if leader == self.me.node => {
                no_voter_stays() && !self.waits_for_standby(now)
            }
            Some(_) => !auto,
            None => !auto || now.monotonic.since(since) >= self.with_round_trips(LEADERLESS_WAIT),
        };
        if may_stop {
            self.allow_shutdown(effects);
        }
    }

    pub(crate) fn shutdown_deadline(&self) -> Option<Micros> {
        self.shutdown_wait_since
            .filter(|_| self.leader.is_none())
            .map(|since| since.plus(self.with_round_trips(LEADERLESS_WAIT)))
    }

    /// Handles a leader's notice that it does not need this node. The response shows the leader that this node is
    /// up. It may get no other message, because the local configuration may not list it as a voter.
    pub(crate) fn on_released(&mut self, from: VoterId, term: Term, effects: &mut Effects) {
        if term == self.term {
            self.allow_shutdown(effects);
        }
        self.send_fence_state(from, effects);
    }

    pub(crate) fn allow_shutdown(&mut self, effects: &mut Effects) {
        if self.shutdown_wait_since.take().is_some() {
            effects.push(Effect::ShutdownAllowed);
        }
    }

    /// Whether a node's shutdown is waiting for the cluster to shrink.
    fn is_shutdown_blocked(&self, now: Now) -> bool {
        let mut voters = self.electorate.voters().iter();
        voters.any(|voter| self.is_shutting_down(*voter) && self.is_needed(now, *voter))
    }

    /// Takes one step towards the configuration that fits the responsive nodes.
    pub(crate) fn resize(&mut self, now: Now, effects: &mut Effects) {
        if !self.may_append_config() {
            return;
        }
        let at = self.log.config_index();
        let Some(lead) = &mut self.lead else { return };
        let (checked_at, when) = lead.last_resize_check;
        if checked_at == at && now.monotonic.since(when) < RESIZE_INTERVAL {
            return;
        }
        lead.last_resize_check = (at, now.monotonic);
        let next = self.config_with_returned_node(now).or_else(|| self.resized_config(now));
        let next = next.filter(|next| self.config_error(now.monotonic, next).is_none());
        let next = next.filter(|next| self.remaining_voters_responded(now, next));
        if let Some(next) = next {
            self.append_config(now, &next, effects);
            self.record_rejoins(now);
        }
    }

    /// Whether all remaining voters have responded since the removal was decided. If one had died in the meantime,
    /// the change could be neither committed nor undone.
    fn remaining_voters_responded(&mut self, now: Now, next: &ClusterConfig) -> bool {
        let removes_voter = next.voters.len() < self.log.config().voters.len();
        let gone = self.gone_voters(now);
        let stays = |node: &NodeId| *node != self.me.node && !gone.contains(node);
        let staying = next.voters.iter().map(|member| member.node).filter(stays);
        let staying: Vec<NodeId> = staying.collect();
        let Some(lead) = &mut self.lead else { return false };
        if !removes_voter {
            lead.removal_since = None;
            return true;
        }
        let since = *lead.removal_since.get_or_insert(now.monotonic);
        let last_response =
            |node: &NodeId| lead.peers.get(node).and_then(|peer| peer.last_response);
        let all = staying
            .iter()
            .all(|node| last_response(node).is_some_and(|last_response| last_response > since));
        lead.removal_since = lead.removal_since.filter(|_| !all);
        all
    }

    /// Records which nodes the active configuration removed and re-added.
    pub(super) fn record_rejoins(&mut self, now: Now) {
        let config = self.log.config();
        let (_, before) = self.log.config_at(config.predecessor);
        for member in config.known.iter().filter(|member| !before.known.contains(member)) {
            self.rejoins.0.entry(member.node).or_default().1 = now.monotonic;
        }
        for member in before.known.iter().filter(|member| config.learners.contains(member)) {
            self.rejoins.0.entry(member.node).or_default().0 += 1;
        }
    }

    /// The configuration that re-adds a reconnected known node as a learner, if there is one.
    fn config_with_returned_node(&self, now: Now) -> Option<ClusterConfig> {
        let config = self.log.config();
        let is_back = |node: &NodeId| {
            let (count, removed) = self.rejoins.0.get(node).copied().unwrap_or_default();
            let [least, most] = BACK_OFF;
            let wait = least.0.checked_shl(count.min(16)).unwrap_or(u64::MAX).min(most.0);
            let wait = if count == 0 { Micros(0) } else { Micros(wait) };
            let Some(since) = self.linked_since(*node) else { return false };
            // The link to a killed node stays up for a while, but carries no messages.
            let last_message = self.last_message(*node).unwrap_or(since).max(since.plus(wait));
            self.is_connected(*node)
                && now.monotonic.since(since) >= wait
                && last_message > removed
                && now.monotonic.since(last_message) < RESPONSE_INTERVAL_MAX.plus(self.slack)
        };
        let node = config.known.iter().map(|member| member.node).find(is_back)?;
        Some(config.re_adding(self.log.config_index(), node))
    }

    fn resized_config(&self, now: Now) -> Option<ClusterConfig> {
        let config = self.log.config();
        let (index, auto) = (self.log.config_index(), config.settings.auto_shrink);
        let with = |mode: Mode| ClusterConfig { mode, predecessor: index, ..config.clone() };
        if !config.has_all_store_ids()
            || (!auto && config.mode != Mode::Fenced && !is_armed(config))
        {
            return None;
        }
        let other = self.other_voter();
        let is_present = other.is_some_and(|other| self.is_responsive(now, other));
        match config.mode {
            Mode::Majority => Some(config.without(index, self.voter_to_remove(now)?)),
            Mode::Pair
                if other.is_some_and(|other| self.is_shutting_down(other))
                    && !self.shutting_down =>
            {
                other.map(|other| config.without(index, other))
            }
            // A pair that is about to become three voters stays a plain pair.
            Mode::Pair if is_present && !self.is_about_to_change(now) => {
                self.best_pair_mode(now, other?).map(with)
            }
            Mode::Armed { .. } | Mode::Fenced if is_present => {
                let wanted = if auto && !self.is_shutdown_blocked(now) {
                    self.best_pair_mode(now, other?)
                } else {
                    Some(Mode::Pair)
                };
                // After a new leader or link, the peer's reports may not have arrived yet.
                let since = self.linked_since(other?)?.max(self.lead.as_ref()?.since);
                let is_stable = now.monotonic.since(since) >= self.timing.promote_after;
                // A voter that gave up its sole-voter right regains it with the next configuration.
                let is_better = wanted
                    .is_some_and(|wanted| wanted != config.mode || self.lacks_solo_right(other));
                (is_better && (is_stable || wanted == Some(Mode::Pair))).then(|| with(Mode::Pair))
            }
            Mode::Pair | Mode::Armed { .. } | Mode::Fenced | Mode::Solo => None,
        }
    }

    /// Whether a voter of a fenced pair gave up its sole-voter right, and both can commit a new configuration.
    fn lacks_solo_right(&self, other: Option<NodeId>) -> bool {
        let at = self.log.config_index();
        let peers = self.lead.as_ref().map(|lead| &lead.peers);
        let Some(peer) = other.and_then(|other| peers?.get(&other)) else { return false };
        let is_fit = peer.fitness.is_some_and(|fit| fit.has_space && !fit.stalled);
        let (reported_at, count) = peer.fence_state.without_right;
        let heartbeat = self.timing.heartbeat;
        let timeout = self.with_round_trips(heartbeat.times(RIGHT_TIMEOUT_HEARTBEATS));
        let is_without = reported_at == at && heartbeat.times(count.into()) >= timeout;
        self.is_fenced() && is_fit && (is_without || self.solo.consent.is_given(at))
    }

    /// The plain pair that must precede `next` if it changes the voters of an armed or fenced pair. Otherwise a
    /// voter could become sole voter without knowing of the change.
    pub(super) fn to_disarm(&self, next: &ClusterConfig) -> Option<ClusterConfig> {
        let config = self.log.config();
        let is_ready = is_armed(config) || config.mode == Mode::Fenced;
        let voters = |config: &ClusterConfig| -> Vec<NodeId> {
            config.voters.iter().map(|member| member.node).collect()
        };
        let predecessor = self.log.config_index();
        (is_ready && voters(config) != voters(next)).then(|| ClusterConfig {
            mode: Mode::Pair,
            predecessor,
            ..config.clone()
        })
    }

    /// Keeps the pair disarmed for a while, so that the operator's change can be made.
    pub(super) fn stay_disarmed(&mut self, now: Now) {
        let duration = self.with_round_trips(DISARM_DURATION);
        if let Some(lead) = &mut self.lead {
            lead.disarmed_until = now.monotonic.plus(duration);
        }
    }

    /// Whether the leader of a pair waits to admit or promote a learner, or to choose another mode. If the other voter failed now,
    /// the leader might append that change before it noticed, and could then neither commit it nor continue alone.
    pub(crate) fn plans_pair_change(&self, now: Now) -> bool {
        let Some(other) = self.other_voter().filter(|_| self.lead.is_some()) else { return false };
        let config = self.log.config();
        // With slow timeouts, even a learner that is away can be promoted before a failure is noticed.
        let is_soon = self.timing.promote_after < self.timing.quorum_timeout.times(2);
        config.learners.iter().any(|it| is_soon || it.store.is_none() || self.is_connected(it.node))
            || !config.settings.auto_shrink
            || self.best_pair_mode(now, other).is_some_and(|best| best != config.mode)
    }

    fn is_about_to_change(&self, now: Now) -> bool {
        let config = self.log.config();
        let is_wanted = config.voters.len() < usize::from(config.target_size);
        let waits = self.lead.as_ref().is_some_and(|lead| now.monotonic < lead.disarmed_until);
        waits || is_wanted && self.learners_that_keep_up(now.monotonic).next().is_some()
    }

    /// The voters that count as failed. A shutdown that waits for their removal cannot wait for `dead_after`.
    fn gone_voters(&self, now: Now) -> Vec<NodeId> {
        let waits = self.is_shutdown_blocked(now);
        let span =
            if waits { self.timing.quorum_timeout } else { self.log.config().settings.dead_after };
        let is_gone = |node: &NodeId| {
            *node != self.me.node
                && (self.unresponsive_for(now, *node) >= span
                    || waits && self.announced_shutdown(*node))
        };
        self.electorate.voters().iter().copied().filter(is_gone).collect()
    }

    /// The voter to remove: the one unresponsive for longest, if one more failure would stop the cluster.
    fn voter_to_remove(&self, now: Now) -> Option<NodeId> {
        let voters = self.electorate.voters();
        // One voter fewer must still tolerate a failure, unless a single copy is enough.
        if self.voters_needed_to_serve() > 1 && voters.len() <= 3 {
            return None;
        }
        let gone = self.gone_voters(now);
        let mut present = voters.iter().filter(|node| !gone.contains(*node));
        let staying = present.clone().filter(|node| !self.is_shutting_down(**node)).count();
        let tolerates_a_failure = staying > voters.len() / 2 + 1;
        // An isolated leader removes no voter: the remaining voters must commit the change.
        let are_enough = present.clone().count() > (voters.len() - 1) / 2;
        if tolerates_a_failure || !are_enough || !present.all(|node| self.is_responsive(now, *node))
        {
            return None;
        }
        gone.into_iter().max_by_key(|node| self.unresponsive_for(now, *node))
    }

    /// The best mode for a pair to tolerate one failure. Unless the operator has named a survivor, an armed pair
    /// prefers the follower, since the next node to fail may be the leader again.
    pub(crate) fn best_pair_mode(&self, now: Now, other: NodeId) -> Option<Mode> {
        let peer = self.lead.as_ref()?.peers.get(&other)?;
        if self.fenceable_nodes().any(|node| node == other) && peer.fence_state.can_fence_leader {
            return Some(Mode::Fenced);
        }
        let is_fit = |fit: crate::Fitness| fit.has_space && !fit.stalled && !fit.draining;
        let mut survivors = [(other, peer.fitness), (self.me.node, Some(self.fitness(now)))];
        if self.preferred_survivor == Some(self.me.node) {
            survivors.reverse();
        }
        let survivor = survivors.into_iter().find(|(_, fitness)| fitness.is_some_and(is_fit));
        survivor.map(|(survivor, _)| Mode::Armed { survivor })
    }
}

const fn is_armed(config: &ClusterConfig) -> bool {
    matches!(config.mode, Mode::Armed { .. })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reported_solo_right_ends_with_its_configuration() {
        let state = FenceState {
            has_solo_right: true,
            without_right: (Index(4), 0),
            ..FenceState::default()
        };
        assert!(state.has_solo_right(Index(4)) && !state.has_solo_right(Index(5)));
    }
}
