//! Mutation tests of the leader's duties.

use super::mutant::{
    By::{Clocks, Duties},
    Mutant,
};

const MACHINE: &str = "bin/node/machine";

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "scheduled-twice",
        removed: "the removal of a scheduled message when it is posted",
        caught: Duties(50),
        changes: &[("chat", "self.scheduled.remove(due.account, id);", "")],
    },
    Mutant {
        trap: None,
        name: "scheduled-early",
        removed: "the fold's check of a scheduled message's time",
        caught: Duties(50),
        changes: &[("chat", "if «entry.clock_us < item.due_us» ||", "false")],
    },
    Mutant {
        trap: None,
        name: "scheduled-stale",
        removed: "the fold's check of a scheduled message's revision",
        caught: Duties(50),
        changes: &[("chat", "|| «item.revision != revision» ||", "false")],
    },
    Mutant {
        trap: None,
        name: "scheduled-late",
        removed: "proposing a scheduled message as soon as it is due",
        caught: Duties(50),
        changes: &[("chat", "in self.overdue(«now_us»)", "now_us.saturating_sub(2_100_000)")],
    },
    Mutant {
        trap: None,
        name: "message-expires-early",
        removed: "three quarters of every retention period",
        caught: Duties(50),
        changes: &[(
            "chat",
            "let ChannelRetention { keep, is_capped, .. } = self.channel_retention(id); «keep.period_us(is_capped, self.settings.retention_us)»",
            "keep.period_us(is_capped, self.settings.retention_us).map(|us| us / 4)",
        )],
    },
    Mutant {
        trap: None,
        name: "expiry-needs-the-date",
        removed: "expiry by uptime alone, after a fast clock",
        caught: Clocks(200),
        changes: &[(
            "chat",
            "table.aged(rest_us).map(|row| row.time_us).max(confirmed)",
            "table.aged(rest_us).map(|row| row.time_us).max(confirmed).min(by_date())",
        )],
    },
    Mutant {
        trap: None,
        name: "downtime-is-uptime",
        removed: "keeping confirmed downtime out of the uptime",
        caught: Clocks(200),
        changes: &[(
            "chat",
            "entry.time_us, «uptime.elapsed_us»)",
            "uptime.confirms.unwrap_or(0).min(entry.clock_us).saturating_sub(self.uptime.confirmed().map_or(u64::MAX, |it| it.0 + it.1)).max(uptime.elapsed_us)",
        )],
    },
    Mutant {
        trap: None,
        name: "interval-counts-twice",
        removed: "the rejection of an interval that began before the latest row",
        caught: Clocks(200),
        changes: &[("chat", "table.index() != uptime.after", "false")],
    },
    Mutant {
        trap: None,
        name: "uptime-is-interpolated",
        removed: "expiring nothing between two rows of uptime",
        caught: Clocks(200),
        changes: &[(
            "chat",
            "self.rows.get(count.checked_sub(1)?).copied()",
            "self.rows.get(count.checked_sub(1)?).map(|row| self.rows.get(count).map_or(*row, |next| Row { time_us: row.time_us + (next.time_us - row.time_us) / (next.total_us - row.total_us) * (total_us - row.total_us), ..*row }))",
        )],
    },
    Mutant {
        trap: None,
        name: "log-time-is-confirmed",
        removed: "confirming the clock instead of log time",
        caught: Clocks(200),
        changes: &[("chat", "|us| «us.min(entry.clock_us)»", "entry.time_us")],
    },
    Mutant {
        trap: None,
        name: "undo-period-never-ends",
        removed: "the search for undo periods that have ended",
        caught: Duties(50),
        changes: &[(MACHINE, "node.state.undo_due(time).map(Body::System)", "None")],
    },
    Mutant {
        trap: None,
        name: "expiry-stops-at-a-failure",
        removed: "the next round of expiry after a failed proposal",
        caught: Duties(50),
        changes: &[(
            MACHINE,
            "(Event::Proposed(..), Some(failed)) => «failed + 1»",
            "return Vec::new()",
        )],
    },
    Mutant {
        trap: None,
        name: "push-cursor-passes-unsent",
        removed: "the push cursor's wait for every device",
        caught: Duties(50),
        changes: &[(MACHINE, "device.settled_upto().unwrap_or(u64::MAX)", "u64::MAX")],
    },
    Mutant {
        trap: None,
        name: "mail-before-its-link",
        removed: "the check that a mail's link is in the log",
        caught: Duties(50),
        changes: &[(MACHINE, "«is_logged(hash)»);", "true")],
    },
    Mutant {
        trap: None,
        name: "failed-mail-is-recorded",
        removed: "the retry of a mail that the relay did not accept",
        caught: Duties(50),
        changes: &[(
            MACHINE,
            "Response::NotSent(outcome)) => «(MailKey::Queued(id), outcome)»",
            "return record(MailStep::Finish(id, Delivery::Sent))",
        )],
    },
    Mutant {
        trap: None,
        name: "failed-webhook-is-skipped",
        removed: "the retry of a webhook that failed",
        caught: Duties(50),
        changes: &[(MACHINE, "attempt.is_delivered()", "true")],
    },
    Mutant {
        trap: None,
        name: "outage-ends-access",
        removed: "the difference between a provider's outage and its refusal",
        caught: Duties(50),
        changes: &[(
            MACHINE,
            "matches!(verdict, Verdict::Refused | Verdict::NoGroups | Verdict::NoEntry)",
            "verdict != Verdict::Accepted",
        )],
    },
    Mutant {
        trap: None,
        name: "refusal-keeps-access",
        removed: "the record of a provider's refusal",
        caught: Duties(50),
        changes: &[(
            MACHINE,
            "successor.filter(|_| !is_refused)",
            "successor.or(Some(token.clone()))",
        )],
    },
    Mutant {
        trap: None,
        name: "preview-job-never-ends",
        removed: "the end of a preview's job, after which the author's next one starts",
        caught: Duties(50),
        changes: &[(MACHINE, "self.jobs.remove(&author);", "")],
    },
    Mutant {
        trap: None,
        name: "successor-dropped",
        removed: "the record of one rotated refresh token in ten",
        caught: Duties(100),
        changes: &[(
            MACHINE,
            "if is_refused || «successor.is_some()» {",
            "successor.as_ref().is_some_and(|it| it.nonce[0] % 10 != 0)",
        )],
    },
];
