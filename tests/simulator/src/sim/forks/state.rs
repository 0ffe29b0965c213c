//! The state machine of the fork scenario, in memory or on disk.

use std::{cell::Cell, io, mem, path::Path};

use bytes::Buf;
use replicated_log::{
    Applied, CheckpointError, Chunks, IndexSet, Marker, Sink, StateMachine, Unsupported,
};

use super::{database::Database, histories::Tip, sharing::SHARING_LEVEL};
use crate::sim::trace::hash_bytes;

thread_local! {
    /// The host on which the code is running. A loader has no other way to know.
    pub(super) static HOST: Cell<Host> = Cell::default();
}

/// The behavior of the state machine on one host.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Host {
    /// Whether the state is canonical and has a hash. Forked histories would rightly differ in both.
    pub(super) is_compared: bool,
    pub(super) build: Build,
    pub(super) copy_flip: Option<CopyFlip>,
    /// Whether any version of this run shares entries, so that no command is live.
    pub(super) may_share: bool,
    /// Whether this one does.
    pub(super) is_upgraded: bool,
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Build {
    #[default]
    Right,
    /// It counts some commands twice.
    Diverging,
    /// Its loader drops the count.
    Lossy,
}

/// The moment at which faulty memory damages a copy of the state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum CopyFlip {
    OnLoad,
    OnApply,
}

#[derive(Clone, Copy, Debug, Default)]
struct Values {
    /// A running hash of the entries. It stands for the outcomes, which nodes compare as they apply.
    hash: u64,
    /// The number of commands and markers, which only checkpoints show.
    count: u64,
}

/// Those values, and the commands that a client could read.
#[derive(Debug, Default)]
pub(super) struct State<const IS_ON_DISK: bool> {
    /// The values that readers and clones see.
    committed: Values,
    values: Values,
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
    const fn new(values: Values, live: Vec<u64>, database: Option<Database>) -> Self {
        Self { committed: values, values, live, database, wants_sync: true }
    }

    /// Whether readers see the fold of this history.
    pub(super) const fn is_at(&self, tip: Tip) -> bool {
        self.committed.hash == tip.state && self.committed.count == tip.count
    }

    /// Flips bits of the count and of the hash.
    pub(super) const fn damage(&mut self, [count, hash]: [u64; 2]) {
        self.values = Values { hash: self.values.hash ^ hash, count: self.values.count ^ count };
        self.committed = self.values;
    }

    fn add(&mut self, command: &[u8]) {
        let Host { build, copy_flip, .. } = HOST.get();
        let diverges = build == Build::Diverging && command.first().is_some_and(|byte| *byte < 32);
        let flipped = u64::from(copy_flip == Some(CopyFlip::OnApply)) << 40;
        let count = self.values.count.wrapping_add(1 + u64::from(diverges) + flipped);
        self.values = Values { hash: next_hash(self.values.hash, command), count };
        if !IS_ON_DISK {
            self.committed = self.values;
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
        let has_live = !IS_ON_DISK && !HOST.get().may_share;
        self.live.extend((has_live && !command[0].is_multiple_of(4)).then_some(index));
        Ok(Applied::new(hash_bytes(command)))
    }

    fn pass(&mut self, _: u64, marker: Marker) {
        self.add(&[]);
        self.wants_sync |= marker == Marker::Checkpoint;
    }

    fn flush(&mut self, index: u64) -> io::Result<()> {
        let database = self.database.as_ref().expect("a snapshot is read-only");
        database.commit([index, self.values.hash, self.values.count])?;
        // Some syncs are left out, so that a database can be older than its checkpoint.
        if mem::take(&mut self.wants_sync) && !self.values.hash.is_multiple_of(4) {
            database.0.sync_data()?;
        }
        self.committed = self.values;
        Ok(())
    }

    fn reopen(directory: &Path) -> io::Result<Option<(Self, u64)>> {
        let database = Database::open(directory)?;
        let [index, hash, count] = database.read()?;
        Ok(Some((Self::new(Values { hash, count }, Vec::new(), Some(database)), index)))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), wal::Error> {
        out.write(&Vec::from_iter(
            [&self.committed.hash, &self.committed.count]
                .into_iter()
                .chain(&self.live)
                .flat_map(|number| number.to_le_bytes()),
        ))
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let database = IS_ON_DISK.then(|| Database::open(chunks.directory())).transpose();
        let (database, bytes) = (database.map_err(CheckpointError::Database)?, chunks.concat()?);
        let mut numbers = bytes.chunks(8).map(|mut number| number.get_u64_le());
        let [hash, count] = [(); 2].map(|()| numbers.next().expect("a node wrote valid data"));
        let count = match HOST.get() {
            Host { build: Build::Lossy, .. } => 0,
            Host { copy_flip: Some(CopyFlip::OnLoad), .. } => count ^ 1 << 41,
            Host { .. } => count,
        };
        Ok(Self::new(Values { hash, count }, numbers.collect(), database))
    }

    fn is_canonical(&self, _: u16) -> bool {
        HOST.get().is_compared
    }

    fn may_use_reserve(command: &[u8]) -> bool {
        let Host { may_share, is_upgraded, .. } = HOST.get();
        assert!(
            !is_upgraded || command.len() == size_of::<u64>(),
            "a shared entry is taken for a command"
        );
        may_share && command[0].is_multiple_of(16)
    }

    fn shares_entries(level: u16) -> bool {
        HOST.get().is_upgraded && level >= SHARING_LEVEL
    }

    fn hash(&self) -> Option<u64> {
        HOST.get().is_compared.then_some(self.values.hash)
    }

    fn live(&self) -> IndexSet {
        // A third of the entries are bulk data, which has history files of its own.
        let lane =
            |is_bulk| self.live.iter().copied().filter(move |it| it.is_multiple_of(3) == is_bulk);
        IndexSet::with_bulk(lane(false).collect(), lane(true).collect())
    }

    fn difference(&self, _: &Self) -> Option<String> {
        None
    }
}
