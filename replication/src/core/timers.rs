//! The table of timers. Every deadline is computed from the state on demand, so none can be missed or go stale.

use election::Micros;

use super::{Core, leader::Leader};
use crate::{Effects, Now};

/// A deadline and its handler.
struct Timer {
    at: fn(&Core) -> Option<Micros>,
    then: fn(&mut Core, Now, &mut Effects),
}

const TABLE: [Timer; 10] = [
    Timer {
        at: |core| core.proposals.deadline(core.request_timeout()),
        then: Core::expire_proposals,
    },
    Timer {
        at: |core| core.read_requests.deadline(core.request_timeout()),
        then: Core::expire_reads,
    },
    Timer { at: Core::binding_deadline, then: Core::request_binding_if_due },
    Timer { at: |core| core.lead.as_ref().map(Leader::deadline), then: Core::heartbeat_if_due },
    // Handled by `Core::request_repair`, from `Core::flush`.
    Timer { at: Core::repair_deadline, then: wake_only },
    // Handled by `Core::run_recovery`, from `Replica::run_recovery`.
    Timer { at: Core::recovery_deadline, then: wake_only },
    // Handled by `Core::is_in_startup_wait`, from `Replica::sync_election`.
    Timer { at: Core::startup_wait_deadline, then: wake_only },
    // Handled by `Core::finish_shutdown_wait`, from `Core::flush`.
    Timer { at: Core::shutdown_deadline, then: wake_only },
    // Handled by `Core::request_fencing`, from `Core::flush`.
    Timer { at: Core::fence_deadline, then: wake_only },
    // Handled by `Core::report_lineage`, from `Core::flush`.
    Timer { at: Core::lineage_deadline, then: wake_only },
];

/// Does nothing: the timer only wakes the replica. The function named above its row runs after every batch.
const fn wake_only(_: &mut Core, _: Now, _: &mut Effects) {}

impl Core {
    /// Extends a wait that covers several round trips by the time that they may take on these links.
    pub(super) const fn with_round_trips(&self, wait: Micros) -> Micros {
        wait.plus(self.slack.times(3))
    }

    pub(super) const fn request_timeout(&self) -> Micros {
        self.with_round_trips(self.timing.request_timeout)
    }

    /// The earliest deadline, excluding the election's.
    pub(crate) fn deadline(&self) -> Micros {
        let due = TABLE.iter().filter_map(|due| (due.at)(self));
        due.min().unwrap_or(Micros(u64::MAX))
    }

    /// Runs the timers that are due.
    pub(crate) fn wake(&mut self, now: Now, effects: &mut Effects) {
        for due in &TABLE {
            (due.then)(self, now, effects);
        }
    }

    fn expire_proposals(&mut self, now: Now, effects: &mut Effects) {
        let lead = self.leader.map(|_| self.term);
        self.proposals.expire(now.monotonic, self.request_timeout(), lead, effects);
    }

    fn expire_reads(&mut self, now: Now, effects: &mut Effects) {
        self.read_requests.expire(now.monotonic, self.request_timeout(), effects);
    }
}
