//! The state machine around an [`App`]: its sessions, its keys, and the inputs of its contexts.
//!
//! A checkpoint is [`MAGIC`], then in postcard the type's name, the [`Head`] and the length of the keys, then the keys,
//! and last the application's state.

use std::{any, fmt, panic};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    App, Stamp, VALUE_BYTES_MAX,
    double_check::{self, DoubleCheck, Sample},
    encoding::{self, EncodeError},
    keys::{Key, Keys},
    level_of, mix,
    request::{Identity, Request},
    sessions::{Refusal, Sessions, Stored},
    undo::Undoable,
    version_at,
};
use crate::{
    Applied, CheckpointError, Chunks, LogError, Marker, Sink, StateMachine, Times, Unsupported,
    testing::Mistake,
};

const MAGIC: &[u8; 8] = b"RLAPP\0\0\x01";
/// The interval at which sessions and keys expire, and a small state enters the running hash. Old logs are replayed with
/// this and the next limit, so neither can change.
const TICK_US: u64 = 1_000_000;
const HASHED_STATE_BYTES_MAX: usize = 64 << 10;
/// Only a checkpoint compares a larger state, so one follows a call within this time.
const CHECKPOINT_WITHIN_US: u64 = 600_000_000;

/// The result of a request.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Outcome<R> {
    /// The id of a new session.
    Opened(u64),
    /// The call was applied now.
    Applied(R),
    /// The call was refused, or had its result before.
    Stored(Stored),
    /// The session has expired, so this copy of the call was not applied.
    Expired,
    /// Nobody awaits a result: the request is a release or a late copy, or comes from a program of another type.
    Ignored,
}

// This is stored. Change no field.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
struct Head {
    /// Whether a session has bound the cluster to this type.
    is_bound: bool,
    version: u16,
    time_us: u64,
    /// A running hash of all results and of some states, which also seeds the random numbers.
    hash: u64,
    sessions: Sessions,
}

impl Head {
    const fn add_to_hash(&mut self, digest: u64) {
        self.hash = mix(self.hash.wrapping_add(1)) ^ digest;
    }
}

/// The [`StateMachine`] that runs an [`App`].
pub struct Machine<A: App> {
    head: Head,
    keys: Keys,
    core: Core<A>,
    identity: Identity<'static>,
    /// The time of the first call since the last checkpoint.
    first_call_us: Option<u64>,
}

/// The part that applies a new command.
struct Core<A: App> {
    state: Undoable<A>,
    check: DoubleCheck<A>,
    scratch: Vec<u8>,
}

impl<A: App> Machine<A> {
    /// Returns the application's state.
    pub fn state(&self) -> &A {
        self.core.state.get()
    }

    /// Returns the version that all nodes run.
    pub const fn version(&self) -> u16 {
        self.head.version
    }

