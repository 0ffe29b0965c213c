//! A segment file: its header, preallocation and reads.
//!
//! ```text
//! | header 4096 | batch | batch | ... | zeros | footer area |
//! ```
//!
//! Invariants:
//! - a segment has its full size, reads as zeros and is synced with its header before the manifest lists it (F10, F23);
//! - it is written once, sequentially, and never after it is sealed;
//! - its number is never reused within an epoch.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{
    collections::BTreeSet,
    io::ErrorKind,
    ops::Range,
    path::PathBuf,
    sync::{
        Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;

use crate::{
    Identity,
    disk::{
        aligned::Aligned,
        io::{CACHED_BYTES, File, Io},
    },
    error::{Damage, Error},
    format::{
        batch::{SECTOR_BYTES, Seed, is_zero, padding::DISK_SECTOR_BYTES_MAX},
        cursor::{Cursor, len_u32, len_u64, to_usize},
        manifest::Listed,
        seal_footer::{Area, Trailer},
        sparse_index::SparseIndex,
    },
    writer::pace::{Pace, STEP_BYTES_MAX},
};

/// Size of the header block; batches begin here.
pub(crate) const DATA_OFFSET: u64 = 4096;
/// Maximum size of a segment's first batch, and so of anything written before that batch is durable.
pub(crate) const START_BYTES_MAX: usize = 32 * 1024;
const HEADER_BYTES: usize = 128;
const MAGIC: [u8; 8] = *b"HFWALSEG";
/// The major version of the on-disk format. Newer versions are rejected.
pub const FORMAT_MAJOR: u16 = 1;
const FORMAT_MINOR: u16 = 0;
/// IEEE CRC-32.
const CHECKSUM_KIND: u32 = 1;
/// Zeros are synced after this many bytes, so that little is dirty at any time.
const ZERO_SYNC_BYTES: u64 = 4 * 1024 * 1024;

/// The footer area is a multiple of this many bytes.
const FOOTER_ALIGN: u64 = 4096;
/// Header offset of the flags that a reader may ignore, and the flag of [`Fill::Allocated`].
const HINTS_AT: usize = 84;
const HINT_ALLOCATED: u8 = 1;
/// Header offset of the footer area's size.
const FOOTER_AT: usize = 92;
/// The smallest valid end of the data area, which must hold the largest start batch.
const DATA_END_MIN: u64 = DATA_OFFSET + START_BYTES_MAX as u64;

const _: () = assert!(HEADER_BYTES <= SECTOR_BYTES);
const _: () = assert!(DATA_OFFSET.is_multiple_of(DISK_SECTOR_BYTES_MAX as u64));
const _: () = assert!(FOOTER_ALIGN.is_multiple_of(DISK_SECTOR_BYTES_MAX as u64));
const _: () = assert!(START_BYTES_MAX.is_multiple_of(DISK_SECTOR_BYTES_MAX));

/// Size of the area for the seal footer in a segment of this capacity.
pub(crate) const fn footer_bytes(capacity: u64) -> u64 {
    (capacity / 128).next_multiple_of(FOOTER_ALIGN).saturating_add(FOOTER_ALIGN)
}

/// The way in which a segment has received its space.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Fill {
    /// It was written with zeros, so a sync writes no metadata.
    Zeroed,
    /// See [`File::allocate`].
    Allocated,
}

/// An open segment.
#[derive(Debug)]
pub(crate) struct Segment {
    pub(crate) id: u64,
    /// Size of the file in bytes.
    pub(crate) capacity: u64,
    /// End of the data area and start of the footer area.
    pub(crate) data_end: u64,
    pub(crate) fill: Fill,
    pub(crate) seed: Seed,
    pub(crate) file: Box<dyn File>,
    pub(crate) path: PathBuf,
    /// Numbers of the chunks whose cached contents may differ from the disk.
    unverified: Mutex<BTreeSet<u64>>,
    /// Set once the segment is sealed; holds its footer's trailer, if any.
    sealed: OnceLock<Option<Trailer>>,
    index: OnceLock<SparseIndex>,
    is_mmap_disabled: AtomicBool,
}

/// The file name of a segment.
pub(crate) fn name_of(id: u64) -> String {
    format!("seg-{id:020}.wal")
}

/// The number in a segment's file name.
pub(crate) fn id_of(name: &str) -> Option<u64> {
    let digits = name.strip_circumfix("seg-", ".wal")?;
    (digits.len() == 20).then(|| digits.parse().ok())?
}

