//! Reads consecutive entries of one segment: through a memory map once it is sealed, by `pread` before.
//!
//! ```text
//! sparse entry -> frame -> frame -> [batch header] -> frame -> the target frame
//! ```
//!
//! Invariants:
//! - a returned entry has passed its checksum and has the requested index (F19), so a corrupt length can only make
//!   a lookup miss, which triggers an exhaustive search;
//! - a media error is treated as corruption.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use crate::{
    Entry,
    error::{Damage, Error},
    format::{
        batch,
        batch::{FRAME_ALIGN, FRAME_HEADER_BYTES, Fault, Frame, SECTOR_BYTES},
        cursor::{len_u64, to_usize},
        read_window::Window,
        segment::Segment,
        sparse_index::{Stride, Strides},
    },
    reader::positions::{FrameIndex, Run},
};

/// Minimum and maximum read-ahead in an unsealed segment.
const READ_AHEAD_BYTES: usize = 16 * 1024;
const READ_BYTES_MAX: usize = 1024 * 1024;
/// The read-ahead for one entry at a known offset. A short entry takes one read, and a longer one two.
const SINGLE_ENTRY_BYTES: usize = 144;

/// Consecutive entries of one segment, to be read without the lock.
#[derive(Debug)]
pub(crate) struct Extent {
    run: Run,
    first: u64,
    last: u64,
}

impl Extent {
    /// A part of a run.
    pub(crate) fn new(run: &Run, first: u64, last: u64) -> Self {
        Self { run: run.part(first, last), first, last }
    }

    /// The index of the first entry.
    pub(crate) const fn first(&self) -> u64 {
        self.first
    }

    /// The run of which this is a part.
    pub(crate) const fn run(&self) -> &Run {
        &self.run
    }

    /// The rest of the extent, after its first `count` entries.
    pub(crate) fn after(&self, count: u64) -> Self {
        Self::new(&self.run, self.first.saturating_add(count), self.last)
    }

    pub(crate) const fn count(&self) -> u64 {
        self.last.saturating_sub(self.first).saturating_add(1)
    }

    /// Reads entries within `budget` bytes, but always at least one. Returns false if the budget ran out.
    pub(crate) fn read(&self, budget: &mut usize, entries: &mut Vec<Entry>) -> Result<bool, Error> {
        let mut reading = Reading {
            segment: &self.run.segment,
            window: Window::of(&self.run.segment),
            read_ahead: READ_AHEAD_BYTES,
        };
        let mut strides = Strides::of(&self.run.segment, &self.run.frame_index)?;
        let mut stride: Option<Stride> = None;
        let mut next_offset = 0;
        for index in self.first..=self.last {
            // Do not read ahead beyond the budget.
            reading.read_ahead = (*budget).clamp(READ_AHEAD_BYTES, READ_BYTES_MAX);
            let found = if let FrameIndex::Dense(offsets) = &self.run.frame_index {
                if self.count() == 1 {
                    reading.read_ahead = SINGLE_ENTRY_BYTES;
                }
                let at = to_usize(index.saturating_sub(self.run.first));
                let offset = offsets.get(at).copied().map(u64::from);
                let offset = offset.ok_or_else(|| self.run.segment.damaged(0, Damage::Entry))?;
                match reading.next(index, offset) {
                    Some(found) => Ok(found),
                    None => reading.entry_at(index, offset),
                }
            } else {
                let (now, offset) = match stride {
                    Some(stride) if index < stride.next_index => (Some(stride), next_offset),
                    Some(stride) => beginning(strides.after(stride)?),
                    None => beginning(strides.find(index)?),
                };
                stride = now;
                let now = now.ok_or_else(|| self.run.segment.damaged(0, Damage::Entry))?;
                if self.count() == 1 {
                    reading.read_ahead =
                        to_usize(now.to.saturating_sub(offset)).min(READ_AHEAD_BYTES);
                }
                match reading.next(index, offset).filter(|_| offset < now.to) {
                    Some(found) => Ok(found),
                    None => reading.find(index, offset, now),
                }
            };
            let (entry, end) = found?;
            next_offset = end;
            if !try_spend(budget, &entry.payload, entries) {
                return Ok(false);
            }
            entries.push(entry);
        }
        Ok(true)
    }
}

/// Pairs a stride with its start offset.
fn beginning(stride: Option<Stride>) -> (Option<Stride>, u64) {
    (stride, stride.map_or(0, |stride| stride.from))
}

/// The bytes that an entry counts against a read budget.
pub(crate) const fn entry_bytes(entry: &Entry) -> usize {
    entry.payload.len().saturating_add(FRAME_HEADER_BYTES)
}

