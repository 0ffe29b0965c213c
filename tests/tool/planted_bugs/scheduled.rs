//! Mutation tests of scheduled messages, which are posted exactly once and on time.

use super::mutant::{By::Seeds, Mutant};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "scheduled-twice",
        removed: "the removal of a scheduled message when it is posted",
        caught: Seeds(300),
        changes: &[("chat", "self.scheduled.remove(due.account, id);", "")],
    },
    Mutant {
        trap: None,
        name: "scheduled-early",
        removed: "the fold's check of a scheduled message's time",
        caught: Seeds(300),
        changes: &[("chat", "if «entry.clock_us < item.due_us» ||", "false")],
    },
    Mutant {
        trap: None,
        name: "scheduled-stale",
        removed: "the fold's check of a scheduled message's revision",
        caught: Seeds(300),
        changes: &[("chat", "|| «item.revision != revision» ||", "false")],
    },
    Mutant {
        trap: None,
        name: "scheduled-late",
        removed: "proposing a scheduled message as soon as it is due",
        caught: Seeds(300),
        changes: &[("chat", "in self.overdue(«now_us»)", "now_us.saturating_sub(2_100_000)")],
    },
];
