//! One file of the simulated disk, with its synced and unsynced sectors.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    io::ErrorKind,
    ops::Range,
    sync::Arc,
};

use super::{
    SECTOR_BYTES, eio,
    random::{Random, hash, mix, to_usize},
};

pub(super) const SECTOR: u64 = SECTOR_BYTES as u64;

const ZEROS: [u8; SECTOR_BYTES] = [0; SECTOR_BYTES];

/// A sector's contents, shared between copies. All-zero sectors are represented as `None`.
pub(super) type Sector = Arc<Block>;

#[derive(Debug)]
pub(super) struct Block {
    bytes: [u8; SECTOR_BYTES],
    hash: u64,
}

/// The version of unsynced data that survives a crash.
#[derive(Clone, Copy, Debug)]
pub(super) enum CrashVersion {
    /// The last synced version.
    Old,
    /// The unsynced version with this index.
    Version(usize),
    /// Garbage generated from this seed.
    Garbage(u64),
}

/// A sparse file: sectors that are not stored read as zeros.
#[derive(Clone, Debug, Default)]
pub(super) struct Inode {
    durable: BTreeMap<u64, Sector>,
    /// Each durable sector's previous contents, unless they were zeros.
    previous: BTreeMap<u64, Sector>,
    /// Each version of a sector since the last sync; the last is the one that reads see.
    unsynced: BTreeMap<u64, Vec<Option<Sector>>>,
    /// Cached data that reads see but no sync will write.
    cache_only: BTreeMap<u64, Option<Sector>>,
    /// Sectors that cannot be read until they are written.
    unreadable: BTreeSet<u64>,
    durable_len: u64,
    unsynced_lens: Vec<u64>,
    /// The highest offset ever written, which counts against the disk's capacity.
    pub(super) allocated: u64,
    /// If the file has received space without a write, its sectors of zeros below this offset count as unwritten.
    pub(super) unwritten_end: Option<u64>,
    /// A hash of all durable sectors, updated incrementally.
    hash: u64,
}

impl Inode {
    pub(super) fn len(&self) -> u64 {
        self.unsynced_lens.last().copied().unwrap_or(self.durable_len)
    }

    /// Returns a sector as a read would see it. `None` means all zeros.
    fn current(&self, sector: u64) -> Option<&Sector> {
        if let Some(versions) = self.unsynced.get(&sector) {
            return versions.last().and_then(Option::as_ref);
        }
        if let Some(cached) = self.cache_only.get(&sector) {
            return cached.as_ref();
        }
        self.durable.get(&sector)
    }

