//! Stops the load of a copy before the host runs out of memory.
//!
//! The size of a loaded state is known only to the application, so the available memory is measured during the load.

use std::{cell::Cell, fmt};

use super::CheckError;

/// The bytes that are loaded between two measurements.
const MEASURE_EVERY_BYTES: u64 = 4 << 20;
/// The memory that must stay available for each of those bytes, and for the node's other work meanwhile.
const HEADROOM_PER_BYTE: u64 = 16;
/// The least memory that a byte takes while it is loaded, because a loader may collect all bytes before it decodes any.
const MEMORY_PER_BYTE_MIN: u64 = 2;

/// The memory of a host, or for a state on disk its free disk space.
pub trait Memory: fmt::Debug + Send + Sync {
    /// The bytes that this process can still allocate, if that is known.
    fn available(&self) -> Option<u64> {
        None
    }

    /// The error for a copy that does not fit.
    fn shortage(&self, needed: u64, available: u64) -> CheckError {
        CheckError::NoMemory { needed, available }
    }

    /// Returns the memory of a dropped copy to the operating system.
    fn release(&self) {}
}

/// A host whose memory is not measured.
impl Memory for () {}

/// Watches the memory during one load.
#[derive(Debug)]
pub struct MemoryWatch<'a> {
    memory: &'a dyn Memory,
    expected_bytes: u64,
    available_before: u64,
    loaded_bytes: Cell<u64>,
    measure_at: Cell<u64>,
    /// The estimate for the whole copy, once the memory has run short.
    needed: Cell<Option<u64>>,
}

impl<'a> MemoryWatch<'a> {
    pub(super) fn new(memory: &'a dyn Memory, expected_bytes: u64) -> Self {
        Self {
            memory,
            expected_bytes,
            available_before: memory.available().unwrap_or(0),
            loaded_bytes: Cell::new(0),
            measure_at: Cell::new(0),
            needed: Cell::new(None),
        }
    }

    /// Returns whether there is room to load a chunk of this size. If not, the load must end.
    pub fn admits(&self, chunk_bytes: usize) -> bool {
        let loaded = self.loaded_bytes.replace(self.loaded_bytes.get() + chunk_bytes as u64);
        if loaded >= self.measure_at.get()
            && let Some(available) = self.memory.available()
        {
            self.measure_at.set(loaded + MEASURE_EVERY_BYTES);
            let total = self.expected_bytes.max(self.loaded_bytes.get());
            let headroom = total.min(MEASURE_EVERY_BYTES) * HEADROOM_PER_BYTE;
            if available < (total - loaded) * MEMORY_PER_BYTE_MIN + headroom {
                let used = self.available_before.saturating_sub(available);
                let per_byte = if loaded == 0 { 0 } else { used.div_ceil(loaded) };
                self.needed
                    .set(Some(total.saturating_mul(per_byte.max(MEMORY_PER_BYTE_MIN)) + headroom));
            }
        }
        self.needed.get().is_none()
    }

    pub(super) fn shortage(&self) -> Option<CheckError> {
        Some(self.memory.shortage(self.needed.get()?, self.available_before))
    }
}
