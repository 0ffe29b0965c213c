//! The step machine that runs a [`Schedule`] for as long as its node leads and push is on.

use std::time::Duration;

use chat::{State, push::Pushed};

use super::{Now, Outcome, Outside, Push, Schedule};

/// Maximum time between searches for due messages, and between checks for leadership.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// The push worker of one node.
#[derive(Debug)]
pub struct Worker {
    delay: Duration,
    schedule: Option<Schedule>,
}

/// The result of [`Worker::tick`]. Unless it is `Active`, the caller must forget the pushes that are in flight.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Activity {
    /// The node does not lead, or push is off.
    Idle,
    /// The caller must create the cluster's key. Dropping sealed secrets leaves push on and removes the key.
    NeedsKey,
    /// The caller must call [`Worker::plan`].
    Active,
}

impl Activity {
    fn of(is_leader: bool, state: &State) -> Self {
        match (is_leader && state.settings().push, state.push_key()) {
            (false, _) => Self::Idle,
            (true, None) => Self::NeedsKey,
            (true, Some(_)) => Self::Active,
        }
    }
}

impl Worker {
    /// Creates an idle worker. A message is pushed once it has been unread for `delay`.
    #[must_use]
    pub const fn new(delay: Duration) -> Self {
        Self { delay, schedule: None }
    }

    /// The interval between two calls of [`tick`](Self::tick).
    #[must_use]
    pub fn poll_interval(&self) -> Duration {
        POLL_INTERVAL_MAX.min(self.delay / 4)
    }

    /// Starts or ends the schedule.
    pub fn tick(&mut self, is_leader: bool, state: &State) -> Activity {
        let activity = Activity::of(is_leader, state);
        self.schedule = (activity == Activity::Active)
            .then(|| self.schedule.take().unwrap_or_else(|| Schedule::new(self.delay)));
        activity
    }

    /// Searches for due messages, which can take long. Returns the progress to propose, if there is any.
    pub fn plan(&mut self, state: &State, now: Now, outside: &impl Outside) -> Option<Pushed> {
        let schedule = self.schedule.as_mut()?;
        schedule.plan(state, now, outside);
        schedule.report(state, now)
    }

    /// Returns the next push to send. Call it after every plan and every finished push.
    pub fn start(&mut self, is_leader: bool, state: &State, now: Now) -> Option<Push> {
        self.schedule
            .as_mut()
            .filter(|_| Activity::of(is_leader, state) == Activity::Active)?
            .start(state, now)
    }

    /// Receives the outcome of a push.
    pub fn finish(&mut self, push: &Push, outcome: Outcome, now: Now) {
        if let Some(schedule) = &mut self.schedule {
            schedule.finish(push, outcome, now);
        }
    }

    /// The number of devices that wait for a push.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.schedule.as_ref().map_or(0, Schedule::waiting)
    }
}
