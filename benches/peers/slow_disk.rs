//! Adds time to every sync of a node's process and limits its throughput, as a network volume does.
//!
//! The linker prefers these functions to the C library's, so both systems call them without a change.

use std::{
    env,
    sync::{LazyLock, Mutex},
    thread,
    time::{Duration, Instant},
};

use nix::libc::{SYS_fdatasync, SYS_fsync, SYS_pwrite64, c_int, c_long, c_void, syscall};

/// The environment variable with the added time in milliseconds.
pub const DELAY_VARIABLE: &str = "PEERS_SYNC_DELAY_MS";
/// The environment variable with the limit in MB/s, or 0 for none.
pub const RATE_VARIABLE: &str = "PEERS_WRITE_MB_PER_S";
/// An idle volume saves up the throughput of this long.
const BURST: Duration = Duration::from_millis(20);

static DELAY: LazyLock<Duration> = LazyLock::new(|| Duration::from_millis(number(DELAY_VARIABLE)));
static MB_PER_S: LazyLock<u64> = LazyLock::new(|| number(RATE_VARIABLE));
/// The time until which earlier writes have used the throughput.
static USED_UNTIL: LazyLock<Mutex<Instant>> = LazyLock::new(|| Mutex::new(Instant::now()));

fn number(variable: &str) -> u64 {
    env::var(variable).map_or(0, |text| text.parse().expect("a number"))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pwrite(file: c_int, bytes: *const c_void, len: usize, offset: i64) -> isize {
    // SAFETY: both functions have the same contract.
    unsafe { pwrite64(file, bytes, len, offset) }
}

#[unsafe(no_mangle)]
#[expect(clippy::disallowed_methods, reason = "the delay is the purpose")]
unsafe extern "C" fn pwrite64(file: c_int, bytes: *const c_void, len: usize, offset: i64) -> isize {
    if let Some(nanos) = (len as u64 * 1_000).checked_div(*MB_PER_S) {
        let (mut used_until, now) = (USED_UNTIL.lock().expect("no panic"), Instant::now());
        *used_until = used_until.max(now - BURST) + Duration::from_nanos(nanos);
        let wait = used_until.saturating_duration_since(now);
        drop(used_until);
        thread::sleep(wait);
    }
    // SAFETY: the caller passes `len` readable bytes.
    unsafe { syscall(SYS_pwrite64, file, bytes, len, offset) as isize }
}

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
