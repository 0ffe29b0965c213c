//! Exponential backoff for timeouts.

use election::Micros;

/// The timeouts already follow the measured latency, so a small limit is enough, and keeps recovery quick.
const DOUBLINGS_MAX: u8 = 2;

/// A factor that doubles after each timeout.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Backoff(u8);

impl Backoff {
    pub(crate) const fn apply(self, timeout: Micros) -> Micros {
        timeout.times(1 << self.0)
    }

    pub(crate) fn grow(&mut self) {
        self.0 = DOUBLINGS_MAX.min(self.0 + 1);
    }

    pub(crate) const fn reset(&mut self) {
        self.0 = 0;
    }
}
