//! The `MANIFEST` file: the log's identity, epoch and list of segments.
//!
//! Invariants:
//! - a segment is durably listed before its first use, so a lost file is never mistaken for the end of the log
//!   (F23);
//! - the epoch is incremented on open, before the first append.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use crate::{
    Identity,
    disk::io::Io,
    error::{Damage, Error},
    format::{
        cursor::{Cursor, len_u32},
        slot_file::{Kind, Slots, body_bytes_max},
        vote::{decode_identity, encode_identity},
    },
    log::anchor::{ANCHOR_BYTES_MAX, Anchor},
};

pub(crate) const MANIFEST: Kind =
    Kind { name: "MANIFEST", magic: *b"HFWALMAN", slot_bytes: 64 * 1024, major_max: 1 };

/// Field sizes in bytes: identity 40, epoch 4, flags 4, durable sequence 8, next segment 8, count 4, zero 4.
const FIXED_BYTES: usize = 72;
const LISTED_BYTES: usize = 32;
/// Maximum number of segments.
pub(crate) const SEGMENTS_MAX: usize =
    body_bytes_max(MANIFEST).saturating_sub(FIXED_BYTES).saturating_sub(ANCHOR_BYTES_MAX)
        / LISTED_BYTES;

/// Sentinel `first_seq` for a segment whose contents were never part of the log or are recorded as lost. The file
/// is kept but ignored.
pub(crate) const SET_ASIDE: u64 = u64::MAX;
/// Sentinel `first_seq` for a purged segment whose file is being removed.
pub(crate) const DROPPED: u64 = u64::MAX - 1;

/// A segment in the list.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Listed {
    pub(crate) id: u64,
    /// Size of the file in bytes.
    pub(crate) capacity: u64,
    /// The epoch in which it was created.
    pub(crate) epoch: u32,
    /// The sequence number of its first batch; 0 until the segment is known to be in use.
    pub(crate) first_seq: u64,
}

const _: () = assert!(SEGMENTS_MAX == 1850, "must match FORMAT.md");

/// The contents of `MANIFEST`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Manifest {
    pub(crate) identity: Identity,
    /// Number of times that the log has been opened.
    pub(crate) epoch: u32,
    /// The manifest was rebuilt, so a segment may be missing, and the log does not yet record that uncertainty.
    pub(crate) is_rebuilt: bool,
    /// The newest batch known to be durable when this was written.
    pub(crate) durable_seq: u64,
    /// The number for the next segment.
    pub(crate) next_segment: u64,
    /// The log's state before its first batch.
    pub(crate) anchor: Anchor,
    pub(crate) segments: Vec<Listed>,
}

impl Listed {
    /// Whether recovery reads this segment.
    pub(crate) const fn counts(&self) -> bool {
        self.first_seq < DROPPED
    }
}

/// The open `MANIFEST` file.
#[derive(Debug)]
pub(crate) struct ManifestFile {
    slots: Slots,
}

impl ManifestFile {
    pub(crate) fn create(io: &dyn Io, manifest: &Manifest) -> Result<(), Error> {
        Slots::create(io, MANIFEST, &encode(manifest))
    }

    /// Opens the file, and returns it with its contents or the reason why they are unusable.
    pub(crate) fn open(io: &dyn Io) -> Result<(Self, Result<Manifest, Damage>), Error> {
        let (slots, body) = Slots::open(io, MANIFEST)?;
        let contents = body.and_then(|body| decode(&body).ok_or(Damage::Contents));
        Ok((Self { slots }, contents))
    }

    pub(crate) fn store(&mut self, io: &dyn Io, manifest: &Manifest) -> Result<(), Error> {
        self.slots.store(io, &encode(manifest))
    }
}

fn encode(manifest: &Manifest) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_identity(&manifest.identity, &mut bytes);
    bytes.extend_from_slice(&manifest.epoch.to_le_bytes());
    bytes.extend_from_slice(&u32::from(manifest.is_rebuilt).to_le_bytes());
    bytes.extend_from_slice(&manifest.durable_seq.to_le_bytes());
    bytes.extend_from_slice(&manifest.next_segment.to_le_bytes());
    bytes.extend_from_slice(&len_u32(manifest.segments.len()).to_le_bytes());
    bytes.extend_from_slice(&[0; 4]);
    for segment in &manifest.segments {
        bytes.extend_from_slice(&segment.id.to_le_bytes());
        bytes.extend_from_slice(&segment.capacity.to_le_bytes());
        bytes.extend_from_slice(&segment.epoch.to_le_bytes());
        bytes.extend_from_slice(&[0; 4]);
        bytes.extend_from_slice(&segment.first_seq.to_le_bytes());
    }
    manifest.anchor.encode(&mut bytes);
    bytes
}

pub(crate) fn decode(body: &[u8]) -> Option<Manifest> {
    let mut cursor = Cursor::new(body);
    let identity = decode_identity(&mut cursor)?;
    let epoch = cursor.u32()?;
    let is_rebuilt = cursor.u32()? & 1 != 0;
    let durable_seq = cursor.u64()?;
    let next_segment = cursor.u64()?;
    let count = cursor.u32()?;
    cursor.u32()?;
    let mut segments = Vec::new();
    for _ in 0..count {
        let id = cursor.u64()?;
        let capacity = cursor.u64()?;
        let epoch = cursor.u32()?;
        cursor.u32()?;
        let first_seq = cursor.u64()?;
        segments.push(Listed { id, capacity, epoch, first_seq });
    }
    let anchor = Anchor::decode(&mut cursor)?;
    Some(Manifest { identity, epoch, is_rebuilt, durable_seq, next_segment, anchor, segments })
}