/// Creates an empty segment and syncs it and its directory entry. Returns `None` if cancelled.
pub(crate) fn make(
    io: &dyn Io,
    identity: &Identity,
    listed: &Listed,
    pace: &Pace,
) -> Result<Option<Segment>, Error> {
    let name = name_of(listed.id);
    let path = io.path(&name);
    let file = io.create(&name).map_err(Error::io("create", &path))?;
    file.write_directly(true);
    let Some(fill) =
        prepare(&*file, identity, listed, pace).map_err(Error::io("prepare", &path))?
    else {
        return Ok(None);
    };
    io.sync_dir().map_err(Error::io("sync the directory of", &path))?;
    let data_end = listed.capacity.saturating_sub(footer_bytes(listed.capacity));
    Ok(Some(Segment { fill, ..Segment::new(identity, listed, data_end, file, path) }))
}

/// Opens a segment using only its own header; `None` if that is invalid.
pub(crate) fn open_unlisted(io: &dyn Io, id: u64) -> Result<Option<Segment>, Error> {
    let name = name_of(id);
    let path = io.path(&name);
    let file = io.open(&name).map_err(Error::io("open", &path))?;
    let size = file.len().map_err(Error::io("read", &path))?;
    if size < DATA_OFFSET {
        return Ok(None);
    }
    let mut header = [0; HEADER_BYTES];
    file.read_at(&mut header, 0).map_err(Error::io("read", &path))?;
    let Some((identity, listed)) = peek_header(&header) else { return Ok(None) };
    let Ok(data_end) = check_header(&header, &identity, &listed) else { return Ok(None) };
    if listed.id != id || size < listed.capacity {
        return Ok(None);
    }
    Ok(Some(Segment::new(&identity, &listed, data_end, file, path)))
}

/// The identity that the header of this segment names; `None` if the header is invalid.
pub(crate) fn read_header(io: &dyn Io, id: u64) -> Result<Option<(Identity, Listed)>, Error> {
    let name = name_of(id);
    let path = io.path(&name);
    let file = io.open(&name).map_err(Error::io("open", &path))?;
    if file.len().map_err(Error::io("read", &path))? < DATA_OFFSET {
        return Ok(None);
    }
    let mut header = [0; HEADER_BYTES];
    file.read_at(&mut header, 0).map_err(Error::io("read", &path))?;
    let Some((identity, listed)) = peek_header(&header) else { return Ok(None) };
    match check_header(&header, &identity, &listed) {
        Ok(_) => Ok(Some((identity, listed))),
        Err(HeaderFault::Damage(_)) => Ok(None),
        Err(HeaderFault::Version(found)) => {
            Err(Error::Version { path, found, supported: FORMAT_MAJOR })
        }
    }
}

/// Whether no log has written the file with this segment's name. An interrupted creation leaves zeros or a header.
pub(crate) fn is_foreign(io: &dyn Io, id: u64) -> Result<bool, Error> {
    let file = Segment::open_any(io, id)?;
    let start = file.read(0, to_usize(file.capacity.min(DATA_OFFSET)))?;
    Ok(!start.starts_with(&MAGIC) && !is_zero(&start))
}

/// Removes a partly created segment to free its space. It was never listed, so if this fails, the next recovery
/// removes it.
pub(crate) fn remove_partial(io: &dyn Io, id: u64) {
    drop(io.remove(&name_of(id)));
}

/// Durably removes a purged segment. Only then may the manifest omit it.
pub(crate) fn remove(io: &dyn Io, id: u64) -> Result<(), Error> {
    let name = name_of(id);
    let path = io.path(&name);
    match io.remove(&name) {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        removed => removed.map_err(Error::io("remove", &path))?,
    }
    io.sync_dir().map_err(Error::io("sync the directory of", &path))
}

fn prepare(
    file: &dyn File,
    identity: &Identity,
    listed: &Listed,
    pace: &Pace,
) -> std::io::Result<Option<Fill>> {
    let Some(fill) = fill(file, listed.capacity, pace)? else { return Ok(None) };
    file.write_at(&encode_header(identity, listed, fill), 0)?;
    file.sync_all()?;
    Ok(Some(fill))
}

