//! Adds time to every sync of a node's process, as a network volume does.
//!
//! The linker prefers these functions to the C library's, so both systems call them without a change.

use std::{env, sync::LazyLock, thread, time::Duration};

use nix::libc::{SYS_fdatasync, SYS_fsync, c_int, c_long, syscall};

/// The environment variable with the added time in milliseconds.
pub const DELAY_VARIABLE: &str = "PEERS_SYNC_DELAY_MS";

static DELAY: LazyLock<Duration> = LazyLock::new(|| {
    Duration::from_millis(env::var(DELAY_VARIABLE).map_or(0, |ms| ms.parse().expect("a number")))
});

#[unsafe(no_mangle)]
extern "C" fn fdatasync(file: c_int) -> c_int {
    delayed(SYS_fdatasync, file)
}

#[unsafe(no_mangle)]
extern "C" fn fsync(file: c_int) -> c_int {
    delayed(SYS_fsync, file)
}

#[expect(clippy::disallowed_methods, reason = "the delay is the purpose")]
fn delayed(call: c_long, file: c_int) -> c_int {
    thread::sleep(*DELAY);
    // SAFETY: both calls take only a file descriptor, and touch no memory.
    unsafe { syscall(call, file) as c_int }
}
