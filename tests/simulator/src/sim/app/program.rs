//! The production `Machine` of either version as one type, so that the node's code is compiled only once for both.

use std::cell::Cell;

use bytes::Bytes;
use replicated_log::{
    Applied, CheckpointError, Chunks, IndexSet, Marker, Sink, StateMachine, Times, Unsupported,
    app::{self, Machine},
};

use super::versions::{New, Old, Reply, Summary};

thread_local! {
    /// The version on the host whose code is running. A loader has no other way to know.
    pub(super) static VERSION: Cell<u16> = const { Cell::new(1) };
}

pub(super) type Outcome = app::Outcome<Reply>;

#[derive(Clone, Debug)]
pub(super) enum Program {
    Old(Machine<Old>),
    New(Machine<New>),
}

/// Evaluates an expression with the machine of either version.
macro_rules! either {
    ($program:expr, $machine:ident => $result:expr) => {
        match $program {
            Program::Old($machine) => $result,
            Program::New($machine) => $result,
        }
    };
}

/// Calls an associated function of the running version.
macro_rules! running {
    ($function:ident($argument:expr)) => {
        if VERSION.get() == 1 {
            Machine::<Old>::$function($argument)
        } else {
            Machine::<New>::$function($argument)
        }
    };
}

impl Program {
    pub(super) fn initial() -> Self {
        if VERSION.get() == 1 {
            Self::Old(Machine::default())
        } else {
            Self::New(Machine::default())
        }
    }

    pub(super) fn summary(&self) -> Summary {
        either!(self, it => it.state().summary)
    }

    pub(super) const fn version(&self) -> u16 {
        either!(self, it => it.version())
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        either!(self, it => it.to_bytes()).expect("both states have an encoding")
    }
}

impl StateMachine for Program {
    type Outcome = Outcome;
    type Event = ();

    const FLOOR_LEVEL: u16 = Machine::<Old>::FLOOR_LEVEL;

    fn apply(
        &mut self,
        index: u64,
        time_us: u64,
        bytes: &[u8],
    ) -> Result<Applied<Self>, Unsupported> {
        let (outcome, weight) =
            either!(self, it => it.apply(index, time_us, bytes).map(|it| (it.outcome, it.weight)))?;
        let mut applied = Applied::new(outcome);
        applied.weight = weight;
        Ok(applied)
    }

    fn pass(&mut self, index: u64, marker: Marker) {
        either!(self, it => it.pass(index, marker));
    }

    fn check_commands(&self, commands: &mut dyn Iterator<Item = Bytes>) -> Result<(), Unsupported> {
        either!(self, it => it.check_commands(commands))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), wal::Error> {
        either!(self, it => it.write_checkpoint(out))
    }

    fn read_checkpoint(chunks: Chunks<'_>, level: u16) -> Result<Self, CheckpointError> {
        if VERSION.get() == 1 {
            Machine::read_checkpoint(chunks, level).map(Self::Old)
        } else {
            Machine::read_checkpoint(chunks, level).map(Self::New)
        }
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        match (self, loaded) {
            (Self::Old(own), Self::Old(loaded)) => own.difference(loaded),
            (Self::New(own), Self::New(loaded)) => own.difference(loaded),
            _ => unreachable!("a process has one version"),
        }
    }

    fn is_canonical(&self, level: u16) -> bool {
        either!(self, it => it.is_canonical(level))
    }

    fn shares_entries(level: u16) -> bool {
        running!(shares_entries(level))
    }

    fn hash(&self) -> Option<u64> {
        either!(self, it => it.hash())
    }

    fn live(&self) -> IndexSet {
        either!(self, it => it.live())
    }

    fn times(&self) -> Times {
        either!(self, it => it.times())
    }

    fn describe(command: &[u8]) -> String {
        running!(describe(command))
    }

    fn may_use_reserve(command: &[u8]) -> bool {
        running!(may_use_reserve(command))
    }
}