/// Takes an entry with this payload from a read's budget. Returns false if it does not fit, unless it is the first.
pub(crate) const fn try_spend(budget: &mut usize, payload: &[u8], read: &[Entry]) -> bool {
    let size = payload.len().saturating_add(FRAME_HEADER_BYTES);
    let fits = size <= *budget || read.is_empty();
    if fits {
        *budget = budget.saturating_sub(size);
    }
    fits
}

/// The state of a read in progress.
struct Reading<'a> {
    segment: &'a Segment,
    window: Window<'a>,
    read_ahead: usize,
}

impl Reading<'_> {
    /// Fast path: decodes the entry if its frame is valid and already buffered. Also returns the frame's end.
    fn next(&self, index: u64, offset: u64) -> Option<(Entry, u64)> {
        let bytes = self.window.from(offset)?;
        let (frame, size) = Frame::decode(bytes, self.segment.seed, offset).ok()?;
        let is_match = matches!(frame, Frame::Entry { index: found, .. } if found == index);
        let entry = if is_match { frame.to_entry(self.window.bytes()) } else { None };
        Some((entry?, offset.saturating_add(len_u64(size))))
    }

    /// The entry whose frame is at `offset`, and where the frame ends.
    fn entry_at(&mut self, index: u64, offset: u64) -> Result<(Entry, u64), Error> {
        let (segment, left) = (self.segment, self.segment.data_end.saturating_sub(offset));
        self.cover(offset, FRAME_HEADER_BYTES)?;
        let size = self.window.at(offset, FRAME_HEADER_BYTES).and_then(Frame::size);
        let Some(size) = size.filter(|size| len_u64(*size) <= left) else {
            return Err(segment.damaged(offset, Damage::Entry));
        };
        self.cover(offset, size)?;
        let bytes = self.window.at(offset, size).unwrap_or_default();
        let frame = match Frame::decode(bytes, segment.seed, offset) {
            Ok((frame, _)) => frame,
            Err(Fault::Checksum) => return Err(segment.damaged(offset, Damage::Entry)),
            Err(Fault::Contents | Fault::Version) => {
                return Err(segment.damaged(offset, Damage::Contents));
            }
        };
        match frame.to_entry(self.window.bytes()) {
            Some(entry) if entry.index == index => {
                Ok((entry, offset.saturating_add(len_u64(size))))
            }
            Some(_) | None => Err(segment.damaged(offset, Damage::Misplaced)),
        }
    }

    /// Walks from `offset` to the entry within this stride. If corruption stops the walk, searches the whole
    /// stride.
    fn find(&mut self, index: u64, offset: u64, stride: Stride) -> Result<(Entry, u64), Error> {
        let found = match self.walk(index, offset, stride.to) {
            Ok(Some(at)) => self.entry_at(index, at),
            Ok(None) => Err(self.segment.damaged(stride.from, Damage::Entry)),
            Err(error) => Err(error),
        };
        match found {
            Err(error @ Error::Damaged { .. }) => self.search(index, stride)?.ok_or(error),
            other => other,
        }
    }

    /// Follows frame lengths to the entry's apparent offset.
    fn walk(&mut self, index: u64, from: u64, to: u64) -> Result<Option<u64>, Error> {
        let mut offset = from;
        while offset < to {
            self.cover(offset, FRAME_HEADER_BYTES)?;
            let bytes = self.window.at(offset, FRAME_HEADER_BYTES).unwrap_or_default();
            match batch::peek(bytes, offset) {
                Some(peeked) if peeked.entry_index == Some(index) => return Ok(Some(offset)),
                Some(peeked) => offset = peeked.next_offset,
                None => return Ok(None),
            }
        }
        Ok(None)
    }

    /// Slow path: tries every aligned offset, to get past corrupt lengths.
    fn search(&mut self, index: u64, stride: Stride) -> Result<Option<(Entry, u64)>, Error> {
        let mut offset = stride.from;
        while offset < stride.to {
            if let Err(error) = self.cover(offset, FRAME_HEADER_BYTES) {
                if !matches!(error, Error::Damaged { .. }) {
                    return Err(error);
                }
                offset = offset.saturating_add(1).next_multiple_of(len_u64(SECTOR_BYTES));
                continue;
            }
            let bytes = self.window.at(offset, FRAME_HEADER_BYTES).unwrap_or_default();
            if batch::peek(bytes, offset).is_some_and(|peeked| peeked.entry_index == Some(index)) {
                match self.entry_at(index, offset) {
                    Err(Error::Damaged { .. }) => {}
                    found => return found.map(Some),
                }
            }
            offset = offset.saturating_add(len_u64(FRAME_ALIGN));
        }
        Ok(None)
    }

    /// Makes the window cover `len` bytes from `offset`, as far as the segment has them.
    fn cover(&mut self, offset: u64, len: usize) -> Result<(), Error> {
        self.window.cover(offset, len, self.read_ahead)
    }
}
