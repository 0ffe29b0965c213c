//! Briefly delays commit notifications while writes arrive back to back.
//!
//! A leader notifies an idle follower of each commit immediately. When a client sends messages back to back, the
//! next append carries the same commit index a moment later, and notifications make up a third of all datagrams.
//!
//! Invariants: a notification is delayed by at most [`DELAY_MAX`], and never under light load or for a follower whose
//! own clients are waiting for commits. To the core, a delayed or superseded notification is a late or lost
//! message.

use std::collections::{BTreeMap, BTreeSet};

use election::{Micros, VoterId};
use replication::{Message, NO_ROUND};

/// Maximum time that a notification waits for an append to supersede it.
const DELAY_MAX: Micros = Micros(5_000);

/// Delayed commit notifications.
#[derive(Debug, Default)]
pub(super) struct CommitNotifier {
    /// At most one per peer, with its deadline.
    delayed: BTreeMap<VoterId, (Micros, Message)>,
    /// Peers that forwarded client requests in the current and the previous interval.
    with_waiting_clients: [BTreeSet<VoterId>; 2],
    is_steady: bool,
}

impl CommitNotifier {
    /// Starts a new interval. `is_steady` means that writes arrive back to back.
    pub(super) fn sample(&mut self, is_steady: bool) {
        self.is_steady = is_steady;
        self.with_waiting_clients.swap(0, 1);
        self.with_waiting_clients[0].clear();
    }

    /// Records a message from a peer.
    pub(super) fn on_message(&mut self, from: VoterId, message: &Message) {
        if message.is_forward() || matches!(message, Message::Read { .. }) {
            self.with_waiting_clients[0].insert(from);
            self.delayed.entry(from).and_modify(|(due, _)| *due = Micros(0));
        }
    }

    /// Returns the message to send now, or `None` if it is a notification that was delayed.
    pub(super) fn send_or_delay(
        &mut self,
        now: Micros,
        to: VoterId,
        message: Message,
    ) -> Option<Message> {
        let is_notification = matches!(message, Message::Heartbeat { round: NO_ROUND, .. });
        if is_notification
            && self.is_steady
            && !self.with_waiting_clients.iter().any(|peers| peers.contains(&to))
        {
            let due = self.delayed.get(&to).map_or_else(|| now.plus(DELAY_MAX), |(due, _)| *due);
            self.delayed.insert(to, (due, message));
            return None;
        }
        if matches!(message, Message::Append { .. } | Message::Heartbeat { .. }) {
            self.delayed.remove(&to);
        }
        Some(message)
    }

    /// Returns the earliest deadline, or `u64::MAX` if there is none.
    pub(super) fn deadline(&self) -> Micros {
        self.delayed.values().map(|(due, _)| *due).min().unwrap_or(Micros(u64::MAX))
    }

    /// Removes and returns a notification whose deadline has passed.
    pub(super) fn due(&mut self, now: Micros) -> Option<(VoterId, Message)> {
        let (to, (_, notification)) =
            self.delayed.extract_if(.., |_, (due, _)| *due <= now).next()?;
        Some((to, notification))
    }
}

#[cfg(test)]
mod tests {
    use election::{EntryId, Index, NodeId, StoreId, Term};

    use super::*;

    const PEER: VoterId = VoterId { node: NodeId(2), store: StoreId(7) };
    const NOW: Micros = Micros(50);

    fn heartbeat(commit: u64, round: u64) -> Message {
        Message::Heartbeat { term: Term(1), commit: Index(commit), round, matched: Index(commit) }
    }

    fn with_delayed_notification() -> CommitNotifier {
        let mut notifier = CommitNotifier::default();
        assert!(
            notifier.send_or_delay(NOW, PEER, heartbeat(1, NO_ROUND)).is_some(),
            "the load is light"
        );
        notifier.sample(true);
        assert_eq!(notifier.send_or_delay(NOW, PEER, heartbeat(2, NO_ROUND)), None);
        notifier
    }

    #[test]
    fn newest_notification_is_sent_at_the_first_deadline() {
        let (mut notifier, due) = (with_delayed_notification(), NOW.plus(DELAY_MAX));
        assert_eq!(notifier.send_or_delay(Micros(due.0 - 1), PEER, heartbeat(3, NO_ROUND)), None);
        assert_eq!((notifier.deadline(), notifier.due(Micros(due.0 - 1))), (due, None));
        assert_eq!(notifier.due(due), Some((PEER, heartbeat(3, NO_ROUND))));
        assert_eq!(notifier.deadline(), Micros(u64::MAX));
    }

    #[test]
    fn append_or_heartbeat_supersedes_a_notification() {
        let (previous, entries) = (EntryId::default(), Vec::new());
        let append =
            Message::Append { term: Term(1), previous, commit: Index(2), entries, epoch: None };
        for message in [append, heartbeat(2, NO_ROUND + 1)] {
            let mut notifier = with_delayed_notification();
            assert_eq!(notifier.send_or_delay(NOW, PEER, message.clone()), Some(message));
            assert_eq!(notifier.due(NOW.plus(DELAY_MAX)), None);
        }
    }

    #[test]
    fn follower_with_waiting_clients_is_notified_immediately() {
        let mut notifier = with_delayed_notification();
        notifier.on_message(PEER, &Message::Read { id: 1 });
        assert_eq!(notifier.due(NOW), Some((PEER, heartbeat(2, NO_ROUND))));
        for is_sent in [true, true, false] {
            assert_eq!(
                notifier.send_or_delay(NOW, PEER, heartbeat(3, NO_ROUND)).is_some(),
                is_sent
            );
            notifier.sample(true);
        }
    }
}
