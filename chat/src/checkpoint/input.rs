//! Decodes the parts of a checkpoint from a stream of buffers of any size.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{
    checkpoint::{CheckpointError, PART_BYTES_MAX},
    command::{DecodeError, is_encoded_as, reason},
};

/// Buffer size, large enough that buffered bytes rarely have to be moved.
const BUFFERED_BYTES: usize = 8 * PART_BYTES_MAX;

/// A read error. The source keeps its own error, so that only [`BufferSource`] is monomorphized per error type.
pub(super) type ReadError = CheckpointError<()>;

/// A source of checkpoint bytes.
pub(super) trait Source {
    /// Appends bytes until the buffer holds `target` bytes or the input ends.
    fn fill(&mut self, buffered: &mut Vec<u8>, target: usize) -> Result<(), ReadError>;
}

/// A [`Source`] that reads from an iterator of buffers.
pub(super) struct BufferSource<I, B, E> {
    rest: I,
    /// The current buffer and the number of its bytes consumed; `None` at the end of the input.
    buffer: Option<(B, usize)>,
    failed: Option<E>,
}

impl<I: Iterator<Item = Result<B, E>>, B, E> BufferSource<I, B, E> {
    pub(super) fn new(mut rest: I) -> Result<Self, CheckpointError<E>> {
        let buffer = rest.next().transpose().map_err(CheckpointError::Source)?;
        Ok(Self { rest, buffer: buffer.map(|buffer| (buffer, 0)), failed: None })
    }

    /// Converts `error` to the public error, attaching this source's error if that was the cause.
    pub(super) fn explain(self, error: ReadError) -> CheckpointError<E> {
        match error {
            ReadError::Source(()) => CheckpointError::Source(self.failed.expect("kept by `fill`")),
            ReadError::UpgradeNeeded => CheckpointError::UpgradeNeeded,
            ReadError::Malformed { offset, section } => {
                CheckpointError::Malformed { offset, section }
            }
        }
    }
}

impl<I: Iterator<Item = Result<B, E>>, B: AsRef<[u8]>, E> Source for BufferSource<I, B, E> {
    fn fill(&mut self, buffered: &mut Vec<u8>, target: usize) -> Result<(), ReadError> {
        while buffered.len() < target
            && let Some((buffer, used)) = &mut self.buffer
        {
            let rest = buffer.as_ref().get(*used..).unwrap_or_default();
            let fits = rest.len().min(target.saturating_sub(buffered.len()));
            buffered.extend_from_slice(rest.get(..fits).unwrap_or_default());
            *used = used.saturating_add(fits);
            if fits == rest.len() {
                let next = self.rest.next().transpose().map_err(|error| self.failed = Some(error));
                self.buffer = next.map_err(ReadError::Source)?.map(|buffer| (buffer, 0));
            }
        }
        Ok(())
    }
}

/// A buffered reader of checkpoint parts.
pub(super) struct Input<'s> {
    source: &'s mut dyn Source,
    /// The buffer, and the read position in it.
    buffered: Vec<u8>,
    read: usize,
    /// The offset of the next part in the checkpoint.
    offset: u64,
    section: &'static str,
}

impl<'s> Input<'s> {
    pub(super) fn new(source: &'s mut dyn Source) -> Self {
        Self {
            source,
            buffered: Vec::with_capacity(BUFFERED_BYTES),
            read: 0,
            offset: 0,
            section: "head",
        }
    }

    /// Sets the section that errors name from now on.
    pub(super) const fn enter(&mut self, section: &'static str) {
        self.section = section;
    }

    const fn malformed(&self) -> ReadError {
        CheckpointError::Malformed { offset: self.offset, section: self.section }
    }

    /// Decodes the next part, which must be canonically encoded.
    pub(super) fn part<'a, T: Deserialize<'a> + Serialize>(&'a mut self) -> Result<T, ReadError> {
        self.refill(PART_BYTES_MAX)?;
        let read = take(ahead(&self.buffered, self.read));
        let (part, bytes) = read.map_err(|error| match error {
            DecodeError::UpgradeNeeded => CheckpointError::UpgradeNeeded,
            DecodeError::TooLong { .. } | DecodeError::Malformed | DecodeError::NotCanonical => {
                self.malformed()
            }
        })?;
        pass(&mut self.read, &mut self.offset, bytes);
        Ok(part)
    }

    /// Reads a length-prefixed byte string. The writer has no limit on its length, so the reader has none either. The
    /// buffer grows only as bytes arrive.
    pub(super) fn raw(&mut self) -> Result<&[u8], ReadError> {
        let count = self.part::<usize>()?;
        self.refill(count)?;
        let rest = self.buffered.get(self.read..).unwrap_or_default();
        let bytes = rest.get(..count).ok_or_else(|| self.malformed())?;
        pass(&mut self.read, &mut self.offset, count);
        Ok(bytes)
    }

    /// Turns `None` into a `Malformed` error at the current offset.
    pub(super) fn or_malformed<T>(&self, value: Option<T>) -> Result<T, ReadError> {
        value.ok_or_else(|| self.malformed())
    }

    pub(super) fn is_at_end(&mut self) -> Result<bool, ReadError> {
        self.refill(PART_BYTES_MAX)?;
        Ok(self.read == self.buffered.len())
    }

    /// Checks that no input is left.
    pub(super) fn end(mut self) -> Result<(), ReadError> {
        let is_at_end = self.is_at_end()?;
        self.or_malformed(is_at_end.then_some(()))
    }

    /// Buffers at least `count` unread bytes, or the rest of the input.
    fn refill(&mut self, count: usize) -> Result<(), ReadError> {
        if self.buffered.len().saturating_sub(self.read) >= count {
            return Ok(());
        }
        self.buffered.drain(..self.read);
        self.read = 0;
        self.source.fill(&mut self.buffered, count.max(BUFFERED_BYTES))
    }
}

/// Decodes the part at the start of `rest`, and returns it with its length.
fn take<'a, T: Deserialize<'a> + Serialize>(rest: &'a [u8]) -> Result<(T, usize), DecodeError> {
    let (part, after) = postcard::take_from_bytes::<T>(rest).map_err(reason)?;
    let (bytes, _) = rest.split_at(rest.len().saturating_sub(after.len()));
    if is_encoded_as(&part, bytes) {
        Ok((part, bytes.len()))
    } else {
        Err(DecodeError::NotCanonical)
    }
}

/// The unread bytes, capped at the size of one part so that the result does not depend on buffering.
fn ahead(buffered: &[u8], read: usize) -> &[u8] {
    let rest = buffered.get(read..).unwrap_or_default();
    rest.get(..PART_BYTES_MAX).unwrap_or(rest)
}

fn pass(read: &mut usize, offset: &mut u64, count: usize) {
    *read = read.saturating_add(count);
    *offset = offset.saturating_add(u64::try_from(count).unwrap_or(u64::MAX));
}
