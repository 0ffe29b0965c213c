//! The newest events, kept once for all subscribers: those who listen and those who come back.
//!
//! What always holds: every event above the newest one dropped is here, in the order of the log, and
//! no more of them than the bounds allow.

use std::{collections::VecDeque, ops::RangeInclusive};

use bytes::{Bytes, BytesMut};
use chat::{AccountId, Command, Event};

/// The newest events kept for subscribers, at most: a subscriber that has not taken an event when it is dropped is
/// cut off.
pub(crate) const EVENTS_KEPT_MAX: usize = 8_192;
/// Bytes of the newest events kept, at most, each counted as [`kept_bytes`] says.
const EVENTS_KEPT_BYTES_MAX: usize = 32 << 20;
/// What a kept event counts for besides its command.
const EVENT_BYTES_MIN: usize = 512;
/// Commands are kept one behind the other in blocks of this size: an allocation for each would be long out of the
/// processor's cache when it is freed.
const BLOCK_BYTES: usize = 64 << 10;

/// What a subscriber is told about one applied entry.
#[derive(Clone, Debug)]
pub struct Live {
    /// The entry's index: the cursor.
    pub(crate) index: u64,
    /// What happened.
    pub(crate) event: Event,
    /// The two who alone will ever hear of it; none when there may be others.
    only_for: Option<[AccountId; 2]>,
    /// The command that made it happen, encoded: most readers get a form that was made for all.
    command: Bytes,
}

/// Events that are no longer kept.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Missed {
    /// The index of the newest of them.
    pub upto: u64,
    /// Some of them, after the cursor asked for, were no messages: no reading of the log brings those back.
    pub others: bool,
}

/// The newest events.
#[derive(Debug)]
pub(crate) struct Kept {
    count_max: usize,
    bytes_max: usize,
    /// The index of the newest event dropped.
    dropped: u64,
    /// The index of the newest event dropped that was no message.
    other_dropped: u64,
    events: VecDeque<Live>,
    bytes: usize,
    /// What is free of the newest block.
    block: BytesMut,
}

impl Live {
    /// The command that made it happen.
    pub(crate) fn command(&self) -> Command {
        Command::decode(&self.command).expect("the fold has read it")
    }

    fn may_be_heard_by(&self, account: AccountId) -> bool {
        self.only_for.is_none_or(|only| only.contains(&account))
    }
}

impl Default for Kept {
    fn default() -> Self {
        Self::new(EVENTS_KEPT_MAX, EVENTS_KEPT_BYTES_MAX)
    }
}

impl Kept {
    fn new(count_max: usize, bytes_max: usize) -> Self {
        let (events, block) = (VecDeque::new(), BytesMut::new());
        Self { count_max, bytes_max, dropped: 0, other_dropped: 0, events, bytes: 0, block }
    }

    /// No events yet; those up to `index` are missing.
    pub(crate) fn after_missing(index: u64) -> Self {
        Self { dropped: index, other_dropped: index, ..Self::default() }
    }

    /// Keeps the newest event with a copy of its encoded command, and drops the oldest beyond the bounds.
    pub(crate) fn keep(&mut self, event: Event, only_for: Option<[AccountId; 2]>, command: &[u8]) {
        if self.block.capacity() < command.len() {
            self.block = BytesMut::with_capacity(BLOCK_BYTES.max(command.len()));
        }
        self.block.extend_from_slice(command);
        self.bytes += kept_bytes(command.len());
        let command = self.block.split().freeze();
        self.events.push_back(Live { index: event.index(), event, only_for, command });
        while self.events.len() > self.count_max || self.bytes > self.bytes_max {
            let Some(dropped) = self.events.pop_front() else { break };
            self.bytes -= kept_bytes(dropped.command.len());
            self.dropped = dropped.index;
            if !matches!(dropped.event, Event::Message { .. }) {
                self.other_dropped = dropped.index;
            }
        }
    }

    /// The first events at these indexes that `account` may hear of, at most `count_max`, and the index before the
    /// next such one; none when there is no other.
    pub(crate) fn among(
        &self,
        indexes: RangeInclusive<u64>,
        account: AccountId,
        count_max: usize,
    ) -> Result<(Vec<Live>, Option<u64>), Missed> {
        let cursor = indexes.start().saturating_sub(1);
        if cursor < self.dropped {
            return Err(Missed { upto: self.dropped, others: cursor < self.other_dropped });
        }
        let asked = self.events.range(self.place_after(cursor)..);
        let asked = asked.take_while(|event| event.index <= *indexes.end());
        let mut heard = asked.filter(|event| event.may_be_heard_by(account));
        let events = heard.by_ref().take(count_max).cloned().collect();
        Ok((events, heard.next().map(|event| event.index - 1)))
    }

