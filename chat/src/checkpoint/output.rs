//! Encodes the parts of a checkpoint, and passes the bytes to a sink in buffers of about 256 KiB.

use alloc::vec::Vec;

use serde::Serialize;

/// The buffer size at which output is flushed.
const FLUSH_BYTES: usize = 256 << 10;

/// An error means that the sink failed; the sink keeps the cause.
pub(super) type WriteResult = Result<(), ()>;

/// A buffered writer of checkpoint parts.
pub(super) struct Output<'a> {
    sink: &'a mut dyn FnMut(&[u8]) -> WriteResult,
    bytes: Vec<u8>,
}

impl<'a> Output<'a> {
    pub(super) fn new(sink: &'a mut dyn FnMut(&[u8]) -> WriteResult) -> Self {
        Self { sink, bytes: Vec::new() }
    }

    pub(super) fn put(&mut self, part: &impl Serialize) -> WriteResult {
        postcard::to_extend(part, &mut self.bytes).expect("every part of a state encodes");
        self.flush(FLUSH_BYTES)
    }

    pub(super) fn put_raw(&mut self, bytes: &[u8]) -> WriteResult {
        self.put(&bytes.len())?;
        self.bytes.extend_from_slice(bytes);
        self.flush(FLUSH_BYTES)
    }

    pub(super) fn end(mut self) -> WriteResult {
        self.flush(1)
    }

    /// Flushes the buffer if it holds at least `least` bytes.
    fn flush(&mut self, least: usize) -> WriteResult {
        if self.bytes.len() >= least {
            (self.sink)(&self.bytes)?;
            self.bytes.clear();
        }
        Ok(())
    }
}
