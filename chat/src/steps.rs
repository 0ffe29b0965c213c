//! Counts the elementary steps of the data structures, so that tests can bound work without measuring time.
//!
//! A step is a lookup in a map, or one item of an iteration. A node's build counts nothing.

#[cfg(not(test))]
use core::sync::atomic::{AtomicU64, Ordering::Relaxed};

#[cfg(test)]
use crate::tests::add_steps;

/// Adds to the count, and returns it. The generator has only one thread, so an atomic addition would be wasted.
#[cfg(not(test))]
#[inline(always)]
fn add_steps(steps: u64) -> u64 {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    if !crate::limits::ARE_SHRUNK {
        return 0;
    }
    let count = COUNT.load(Relaxed) + steps;
    COUNT.store(count, Relaxed);
    count
}

/// Counts one step.
#[inline(always)]
pub(crate) fn step() {
    add_steps(1);
}

/// Returns the result of `work` and its steps, which are 0 unless the limits [are shrunk](crate::limits::ARE_SHRUNK).
pub fn counted<T>(work: impl FnOnce() -> T) -> (T, u64) {
    let before = add_steps(0);
    (work(), add_steps(0) - before)
}