    pub(super) fn read(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let end = offset + buffer.len() as u64;
        if end > self.len() {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let sectors = offset / SECTOR..end.div_ceil(SECTOR);
        if self.unreadable.range(sectors).next().is_some() {
            return Err(eio());
        }
        self.copy_to(buffer, offset);
        Ok(())
    }

    /// Returns the whole file, including unreadable sectors.
    pub(super) fn bytes(&self) -> Vec<u8> {
        let mut bytes = vec![0; to_usize(self.len())];
        self.copy_to(&mut bytes, 0);
        bytes
    }

    fn copy_to(&self, buffer: &mut [u8], offset: u64) {
        let sectors = offset / SECTOR..(offset + buffer.len() as u64).div_ceil(SECTOR);
        // Most of a log file is zeros, so visit only the stored sectors.
        buffer.fill(0);
        let durable = self.durable.range(sectors.clone()).map(|(&at, sector)| (at, Some(sector)));
        let cached = self.cache_only.range(sectors.clone()).map(|(&at, s)| (at, s.as_ref()));
        let unsynced = self.unsynced.range(sectors);
        let unsynced = unsynced.map(|(&at, v)| (at, v.last().and_then(Option::as_ref)));
        for (at, sector) in durable.chain(cached).chain(unsynced) {
            copy_sector(buffer, offset, at, sector);
        }
    }

    /// Like `read`, but returns each overwritten sector's previous contents.
    pub(super) fn read_stale(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.read(buffer, offset)?;
        let end = offset + buffer.len() as u64;
        for (&at, sector) in self.previous.range(offset / SECTOR..end.div_ceil(SECTOR)) {
            copy_sector(buffer, offset, at, Some(sector));
        }
        Ok(())
    }

    /// Writes to a disk whose logical sectors consist of `span` sectors each.
    pub(super) fn write(&mut self, bytes: &[u8], offset: u64, span: u64) {
        self.grow(offset + bytes.len() as u64);
        if self.unwritten_end == Some(offset + bytes.len() as u64) {
            self.unwritten_end = Some(offset);
        }
        if is_zero(bytes) && self.is_hole(offset, bytes.len()) {
            return;
        }
        let written = self.overlaid(bytes, offset);
        for parts in written.chunk_by(|one, next| one.0 / span == next.0 / span) {
            let mut is_changed = false;
            for (sector, new) in parts {
                is_changed |= !same(self.current(*sector), new.as_ref());
                is_changed |= self.cache_only.remove(sector).is_some();
                is_changed |= self.unreadable.remove(sector);
            }
            if is_changed {
                self.rewrite(parts, span);
            }
        }
    }

    /// Adds a version of the whole logical sector that contains `parts`.
    fn rewrite(&mut self, parts: &[(u64, Option<Sector>)], span: u64) {
        let first = parts[0].0 / span * span;
        for sector in first..first + span {
            let part = parts.iter().find(|part| part.0 == sector);
            let new = part.map_or_else(|| self.current(sector).cloned(), |part| part.1.clone());
            self.cache_only.remove(&sector);
            self.unsynced.entry(sector).or_default().push(new);
        }
    }

    /// Simulates a lost write: only the cache has the data.
    pub(super) fn lose(&mut self, bytes: &[u8], offset: u64) {
        self.grow(offset + bytes.len() as u64);
        for (sector, new) in self.overlaid(bytes, offset) {
            self.unsynced.remove(&sector);
            self.cache_only.insert(sector, new);
        }
    }

    pub(super) fn preallocate(&mut self, len: u64) {
        self.grow(len);
        self.unwritten_end = Some(len);
    }

    /// Whether a write of this range converts unwritten sectors, which needs space for metadata.
    pub(super) fn needs_conversion(&self, range: Range<u64>) -> bool {
        let end = range.end.min(self.unwritten_end.unwrap_or(0));
        (range.start / SECTOR..end.div_ceil(SECTOR)).any(|sector| self.current(sector).is_none())
    }

    /// Extends the file to at least `end`.
    fn grow(&mut self, end: u64) {
        self.allocated = self.allocated.max(end);
        if end > self.len() {
            self.unsynced_lens.push(end);
        }
    }

    /// Returns the new contents of each sector that a write of `bytes` touches.
    fn overlaid(&self, bytes: &[u8], offset: u64) -> Vec<(u64, Option<Sector>)> {
        let parts = split(offset, bytes.len());
        parts
            .map(|(sector, at, part)| {
                let mut new = self.current(sector).map_or(ZEROS, |old| old.bytes);
                new[at..at + part.len()].copy_from_slice(&bytes[part]);
                (sector, block(new))
            })
            .collect()
    }

    fn is_hole(&self, offset: u64, len: usize) -> bool {
        let sectors = offset / SECTOR..(offset + len as u64).div_ceil(SECTOR);
        self.durable.range(sectors.clone()).next().is_none()
            && self.unsynced.range(sectors.clone()).next().is_none()
            && self.cache_only.range(sectors.clone()).next().is_none()
            && self.unreadable.range(sectors).next().is_none()
    }

    pub(super) fn set_len(&mut self, len: u64) {
        for sector in len.div_ceil(SECTOR)..self.len().div_ceil(SECTOR) {
            if self.current(sector).is_some() {
                self.unsynced.entry(sector).or_default().push(None);
            }
        }
        self.unsynced_lens.push(len);
        self.allocated = self.allocated.min(len);
    }

    /// Whether nothing is unsynced.
    pub(super) fn is_synced(&self) -> bool {
        self.unsynced.is_empty() && self.unsynced_lens.is_empty()
    }

    pub(super) fn sync(&mut self) {
        for (sector, versions) in std::mem::take(&mut self.unsynced) {
            let new = versions.last().cloned().flatten();
            let old = self.durable.get(&sector).cloned();
            if !same(old.as_ref(), new.as_ref()) {
                set(&mut self.previous, sector, old);
            }
            self.set_durable(sector, new);
        }
        self.durable_len = self.len();
        self.unsynced_lens.clear();
    }

    /// Simulates a failed sync: the dirty sectors are marked as clean without reaching the disk.
    pub(super) fn fail_sync(&mut self) {
        for (sector, versions) in std::mem::take(&mut self.unsynced) {
            self.cache_only.insert(sector, versions.last().cloned().flatten());
        }
    }

    /// Returns the start and the version count of each unsynced logical sector, and the number of unsynced lengths.
    pub(super) fn unsynced_items(&self, span: u64) -> (BTreeMap<u64, usize>, usize) {
        let mut sectors = BTreeMap::new();
        for (sector, versions) in &self.unsynced {
            let count = sectors.entry(sector / span * span).or_insert(0);
            *count = versions.len().max(*count);
        }
        (sectors, self.unsynced_lens.len())
    }

    /// Simulates a power failure. Calls `keep` with the version count of each unsynced logical sector in order, and
    /// then of the length if it is unsynced.
    pub(super) fn crash(
        &mut self,
        span: u64,
        keep: &mut impl FnMut(Unsynced, usize) -> CrashVersion,
    ) {
        self.cache_only.clear();
        let (sectors, _) = self.unsynced_items(span);
        let unsynced = std::mem::take(&mut self.unsynced);
        for (first, count) in sectors {
            match keep(Unsynced::Sector, count) {
                CrashVersion::Old => {}
                CrashVersion::Version(number) => {
                    for (&sector, versions) in unsynced.range(first..first + span) {
                        // A lost write or a new length can leave a part with fewer versions.
                        self.set_durable(sector, versions[number.min(versions.len() - 1)].clone());
                    }
                }
                CrashVersion::Garbage(seed) => {
                    let mut random = Random(seed);
                    for sector in first..first + span {
                        self.set_durable(sector, block(random.sector()));
                    }
                }
            }
        }
        let lens = std::mem::take(&mut self.unsynced_lens);
        if !lens.is_empty()
            && let CrashVersion::Version(number) = keep(Unsynced::Length, lens.len())
        {
            self.durable_len = lens[number];
        }
        let end = self.durable_len.div_ceil(SECTOR);
        while let Some((&sector, _)) = self.durable.range(end..).next() {
            self.set_durable(sector, None);
        }
        self.allocated = self.allocated.min(self.durable_len);
    }

    /// Returns a hash of the durable contents.
    pub(super) fn image(&self) -> u64 {
        let unreadable = self.unreadable.iter().map(|&sector| mix(!sector));
        unreadable.fold(self.hash ^ mix(self.durable_len), |image, sector| image ^ sector)
    }

    /// Returns the numbers of the durable non-zero sectors.
    pub(super) fn used_sectors(&self) -> Vec<u64> {
        self.durable.keys().copied().collect()
    }

    /// Flips bits in a durable byte.
    pub(super) fn corrupt(&mut self, offset: u64, mask: u8) {
        let (sector, at) = (offset / SECTOR, to_usize(offset % SECTOR));
        let mut bytes = self.durable.get(&sector).map_or(ZEROS, |old| old.bytes);
        bytes[at] ^= mask;
        self.set_durable(sector, block(bytes));
    }

    pub(super) fn durable_sector(&self, sector: u64) -> Option<Sector> {
        self.durable.get(&sector).cloned()
    }

    /// Reverts a durable sector to its previous contents.
    pub(super) fn revert(&mut self, sector: u64) {
        let previous = self.previous.get(&sector).cloned();
        self.set_durable(sector, previous);
    }

    pub(super) fn make_unreadable(&mut self, sector: u64) {
        self.unreadable.insert(sector);
    }

    /// Evicts the data in `range` that exists only in the cache, so that reads return what is on the disk.
    pub(super) fn evict_cache_only(&mut self, range: Range<u64>) {
        let sectors = range.start / SECTOR..range.end.div_ceil(SECTOR);
        self.cache_only.retain(|sector, _| !sectors.contains(sector));
    }

    /// Whether the cache holds no lost writes.
    pub(super) fn has_no_lost_writes(&self) -> bool {
        self.cache_only.is_empty()
    }

    pub(super) fn set_durable(&mut self, sector: u64, bytes: Option<Sector>) {
        let mixed = |block: Option<&Sector>| block.map_or(0, |block| mix(block.hash ^ mix(sector)));
        self.hash ^= mixed(self.durable.get(&sector)) ^ mixed(bytes.as_ref());
        set(&mut self.durable, sector, bytes);
    }
}

/// The kind of unsynced data.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Unsynced {
    Sector,
    Length,
}

