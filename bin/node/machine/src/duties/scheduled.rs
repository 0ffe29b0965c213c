//! The step machine with which a leader proposes the scheduled messages and reminders that are due.
//!
//! It keeps nothing between rounds, because the fold rejects every repetition.

use std::{collections::VecDeque, time::Duration};

use chat::{
    AccountId, State, SystemAction,
    limits::SCHEDULE_LEVEL,
    scheduled::{Due, Repeat, RepeatDue},
};
use replicated_log::{NodeId, clock::Clock, peers::CoreStatus};

/// The pause after a round in which nothing took effect.
pub const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Items whose texts are read together.
const READ_ITEMS: usize = 64;
/// Proposals in flight. With this many, 1,000 items need two round trips.
const IN_FLIGHT_MAX: usize = 512;
/// Text in flight, behind which other people's messages wait.
const IN_FLIGHT_BYTES_MAX: usize = 256 << 10;

/// The node on which a [`Poster`] runs.
#[derive(Clone, Copy, Debug)]
pub struct Surroundings<'a> {
    /// Its id.
    pub me: NodeId,
    /// Its status.
    pub status: &'a CoreStatus,
    /// Its state.
    pub state: &'a State,
    /// Its clock. Nothing is proposed while that has an unconfirmed gap.
    pub clock: &'a Clock,
    /// Returns the time at which a reminder comes again, from its rule, its first time, and the time to search after.
    pub next_time: fn(&Repeat, u64, u64) -> Option<u64>,
}

/// The caller's next task.
#[derive(Debug)]
pub enum Step {
    /// Wait for [`POLL_INTERVAL`].
    Sleep,
    /// Read the texts of these revisions, and pass them to [`Poster::set_texts`].
    ReadTexts(Vec<(AccountId, u64)>),
    /// Propose this item with its mentions, and pass its outcome and the length of its text to [`Poster::finish`].
    Propose(Box<Due>),
    /// Propose this action, and pass the outcome and a length of 0 to [`Poster::finish`].
    ProposeSystem(SystemAction),
    /// Wait for the outcome of a proposal.
    AwaitOutcome,
}

/// The progress of a round. After a failed read or proposal, sleep and continue with a new one.
#[derive(Debug, Default)]
pub struct Poster {
    /// The items that are still to be proposed.
    round: VecDeque<Due>,
    /// The texts of the first of them.
    texts: VecDeque<Option<String>>,
    in_flight: usize,
    in_flight_bytes: usize,
    /// Nothing in the current round has taken effect.
    is_futile: bool,
}

impl Poster {
    /// Returns the next task.
    pub fn step(&mut self, node: Surroundings<'_>) -> Step {
        if self.round.is_empty() && self.in_flight == 0 {
            let may_post = node.status.leads(node.me, node.state.applied())
                && node.status.level >= SCHEDULE_LEVEL;
            let is_due = !std::mem::take(&mut self.is_futile) && may_post;
            let Some(now_us) = is_due.then(|| node.clock.due_us()).flatten() else {
                return Step::Sleep;
            };
            if node.state.must_hold_overdue() {
                (self.in_flight, self.is_futile) = (1, true);
                return Step::ProposeSystem(SystemAction::HoldOverdue);
            }
            self.round = node.state.due_scheduled(now_us).into();
            if self.round.is_empty() {
                return Step::Sleep;
            }
            self.is_futile = true;
        }
        if self.texts.is_empty() && !self.round.is_empty() {
            return Step::ReadTexts(
                self.round.iter().take(READ_ITEMS).map(|due| (due.account, due.revision)).collect(),
            );
        }
        let has_room = self.in_flight < IN_FLIGHT_MAX && self.in_flight_bytes < IN_FLIGHT_BYTES_MAX;
        let Some(due) = self.round.pop_front_if(|_| has_room) else { return Step::AwaitOutcome };
        let text =
            self.texts.pop_front().flatten().filter(|_| due.to.is_some()).unwrap_or_default();
        (self.in_flight, self.in_flight_bytes) =
            (self.in_flight + 1, self.in_flight_bytes + text.len());
        match repeat_due(&due, node) {
            Some(repeat) => Step::ProposeSystem(SystemAction::Repeat(repeat)),
            None => Step::Propose(Box::new(Due { text, ..due })),
        }
    }

    /// Receives one text per revision of [`Step::ReadTexts`], or `None` for one that is lost.
    pub fn set_texts(&mut self, texts: Vec<Option<String>>) {
        self.texts = texts.into();
    }

    /// Receives the outcome of a proposal.
    pub const fn finish(&mut self, text_bytes: usize, is_accepted: bool) {
        (self.in_flight, self.in_flight_bytes) =
            (self.in_flight - 1, self.in_flight_bytes - text_bytes);
        self.is_futile &= !is_accepted;
    }
}

/// Adds the next time, if the item is a reminder that repeats. The times that an outage has missed are skipped.
fn repeat_due(
    &Due { account, id, revision, .. }: &Due,
    node: Surroundings<'_>,
) -> Option<RepeatDue> {
    let (rule, first_us) = node.state.repeat_of(account, id)?;
    let after_us =
        node.state.scheduled_item(account, id)?.due_us.max(node.clock.due_us().unwrap_or(0));
    Some(RepeatDue { account, id, revision, next_us: (node.next_time)(rule, first_us, after_us)? })
}
