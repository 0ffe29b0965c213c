//! Virtual time: the event queue and each node's clocks.
//!
//! Events are ordered by time, then by insertion. Time advances only when an event is popped.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use election::Micros;
use replicated_log::clock::TimeSource;

use super::{rng::Rng, runtime::Moment};

/// The initial wall-clock time, 2026-01-01T00:00:00Z, in microseconds.
pub(crate) const WALL_EPOCH_US: u64 = 1_767_225_600_000_000;

/// A seed with more events than this is assumed to be in a livelock, such as a node whose deadline stays in the past.
const EVENTS_MAX: u64 = 20_000_000;

/// The event queue.
#[derive(Debug)]
pub(crate) struct Queue<E> {
    now: Micros,
    insertions: u64,
    /// Pending events, keyed by time and then by insertion order.
    events: BTreeMap<(Micros, u64), Box<E>>,
}

impl<E> Queue<E> {
    pub(crate) fn new() -> Self {
        Self { now: Micros(0), insertions: 0, events: BTreeMap::new() }
    }

    /// Returns the current virtual time.
    pub(crate) const fn now(&self) -> Micros {
        self.now
    }

    /// Schedules `event` after a delay.
    pub(crate) fn after(&mut self, delay_us: u64, event: E) {
        self.at(self.now.plus(Micros(delay_us)), event);
    }

    /// Schedules `event` at the time `at`, or now if that time has passed.
    pub(crate) fn at(&mut self, at: Micros, event: E) {
        let at = at.max(self.now);
        self.insertions += 1;
        assert!(self.insertions <= EVENTS_MAX, "livelock: no end after {EVENTS_MAX} events");
        self.events.insert((at, self.insertions), Box::new(event));
    }

    /// Removes the next event and advances the time to it.
    pub(crate) fn next(&mut self) -> Option<E> {
        let ((at, _), event) = self.events.pop_first()?;
        assert!(at >= self.now, "time went back");
        self.now = at;
        Some(*event)
    }
}

/// Maximum initial offset of a correct wall clock.
const WALL_SET_US_MAX: u64 = 4_000_000;
/// Maximum lead of a correct wall clock, including drift.
const WALL_AHEAD_US_MAX: u64 = 6_000_000;
/// Maximum difference between two correct wall clocks.
pub(crate) const WALL_SPREAD_US_MAX: u64 = WALL_AHEAD_US_MAX;

/// Interval at which all wall clocks briefly jump days ahead.
const JUMP_INTERVAL_US: u64 = 12_000_000;
/// Duration of that jump. A process that was already running must filter it out.
const JUMP_DURATION_US: u64 = 3_000_000;
const JUMP_US: u64 = 172_800_000_000;
/// The error of a clock that falls behind.
pub(crate) const SLOW_US: u64 = 20_000_000;

/// Returns the latest time that a correct wall clock can show at the virtual time `at`.
pub(crate) const fn wall_max_us(at: Micros) -> u64 {
    WALL_EPOCH_US + at.0 + WALL_AHEAD_US_MAX
}

/// The clocks of one node. The monotonic clock runs fast or slow, and starts at a random value on each boot. The
/// wall clock is off by a few seconds, or by much more if it is faulty, and occasionally jumps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clocks {
    /// Microseconds that the clock advances per second of virtual time.
    rate: u64,
    booted_at: Micros,
    monotonic_at_boot: Micros,
    /// Added to the uptime. It changes when the machine reboots, and not when only the process restarts.
    uptime_shift_us: u64,
    wall_start_us: u64,
    /// Whether the wall clock is faulty, that is, off by 20 seconds to days.
    is_wrong: bool,

    has_jumps: bool,
}

/// The clocks of a process, which stand still while it runs.
#[derive(Debug, Default)]
pub(crate) struct SimTime {
    monotonic: AtomicU64,
    boot_time: AtomicU64,
    wall: AtomicU64,
    is_synchronized: AtomicBool,
}

impl SimTime {
    pub(crate) fn at(now: &Moment) -> Arc<Self> {
        let time = Self::default();
        time.set(now);
        Arc::new(time)
    }

    pub(crate) fn set(&self, Moment { at, clocks, .. }: &Moment) {
        self.monotonic.store(clocks.monotonic(*at).0, Ordering::Relaxed);
        self.boot_time.store(clocks.boot_time_us(*at) + clocks.uptime_shift_us, Ordering::Relaxed);
        self.wall.store(clocks.wall_us(*at), Ordering::Relaxed);
        self.is_synchronized.store(clocks.is_synchronized(*at), Ordering::Relaxed);
    }
}

impl TimeSource for SimTime {
    fn monotonic(&self) -> Micros {
        Micros(self.monotonic.load(Ordering::Relaxed))
    }

    fn boot_time(&self) -> Micros {
        Micros(self.boot_time.load(Ordering::Relaxed))
    }

    fn host_us(&self) -> u64 {
        self.wall.load(Ordering::Relaxed)
    }

    fn synchronized_us(&self) -> Option<u64> {
        self.is_synchronized.load(Ordering::Relaxed).then(|| self.host_us())
    }

    fn format(&self, time_us: u64) -> String {
        time_us.to_string()
    }
}

impl Clocks {
    /// Clocks that show the virtual time.
    pub(crate) const EXACT: Self = Self {
        rate: 1_000_000,
        booted_at: Micros(0),
        monotonic_at_boot: Micros(0),
        uptime_shift_us: 0,
        wall_start_us: WALL_EPOCH_US,
        is_wrong: false,
        has_jumps: false,
    };

