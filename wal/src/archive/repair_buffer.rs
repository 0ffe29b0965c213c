//! In-memory buffer of history entries repaired from other nodes, held until compaction writes them.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{
    collections::BTreeMap,
    ops::RangeInclusive,
    sync::{Mutex, MutexGuard, PoisonError},
};

use crate::{Entry, format::cursor::len_u64, reader::fetch::entry_bytes};

/// The repaired entries.
#[derive(Debug, Default)]
pub(super) struct RepairBuffer {
    waiting: Mutex<Buffered>,
}

#[derive(Debug, Default)]
struct Buffered {
    entries: BTreeMap<u64, Entry>,
    bytes: u64,
}

impl RepairBuffer {
    /// Buffers an entry. Returns false if it is corrupt or the buffer is full.
    pub(super) fn insert(&self, entry: Entry, bytes_max: u64) -> bool {
        let mut waiting = self.lock();
        let bytes = waiting.bytes.saturating_add(len_u64(entry_bytes(&entry)));
        if bytes > bytes_max || !entry.is_intact() {
            return false;
        }
        if waiting.entries.insert(entry.index, entry).is_none() {
            waiting.bytes = bytes;
        }
        true
    }

    pub(super) fn get(&self, index: u64) -> Option<Entry> {
        self.lock().entries.get(&index).cloned()
    }

    /// Whether the index of any entry in this range satisfies `holds`.
    pub(super) fn any(&self, range: RangeInclusive<u64>, holds: impl Fn(u64) -> bool) -> bool {
        !range.is_empty() && self.lock().entries.range(range).any(|(&index, _)| holds(index))
    }

    /// Drops entries that are in a file by now, or dead.
    pub(super) fn forget(&self, is_settled: impl Fn(u64) -> bool) {
        let mut waiting = self.lock();
        waiting.entries.retain(|index, _| !is_settled(*index));
        waiting.bytes = waiting.entries.values().map(|entry| len_u64(entry_bytes(entry))).sum();
    }

    fn lock(&self) -> MutexGuard<'_, Buffered> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
