//! Finds a state machine's mistakes in a unit test, without a cluster.

use std::{fmt, thread, time::Duration};

use bytes::Bytes;
use replication::LINEAGE_LEVEL;

use crate::{
    Chunks, IndexSet, Marker, Sink, StateMachine, Times,
    check::{catch_panic, difference},
    file_error::chain,
};

/// The time of the first command, which is the start of 2026. Each is a second after the previous one.
const START_US: u64 = 1_767_225_600_000_000;
/// The pause between the two runs, in which even a clock of whole seconds moves.
const PAUSE: Duration = Duration::from_secs(1);
/// Chunks are this small, so that a loader fails if it expects them to end where the writes did.
const CHUNK_BYTES: usize = 7;
const SHOWN_BYTES_MAX: usize = 80;

/// A mistake in a state machine. Its `Debug` form is its text, so that `unwrap` prints it readably.
#[derive(Clone, Eq, PartialEq, thiserror::Error)]
#[error("{text}")]
pub struct Mistake {
    /// The position of the command that has shown the mistake, from 0, or `None` for the initial state.
    pub command: Option<usize>,
    text: String,
}

/// Everything that one step shows of a state machine.
struct Observed<O> {
    outcome: Option<O>,
    hash: Option<u64>,
    live: IndexSet,
    times: Times,
    checksum: u32,
}

/// Applies the commands to several copies of `initial`, and returns the final state if they always agree in outcomes,
/// hashes, live commands and checkpoint bytes.
///
/// One copy runs a second after the first, which shows a clock or a random value. Another is loaded from its checkpoint
/// after every command, which shows a missing field or the order of a `HashMap`. Implement
/// [`difference`](StateMachine::difference), or a missing field shows only once it changes an outcome.
///
/// The first command has index 2, and [`time_us`] returns the time of each. Assert on the final state, to be sure that
/// the commands were not all refused.
///
/// # Errors
/// The first mistake, with its command.
pub fn check<S>(initial: S, commands: impl IntoIterator<Item: AsRef<[u8]>>) -> Result<S, Mistake>
where
    S: StateMachine<Outcome: PartialEq + fmt::Debug>,
{
    check_at_level(initial, LINEAGE_LEVEL, commands)
}

/// Returns the time that [`check`] gives the command at this position, from 0. If that command opens one of the
/// [`Sessions`](crate::Sessions), this is also the session's id.
#[must_use]
pub const fn time_us(position: u64) -> u64 {
    START_US + position * 1_000_000
}

/// Like [`check`], in a cluster of this feature level instead of the lowest.
///
/// # Errors
/// The first mistake, with its command.
pub fn check_at_level<S>(
    initial: S,
    level: u16,
    commands: impl IntoIterator<Item: AsRef<[u8]>>,
) -> Result<S, Mistake>
where
    S: StateMachine<Outcome: PartialEq + fmt::Debug>,
{
    let commands = Vec::from_iter(commands);
    let commands = commands.iter().map(|command| Some(command.as_ref()));
    let steps = (1..).zip([None].into_iter().chain(commands)).map(|(index, command)| Step {
        index,
        command,
        level,
    });
    let (mut later, mut reloaded, mut first) = (initial.clone(), initial.clone(), initial);
    let expected = steps.clone().map(|step| step.blame::<S, _>(|| step.observe(&mut first)));
    let expected = expected.collect::<Result<Vec<_>, _>>()?;
    #[expect(clippy::disallowed_methods, reason = "real time must pass")]
    thread::sleep(PAUSE);
    let mut live = IndexSet::default();
    for (step, expected) in steps.zip(expected) {
        step.blame::<S, _>(|| {
            expected.compare(&step.observe(&mut later)?).map_err(|part| {
                format!("two runs differ in {part}: look for a clock, a random value, a `HashMap`, or data that clones share")
            })?;
            expected.compare(&step.observe(&mut reloaded)?).map_err(lost_in_checkpoint)?;
            reloaded = reload(&reloaded, level)?;
            let revived = expected.live.range(0, u64::MAX).find(|index| *index != step.index && !live.contains(*index));
            revived.map_or(Ok(()), |index| Err(format!("`live` has gained the index {index}, which may already be erased")))
        })?;
        live = expected.live;
    }
    Ok(first)
}

