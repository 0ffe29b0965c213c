//! The packed message encoding, used in memory and in checkpoints: about ten bytes per message.
//!
//! Each chunk is packed independently. A message is a sequence of LEB128 varints:
//!
//! | field | content |
//! |---|---|
//! | header | author ordinal × 8, plus flags: 1 for a reply, 2 if edited, or only 4 if deleted |
//! | index | the log index, as a delta from the previous message in the chunk |
//! | time | the log time in microseconds, as a delta |
//! | parent | the distance in `seq` to the message replied to; only with flag 1 |
//! | body | the distance in log indexes to the last edit; only with flag 2 |
//!
//! The encoding is canonical, and [`Unpacked::read`] rejects any other.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use alloc::vec::Vec;

use crate::steps::step;

const REPLY: u64 = 1;
const EDITED: u64 = 2;
const DELETED: u64 = 4;
const FLAG_BITS: u32 = 3;
/// Maximum size of a varint.
const NUMBER_BYTES_MAX: usize = 10;
/// Maximum size of a packed message.
pub(crate) const PACKED_BYTES_MAX: usize = 5 * NUMBER_BYTES_MAX;

/// One message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Post {
    /// The sequence number in the conversation, from 1.
    pub(crate) seq: u64,
    /// Index of the entry that sent it; the message's id.
    pub(crate) index: u64,
    /// Log time.
    pub(crate) time_us: u64,
    /// Ordinal of the account that wrote it.
    pub(crate) author: u32,
    /// Index of the entry that holds the body. Differs from `index` after an edit, and is `None` after deletion.
    pub(crate) text: Option<u64>,
    /// The `seq` of the message that this one replies to. Cleared on deletion.
    pub(crate) parent: Option<u64>,
}

impl Post {
    /// Returns the message as it is after its deletion.
    pub(crate) const fn deleted(self) -> Self {
        Self { text: None, parent: None, ..self }
    }
}

/// A decoder of delta-encoded messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unpacked<'a> {
    bytes: &'a [u8],
    seq: u64,
    index: u64,
    time_us: u64,
}

impl<'a> Unpacked<'a> {
    /// The messages of a chunk that begins with the message `first`.
    pub(crate) const fn new(first: u64, bytes: &'a [u8]) -> Self {
        Self { bytes, seq: first.saturating_sub(1), index: 0, time_us: 0 }
    }

    /// Decodes the next message. Returns `None` at the end or on invalid input.
    // A restart decodes every message. Inlining keeps the decoder state in registers.
    #[inline(always)]
    pub(crate) fn read(&mut self) -> Option<Post> {
        step();
        let head = self.number()?;
        let author = u32::try_from(head >> FLAG_BITS).ok()?;
        let seq = self.seq.checked_add(1)?;
        let index = self.index.checked_add(self.distance()?)?;
        let time_us = self.time_us.checked_add(self.distance()?)?;
        let (mut text, mut parent) = (Some(index), None);
        if head & DELETED != 0 {
            if head & (REPLY | EDITED) != 0 {
                return None;
            }
            text = None;
        }
        if head & REPLY != 0 {
            parent = Some(seq.checked_sub(self.distance()?).filter(|parent| *parent > 0)?);
        }
        if head & EDITED != 0 {
            text = Some(index.checked_add(self.distance()?)?);
        }
        (self.seq, self.index, self.time_us) = (seq, index, time_us);
        Some(Post { seq, index, time_us, author, text, parent })
    }

