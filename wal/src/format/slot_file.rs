//! A small file with two identical slots, so that its state survives a torn write or one corrupt slot.
//!
//! Invariants:
//! - a state is committed once both slots hold it durably;
//! - the older slot is written and synced first;
//! - a slot's checksum is seeded with its number, so a misdirected write is detected.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
};

use rustix::io::Errno;

use crate::{
    disk::io::{File, Io},
    error::{Damage, Error},
    format::{
        batch::is_zero,
        cursor::{Cursor, len_u32, len_u64, to_usize},
    },
};

/// Field sizes in bytes: magic 8, major 2, minor 2, total length 4, checksum 4, zero 4, sequence 8.
const HEADER_BYTES: usize = 32;
const CRC_AT: usize = 16;
const FORMAT_MINOR: u16 = 0;

/// The name, magic, slot size and newest major version of a slot file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kind {
    pub(crate) name: &'static str,
    pub(crate) magic: [u8; 8],
    pub(crate) slot_bytes: usize,
    pub(crate) major_max: u16,
}

/// An open slot file.
#[derive(Debug)]
pub(crate) struct Slots {
    kind: Kind,
    /// The open file; `None` if it is missing.
    file: Option<Box<dyn File>>,
    path: PathBuf,
    /// The slot with the newest state, which is written last.
    newest: u32,
    /// Its sequence number.
    seq: u64,
    /// The major version of the state that was read, and of those that are written.
    pub(crate) major: u16,
}

impl Slots {
    /// Creates the file, with `body` as its first state.
    pub(crate) fn create(io: &dyn Io, kind: Kind, body: &[u8]) -> Result<(), Error> {
        Self::absent(io, kind).store(io, body)
    }

    /// Opens the file, and returns it with the newest body or the reason why there is none.
    pub(crate) fn open(io: &dyn Io, kind: Kind) -> Result<(Self, Result<Vec<u8>, Damage>), Error> {
        let mut slots = Self::absent(io, kind);
        let Some(file) = open(io, kind)? else { return Ok((slots, Err(Damage::FileMissing))) };
        let path = &slots.path;
        // A dead process's writes may not be on disk, and after a failed sync the cache holds data that will never
        // be written (F2, F3).
        file.sync_data().map_err(Error::io("sync", path))?;
        file.drop_cache(0..u64::MAX).map_err(Error::io("drop the cache of", path))?;
        let mut body = Err(Damage::BothSlots);
        for number in 0..2 {
            match read(&*file, kind, number, path)? {
                Slot::State { major, seq, body: state } if body.is_err() || seq > slots.seq => {
                    (slots.newest, slots.major, slots.seq, body) = (number, major, seq, Ok(state));
                }
                Slot::State { .. } | Slot::Empty | Slot::Bad => {}
                Slot::Version(found) => {
                    let path = path.clone();
                    return Err(Error::Version { path, found, supported: kind.major_max });
                }
            }
        }
        // Recreate a file that has no state: a dead process may have left it too short.
        slots.file = body.is_ok().then_some(file);
        Ok((slots, body))
    }

    fn absent(io: &dyn Io, kind: Kind) -> Self {
        Self { kind, file: None, path: io.path(kind.name), newest: 0, seq: 0, major: 1 }
    }

    /// Replaces the state, durably in both slots.
    pub(crate) fn store(&mut self, io: &dyn Io, body: &[u8]) -> Result<(), Error> {
        let Self { kind, path, newest, major, .. } = self;
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(make(io, *kind, path)?),
        };
        let seq = self.seq.saturating_add(1);
        // Write the older slot first: until it is synced, the other holds the previous state.
        for slot in [*newest ^ 1, *newest] {
            file.write_at(&encode(*kind, *major, slot, seq, body), offset_of(*kind, slot))
                .map_err(Error::io("write", path))?;
            file.sync_data().map_err(Error::io("sync", path))?;
        }
        self.seq = seq;
        Ok(())
    }
}

/// Creates a zero-filled file, replacing any that has no state.
fn make(io: &dyn Io, kind: Kind, path: &Path) -> Result<Box<dyn File>, Error> {
    match io.remove(kind.name) {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        removed => removed.map_err(Error::io("remove", path))?,
    }
    let file = io.create(kind.name).map_err(Error::io("create", path))?;
    // Real zeros, so that no later write has to allocate (F10).
    file.write_at(&vec![0; kind.slot_bytes.saturating_mul(2)], 0)
        .map_err(Error::io("write", path))?;
    file.sync_all().map_err(Error::io("sync", path))?;
    io.sync_dir().map_err(Error::io("sync the directory of", path))?;
    Ok(file)
}

