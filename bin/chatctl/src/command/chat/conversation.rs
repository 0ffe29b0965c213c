//! The open conversation, and the range of its messages that has been shown.
//!
//! Invariant: the read marker never passes a message that was not shown, unless the user asks for that.

use std::ops::Range;

use super::directory::conversation_id;
use crate::{Channel, Conversation, History, Message, Target};

/// Messages that opening shows at least, and that `/more` adds.
pub(super) const RECENT: usize = 20;
/// Messages that one request shows at most.
pub(super) const SHOWN_MAX: u64 = 100;

pub(super) struct OpenConversation {
    pub(super) target: Target,
    /// The channel as last seen; `None` for a DM.
    pub(super) channel: Option<Channel>,
    /// The id, if it is one of the user's conversations.
    pub(super) id: Option<String>,
    /// The sequence numbers that have been shown without a gap.
    pub(super) shown: Range<u64>,
    has_older: bool,
    newest_id: u64,
    pub(super) read_upto: u64,
}

impl OpenConversation {
    /// Trims the newest page to the messages to show: the recent ones, and all unread ones.
    pub(super) fn new(
        target: Target,
        channel: Option<Channel>,
        listed: Option<&Conversation>,
        page: &mut History,
    ) -> Self {
        // The page is also empty if all messages have expired.
        let expired = channel.as_ref().map(|it| it.last_seq);
        let expired = expired.or_else(|| listed.map(|it| it.read_upto)).unwrap_or(0);
        let (newest_id, newest) = page.items.last().map_or((0, expired), |it| (it.id, it.seq));
        let read_upto = listed.map_or(newest, read_upto);
        let read = page.items.iter().take_while(|it| it.seq <= read_upto).count();
        let skipped = read.min(page.items.len().saturating_sub(RECENT));
        page.items.drain(..skipped);
        Self {
            target,
            channel,
            id: listed.and_then(conversation_id),
            shown: page.items.first().map_or(newest + 1, |it| it.seq)..newest + 1,
            has_older: page.more_before || skipped > 0,
            newest_id,
            read_upto,
        }
    }

    pub(super) fn is(&self, label: &str) -> bool {
        self.target.to_string() == label
    }

    /// Whether the message is newer than all that were shown. History and events overlap.
    pub(super) const fn is_new(&self, message: &Message) -> bool {
        message.id > self.newest_id
    }

    /// Records a new message as shown. Returns false if some before it are missing.
    pub(super) const fn append(&mut self, message: &Message, is_own: bool) -> bool {
        let has_gap = message.seq != self.shown.end;
        if has_gap {
            (self.shown.start, self.has_older) = (message.seq, message.seq > 1);
        }
        // The user's own messages are never unread, so they need no marker.
        if is_own && self.read_upto + 1 == message.seq {
            self.read_upto = message.seq;
        }
        (self.shown.end, self.newest_id) = (message.seq + 1, message.id);
        !(has_gap && self.has_older)
    }

    /// Records the page before the shown range as shown.
    pub(super) fn prepend(&mut self, page: &History) {
        self.shown.start = page.items.first().map_or(self.shown.start, |it| it.seq);
        self.has_older = page.more_before;
    }

    /// The number of messages between the read marker and the shown range.
    pub(super) const fn unread_before(&self) -> u64 {
        if self.has_older { self.shown.start.saturating_sub(self.read_upto + 1) } else { 0 }
    }

    /// Advances the read marker over the shown range, and returns its new position.
    pub(super) fn advance_marker(&mut self) -> Option<u64> {
        let newest = self.shown.end - 1;
        if newest <= self.read_upto || self.unread_before() > 0 {
            return None;
        }
        self.read_upto = newest;
        Some(newest)
    }

    /// Takes the read marker from a new list if the user has joined since, or the name is now another channel's.
    pub(super) fn update(&mut self, listed: Option<&Conversation>) {
        let id = listed.and_then(conversation_id);
        if let Some(listed) = listed.filter(|_| id != self.id) {
            self.read_upto = read_upto(listed);
        }
        self.id = id;
    }
}

/// The last message that needs no reading. The marker itself may be before the user's own messages.
fn read_upto(listed: &Conversation) -> u64 {
    let last = listed.last.as_ref().filter(|_| listed.unread == 0).map_or(0, |it| it.seq);
    listed.read_upto.max(last)
}
