//! E-mail: which mail the leader sends, and when it tries again.
//!
//! Invariants:
//! - Work is derived from the state, so a new leader sends whatever its predecessor did not record as sent.
//! - A mail with a link goes before any notification.
//! - A mail that fails waits by itself. Only a failure of the relay delays the others.

mod duty;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use chat::{
    AccountId, MessageMeta, State,
    email::MailId,
    limits::{DAY_US, SECOND_US},
    push::due::IndexRange,
};

pub use self::duty::{Mailer, Request, Response};
use super::{
    ages::Ages,
    preferences,
    push::{RETRY_MAX, RETRY_MIN},
};
use crate::duty::Now;

/// Minimum time between two notifications to one account.
pub const INTERVAL_US: u64 = 3_600 * SECOND_US;
/// The age at which a message is no longer announced, after a long pause for example.
pub const AGE_US_MAX: u64 = 7 * DAY_US;
/// Maximum concurrent mails. Microsoft 365 allows three connections.
pub const IN_FLIGHT_MAX: usize = 3;
/// The preference with the account's time zone, in minutes east of UTC.
const UTC_OFFSET: &str = "utc-offset";
/// The searches for missed messages within one delay. Each visits every address.
const SEARCHES_PER_DELAY: u32 = 30;

/// A mail to send.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Job {
    /// One from the state's queue.
    Queued(MailId),
    /// A notification of an account's missed messages.
    Notification(AccountId),
}

/// The result of a job.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// It was sent or refused and the state says so, or it is no longer wanted.
    Done,
    /// Another attempt may succeed.
    Failed,
    /// No mail can be sent for now.
    RelayDown,
}

#[derive(Clone, Copy, Debug, Default)]
struct BackOff {
    failures: u32,
    until: Duration,
}

/// One leader's progress.
#[derive(Debug)]
pub struct MailSchedule {
    delay: Duration,
    ages: Ages,
    next_search: Duration,
    /// The messages that are old enough to be announced, and not too old.
    range: IndexRange,
    queued: VecDeque<Job>,
    notifications: VecDeque<Job>,
    in_flight: BTreeSet<Job>,
    failed: BTreeMap<Job, BackOff>,
    relay: BackOff,
}

impl BackOff {
    fn fail(&mut self, now: Duration) {
        self.until =
            now + RETRY_MIN.saturating_mul(2_u32.saturating_pow(self.failures)).min(RETRY_MAX);
        self.failures = self.failures.saturating_add(1);
    }
}

impl MailSchedule {
    /// `delay` is the age at which an unread message is announced.
    #[must_use]
    pub fn new(delay: Duration) -> Self {
        Self {
            delay,
            ages: Ages::default(),
            next_search: Duration::ZERO,
            range: IndexRange::default(),
            queued: VecDeque::new(),
            notifications: VecDeque::new(),
            in_flight: BTreeSet::new(),
            failed: BTreeMap::new(),
            relay: BackOff::default(),
        }
    }

    /// Finds what is to be sent. Call it periodically. It may visit every conversation, so do not hold the state's lock.
    pub fn plan(&mut self, state: &State, now: Now) {
        self.ages.sample(state.time_us(), now.monotonic);
        self.queued = state.waiting_mails(now.wall_us).map(|(id, _)| Job::Queued(id)).collect();
        if now.monotonic < self.next_search {
            return;
        }
        self.next_search = now.monotonic + self.delay / SEARCHES_PER_DELAY;
        let after = state.last_message_by(self.range.after, now.wall_us.saturating_sub(AGE_US_MAX));
        let upto = state
            .last_message_by(after.max(self.range.upto), self.ages.older_than(self.delay, now));
        self.range = IndexRange { after, upto };
        let due = state
            .contacts()
            .filter(|(account, _)| !missed(state, *account, self.range, now.wall_us).is_empty());
        self.notifications = due.map(|(account, _)| Job::Notification(account)).collect();
        let wanted: BTreeSet<_> = self.queued.iter().chain(&self.notifications).collect();
        self.failed.retain(|job, _| wanted.contains(job));
    }

    /// Returns the next job, with the range to pass to [`missed`]. Each must be followed by [`finish`](Self::finish).
    pub fn start(&mut self, now: Now) -> Option<(Job, IndexRange)> {
        // One attempt at a time finds out whether a relay is back.
        let slots = if self.relay.failures > 0 { 1 } else { IN_FLIGHT_MAX };
        while self.in_flight.len() < slots && self.relay.until <= now.monotonic {
            let job = self.queued.pop_front().or_else(|| self.notifications.pop_front())?;
            if self.failed.get(&job).is_none_or(|it| it.until <= now.monotonic)
                && self.in_flight.insert(job)
            {
                return Some((job, self.range));
            }
        }
        None
    }

    /// Records the result of a job.
    pub fn finish(&mut self, job: Job, outcome: Outcome, now: Now) {
        self.in_flight.remove(&job);
        match outcome {
            Outcome::Done => {
                self.failed.remove(&job);
                self.relay = BackOff::default();
            }
            Outcome::Failed => {
                self.failed.entry(job).or_default().fail(now.monotonic);
                self.relay = BackOff::default();
            }
            Outcome::RelayDown => self.relay.fail(now.monotonic),
        }
    }
}

/// The messages in `range` of which an account is to be told now, newest first.
#[must_use]
pub fn missed(
    state: &State,
    account: AccountId,
    range: IndexRange,
    now_us: u64,
) -> Vec<MessageMeta> {
    let Some(contact) = state.contact(account) else { return Vec::new() };
    let range = IndexRange { after: range.after.max(contact.notified_upto), ..range };
    let utc_offset = || {
        state.preference(account, UTC_OFFSET.to_owned()).and_then(|it| it.parse().ok()).unwrap_or(0)
    };
    // A clock that was wrong at the last notification must not silence the account until it is reached.
    let is_due = range.after < range.upto
        && now_us.abs_diff(contact.notified_us) >= INTERVAL_US
        && state.may_be_mailed(account, now_us)
        && !preferences::is_quiet(state, account, now_us, utc_offset());
    if is_due { state.missed_messages(account, range) } else { Vec::new() }
}

#[cfg(test)]
mod tests;