    /// Returns the name that serde has for the state's type.
    pub const fn name(&self) -> &'static str {
        self.identity.name
    }

    /// Returns the checksum of the application's state, unless its encoding fails or is larger.
    pub(super) fn checksum(&self, bytes_max: usize) -> Option<u32> {
        encoding::encode(self.state(), bytes_max).ok().map(|bytes| crc32fast::hash(&bytes))
    }

    /// Returns the bytes of a checkpoint.
    ///
    /// # Errors
    /// The state has no encoding.
    pub fn to_bytes(&self) -> Result<Vec<u8>, LogError> {
        Sink::collect(self).map(Vec::from)
    }

    /// Loads the bytes of a checkpoint.
    ///
    /// # Errors
    /// They are no checkpoint of this type, or it would drop or misread a part of them.
    pub fn load(bytes: &[u8]) -> Result<Self, String> {
        let identity = Identity::of(&A::default());
        let parts = bytes.strip_prefix(MAGIC).and_then(|rest| {
            let ((name, head, length), rest) =
                postcard::take_from_bytes::<(&str, Head, usize)>(rest).ok()?;
            let (keys, state) = rest.split_at_checked(length)?;
            Some((name, head, Keys::load(keys)?, state))
        });
        let (name, head, keys, state) = parts.ok_or_else(foreign::<A>)?;
        check_name::<A>(name, identity)?;
        let state: A = encoding::decode_exact(state, &mut Vec::new())?;
        Ok(Self {
            head,
            keys,
            core: Core::new(Undoable::new(state)),
            identity,
            first_call_us: None,
        })
    }

    /// Checks the first request of a log.
    fn check_first(&self, request: Request<'_>) -> Result<(), String> {
        let Request::Open { identity, .. } = request else { return Err(foreign::<A>()) };
        check_name::<A>(identity.name, self.identity)?;
        (identity.initial == self.identity.initial).ok_or_else(|| {
            format!(
                "the cluster began with another `Default` of `{}`, from which its log is replayed. A new field must be an \
                 `Option` that is `None`; `#[serde(default)]` is not enough. Use no clock in `Default`, and make other \
                 changes with a command",
                any::type_name::<A>()
            )
        })
    }

    fn advance_time(&mut self, time_us: u64) {
        let is_due = time_us / TICK_US > self.head.time_us / TICK_US;
        self.head.time_us = self.head.time_us.max(time_us);
        if is_due {
            self.head.sessions.expire(time_us);
            self.keys.expire(time_us);
            if let Some(checksum) = self.checksum(HASHED_STATE_BYTES_MAX) {
                self.head.add_to_hash(checksum.into());
            }
        }
        if A::DOUBLE_CHECK {
            self.core
                .check
                .repeat_due(self.head.time_us)
                .unwrap_or_else(|text| stop(Mistake::of_earlier(text)));
        }
    }

    fn handle(
        &mut self,
        index: u64,
        bytes: &[u8],
        time_us: u64,
    ) -> Result<Outcome<A::Reply>, String> {
        let (request, command) = Request::decode(bytes).ok_or_else(foreign::<A>)?;
        if !self.head.is_bound {
            self.check_first(request)?;
            self.head.is_bound = true;
        }
        self.advance_time(time_us);
        let Self { head: Head { version, time_us, hash, sessions, .. }, keys, core, .. } = self;
        match request {
            // A node with the wrong program stops at the first session. Its own must not stop the others.
            Request::Open { identity, .. } if identity.name != self.identity.name => {
                Ok(Outcome::Ignored)
            }
            Request::Open { idle_us_max, .. } => {
                Ok(Outcome::Opened(sessions.open(*time_us, idle_us_max)))
            }
            Request::Release { session, floor } => {
                sessions.renew(session, floor, *time_us);
                Ok(Outcome::Ignored)
            }
            Request::Call { session, floor, number, key } => {
                let Some(session) = sessions.renew(session, floor, *time_us) else {
                    return Ok(Outcome::Expired);
                };
                let place = match session.result(number) {
                    None => return Ok(Outcome::Ignored),
                    Some(Some(stored)) => return Ok(Outcome::Stored(stored.clone())),
                    Some(place) => place,
                };
                let stamp =
                    Stamp { time_us: *time_us, version: *version, seed: mix(*hash ^ *time_us) };
                let (stored, reply) = core.call(index, command, key.as_ref(), keys, stamp)?;
                let digest = match &stored {
                    Stored::Reply(bytes) => crc32fast::hash(bytes).into(),
                    Stored::Refused(refusal) => u64::MAX - *refusal as u64,
                };
                let stored = place.insert(stored);
                let outcome =
                    reply.map_or_else(|| Outcome::Stored(stored.clone()), Outcome::Applied);
                self.head.add_to_hash(digest);
                self.first_call_us.get_or_insert(stamp.time_us);
                Ok(outcome)
            }
        }
    }
}

impl<A: App> Core<A> {
    const fn new(state: Undoable<A>) -> Self {
        Self { state, check: DoubleCheck::new(), scratch: Vec::new() }
    }

    /// Returns the result of a call that is new to its session, and its reply if it was applied now.
    fn call(
        &mut self,
        index: u64,
        bytes: &[u8],
        key: Option<&Key>,
        keys: &mut Keys,
        stamp: Stamp,
    ) -> Result<(Stored, Option<A::Reply>), String> {
        match key.map_or(Ok(None), |key| keys.find(key)) {
            Ok(None) => {}
            Ok(Some(reply)) => return Ok((Stored::Reply(reply.into()), None)),
            Err(refusal) => return Ok((Stored::Refused(refusal), None)),
        }
        let command: A::Command = decode_command::<A>(bytes, &mut self.scratch)?;
        let checked = require(self.check.begin(self.state.get())).map(|it| (it, command.clone()));
        let reply = self.state.apply(command, stamp);
        if let Err(error) = encoding::encode_into(&mut self.scratch, &reply, VALUE_BYTES_MAX) {
            self.state.undo();
            let refusal = match error {
                EncodeError::TooLarge => Refusal::ReplyTooLarge,
                EncodeError::Other(_) => Refusal::ReplyNotEncodable,
            };
            return Ok((Stored::Refused(refusal), None));
        }
        self.state.keep(bytes, stamp);
        if let Some((before, command)) = checked {
            let (reply, after) = (reply.clone(), self.state.get().clone());
            require(self.check.finish(Sample { index, stamp, before, command, reply, after }));
        }
        key.inspect(|key| keys.insert(key, &self.scratch, stamp.time_us));
        Ok((Stored::Reply(self.scratch[..].into()), Some(reply)))
    }
}

/// Stops the node with a mistake that the double check has found.
fn require<T>(checked: Result<T, String>) -> T {
    checked.unwrap_or_else(|text| stop(Mistake::of_current(text)))
}

