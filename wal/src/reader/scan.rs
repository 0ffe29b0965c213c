//! The fast path for long sequential reads: large `pread` calls, and one checksum per batch instead of two per entry.
//!
//! Invariants:
//! - an entry has passed the checksum of its batch or, where the scan begins or ends inside a batch, its own (F19);
//! - it lies where the log's index expects it, so truncated frames stay hidden;
//! - anything unexpected only ends the scan. [`Extent::read`] then finds the entry or reports the damage.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::ops::{ControlFlow, Range};

use bytes::Bytes;

use crate::{
    EntryRef,
    format::{
        batch::{
            Frame, HEADER_BYTES, Header, SECTOR_BYTES, body_offset, peek, verified::verified_entry,
        },
        cursor::{len_u64, to_usize},
        segment::Segment,
        sparse_index::{Stride, Strides},
    },
    reader::{
        fetch::Extent,
        positions::{FrameIndex, Run},
    },
};

/// The usual size of a read, which stays in the CPU's cache until it has been visited.
const READ_BYTES: usize = 256 * 1024;

/// The part of a segment that is in memory. The memory is reused unless an entry still shares it.
#[derive(Debug, Default)]
pub(crate) struct Buffer {
    start: u64,
    bytes: Bytes,
    /// The size of the next read.
    read_bytes: usize,
}

/// The entries below `next_index` that are not yet visited lie at these offsets.
struct Place {
    offsets: Range<u64>,
    next_index: u64,
}

/// The places of an extent's entries, in order.
struct Places<'a> {
    run: &'a Run,
    strides: Strides<'a>,
    stride: Option<Stride>,
}

impl Extent {
    /// Lends entries to `visit`, with the buffer that holds them. `next` counts up from the extent's first index, past
    /// each entry after which the visitor continues. No read goes far beyond `bytes_max`.
    pub(crate) fn scan<B>(
        &self,
        buffer: &mut Buffer,
        bytes_max: usize,
        next: &mut u64,
        visit: &mut impl FnMut(EntryRef<'_>, &Bytes) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        // The file may have grown since the buffer was filled, or be another one.
        (buffer.start, buffer.read_bytes) = (u64::MAX, READ_BYTES);
        self.try_scan(buffer, bytes_max, next, visit).unwrap_or(ControlFlow::Continue(()))
    }

    fn try_scan<B>(
        &self,
        buffer: &mut Buffer,
        bytes_max: usize,
        next: &mut u64,
        visit: &mut impl FnMut(EntryRef<'_>, &Bytes) -> ControlFlow<B>,
    ) -> Option<ControlFlow<B>> {
        let (run, segment) = (self.run(), &*self.run().segment);
        let last_place = Places::of(run)?.advance_to(run.last)?;
        let mut places = Places::of(run)?;
        let mut place = places.advance_to(*next)?;
        let mut offset = place.offsets.start;
        let end = last_place.offsets.end.min(offset.saturating_add(len_u64(bytes_max)));
        while offset < place.offsets.end {
            let (frames, after) = buffer.verify(segment, offset, end)?;
            let mut rest = buffer.get(frames.clone())?;
            offset = frames.start;
            while !rest.is_empty() {
                let (entry, size) = verified_entry(rest)?;
                if let Some(entry) = entry.filter(|entry| entry.index == *next)
                    && place.offsets.contains(&offset)
                {
                    if let stop @ ControlFlow::Break(_) = visit(entry, &buffer.bytes) {
                        return Some(stop);
                    }
                    *next = next.saturating_add(1);
                    if entry.index == run.last {
                        return None;
                    } else if *next >= place.next_index {
                        place = places.advance_to(*next)?;
                    }
                }
                rest = rest.get(size..)?;
                offset = offset.saturating_add(len_u64(size));
            }
            offset = after;
        }
        None
    }
}

impl<'a> Places<'a> {
    fn of(run: &'a Run) -> Option<Self> {
        Some(Self { run, strides: Strides::of(&run.segment, &run.frame_index).ok()?, stride: None })
    }

    /// The place of the first entry, or of the one after the previous place.
    #[inline]
    fn advance_to(&mut self, index: u64) -> Option<Place> {
        if let FrameIndex::Dense(offsets) = &self.run.frame_index {
            let offset = u64::from(*offsets.get(to_usize(index.checked_sub(self.run.first)?))?);
            let offsets = offset..offset.saturating_add(1);
            return Some(Place { offsets, next_index: index.saturating_add(1) });
        }
        let stride = match self.stride {
            Some(before) => self.strides.after(before),
            None => self.strides.find(index),
        };
        let stride = *self.stride.insert(stride.ok()??);
        Some(Place { offsets: stride.from..stride.to, next_index: stride.next_index })
    }
}

impl Buffer {
    /// Verifies the batch or the frame at `offset`. Returns the offsets of the verified frames, which may be none, and
    /// of what follows. Nothing is read ahead beyond `end`.
    fn verify(&mut self, segment: &Segment, offset: u64, end: u64) -> Option<(Range<u64>, u64)> {
        let head = self.cover(segment, offset, HEADER_BYTES, end)?;
        if !Header::is_magic(head) {
            let after = peek(head, offset)?.next_offset;
            let size = to_usize(after.checked_sub(offset)?);
            if Frame::size(head)? != size {
                // This is the filler at the end of a batch.
                return Some((offset..offset, after));
            }
            Frame::decode(self.cover(segment, offset, size, end)?, segment.seed, offset).ok()?;
            return Some((offset..after, after));
        }
        let header = Header::decode(head, segment.seed, offset).ok()?;
        let (body, size) = (body_offset(offset), to_usize(header.batch_bytes()));
        let after = offset.saturating_add(header.batch_bytes());
        if after > end.saturating_add(len_u64(READ_BYTES)) {
            // Most of the batch is not needed, so its frames are verified one by one.
            return Some((offset..offset, body));
        }
        // Batches tend to have similar sizes. A read that ends just after one does not split the next.
        let batches = READ_BYTES.saturating_sub(READ_BYTES.checked_rem(size)?).max(size);
        self.read_bytes = batches.saturating_add(SECTOR_BYTES);
        let batch = self.cover(segment, offset, size, end)?;
        let frames = body..body.saturating_add(u64::from(header.body_len));
        let is_valid = header.body_is_valid(batch.get(HEADER_BYTES..)?, segment.seed, offset);
        is_valid.then_some((frames, after))
    }

    fn get(&self, offsets: Range<u64>) -> Option<&[u8]> {
        let (from, to) =
            (offsets.start.checked_sub(self.start)?, offsets.end.checked_sub(self.start)?);
        self.bytes.get(to_usize(from)..to_usize(to))
    }

    /// Returns `len` bytes at `offset`, and reads them unless they are in memory.
    fn cover(&mut self, segment: &Segment, offset: u64, len: usize, end: u64) -> Option<&[u8]> {
        let offsets =
            offset..offset.checked_add(len_u64(len)).filter(|to| *to <= segment.data_end)?;
        if self.get(offsets.clone()).is_none() {
            let ahead = to_usize(end.saturating_sub(offset)).min(self.read_bytes);
            let mut bytes = std::mem::take(&mut self.bytes).try_into_mut().unwrap_or_default();
            bytes.resize(len.max(ahead), 0);
            segment.read_into(&mut bytes, offset).ok()?;
            (self.start, self.bytes) = (offset, bytes.freeze());
        }
        self.get(offsets)
    }
}
