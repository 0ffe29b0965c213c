//! Applies one log entry, and names the entry at which a bug makes the state machine panic.
//!
//! Every node would stop there, at every start. The entry is never skipped automatically, because a node with another
//! version may have applied it. Only a recovery skips commands, which its operator names.

use std::{
    any::Any,
    fmt,
    panic::{self, AssertUnwindSafe},
};

use bytes::Bytes;
use replication::{ENTRY_OVERHEAD_BYTES, STAMP_BYTES};
use wal::{Entry, EntryKind};

use crate::{
    Applied, CommandId, Marker, StateMachine, Unsupported, check::catch_panic, error::StateError,
    shared_entry::Sharing, start::level_of, testing::Mistake,
};

/// Minimum weight of an entry toward the next checkpoint. A restart replays everything after the newest checkpoint,
/// and small entries take as long as large ones.
const WEIGHT_MIN: usize = 256;

/// The result of applying one entry, or one command of a [shared](StateMachine::shares_entries) entry.
pub struct AppliedEntry<S: StateMachine> {
    /// The outcome, or `None` if the entry is not a command.
    pub outcome: Option<S::Outcome>,
    /// The event, which the observer may take.
    pub event: Option<S::Event>,
    /// The state's hash after the entry. Of commands that share an entry, only the last has it.
    pub hash: Option<u64>,
    pub(super) weight: usize,
}

impl<S: StateMachine> fmt::Debug for AppliedEntry<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AppliedEntry").field("hash", &self.hash).finish_non_exhaustive()
    }
}

/// Applies the next entry as one that is not shared. The state machine sees no feature level below `level_min`.
///
/// # Errors
/// The command is not supported, or the state machine panicked. After a panic the state must not be used.
pub fn apply_entry<S: StateMachine>(
    state: &mut S,
    entry: &Entry,
    level_min: u16,
) -> Result<AppliedEntry<S>, StateError> {
    let index = entry.index;
    match panic::catch_unwind(AssertUnwindSafe(|| apply(state, entry, level_min))) {
        Ok(applied) => {
            applied.map_err(|Unsupported(reason)| StateError::UnreadableCommand { index, reason })
        }
        Err(panic) => Err(match entry.payload.get(STAMP_BYTES..) {
            Some(command) if entry.kind == EntryKind::Command => {
                panicked::<S>(CommandId { index, position: 0 }, command, &*panic)
            }
            Some(_) | None => {
                StateError::Panicked { index, position: None, kind: format!("{:?}", entry.kind) }
            }
        }),
    }
}

/// Like [`apply_entry`], for any entry. Passes on the result of each of its commands, except the `skipped` ones. If
/// those are the whole entry, the state machine receives [`Marker::NoOp`] instead, so it still sees every index.
///
/// # Errors
/// See [`apply_entry`].
#[inline]
pub fn apply_commands<S: StateMachine>(
    state: &mut S,
    entry: &Entry,
    level_min: u16,
    sharing: Sharing,
    skipped: &[CommandId],
    mut on_result: impl FnMut(AppliedEntry<S>),
) -> Result<(), StateError> {
    let (index, shared) = (entry.index, sharing.unpack(entry));
    let count = shared.as_ref().map_or(1, |(_, commands)| commands.len());
    let is_skipped = |position| skipped.contains(&CommandId { index, position });
    if (0..count).all(is_skipped) {
        let nothing = Entry::new(index, entry.term, EntryKind::NoOp, Bytes::new());
        return apply_entry(state, &nothing, level_min).map(drop);
    }
    let Some((time_us, commands)) = shared else {
        return apply_entry(state, entry, level_min).map(on_result);
    };
    for (position, command) in commands.enumerate().filter(|it| !is_skipped(it.0)) {
        let applied = panic::catch_unwind(AssertUnwindSafe(|| {
            let Applied { outcome, event, weight } = state.apply(index, time_us, command)?;
            let weight = weight.unwrap_or_else(|| command_weight(command)).max(WEIGHT_MIN);
            let hash = if position + 1 == count { state.hash() } else { None };
            Ok(AppliedEntry { outcome: Some(outcome), event, hash, weight })
        }));
        let applied = applied
            .map_err(|panic| panicked::<S>(CommandId { index, position }, command, &*panic))?;
        on_result(applied.map_err(|Unsupported(reason)| StateError::UnreadableCommand {
            index,
            reason: format!("command {} of {count}: {reason}", position + 1),
        })?);
    }
    Ok(())
}

