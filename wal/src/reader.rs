//! Reads entries on any thread: recent ones from memory, older ones from segment files.
//!
//! Invariants:
//! - data from disk has passed its checksum (F19);
//! - a read returns entries from the log as it was when the read began.

pub(crate) mod fetch;
pub(crate) mod pinned;
pub(crate) mod positions;
mod scan;

use std::{ops::ControlFlow, sync::Arc};

use bytes::Bytes;

use crate::{
    Entry, EntryRef, Error, FaultyKind, FaultyRange, RepairError,
    format::cursor::len_u64,
    reader::{
        fetch::{Extent, try_spend},
        scan::Buffer,
    },
    shared_view::{Plan, Shared},
};

/// A read of fewer entries or bytes gains nothing from the checksums of whole batches.
const SCAN_ENTRIES_MIN: u64 = 64;
const SCAN_BYTES_MIN: usize = 64 * 1024;
/// A scan locates entries in steps, which limits its memory and its time under the lock.
const SCAN_STEP_BYTES: usize = 4 << 20;
/// The bytes that a scan reads entry by entry after a surprise.
const DETOUR_BYTES: usize = SCAN_BYTES_MIN / 2;

/// Reads entries from any thread. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Reader {
    shared: Arc<Shared>,
}

/// Log statistics.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Stats {
    /// Segments in use.
    pub segments: usize,
    /// Preallocated segments.
    pub spare_segments: usize,
    /// Entries that the log holds and cannot read.
    pub faulty_entries: u64,
}

impl Reader {
    pub(crate) const fn new(shared: Arc<Shared>) -> Self {
        Self { shared }
    }

