//! E-mail: which mail the leader sends, and when it tries again.
//!
//! Invariants:
//! - Work is derived from the state, so a new leader sends whatever its predecessor did not record as sent.
//! - A mail with a link goes before any notification, unless it has failed more often.
//! - A mail that fails waits by itself. Only a failure of the relay, or the first failures of several mails in a row,
//!   delay a new mail.
//! - A rejection does not show whether it is about one mail or all. It is final only if the mail is rejected, then
//!   another is accepted, and then the mail is rejected again.

mod duty;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use chat::{
    AccountId, MessageMeta, State,
    email::MailKey,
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
/// The number of different mails whose failures in a row slow the queue, because the relay may be failing them all.
pub const STREAK_MAX: usize = 3;
/// Maximum pause after such failures. It is short, because they may be those mails' own.
pub const STREAK_PAUSE_MAX: Duration = Duration::from_secs(30);
/// The preference with the account's time zone, in minutes east of UTC.
const UTC_OFFSET: &str = "utc-offset";
/// The searches for missed messages within one delay. Each visits every address.
const SEARCHES_PER_DELAY: u32 = 30;

/// The result of a job.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// It was sent or refused and the state says so, or it is no longer wanted.
    Done,
    /// Another attempt may succeed.
    Failed,
    /// The relay has reported a permanent error, which may be about this mail or about all.
    Rejected,
    /// No mail can be sent for now.
    RelayDown,
}

#[derive(Clone, Copy, Debug, Default)]
struct BackOff {
    failures: u32,
    until: Duration,
}

/// A mail that has failed.
#[derive(Clone, Copy, Debug, Default)]
struct Failing {
    back_off: BackOff,
    /// The end of its first rejection.
    rejected: Option<Duration>,
    /// The time at which the relay accepted another mail that began after that.
    other_accepted: Option<Duration>,
}

/// One leader's progress.
#[derive(Debug)]
pub struct MailSchedule {
    delay: Duration,
    ages: Ages,
    next_search: Duration,
    /// The messages that are old enough to be announced, and not too old.
    range: IndexRange,
    queued: VecDeque<MailKey>,
    notifications: VecDeque<MailKey>,
    /// The start of each job.
    in_flight: BTreeMap<MailKey, Duration>,
    failed: BTreeMap<MailKey, Failing>,
    /// The pause for all mails.
    relay: BackOff,
    /// A further pause for the mails that have failed before.
    retries: BackOff,
    /// Up to [`STREAK_MAX`] mails that have failed since the last one was done.
    streak: BTreeSet<MailKey>,
}

