//! Counts outcomes, to show that the generator reaches what it claims to test.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use chat::Outcome;

use crate::commands::{self, Kind};

/// The fold ignores the invalid parts of these commands.
const NEVER_REJECTED: [Kind; 7] = [
    "MailStep::Sweep",
    "Body::Tick",
    "Body::FileTick",
    "SystemAction::Delivered",
    "SystemAction::WebhookAttempts",
    "SystemAction::Pushed",
    "SystemAction::UncertainTime",
];

/// The outcomes of all commands so far.
#[derive(Debug, Default)]
pub struct Coverage {
    commands: u64,
    /// The numbers of accepted and of rejected commands.
    kinds: BTreeMap<Kind, [u64; 2]>,
    rejections: BTreeSet<&'static str>,
    /// The most steps that an entry with bounded work has taken.
    pub(crate) steps_max: u64,
    /// The kinds that took effect between a channel's deletion and its undo.
    pub(crate) before_undo: BTreeSet<Kind>,
    /// The number of times that each rare situation was reached, including the breaches at level 18.
    pub(crate) situations: BTreeMap<&'static str, u64>,
}

impl Coverage {
    pub(crate) const RISE_WITH_CONTENT: &str = "the level rises from 18 to 19 with content";
    pub(crate) const CHECK_WITH_GARBAGE: &str = "the state is checked during a cleanup";
    pub(crate) const SAFE_RESTORE: &str = "data of level 19 is restored";
    pub(crate) const KEPT_FILE: &str = "a legal hold keeps an attachment";

    pub(crate) fn note(&mut self, situation: &'static str) {
        *self.situations.entry(situation).or_default() += 1;
    }

    pub(crate) fn count(&mut self, kinds: &[Kind], outcome: &Outcome) {
        self.commands += 1;
        self.rejections.extend(outcome.err().map(chat::Rejection::code));
        for kind in kinds {
            self.kinds.entry(kind).or_default()[usize::from(outcome.is_err())] += 1;
        }
    }

    /// The kinds of commands that were never accepted, or never rejected.
    #[must_use]
    pub fn gaps(&self) -> Vec<&'static str> {
        let has_gap = |kind: &Kind| {
            let [accepted, rejected] = self.kinds.get(kind).copied().unwrap_or_default();
            // Only `bulk` leaves garbage, and only with shrunk limits.
            let needs_garbage = *kind == "SystemAction::CleanUp";
            (accepted == 0 && !needs_garbage) || (rejected == 0 && !NEVER_REJECTED.contains(kind))
        };
        commands::kinds().filter(has_gap).collect()
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:>10} {:>10}", "accepted", "rejected")?;
        for (kind, [accepted, rejected]) in &self.kinds {
            writeln!(f, "{accepted:>10} {rejected:>10}  {kind}")?;
        }
        if self.steps_max > 0 {
            writeln!(f, "most steps of one entry: {}", self.steps_max)?;
        }
        writeln!(f, "rejections: {:?}", self.rejections)?;
        writeln!(f, "between a deletion and its undo: {:?}", self.before_undo)?;
        writeln!(f, "situations, and breaches that level 18 allows: {:#?}", self.situations)?;
        write!(
            f,
            "commands: {}, never accepted or never rejected: {:?}",
            self.commands,
            self.gaps()
        )
    }
}