    pub(crate) const fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Reads consecutive entries in `first..=last`: at most `bytes_max` bytes (32 per entry plus its payload), but
    /// at least one entry. Empty if `first` does not exist.
    ///
    /// # Errors
    /// [`Error::Purged`] if `first` was purged, and [`Error::Faulty`] if it is corrupt. Also fails on an I/O error
    /// or if the log is poisoned.
    pub fn read(&self, first: u64, last: u64, bytes_max: usize) -> Result<Vec<Entry>, Error> {
        let Plan { on_disk, in_memory } = self.plan(first, last, bytes_max)?;
        let mut entries = Vec::new();
        let mut budget = bytes_max;
        for mut extent in on_disk {
            if extent.count() >= SCAN_ENTRIES_MIN && budget >= SCAN_BYTES_MIN {
                let (mut next, bytes_max) = (extent.first(), budget);
                let mut keep = |entry: EntryRef<'_>, buffer: &Bytes| {
                    if !try_spend(&mut budget, entry.payload, &entries) {
                        return ControlFlow::Break(());
                    }
                    entries.push(entry.to_entry(buffer));
                    ControlFlow::Continue(())
                };
                if extent.scan(&mut Buffer::default(), bytes_max, &mut next, &mut keep).is_break() {
                    return Ok(entries);
                } else if next > extent.run().last {
                    continue;
                }
                extent = extent.after(next - extent.first());
            }
            let before = entries.len();
            match extent.read(&mut budget, &mut entries) {
                Ok(true) => {}
                Ok(false) => return Ok(entries),
                Err(Error::Damaged { path, offset, damage }) => {
                    let faulty = self.mark(&extent, entries.len() - before);
                    if entries.is_empty() {
                        return Err(faulty.unwrap_or(Error::Damaged { path, offset, damage }));
                    }
                    // Return the entries before the damaged one; the next read reports the error.
                    return Ok(entries);
                }
                Err(error) => return Err(error),
            }
        }
        for entry in in_memory {
            if !try_spend(&mut budget, &entry.payload, &entries) {
                break;
            }
            entries.push(entry);
        }
        Ok(entries)
    }

    /// Lends the entries in `first..=last` to `visit` in order, until it breaks or the log ends. This is faster than
    /// [`Reader::read`], and needs little memory. If the log is truncated meanwhile, the scan may continue with the
    /// new entries.
    ///
    /// # Errors
    /// As [`Reader::read`], for the first entry that was not visited.
    pub fn scan<B>(
        &self,
        first: u64,
        last: u64,
        mut visit: impl FnMut(EntryRef<'_>) -> ControlFlow<B>,
    ) -> Result<ControlFlow<B>, Error> {
        let (mut next, mut buffer) = (first, Buffer::default());
        loop {
            let Plan { on_disk, mut in_memory } = self.plan(next, last, SCAN_STEP_BYTES)?;
            if let Some(extent) = on_disk.first() {
                let flow =
                    extent.scan(&mut buffer, usize::MAX, &mut next, &mut |entry, _| visit(entry));
                if flow.is_break() {
                    return Ok(flow);
                } else if next > extent.run().last {
                    continue;
                }
                in_memory = self.read(next, last, DETOUR_BYTES)?;
            }
            let flow = in_memory.iter().map(EntryRef::from).try_for_each(&mut visit);
            if flow.is_break() || in_memory.is_empty() {
                return Ok(flow);
            }
            next += len_u64(in_memory.len());
        }
    }

    fn plan(&self, first: u64, last: u64, bytes_max: usize) -> Result<Plan, Error> {
        let view = self.shared.lock();
        if view.poisoned {
            return Err(Error::Poisoned);
        }
        let (base, _) = view.terms.base;
        if (1..=base).contains(&first) {
            return Err(Error::Purged { index: first, first: base + 1 });
        }
        view.plan(first, last, bytes_max).map_err(|range| Error::Faulty { index: first, range })
    }

    /// Marks an entry of `extent` as faulty. `done` is the number of entries read before it.
    fn mark(&self, extent: &Extent, done: usize) -> Option<Error> {
        let index = extent.first() + len_u64(done);
        let range = self.shared.lock().found_faulty(index, extent)?;
        Some(Error::Faulty { index, range })
    }

    /// The faulty ranges, ascending; [`FaultyKind::EndUnknown`](crate::FaultyKind) comes last.
    #[must_use]
    pub fn faulty(&self) -> Vec<FaultyRange> {
        self.shared.lock().terms.faulty.list()
    }

    /// Checks that [`Op::Repair`](crate::Op::Repair) may replace a lost entry with this one.
    ///
    /// # Errors
    /// If the index is not faulty, the term does not match, or the entry is invalid.
    pub fn can_repair(&self, entry: &Entry) -> Result<(), RepairError> {
        self.shared.lock().can_repair(entry)
    }

    /// The entry at `index`, if the log holds it.
    ///
    /// # Errors
    /// As [`Reader::read`].
    pub fn entry(&self, index: u64) -> Result<Option<Entry>, Error> {
        Ok(self.read(index, index, 0)?.pop())
    }

    /// The entry at `index`, if it is in memory. This never waits for the disk.
    #[must_use]
    pub fn cached_entry(&self, index: u64) -> Option<Entry> {
        let view = self.shared.lock();
        (!view.poisoned && index > view.terms.base.0).then_some(())?;
        view.plan(index, index, 0).ok()?.in_memory.pop()
    }

    /// The term of the entry at `index`, including the last purged one; 0 at index 0. `None` for earlier purged
    /// entries, past the end, or for a faulty entry of unknown term.
    #[must_use]
    pub fn term_of(&self, index: u64) -> Option<u64> {
        self.shared.lock().terms.term_of(index)
    }

    /// Returns the log's statistics.
    #[must_use]
    pub fn stats(&self) -> Stats {
        let view = self.shared.lock();
        let faulty = view.terms.faulty.list().into_iter();
        let faulty = faulty.filter(|range| range.kind != FaultyKind::EndUnknown);
        Stats {
            segments: view.used.len(),
            spare_segments: view.spares,
            faulty_entries: faulty.map(|range| range.last - range.first + 1).sum(),
        }
    }

    /// A few ascending indexes that include the last one of each segment. A checkpoint entry ends its segment, so this
    /// finds those entries without a scan.
    #[doc(hidden)]
    #[must_use]
    pub fn segment_ends(&self) -> Vec<u64> {
        self.shared.lock().positions.run_ends()
    }

    /// First and last index; the last is one below the first when the log is empty.
    #[must_use]
    pub fn bounds(&self) -> (u64, u64) {
        let view = self.shared.lock();
        (view.terms.base.0 + 1, view.terms.last.0)
    }
}
