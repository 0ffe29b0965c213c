//! The duty with which a leader proposes the scheduled messages and reminders that are due.
//!
//! It keeps nothing between rounds, because the fold rejects every repetition.

use std::{collections::VecDeque, time::Duration};

use chat::{
    AccountId, Body, SystemAction,
    scheduled::{Due, Repeat, RepeatDue},
};

use crate::duty::{Duty, Effect, Event, Node, Proposed};

/// The interval between searches, unless a round has just taken effect.
pub const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Items whose texts are read together.
const READ_ITEMS: usize = 64;
/// Proposals in flight. With this many, 1,000 items need two round trips.
const IN_FLIGHT_MAX: usize = 512;
/// Text in flight, behind which other people's messages wait.
const IN_FLIGHT_BYTES_MAX: usize = 256 << 10;

/// Returns the time at which an item comes again, from its rule, its first time, and the time to search after.
pub type NextTime = fn(&Repeat, u64, u64) -> Option<u64>;

/// The progress of a round. The runner adds the mentions to each [`Due`] that it proposes.
#[derive(Debug)]
pub struct Poster {
    next_time: NextTime,
    /// The items that are still to be proposed.
    round: VecDeque<Due>,
    /// The texts of the first of them.
    texts: VecDeque<Option<String>>,
    is_reading: bool,
    in_flight: usize,
    in_flight_bytes: usize,
    /// Something in the current round has taken effect.
    has_progress: bool,
}

impl Duty for Poster {
    /// The revisions whose texts are to be read.
    type Request = Vec<(AccountId, u64)>;
    /// One text per revision, or `None` for one that is lost. Nothing if the read failed.
    type Response = Option<Vec<Option<String>>>;

    fn poll_interval(&self) -> Duration {
        POLL_INTERVAL
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        let is_poll = matches!(event, Event::Poll);
        match event {
            Event::Poll => {}
            Event::Sent(_, None) | Event::Proposed(_, Proposed::Failed) => {
                *self = Self::new(self.next_time);
                return vec![Effect::Cancel];
            }
            Event::Sent(_, Some(texts)) => (self.texts, self.is_reading) = (texts.into(), false),
            Event::Proposed(body, outcome) => {
                self.in_flight -= 1;
                self.in_flight_bytes -= text_bytes(&body);
                self.has_progress |= outcome == Proposed::Accepted;
            }
        }
        if self.round.is_empty()
            && self.in_flight == 0
            && (std::mem::take(&mut self.has_progress) || is_poll)
            && node.leads()
            && let Some(now_us) = node.clock.due_us()
        {
            if node.state.must_hold_overdue() {
                self.in_flight = 1;
                return vec![SystemAction::HoldOverdue.into()];
            }
            self.round = node.state.due_scheduled(now_us).into();
        }
        std::iter::from_fn(|| self.next_effect(node)).collect()
    }
}

impl Poster {
    /// Creates the duty. The time zone data is behind `next_time`.
    #[must_use]
    pub fn new(next_time: NextTime) -> Self {
        let (round, texts) = (VecDeque::new(), VecDeque::new());
        Self {
            next_time,
            round,
            texts,
            is_reading: false,
            in_flight: 0,
            in_flight_bytes: 0,
            has_progress: false,
        }
    }

    fn next_effect(&mut self, node: &Node<'_>) -> Option<Effect<Self>> {
        if self.is_reading || self.round.is_empty() {
            return None;
        } else if self.texts.is_empty() {
            self.is_reading = true;
            let first = self.round.iter().take(READ_ITEMS);
            return Some(Effect::Send(first.map(|due| (due.account, due.revision)).collect()));
        }
        let has_room = self.in_flight < IN_FLIGHT_MAX && self.in_flight_bytes < IN_FLIGHT_BYTES_MAX;
        let due = self.round.pop_front_if(|_| has_room)?;
        let text =
            self.texts.pop_front().flatten().filter(|_| due.to.is_some()).unwrap_or_default();
        let body = match self.repeat_due(&due, node) {
            Some(repeat) if due.to.is_none() => Body::System(SystemAction::Repeat(repeat)),
            Some(repeat) => Body::RepeatedDue(Box::new(Due { text, ..due }), repeat.next_us),
            None => Body::Due(Box::new(Due { text, ..due })),
        };
        self.in_flight += 1;
        self.in_flight_bytes += text_bytes(&body);
        Some(Effect::Propose(body))
    }

    /// Adds the next time, if the item repeats. The times that an outage has missed are skipped.
    fn repeat_due(&self, due: &Due, node: &Node<'_>) -> Option<RepeatDue> {
        let &Due { account, id, revision, .. } = due;
        let (rule, first_us) = node.state.repeat_of(account, id)?;
        let after_us =
            node.state.scheduled_item(account, id)?.due_us.max(node.clock.due_us().unwrap_or(0));
        Some(RepeatDue {
            account,
            id,
            revision,
            next_us: (self.next_time)(rule, first_us, after_us)?,
        })
    }
}

fn text_bytes(body: &Body) -> usize {
    body.due().map_or(0, |due| due.text.len())
}
