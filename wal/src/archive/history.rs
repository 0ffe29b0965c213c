//! History files: the live entries of a log range, with a block index.
//!
//! ```text
//! | header 4096 | frame | frame | frame | ... | index of the blocks |
//!               |<---- a block ---->|<- ...        in memory while the file is open
//! ```
//!
//! Invariants:
//! - a file is written once, sequentially;
//! - a returned entry has passed its checksum and has the requested index;
//! - a missing entry counts as corruption unless all frames around its position are valid;
//! - a corrupt frame does not affect its neighbours;
//! - all reads use `pread`, so a disk error is returned and not raised as a signal.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::mem;

use bytes::{Buf as _, Bytes};

use super::{
    Archive,
    file_reader::{FileReader, Source},
    file_writer::{FileWriter, PAGE_BYTES},
    header,
    index_set::IndexSet,
    lanes::Lane,
    manifest::{HistoryMeta, history_name},
};
use crate::{
    Entry, EntryKind, Identity,
    disk::io::Io,
    error::{Damage, Error},
    format::{
        batch::{FRAME_ALIGN, Frame, Record, Seed, frame_bytes, peek},
        cursor::{Cursor, len_u64, to_usize},
    },
};

/// The maximum size of a block, unless it holds a single entry.
const BLOCK_BYTES: u64 = 4096;
const ALIGN: u64 = FRAME_ALIGN as u64;
/// The size of one block index record: first entry 8, scaled offset 4, number of entries 4.
const LISTED_BYTES: usize = 16;

/// An open history file.
#[derive(Debug)]
pub(super) struct OpenHistory {
    meta: HistoryMeta,
    input: FileReader,
    seed: Seed,
    blocks: Vec<Block>,
    is_index_rebuilt: bool,
}

/// A file's entries in a range of indexes.
#[derive(Debug)]
pub(super) struct EntrySpan {
    pub(super) entries: Vec<Entry>,
    /// The first and the last of the indexes.
    pub(super) first: u64,
    pub(super) last: u64,
    /// Set if part of the range is unreadable, so entries may be missing.
    pub(super) damage: Option<Error>,
}

/// Entries that are read together.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Block {
    first: u64,
    /// File offset divided by 8.
    scaled_offset: u32,
    /// Number of entries; 0 if the first frame is unreadable.
    entries: u32,
}

impl Block {
    fn offset(self) -> u64 {
        u64::from(self.scaled_offset).saturating_mul(ALIGN)
    }
}

/// The checksum seed of the file with this number.
pub(super) fn seed_of(identity: &Identity, number: u64) -> Seed {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&identity.cluster.to_le_bytes());
    hasher.update(&identity.node.to_le_bytes());
    hasher.update(&identity.store.to_le_bytes());
    hasher.update(&number.to_le_bytes());
    Seed(hasher.finalize())
}

impl OpenHistory {
    pub(super) fn open(io: &dyn Io, identity: &Identity, meta: HistoryMeta) -> Result<Self, Error> {
        let input = FileReader::open(io, history_name(meta.number), header::HISTORY)?;
        let seed = seed_of(identity, meta.number);
        let mut opened = Self { meta, input, seed, blocks: Vec::new(), is_index_rebuilt: false };
        (opened.blocks, opened.is_index_rebuilt) = match opened.read_index(Source::Cache)? {
            Some(blocks) => (blocks, false),
            None => (opened.rebuild_index()?, true),
        };
        Ok(opened)
    }

    /// The index as it was written at the end of the file; `None` if it is damaged.
    fn read_index(&self, source: Source) -> Result<Option<Vec<Block>>, Error> {
        let HistoryMeta { frames_end, bytes, .. } = self.meta;
        if self.input.len()? < bytes {
            return Ok(None);
        }
        let index = match self.input.read(frames_end, bytes, source) {
            Err(Error::Rotten { .. }) => return Ok(None),
            index => index?,
        };
        let Some((blocks, crc)) = index.split_last_chunk::<4>() else { return Ok(None) };
        if self.seed.crc(frames_end, &[blocks]) != u32::from_le_bytes(*crc) {
            return Ok(None);
        }
        let block = |bytes: &[u8]| {
            let mut cursor = Cursor::new(bytes);
            Some(Block {
                first: cursor.u64()?,
                scaled_offset: cursor.u32()?,
                entries: cursor.u32()?,
            })
        };
        let blocks: Option<Vec<Block>> = blocks.chunks(LISTED_BYTES).map(block).collect();
        let is_within = |block: &Block| {
            (len_u64(PAGE_BYTES)..frames_end).contains(&block.offset()) && block.entries > 0
        };
        Ok(blocks.filter(|blocks| {
            let ascends =
                |a: &Block, b: &Block| a.first < b.first && a.scaled_offset < b.scaled_offset;
            blocks.iter().all(is_within) && blocks.is_sorted_by(ascends)
        }))
    }