    /// Where the first event above `cursor` stands. Nearly every entry has an event, so it is mostly found by
    /// counting back from the newest.
    fn place_after(&self, cursor: u64) -> usize {
        let back = self.events.back().map_or(0, |newest| newest.index.saturating_sub(cursor));
        let guess = self.events.len().saturating_sub(usize::try_from(back).unwrap_or(usize::MAX));
        if self.events.get(guess).is_none_or(|event| event.index > cursor) {
            return guess;
        }
        self.events.partition_point(|event| event.index <= cursor)
    }
}

const fn kept_bytes(command_bytes: usize) -> usize {
    command_bytes + EVENT_BYTES_MIN
}

#[cfg(test)]
mod tests {
    use chat::{Action, Body, ConversationId, RequestId, SessionId};

    use super::*;

    const CONVERSATION: ConversationId = ConversationId(1);

    fn message(index: u64) -> Event {
        Event::Message { index, conversation: CONVERSATION, seq: index }
    }

    const COMMAND: &[u8] = &[7; 100];
    const ANN: AccountId = AccountId(1);

    fn indexes(kept: &Kept, cursor: u64, count_max: usize) -> Vec<u64> {
        let (events, _) = kept.among(cursor + 1..=u64::MAX, ANN, count_max).unwrap();
        events.iter().map(|live| live.index).collect()
    }

    #[test]
    fn as_many_as_the_bound_are_kept_and_not_one_more() {
        let mut kept = Kept::new(3, usize::MAX);
        // Entries without an event stand between them.
        for index in [2, 4, 6] {
            kept.keep(message(index), None, COMMAND);
        }
        assert_eq!(indexes(&kept, 0, 9), [2, 4, 6]);
        kept.keep(message(8), None, COMMAND);
        let missed = Missed { upto: 2, others: false };
        assert_eq!(kept.among(2..=u64::MAX, ANN, 9).unwrap_err(), missed);
        assert_eq!(indexes(&kept, 2, 9), [4, 6, 8]);
        assert_eq!(indexes(&kept, 5, 1), [6]);
        assert_eq!(indexes(&kept, 8, 9), [0; 0]);
    }

    #[test]
    fn as_many_bytes_as_the_bound_are_kept_and_not_one_more() {
        for (bytes_max, left) in [(3 * kept_bytes(100), 3), (3 * kept_bytes(100) - 1, 2)] {
            let mut kept = Kept::new(usize::MAX, bytes_max);
            for index in 1..=3 {
                kept.keep(message(index), None, COMMAND);
            }
            assert_eq!(kept.events.len(), left);
            assert_eq!(kept.bytes, left * kept_bytes(100));
        }
        let mut kept = Kept::new(usize::MAX, 10);
        kept.keep(message(1), None, COMMAND);
        assert_eq!((kept.events.len(), kept.bytes), (0, 0), "one that is larger is not kept");
        assert_eq!(kept.among(1..=u64::MAX, ANN, 9).unwrap_err().upto, 1);
    }

    #[test]
    fn what_is_missed_is_known_to_be_messages_or_not() {
        let mut kept = Kept::new(1, usize::MAX);
        let channel = Event::Channel { index: 2, conversation: CONVERSATION };
        for event in [message(1), channel, message(3), message(4)] {
            kept.keep(event, None, COMMAND);
        }
        let missed = |cursor: u64| kept.among(cursor + 1..=u64::MAX, ANN, 9).unwrap_err();
        assert_eq!(missed(1), Missed { upto: 3, others: true });
        assert_eq!(missed(2), Missed { upto: 3, others: false });
    }

    #[test]
    fn whom_an_event_does_not_concern_it_is_not_given_to() {
        let mut kept = Kept::default();
        for (index, two) in [(1, [1, 2]), (2, [2, 3]), (3, [2, 1]), (4, [3, 3])] {
            kept.keep(message(index), Some(two.map(AccountId)), COMMAND);
        }
        kept.keep(message(5), None, COMMAND);
        assert_eq!(indexes(&kept, 0, 9), [1, 3, 5]);
        let (events, before_next) = kept.among(1..=u64::MAX, ANN, 1).unwrap();
        assert_eq!((events.len(), before_next), (1, Some(2)));
        assert_eq!(kept.among(4..=u64::MAX, AccountId(4), 1).unwrap().1, None, "there is no other");
        assert_eq!(kept.among(2..=4, ANN, 9).unwrap().0.len(), 1, "none behind the last is given");
    }

    #[test]
    fn commands_come_back_whole_from_every_place_of_a_block() {
        let command = |index: u64| {
            let action = Action::Join { channel: index.to_string().repeat(40) };
            let body = Body::Act { account: ANN, session: SessionId(1), action };
            Command::new(RequestId::new(1, index.into()), body)
        };
        let mut kept = Kept::default();
        for index in 1..=2_000 {
            kept.keep(message(index), None, &command(index).encode());
        }
        let (events, _) = kept.among(1..=u64::MAX, ANN, usize::MAX).unwrap();
        assert!(events.iter().map(Live::command).eq((1..=2_000).map(command)));
    }
}
