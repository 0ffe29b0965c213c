//! Under high load and a shortage of CPU time, gathers proposals while a round of replication is uncommitted. Otherwise
//! each would start a round as it arrives, and the nodes would spend their time on many small fsyncs and datagrams. The
//! wait can double the latency, so it does not pay while a CPU is free.
//!
//! Local proposals wait in the request queue, and forwarded ones here.
//!
//! CPU time is short when the consensus thread waits for a CPU longer than it runs. Gathering then adds up to 10 % of
//! throughput. Waiting only for the leader's own sync gains nothing, and costs a quarter of the rate on a cloud disk.

use election::{Index, Micros};
use replication::{BatchInput, Input};

/// The longest wait. Distant or slow peers therefore still get several rounds in flight.
const WAIT_MAX: Micros = Micros::from_millis(10);
/// This many messages with forwarded proposals start the next round at once.
const FORWARDS_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub(super) struct Gather {
    /// The last index that was appended to the log.
    appended: Index,
    /// The last index of the round that is awaited, and the end of the wait.
    round: Option<(Index, Micros)>,
    forwards: Vec<BatchInput>,
}

impl Gather {
    pub(super) fn on_persist(&mut self, op: &wal::Op) {
        if let wal::Op::Append(entries) = op
            && let Some(last) = entries.last()
        {
            self.appended = Index(last.index);
        }
    }

    /// Starts waiting, if there is an uncommitted round.
    pub(super) fn start(&mut self, now: Micros, commit: Index) {
        if commit < self.appended && self.round.is_none() {
            self.round = Some((self.appended, now.plus(WAIT_MAX)));
        }
    }

    pub(super) const fn is_waiting(&self) -> bool {
        self.round.is_some()
    }

    pub(super) fn deadline(&self) -> Micros {
        self.round.map_or(Micros(u64::MAX), |(_, until)| until)
    }

    pub(super) fn is_due(&self, now: Micros, commit: Index) -> bool {
        self.round.is_some_and(|(last, until)| last <= commit || until <= now)
    }

    /// Holds a forwarded proposal, or moves it to `ready`.
    pub(super) fn push(&mut self, forward: Input, ready: &mut Vec<BatchInput>) {
        self.forwards.push(forward.into());
        if !self.is_waiting() || self.forwards.len() == FORWARDS_MAX {
            self.release(ready);
        }
    }

    pub(super) fn release(&mut self, ready: &mut Vec<BatchInput>) {
        self.round = None;
        ready.append(&mut self.forwards);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting_for(appended: u64) -> Gather {
        let mut gather = Gather { appended: Index(appended), ..Gather::default() };
        gather.start(Micros(0), Index(5));
        gather
    }

    #[test]
    fn the_wait_ends_with_its_round_or_at_the_time_limit() {
        assert!(!waiting_for(5).is_waiting());
        let (mut gather, early) = (waiting_for(7), Micros(WAIT_MAX.0 - 1));
        gather.appended = Index(9);
        gather.start(early, Index(6));
        assert!(!gather.is_due(early, Index(6)));
        assert!(gather.is_due(early, Index(7)) && gather.is_due(WAIT_MAX, Index(6)));
    }

    #[test]
    fn forwards_are_held_up_to_the_limit() {
        let (mut gather, mut ready) = (waiting_for(7), Vec::new());
        for count in 1..=FORWARDS_MAX + 1 {
            gather.push(Input::Wake, &mut ready);
            assert_eq!(ready.len(), if count < FORWARDS_MAX { 0 } else { count });
        }
    }
}
