//! Reads the log and the archive of a stopped node, as far as they are readable.

use std::{ops::RangeInclusive, sync::Arc};

use wal::{Archive, Damage, Entry, FaultyKind, Io, Log, Options, Overlay, Recovery, Store};

use crate::{
    StateMachine,
    database::Scratch,
    error::StateError,
    start::{Levels, Start},
};

/// Bytes of entries applied per batch.
const FOLD_BATCH_BYTES: usize = 1 << 20;
/// Entries read per batch.
const READ_BATCH_ENTRIES: usize = 256;

/// A stopped node's files. They are not modified, and no node can start on them meanwhile.
#[derive(Debug)]
pub struct StoppedLog {
    pub recovery: Recovery,
    pub store: Store,
    /// The log, which stays open and locked as long as its data is read.
    _log: Log,
}

impl StoppedLog {
    /// Recovers the log as a start would. The overlay takes the writes.
    pub fn open(overlay: Overlay) -> Result<Self, wal::Error> {
        let io: Arc<dyn Io> = Arc::new(overlay);
        let options = Options { spare_segments: 0, ..Options::default() };
        let (log, recovery) = Log::open(Arc::clone(&io), options.clone())?;
        let store = Store { archive: archive(&io, &recovery, &options)?, reader: log.reader() };
        Ok(Self { recovery, store, _log: log })
    }

    /// Loads the newest readable checkpoint.
    pub fn start<S: StateMachine>(
        &self,
        initial: S,
        levels: Levels,
    ) -> Result<Start<S>, StateError> {
        Start::read(
            &self.store.archive,
            self.recovery.first_index..=self.recovery.last.0,
            initial,
            levels,
            &Scratch::default(),
        )
    }

    /// The indexes that remain to be applied to `start`. A recovery can skip only those.
    pub const fn after<S>(&self, start: &Start<S>) -> RangeInclusive<u64> {
        start.at.index.0 + 1..=self.recovery.last.0
    }

    /// The first entry of the log's damaged tail, if it has one.
    pub fn damaged_tail(&self) -> Option<u64> {
        let mut faulty = self.recovery.faulty.iter();
        faulty.find(|range| range.kind == FaultyKind::EndUnknown).map(|range| range.first)
    }

    /// Returns some entries from `first` on, or the last index of the unreadable range that begins there.
    pub fn read_from(&self, first: u64) -> Result<Result<Vec<Entry>, u64>, StateError> {
        let last = self.recovery.last.0;
        match self.store.reader.read(first, last, FOLD_BATCH_BYTES) {
            Ok(entries) if !entries.is_empty() => Ok(Ok(entries)),
            Err(wal::Error::Faulty { range, .. }) => Ok(Err(range.last.min(last))),
            Err(error) if !is_damage(&error) => Err(error.into()),
            Ok(_) | Err(_) => Ok(Err(first)),
        }
    }

    /// Reads the next batch of these ascending indexes. An entry that the disk cannot read is `None`.
    pub fn next_batch(
        &self,
        indexes: &mut impl Iterator<Item = u64>,
    ) -> Result<Vec<(u64, Option<Entry>)>, wal::Error> {
        let batch: Vec<u64> = indexes.take(READ_BATCH_ENTRIES).collect();
        let mut entries = self.pick(&batch)?;
        if entries.is_none() {
            // One of these entries is corrupt: read them one by one to find out which.
            let each = batch.iter().map(|index| self.pick(&[*index]));
            let each = each.collect::<Result<Vec<_>, _>>()?;
            entries = Some(each.into_iter().flatten().flatten().collect());
        }
        let mut entries = entries.into_iter().flatten().peekable();
        Ok(batch
            .into_iter()
            .map(|index| (index, entries.next_if(|entry| entry.index == index)))
            .collect())
    }

    /// Reads the entries at these indexes. Returns `None` if any is corrupt.
    fn pick(&self, indexes: &[u64]) -> Result<Option<Vec<Entry>>, wal::Error> {
        match self.store.pick(indexes) {
            Err(error) if is_damage(&error) => Ok(None),
            picked => picked.map(Some),
        }
    }
}

/// Opens the archive. If it is unreadable, uses an empty one, which suffices for a log that starts at the first
/// entry.
fn archive(
    io: &Arc<dyn Io>,
    recovery: &Recovery,
    options: &Options,
) -> Result<Archive, wal::Error> {
    match Archive::open(Arc::clone(io), recovery.identity, options) {
        Err(wal::Error::Damaged { damage, .. }) if damage != Damage::Misplaced => {
            // The removal reaches only the overlay.
            Archive::remove(&**io)?;
            Archive::open(Arc::clone(io), recovery.identity, options)
        }
        opened => opened,
    }
}

const fn is_damage(error: &wal::Error) -> bool {
    matches!(
        error,
        wal::Error::Damaged { .. } | wal::Error::Faulty { .. } | wal::Error::Rotten { .. }
    )
}
