//! The two versions of the simulated application. It numbers the commands that take effect, and hashes them in order.
//!
//! Version 2 inserts a variant in the middle of the command, and adds an optional field to a command and to the state.

use std::time::{Duration, SystemTime};

use replicated_log::{
    App, CallError, Context, VALUE_BYTES_MAX,
    app::{Call, Caller, Limits},
};
use serde::{Deserialize, Serialize};

use crate::sim::trace::hash_bytes;

pub(super) const KEY_LIFETIME_US: u64 = 2_000_000;
/// The limit of version 1, for about 20 keys. Version 2 raises it.
pub(super) const KEY_BYTES_MAX: u64 = 2_500;

/// A command in any version, with the key of a `call_once`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Operation {
    pub(super) id: u64,
    pub(super) kind: Kind,
    pub(super) key: Option<u64>,
    /// The length of a text, which makes the log grow.
    pub(super) padding: usize,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Kind {
    Add,
    /// Changes the state too, but mostly has a reply that cannot be stored.
    Gamble,
    /// `Add` with the new field.
    Weighted,
    /// The new variant.
    Reward,
}

#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(super) struct Reply {
    /// The operation, as the node has decoded it.
    pub(super) id: u64,
    pub(super) kind: u8,
    /// The state after it.
    pub(super) after: Summary,
    /// The digest before it.
    pub(super) before: u64,
    pub(super) time_us: u64,
    pub(super) version: u16,
    /// Only replies contain this number.
    pub(super) random: u64,
    unfit: Option<Option<String>>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(super) struct Summary {
    pub(super) count: u64,
    pub(super) digest: u64,
}

#[derive(Clone, Default, Deserialize, Hash, PartialEq, Serialize)]
#[serde(rename = "Tally")]
pub(super) struct Old {
    pub(super) summary: Summary,
}

#[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
pub(super) enum OldCommand {
    Add { id: u64, text: String },
    Gamble(u64),
}

#[derive(Clone, Default, Deserialize, Hash, PartialEq, Serialize)]
#[serde(rename = "Tally")]
pub(super) struct New {
    bonus: Option<u64>,
    pub(super) summary: Summary,
}

#[derive(Clone, Deserialize, Hash, PartialEq, Serialize)]
pub(super) enum NewCommand {
    Add { text: String, weight: Option<u64>, id: u64 },
    Reward(u64),
    Gamble(u64),
}

impl Summary {
    fn record(&mut self, id: u64, kind: Kind, bonus: u64, context: &Context) -> Reply {
        let time = context.time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let time_us = u64::try_from(time.as_micros()).expect("the log's time has 64 bits");
        let (before, version, random) = (self.digest, context.version, context.random());
        let inputs = [before, id, kind as u64, bonus, time_us, version.into(), random];
        self.count += 1;
        self.digest = hash_bytes(inputs.map(u64::to_le_bytes).as_flattened());
        let unfit = match context.random() % 4 {
            0 if kind == Kind::Gamble => Some(None),
            1 | 2 if kind == Kind::Gamble => Some(Some("x".repeat(VALUE_BYTES_MAX))),
            _ => None,
        };
        Reply { id, kind: kind as u8, after: *self, before, time_us, version, random, unfit }
    }
}

impl App for Old {
    type Command = OldCommand;
    type Reply = Reply;

    const KEY_LIFETIME: Duration = Duration::from_micros(KEY_LIFETIME_US);
    const KEY_BYTES_MAX: u64 = KEY_BYTES_MAX;
    const DOUBLE_CHECK: bool = false;

    fn apply(&mut self, command: OldCommand, context: Context) -> Reply {
        let (id, kind) = match command {
            OldCommand::Add { id, .. } => (id, Kind::Add),
            OldCommand::Gamble(id) => (id, Kind::Gamble),
        };
        self.summary.record(id, kind, 0, &context)
    }
}

impl App for New {
    type Command = NewCommand;
    type Reply = Reply;

    const VERSION: u16 = 2;
    const KEY_LIFETIME: Duration = Old::KEY_LIFETIME;
    const KEY_BYTES_MAX: u64 = KEY_BYTES_MAX * 2;
    // The check must change no result, so nodes with it and without it must agree.
    const DOUBLE_CHECK: bool = true;

    fn apply(&mut self, command: NewCommand, context: Context) -> Reply {
        let (id, kind) = match command {
            NewCommand::Add { id, weight: None, .. } => (id, Kind::Add),
            NewCommand::Add { id, .. } => (id, Kind::Weighted),
            NewCommand::Reward(id) => (id, Kind::Reward),
            NewCommand::Gamble(id) => (id, Kind::Gamble),
        };
        if context.version >= 2 {
            *self.bonus.get_or_insert(0) += id;
        }
        self.summary.record(id, kind, self.bonus.unwrap_or(0), &context)
    }

    fn since(command: &NewCommand) -> u16 {
        match command {
            NewCommand::Add { weight: None, .. } | NewCommand::Gamble(_) => 1,
            NewCommand::Add { .. } | NewCommand::Reward(_) => 2,
        }
    }
}

impl Operation {
    /// The first version that has this command.
    pub(super) const fn since(self) -> u16 {
        match self.kind {
            Kind::Add | Kind::Gamble => 1,
            Kind::Weighted | Kind::Reward => 2,
        }
    }

    /// Encodes the call in a program that has its command.
    pub(super) fn call(self, version: u16) -> Result<Call, CallError> {
        let Self { id, kind, key, padding } = self;
        let (key, text) = (key.map(u64::to_le_bytes), "t".repeat(padding));
        let key = key.as_ref().map(|it| &it[..]);
        let command = match kind {
            Kind::Add if version == 1 => {
                return Call::new::<Old>(&OldCommand::Add { id, text }, key);
            }
            Kind::Gamble if version == 1 => return Call::new::<Old>(&OldCommand::Gamble(id), key),
            Kind::Add => NewCommand::Add { text, weight: None, id },
            Kind::Weighted => NewCommand::Add { text, weight: Some(id), id },
            Kind::Reward => NewCommand::Reward(id),
            Kind::Gamble => NewCommand::Gamble(id),
        };
        Call::new::<New>(&command, key)
    }
}

pub(super) fn caller(version: u16, limits: Limits) -> Caller {
    if version == 1 { Caller::new::<Old>(limits) } else { Caller::new::<New>(limits) }
}
