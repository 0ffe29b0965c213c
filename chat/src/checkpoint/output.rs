//! Encodes the parts of a checkpoint, and hands the bytes to a sink in pieces of about 256 KiB.

use alloc::vec::Vec;
use core::mem;

use serde::Serialize;

/// Bytes given away at a time, or a little more.
const PIECE_BYTES: usize = 256 << 10;

/// An error when the sink has failed, which keeps the reason.
pub(super) type Written = Result<(), ()>;

/// Bytes that are written and not yet given away.
pub(super) struct Output<'a> {
    sink: &'a mut dyn FnMut(&[u8]) -> Written,
    bytes: Vec<u8>,
}

impl<'a> Output<'a> {
    pub(super) fn new(sink: &'a mut dyn FnMut(&[u8]) -> Written) -> Self {
        Self { sink, bytes: Vec::new() }
    }

    pub(super) fn put(&mut self, part: &impl Serialize) -> Written {
        self.bytes = match postcard::to_extend(part, mem::take(&mut self.bytes)) {
            Ok(bytes) => bytes,
            Err(error) => unreachable!("every part of a state encodes: {error}"),
        };
        self.give(PIECE_BYTES)
    }

    pub(super) fn put_raw(&mut self, bytes: &[u8]) -> Written {
        self.put(&bytes.len())?;
        self.bytes.extend_from_slice(bytes);
        self.give(PIECE_BYTES)
    }

    pub(super) fn end(mut self) -> Written {
        self.give(1)
    }

    /// Give away what there is, if that is `least` or more.
    fn give(&mut self, least: usize) -> Written {
        if self.bytes.len() >= least {
            (self.sink)(&self.bytes)?;
            self.bytes.clear();
        }
        Ok(())
    }
}
