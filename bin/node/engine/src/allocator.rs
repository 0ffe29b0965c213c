//! The global allocator, mimalloc. A message needs dozens of small allocations, often freed by another thread.

/// The program's allocator.
pub use mimalloc::MiMalloc as Allocator;
use replicated_log::{check::Memory, threads::memory::HostMemory};

/// The host's memory, as a program with this allocator uses it.
#[derive(Debug)]
pub struct NodeMemory;

impl Memory for NodeMemory {
    fn available(&self) -> Option<u64> {
        HostMemory.available()
    }

    fn release(&self) {
        release_free_memory();
    }
}

/// Returns free memory to the OS. Call it after hashing a password: the allocator would otherwise cache a large block
/// that nothing else needs.
pub(crate) fn release_free_memory() {
    mimalloc::collect(true);
}
