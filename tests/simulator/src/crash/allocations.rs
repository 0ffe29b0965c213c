//! A global allocator that counts allocations and tracks the largest one.
//!
//! A length read from a damaged file must not size an allocation, and a message should cost few allocations. To
//! measure either, a binary makes [`Allocations`] its global allocator. The largest allocation is tracked per
//! thread.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
    sync::atomic::{AtomicU64, Ordering},
};

static COUNT: AtomicU64 = AtomicU64::new(0);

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

    /// Returns the number of allocations so far, or 0 unless this is the global allocator.
    #[must_use]
    pub fn count() -> u64 {
        COUNT.load(Ordering::Relaxed)
    }
}

fn note(bytes: usize) {
    COUNT.fetch_add(1, Ordering::Relaxed);
    if bytes > LARGEST.get() {
        LARGEST.set(bytes);
    }
}

#[expect(unsafe_code, reason = "an allocator is made of unsafe functions")]
// SAFETY: everything is passed on to the system's allocator as it came; counting allocates nothing, and the
// counter is there as long as the thread: it needs no destructor.
unsafe impl GlobalAlloc for Allocations {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        note(layout.size());
        // SAFETY: the caller's promises are passed on.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        note(layout.size());
        // SAFETY: the caller's promises are passed on.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        note(size);
        // SAFETY: the caller's promises are passed on.
        unsafe { System.realloc(memory, layout, size) }
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        // SAFETY: the caller's promises are passed on.
        unsafe { System.dealloc(memory, layout) }
    }
}
