//! Scheduling of fence commands, and detection of this node's own pauses.
//!
//! In a partitioned pair each node wants to fence the other. With a fence timeout they take turns, counted from
//! the last message that each received:
//!
//! ```text
//!  solo_after | leader: timeout | margin | follower: timeout | margin | leader: timeout | ...
//! ```
//!
//! Without a timeout, the follower starts its command one margin after the leader does, even if the leader's
//! command is still running.
//!
//! The schedule affects availability only: it keeps both nodes from being switched off. Safety depends only on the
//! proof that the other node is down (`super::solo`).

use std::collections::BTreeMap;

use election::{Micros, NodeId, Term};

use super::Core;
use crate::Now;

/// The time between two turns. The two nodes do not lose contact at the same moment: after a one-way failure
/// they differ by up to the transport's idle timeout.
const MARGIN: Micros = Micros::from_millis(2_000);

/// A command starts at most this long after the start of its turn. Otherwise it waits for the next turn.
const START_WINDOW: Micros = Micros::from_millis(1_000);

/// Without a timeout, a failed command is retried after this delay.
const RETRY_DELAY: Micros = Micros::from_millis(5_000);

/// The time that the transport needs to restore a link that timed out during a pause.
const RECONNECT: Micros = Micros::from_millis(1_000);

/// Messages that arrive within this time after a pause may have been queued during it.
const BACKLOG: Micros = Micros::from_millis(300);

/// A node that misses its own deadline by more than this many heartbeats was paused.
const PAUSE_HEARTBEATS: u64 = 2;

#[derive(Debug, Default)]
pub(crate) struct FenceSchedule {
    /// For each peer, the longer of its fence timeout and this node's. Empty if this node has none.
    timeouts: BTreeMap<NodeId, Micros>,
    /// The last term in which this process was the leader.
    led: Option<Term>,
    retry_at: Micros,
    /// The start of this node's next turn, while it waits for one.
    next_turn: Option<Micros>,
    /// The end of the last pause of this process.
    resumed_at: Micros,
    /// Until this time, a peer may seem unresponsive only because of that pause.
    grace_until: Micros,
}

impl Core {
    pub(crate) fn set_fence_timeout(&mut self, peer: NodeId, timeout: Micros) {
        let timeouts = &mut self.solo.schedule.timeouts;
        if timeouts.len() < crate::MEMBERS_MAX || timeouts.contains_key(&peer) {
            timeouts.insert(peer, timeout);
        }
    }

    /// The shortest delay that counts as a pause of this process.
    pub(crate) const fn pause_threshold(&self) -> Micros {
        Micros(self.timing.heartbeat.0.saturating_mul(PAUSE_HEARTBEATS))
    }

    /// Records that this process did not run for `length`. The grace period grows with the pause, so that a
    /// scheduling hiccup hardly delays a failover.
    pub(crate) fn note_pause(&mut self, now: Now, length: Micros) {
        let grace = length
            .plus(length)
            .min(self.delay_without_timeout().plus(self.with_round_trips(RECONNECT)));
        let schedule = &mut self.solo.schedule;
        schedule.resumed_at = now.monotonic;
        schedule.grace_until = schedule.grace_until.max(now.monotonic.plus(grace));
    }

    /// The end of this node's last pause, if the peer may seem unresponsive only because of that pause.
    pub(super) fn recently_resumed(&self, now: Now, peer: NodeId) -> Option<Micros> {
        let FenceSchedule { resumed_at, grace_until, .. } = self.solo.schedule;
        let is_reconnected = || self.last_message(peer) > Some(resumed_at.plus(BACKLOG));
        (now.monotonic < grace_until && !is_reconnected()).then_some(resumed_at)
    }

    /// Updates the schedule. Called once for each batch of inputs.
    pub(super) fn update_fence_schedule(&mut self, now: Now) {
        if self.lead.is_some() {
            self.solo.schedule.led = Some(self.term);
        }
        let other = self.solo_right().and_then(|_| self.other_voter());
        let turns = other.and_then(|other| self.turns(other));
        self.solo.schedule.next_turn = turns.map(|turns| turns.next_after(now.monotonic));
    }

    pub(super) const fn fence_deadline(&self) -> Option<Micros> {
        self.solo.schedule.next_turn
    }

    /// Delays the next command after one that failed.
    pub(super) fn note_fence_failure(&mut self, now: Now, other: NodeId) {
        let schedule = &mut self.solo.schedule;
        let delay = if schedule.timeouts.contains_key(&other) { START_WINDOW } else { RETRY_DELAY };
        schedule.retry_at = now.monotonic.plus(delay);
    }

    /// Whether a fence command against `other` may start now.
    pub(super) fn may_start_fence(&self, now: Now, other: NodeId) -> bool {
        let is_due = match self.turns(other) {
            Some(turns) => turns.is_starting(now.monotonic),
            None => now.monotonic.since(self.last_contact(other)) >= self.delay_without_timeout(),
        };
        is_due
            && now.monotonic >= self.solo.schedule.retry_at
            && self.recently_resumed(now, other).is_none()
    }

    /// The silence after which a peer may be switched off.
    fn fence_after(&self) -> Micros {
        self.log.config().settings.solo_after.plus(self.slack)
    }

    fn delay_without_timeout(&self) -> Micros {
        let solo_after = self.fence_after();
        if self.lead.is_some() { solo_after } else { solo_after.plus(MARGIN) }
    }

    fn turns(&self, other: NodeId) -> Option<Turns> {
        let turn = self.solo.schedule.timeouts.get(&other)?.plus(MARGIN);
        let first = self.last_contact(other).plus(self.fence_after());
        // A leader that stepped down keeps the first turn, because its follower does not know of the step-down and
        // still takes the second.
        let goes_first = self.solo.schedule.led == Some(self.term);
        Some(Turns {
            first: if goes_first { first } else { first.plus(turn) },
            period: turn.plus(turn),
        })
    }
}

/// The moments at which this node's turns start.
#[derive(Clone, Copy)]
struct Turns {
    first: Micros,
    period: Micros,
}

impl Turns {
    fn is_starting(self, now: Micros) -> bool {
        now >= self.first && now.since(self.first).0 % self.period.0 < START_WINDOW.0
    }

    fn next_after(self, now: Micros) -> Micros {
        if now < self.first {
            return self.first;
        }
        now.plus(Micros(self.period.0 - now.since(self.first).0 % self.period.0))
    }
}
