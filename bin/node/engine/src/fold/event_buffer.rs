//! Buffer of recent events, shared by all subscribers, including those that reconnect.
//!
//! Invariants: the buffer holds every event after the last evicted one, in log order, and stays within its limits.

use std::{collections::VecDeque, iter, ops::RangeInclusive};

use bytes::{Bytes, BytesMut};
use chat::{AccountId, Command, Event};

use super::{marker_buffer::MarkerBuffer, subscribers::Audience};

/// Maximum buffered events. A subscriber is disconnected if an event is evicted before it has read it.
pub const BUFFERED_EVENTS_MAX: usize = 8_192;
/// Maximum buffered bytes, as counted by [`buffered_bytes`].
const BUFFERED_BYTES_MAX: usize = 32 << 20;
/// Per-event overhead, in addition to the command's size.
const EVENT_BYTES_MIN: usize = 512;
/// Commands are packed into blocks of this size. Individual allocations would have left the CPU cache long before
/// they are freed.
const BLOCK_BYTES: usize = 64 << 10;

/// The buffered event of an applied entry.
#[derive(Clone, Debug)]
pub struct BufferedEvent {
    /// The entry's index: the cursor.
    pub(crate) index: u64,
    /// The event.
    pub(crate) event: Event,
    audience: Audience,
    /// The command that caused the event. It stays encoded because most subscribers get a cached frame.
    command: Bytes,
}

/// A subscriber lagged: events that it had not read were evicted.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Lagged {
    /// The index of the newest evicted event.
    pub upto: u64,
    /// Whether the missed events include any other than messages. Those cannot be replayed from the log.
    pub others: bool,
}

/// The buffer of recent events.
#[derive(Debug)]
pub(crate) struct EventBuffer {
    count_max: usize,
    bytes_max: usize,
    /// The index of the newest evicted event.
    evicted: u64,
    /// The index of the newest evicted event that was not a message.
    non_message_evicted: u64,
    events: VecDeque<BufferedEvent>,
    markers: MarkerBuffer,
    bytes: usize,
    /// The unused part of the current block.
    block: BytesMut,
}

impl BufferedEvent {
    /// For a reaction, a join or a changed account, returns the entry's index and the time in its request id, in
    /// microseconds.
    #[must_use]
    pub fn minor_event_time(&self) -> Option<(u64, u64)> {
        matches!(
            self.event,
            Event::Reaction { .. }
                | Event::Member { .. }
                | Event::InviteAccepted { .. }
                | Event::AccountChanged { .. }
        )
        .then(|| (self.index, self.command().request().time_us()))
    }

    /// Decodes the command that caused the event. A read marker's is not kept.
    pub(crate) fn command(&self) -> Command {
        Command::decode(&self.command).expect("the fold already decoded it")
    }
}

impl Default for EventBuffer {
    fn default() -> Self {
        Self::new(BUFFERED_EVENTS_MAX, BUFFERED_BYTES_MAX)
    }
}

impl EventBuffer {
    fn new(count_max: usize, bytes_max: usize) -> Self {
        let (events, block) = (VecDeque::new(), BytesMut::new());
        Self {
            count_max,
            bytes_max,
            evicted: 0,
            non_message_evicted: 0,
            events,
            markers: MarkerBuffer::default(),
            bytes: 0,
            block,
        }
    }

    /// Creates an empty buffer that treats events up to `index` as evicted.
    pub(crate) fn after_missing(index: u64) -> Self {
        Self { evicted: index, non_message_evicted: index, ..Self::default() }
    }

    /// Appends an event with a copy of its encoded command, and evicts the oldest events beyond the limits.
    pub(crate) fn push(&mut self, event: Event, audience: Audience, command: &[u8]) {
        if let Event::Read { account, .. }
        | Event::ReadAll { account, .. }
        | Event::Thread { account, .. } = event
        {
            return self.markers.push(account, event, self.evicted);
        }
        if self.block.capacity() < command.len() {
            self.block = BytesMut::with_capacity(BLOCK_BYTES.max(command.len()));
        }
        self.block.extend_from_slice(command);
        self.bytes += buffered_bytes(command.len());
        let command = self.block.split().freeze();
        self.events.push_back(BufferedEvent { index: event.index(), event, audience, command });
        while self.events.len() > self.count_max || self.bytes > self.bytes_max {
            let Some(evicted) = self.events.pop_front() else { break };
            self.bytes -= buffered_bytes(evicted.command.len());
            self.evicted = evicted.index;
            if !matches!(evicted.event, Event::Message { .. }) {
                self.non_message_evicted = evicted.index;
            }
        }
    }