    /// Rebuilds the index from the frames.
    fn rebuild_index(&self) -> Result<Vec<Block>, Error> {
        let (start, end) = (len_u64(PAGE_BYTES), self.meta.frames_end.min(self.input.len()?));
        let mut bytes = vec![0; to_usize(end.saturating_sub(start))];
        for (page, offset) in bytes.chunks_mut(PAGE_BYTES).zip((start..end).step_by(PAGE_BYTES)) {
            match self.input.read(offset, offset.saturating_add(len_u64(page.len())), Source::Cache)
            {
                Err(Error::Rotten { .. }) => {}
                read => page.copy_from_slice(&read?),
            }
        }
        let (mut blocks, mut next) = (Vec::new(), 0);
        for found in Frames::new(bytes.into(), start, self.seed) {
            match found {
                Ok((offset, entry)) => {
                    add(&mut blocks, &entry, offset);
                    next = entry.index.saturating_add(1);
                }
                Err(offset) => lose(&mut blocks, next, offset),
            }
        }
        if end < self.meta.frames_end {
            lose(&mut blocks, next, end.max(start));
        }
        Ok(blocks)
    }

    pub(super) const fn is_index_rebuilt(&self) -> bool {
        self.is_index_rebuilt
    }

    /// The number of the block that covers `index`.
    pub(super) fn block_of(&self, index: u64) -> usize {
        self.blocks.partition_point(|block| block.first <= index).saturating_sub(1)
    }

    /// Reads one entry, and checks no other frame of its block. `None` means that only [`Self::span`] can tell.
    pub(super) fn single(&self, index: u64) -> Result<Option<Entry>, Error> {
        let number = self.block_of(index);
        let (mut offset, end) = (self.offset_of(number), self.offset_of(number.saturating_add(1)));
        let mut rest = match self.input.read(offset, end, Source::Cache) {
            Err(Error::Rotten { .. }) => return Ok(None),
            read => read?,
        };
        while let Some(frame) = peek(&rest, offset).filter(|it| it.entry_index != Some(index)) {
            rest.advance(to_usize(frame.next_offset.saturating_sub(offset)).min(rest.len()));
            offset = frame.next_offset;
        }
        let frame = Frame::decode(&rest, self.seed, offset).ok();
        Ok(frame.and_then(|(frame, _)| frame.to_entry(&rest)).filter(|it| it.index == index))
    }

    /// Reads the blocks `from..to`.
    pub(super) fn span(&self, from: usize, to: usize, source: Source) -> Result<EntrySpan, Error> {
        let (first, mut last) = (self.blocks.get(from).map_or(0, |b| b.first), self.meta.last);
        let (offset, mut end) = (self.offset_of(from), self.meta.frames_end);
        if let Some(next) = self.blocks.get(to) {
            (last, end) = (next.first.saturating_sub(1), next.offset());
        }
        let mut span = EntrySpan { entries: Vec::new(), first, last, damage: None };
        let blocks = self.blocks.get(from..to).unwrap_or_default();
        if blocks.iter().any(|block| block.entries == 0) {
            span.damage = Some(self.input.corrupt(offset, Damage::Entry));
            return Ok(span);
        }
        match self.input.read(offset, end, source) {
            Ok(bytes) => {
                for found in Frames::new(bytes, offset, self.seed) {
                    match found {
                        Ok((_, entry)) => span.entries.push(entry),
                        Err(offset) => {
                            span.damage = Some(self.input.corrupt(offset, Damage::Entry));
                        }
                    }
                }
            }
            Err(error @ Error::Rotten { .. }) => span.damage = Some(error),
            Err(error) => return Err(error),
        }
        Ok(span)
    }

    /// Offset of a block, or the end of the frames if there is no such block.
    fn offset_of(&self, number: usize) -> u64 {
        self.blocks.get(number).map_or(self.meta.frames_end, |block| block.offset())
    }

    /// The first block that begins `bytes` or more after this one.
    pub(super) fn block_after(&self, number: usize, bytes: u64) -> usize {
        let end = self.offset_of(number).saturating_add(bytes);
        self.blocks.partition_point(|block| block.offset() < end).max(number.saturating_add(1))
    }

    pub(super) const fn blocks(&self) -> usize {
        self.blocks.len()
    }

    /// Whether the index on the disk is intact.
    pub(super) fn check_index(&self) -> Result<bool, Error> {
        Ok(self.read_index(Source::Disk)?.is_some())
    }

    /// Estimates the bytes of live entries, and whether there are dead ones.
    pub(super) fn live_bytes(&self, live: &IndexSet) -> (u64, bool) {
        let (mut bytes, mut has_dead) = (0_u64, false);
        for (number, block) in (1..).zip(&self.blocks) {
            let next = self.blocks.get(number);
            let last = next.map_or(self.meta.last, |next| next.first.saturating_sub(1));
            let end = self.offset_of(number);
            let entries = u64::from(block.entries);
            let live_entries = live.count(block.first, last).min(entries);
            let size = end.saturating_sub(block.offset()).saturating_mul(live_entries);
            bytes = bytes.saturating_add(size.checked_div(entries).unwrap_or(0));
            has_dead |= live_entries < entries;
        }
        (bytes, has_dead)
    }
}

/// Iterator over the frames in a buffer. Yields the offset of each corrupt run as an error.
struct Frames {
    rest: Bytes,
    offset: u64,
    seed: Seed,
    is_lost: bool,
}

