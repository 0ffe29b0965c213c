//! Estimates the round-trip time (RTT) of a path without queueing, and follows a change of route.
//!
//! A queue only adds delay, so a lower RTT counts at once. A higher one may be a longer route or a queue. It counts
//! only if it is the minimum of two windows in a row, each of which began while the sender caused no queue. One window
//! is not enough, because it may contain only a late acknowledgement, or only the start of a long transfer.

use election::Micros;

/// A window lasts one round trip and this time, in which heartbeats are sent. Their samples therefore fall within it.
pub(crate) const WINDOW_MARGIN: Micros = Micros::from_millis(100);
/// A rise by less than this and an eighth of the RTT may be jitter.
const JITTER: Micros = Micros::from_millis(2);
/// Such a rise counts only after this time without a change, because each change is sent to all peers.
const SMALL_RISE_AFTER: Micros = Micros::from_millis(5_000);
/// A smaller change of the RTT is never taken for another route.
const ROUTE_CHANGE_MIN: Micros = Micros::from_millis(10);

/// A windowed minimum of RTT samples.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BaseRtt {
    value: Micros,
    changed_at: Micros,
    window: Option<Window>,
    /// The lowest sample since the previous window began.
    previous: Micros,
}

#[derive(Clone, Copy, Debug)]
struct Window {
    opened_at: Micros,
    lowest: Micros,
}

/// Whether `longer` is so much longer than `shorter` that the two belong to different routes.
pub(crate) fn is_longer_route(longer: Micros, shorter: Micros) -> bool {
    longer > shorter.times(2).max(shorter.plus(ROUTE_CHANGE_MIN))
}

impl BaseRtt {
    pub(crate) const fn new(now: Micros, rtt: Micros) -> Self {
        Self { value: rtt, changed_at: now, window: None, previous: rtt }
    }

    pub(crate) const fn get(&self) -> Micros {
        self.value
    }

    /// Whether `rtt` exceeds the estimate by more than jitter does.
    pub(crate) fn is_exceeded_by(&self, rtt: Micros) -> bool {
        rtt.since(self.value) > JITTER.plus(Micros(self.value.0 / 8))
    }

    pub(crate) fn record(&mut self, now: Micros, rtt: Micros) {
        if rtt < self.value {
            (self.value, self.changed_at) = (rtt, now);
        }
        self.previous = self.previous.min(rtt);
        let Some(window) = &mut self.window else { return };
        window.lowest = window.lowest.min(rtt);
        if now.since(window.opened_at) < window.lowest.plus(WINDOW_MARGIN) {
            return;
        }
        // The previous minimum has been lowered by every sample since, so it covers both windows.
        let lowest = std::mem::replace(&mut self.previous, window.lowest);
        self.window = None;
        if self.is_exceeded_by(lowest) || now.since(self.changed_at) >= SMALL_RISE_AFTER {
            (self.value, self.changed_at) = (lowest, now);
        }
    }

    /// Opens a window, unless one is open. Call it only while the sender causes no queue.
    pub(crate) fn open_window(&mut self, now: Micros) {
        self.window.get_or_insert(Window { opened_at: now, lowest: Micros(u64::MAX) });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the estimate after these samples, which are pairs of a time and an RTT in milliseconds.
    fn estimate(samples: &[(u64, u64)]) -> u64 {
        let mut base = BaseRtt::new(Micros(0), Micros::from_millis(100));
        base.open_window(Micros(0));
        for &(now, rtt) in samples {
            let now = Micros::from_millis(now);
            base.record(now, Micros::from_millis(rtt));
            base.open_window(now);
        }
        base.get().0 / 1_000
    }

    #[test]
    fn a_fall_counts_at_once_and_a_rise_after_two_windows() {
        assert_eq!(estimate(&[(1, 5)]), 5);
        assert_eq!(estimate(&[(350, 250), (709, 260)]), 100);
        assert_eq!(estimate(&[(350, 250), (710, 260)]), 250);
    }

    #[test]
    fn one_late_acknowledgement_is_no_rise() {
        assert_eq!(estimate(&[(900, 400)]), 100);
        assert_eq!(estimate(&[(900, 400), (1_100, 100), (2_000, 400)]), 100);
    }

    #[test]
    fn a_small_rise_counts_later() {
        assert_eq!(estimate(&[(210, 110), (4_999, 110)]), 100);
        assert_eq!(estimate(&[(210, 110), (5_000, 110)]), 110);
    }
}