fn stop(mistake: Mistake) -> ! {
    panic::resume_unwind(Box::new(mistake))
}

fn decode_command<A: App>(bytes: &[u8], scratch: &mut Vec<u8>) -> Result<A::Command, String> {
    encoding::decode_exact(bytes, scratch).map_err(|problem| {
        format!("{problem}. If a newer program has sent the command, its `since` is too low: upgrade this node")
    })
}

fn foreign<A>() -> String {
    format!(
        "this is not the data of `{}`: open it with the program that wrote it",
        any::type_name::<A>()
    )
}

fn check_name<A>(stored: &str, own: Identity<'_>) -> Result<(), String> {
    (stored == own.name).ok_or_else(|| {
        format!(
            "this is the data of `{stored}`, and not of `{}`: use another directory. If you have renamed the type, give \
             it `#[serde(rename = \"{stored}\")]`",
            any::type_name::<A>()
        )
    })
}

impl<A: App> StateMachine for Machine<A> {
    type Outcome = Outcome<A::Reply>;
    type Event = ();

    const FLOOR_LEVEL: u16 = level_of(1);

    fn apply(
        &mut self,
        index: u64,
        time_us: u64,
        command: &[u8],
    ) -> Result<Applied<Self>, Unsupported> {
        self.handle(index, command, time_us).map(Applied::new).map_err(Unsupported)
    }

    fn pass(&mut self, _index: u64, marker: Marker) {
        match marker {
            Marker::NoOp => {}
            Marker::Level(level) => self.head.version = self.head.version.max(version_at(level)),
            Marker::Checkpoint => {
                self.core.state.rebase();
                self.first_call_us = None;
            }
        }
    }

    fn check_commands(&self, commands: &mut dyn Iterator<Item = Bytes>) -> Result<(), Unsupported> {
        let (mut is_bound, mut scratch) = (self.head.is_bound, Vec::new());
        for bytes in commands {
            let checked = match Request::decode(&bytes) {
                None => Err(foreign::<A>()),
                Some((request, _)) if !is_bound => self.check_first(request),
                Some((Request::Call { .. }, command)) => {
                    decode_command::<A>(command, &mut scratch).map(drop)
                }
                Some(_) => Ok(()),
            };
            checked.map_err(Unsupported)?;
            is_bound = true;
        }
        Ok(())
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        let keys = self.keys.bytes();
        let head =
            postcard::to_vec(&(self.identity.name, &self.head, keys.len())).map_err(Sink::error)?;
        let state = encoding::encode(self.state(), usize::MAX).map_err(Sink::error)?;
        [&MAGIC[..], &head, keys, &state].into_iter().try_for_each(|part| out.write(part))
    }

    fn read_checkpoint(chunks: Chunks<'_>, _level: u16) -> Result<Self, CheckpointError> {
        Self::load(&chunks.concat()?).map_err(CheckpointError::Unsupported)
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        if self.state() == loaded.state() {
            let is_same = self.head == loaded.head && self.keys.bytes() == loaded.keys.bytes();
            (!is_same).then(|| "its sessions or keys".to_owned())
        } else {
            Some(format!(
                "`{}`, which may have a field with `#[serde(skip)]`",
                any::type_name::<A>()
            ))
        }
    }

    fn is_canonical(&self, _level: u16) -> bool {
        true
    }

    fn shares_entries(level: u16) -> bool {
        version_at(level) > 0
    }

    fn hash(&self) -> Option<u64> {
        Some(self.head.hash)
    }

    fn times(&self) -> Times {
        let checkpoint_due_us =
            self.first_call_us.map(|it| it.saturating_add(CHECKPOINT_WITHIN_US));
        Times { log_time_us: self.head.time_us, checkpoint_due_us, ..Times::default() }
    }

    fn describe(command: &[u8]) -> String {
        let command = Request::decode(command).map(|(_, it)| encoding::decode::<A::Command>(it));
        match command {
            Some(Ok(command)) => double_check::describe(&command),
            _ => "a request of a session".to_owned(),
        }
    }
}

impl<A: App> Default for Machine<A> {
    fn default() -> Self {
        let state = A::default();
        let identity = Identity::of(&state);
        let head = Head { hash: identity.initial.into(), ..Head::default() };
        Self {
            head,
            keys: Keys::default(),
            core: Core::new(Undoable::new(state)),
            identity,
            first_call_us: None,
        }
    }
}

impl<A: App> Clone for Machine<A> {
    fn clone(&self) -> Self {
        let core = Core::new(self.core.state.clone());
        Self { head: self.head.clone(), keys: self.keys.clone(), core, ..*self }
    }
}

impl<A: App> fmt::Debug for Machine<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Machine").field("identity", &self.identity).finish_non_exhaustive()
    }
}
