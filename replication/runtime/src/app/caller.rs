//! The calls of one handle and their retries, as a step machine without threads or clocks.
//!
//! A driver runs each [`Call`] like this: it proposes the bytes from [`Caller::attempt`], or pauses if there are none,
//! and passes the response to [`Caller::on_response`]. At its deadline it takes the error from [`Call::failure`]. It ends
//! every call with [`Caller::end`], also one that is dropped.
//!
//! Invariants:
//! - a call keeps its session and its number for as long as an attempt may have been applied;
//! - the floor never passes a call that has not ended.

use std::{collections::VecDeque, mem, time::Duration};

use replication::ProposeError;

use super::{
    App, CallError, Cause, Outcome, Stored, VALUE_BYTES_MAX,
    encoding::{self, EncodeError},
    keys::Key,
    request::{Identity, Request},
    sessions::WINDOW_MAX,
};
use crate::ProposeFailure;

/// The response to a proposal.
pub type Response<R> = Result<Outcome<R>, ProposeFailure>;

/// The limits of a session.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most calls from the oldest awaited one to the newest. Further ones wait.
    pub window: usize,
    /// The time without a call after which the cluster forgets the session.
    pub idle_max: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self { window: WINDOW_MAX, idle_max: Duration::from_hours(1) }
    }
}

/// One call, through all its attempts.
#[derive(Debug)]
pub struct Call {
    command: Vec<u8>,
    key: Option<Key>,
    since: u16,
    claim: Claim,
    is_in_flight: bool,
    has_unknown_attempt: bool,
}

/// The part of the [`Caller`] that a call holds.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
enum Claim {
    #[default]
    None,
    /// This call opens the session, and the others wait.
    Opening,
    Number {
        session: u64,
        number: u64,
    },
}

/// The next step of a call after a response.
#[derive(Debug, Eq, PartialEq)]
pub enum Next<R> {
    Attempt,
    /// Attempt it after a pause.
    Pause,
    Done(Result<R, CallError>),
}

impl Call {
    /// Encodes a command, with the key of a `call_once`.
    ///
    /// # Errors
    /// The command is too large, or the nodes would apply another one than this.
    pub fn new<A: App>(command: &A::Command, key: Option<&[u8]>) -> Result<Self, CallError> {
        let invalid = |text| Err(CallError::NotApplied(Cause::Invalid(text)));
        let since = A::since(command).max(1);
        if since > A::VERSION {
            return invalid(format!(
                "`since` returns {since}, but `VERSION` is only {}",
                A::VERSION
            ));
        } else if key.is_some_and(<[u8]>::is_empty) {
            return invalid("the key is empty".to_owned());
        }
        let command = match encoding::encode_faithfully(command, VALUE_BYTES_MAX) {
            Ok(bytes) => bytes,
            Err(EncodeError::TooLarge) => {
                return Err(CallError::NotApplied(Cause::CommandTooLarge));
            }
            Err(error) => return invalid(format!("the command cannot be stored: {error}")),
        };
        let key = key.map(|key| Key::new::<A>(key, &command));
        Ok(Self {
            command,
            key,
            since,
            claim: Claim::None,
            is_in_flight: false,
            has_unknown_attempt: false,
        })
    }

    /// Returns the version that all nodes must run.
    #[must_use]
    pub const fn since(&self) -> u16 {
        self.since
    }

    /// Returns the error of a call that is given up.
    #[must_use]
    pub fn failure(&self, cause: Cause) -> CallError {
        if self.is_in_flight || self.has_unknown_attempt {
            CallError::Unknown(cause)
        } else if let Cause::Stopped(reason) = cause {
            CallError::Stopped(reason)
        } else {
            CallError::NotApplied(cause)
        }
    }
}

/// The session of one handle.
#[derive(Debug)]
pub struct Caller {
    open: Vec<u8>,
    window: usize,
    session: Option<Session>,
    is_opening: bool,
    /// No call was attempted since the last tick.
    is_idle: bool,
}

#[derive(Debug)]
struct Session {
    id: u64,
    /// The lowest number that is still awaited.
    floor: u64,
    /// For each number from there on, whether its call has ended.
    ended: VecDeque<bool>,
    /// The floor of the last release that was applied.
    released: u64,
}

impl Caller {
    /// Creates a caller, whose first call opens its session.
    #[must_use]
    pub fn new<A: App>(limits: Limits) -> Self {
        let idle_us_max = u64::try_from(limits.idle_max.as_micros()).unwrap_or(u64::MAX);
        let open = Request::Open { identity: Identity::of(&A::default()), idle_us_max }.encode(&[]);
        Self {
            open,
            window: limits.window.min(WINDOW_MAX),
            session: None,
            is_opening: false,
            is_idle: true,
        }
    }

