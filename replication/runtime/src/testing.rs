//! Finds a state machine's mistakes in a unit test, without a cluster.

mod subject;

use std::{fmt, thread, time::Duration};

use replication::LINEAGE_LEVEL;

use self::subject::{Subject, encode, lost_in_checkpoint};
use crate::{IndexSet, Marker, StateMachine, Times, check::catch_panic};

/// The time of the first command, which is the start of 2026. Each is a second after the previous one.
const START_US: u64 = 1_767_225_600_000_000;
/// The pause between the two runs, in which even a clock of whole seconds moves.
const PAUSE: Duration = Duration::from_secs(1);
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
    outcome: Vec<O>,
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
/// The first command has index 2, and the time [`time_us(0)`](time_us). Assert on the final state, to be sure that
/// the commands were not all refused. Further runs have other indexes, times that fall or stay equal, and a
/// [`Marker::NoOp`] or [`Marker::Checkpoint`] after each command.
///
/// If the state [shares entries](StateMachine::shares_entries) at the level, one run gives every three commands the same
/// index and time, and the state must have no live commands.
///
/// A [state on disk](StateMachine::IS_ON_DISK) also runs the commands as one batch, and is reopened in the middle of
/// each. Its clones must not change. Its copies are in the temporary directory.
/// The result is then a clone whose files are already unlinked.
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
    let commands = Vec::from_iter(commands.iter().map(AsRef::as_ref));
    let falling = |position| START_US.saturating_sub(position * 1_000_000);
    let mut state = None;
    for run in [
        Run { level, time_us, marker: None, shared: 1, name: "" },
        Run {
            level,
            time_us: falling,
            marker: Some(Marker::NoOp),
            shared: 1,
            name: " with falling times and `NoOp`",
        },
        Run {
            level,
            time_us: |_| START_US,
            marker: Some(Marker::Checkpoint),
            shared: 1,
            name: " with equal times and `Checkpoint`",
        },
    ] {
        state.get_or_insert(run.check(&initial, &commands)?);
    }
    if S::shares_entries(level) {
        let name = " and the next two, in a shared entry";
        Run { level, time_us, marker: Some(Marker::NoOp), shared: 3, name }
            .check(&initial, &commands)?;
    }
    Ok(state.unwrap_or(initial))
}

/// One way to turn the commands into a log.
struct Run {
    level: u16,
    time_us: fn(u64) -> u64,
    /// The entry after each command, and before the first.
    marker: Option<Marker>,
    /// The number of commands in an entry.
    shared: usize,
    name: &'static str,
}

impl Run {
    fn check<S>(&self, initial: &S, commands: &[&[u8]]) -> Result<S, Mistake>
    where
        S: StateMachine<Outcome: PartialEq + fmt::Debug>,
    {
        let steps = self.steps(commands);
        let copy = || steps[0].blame::<S, _>(|| Subject::new(initial));
        let (mut later, mut reloaded, mut first) = (copy()?, copy()?, copy()?);
        let expected =
            steps.iter().map(|step| step.blame::<S, _>(|| step.observe(&mut first.state)));
        let expected = expected.collect::<Result<Vec<_>, _>>()?;
        if self.marker.is_none() {
            #[expect(clippy::disallowed_methods, reason = "real time must pass")]
            thread::sleep(PAUSE);
        }
        let mut live = &IndexSet::default();
        for (step, expected) in steps.iter().zip(&expected) {
            if S::IS_ON_DISK {
                later =
                    step.blame::<S, _>(|| later.reopen(step.index - 1, |it| drop(step.apply(it))))?;
            }
            step.blame::<S, _>(|| {
                expected.compare(&step.observe(&mut later.state)?).map_err(|part| {
                    format!("two runs differ in {part}: look for a clock, a random value, a `HashMap`, or data that clones share")
                })?;
                expected.compare(&step.observe(&mut reloaded.state)?).map_err(|it| lost_in_checkpoint(&it))?;
                reloaded = Subject::reload(&reloaded.state, self.level, step.index)?;
                if S::shares_entries(self.level) && expected.live.range(0, u64::MAX).next().is_some() {
                    return Err("`live` is not empty, which a state that shares entries requires".to_owned());
                }
                let revived = expected.live.range(0, u64::MAX).find(|index| *index != step.index && !live.contains(*index));
                revived.map_or(Ok(()), |index| Err(format!("`live` has gained the index {index}, which may already be erased")))
            })?;
            live = &expected.live;
        }
        if S::IS_ON_DISK {
            check_as_one_batch(copy()?, &steps, &expected)?;
        }
        Ok(if S::IS_ON_DISK { first.state.clone() } else { first.state })
    }