    /// The remaining input.
    pub(crate) const fn rest(&self) -> &'a [u8] {
        self.bytes
    }

    /// A number that cannot be 0.
    #[inline(always)]
    fn distance(&mut self) -> Option<u64> {
        self.number().filter(|number| *number > 0)
    }

    #[inline(always)]
    fn number(&mut self) -> Option<u64> {
        let Some(&word) = self.bytes.first_chunk() else { return self.long_number() };
        let word = u64::from_le_bytes(word);
        // The last byte of a number is the first one below 0x80.
        let ends = !word & 0x8080_8080_8080_8080;
        if ends == 0 {
            return self.long_number();
        }
        let word = word & (ends ^ ends.wrapping_sub(1));
        let before = ends.trailing_zeros() & !7;
        if before > 0 && word >> before == 0 {
            return None;
        }
        self.bytes = self.bytes.get(before as usize / 8..)?.get(1..)?;
        // Compact the 7-bit groups: first into pairs, then into fours, then into one number.
        let word = word & 0x007f_007f_007f_007f | (word & 0x7f00_7f00_7f00_7f00) >> 1;
        let word = word & 0x0000_3fff_0000_3fff | (word & 0x3fff_0000_3fff_0000) >> 2;
        Some(word & 0x0fff_ffff | (word & 0x0fff_ffff_0000_0000) >> 4)
    }

    /// The slow path, for varints of nine or ten bytes and near the end of the input.
    #[cold]
    fn long_number(&mut self) -> Option<u64> {
        let mut number = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let (&byte, rest) = self.bytes.split_first()?;
            self.bytes = rest;
            let part = u64::from(byte & 0x7f);
            number |= part << shift;
            if byte < 0x80 {
                let is_shortest = byte > 0 || shift == 0;
                let fits = number >> shift == part;
                return (is_shortest && fits).then_some(number);
            }
        }
        None
    }
}

impl Iterator for Unpacked<'_> {
    type Item = Post;

    #[inline]
    fn next(&mut self) -> Option<Post> {
        self.read()
    }
}

/// Iterates over the authors of a valid chunk, with `None` for a deleted message. Skips the other fields, which is
/// much faster than decoding them.
pub(super) struct Authors<'a>(Unpacked<'a>);

impl<'a> Authors<'a> {
    pub(super) const fn of(bytes: &'a [u8]) -> Self {
        Self(Unpacked::new(1, bytes))
    }
}

impl Iterator for Authors<'_> {
    type Item = Option<u32>;

    #[inline]
    fn next(&mut self) -> Option<Option<u32>> {
        const HIGH_BITS: u128 = u128::from_le_bytes([0x80; 16]);
        let head = self.0.number()?;
        let has = |flag| u128::from(head & flag != 0);
        // One bit per upcoming byte that ends a varint. Clear the lowest bits until the message's last varint is
        // first.
        let mut ends =
            self.0.bytes.first_chunk().map_or(0, |ahead| !u128::from_le_bytes(*ahead) & HIGH_BITS);
        for is_there in [1, has(REPLY), has(EDITED)] {
            ends &= ends.wrapping_sub(is_there);
        }
        if ends == 0 {
            let flags = (head & (REPLY | EDITED)).count_ones();
            (0..flags.saturating_add(2)).try_for_each(|_| self.0.long_number().map(drop))?;
        } else {
            self.0.bytes = self.0.bytes.get(ends.trailing_zeros() as usize / 8..)?.get(1..)?;
        }
        Some(u32::try_from(head >> FLAG_BITS).ok().filter(|_| head & DELETED == 0))
    }
}

/// Encodes `post`. `before` is the index and time of the previous message, or (0, 0) at the start of a chunk.
pub(crate) fn pack(bytes: &mut Vec<u8>, before: (u64, u64), post: &Post) {
    let edited = post.text.filter(|text| *text != post.index);
    let mut flags = if post.text.is_none() { DELETED } else { 0 };
    flags |= if post.parent.is_some() { REPLY } else { 0 };
    flags |= if edited.is_some() { EDITED } else { 0 };
    put(bytes, u64::from(post.author) << FLAG_BITS | flags);
    put(bytes, post.index.saturating_sub(before.0));
    put(bytes, post.time_us.saturating_sub(before.1));
    if let Some(parent) = post.parent {
        put(bytes, post.seq.saturating_sub(parent));
    }
    if let Some(text) = edited {
        put(bytes, text.saturating_sub(post.index));
    }
}

pub(crate) fn put(bytes: &mut Vec<u8>, mut number: u64) {
    loop {
        let [low, ..] = number.to_le_bytes();
        number >>= 7;
        if number == 0 {
            bytes.push(low);
            return;
        }
        bytes.push(low | 0x80);
    }
}
