//! The table of timers. Every deadline is computed from the state on demand, so none can be missed or go stale.

use election::Micros;

use super::{Core, leader::Leader};
use crate::{Effects, Now};

/// A deadline and its handler.
struct Due {
    at: fn(&Core) -> Option<Micros>,
    then: fn(&mut Core, Now, &mut Effects),
}

const TABLE: [Due; 10] = [
    Due { at: |core| core.proposals.deadline(core.timing.answer), then: Core::give_up_proposals },
    Due { at: |core| core.questions.deadline(core.timing.answer), then: Core::give_up_reads },
    Due { at: Core::binding_deadline, then: Core::ask_binding_if_due },
    Due { at: |core| core.lead.as_ref().map(Leader::deadline), then: Core::heartbeat_if_due },
    // `Core::ask_for_repair` acts, called by `Core::flush`.
    Due { at: Core::repair_deadline, then: in_every_turn },
    // `Core::recall` acts, called by `Replica::recall`.
    Due { at: Core::recall_deadline, then: in_every_turn },
    // `Core::listens` ends the wait, called by `Replica::sync_election`.
    Due { at: Core::listening_deadline, then: in_every_turn },
    // `Core::go_if_spared` acts, called by `Core::flush`.
    Due { at: Core::leaving_deadline, then: in_every_turn },
    // `Core::ask_for_proof` acts, called by `Core::flush`.
    Due { at: Core::fence_deadline, then: in_every_turn },
    // `Core::report_lineage` acts, called by `Core::flush`.
    Due { at: Core::lineage_deadline, then: in_every_turn },
];

/// Does nothing: the timer only wakes the replica. The function named above its row runs after every batch.
const fn in_every_turn(_: &mut Core, _: Now, _: &mut Effects) {}

impl Core {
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

    fn give_up_proposals(&mut self, now: Now, effects: &mut Effects) {
        let lead = self.leader.map(|_| self.term);
        self.proposals.expire(now.monotonic, self.timing.answer, lead, effects);
    }

    fn give_up_reads(&mut self, now: Now, effects: &mut Effects) {
        self.questions.expire(now.monotonic, self.timing.answer, effects);
    }
}