/// A command, or the entry before the first one, which sets the level.
struct Step<'a> {
    index: u64,
    command: Option<&'a [u8]>,
    level: u16,
}

impl Step<'_> {
    fn observe<S: StateMachine>(&self, state: &mut S) -> Result<Observed<S::Outcome>, String> {
        if self.command.is_none() {
            state.pass(self.index, Marker::Level(self.level));
        }
        let applied =
            self.command.map(|bytes| state.apply(self.index, time_us(self.index - 2), bytes));
        let applied = applied
            .transpose()
            .map_err(|error| format!("it is unsupported, which stops every node: {error}"))?;
        let (outcome, checksum) = (applied.map(|it| it.outcome), crc32fast::hash(&encode(state)?));
        Ok(Observed {
            outcome,
            hash: state.hash(),
            live: state.live(),
            times: state.times(),
            checksum,
        })
    }

    /// Runs `work`, and names this step in its error.
    fn blame<S: StateMachine, T>(
        &self,
        work: impl FnOnce() -> Result<T, String>,
    ) -> Result<T, Mistake> {
        catch_panic(work)
            .unwrap_or_else(|_panic| Err("the state machine panicked".to_owned()))
            .map_err(|problem| {
                let command =
                    self.index.checked_sub(2).and_then(|position| usize::try_from(position).ok());
                let text = match command.zip(self.command) {
                    Some((position, bytes)) => {
                        let shown = bytes[..bytes.len().min(SHOWN_BYTES_MAX)].escape_ascii();
                        format!(
                            "command {position} ({}, \"{shown}\"): {problem}",
                            S::describe(bytes)
                        )
                    }
                    None => format!("the initial state: {problem}"),
                };
                Mistake { command, text }
            })
    }
}

impl<O: PartialEq + fmt::Debug> Observed<O> {
    fn compare(&self, other: &Self) -> Result<(), String> {
        if let (Some(one), Some(other)) = (&self.outcome, &other.outcome)
            && one != other
        {
            return Err(format!("the outcome, {one:?} and {other:?}"));
        }
        let parts = [
            (self.hash != other.hash, "`hash`"),
            (self.live != other.live, "`live`"),
            (self.times != other.times, "`times`"),
            (self.checksum != other.checksum, "the checkpoint's bytes"),
        ];
        parts.into_iter().find(|part| part.0).map_or(Ok(()), |part| Err(part.1.to_owned()))
    }
}

fn encode(state: &impl StateMachine) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let written = Sink::fill(state, &mut |more| {
        bytes.extend_from_slice(more);
        Ok(())
    });
    written.map(|()| bytes).map_err(|error| chain(&error))
}

fn reload<S: StateMachine>(state: &S, level: u16) -> Result<S, String> {
    let bytes = Bytes::from(encode(state)?);
    let loaded =
        Chunks::load(&mut bytes.chunks(CHUNK_BYTES).map(|chunk| Ok(bytes.slice_ref(chunk))), level);
    let loaded: S = loaded.map_err(|error| format!("the checkpoint does not load: {error}"))?;
    match difference(state, &loaded) {
        Some(part) => Err(lost_in_checkpoint(part)),
        None if encode(&loaded)? != bytes => Err(lost_in_checkpoint("the checkpoint's bytes")),
        None => Ok(loaded),
    }
}

fn lost_in_checkpoint(part: impl fmt::Display) -> String {
    format!(
        "a state that was loaded from its checkpoint differs in {part}: look for a missing field, or a `HashMap`"
    )
}

impl fmt::Debug for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
