//! A global allocator that counts allocations and tracks the largest one.
//!
//! Tests use it to check that a length read from a damaged file is never used as an allocation size, and that
//! sending a message needs few allocations. To measure either, a binary makes [`Allocations`] its global allocator.
//! The largest allocation is tracked per thread.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};

static COUNT: AtomicU64 = AtomicU64::new(0);
/// Threads contend for the counter, so only a process that reads it pays for it.
static IS_COUNTING: AtomicBool = AtomicBool::new(false);

thread_local! {
    static LARGEST: Cell<usize> = const { Cell::new(0) };
}

/// The system allocator, with counters.
#[derive(Clone, Copy, Debug)]
pub struct Allocations;

impl Allocations {
    /// Runs `work` and returns its result and the size in bytes of its largest allocation on this thread. The size
    /// is 0 unless this is the global allocator.
    pub fn largest<T>(work: impl FnOnce() -> T) -> (T, usize) {
        LARGEST.set(0);
        let result = work();
        (result, LARGEST.get())
    }

    /// Returns the number of allocations since the first call, or 0 unless this is the global allocator.
    #[must_use]
    pub fn count() -> u64 {
        IS_COUNTING.store(true, Ordering::Relaxed);
        COUNT.load(Ordering::Relaxed)
    }
}

fn record(bytes: usize) {
    if IS_COUNTING.load(Ordering::Relaxed) {
        COUNT.fetch_add(1, Ordering::Relaxed);
    }
    if bytes > LARGEST.get() {
        LARGEST.set(bytes);
    }
}

#[expect(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]
// SAFETY: every call is forwarded unchanged to the system allocator. Counting does not allocate, and the
// thread-local counter has no destructor, so it stays valid for the whole life of its thread.
unsafe impl GlobalAlloc for Allocations {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        record(layout.size());
        // SAFETY: the caller upholds the contract, which is the same for `System`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        record(layout.size());
        // SAFETY: the caller upholds the contract, which is the same for `System`.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        record(size);
        // SAFETY: the caller upholds the contract, which is the same for `System`.
        unsafe { System.realloc(memory, layout, size) }
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        // SAFETY: the caller upholds the contract, which is the same for `System`.
        unsafe { System.dealloc(memory, layout) }
    }
}
