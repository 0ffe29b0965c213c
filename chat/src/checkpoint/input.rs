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

/// What is still to be read.
pub(super) struct Input<I, B> {
    pieces: I,
    /// The newest piece, and how many of its bytes are held already; none after the last piece.
    piece: Option<(B, usize)>,
    /// The bytes held, and how many of them are read.
    held: Vec<u8>,
    read: usize,
    /// Where in the checkpoint the next part begins.
    offset: u64,
}

impl<I: Iterator<Item = Result<B, E>>, B: AsRef<[u8]>, E> Input<I, B> {
    pub(super) fn new(mut pieces: I) -> Result<Self, CheckpointError<E>> {
        let piece = pieces.next().transpose().map_err(CheckpointError::Source)?;
        let held = Vec::with_capacity(HELD_BYTES);
        Ok(Self { pieces, piece: piece.map(|piece| (piece, 0)), held, read: 0, offset: 0 })
    }

    /// The next part, if it is written in the one right way.
    pub(super) fn part<'a, T: Deserialize<'a> + Serialize>(
        &'a mut self,
    ) -> Result<T, CheckpointError<E>> {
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
    pub(super) fn raw(&mut self) -> Result<&[u8], CheckpointError<E>> {
        let count = self.part::<usize>()?;
        self.hold()?;
        let rest = ahead(&self.held, self.read);
        let bytes = rest.get(..count).ok_or(CheckpointError::Malformed { offset: self.offset })?;
        pass(&mut self.read, &mut self.offset, count);
        Ok(bytes)
    }

    /// What was made of the last part; an error when nothing could be.
    pub(super) fn made<T>(&self, made: Option<T>) -> Result<T, CheckpointError<E>> {
        made.ok_or(CheckpointError::Malformed { offset: self.offset })
    }

    /// Is nothing left?
    pub(super) fn is_at_end(&mut self) -> Result<bool, CheckpointError<E>> {
        self.hold()?;
        Ok(self.read == self.held.len())
    }

    /// Check that nothing is left.
    pub(super) fn end(mut self) -> Result<(), CheckpointError<E>> {
        let is_at_end = self.is_at_end()?;
        self.made(is_at_end.then_some(()))
    }

    /// Hold the longest part that may come, if that much is left.
    fn hold(&mut self) -> Result<(), CheckpointError<E>> {
        if self.held.len().saturating_sub(self.read) >= PART_BYTES_MAX {
            return Ok(());
        }
        self.held.drain(..self.read);
        self.read = 0;
        while self.held.len() < HELD_BYTES
            && let Some((piece, used)) = &mut self.piece
        {
            let rest = piece.as_ref().get(*used..).unwrap_or_default();
            let fits = rest.len().min(HELD_BYTES.saturating_sub(self.held.len()));
            self.held.extend_from_slice(rest.get(..fits).unwrap_or_default());
            *used = used.saturating_add(fits);
            if fits == rest.len() {
                let next = self.pieces.next().transpose().map_err(CheckpointError::Source)?;
                self.piece = next.map(|piece| (piece, 0));
            }
        }
        Ok(())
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