    /// Returns the bytes to propose, or `None` if the call must wait. `version` is that of this node's applied state.
    pub fn attempt(&mut self, call: &mut Call, version: u16) -> Option<Vec<u8>> {
        self.is_idle = false;
        if version < call.since {
            return None;
        } else if call.claim == Claim::None {
            call.claim = self.claim()?;
        }
        let Claim::Number { session, number } = call.claim else { return Some(self.open.clone()) };
        // The floor of a later session says nothing about this one.
        let floor = self.session_with(session).map_or(0, |it| it.floor);
        call.is_in_flight = true;
        Some(Request::Call { session, floor, number, key: call.key }.encode(&call.command))
    }

    /// Takes the response to the call's attempt.
    pub fn on_response<A: App>(
        &mut self,
        call: &mut Call,
        response: Response<A::Reply>,
    ) -> Next<A::Reply> {
        let was_in_flight = mem::take(&mut call.is_in_flight);
        match response {
            Ok(Outcome::Applied(reply)) => Next::Done(Ok(reply)),
            Ok(Outcome::Stored(Stored::Reply(bytes))) => {
                let reply = encoding::decode_exact(&bytes, &mut Vec::new());
                Next::Done(reply.map_err(|problem| CallError::Unknown(Cause::Invalid(problem))))
            }
            Ok(Outcome::Stored(Stored::Refused(refusal))) => {
                Next::Done(Err(CallError::NotApplied(refusal.into())))
            }
            Ok(Outcome::Opened(id)) => {
                self.end(call);
                self.session = Some(Session { id, floor: 0, ended: VecDeque::new(), released: 0 });
                Next::Attempt
            }
            Ok(Outcome::Expired) => {
                if let Claim::Number { session, .. } = mem::take(&mut call.claim) {
                    self.session.take_if(|it| it.id == session);
                }
                if call.has_unknown_attempt {
                    return Next::Done(Err(call.failure(Cause::SessionExpired)));
                }
                Next::Attempt
            }
            Err(ProposeFailure::NotAccepted(ProposeError::NoSpace))
                if !call.has_unknown_attempt =>
            {
                Next::Done(Err(call.failure(Cause::NoSpace)))
            }
            Ok(Outcome::Ignored) | Err(ProposeFailure::NotAccepted(_)) => Next::Pause,
            Err(ProposeFailure::Unknown) => {
                call.has_unknown_attempt |= was_in_flight;
                Next::Pause
            }
        }
    }

    /// Ends a call that is done, given up or dropped. Its copies are refused once the floor has passed it.
    pub fn end(&mut self, call: &mut Call) {
        match mem::take(&mut call.claim) {
            Claim::None => {}
            Claim::Opening => self.is_opening = false,
            Claim::Number { session, number } => {
                let Some(session) = self.session_with(session) else { return };
                let position =
                    usize::try_from(number - session.floor).expect("it is in the window");
                session.ended[position] = true;
                while session.ended.pop_front_if(|has_ended| *has_ended).is_some() {
                    session.floor += 1;
                }
            }
        }
    }

    /// Call this about once a second. Without calls, it returns the bytes to propose so that the last replies are dropped.
    pub fn tick(&mut self) -> Option<Vec<u8>> {
        let was_idle = mem::replace(&mut self.is_idle, true);
        let session = self.session.as_ref().filter(|it| was_idle && it.floor > it.released)?;
        Some(Request::Release { session: session.id, floor: session.floor }.encode(&[]))
    }

    /// Records that these bytes from [`tick`](Self::tick) were applied.
    pub fn on_released(&mut self, request: &[u8]) {
        if let Some((Request::Release { session, floor }, _)) = Request::decode(request)
            && let Some(session) = self.session_with(session)
        {
            session.released = session.released.max(floor);
        }
    }

    /// Takes the next number, or the duty to open a session, unless the call must wait for either.
    fn claim(&mut self) -> Option<Claim> {
        let Some(session) = &mut self.session else {
            return (!mem::replace(&mut self.is_opening, true)).then_some(Claim::Opening);
        };
        let number = session.floor + session.ended.len() as u64;
        (session.ended.len() < self.window).then(|| {
            session.ended.push_back(false);
            Claim::Number { session: session.id, number }
        })
    }

    fn session_with(&mut self, id: u64) -> Option<&mut Session> {
        self.session.as_mut().filter(|session| session.id == id)
    }
}
