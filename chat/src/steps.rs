//! Counts the elementary steps of the data structures, so that tests can bound work without measuring time.
//!
//! A step is a lookup in a map, or one item of an iteration. A node's build counts nothing.

#[cfg(any(test, feature = "small-limits"))]
std::thread_local! {
    static STEPS: core::cell::Cell<u64> = const { core::cell::Cell::new(0) };
}

/// Counts one step.
#[inline(always)]
#[cfg_attr(
    not(any(test, feature = "small-limits")),
    expect(clippy::missing_const_for_fn, reason = "it is empty only in this build")
)]
pub(crate) fn step() {
    #[cfg(any(test, feature = "small-limits"))]
    STEPS.set(STEPS.get() + 1);
}

/// Returns the result of `work` and its steps, which are 0 unless the limits [are shrunk](crate::limits::ARE_SHRUNK).
pub fn counted<T>(work: impl FnOnce() -> T) -> (T, u64) {
    let so_far = || {
        cfg_select! {
            any(test, feature = "small-limits") => { STEPS.get() }
            _ => { 0 }
        }
    };
    let before = so_far();
    (work(), so_far() - before)
}
