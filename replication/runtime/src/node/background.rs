//! Holds back requests that no person waits for, such as read markers. A round of consensus costs about the same for
//! one request or many.
//!
//! Invariants: requests keep their order, and wait for at most [`DELAY_MAX`].

use election::Micros;

use super::Pace;

/// The longest wait, and the shortest interval between two rounds that only background requests cause.
const DELAY_MAX: Micros = Micros::from_millis(250);
/// This many requests are worth a round.
const HELD_MAX: usize = 32;

/// The waiting requests of one kind.
#[derive(Debug)]
pub(super) struct BackgroundQueue<T> {
    held: Vec<T>,
    release_at: Micros,
}

impl<T> BackgroundQueue<T> {
    pub(super) const fn new() -> Self {
        Self { held: Vec::new(), release_at: Micros(0) }
    }

    /// Holds requests, or moves them to `ready` behind those that were held.
    pub(super) fn extend(
        &mut self,
        requests: impl IntoIterator<Item = T>,
        pace: Pace,
        ready: &mut Vec<T>,
    ) {
        if pace == Pace::Now && self.held.is_empty() {
            return ready.extend(requests);
        }
        self.held.extend(requests);
        if pace == Pace::Now || self.held.len() >= HELD_MAX {
            ready.append(&mut self.held);
        }
    }

    pub(super) const fn deadline(&self) -> Micros {
        if self.held.is_empty() { Micros(u64::MAX) } else { self.release_at }
    }

    pub(super) fn release_due(&mut self, now: Micros, ready: &mut Vec<T>) {
        if self.deadline() <= now {
            self.release_at = now.plus(DELAY_MAX);
            ready.append(&mut self.held);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hundred_requests_per_second_take_four_rounds_and_the_first_does_not_wait() {
        let (mut queue, mut rounds) = (BackgroundQueue::new(), Vec::new());
        for now_ms in (0..1_000).step_by(10) {
            let mut ready = Vec::new();
            queue.extend([()], Pace::Background, &mut ready);
            queue.release_due(Micros::from_millis(now_ms), &mut ready);
            rounds.extend((!ready.is_empty()).then_some((now_ms, ready.len())));
        }
        assert_eq!(rounds, [(0, 1), (250, 25), (500, 25), (750, 25)]);
    }

    #[test]
    fn an_urgent_request_or_a_full_queue_releases_all_in_order() {
        for (count, last_pace) in [(3, Pace::Now), (HELD_MAX, Pace::Background)] {
            let (mut queue, mut ready) = (BackgroundQueue::new(), Vec::new());
            (1..count).for_each(|number| queue.extend([number], Pace::Background, &mut ready));
            assert!(ready.is_empty());
            queue.extend([count], last_pace, &mut ready);
            assert_eq!(ready, Vec::from_iter(1..=count));
        }
    }
}
