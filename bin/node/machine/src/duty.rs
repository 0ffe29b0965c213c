//! The interface of the leader's background work.
//!
//! A duty is a deterministic step machine: it receives an event with the node's state, status and time, and returns
//! what to propose and to send. It sleeps between events. The engine's `workers/runner.rs` runs every duty on every
//! node, and so does the simulator.

use std::time::Duration;

use chat::{Body, State, SystemAction};
use replicated_log::{NodeId, clock::Clock, peers::CoreStatus};

/// The time after which a proposal counts as [`Proposed::Failed`].
pub const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between the attempts of an [`Effect::Record`].
pub const RECORD_PAUSE: Duration = Duration::from_millis(200);

/// Whether a record is attempted again, this long after its first attempt. Any node tries through an election.
#[must_use]
pub fn retries_record(elapsed: Duration, is_leader: bool) -> bool {
    is_leader || elapsed < Duration::from_mins(1)
}

/// One kind of background work.
pub trait Duty: Sized {
    /// Work that needs I/O, secrets or randomness.
    type Request;
    /// Its result.
    type Response;

    /// The time between two [`Event::Poll`]s.
    fn poll_interval(&self) -> Duration;

    /// Whether new log entries should cause a poll too.
    fn follows_log(&self) -> bool {
        false
    }

    /// Handles an event.
    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>>;
}

/// The node on which a duty runs.
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    /// Its id.
    pub me: NodeId,
    /// Its status.
    pub status: &'a CoreStatus,
    /// Its state.
    pub state: &'a State,
    /// Its clock.
    pub clock: &'a Clock,
    /// The time since any fixed moment, read after the state.
    pub monotonic: Duration,
    /// Whether it is about to stop.
    pub is_stopping: bool,
}

impl Node<'_> {
    /// Whether this node does the leader's work. Below the floor the fold has older rules, such as deleting by a date
    /// that may be wrong.
    pub(crate) fn leads(&self) -> bool {
        self.status.leads(self.me, self.state.applied()) && self.status.level >= crate::FLOOR_LEVEL
    }

    pub(crate) fn now(&self) -> Now {
        Now { monotonic: self.monotonic, wall_us: self.clock.aging_us() }
    }
}

/// The current time.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// The time since any fixed moment.
    pub monotonic: Duration,
    /// The cluster's clock, in microseconds since 1970.
    pub wall_us: u64,
}

/// An input of a duty.
#[derive(Debug)]
pub enum Event<D: Duty> {
    /// It is time to look for work.
    Poll,
    /// A proposal or record has ended.
    Proposed(Body, Proposed),
    /// A request has its response.
    Sent(D::Request, D::Response),
}

/// The end of a proposal.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Proposed {
    /// It has taken effect in this node's state.
    Accepted,
    /// The fold has rejected it.
    Rejected,
    /// It was not committed in time, but may still be.
    Failed,
}

/// An output of a duty.
#[derive(Debug)]
pub enum Effect<D: Duty> {
    /// Propose a command once, in the order of the effects.
    Propose(Body),
    /// Propose the record of something that has happened outside, for as long as [`retries_record`] says.
    Record(SystemAction),
    /// Perform a request.
    Send(D::Request),
    /// Abandon everything that is in flight. No event follows for any of it.
    Cancel,
}

impl<D: Duty> From<SystemAction> for Effect<D> {
    fn from(action: SystemAction) -> Self {
        Self::Propose(Body::System(action))
    }
}
