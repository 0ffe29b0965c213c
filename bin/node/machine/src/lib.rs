//! The chat as a [`StateMachine`] of the replicated log, and the background work of its leader.
//!
//! `chat` depends on nothing, so this crate joins the two. The node and the simulator both run it.

mod deferred;
pub mod duties;
pub mod duty;

use std::{ops::Deref, sync::OnceLock};

use chat::{AffectedAccounts, Body, Command, State};
use replicated_log::{
    Applied, CheckpointError, Chunks, IndexSet, LogError, Marker, Sink, StateMachine, Times,
    Unsupported,
};
use replication::{ENTRY_OVERHEAD_BYTES, STAMP_BYTES};

pub use self::deferred::{Change, SMALL_AUDIENCE_MAX, Topic};

/// The feature level of the previous release, and the lowest at which a node serves. Below it, a cluster only lets
/// people sign in and operators change its members, until its level has risen.
pub const FLOOR_LEVEL: u16 = chat::limits::LEVEL_18;

/// Divisor for the weight of file chunks. Without it, two large uploads would force a state transfer on any node
/// that was down for ten seconds.
const CHUNK_WEIGHT_DIVISOR: usize = 4;

static FAULT: OnceLock<fn(&Command, &mut State)> = OnceLock::new();
static LOAD_FAULT: OnceLock<fn(State) -> Option<State>> = OnceLock::new();

/// Calls `fault` before every command is applied, so that a test can make the fold panic, or damage its state.
pub fn inject_fault_for_test(fault: fn(&Command, &mut State)) {
    FAULT.get_or_init(|| fault);
}

/// Passes every loaded state through `fault`, so that a test can make checkpoints lose a field, or with `None` fail to
/// load.
pub fn inject_load_fault_for_test(fault: fn(State) -> Option<State>) {
    LOAD_FAULT.get_or_init(|| fault);
}

/// Loads the state of a checkpoint or a backup.
///
/// # Errors
/// See [`State::read_checkpoint`].
pub fn load_state<B: AsRef<[u8]>, E>(
    chunks: impl Iterator<Item = Result<B, E>>,
) -> Result<State, chat::CheckpointError<E>> {
    let fault = LOAD_FAULT.get().copied().unwrap_or(Some);
    fault(State::read_checkpoint(chunks)?)
        .ok_or(chat::CheckpointError::Malformed { offset: 0, section: "test" })
}

/// The chat's state.
#[derive(Clone, Debug)]
pub struct Chat(pub State);

/// A command's effect on subscribers. It is computed with the state right after that command.
#[derive(Debug)]
pub struct Event {
    /// The accounts whose subscribers must be woken.
    pub affected: AffectedAccounts,
    /// The event that they may receive.
    pub event: Option<chat::Event>,
    /// The change that stands in for the event, if coalescing subscribers get it in a digest.
    pub deferred: Option<(Topic, Change)>,
}

impl Chat {
    /// Returns the state before the first entry.
    #[must_use]
    pub fn new(genesis: chat::Genesis) -> Self {
        Self(State::new(genesis))
    }
}

/// Returns the live entries. The contents of files are marked as bulk data once no older release can need the disk.
#[must_use]
pub fn live_set(state: &State) -> IndexSet {
    if !state.separates_files() {
        return state.live().collect();
    }
    IndexSet::with_bulk(state.live_without_files().collect(), state.live_files().collect())
}

impl StateMachine for Chat {
    type Outcome = chat::Outcome;
    type Event = Event;

    const FLOOR_LEVEL: u16 = FLOOR_LEVEL;

    fn apply(
        &mut self,
        index: u64,
        time_us: u64,
        bytes: &[u8],
    ) -> Result<Applied<Self>, Unsupported> {
        let command = Command::decode(bytes).map_err(|error| Unsupported(error.to_string()))?;
        if let Some(fault) = FAULT.get() {
            fault(&command, &mut self.0);
        }
        let chat::Applied { outcome, event } = self.0.apply(index, time_us, &command);
        let affected = self.0.affected_by(&command, event.as_ref());
        let deferred = event.and_then(|event| deferred::deferred(&self.0, &command, &event));
        let mut applied = Applied::new(outcome);
        applied.event = Some(Event { affected, event, deferred });
        applied.weight = matches!(command.body(), Body::FileChunk(_))
            .then(|| (bytes.len() + STAMP_BYTES + ENTRY_OVERHEAD_BYTES) / CHUNK_WEIGHT_DIVISOR);
        Ok(applied)
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        self.0.write_checkpoint(&mut |chunk: &[u8]| out.write(chunk))
    }

    fn read_checkpoint(chunks: Chunks<'_>, level: u16) -> Result<Self, CheckpointError> {
        match load_state(chunks) {
            Ok(state) => Ok(Self(state.at_level(level))),
            Err(chat::CheckpointError::Source(error)) => Err(error.into()),
            Err(error @ chat::CheckpointError::UpgradeNeeded) => {
                Err(CheckpointError::Unsupported(error.to_string()))
            }
            Err(error @ chat::CheckpointError::Malformed { .. }) => {
                Err(CheckpointError::Malformed(error.to_string()))
            }
        }
    }

    fn is_canonical(&self, _level: u16) -> bool {
        true
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        self.0.first_difference(&loaded.0).map(|field| format!("the field `{field}`"))
    }

    fn pass(&mut self, index: u64, marker: Marker) {
        match marker {
            Marker::Checkpoint => self.0.pass_checkpoint(index),
            Marker::Level(level) => self.0.pass_level(index, level),
            Marker::NoOp => self.0.skip(index),
        }
    }

    fn hash(&self) -> Option<u64> {
        Some(self.0.hash())
    }

    fn live(&self) -> IndexSet {
        live_set(&self.0)
    }

    fn times(&self) -> Times {
        let mut times = Times::default();
        times.log_time_us = self.0.time_us();
        times.checkpoint_due_us = self.0.checkpoint_due_us();
        times.erase_within_us = self.0.erase_within_us();
        times
    }

    fn describe(bytes: &[u8]) -> String {
        Command::decode(bytes).map_or_else(|_| "Command".to_owned(), |command| command.kind())
    }

    fn is_quick(bytes: &[u8]) -> bool {
        Command::decode(bytes).is_ok_and(|command| command.is_quick())
    }

    fn may_use_reserve(bytes: &[u8]) -> bool {
        Command::decode(bytes).is_ok_and(|command| command.may_use_reserve())
    }
}

impl Deref for Chat {
    type Target = State;

    fn deref(&self) -> &State {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use chat::{AccountId, Bytes, ChunkPosition, FileChunk, FileId, RequestId, SessionId};

    use super::*;

    #[test]
    fn file_chunk_counts_a_quarter_toward_the_next_checkpoint() {
        let (account, session, file) = (AccountId(1), SessionId(1), FileId(1));
        let bytes = Bytes(vec![7; chat::limits::CHUNK_BYTES_MAX]);
        let chunk = FileChunk { account, session, file, position: ChunkPosition::At(0), bytes };
        let command = Command::new(RequestId::new(1, 1), Body::FileChunk(chunk)).encode();
        let applied = Chat::new(chat::Genesis::default()).apply(1, 0, &command).unwrap();
        assert_eq!(applied.weight, Some((command.len() + STAMP_BYTES + ENTRY_OVERHEAD_BYTES) / 4));
    }
}