/// Whether the state machine calls an entry's command quick. A panic is left for `apply` to report.
pub(super) fn is_quick<S: StateMachine>(entry: &Entry) -> bool {
    let command = entry.payload.get(STAMP_BYTES..).unwrap_or_default();
    panic::catch_unwind(|| S::is_quick(command)).unwrap_or(false)
}

fn panicked<S: StateMachine>(
    CommandId { index, position }: CommandId,
    command: &[u8],
    panic: &(dyn Any + Send),
) -> StateError {
    // A check has failed, perhaps for an earlier command. Unlike a panic's message, its text holds no user's data.
    if let Some(mistake) = panic.downcast_ref::<Mistake>() {
        let position = mistake.command.and(Some(position));
        return StateError::Panicked { index, position, kind: mistake.to_string() };
    }
    // The bug may be in a decoder that `describe` also uses.
    let kind = catch_panic(|| S::describe(command))
        .unwrap_or_else(|_panic| "`describe` panicked too".to_owned());
    StateError::Panicked { index, position: Some(position), kind }
}

/// The weight of an entry whose state machine gives none.
pub(crate) fn default_weight(entry: &Entry, sharing: Sharing) -> usize {
    match sharing.unpack(entry) {
        Some((_, commands)) => commands.map(command_weight).sum(),
        None => (entry.payload.len() + ENTRY_OVERHEAD_BYTES).max(WEIGHT_MIN),
    }
}

/// A command weighs as much in a shared entry as in its own.
fn command_weight(command: &[u8]) -> usize {
    (command.len() + STAMP_BYTES + ENTRY_OVERHEAD_BYTES).max(WEIGHT_MIN)
}

fn apply<S: StateMachine>(
    state: &mut S,
    entry: &Entry,
    level_min: u16,
) -> Result<AppliedEntry<S>, Unsupported> {
    let size = default_weight(entry, Sharing::NONE);
    let marker = match entry.kind {
        EntryKind::NoOp => Marker::NoOp,
        EntryKind::Config => Marker::Level(level_of(entry).max(level_min)),
        EntryKind::Checkpoint => Marker::Checkpoint,
        EntryKind::Command => {
            let stamped = entry.payload.split_first_chunk::<STAMP_BYTES>();
            let (stamp, command) = stamped.ok_or_else(|| Unsupported("no timestamp".to_owned()))?;
            let Applied { outcome, event, weight } =
                state.apply(entry.index, u64::from_le_bytes(*stamp), command)?;
            let weight = weight.unwrap_or(size).max(WEIGHT_MIN);
            return Ok(AppliedEntry { outcome: Some(outcome), event, hash: state.hash(), weight });
        }
    };
    state.pass(entry.index, marker);
    Ok(AppliedEntry { outcome: None, event: None, hash: state.hash(), weight: size })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testkit::Weights;

    #[test]
    fn an_entry_has_the_weight_that_the_state_machine_gives_it_but_at_least_the_minimum() {
        for (command, weight) in [(&[100][..], 1_000), (&[1], WEIGHT_MIN), (&[], WEIGHT_MIN)] {
            let entry =
                Entry::new(1, 1, EntryKind::Command, [&[0; STAMP_BYTES], command].concat().into());
            assert_eq!(apply_entry(&mut Weights, &entry, 0).unwrap().weight, weight);
        }
    }
}
