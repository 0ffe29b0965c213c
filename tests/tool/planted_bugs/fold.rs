//! Mutation tests of the chat state machine: faults that every node would share.

use super::mutant::{
    By::{Bursts, SmallBursts},
    Mutant,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "erasure-in-one-entry",
        removed: "the limit of the work with which one entry removes garbage",
        caught: SmallBursts(20),
        changes: &[("chat", "Budget(if «self.level < LEVEL_19» {", "true")],
    },
    Mutant {
        trap: None,
        name: "guest-returns-as-moderator",
        removed: "the check of a moderator's role when a deleted channel returns",
        caught: Bursts(2_000),
        changes: &[("chat", "if is_moderator && «may_moderate» &&", "true")],
    },
    Mutant {
        trap: None,
        name: "checkpoint-item-limit",
        removed: "loading a checkpoint item of any size",
        caught: Bursts(2_000),
        changes: &[(
            "chat",
            "let bytes = «rest.get(..count)»",
            "rest.get(..count).filter(|_| count <= PART_BYTES_MAX)",
        )],
    },
    Mutant {
        trap: None,
        name: "batch-applied-in-part",
        removed: "restoring the state when a later part of a batch is rejected",
        caught: Bursts(2_000),
        changes: &[("chat", "before.filter(|_| «result.is_err()»)", "false")],
    },
    Mutant {
        trap: None,
        name: "uptime-added-twice",
        removed: "the check that an uptime follows the last one",
        caught: Bursts(2_000),
        changes: &[("chat", "table.index() != uptime.after", "false")],
    },
    Mutant {
        trap: None,
        name: "send-now-loses-text",
        removed: "keeping the live entry of a scheduled message that is sent at once",
        caught: Bursts(2_000),
        changes: &[("chat", "revision: «item.revision», ..revised", "revision")],
    },
    Mutant {
        trap: None,
        name: "ended-guest-stays-connected",
        removed: "the event that wakes a guest whose access has ended",
        caught: Bursts(2_000),
        changes: &[(
            "chat",
            "suspended: true }); Ok((CommandResponse::SettingChanged, \
             «Some(Event::AccountChanged { index: entry.index, account })»",
            "None",
        )],
    },
    Mutant {
        trap: None,
        name: "guest-hears-of-conversion",
        removed: "hiding from a guest that another channel was made private",
        caught: Bursts(4_000),
        changes: &[(
            "chat",
            "Event::MadePrivate { conversation, .. } = *event { «self.is_member(guest, conversation)»",
            "true",
        )],
    },
];
