//! Wrong clocks across restarts, and the checks that they neither move log time ahead nor cause writes.

use chat::limits::{DAY_US, LEVEL_16, SECOND_US};
use election::{Micros, NodeId};

use super::{
    Fault,
    clock::{WALL_EPOCH_US, wall_max_us},
    event_loop::{Event, World},
    invariants::{Checked, Violation, violated},
    rng::Rng,
};

/// A node ignores a smaller difference between two readings of the time.
const TOLERANCE_S: u64 = 10;
/// The longest step of the time at a start: a jump that is no gap, after a log time that is as far ahead.
const STEP_US_MAX: u64 = 2 * 7 * DAY_US + TOLERANCE_S * SECOND_US;
/// An idle cluster commits nothing for this long, which is several rounds of every worker.
const IDLE_US: u64 = 1_200_000;
/// The periods of that length within which it must have become idle.
const IDLE_PERIODS_MAX: u64 = 10;

#[derive(Debug, Default)]
pub(super) struct TimeChecks {
    /// One of the last voters has started with a fast clock, and had no record that it was wrong.
    has_undetectable_jump: bool,
    /// The commit index at the start of the current idle period, that time, and the number of periods so far.
    idle: Option<(u64, Micros, u64)>,
}

impl TimeChecks {
    pub(super) const fn awaits_idleness(&self) -> bool {
        self.idle.is_some()
    }
}

impl World {
    /// Sets a node's clocks for its start. A wrong one matters most when few voters are left, and then often changes.
    pub(super) fn boot_clocks(&mut self, id: NodeId, rng: &mut Rng) {
        let (at, is_shrunk) = (self.queue.now(), self.checkers.newest_config().voters.len() < 3);
        let may_jump = is_shrunk && !self.without.contains(&Fault::JumpClock);
        self.node_mut(id).clocks.boot(at, rng);
        if self.set_any_clocks(id, 250) {
            self.time_checks.has_undetectable_jump = true;
        } else if may_jump {
            self.change_clock(id, rng);
        }
        let node = &self.nodes[&id];
        let (host_us, stored) = (node.clocks.wall_us(at), &node.watermarks);
        if stored.clock_ahead_s.unsigned_abs() < TOLERANCE_S {
            // The slower of two clocks can become the cluster's time, so a wrong one may rightly have no offset.
            let was_followed =
                (1..WALL_EPOCH_US - TOLERANCE_S * SECOND_US).contains(&stored.last_ran_us);
            self.time_checks.has_undetectable_jump |=
                is_shrunk && (self.duties.is_some() || was_followed) && host_us > wall_max_us(at);
        } else if is_shrunk {
            self.trace.count("one of the last voters restarted with a stored clock offset");
        }
    }

    fn change_clock(&mut self, id: NodeId, rng: &mut Rng) {
        let (may_go_wrong, checks_expiry) = (self.may_go_wrong(id), self.duties.is_some());
        let clocks = &mut self.node_mut(id).clocks;
        if may_go_wrong && rng.chance(50) {
            clocks.set_wrong(rng);
            self.trace.count("one of the last voters restarted with a newly wrong clock");
        } else if may_go_wrong {
            clocks.fall_behind();
            self.trace.count("one of the last voters restarted with a newly slow clock");
        } else if clocks.is_wrong() && checks_expiry && rng.chance(500) {
            clocks.correct(rng);
            self.trace.count("a node of a shrunken cluster restarted with a corrected clock");
        } else if clocks.is_wrong() && rng.chance(500) {
            clocks.jump(rng);
        }
    }

    /// Whether expiry is checked in this run, and the other nodes will outvote this voter's clock when they return.
    fn may_go_wrong(&self, id: NodeId) -> bool {
        let config = self.checkers.newest_config();
        self.duties.is_some()
            && self.reference.data_level() >= LEVEL_16
            && config.target_size >= 3
            && config.voters.iter().any(|voter| voter.node == id)
            && !self.nodes.values().any(|node| node.clocks.is_wrong())
    }

    /// Checks the time that a node with a stored offset would use as the last voter. Few runs go on to make it that.
    pub(super) fn check_restored_time(&mut self, id: NodeId) -> Checked {
        let time_us = self.running(id).runtime.shared.clock.cluster_time_us();
        let has_offset = self.nodes[&id].watermarks.clock_ahead_s.unsigned_abs() >= TOLERANCE_S;
        let is_ahead = time_us > wall_max_us(self.queue.now()) + TOLERANCE_S * SECOND_US;
        if has_offset && is_ahead && !self.time_checks.has_undetectable_jump {
            return violated(format!(
                "node {id} restarts with the time {time_us} us, ahead of every correct clock"
            ));
        }
        self.check_clock_gap(id, time_us)
    }

    /// Checks that only a time service makes a starting node believe a long jump, whatever the size of its cluster.
    fn check_clock_gap(&mut self, id: NodeId, time_us: u64) -> Checked {
        let (node, at) = (&self.nodes[&id], self.queue.now());
        let last_ran_us = node.watermarks.last_ran_us;
        if last_ran_us == 0 || time_us <= last_ran_us + STEP_US_MAX {
            return Ok(());
        }
        if !node.clocks.is_synchronized(at) {
            return violated(format!(
                "node {id} last ran at {last_ran_us} us, and restarts at {time_us} us"
            ));
        }
        self.trace.count("a synchronized clock ended a gap");
        Ok(())
    }

    /// Checks that log time is not ahead of the true time.
    pub(super) fn check_log_time(&mut self, index: u64, time_us: u64) -> Checked {
        if time_us <= wall_max_us(self.queue.now()) || self.wrong_clocks.is_some() {
            return Ok(());
        }
        if !self.time_checks.has_undetectable_jump {
            return violated(format!(
                "log time {time_us} us is ahead of every correct clock at {index}"
            ));
        }
        // The simulated clients keep their own time, so their request ids would now count as expired.
        self.trace.count("a sole voter took a clock jump for downtime");
        self.end_early();
        Ok(())
    }

    /// Checks that a cluster without clients stops writing. Returns false until it has.
    pub(super) fn is_idle(&mut self) -> Result<bool, Violation> {
        let (now, newest) = (self.queue.now(), self.checkers.newest());
        let (before, since, periods) = *self.time_checks.idle.get_or_insert((newest, now, 0));
        if now.since(since).0 >= IDLE_US {
            if newest == before {
                self.trace.count("an idle cluster stopped writing");
                return Ok(true);
            } else if periods == IDLE_PERIODS_MAX {
                return Err(Violation(format!(
                    "an idle cluster keeps writing: {}",
                    self.describe()
                )));
            }
            self.time_checks.idle = Some((newest, now, periods + 1));
        }
        self.queue.after(IDLE_US, Event::CheckProgress);
        Ok(false)
    }
}