/// The contents of a slot.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Slot {
    /// Nothing was ever written to it.
    Empty,
    /// A state, with its version and sequence number.
    State { major: u16, seq: u64, body: Vec<u8> },
    /// Invalid or unreadable bytes.
    Bad,
    /// A state of a newer version.
    Version(u16),
}

/// Reads both slots for inspection; `None` if the file is missing.
pub(crate) fn read_both(io: &dyn Io, kind: Kind) -> Result<Option<[Slot; 2]>, Error> {
    let Some(file) = open(io, kind)? else { return Ok(None) };
    let path = io.path(kind.name);
    Ok(Some([read(&*file, kind, 0, &path)?, read(&*file, kind, 1, &path)?]))
}

/// Whether a file of this name exists that no log has written. An interrupted creation leaves zeros or a state.
pub(crate) fn is_foreign(io: &dyn Io, kind: Kind) -> Result<bool, Error> {
    let Some(file) = open(io, kind)? else { return Ok(false) };
    let path = io.path(kind.name);
    let len = file.len().map_err(Error::io("read", &path))?;
    if len > offset_of(kind, 2) {
        return Ok(true);
    }
    let mut bytes = vec![0; to_usize(len)];
    file.read_at(&mut bytes, 0).map_err(Error::io("read", &path))?;
    Ok(!bytes.chunks(kind.slot_bytes).all(|slot| slot.starts_with(&kind.magic) || is_zero(slot)))
}

fn open(io: &dyn Io, kind: Kind) -> Result<Option<Box<dyn File>>, Error> {
    match io.open(kind.name) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some).map_err(Error::io("open", &io.path(kind.name))),
    }
}

/// Reads one slot. A truncated or unreadable slot is [`Slot::Bad`].
fn read(file: &dyn File, kind: Kind, slot: u32, path: &Path) -> Result<Slot, Error> {
    let offset = offset_of(kind, slot);
    let there = file.len().map_err(Error::io("read", path))?.saturating_sub(offset);
    if there == 0 {
        return Ok(Slot::Bad);
    }
    let mut bytes = vec![0; kind.slot_bytes.min(to_usize(there))];
    match file.read_at(&mut bytes, offset) {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) => return Ok(Slot::Bad),
        read => read.map_err(Error::io("read", path))?,
    }
    Ok(match decode(kind, slot, &bytes) {
        Some((major, seq, body)) if (1..=kind.major_max).contains(&major) => {
            Slot::State { major, seq, body: body.to_vec() }
        }
        Some((major, ..)) => Slot::Version(major),
        None if bytes.len() == kind.slot_bytes && is_zero(&bytes) => Slot::Empty,
        None => Slot::Bad,
    })
}

/// The largest body that fits a slot.
pub(crate) const fn body_bytes_max(kind: Kind) -> usize {
    kind.slot_bytes.saturating_sub(HEADER_BYTES)
}

fn offset_of(kind: Kind, slot: u32) -> u64 {
    len_u64(kind.slot_bytes).saturating_mul(u64::from(slot))
}

fn crc(slot: u32, before: &[u8], after: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new_with_initial(slot);
    hasher.update(before);
    hasher.update(after);
    hasher.finalize()
}

fn encode(kind: Kind, major: u16, slot: u32, seq: u64, body: &[u8]) -> Vec<u8> {
    assert!(body.len() <= body_bytes_max(kind), "{} holds {} bytes", kind.name, body.len());
    let len = body.len().saturating_add(HEADER_BYTES);
    let mut before = Vec::with_capacity(len);
    before.extend_from_slice(&kind.magic);
    before.extend_from_slice(&major.to_le_bytes());
    before.extend_from_slice(&FORMAT_MINOR.to_le_bytes());
    before.extend_from_slice(&len_u32(len).to_le_bytes());
    let mut after = vec![0; 4];
    after.extend_from_slice(&seq.to_le_bytes());
    after.extend_from_slice(body);
    let crc = crc(slot, &before, &after);
    before.extend_from_slice(&crc.to_le_bytes());
    before.extend_from_slice(&after);
    before
}

/// Decodes the version, the sequence number and the body in a slot; `None` if it is invalid.
fn decode(kind: Kind, slot: u32, bytes: &[u8]) -> Option<(u16, u64, &[u8])> {
    let mut cursor = Cursor::new(bytes);
    if cursor.array()? != kind.magic {
        return None;
    }
    let major = cursor.u16()?;
    cursor.u16()?;
    let len = to_usize(u64::from(cursor.u32()?));
    let expected = cursor.u32()?;
    let before = bytes.get(..CRC_AT)?;
    let after = bytes.get(CRC_AT.saturating_add(4)..len)?;
    if crc(slot, before, after) != expected {
        return None;
    }
    cursor.u32()?;
    let seq = cursor.u64()?;
    Some((major, seq, bytes.get(HEADER_BYTES..len)?))
}
