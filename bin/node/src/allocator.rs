//! The program's memory allocator, mimalloc: a message takes dozens of small allocations, and threads free
//! what other threads allocated.

/// The program's allocator.
pub use mimalloc::MiMalloc as Allocator;

/// Gives the system back what is free. The allocator keeps it for a while, and nothing else needs as much as a password
/// hash.
pub(crate) fn give_back() {
    // SAFETY: it may be called at any time, by any thread.
    #[expect(unsafe_code, reason = "the allocator is written in C")]
    unsafe {
        libmimalloc_sys::mi_collect(true);
    }
}
