//! The node's periodic work. It runs together with a heartbeat where there is one, so that an idle node wakes once
//! for both, and its status report shares the heartbeat's datagram.

use election::{Index, Micros};
use replication::{Message, NO_ROUND};

use super::{Host, Node};
use crate::error::CoreError;

/// The limits of the interval, on both sides of the default heartbeat's.
const INTERVAL_MIN: Micros = Micros::from_millis(40);
const INTERVAL_MAX: Micros = Micros::from_millis(60);

#[derive(Debug, Default)]
pub(super) struct Schedule {
    last: Option<Micros>,
    /// Whether the current iteration has sent or answered a heartbeat.
    has_heartbeat: bool,
}

impl Schedule {
    pub(super) const fn on_send(&mut self, message: &Message) {
        if let Message::Heartbeat { round, .. } | Message::HeartbeatResponse { round, .. } = message
        {
            self.has_heartbeat |= *round != NO_ROUND;
        }
    }

    pub(super) fn deadline(&self) -> Micros {
        self.last.map_or(Micros(0), |last| last.plus(INTERVAL_MAX))
    }

    /// Ends an iteration, and returns whether to do the work now.
    pub(super) fn start_if_due(&mut self, now: Micros) -> bool {
        let interval =
            if std::mem::take(&mut self.has_heartbeat) { INTERVAL_MIN } else { INTERVAL_MAX };
        let is_due = self.last.is_none_or(|last| now >= last.plus(interval));
        if is_due {
            self.last = Some(now);
        }
        is_due
    }
}

impl<H: Host> Node<H> {
    pub(super) fn do_housekeeping(&mut self) -> Result<(), CoreError> {
        self.check_corruption()?;
        self.compare_states()?;
        self.schedule_checkpoint();
        self.report_purge();
        self.renew_entropy();
        self.record_forks();
        self.check_guest_links();
        self.request_ready_index();
        self.report();
        self.update_broadcast_peers();
        let clock_ahead_s = self.shared.clock.median_ahead_s();
        self.watermarks.record_times(&self.shared.clock);
        self.watermarks.record_own(&self.replica, clock_ahead_s);
        self.watermarks.store_if_due(|watermarks| self.host.store_watermarks(watermarks));
        // Sharing lowers the number of entries, but not the load.
        self.load.sample(Index(self.view.commit.0 + self.shared.applier.further_commands()));
        self.should_gather = self.load.is_high() && self.host.is_short_of_cpu();
        self.commit_notifier.sample(self.load.is_steady());
        self.process_inputs()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_work_falls_in_step_with_heartbeats_of_any_phase() {
        for phase in 0..50 {
            let mut schedule = Schedule::default();
            for now_ms in 0..1_000 {
                let is_heartbeat = now_ms % 50 == phase;
                schedule.has_heartbeat = is_heartbeat;
                let is_due = schedule.start_if_due(Micros::from_millis(now_ms));
                assert!(now_ms < 300 || is_due == is_heartbeat, "phase {phase} at {now_ms} ms");
            }
        }
    }
}
