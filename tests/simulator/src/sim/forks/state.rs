//! The state machine of the fork scenario.

use bytes::Buf;
use replicated_log::{Applied, CheckpointError, Chunks, IndexSet, Sink, StateMachine, Unsupported};

use crate::sim::trace::hash_bytes;

/// A running hash of the commands, and the commands that a client could read.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    hash: u64,
    pub(super) live: Vec<u64>,
}

impl StateMachine for State {
    type Outcome = ();
    type Event = ();

    fn apply(&mut self, index: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        self.hash = hash_bytes(&[&self.hash.to_le_bytes(), command].concat());
        // A quarter of the commands are never live, so that the history files have gaps.
        self.live.extend((!command[0].is_multiple_of(4)).then_some(index));
        Ok(Applied::new(()))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), wal::Error> {
        out.write(&Vec::from_iter(
            [&self.hash].into_iter().chain(&self.live).flat_map(|number| number.to_le_bytes()),
        ))
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let bytes = chunks.concat()?;
        let mut numbers = bytes.chunks(8).map(|mut number| number.get_u64_le());
        Ok(Self { hash: numbers.next().expect("a node wrote valid data"), live: numbers.collect() })
    }

    fn live(&self) -> IndexSet {
        // A third of the entries are bulk data, which has history files of its own.
        let lane =
            |is_bulk| self.live.iter().copied().filter(move |it| it.is_multiple_of(3) == is_bulk);
        IndexSet::with_bulk(lane(false).collect(), lane(true).collect())
    }
}
