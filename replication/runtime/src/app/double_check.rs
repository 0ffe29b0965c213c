//! The checks of [`App::DOUBLE_CHECK`]. They only read the state, so they change no result.
//!
//! Each command runs a second time, on a copy that was loaded from the state's encoding. A clock of whole seconds would
//! pass that, so one command of each kind also runs a third time, once a later entry shows that a second has passed.

use std::{any, sync::Once};

use super::{
    App, Data, Stamp,
    encoding::{self, EncodeError},
};

/// A larger state is not checked.
const STATE_BYTES_MAX: usize = 16 << 10;
/// The commands after which such a state is measured again.
const PAUSE_COMMANDS: u32 = 256;
const REPEAT_AFTER_US: u64 = 1_000_000;

/// A command, with everything that it must give again.
pub(super) struct Sample<A: App> {
    pub(super) index: u64,
    pub(super) stamp: Stamp,
    pub(super) before: Vec<u8>,
    pub(super) command: A::Command,
    pub(super) reply: A::Reply,
    pub(super) after: A,
}

pub(super) struct DoubleCheck<A: App> {
    pause: u32,
    /// At most one for each variant of the command.
    delayed: Vec<Sample<A>>,
}

impl<A: App> DoubleCheck<A> {
    pub(super) const fn new() -> Self {
        Self { pause: 0, delayed: Vec::new() }
    }

    /// Returns the encoding of the state before a command, if that command is to be checked.
    pub(super) fn begin(&mut self, state: &A) -> Result<Option<Vec<u8>>, String> {
        if !A::DOUBLE_CHECK || self.pause > 0 {
            self.pause = self.pause.saturating_sub(1);
            return Ok(None);
        }
        match encoding::encode(state, STATE_BYTES_MAX) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(EncodeError::TooLarge) => {
                static WARNING: Once = Once::new();
                WARNING.call_once(|| {
                    tracing::warn!(
                        "commands are not checked while the state is larger than 16 KiB"
                    );
                });
                self.pause = PAUSE_COMMANDS;
                Ok(None)
            }
            Err(error) => Err(unstorable::<A>(&error)),
        }
    }

    pub(super) fn finish(&mut self, sample: Sample<A>) -> Result<(), String> {
        let blame = |problem| format!("after {}, {problem}", sample.describe());
        check_storage(&sample.after).and_then(|()| check_storage(&sample.reply)).map_err(blame)?;
        sample.repeat()?;
        let kind = encoding::names(&sample.command);
        if self.delayed.iter().all(|it| encoding::names(&it.command) != kind) {
            self.delayed.push(sample);
        }
        Ok(())
    }

    pub(super) fn repeat_due(&mut self, time_us: u64) -> Result<(), String> {
        let is_due = |it: &mut Sample<A>| time_us - it.stamp.time_us >= REPEAT_AFTER_US;
        self.delayed.extract_if(.., is_due).try_for_each(|sample| sample.repeat())
    }
}

impl<A: App> Sample<A> {
    fn repeat(&self) -> Result<(), String> {
        let mut copy: A = encoding::decode(&self.before).map_err(|it| unstorable::<A>(&it))?;
        let reply = copy.apply(self.command.clone(), self.stamp.context());
        let part = if reply == self.reply { "state" } else { "reply" };
        (reply == self.reply && copy == self.after).ok_or_else(|| {
            format!(
                "{} gives another {part} when it runs again: take the time and random numbers from `Context`, and \
                 use nothing else outside the state and the command",
                self.describe()
            )
        })
    }

    fn describe(&self) -> String {
        format!("{} at entry {}", describe(&self.command), self.index)
    }
}

/// Names a command without its data.
pub(super) fn describe<T: Data>(command: &T) -> String {
    match encoding::names(command) {
        (_, "") => format!("a command of type `{}`", any::type_name::<T>()),
        (name, variant) => format!("`{name}::{variant}`"),
    }
}

fn check_storage<T: Data>(value: &T) -> Result<(), String> {
    encoding::encode_faithfully(value, usize::MAX).map(drop).map_err(|it| unstorable::<T>(&it))
}

fn unstorable<T>(problem: &impl ToString) -> String {
    format!("`{}` would not survive a restart: {}", any::type_name::<T>(), problem.to_string())
}
