//! Decodes the parts of a checkpoint from bytes that arrive in pieces of any size.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{
    checkpoint::{CheckpointError, PART_BYTES_MAX},
    command::{DecodeError, is_encoded_as, reason},
};

/// Bytes held at a time: so many that held bytes seldom have to be moved.
const HELD_BYTES: usize = 8 * PART_BYTES_MAX;

/// Why reading ends. The error of a source stays with the source, so that only [`Pieces`] is compiled anew for each
/// kind of it.
pub(super) type Fault = CheckpointError<()>;

/// Where the bytes come from.
pub(super) trait Source {
    /// Adds bytes until [`HELD_BYTES`] are held, or none is left.
    fn fill(&mut self, held: &mut Vec<u8>) -> Result<(), Fault>;
}

/// A source of pieces of any size.
pub(super) struct Pieces<I, B, E> {
    rest: I,
    /// The newest piece, and how many of its bytes are held already; none after the last piece.
    piece: Option<(B, usize)>,
    failed: Option<E>,
}

impl<I: Iterator<Item = Result<B, E>>, B, E> Pieces<I, B, E> {
    pub(super) fn new(mut rest: I) -> Result<Self, CheckpointError<E>> {
        let piece = rest.next().transpose().map_err(CheckpointError::Source)?;
        Ok(Self { rest, piece: piece.map(|piece| (piece, 0)), failed: None })
    }

    /// The fault, with the error of this source if that caused it.
    pub(super) fn explain(self, fault: Fault) -> CheckpointError<E> {
        match fault {
            Fault::Source(()) => CheckpointError::Source(self.failed.expect("kept by `fill`")),
            Fault::UpgradeNeeded => CheckpointError::UpgradeNeeded,
            Fault::Malformed { offset } => CheckpointError::Malformed { offset },
        }
    }
}

impl<I: Iterator<Item = Result<B, E>>, B: AsRef<[u8]>, E> Source for Pieces<I, B, E> {
    fn fill(&mut self, held: &mut Vec<u8>) -> Result<(), Fault> {
        while held.len() < HELD_BYTES
            && let Some((piece, used)) = &mut self.piece
        {
            let rest = piece.as_ref().get(*used..).unwrap_or_default();
            let fits = rest.len().min(HELD_BYTES.saturating_sub(held.len()));
            held.extend_from_slice(rest.get(..fits).unwrap_or_default());
            *used = used.saturating_add(fits);
            if fits == rest.len() {
                let next = self.rest.next().transpose().map_err(|error| self.failed = Some(error));
                self.piece = next.map_err(Fault::Source)?.map(|piece| (piece, 0));
            }
        }
        Ok(())
    }
}

/// What is still to be read.
pub(super) struct Input<'s> {
    source: &'s mut dyn Source,
    /// The bytes held, and how many of them are read.
    held: Vec<u8>,
    read: usize,
    /// Where in the checkpoint the next part begins.
    offset: u64,
}

impl<'s> Input<'s> {
    pub(super) fn new(source: &'s mut dyn Source) -> Self {
        Self { source, held: Vec::with_capacity(HELD_BYTES), read: 0, offset: 0 }
    }

    /// The next part, if it is written in the one right way.
    pub(super) fn part<'a, T: Deserialize<'a> + Serialize>(&'a mut self) -> Result<T, Fault> {
        self.hold()?;
        let read = take(ahead(&self.held, self.read));
        let (part, bytes) = read.map_err(|error| match error {
            DecodeError::UpgradeNeeded => CheckpointError::UpgradeNeeded,
            DecodeError::TooLong { .. } | DecodeError::Malformed | DecodeError::NotCanonical => {
                CheckpointError::Malformed { offset: self.offset }
            }
        })?;
        pass(&mut self.read, &mut self.offset, bytes);
        Ok(part)
    }

    /// The next bytes, which stand behind their number.
    pub(super) fn raw(&mut self) -> Result<&[u8], Fault> {
        let count = self.part::<usize>()?;
        self.hold()?;
        let rest = ahead(&self.held, self.read);
        let bytes = rest.get(..count).ok_or(CheckpointError::Malformed { offset: self.offset })?;
        pass(&mut self.read, &mut self.offset, count);
        Ok(bytes)
    }

    /// What was made of the last part; an error when nothing could be.
    pub(super) fn made<T>(&self, made: Option<T>) -> Result<T, Fault> {
        made.ok_or(CheckpointError::Malformed { offset: self.offset })
    }

    /// Is nothing left?
    pub(super) fn is_at_end(&mut self) -> Result<bool, Fault> {
        self.hold()?;
        Ok(self.read == self.held.len())
    }

    /// Check that nothing is left.
    pub(super) fn end(mut self) -> Result<(), Fault> {
        let is_at_end = self.is_at_end()?;
        self.made(is_at_end.then_some(()))
    }

    /// Hold the longest part that may come, if that much is left.
    fn hold(&mut self) -> Result<(), Fault> {
        if self.held.len().saturating_sub(self.read) >= PART_BYTES_MAX {
            return Ok(());
        }
        self.held.drain(..self.read);
        self.read = 0;
        self.source.fill(&mut self.held)
    }
}

/// The part that `rest` begins with, and its length.
fn take<'a, T: Deserialize<'a> + Serialize>(rest: &'a [u8]) -> Result<(T, usize), DecodeError> {
    let (part, after) = postcard::take_from_bytes::<T>(rest).map_err(reason)?;
    let (bytes, _) = rest.split_at(rest.len().saturating_sub(after.len()));
    if is_encoded_as(&part, bytes) {
        Ok((part, bytes.len()))
    } else {
        Err(DecodeError::NotCanonical)
    }
}

/// As many of the held bytes as a part may have, whatever the pieces were.
fn ahead(held: &[u8], read: usize) -> &[u8] {
    let rest = held.get(read..).unwrap_or_default();
    rest.get(..PART_BYTES_MAX).unwrap_or(rest)
}

fn pass(read: &mut usize, offset: &mut u64, count: usize) {
    *read = read.saturating_add(count);
    *offset = offset.saturating_add(u64::try_from(count).unwrap_or(u64::MAX));
}
