//! The typed front: [`App`], and the state machine and the step machine that run one.
//!
//! | Module | Job |
//! |---|---|
//! | `encoding` | Named, canonical CBOR for the application's types |
//! | `request` | The commands that go into the log |
//! | `machine` | The [`StateMachine`](crate::StateMachine) around an `App`, with its `sessions`, `keys` and `undo` |
//! | `double_check` | The checks of a debug build |
//! | `caller` | The retries of calls, without threads or clocks |
//! | `replicated` | The handle, which runs both on tokio |

mod caller;
mod double_check;
mod encoding;
mod error;
mod keys;
mod machine;
#[cfg(feature = "tokio")]
mod replicated;
mod request;
mod sessions;
#[cfg(feature = "tokio")]
mod shape;
mod undo;

use std::{
    cell::Cell,
    hash::Hash,
    time::{Duration, SystemTime},
};

use replication::LINEAGE_LEVEL;
use serde::{Serialize, de::DeserializeOwned};

#[cfg(feature = "tokio")]
pub use self::replicated::Replicated;
pub use self::{
    caller::{Call, Caller, Limits, Next, Response},
    error::{CallError, Cause},
    machine::{Machine, Outcome},
    sessions::{Refusal, Stored},
};

/// The largest encoded size of a command or a reply of an [`App`].
pub const VALUE_BYTES_MAX: usize = 65_000;

/// A state, a command or a reply of an [`App`]. Any type with these traits is one.
///
/// Nothing is hashed. `Hash` is required because `HashMap`, `HashSet` and floats lack it, and they can make nodes differ.
pub trait Data:
    Clone + Hash + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

impl<T> Data for T where
    T: Clone + Hash + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

/// A struct that every node keeps identical, by applying the same commands in the same order. It starts as its `Default`.
///
/// A `HashMap` does not compile, because each node would iterate over it in another order:
///
/// ```compile_fail,E0277
/// # use replicated_log::{App, Context};
/// #[derive(Clone, Default, PartialEq, serde::Serialize, serde::Deserialize)]
/// #[derive(Hash)] // The trait `Hash` is not implemented for `HashMap`.
/// struct Names(std::collections::HashMap<u64, u64>);
/// # impl App for Names {
/// #     type Command = u64;
/// #     type Reply = ();
/// #     fn apply(&mut self, id: u64, _: Context) { self.0.insert(id, id); }
/// # }
/// ```
///
/// Neither does it without the derive:
///
/// ```compile_fail,E0277
/// # use replicated_log::{App, Context};
/// #[derive(Clone, Default, PartialEq, serde::Serialize, serde::Deserialize)]
/// struct Names(std::collections::HashMap<u64, u64>);
/// # impl App for Names {
/// #     type Command = u64;
/// #     type Reply = ();
/// #     fn apply(&mut self, id: u64, _: Context) { self.0.insert(id, id); }
/// # }
/// ```
///
/// Use a `BTreeMap`:
///
/// ```
/// # use replicated_log::{App, Context};
/// #[derive(Clone, Default, Hash, PartialEq, serde::Serialize, serde::Deserialize)]
/// struct Names(std::collections::BTreeMap<u64, u64>);
/// # impl App for Names {
/// #     type Command = u64;
/// #     type Reply = ();
/// #     fn apply(&mut self, id: u64, _: Context) { self.0.insert(id, id); }
/// # }
/// ```
pub trait App: Data + Default {
    /// A request to change the state, usually an enum.
    type Command: Data;
    /// The result of a command. To refuse a command, return a reply that says so, such as a `Result`.
    type Reply: Data;

    /// The version of this program, from 1. Raise it when you add a command or a field, or change what `apply` does.
    const VERSION: u16 = 1;

    /// The time for which `call_once` remembers a key.
    const KEY_LIFETIME: Duration = Duration::from_hours(24);

    /// The size of all remembered keys from which `call_once` refuses new ones. A key takes 36 bytes and its reply.
    const KEY_BYTES_MAX: u64 = 64 << 20;

    /// Whether each command is also applied to a stored copy of the state, and the results are compared. That finds
    /// clocks, random numbers and fields that are not stored. It pauses while the state is larger than 16 KiB.
    const DOUBLE_CHECK: bool = cfg!(debug_assertions);

    /// Applies a command. It runs on every node, and again after a restart, so it must depend only on its arguments and
    /// have no other effect.
    fn apply(&mut self, command: Self::Command, context: Context) -> Self::Reply;

    /// Returns the first version that understands this command. A call waits until all nodes run that version.
    fn since(_command: &Self::Command) -> u16 {
        Self::VERSION
    }
}

/// The circumstances of a command, which are the same on every node and in every replay.
#[derive(Debug)]
#[non_exhaustive]
pub struct Context {
    /// The cluster's time. It never steps back, and several commands can have the same.
    pub time: SystemTime,
    /// The [`App::VERSION`] that all nodes run. It never steps back.
    pub version: u16,
    random: Cell<u64>,
}

impl Context {
    /// Creates a context for a unit test of [`App::apply`].
    #[must_use]
    pub const fn new(time: SystemTime, version: u16) -> Self {
        Self { time, version, random: Cell::new(0) }
    }

    /// Returns the next random number of this command. It is predictable, so put secrets into the command instead.
    pub fn random(&self) -> u64 {
        self.random.update(|state| state.wrapping_add(0x9e37_79b9_7f4a_7c15));
        mix(self.random.get())
    }
}

/// The inputs from which a [`Context`] is made.
#[derive(Clone, Copy, Debug)]
struct Stamp {
    time_us: u64,
    version: u16,
    /// Differs for each command.
    seed: u64,
}

impl Stamp {
    fn context(self) -> Context {
        let time = SystemTime::UNIX_EPOCH + Duration::from_micros(self.time_us);
        Context { time, version: self.version, random: Cell::new(self.seed) }
    }
}

/// The output function of `SplitMix64`. Old logs are replayed with it, so it is no library's generator, which may change.
const fn mix(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}

/// Returns the feature level of an [`App::VERSION`].
#[must_use]
pub const fn level_of(version: u16) -> u16 {
    (LINEAGE_LEVEL - 1).saturating_add(version)
}

/// Returns the version at a feature level, which is 0 until a new cluster has reached its first.
#[must_use]
pub const fn version_at(level: u16) -> u16 {
    level.saturating_sub(LINEAGE_LEVEL - 1)
}