/// Writes zeros, but allocates the rest as soon as the log is in a burst.
fn fill(file: &dyn File, capacity: u64, pace: &Pace) -> std::io::Result<Option<Fill>> {
    let zeros = Aligned::zeros(to_usize(STEP_BYTES_MAX.min(capacity)));
    let mut offset = 0;
    let mut unsynced = 0;
    pace.begin_spare();
    while offset < capacity {
        if pace.is_burst() && file.allocate(capacity)? {
            // Sealing must need no space, or a full disk would stop the log again after every restart.
            let footer = footer_bytes(capacity);
            file.write_at(
                Aligned::zeros(to_usize(footer)).as_slice(),
                capacity.saturating_sub(footer),
            )?;
            return Ok(Some(Fill::Allocated));
        }
        let Some(step) = pace.next_step() else { return Ok(None) };
        let step = capacity.saturating_sub(offset).min(step);
        file.write_at(zeros.as_slice().get(..to_usize(step)).unwrap_or_default(), offset)?;
        offset = offset.saturating_add(step);
        unsynced = step.saturating_add(unsynced);
        if unsynced >= ZERO_SYNC_BYTES {
            file.sync_data()?;
            unsynced = 0;
        }
    }
    Ok(Some(Fill::Zeroed))
}

impl Segment {
    fn new(
        identity: &Identity,
        listed: &Listed,
        data_end: u64,
        file: Box<dyn File>,
        path: PathBuf,
    ) -> Self {
        Self {
            id: listed.id,
            capacity: listed.capacity,
            data_end,
            fill: Fill::Zeroed,
            seed: seed_of(identity, listed),
            file,
            path,
            unverified: Mutex::default(),
            sealed: OnceLock::new(),
            index: OnceLock::new(),
            is_mmap_disabled: AtomicBool::new(false),
        }
    }

    /// Opens a listed segment and checks its header against the manifest.
    pub(crate) fn open(io: &dyn Io, identity: &Identity, listed: &Listed) -> Result<Self, Error> {
        let name = name_of(listed.id);
        let path = io.path(&name);
        let damaged = |offset, damage| Error::Damaged { path: path.clone(), offset, damage };
        let file = io.open(&name).map_err(|source| {
            if source.kind() == ErrorKind::NotFound {
                damaged(0, Damage::FileMissing)
            } else {
                Error::io("open", &path)(source)
            }
        })?;
        let size = file.len().map_err(Error::io("read", &path))?;
        if size < listed.capacity {
            return Err(damaged(size, Damage::FileShort));
        }
        let mut header = [0; HEADER_BYTES];
        file.read_at(&mut header, 0).map_err(Error::io("read", &path))?;
        let fill =
            if header[HINTS_AT] & HINT_ALLOCATED == 0 { Fill::Zeroed } else { Fill::Allocated };
        match check_header(&header, identity, listed) {
            Ok(data_end) => Ok(Self { fill, ..Self::new(identity, listed, data_end, file, path) }),
            Err(HeaderFault::Damage(damage)) => Err(damaged(0, damage)),
            Err(HeaderFault::Version(found)) => {
                Err(Error::Version { path, found, supported: FORMAT_MAJOR })
            }
        }
    }

    /// Opens a listed segment with an unreadable header, using the manifest's values.
    pub(crate) fn open_unread(
        io: &dyn Io,
        identity: &Identity,
        listed: &Listed,
    ) -> Result<Self, Error> {
        let name = name_of(listed.id);
        let path = io.path(&name);
        let file = io.open(&name).map_err(Error::io("open", &path))?;
        let data_end = listed.capacity.saturating_sub(footer_bytes(listed.capacity));
        Ok(Self::new(identity, listed, data_end, file, path))
    }

    /// Opens any file named like a segment, treating everything after the header as data.
    pub(crate) fn open_any(io: &dyn Io, id: u64) -> Result<Self, Error> {
        let name = name_of(id);
        let path = io.path(&name);
        let file = io.open(&name).map_err(Error::io("open", &path))?;
        let capacity = file.len().map_err(Error::io("read", &path))?;
        let identity = Identity { cluster: 0, node: 0, store: 0 };
        let listed = Listed { id, capacity, epoch: 0, first_seq: 0 };
        Ok(Self::new(&identity, &listed, capacity, file, path))
    }

    /// Seals the segment, once writing has ended and its footer, if any, is durable. Later reads use a memory map.
    pub(crate) fn seal(&self, trailer: Option<Trailer>) {
        // Only the first call counts: a sealed segment stays as it is.
        self.sealed.get_or_init(|| trailer);
        self.file.write_directly(false);
    }

