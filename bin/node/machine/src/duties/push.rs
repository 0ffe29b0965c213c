//! Push notifications: which device the leader notifies of which message, and when.
//!
//! ```text
//! state ──plan──► one queue per device ──start──► Push ──► push service
//!   ▲                     │    ▲                                │
//!   └──── report ◄────────┘    └────────── finish ◄─────────────┘
//! ```
//!
//! Invariants:
//! - Work is derived from the state and a replicated cursor, never from the event buffer, which drops entries.
//! - The cursor passes a message only when each of its notifications is sent, no longer wanted, or expired. A new
//!   leader repeats what came after the cursor, so delivery is at least once.
//! - A push announces the newest wanted message of a conversation, and stands for the earlier ones.
//! - A device has at most one push in flight, and a queue of limited size.
//! - Only messages and alerts move the cursor, so a report never causes another.

mod device;
mod duty;
mod keywords;
#[cfg(test)]
mod tests;
mod wanted;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use chat::{
    AccountId, MessageMeta, State,
    push::{GONE_PER_REPORT_MAX, Pushed, Subscription, SubscriptionId, due::IndexRange},
};

use self::{device::Device, wanted::Wanted};
pub use self::{
    duty::{Pusher, Request},
    wanted::{Subject, Topic},
};
use super::{ages::Ages, preferences};
use crate::duty::Now;

/// The age at which a message no longer notifies.
pub const EXPIRY: Duration = Duration::from_mins(15);
/// Minimum interval between reports.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// Delay after a device's first failure. It doubles with each further one.
pub const RETRY_MIN: Duration = Duration::from_secs(1);
/// Maximum delay between attempts, whatever `Retry-After` asks for.
pub const RETRY_MAX: Duration = Duration::from_mins(5);
/// Maximum concurrent pushes. One account has at most [`chat::push::SUBSCRIPTIONS_MAX`] of them.
pub const IN_FLIGHT_MAX: usize = 128;
/// Maximum concurrent pushes to devices whose last attempt failed, so that they leave room for the others.
pub const RETRIES_IN_FLIGHT_MAX: usize = IN_FLIGHT_MAX / 2;
/// Conversations in one device's queue. Further ones wait in the state.
pub const CONVERSATIONS_PER_DEVICE_MAX: usize = 32;

/// A subscription with its account.
pub type DeviceId = (AccountId, SubscriptionId);

/// The facts that are not in the state.
pub trait Outside {
    /// Reads a message's text as typed, and as it is shown if that differs.
    fn readings(&self, state: &State, message: &MessageMeta) -> Vec<String>;
    /// Whether the account is active on some device.
    fn is_online(&self, account: AccountId) -> bool;
}

/// A notification to send at once.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Push {
    /// The receiver.
    pub device: DeviceId,
    /// Its topic.
    pub topic: Topic,
    /// The message or alert to announce.
    pub subject: Subject,
    /// It stands for the conversation's messages up to this index.
    upto: u64,
    is_retry: bool,
}

/// The result of one attempt.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// The push service accepted it.
    Sent,
    /// The push service will never accept this push.
    Refused,
    /// The push service no longer knows the subscription.
    Gone,
    /// Another attempt may succeed.
    Failed {
        /// The delay that the push service asked for, or zero.
        retry_after: Duration,
    },
}

/// One leader's progress.
#[derive(Debug)]
pub struct Schedule {
    delay: Duration,
    ages: Ages,
    wanted: Wanted,
    next_keyword_update: Duration,
    /// The messages that are old enough to notify, and have neither expired nor been passed by the stored cursor.
    live: IndexRange,
    /// The log time up to which messages have been assigned to devices.
    scanned_us: u64,
    /// The index up to which no device waited for anything at the last plan.
    cursor: u64,
    devices: BTreeMap<DeviceId, Device>,
    /// The devices that have something to send, in order of arrival.
    ready: VecDeque<DeviceId>,
    in_flight: usize,
    retries_in_flight: usize,
    /// Subscriptions to remove from the state.
    gone: BTreeSet<DeviceId>,
    next_report: Duration,
}

impl Schedule {
    /// `delay` is both the age at which a message notifies and the minimum interval between a conversation's pushes to
    /// one device.
    #[must_use]
    pub fn new(delay: Duration) -> Self {
        Self {
            delay,
            ages: Ages::default(),
            wanted: Wanted::default(),
            next_keyword_update: Duration::ZERO,
            live: IndexRange::default(),
            scanned_us: 0,
            cursor: 0,
            devices: BTreeMap::new(),
            ready: VecDeque::new(),
            in_flight: 0,
            retries_in_flight: 0,
            gone: BTreeSet::new(),
            next_report: Duration::ZERO,
        }
    }

