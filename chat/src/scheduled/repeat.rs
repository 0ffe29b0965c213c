//! Reminders that repeat. The leader computes each next time from its time zone data, so the fold needs none.
//!
//! Invariants:
//! - A repeating reminder stays pending under its id. Each time that it comes, it leaves a past reminder with a new id
//!   and the same text, which replaces the one from the time before.
//! - An account has at most one item more than [`SCHEDULED_MAX`].

use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::{Ending, SCHEDULED_MAX, Scheduled, ScheduledId, check_time};
use crate::{
    AccountId, CommandResponse, Event, Rejection, State,
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
};

/// Maximum length of a time zone's name.
pub const ZONE_BYTES_MAX: usize = 64;

/// The days on which a reminder comes. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Every {
    /// Every day.
    Day,
    /// Monday to Friday.
    Weekday,
    /// The day of the week of its first time.
    Week,
}

/// The rule by which a reminder repeats.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Repeat {
    /// The days.
    pub every: Every,
    /// The name of the time zone in which it keeps its time of day, such as `Europe/Berlin`.
    pub zone: String,
}

/// The leader's proposal to fire a repeating reminder.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct RepeatDue {
    /// The author.
    pub account: AccountId,
    /// The item.
    pub id: ScheduledId,
    /// The revision from whose rule the next time was computed.
    pub revision: u64,
    /// The next time, in microseconds since 1970.
    pub next_us: u64,
}

impl Repeat {
    pub(super) fn is_valid(&self) -> bool {
        (1..=ZONE_BYTES_MAX).contains(&self.zone.len())
            && self.zone.bytes().all(|byte| byte.is_ascii_graphic())
    }
}

impl State {
    /// A reminder's rule, and the time that its author chose. That time gives the time of day and the day of the week.
    #[must_use]
    pub fn repeat_of(&self, account: AccountId, id: ScheduledId) -> Option<(&Repeat, u64)> {
        self.scheduled.repeats.get(&(account, id)).map(|(repeat, first_us)| (repeat, *first_us))
    }

    pub(crate) fn apply_repeat(&mut self, entry: Entry, due: RepeatDue) -> ExecResult {
        let RepeatDue { account, id, revision, next_us } = due;
        self.repeat_of(account, id).ok_or(Rejection::NoSuchScheduled)?;
        let item = self.item_due_next(entry, (account, id), revision, None)?;
        let due_us = check_time(entry, next_us)?;
        self.scheduled.remove_of(account, |other, it| other != id && it.revision == revision);
        self.scheduled.insert(account, id, Scheduled { due_us, ..item });
        if self.scheduled_by(account).count() >= SCHEDULED_MAX
            && let Some(oldest) = self.oldest_past_reminder(account)
        {
            self.scheduled.remove(account, oldest);
            self.erasure.record_deletion(entry.time_us);
        }
        let ended = Some((entry.index, entry.time_us, Ending::Reminded));
        self.scheduled.insert(account, entry.index, Scheduled { ended, ..item });
        Ok((
            CommandResponse::Scheduled { id },
            Some(Event::Scheduled { index: entry.index, account }),
        ))
    }
}

pub(crate) const REPEATS: Section = Section {
    tag: 78,
    name: "repeats",
    items: |state| all(state.scheduled.repeats.iter()),
    load: |state, bytes| {
        let (key, (repeat, first_us)) = item::<((AccountId, ScheduledId), (Repeat, u64))>(bytes)?;
        state.scheduled.repeats.push(key, (repeat, first_us)).ok()
    },
    check: |state, policy| {
        for (&key, (repeat, _)) in state.scheduled.repeats.iter() {
            let pending = state.scheduled.items.get(&key).filter(|it| it.ended.is_none());
            let mut require = policy.about(key);
            require("missing_reminder", pending.is_some_and(|it| it.to.is_none()));
            require("invalid_zone", repeat.is_valid());
        }
    },
};
