//! Garbage collection of expired sessions and remembered requests.
//!
//! Expiry is checked on every use, so sweeping affects no outcome unless the clocks are set back. It only limits
//! memory to one day of requests and the active sessions. Commands drive the sweep, one account at a time and in
//! small batches, so that no single entry pays for a whole day's garbage.

use crate::{
    apply::Entry,
    limits::{SWEEP_EVERY, SWEPT_REQUESTS_MAX},
    state::State,
};

impl State {
    /// On every [`SWEEP_EVERY`]th entry, sweeps the next account or continues with an unfinished one.
    pub(crate) fn sweep_next(&mut self, Entry { index, time_us, clock_us, .. }: Entry) {
        if !index.is_multiple_of(SWEEP_EVERY) {
            return;
        }
        let Some(id) = self.accounts.next_after(self.swept) else { return };
        // Check before mutating, because mutating a shared account copies it.
        let old = self.account_known(id).requests.old(clock_us, SWEPT_REQUESTS_MAX);
        if old > 0 {
            self.forget(id, old);
        }
        if old < SWEPT_REQUESTS_MAX {
            self.sweep_sessions(id, time_us);
            self.swept = id;
        }
    }
}
