//! Mutation tests of the rules of an `App`: sessions, retries, keys and versions.

use super::{
    mutant::{By::App, Mutant},
    runtime::RUNTIME,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "result-not-stored",
        removed: "answering a repeated number from its stored result",
        caught: App(100),
        changes: &[(
            RUNTIME,
            "self.results.get_mut(position)",
            "self.results.get_mut(position).map(|it| { *it = None; it })",
        )],
    },
    Mutant {
        trap: None,
        name: "refusal-not-stored",
        removed: "storing a refusal as the result of its number",
        caught: App(100),
        changes: &[(
            RUNTIME,
            "self.results.get_mut(position)",
            "self.results.get_mut(position).map(|it| { it.take_if(|it| matches!(it, Stored::Refused(_))); it })",
        )],
    },
    Mutant {
        trap: None,
        name: "late-copy-applied",
        removed: "ignoring a number below the floor",
        caught: App(100),
        changes: &[(
            RUNTIME,
            "number.checked_sub(self.floor)?",
            "number.checked_sub(self.floor).unwrap_or(self.results.len() as u64)",
        )],
    },
    Mutant {
        trap: None,
        name: "floor-passes-awaited-call",
        removed: "keeping the floor at the oldest call that has not ended",
        caught: App(100),
        changes: &[(RUNTIME, "self.session_with(session).map_or(0, |it| it.floor)", "number")],
    },
    Mutant {
        trap: None,
        name: "new-number-after-unknown",
        removed: "keeping a call's number after an unknown attempt",
        caught: App(100),
        changes: &[(
            RUNTIME,
            "call.has_unknown_attempt |= was_in_flight;",
            "call.has_unknown_attempt |= was_in_flight; self.end(call);",
        )],
    },
    Mutant {
        trap: None,
        name: "new-session-after-unknown",
        removed: "giving up a call with an unknown attempt when its session expires",
        caught: App(100),
        changes: &[(RUNTIME, "if «call.has_unknown_attempt» { return", "false")],
    },
    Mutant {
        trap: None,
        name: "in-flight-is-not-applied",
        removed: "reporting a call that is given up during an attempt as unknown",
        caught: App(100),
        changes: &[(RUNTIME, "«self.is_in_flight» || self.has_unknown_attempt", "false")],
    },
    Mutant {
        trap: None,
        name: "unknown-is-not-applied",
        removed: "reporting a call that is given up after an unknown attempt as unknown",
        caught: App(100),
        changes: &[(RUNTIME, "self.is_in_flight || «self.has_unknown_attempt»", "false")],
    },
    Mutant {
        trap: None,
        name: "no-undo",
        removed: "taking back a command whose reply cannot be stored",
        caught: App(100),
        changes: &[(RUNTIME, "self.state.undo();", "")],
    },
    Mutant {
        trap: None,
        name: "undo-loses-commands",
        removed: "keeping the commands that an undo replays",
        caught: App(100),
        changes: &[(RUNTIME, "self.state.keep(bytes, stamp);", "")],
    },
    Mutant {
        trap: None,
        name: "no-wait-for-version",
        removed: "waiting until all nodes understand a command",
        caught: App(100),
        changes: &[(RUNTIME, "version < call.since", "false")],
    },
    Mutant {
        trap: None,
        name: "key-expires-early",
        removed: "remembering a key for its lifetime",
        caught: App(100),
        changes: &[(
            RUNTIME,
            "time_us.saturating_add(key.lifetime_us)",
            "time_us.saturating_add(key.lifetime_us / 2)",
        )],
    },
    Mutant {
        trap: None,
        name: "key-of-another-command",
        removed: "refusing a key that was used with another command",
        caught: App(100),
        changes: &[(RUNTIME, "*record.command == key.command", "true")],
    },
    Mutant {
        trap: None,
        name: "replies-not-released",
        removed: "releasing the last replies of an idle handle",
        caught: App(100),
        changes: &[(RUNTIME, "was_idle && it.floor > it.released", "false")],
    },
    Mutant {
        trap: None,
        name: "sessions-never-expire",
        removed: "dropping the session of a dead process",
        caught: App(100),
        changes: &[(RUNTIME, "self.head.sessions.expire(time_us);", "")],
    },
    Mutant {
        trap: None,
        name: "same-random-in-entry",
        removed: "seeding each command of a shared entry differently",
        caught: App(100),
        changes: &[(RUNTIME, "mix(*hash ^ *time_us)", "mix(*time_us)")],
    },
    Mutant {
        trap: None,
        name: "app-time-steps-back",
        removed: "keeping the time of a context from stepping back",
        caught: App(100),
        changes: &[(RUNTIME, "self.head.time_us.max(time_us)", "time_us")],
    },
];
