//! Paces the zero-filling of a spare segment, so that it does not stall commits.
//!
//! A commit's sync also waits for the zeros that were written before it. While the log is in use, they are therefore
//! written in small steps, each just after a round.
//!
//! Invariants:
//! - filling is faster than the log's growth;
//! - it never waits longer than [`PAUSE`] for a step, so the jobs behind it are not starved;
//! - only a [`Writer`](crate::Writer) reports rounds, so a log without one never waits.

use std::{
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// The sizes of a step, both multiples of every sector size.
pub(crate) const STEP_BYTES_MIN: u64 = 64 * 1024;
pub(crate) const STEP_BYTES_MAX: u64 = 1024 * 1024;
/// The longest wait for a step.
const PAUSE: Duration = Duration::from_millis(4);
/// After this many pauses without a round, the log counts as idle, and filling runs at full speed.
const PAUSES_UNTIL_IDLE: u32 = 25;
/// The zeros per byte that the log grows: usually, and when it has no spare left.
const RATIO: u64 = 2;
const RATIO_WITHOUT_SPARE: u64 = 16;

#[derive(Debug, Default)]
pub(crate) struct Pace {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    is_cancelled: bool,
    is_burst: bool,
    is_round_running: bool,
    is_waiting: bool,
    /// The pauses that are left until the log counts as idle.
    busy_pauses: u32,
    /// The zeros that the log's growth has paid for.
    credit_bytes: u64,
}

impl Pace {
    pub(crate) fn begin_round(&self) {
        let mut state = self.lock();
        (state.is_round_running, state.busy_pauses) = (true, PAUSES_UNTIL_IDLE);
    }

    /// Ends a round that has written `bytes`.
    pub(crate) fn end_round(&self, bytes: u64, has_spare: bool) {
        let ratio = if has_spare { RATIO } else { RATIO_WITHOUT_SPARE };
        let mut state = self.lock();
        state.is_round_running = false;
        state.credit_bytes = (state.credit_bytes + bytes * ratio).min(ratio * STEP_BYTES_MAX);
        if state.is_waiting && !state.must_wait() {
            drop(state);
            self.changed.notify_one();
        }
    }

    pub(crate) fn set_burst(&self, is_burst: bool) {
        self.lock().is_burst = is_burst;
    }

    /// Whether the log's syncs are so large that zeros cost more than they save.
    pub(crate) fn is_burst(&self) -> bool {
        self.lock().is_burst
    }

    /// Ends the filling of this spare and of all later ones.
    pub(crate) fn cancel(&self) {
        self.lock().is_cancelled = true;
        self.changed.notify_one();
    }

    /// Forgets the growth before a new spare, which would otherwise begin with a burst.
    pub(crate) fn begin_spare(&self) {
        self.lock().credit_bytes = 0;
    }

    /// Waits for the next step, and returns its size. Returns `None` if the filling was cancelled.
    pub(crate) fn next_step(&self) -> Option<u64> {
        let mut state = self.lock();
        if state.must_wait() {
            state.is_waiting = true;
            let waited = self.changed.wait_timeout_while(state, PAUSE, |state| state.must_wait());
            let pause;
            (state, pause) = waited.unwrap_or_else(PoisonError::into_inner);
            state.is_waiting = false;
            if pause.timed_out() && !state.is_round_running {
                state.busy_pauses -= 1;
            }
        }
        let paid = state.credit_bytes / STEP_BYTES_MIN * STEP_BYTES_MIN;
        let step = if state.busy_pauses == 0 { STEP_BYTES_MAX } else { paid };
        let step = step.clamp(STEP_BYTES_MIN, STEP_BYTES_MAX);
        state.credit_bytes = state.credit_bytes.saturating_sub(step);
        (!state.is_cancelled).then_some(step)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    const fn must_wait(&self) -> bool {
        !self.is_cancelled && self.busy_pauses > 0 && self.credit_bytes < STEP_BYTES_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after_round(bytes: u64, has_spare: bool) -> Pace {
        let pace = Pace::default();
        pace.begin_round();
        pace.end_round(bytes, has_spare);
        pace
    }

    #[test]
    fn steps_follow_the_growth_of_the_log() {
        assert_eq!(after_round(512, true).next_step(), Some(STEP_BYTES_MIN));
        assert_eq!(after_round(100 << 10, true).next_step(), Some(192 << 10));
        assert_eq!(after_round(32 << 10, false).next_step(), Some(512 << 10));
        let pace = after_round(64 << 20, true);
        let steps = [(); 3].map(|()| pace.next_step().unwrap());
        assert_eq!(steps, [STEP_BYTES_MAX, STEP_BYTES_MAX, STEP_BYTES_MIN]);
    }

    #[test]
    fn an_idle_log_fills_at_full_speed_and_a_slow_sync_is_not_idle() {
        assert_eq!(Pace::default().next_step(), Some(STEP_BYTES_MAX));
        let (idle, syncing) = (after_round(512, true), Pace::default());
        syncing.begin_round();
        for _ in 1..PAUSES_UNTIL_IDLE {
            assert_eq!([idle.next_step(), syncing.next_step()], [Some(STEP_BYTES_MIN); 2]);
        }
        assert_eq!(idle.next_step(), Some(STEP_BYTES_MAX));
        assert_eq!(syncing.next_step(), Some(STEP_BYTES_MIN));
        syncing.cancel();
        assert_eq!(syncing.next_step(), None);
    }
}
