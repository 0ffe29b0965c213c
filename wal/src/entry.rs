//! A log entry and its end-to-end checksum.

use bytes::Bytes;

/// The kind of an entry. Payloads are opaque to the log; it uses the kind to list configuration entries after a
/// restart and to start a new segment after a checkpoint.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
pub enum EntryKind {
    /// A command for the state machine.
    Command = 1,
    /// A no-op, such as a new leader's first entry of its term.
    NoOp = 2,
    /// A cluster configuration.
    Config = 3,
    /// A checkpoint: every node saves its state as of this entry. The entry ends its segment, so that the log can
    /// be purged up to it.
    Checkpoint = 4,
}

/// A log entry: created once by a leader, identical on every disk and on the wire.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Entry {
    /// Position in the log, from 1.
    pub index: u64,
    /// Term of the leader that made it.
    pub term: u64,
    /// The kind of payload.
    pub kind: EntryKind,
    /// Checksum of kind, index, term and payload. It excludes the file position, so it is valid on disk and on the
    /// wire.
    pub checksum: u32,
    /// The payload, opaque to the log.
    pub payload: Bytes,
}

/// An [`Entry`] whose payload is borrowed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct EntryRef<'a> {
    /// Position in the log, from 1.
    pub index: u64,
    /// Term of the leader that made it.
    pub term: u64,
    /// The kind of payload.
    pub kind: EntryKind,
    /// See [`Entry::checksum`].
    pub checksum: u32,
    /// The payload, opaque to the log.
    pub payload: &'a [u8],
}

impl<'a> From<&'a Entry> for EntryRef<'a> {
    fn from(entry: &'a Entry) -> Self {
        let Entry { index, term, kind, checksum, ref payload } = *entry;
        Self { index, term, kind, checksum, payload }
    }
}

impl EntryRef<'_> {
    /// The entry, with a payload that shares the memory of `buffer`, which contains it.
    pub(crate) fn to_entry(self, buffer: &Bytes) -> Entry {
        let Self { index, term, kind, checksum, payload } = self;
        Entry { index, term, kind, checksum, payload: buffer.slice_ref(payload) }
    }
}

impl EntryKind {
    /// The kind with this number, if there is one.
    #[must_use]
    #[inline]
    pub const fn from_u8(number: u8) -> Option<Self> {
        match number {
            1 => Some(Self::Command),
            2 => Some(Self::NoOp),
            3 => Some(Self::Config),
            4 => Some(Self::Checkpoint),
            _ => None,
        }
    }
}

impl Entry {
    /// Creates an entry and computes its checksum.
    #[must_use]
    pub fn new(index: u64, term: u64, kind: EntryKind, payload: Bytes) -> Self {
        let checksum = content_checksum(kind as u8, index, term, &payload);
        Self { index, term, kind, checksum, payload }
    }

    /// Whether the checksum is valid.
    #[must_use]
    pub fn is_intact(&self) -> bool {
        let Self { index, term, kind, ref payload, .. } = *self;
        self.checksum == content_checksum(kind as u8, index, term, payload)
    }
}

/// The checksum of an entry's content. Other frame types use kind 0.
pub(crate) fn content_checksum(kind: u8, index: u64, term: u64, payload: &[u8]) -> u32 {
    // Parts below 16 bytes are looked up in tables, which is faster than starting the vector code for them.
    checksum_of(kind, &[&index.to_le_bytes(), &term.to_le_bytes(), payload])
}

/// The content checksum of bytes in which index, term and payload follow each other, as they do in a frame.
pub(crate) fn checksum_of(kind: u8, parts: &[&[u8]]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&[kind]);
    for part in parts {
        hasher.update(part);
    }
    hasher.finalize()
}