    /// Queues the messages that have become due. Call it periodically. It may visit every conversation, so do not
    /// hold the state's lock.
    pub fn plan(&mut self, state: &State, now: Now, outside: &impl Outside) {
        self.ages.sample(state.time_us(), now.monotonic);
        self.gone.retain(|id| subscription(state, *id, now.wall_us).is_some());
        let due_us = self.ages.older_than(self.delay, now).min(state.time_us());
        if due_us <= self.scanned_us && self.devices.is_empty() {
            return;
        }
        let expired_us = self.ages.older_than(EXPIRY, now);
        self.live.after =
            state.last_message_by(self.live.after.max(state.push_cursor()), expired_us);
        let after = self.live.upto.max(self.live.after);
        (self.live.upto, self.scanned_us) = (state.last_message_by(after, due_us), due_us);
        if after < self.live.upto {
            self.find_devices(state, IndexRange { after, ..self.live }, now, outside);
        }
        self.cursor = self.live.upto;
        self.devices.retain(|id, device| {
            if self.gone.contains(id) || subscription(state, *id, now.wall_us).is_none() {
                return false;
            }
            device.update(self.live, now.monotonic, |range| self.wanted.topics(state, id.0, range));
            self.cursor = self.cursor.min(device.settled_upto().unwrap_or(u64::MAX));
            if !device.is_busy && device.next(now.monotonic).is_some() {
                device.is_busy = true;
                self.ready.push_back(*id);
            }
            !device.is_idle(now.monotonic)
        });
    }

    /// Marks the devices that a message or alert in `range` notifies.
    fn find_devices(&mut self, state: &State, range: IndexRange, now: Now, outside: &impl Outside) {
        // A message waits for the delay, so this still finds every keyword that was set before it.
        if self.next_keyword_update <= now.monotonic {
            self.wanted.keywords.update(state);
            self.next_keyword_update = now.monotonic + self.delay / 2;
        }
        self.wanted.forget_upto(self.live.after);
        let mut accounts: BTreeSet<_> = state.alerted(range).collect();
        for span in state.spans(range) {
            self.wanted.scan(state, span, outside);
            accounts.extend(
                state
                    .subscribed_members(span.conversation)
                    .filter(|it| self.wanted.message(state, *it, &span).is_some()),
            );
        }
        for account in accounts {
            for (id, _) in state.subscriptions(account, now.wall_us) {
                self.devices.entry((account, id)).or_default().add_backlog(range.after);
            }
        }
    }

    /// Returns the next push, which `state` wants at this moment. Each must be followed by [`Schedule::finish`].
    pub fn start(&mut self, state: &State, now: Now) -> Option<Push> {
        while self.in_flight < IN_FLIGHT_MAX {
            let id = self.ready.pop_front()?;
            let Some(device) = self.devices.get_mut(&id) else { continue };
            let is_retry = device.is_failing();
            let has_room = !is_retry || self.retries_in_flight < RETRIES_IN_FLIGHT_MAX;
            while has_room && let Some((topic, range)) = device.next(now.monotonic) {
                let open = open_range(state, id, range, now);
                if let Some(subject) =
                    open.and_then(|range| self.wanted.subject(state, id.0, topic, range))
                {
                    self.in_flight += 1;
                    self.retries_in_flight += usize::from(is_retry);
                    return Some(Push { device: id, topic, subject, upto: range.upto, is_retry });
                }
                device.settle(topic, range.upto, Duration::ZERO);
            }
            device.is_busy = false;
        }
        None
    }

    /// Records the result of an attempt.
    pub fn finish(&mut self, push: &Push, outcome: Outcome, now: Now) {
        self.in_flight -= 1;
        self.retries_in_flight -= usize::from(push.is_retry);
        let Some(device) = self.devices.get_mut(&push.device) else { return };
        match outcome {
            Outcome::Sent | Outcome::Refused => {
                device.settle(push.topic, push.upto, now.monotonic + self.delay);
                device.reset_back_off();
                self.ready.push_back(push.device);
            }
            Outcome::Failed { retry_after } => {
                device.back_off(retry_after, now.monotonic);
                device.is_busy = false;
            }
            Outcome::Gone => {
                self.devices.remove(&push.device);
                self.gone.insert(push.device);
            }
        }
    }

    /// Returns the progress that `state` lacks, if the last report is old enough. A lost report is thus repeated.
    pub fn report(&mut self, state: &State, now: Now) -> Option<Pushed> {
        let has_progress = self.cursor > state.push_cursor() || !self.gone.is_empty();
        if !has_progress || now.monotonic < self.next_report {
            return None;
        }
        self.next_report = now.monotonic + REPORT_INTERVAL;
        let gone = self.gone.iter().copied().take(GONE_PER_REPORT_MAX);
        Some(Pushed { upto: self.cursor, gone: gone.collect() })
    }

    /// The number of devices that wait for a push.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.devices.values().filter(|device| device.settled_upto().is_some()).count()
    }
}

/// A subscription, unless it or its session has ended.
#[must_use]
pub fn subscription(state: &State, (account, id): DeviceId, now_us: u64) -> Option<&Subscription> {
    state.subscriptions(account, now_us).find(|(own, _)| *own == id).map(|(_, it)| it)
}

/// The part of `range` of which the device may be notified now.
fn open_range(state: &State, device: DeviceId, range: IndexRange, now: Now) -> Option<IndexRange> {
    let (account, SubscriptionId(subscribed)) = device;
    let utc_offset = subscription(state, device, now.wall_us)?.target.utc_offset_minutes;
    let is_open =
        state.settings().push && !preferences::is_quiet(state, account, now.wall_us, utc_offset);
    is_open.then(|| IndexRange {
        after: range.after.max(subscribed).max(state.push_cursor()),
        ..range
    })
}