    pub(crate) fn new(rng: &mut Rng) -> Self {
        Self {
            rate: *rng.pick(&[900_000, 990_000, 999_000, 1_000_000, 1_010_000, 1_100_000]),
            booted_at: Micros(0),
            monotonic_at_boot: Micros(0),
            uptime_shift_us: 0,
            wall_start_us: WALL_EPOCH_US + rng.below(WALL_SET_US_MAX),
            is_wrong: false,
            has_jumps: true,
        }
    }

    /// Whether the wall clock is off by more than one that has fallen behind.
    pub(crate) const fn is_far_off(&self) -> bool {
        self.wall_start_us.abs_diff(WALL_EPOCH_US) > SLOW_US
    }

    pub(crate) const fn is_wrong(&self) -> bool {
        self.is_wrong
    }

    /// Whether the kernel reports a synchronized clock. The nodes with an exact rate have a time service, which also
    /// vouches for every time of [`Self::set_start`], however wrong.
    pub(super) const fn is_synchronized(&self, at: Micros) -> bool {
        self.rate == 1_000_000 && !self.is_wrong && !self.is_in_jump(at)
    }

    /// Makes the wall clock faulty, with an offset of minutes to days.
    pub(crate) fn set_wrong(&mut self, rng: &mut Rng) {
        self.is_wrong = true;
        self.set_wall(rng);
    }

    /// Sets the wall clock to what one that began at this time would show. It then jumps only on request.
    pub(crate) const fn set_start(&mut self, wall_start_us: u64) {
        (self.wall_start_us, self.has_jumps) = (wall_start_us, false);
    }

    /// Sets a correct wall clock back.
    pub(crate) const fn fall_behind(&mut self) {
        self.is_wrong = true;
        self.wall_start_us -= SLOW_US;
    }

    /// Steps the wall clock forwards or backwards: a correct one by a few seconds, and a faulty one by up to days.
    /// Sometimes that corrects a faulty one, and always one that has only fallen behind.
    pub(crate) fn jump(&mut self, rng: &mut Rng) {
        self.is_wrong = self.is_far_off() && !rng.chance(250);
        self.set_wall(rng);
    }

    pub(crate) fn correct(&mut self, rng: &mut Rng) {
        self.is_wrong = false;
        self.set_wall(rng);
    }

    fn set_wall(&mut self, rng: &mut Rng) {
        self.wall_start_us = WALL_EPOCH_US + rng.below(WALL_SET_US_MAX);
        if self.is_wrong {
            let off_us = rng.log_uniform(60_000_000, 200_000_000_000);
            let is_ahead = rng.chance(700);
            let start_us = self.wall_start_us;
            self.wall_start_us = if is_ahead { start_us + off_us } else { start_us - off_us };
        }
    }

    /// Resets the monotonic clock at boot.
    pub(crate) fn boot(&mut self, at: Micros, rng: &mut Rng) {
        self.booted_at = at;
        self.monotonic_at_boot = Micros(rng.below(1_000_000_000));
        if self.monotonic_at_boot.0.is_multiple_of(2) {
            self.uptime_shift_us = self.monotonic_at_boot.0 << 20;
        }
    }

    fn monotonic(&self, at: Micros) -> Micros {
        self.monotonic_at_boot.plus(Micros(at.since(self.booted_at).0 * self.rate / 1_000_000))
    }

    /// Returns the time on a clock that drifts less than the monotonic one, because log time is checked against it.
    const fn boot_time_us(&self, at: Micros) -> u64 {
        at.0 + at.0 * (self.rate / 100_000) / 1_000
    }

    pub(super) const fn wall_us(&self, at: Micros) -> u64 {
        self.wall_start_us + self.boot_time_us(at) + if self.is_in_jump(at) { JUMP_US } else { 0 }
    }

    /// Whether all wall clocks are currently days ahead, in a jump that began after this node booted.
    const fn is_in_jump(&self, at: Micros) -> bool {
        let since_us = at.0 % JUMP_INTERVAL_US;
        self.has_jumps
            && at.0 > JUMP_INTERVAL_US
            && since_us < JUMP_DURATION_US
            && self.booted_at.0 < at.0 - since_us
    }

    /// Returns the virtual time at which the monotonic clock reaches `monotonic`.
    pub(crate) fn when(&self, monotonic: Micros) -> Micros {
        let elapsed = monotonic.since(self.monotonic_at_boot).0;
        self.booted_at.plus(Micros((elapsed * 1_000_000).div_ceil(self.rate)))
    }
}

#[cfg(test)]
mod tests {
    use election::Micros;

    use super::{Clocks, Queue};
    use crate::sim::rng::Rng;

    #[test]
    fn simultaneous_events_keep_their_insertion_order() {
        let mut queue = Queue::new();
        queue.after(5, 'b');
        queue.after(5, 'c');
        queue.after(1, 'a');
        let order: Vec<char> = std::iter::from_fn(|| queue.next()).collect();
        assert_eq!(order, ['a', 'b', 'c']);
        assert_eq!(queue.now(), Micros(5));
    }

    #[test]
    fn when_returns_the_first_time_at_which_a_deadline_is_reached() {
        let mut rng = Rng::new(3);
        for _ in 0..1_000 {
            let mut clocks = Clocks::new(&mut rng);
            clocks.boot(Micros(rng.below(60_000_000)), &mut rng);
            let deadline = clocks.monotonic_at_boot.plus(Micros(rng.below(10_000_000)));
            let moment = clocks.when(deadline);
            assert!(clocks.monotonic(moment) >= deadline);
            assert!(
                moment == clocks.booted_at || clocks.monotonic(Micros(moment.0 - 1)) < deadline
            );
        }
    }
}
