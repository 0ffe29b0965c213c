//! Notices of the commit index, held back for a moment while one entry follows the other.
//!
//! A leader tells an idle follower at once what is committed. Where a program sends one message after the other, the
//! next append says the same a moment later, and the notices are a third of all datagrams.
//!
//! What always holds: a notice waits for [`HOLD`] at most; none waits while entries are rare, or for a follower whose
//! own clients wait for commits. To the core a notice that is held or replaced is a late or lost message.

use std::collections::{BTreeMap, BTreeSet};

use election::{Micros, VoterId};
use replication::{Message, NO_ROUND};

/// How long a notice waits for an append that takes its place.
const HOLD: Micros = Micros(1_000);

/// The notices that wait.
#[derive(Debug, Default)]
pub(super) struct Notices {
    /// One for each peer at most, and when it is due.
    held: BTreeMap<VoterId, (Micros, Message)>,
    /// Peers that asked for their clients since the last look, and since the one before.
    asking: [BTreeSet<VoterId>; 2],
    is_steady: bool,
}

impl Notices {
    /// From now on entries follow each other closely, or not.
    pub(super) fn look(&mut self, is_steady: bool) {
        self.is_steady = is_steady;
        self.asking.swap(0, 1);
        self.asking[0].clear();
    }

    /// A peer said this.
    pub(super) fn heard(&mut self, from: VoterId, message: &Message) {
        if matches!(message, Message::Forward { .. } | Message::Read { .. }) {
            self.asking[0].insert(from);
            self.held.entry(from).and_modify(|(due, _)| *due = Micros(0));
        }
    }

    /// Gives the message back, unless it is a notice that waits.
    pub(super) fn pass(&mut self, now: Micros, to: VoterId, message: Message) -> Option<Message> {
        let is_notice = matches!(message, Message::Heartbeat { round: NO_ROUND, .. });
        if is_notice && self.is_steady && !self.asking.iter().any(|peers| peers.contains(&to)) {
            let due = self.held.get(&to).map_or_else(|| now.plus(HOLD), |(due, _)| *due);
            self.held.insert(to, (due, message));
            return None;
        }
        if matches!(message, Message::Append { .. } | Message::Heartbeat { .. }) {
            self.held.remove(&to);
        }
        Some(message)
    }

    /// When the first one is due; `u64::MAX` is never.
    pub(super) fn deadline(&self) -> Micros {
        self.held.values().map(|(due, _)| *due).min().unwrap_or(Micros(u64::MAX))
    }

    /// Takes out one that has waited for long enough.
    pub(super) fn due(&mut self, now: Micros) -> Option<(VoterId, Message)> {
        let (to, (_, notice)) = self.held.extract_if(.., |_, (due, _)| *due <= now).next()?;
        Some((to, notice))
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

    fn holding() -> Notices {
        let mut notices = Notices::default();
        assert!(notices.pass(NOW, PEER, heartbeat(1, NO_ROUND)).is_some(), "entries are rare");
        notices.look(true);
        assert_eq!(notices.pass(NOW, PEER, heartbeat(2, NO_ROUND)), None);
        notices
    }

    #[test]
    fn the_newest_notice_leaves_when_the_first_is_due() {
        let (mut notices, due) = (holding(), NOW.plus(HOLD));
        assert_eq!(notices.pass(Micros(due.0 - 1), PEER, heartbeat(3, NO_ROUND)), None);
        assert_eq!((notices.deadline(), notices.due(Micros(due.0 - 1))), (due, None));
        assert_eq!(notices.due(due), Some((PEER, heartbeat(3, NO_ROUND))));
        assert_eq!(notices.deadline(), Micros(u64::MAX));
    }

    #[test]
    fn an_append_or_a_round_takes_its_place() {
        let (previous, entries) = (EntryId::default(), Vec::new());
        let append =
            Message::Append { term: Term(1), previous, commit: Index(2), entries, epoch: None };
        for message in [append, heartbeat(2, NO_ROUND + 1)] {
            let mut notices = holding();
            assert_eq!(notices.pass(NOW, PEER, message.clone()), Some(message));
            assert_eq!(notices.due(NOW.plus(HOLD)), None);
        }
    }

    #[test]
    fn a_follower_whose_clients_wait_is_told_at_once() {
        let mut notices = holding();
        notices.heard(PEER, &Message::Read { id: 1 });
        assert_eq!(notices.due(NOW), Some((PEER, heartbeat(2, NO_ROUND))));
        for is_told in [true, true, false] {
            assert_eq!(notices.pass(NOW, PEER, heartbeat(3, NO_ROUND)).is_some(), is_told);
            notices.look(true);
        }
    }
}