    /// Returns up to `count_max` events in `indexes` that may be visible to `account`. If there are more, also
    /// returns the index before the next one.
    pub(crate) fn visible_in(
        &self,
        indexes: RangeInclusive<u64>,
        account: AccountId,
        is_coalescing: bool,
        count_max: usize,
    ) -> Result<(Vec<BufferedEvent>, Option<u64>), Lagged> {
        let cursor = indexes.start().saturating_sub(1);
        let (marker_evicted, markers) = self.markers.after(account, cursor);
        let mut markers = markers.take_while(|it| it.index() <= *indexes.end()).peekable();
        let upto = self.evicted.max(marker_evicted);
        if cursor < upto {
            let skips_marker = markers.peek().is_some_and(|it| it.index() <= upto);
            let others = skips_marker || cursor < self.non_message_evicted.max(marker_evicted);
            return Err(Lagged { upto, others });
        }
        let in_range = self.events.range(self.position_after(cursor)..);
        let in_range = in_range.take_while(|event| event.index <= *indexes.end());
        let mut shared =
            in_range.filter(|event| event.audience.may_include(account, is_coalescing)).peekable();
        let mut visible = iter::from_fn(|| {
            let marker =
                markers.next_if(|it| shared.peek().is_none_or(|next| it.index() < next.index));
            let Some(&event) = marker else { return shared.next().cloned() };
            let audience = Audience { only_for: Some([account; 2]), deferred_except: None };
            Some(BufferedEvent { index: event.index(), event, audience, command: Bytes::new() })
        });
        let events = visible.by_ref().take(count_max).collect();
        Ok((events, visible.next().map(|event| event.index - 1)))
    }

    /// Returns the position of the first event after `cursor`. Nearly every entry has an event, so counting back
    /// from the newest usually finds it.
    fn position_after(&self, cursor: u64) -> usize {
        let back = self.events.back().map_or(0, |newest| newest.index.saturating_sub(cursor));
        let guess = self.events.len().saturating_sub(usize::try_from(back).unwrap_or(usize::MAX));
        if self.events.get(guess).is_none_or(|event| event.index > cursor) {
            return guess;
        }
        self.events.partition_point(|event| event.index <= cursor)
    }
}

const fn buffered_bytes(command_bytes: usize) -> usize {
    command_bytes + EVENT_BYTES_MIN
}

#[cfg(test)]
mod tests {
    use chat::{Action, Body, ConversationId, RequestId, SessionId};

    use super::*;
    use crate::fold::marker_buffer::MARKERS_PER_ACCOUNT_MAX;

    const CONVERSATION: ConversationId = ConversationId(1);

    fn message(index: u64) -> Event {
        Event::Message { index, conversation: CONVERSATION, seq: index }
    }

    const COMMAND: &[u8] = &[7; 100];
    const ANN: AccountId = AccountId(1);

    fn indexes(buffer: &EventBuffer, cursor: u64, count_max: usize) -> Vec<u64> {
        let (events, _) = buffer.visible_in(cursor + 1..=u64::MAX, ANN, false, count_max).unwrap();
        events.iter().map(|event| event.index).collect()
    }

    fn marker(index: u64, account: AccountId) -> Event {
        Event::Read { index, account, conversation: CONVERSATION, upto: index }
    }

    #[test]
    fn markers_of_others_evict_nothing() {
        let mut buffer = EventBuffer::new(2, usize::MAX);
        let own = [marker(1, ANN), message(2), marker(3, ANN), message(4), marker(5, ANN)];
        for event in
            own.into_iter().chain((6..20_000).map(|index| marker(index, AccountId(2 + index % 9))))
        {
            buffer.push(event, Audience::default(), COMMAND);
        }
        assert_eq!(indexes(&buffer, 0, 9), [1, 2, 3, 4, 5]);
        assert_eq!(buffer.visible_in(2..=9, ANN, false, 1).unwrap().1, Some(2));
    }

    #[test]
    fn a_subscriber_gets_each_of_its_markers_or_learns_that_it_missed_some() {
        let full = MARKERS_PER_ACCOUNT_MAX as u64;
        let is_marker = |index: u64| index <= full + 1 || index.is_multiple_of(7);
        let mut buffer = EventBuffer::new(3, usize::MAX);
        for last in 1..full + 30 {
            let event = if is_marker(last) { marker(last, ANN) } else { message(last) };
            buffer.push(event, Audience::default(), COMMAND);
            assert_eq!(buffer.visible_in(1..=last, ANN, false, 0).is_ok(), last <= full);
            for first in (last.max(40) - 39..=last).chain([1]) {
                match buffer.visible_in(first..=last, ANN, false, usize::MAX) {
                    Ok((events, _)) => assert!(events.iter().map(|it| it.index).eq(first..=last)),
                    Err(Lagged { upto, others }) => {
                        assert_eq!(others, (first..=upto).any(is_marker));
                    }
                }
            }
        }
    }