fn block(bytes: [u8; SECTOR_BYTES]) -> Option<Sector> {
    (bytes != ZEROS).then(|| Arc::new(Block { bytes, hash: hash(&bytes) }))
}

fn same(one: Option<&Sector>, other: Option<&Sector>) -> bool {
    match (one, other) {
        (None, None) => true,
        (Some(one), Some(other)) => one.hash == other.hash && one.bytes == other.bytes,
        (None, Some(_)) | (Some(_), None) => false,
    }
}

fn set(sectors: &mut BTreeMap<u64, Sector>, number: u64, sector: Option<Sector>) {
    match sector {
        Some(sector) => sectors.insert(number, sector),
        None => sectors.remove(&number),
    };
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.chunks(SECTOR_BYTES).all(|chunk| ZEROS.starts_with(chunk))
}

/// Copies the part of a sector that overlaps `buffer`. The buffer starts at file offset `offset`.
fn copy_sector(buffer: &mut [u8], offset: u64, number: u64, sector: Option<&Sector>) {
    let start = number * SECTOR;
    let from = to_usize(start.max(offset) - start);
    let to = to_usize((start + SECTOR).min(offset + buffer.len() as u64) - start);
    let at = to_usize(start.max(offset) - offset);
    let target = &mut buffer[at..at + (to - from)];
    match sector {
        Some(sector) => target.copy_from_slice(&sector.bytes[from..to]),
        None => target.fill(0),
    }
}

/// Splits a byte range at sector boundaries. Yields the sector number, the offset in that sector, and the range in
/// the buffer.
fn split(offset: u64, len: usize) -> impl Iterator<Item = (u64, usize, Range<usize>)> {
    let mut done = 0;
    std::iter::from_fn(move || {
        let position = offset + done as u64;
        let at = to_usize(position % SECTOR);
        let part = (SECTOR_BYTES - at).min(len - done);
        let range = done..done + part;
        done += part;
        (part > 0).then_some((position / SECTOR, at, range))
    })
}