    /// Syncs a segment that a dead process may have written, and makes the first read of each part bypass the cache
    /// (F2, F3).
    pub(crate) fn distrust_cache(&mut self) -> Result<(), Error> {
        self.file.sync_data().map_err(Error::io("sync", &self.path))?;
        self.unverified = Mutex::new((0..self.capacity.div_ceil(CACHED_BYTES)).collect());
        Ok(())
    }

    /// Trusts the cache below the end of a clean shutdown. The disk has the closing batch, which was written only
    /// after everything before it had been synced.
    pub(crate) fn trust_cache_below(&self, end: u64) {
        let mut unverified = self.unverified.lock().unwrap_or_else(PoisonError::into_inner);
        *unverified = unverified.split_off(&(end / CACHED_BYTES));
    }

    /// Drops the cached pages of this range that are still unverified.
    pub(crate) fn evict_unverified(&self, range: Range<u64>) -> Result<(), Error> {
        let mut unverified = self.unverified.lock().unwrap_or_else(PoisonError::into_inner);
        let chunks = range.start / CACHED_BYTES..range.end.div_ceil(CACHED_BYTES);
        if unverified.range(chunks.clone()).next().is_some() {
            let start = chunks.start.saturating_mul(CACHED_BYTES);
            let dropped = self.file.drop_cache(start..chunks.end.saturating_mul(CACHED_BYTES));
            dropped.map_err(Error::io("drop the cache of", &self.path))?;
            unverified.retain(|chunk| !chunks.contains(chunk));
        }
        Ok(())
    }

    /// The unit to which writes are aligned: the disk's logical sector, or 512 bytes if that is unknown or the
    /// format cannot align to it.
    pub(crate) fn sector_bytes(&self) -> usize {
        let supported = SECTOR_BYTES..=DISK_SECTOR_BYTES_MAX;
        let reported = self.file.sector_bytes();
        let usable = reported.filter(|bytes| bytes.is_power_of_two() && supported.contains(bytes));
        usable.unwrap_or(SECTOR_BYTES)
    }

    pub(crate) fn damaged(&self, offset: u64, damage: Damage) -> Error {
        Error::Damaged { path: self.path.clone(), offset, damage }
    }

    pub(crate) fn read(&self, offset: u64, len: usize) -> Result<Vec<u8>, Error> {
        let mut bytes = vec![0; len];
        self.read_into(&mut bytes, offset)?;
        Ok(bytes)
    }

    pub(crate) fn read_into(&self, buffer: &mut [u8], offset: u64) -> Result<(), Error> {
        self.evict_unverified(offset..offset.saturating_add(len_u64(buffer.len())))?;
        self.file.read_at(buffer, offset).map_err(Error::io("read", &self.path))
    }

    /// Reads bytes, through a memory map if the segment is sealed.
    pub(crate) fn bytes(&self, offset: u64, len: usize) -> Result<Bytes, Error> {
        let range = offset..offset.saturating_add(len_u64(len));
        if self.sealed.get().is_some() && !self.is_mmap_disabled.load(Ordering::Relaxed) {
            self.evict_unverified(range.clone())?;
            match self.file.map(range) {
                Ok(bytes) => return Ok(bytes),
                Err(_) => self.disable_mmap(),
            }
        }
        self.read(offset, len).map(Bytes::from)
    }

    /// Disables mapped reads after a read error, since another disk error under a map would kill the process.
    pub(crate) fn disable_mmap(&self) {
        self.is_mmap_disabled.store(true, Ordering::Relaxed);
    }

    /// The footer's sparse index, verified on first use.
    pub(crate) fn index(&self) -> Result<&SparseIndex, Error> {
        if let Some(index) = self.index.get() {
            return Ok(index);
        }
        let index = match self.sealed.get() {
            Some(Some(trailer)) => SparseIndex::load(trailer, self)?,
            Some(None) | None => SparseIndex::default(),
        };
        Ok(self.index.get_or_init(|| index))
    }

    /// Whether the segment was sealed with a footer.
    pub(crate) fn has_footer(&self) -> bool {
        self.sealed.get().is_some_and(Option::is_some)
    }

    /// The location of the footer.
    pub(crate) const fn area(&self) -> Area {
        Area { seed: self.seed, data_end: self.data_end, capacity: self.capacity }
    }
}