    #[test]
    fn count_limit_is_exact() {
        let mut buffer = EventBuffer::new(3, usize::MAX);
        // The odd entries have no event.
        for index in [2, 4, 6] {
            buffer.push(message(index), Audience::default(), COMMAND);
        }
        assert_eq!(indexes(&buffer, 0, 9), [2, 4, 6]);
        buffer.push(message(8), Audience::default(), COMMAND);
        let missed = Lagged { upto: 2, others: false };
        assert_eq!(buffer.visible_in(2..=u64::MAX, ANN, false, 9).unwrap_err(), missed);
        assert_eq!(indexes(&buffer, 2, 9), [4, 6, 8]);
        assert_eq!(indexes(&buffer, 5, 1), [6]);
        assert_eq!(indexes(&buffer, 8, 9), [0; 0]);
    }

    #[test]
    fn byte_limit_is_exact() {
        for (bytes_max, remaining) in
            [(3 * buffered_bytes(100), 3), (3 * buffered_bytes(100) - 1, 2)]
        {
            let mut buffer = EventBuffer::new(usize::MAX, bytes_max);
            for index in 1..=3 {
                buffer.push(message(index), Audience::default(), COMMAND);
            }
            assert_eq!(buffer.events.len(), remaining);
            assert_eq!(buffer.bytes, remaining * buffered_bytes(100));
        }
        let mut buffer = EventBuffer::new(usize::MAX, 10);
        buffer.push(message(1), Audience::default(), COMMAND);
        assert_eq!(
            (buffer.events.len(), buffer.bytes),
            (0, 0),
            "an oversized event is not buffered"
        );
        assert_eq!(buffer.visible_in(1..=u64::MAX, ANN, false, 9).unwrap_err().upto, 1);
    }

    #[test]
    fn lag_reports_whether_non_message_events_were_missed() {
        let mut buffer = EventBuffer::new(1, usize::MAX);
        let channel = Event::Channel { index: 2, conversation: CONVERSATION };
        for event in [message(1), channel, message(3), message(4)] {
            buffer.push(event, Audience::default(), COMMAND);
        }
        let missed =
            |cursor: u64| buffer.visible_in(cursor + 1..=u64::MAX, ANN, false, 9).unwrap_err();
        assert_eq!(missed(1), Lagged { upto: 3, others: true });
        assert_eq!(missed(2), Lagged { upto: 3, others: false });
    }

    #[test]
    fn events_are_filtered_by_account() {
        let mut buffer = EventBuffer::default();
        for (index, two) in [(1, [1, 2]), (2, [2, 3]), (3, [2, 1]), (4, [3, 3])] {
            let audience = Audience { only_for: Some(two.map(AccountId)), deferred_except: None };
            buffer.push(message(index), audience, COMMAND);
        }
        buffer.push(message(5), Audience::default(), COMMAND);
        assert_eq!(indexes(&buffer, 0, 9), [1, 3, 5]);
        let (events, before_next) = buffer.visible_in(1..=u64::MAX, ANN, false, 1).unwrap();
        assert_eq!((events.len(), before_next), (1, Some(2)));
        assert_eq!(
            buffer.visible_in(4..=u64::MAX, AccountId(4), false, 1).unwrap().1,
            None,
            "there are no more events"
        );
        assert_eq!(
            buffer.visible_in(2..=4, ANN, false, 9).unwrap().0.len(),
            1,
            "events after the range are excluded"
        );
    }

    #[test]
    fn commands_round_trip_at_every_block_offset() {
        let command = |index: u64| {
            let action = Action::Join { channel: index.to_string().repeat(40) };
            let body = Body::Act { account: ANN, session: SessionId(1), action };
            Command::new(RequestId::new(1, index.into()), body)
        };
        let mut buffer = EventBuffer::default();
        for index in 1..=2_000 {
            buffer.push(message(index), Audience::default(), &command(index).encode());
        }
        let (events, _) = buffer.visible_in(1..=u64::MAX, ANN, false, usize::MAX).unwrap();
        assert!(events.iter().map(BufferedEvent::command).eq((1..=2_000).map(command)));
    }
}
