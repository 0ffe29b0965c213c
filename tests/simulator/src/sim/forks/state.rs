//! The state machine of the fork scenario, in memory or on disk.

use std::{io, mem, path::Path};

use bytes::Buf;
use replicated_log::{
    Applied, CheckpointError, Chunks, IndexSet, Marker, Sink, StateMachine, Unsupported,
};

use super::database::Database;
use crate::sim::trace::hash_bytes;

/// A running hash of the entries, and the commands that a client could read.
#[derive(Debug, Default)]
pub(super) struct State<const IS_ON_DISK: bool> {
    /// The hash that readers and clones see.
    pub(super) committed: u64,
    hash: u64,
    pub(super) live: Vec<u64>,
    /// `None` in a clone.
    database: Option<Database>,
    wants_sync: bool,
}

/// The hash after a command. A marker counts as an empty one.
pub(super) fn next_hash(hash: u64, command: &[u8]) -> u64 {
    hash_bytes(&[&hash.to_le_bytes(), command].concat())
}

impl<const IS_ON_DISK: bool> State<IS_ON_DISK> {
    const fn new(hash: u64, live: Vec<u64>, database: Option<Database>) -> Self {
        Self { committed: hash, hash, live, database, wants_sync: true }
    }

    fn add(&mut self, command: &[u8]) {
        self.hash = next_hash(self.hash, command);
        if !IS_ON_DISK {
            self.committed = self.hash;
        }
    }
}

impl<const IS_ON_DISK: bool> Clone for State<IS_ON_DISK> {
    fn clone(&self) -> Self {
        Self::new(self.committed, self.live.clone(), None)
    }
}

impl<const IS_ON_DISK: bool> StateMachine for State<IS_ON_DISK> {
    type Outcome = u64;
    type Event = ();

    const IS_ON_DISK: bool = IS_ON_DISK;

    fn apply(&mut self, index: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        self.add(command);
        // A quarter of the commands are never live, so that the history files have gaps.
        self.live.extend((!IS_ON_DISK && !command[0].is_multiple_of(4)).then_some(index));
        Ok(Applied::new(hash_bytes(command)))
    }

    fn pass(&mut self, _: u64, marker: Marker) {
        self.add(&[]);
        self.wants_sync |= marker == Marker::Checkpoint;
    }

    fn flush(&mut self, index: u64) -> io::Result<()> {
        let database = self.database.as_ref().expect("a snapshot is read-only");
        database.commit(index, self.hash)?;
        // Some syncs are left out, so that a database can be older than its checkpoint.
        if mem::take(&mut self.wants_sync) && !self.hash.is_multiple_of(4) {
            database.0.sync_data()?;
        }
        self.committed = self.hash;
        Ok(())
    }

    fn reopen(directory: &Path) -> io::Result<Option<(Self, u64)>> {
        let database = Database::open(directory)?;
        let (index, hash) = database.read()?;
        Ok(Some((Self::new(hash, Vec::new(), Some(database)), index)))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), wal::Error> {
        out.write(&Vec::from_iter(
            [&self.committed].into_iter().chain(&self.live).flat_map(|number| number.to_le_bytes()),
        ))
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let database = IS_ON_DISK.then(|| Database::open(chunks.directory())).transpose();
        let (database, bytes) = (database.map_err(CheckpointError::Database)?, chunks.concat()?);
        let mut numbers = bytes.chunks(8).map(|mut number| number.get_u64_le());
        Ok(Self::new(numbers.next().expect("a node wrote valid data"), numbers.collect(), database))
    }

    fn live(&self) -> IndexSet {
        // A third of the entries are bulk data, which has history files of its own.
        let lane =
            |is_bulk| self.live.iter().copied().filter(move |it| it.is_multiple_of(3) == is_bulk);
        IndexSet::with_bulk(lane(false).collect(), lane(true).collect())
    }
}