    fn steps<'a>(&'a self, commands: &'a [&'a [u8]]) -> Vec<Step<'a>> {
        let mut entries = Vec::new();
        for command in [None]
            .into_iter()
            .chain((0..).step_by(self.shared).zip(commands.chunks(self.shared)).map(Some))
        {
            entries.push((command, command.is_none().then_some(Marker::Level(self.level))));
            entries.extend(self.marker.map(|marker| (command, Some(marker))));
        }
        let step = |(index, (command, marker))| Step { run: self, index, command, marker };
        (1..).zip(entries).map(step).collect()
    }
}

/// Batches end at other entries on each node, which must change nothing.
fn check_as_one_batch<S>(
    mut copy: Subject<S>,
    steps: &[Step<'_>],
    expected: &[Observed<S::Outcome>],
) -> Result<(), Mistake>
where
    S: StateMachine<Outcome: PartialEq + fmt::Debug>,
{
    let state = &mut copy.state;
    steps.iter().zip(expected).try_for_each(|(step, expected)| {
        step.blame::<S, _>(|| {
            let mut is_same = step.apply(state)? == expected.outcome && state.hash() == expected.hash;
            if step.index == steps.len() as u64 || step.marker == Some(Marker::Checkpoint) {
                step.flush(state)?;
                is_same &= crc32fast::hash(&encode(state)?) == expected.checksum;
            }
            is_same.ok_or_else(|| {
                "the result differs if the commands share one `flush`: each must see the earlier ones".to_owned()
            })
        })
    })
}

/// One entry: a marker, or else commands.
struct Step<'a> {
    run: &'a Run,
    index: u64,
    /// The last commands up to here, and the position of the first.
    command: Option<(usize, &'a [&'a [u8]])>,
    marker: Option<Marker>,
}

impl Step<'_> {
    fn apply<S: StateMachine>(&self, state: &mut S) -> Result<Vec<S::Outcome>, String> {
        let (None, Some((position, commands))) = (self.marker, self.command) else {
            self.marker.into_iter().for_each(|marker| state.pass(self.index, marker));
            return Ok(Vec::new());
        };
        let apply = |bytes: &&[u8]| {
            let applied = state.apply(self.index, (self.run.time_us)(position as u64), bytes);
            applied
                .map(|it| it.outcome)
                .map_err(|error| format!("it is unsupported, which stops every node: {error}"))
        };
        commands.iter().map(apply).collect()
    }

    fn flush(&self, state: &mut impl StateMachine) -> Result<(), String> {
        state.flush(self.index).map_err(|error| format!("`flush` fails: {error}"))
    }

    fn observe<S: StateMachine>(&self, state: &mut S) -> Result<Observed<S::Outcome>, String> {
        let snapshot = S::IS_ON_DISK.then(|| (state.clone(), encode(state)));
        let outcome = self.apply(state)?;
        if let Some((snapshot, before)) = snapshot {
            self.flush(state)?;
            if encode(&snapshot)? != before? {
                return Err("a clone is no snapshot of the state at the time of `clone`".to_owned());
            }
        }
        let checksum = crc32fast::hash(&encode(state)?);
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
        let done =
            catch_panic(work).unwrap_or_else(|_panic| Err("the state machine panicked".to_owned()));
        done.map_err(|problem| {
            let place = match self.command {
                Some((position, commands)) => {
                    let bytes = commands[0];
                    let shown = bytes[..bytes.len().min(SHOWN_BYTES_MAX)].escape_ascii();
                    format!("command {position} ({}, \"{shown}\")", S::describe(bytes))
                }
                None => "the initial state".to_owned(),
            };
            let text = format!("{place}{}: {problem}", self.run.name);
            Mistake { command: self.command.map(|(position, _)| position), text }
        })
    }
}

impl<O: PartialEq + fmt::Debug> Observed<O> {
    fn compare(&self, other: &Self) -> Result<(), String> {
        if let Some((one, other)) =
            self.outcome.iter().zip(&other.outcome).find(|(one, other)| one != other)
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

impl Mistake {
    /// Blames the command that is being applied.
    pub(crate) const fn of_current(text: String) -> Self {
        Self { command: Some(0), text }
    }

    /// Blames a command that only the text names.
    pub(crate) const fn of_earlier(text: String) -> Self {
        Self { command: None, text }
    }
}

impl fmt::Debug for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