impl Frames {
    const fn new(bytes: Bytes, offset: u64, seed: Seed) -> Self {
        Self { rest: bytes, offset, seed, is_lost: false }
    }
}

impl Iterator for Frames {
    type Item = Result<(u64, Entry), u64>;

    fn next(&mut self) -> Option<Self::Item> {
        while !self.rest.is_empty() {
            let offset = self.offset;
            let found = Frame::decode(&self.rest, self.seed, offset).ok();
            let found = found.and_then(|(frame, size)| Some((frame.to_entry(&self.rest)?, size)));
            let size = found.as_ref().map_or(FRAME_ALIGN, |(_, size)| *size);
            self.rest.advance(size.min(self.rest.len()));
            self.offset = offset.saturating_add(len_u64(size));
            let was_lost = mem::replace(&mut self.is_lost, found.is_none());
            match found {
                Some((entry, _)) => return Some(Ok((offset, entry))),
                None if was_lost => {}
                None => return Some(Err(offset)),
            }
        }
        None
    }
}

/// Writes a history file.
#[derive(Debug)]
pub(super) struct HistoryWriter {
    pub(super) output: FileWriter,
    number: u64,
    lane: Lane,
    seed: Seed,
    blocks: Vec<Block>,
    entries: u64,
    last: u64,
}

impl HistoryWriter {
    pub(super) fn create(archive: &Archive, lane: Lane) -> Result<Self, Error> {
        let number = archive.file_set().next_number();
        let mut output = FileWriter::create(archive.io(), history_name(number))?;
        output.push(&header::encode(header::HISTORY, [number, 0]))?;
        let seed = seed_of(archive.file_set().identity(), number);
        Ok(Self { output, number, lane, seed, blocks: Vec::new(), entries: 0, last: 0 })
    }

    /// File length without the index.
    pub(super) fn len(&self) -> u64 {
        self.output.len()
    }

    /// The index of its last entry.
    pub(super) const fn last(&self) -> u64 {
        self.last
    }

    pub(super) fn push(&mut self, entry: &Entry) -> Result<(), Error> {
        let (offset, seed) = (self.list(entry), self.seed);
        let record = Record::Entry(entry.clone());
        self.output.with(|buffer| record.encode(buffer, seed, offset))
    }

    /// Writes an invalid frame for an entry that is lost. Reads and the scrub then keep finding the damage, so it is
    /// still reported, and repaired once a node has the entry.
    pub(super) fn push_lost(&mut self, index: u64) -> Result<(), Error> {
        self.list(&Entry::new(index, 0, EntryKind::NoOp, Bytes::new()));
        self.output.push(&vec![u8::MAX; frame_bytes(0)])
    }

    /// Adds the next entry to the index, and returns its offset.
    fn list(&mut self, entry: &Entry) -> u64 {
        assert!(self.last < entry.index, "entry {} comes after {}", entry.index, self.last);
        add(&mut self.blocks, entry, self.output.len());
        self.entries = self.entries.saturating_add(1);
        self.last = entry.index;
        self.output.len()
    }

    /// Makes the file durable. It covers all indexes up to `last`.
    pub(super) fn finish(&mut self, last: u64) -> Result<HistoryMeta, Error> {
        assert!(self.last <= last, "entry {} lies beyond {last}", self.last);
        let (number, frames_end) = (self.number, self.output.len());
        let mut index = Vec::with_capacity(self.blocks.len().saturating_mul(LISTED_BYTES));
        for block in &self.blocks {
            index.extend_from_slice(&block.first.to_le_bytes());
            index.extend_from_slice(&block.scaled_offset.to_le_bytes());
            index.extend_from_slice(&block.entries.to_le_bytes());
        }
        let crc = self.seed.crc(frames_end, &[&index]);
        self.output.push(&index)?;
        self.output.push(&crc.to_le_bytes())?;
        let bytes = self.output.len();
        self.output.finish()?;
        Ok(HistoryMeta { number, last, entries: self.entries, frames_end, bytes, lane: self.lane })
    }
}

/// Adds an entry at `offset` to the block index.
fn add(blocks: &mut Vec<Block>, entry: &Entry, offset: u64) {
    let end = offset.saturating_add(len_u64(frame_bytes(entry.payload.len())));
    let fits =
        |block: &&mut Block| block.entries > 0 && end.saturating_sub(block.offset()) <= BLOCK_BYTES;
    match blocks.last_mut().filter(fits) {
        Some(block) => block.entries = block.entries.saturating_add(1),
        None => blocks.push(Block {
            first: entry.index,
            scaled_offset: scaled_offset(offset),
            entries: 1,
        }),
    }
}

/// Records an unreadable run at `offset`, merging consecutive runs.
fn lose(blocks: &mut Vec<Block>, first: u64, offset: u64) {
    if blocks.last().is_none_or(|last| last.entries > 0) {
        blocks.push(Block { first, scaled_offset: scaled_offset(offset), entries: 0 });
    }
}

fn scaled_offset(offset: u64) -> u32 {
    u32::try_from(offset / ALIGN).expect("a history file ends below 32 GiB")
}