impl BackOff {
    fn fail(&mut self, now: Duration, pause_max: Duration) {
        self.until =
            now + RETRY_MIN.saturating_mul(2_u32.saturating_pow(self.failures)).min(pause_max);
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
            in_flight: BTreeMap::new(),
            failed: BTreeMap::new(),
            relay: BackOff::default(),
            retries: BackOff::default(),
            streak: BTreeSet::new(),
        }
    }

    /// Finds what is to be sent. Call it periodically. It may visit every conversation, so do not hold the state's lock.
    pub fn plan(&mut self, state: &State, now: Now) {
        self.ages.sample(state.time_us(), now.monotonic);
        self.queued = state.waiting_mails(now.wall_us).map(|(id, _)| MailKey::Queued(id)).collect();
        self.queued.make_contiguous().sort_by_key(|job| failures(&self.failed, *job));
        if now.monotonic < self.next_search {
            return;
        }
        self.next_search = now.monotonic + self.delay / SEARCHES_PER_DELAY;
        let after = state.last_message_by(self.range.after, now.wall_us.saturating_sub(AGE_US_MAX));
        let upto = state
            .last_message_by(after.max(self.range.upto), self.ages.older_than(self.delay, now));
        self.range = IndexRange { after, upto };
        let due = state
            .notified_accounts()
            .filter(|account| !missed(state, *account, self.range, now.wall_us).is_empty());
        self.notifications = due.map(MailKey::Notification).collect();
        self.notifications.make_contiguous().sort_by_key(|job| failures(&self.failed, *job));
        let wanted: BTreeSet<_> = self.queued.iter().chain(&self.notifications).collect();
        self.failed.retain(|job, _| wanted.contains(job));
    }

    /// Returns the next job, with the range to pass to [`missed`]. Each must be followed by [`finish`](Self::finish).
    pub fn start(&mut self, now: Now) -> Option<(MailKey, IndexRange)> {
        // One attempt at a time finds out whether a relay is back. A new mail does not wait for a retry to end.
        let is_probing = self.relay.failures > 0
            && self.in_flight.keys().any(|it| !self.failed.contains_key(it));
        let may_retry = self.retries.until <= now.monotonic
            && (self.retries.failures == 0 || self.in_flight.is_empty());
        if is_probing || self.in_flight.len() >= IN_FLIGHT_MAX || now.monotonic < self.relay.until {
            return None;
        }
        loop {
            // Mails that have failed go last, so that one which always fails does not take every attempt.
            let failures = |queue: &VecDeque<MailKey>| {
                queue.front().map_or(u32::MAX, |job| failures(&self.failed, *job))
            };
            let is_link = failures(&self.queued) <= failures(&self.notifications);
            let job =
                if is_link { &mut self.queued } else { &mut self.notifications }.pop_front()?;
            let is_due = |it: &Failing| may_retry && it.back_off.until <= now.monotonic;
            if self.failed.get(&job).is_none_or(is_due) && !self.in_flight.contains_key(&job) {
                self.in_flight.insert(job, now.monotonic);
                return Some((job, self.range));
            }
        }
    }

    /// Notes that the relay has accepted a job in flight, and brings forward the retry of one rejected mail.
    ///
    /// A relay at its quota accepts a mail now and then. Each therefore counts against only one other, and not at all
    /// if it was rejected itself.
    fn on_accepted(&mut self, job: MailKey, now: Now) {
        let Some(&began) = self.in_flight.get(&job) else { return };
        if self.failed.remove(&job).is_none_or(|it| it.rejected.is_none())
            && let Some(other) = self
                .failed
                .values_mut()
                .find(|it| it.other_accepted.is_none() && it.rejected.is_some_and(|at| at <= began))
        {
            (other.other_accepted, other.back_off.until) = (Some(now.monotonic), now.monotonic);
        }
    }

    /// Whether a rejection of this job in flight is about its own mail.
    fn is_rejection_final(&self, job: MailKey) -> bool {
        let accepted = self.failed.get(&job).and_then(|it| it.other_accepted);
        accepted.zip(self.in_flight.get(&job)).is_some_and(|(at, began)| at <= *began)
    }

    /// Records the result of a job.
    pub fn finish(&mut self, job: MailKey, outcome: Outcome, now: Now) {
        self.in_flight.remove(&job);
        if outcome == Outcome::Done {
            self.failed.remove(&job);
            (self.relay, self.retries, self.streak) = Default::default();
            return;
        }
        let failing = self.failed.entry(job).or_default();
        failing.back_off.fail(now.monotonic, RETRY_MAX);
        if outcome == Outcome::Rejected {
            failing.rejected.get_or_insert(now.monotonic);
        } else {
            failing.other_accepted = None;
        }
        if self.streak.len() < STREAK_MAX {
            self.streak.insert(job);
        }
        if outcome == Outcome::RelayDown {
            self.relay.fail(now.monotonic, RETRY_MAX);
            self.retries.fail(now.monotonic, RETRY_MAX);
        } else if self.streak.len() == STREAK_MAX {
            self.retries.fail(now.monotonic, STREAK_PAUSE_MAX);
            if failing.back_off.failures == 1 {
                self.relay.fail(now.monotonic, STREAK_PAUSE_MAX);
            }
        }
    }
}

fn failures(failed: &BTreeMap<MailKey, Failing>, job: MailKey) -> u32 {
    failed.get(&job).map_or(0, |it| it.back_off.failures)
}

/// The messages in `range` of which an account is to be told now, newest first.
#[must_use]
pub fn missed(
    state: &State,
    account: AccountId,
    range: IndexRange,
    now_us: u64,
) -> Vec<MessageMeta> {
    let Some(contact) = state.notification_contact(account) else { return Vec::new() };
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