/// The checksum seed, derived from values that are unique to this segment.
fn seed_of(identity: &Identity, listed: &Listed) -> Seed {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&identity.cluster.to_le_bytes());
    hasher.update(&identity.node.to_le_bytes());
    hasher.update(&identity.store.to_le_bytes());
    hasher.update(&listed.id.to_le_bytes());
    hasher.update(&listed.epoch.to_le_bytes());
    Seed(hasher.finalize())
}

fn encode_header(identity: &Identity, listed: &Listed, fill: Fill) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEADER_BYTES);
    bytes.extend_from_slice(&MAGIC);
    bytes.extend_from_slice(&FORMAT_MAJOR.to_le_bytes());
    bytes.extend_from_slice(&FORMAT_MINOR.to_le_bytes());
    bytes.extend_from_slice(&len_u32(HEADER_BYTES).to_le_bytes());
    bytes.extend_from_slice(&listed.id.to_le_bytes());
    bytes.extend_from_slice(&identity.store.to_le_bytes());
    bytes.extend_from_slice(&identity.node.to_le_bytes());
    bytes.extend_from_slice(&identity.cluster.to_le_bytes());
    bytes.extend_from_slice(&len_u32(SECTOR_BYTES).to_le_bytes());
    bytes.extend_from_slice(&CHECKSUM_KIND.to_le_bytes());
    bytes.extend_from_slice(&listed.capacity.to_le_bytes());
    // Flags. A reader rejects unknown bits in the first four bytes, and ignores those in the last four.
    let hints = if fill == Fill::Allocated { HINT_ALLOCATED } else { 0 };
    bytes.extend_from_slice(&[0, 0, 0, 0, hints, 0, 0, 0]);
    bytes.extend_from_slice(&listed.epoch.to_le_bytes());
    let footer = u32::try_from(footer_bytes(listed.capacity)).expect("a segment is at most 1 GiB");
    bytes.extend_from_slice(&footer.to_le_bytes());
    bytes.resize(HEADER_BYTES.saturating_sub(4), 0);
    let crc = crc32fast::hash(&bytes);
    bytes.extend_from_slice(&crc.to_le_bytes());
    bytes
}

/// The identity and the segment that a header names, unchecked.
fn peek_header(bytes: &[u8]) -> Option<(Identity, Listed)> {
    let mut cursor = Cursor::new(bytes);
    cursor.bytes(16)?;
    let id = cursor.u64()?;
    let store = cursor.u128()?;
    let node = cursor.u64()?;
    let cluster = cursor.u128()?;
    cursor.bytes(8)?;
    let capacity = cursor.u64()?;
    cursor.bytes(8)?;
    let epoch = cursor.u32()?;
    Some((Identity { cluster, node, store }, Listed { id, capacity, epoch, first_seq: 0 }))
}

enum HeaderFault {
    Damage(Damage),
    Version(u16),
}

/// Checks that this is the header of the listed segment, and returns the end of its data area.
fn check_header(
    bytes: &[u8; HEADER_BYTES],
    identity: &Identity,
    listed: &Listed,
) -> Result<u64, HeaderFault> {
    let damage = || HeaderFault::Damage(Damage::Header);
    let (covered, crc) = bytes.split_last_chunk::<4>().ok_or_else(damage)?;
    if crc32fast::hash(covered) != u32::from_le_bytes(*crc) || !bytes.starts_with(&MAGIC) {
        return Err(damage());
    }
    let major = Cursor::new(covered.get(MAGIC.len()..).unwrap_or_default()).u16();
    match major {
        Some(FORMAT_MAJOR) => {}
        Some(found) => return Err(HeaderFault::Version(found)),
        None => return Err(damage()),
    }
    // The bytes up to the flags must match, except for the minor version. A later minor version may also differ
    // after the flags.
    let expected = encode_header(identity, listed, Fill::Zeroed);
    let same = |range: Range<usize>| covered.get(range.clone()) == expected.get(range);
    if !same(72..80) || !same(16..72) || !same(88..92) {
        return Err(HeaderFault::Damage(Damage::Misplaced));
    }
    if !same(80..84) {
        return Err(HeaderFault::Version(FORMAT_MAJOR.saturating_add(1)));
    }
    let footer = Cursor::new(covered.get(FOOTER_AT..).unwrap_or_default()).u32();
    let data_end = footer.and_then(|footer| listed.capacity.checked_sub(u64::from(footer)));
    data_end
        .filter(|end| *end >= DATA_END_MIN && end.is_multiple_of(FOOTER_ALIGN))
        .ok_or(HeaderFault::Damage(Damage::Contents))
}
