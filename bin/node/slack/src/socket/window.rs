//! The events that a socket has sent and the bot has not acknowledged.
//!
//! Bolt for Python never acknowledges an event for which the bot has no listener. A single cursor would therefore
//! stall, so the progress also lists the gaps below it. A gap closes once the bot has had time to handle the event
//! and is still alive.

use std::{collections::BTreeMap, mem, time::Duration};

use chat::bots::sockets::{Position, Progress};
use tokio::time::Instant;

/// A pong that comes this long after an event counts as its acknowledgement.
const PATIENCE: Duration = Duration::from_secs(4);

#[derive(Debug)]
pub(super) struct Window {
    /// The newest acknowledged event.
    upto: Position,
    /// The time at which each event was sent. An earlier socket sent those without one.
    waiting: BTreeMap<Position, Option<Instant>>,
    /// Whether the log lacks the current progress.
    pub(super) is_changed: bool,
}

impl Window {
    pub(super) fn new(progress: &Progress) -> Self {
        let waiting = progress.unacknowledged.iter().map(|event| (*event, None)).collect();
        Self { upto: progress.upto, waiting, is_changed: false }
    }

    /// The number of events that this socket has sent and that still wait.
    pub(super) fn len(&self) -> usize {
        self.waiting.values().flatten().count()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn sent(&mut self, event: Position, now: Instant) {
        self.waiting.insert(event, Some(now));
    }

    /// Forgets the events up to the entry `index` that were not sent again, because they no longer exist.
    pub(super) fn passed(&mut self, index: u64) {
        self.waiting.retain(|event, sent| sent.is_some() || event.index > index);
    }

    /// An event that is not waiting is ignored, so that a bot cannot skip any.
    pub(super) fn acknowledge(&mut self, event: Position) {
        if self.waiting.remove(&event).is_some() {
            (self.upto, self.is_changed) = (self.upto.max(event), true);
        }
    }

    pub(super) fn on_pong(&mut self, now: Instant) {
        let is_old =
            |(_, sent): &(_, &Option<Instant>)| sent.is_some_and(|sent| now >= sent + PATIENCE);
        let old: Vec<_> = self.waiting.iter().filter(is_old).map(|(event, _)| *event).collect();
        old.into_iter().for_each(|event| self.acknowledge(event));
    }

    /// Returns the progress if it has changed since the last call.
    pub(super) fn take_change(&mut self) -> Option<Progress> {
        let gaps = self.waiting.range(..self.upto).map(|(event, _)| *event);
        mem::take(&mut self.is_changed)
            .then(|| Progress { upto: self.upto, unacknowledged: gaps.collect() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(index: u64) -> Position {
        Position { index, is_second: false }
    }

    #[test]
    fn an_event_without_a_listener_holds_back_no_other() {
        let (mut window, now) = (Window::new(&Progress::default()), Instant::now());
        (1..=3).for_each(|index| window.sent(at(index), now));
        window.acknowledge(at(9));
        assert_eq!(window.take_change(), None, "it was never sent");
        window.acknowledge(at(2));
        assert_eq!(
            window.take_change(),
            Some(Progress { upto: at(2), unacknowledged: vec![at(1)] })
        );
        window.on_pong(now + PATIENCE / 2);
        assert_eq!(window.take_change(), None);
        window.on_pong(now + PATIENCE);
        assert_eq!(
            window.take_change(),
            Some(Progress { upto: at(3), unacknowledged: Vec::new() })
        );
    }

    #[test]
    fn the_gaps_of_an_earlier_socket_stay_until_the_feed_passes_them() {
        let mut window =
            Window::new(&Progress { upto: at(9), unacknowledged: vec![at(1), at(2), at(5)] });
        window.sent(at(2), Instant::now());
        window.passed(3);
        window.on_pong(Instant::now() + PATIENCE);
        assert_eq!(
            window.take_change(),
            Some(Progress { upto: at(9), unacknowledged: vec![at(5)] })
        );
    }
}
