//! Runs a [`Schedule`] for as long as the node leads and push is on.

use std::{iter, time::Duration};

use chat::SystemAction;

use super::{Outcome, Outside, Push, Schedule};
use crate::duty::{Duty, Effect, Event, Node};

/// Maximum time between searches for due messages.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// The duty that sends push notifications.
#[derive(Debug)]
pub struct Pusher<O> {
    delay: Duration,
    outside: O,
    schedule: Option<Schedule>,
    is_creating_key: bool,
    /// The number of devices that waited for a push at the last poll.
    pub waiting: usize,
}

/// A request of a [`Pusher`].
#[derive(Clone, Copy, Debug)]
pub enum Request {
    /// Create the cluster's key. Dropping sealed secrets leaves push on and removes the key.
    CreateKey,
    /// Send a notification.
    Push(Push),
}

impl<O> Pusher<O> {
    /// Creates the duty. A message is pushed once it has been unread for `delay`.
    pub const fn new(delay: Duration, outside: O) -> Self {
        Self { delay, outside, schedule: None, is_creating_key: false, waiting: 0 }
    }
}

impl<O: Outside> Duty for Pusher<O> {
    type Request = Request;
    type Response = Outcome;

    fn poll_interval(&self) -> Duration {
        POLL_INTERVAL_MAX.min(self.delay / 4)
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        let (state, now, mut effects) = (node.state, node.now(), Vec::new());
        self.is_creating_key &= !matches!(event, Event::Sent(Request::CreateKey, _));
        let is_on = node.leads() && state.settings().push;
        if !is_on || state.push_key().is_none() || self.is_creating_key {
            self.waiting = 0;
            effects.extend(self.schedule.take().map(|_| Effect::Cancel));
            if is_on && matches!(event, Event::Poll) && !self.is_creating_key {
                self.is_creating_key = true;
                effects.push(Effect::Send(Request::CreateKey));
            }
            return effects;
        }
        let schedule = self.schedule.get_or_insert_with(|| Schedule::new(self.delay));
        match event {
            Event::Poll => {
                schedule.plan(state, now, &self.outside);
                self.waiting = schedule.waiting();
                let report = schedule.report(state, now);
                effects.extend(report.map(|report| SystemAction::Pushed(report).into()));
            }
            Event::Sent(Request::Push(push), outcome) => schedule.finish(&push, outcome, now),
            // The schedule repeats a report that the state lacks.
            Event::Sent(Request::CreateKey, _) | Event::Proposed(..) => {}
        }
        let pushes = iter::from_fn(|| schedule.start(state, now));
        effects.extend(pushes.map(|push| Effect::Send(Request::Push(push))));
        effects
    }
}
