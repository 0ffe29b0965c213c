//! Pinned messages. They belong to a conversation, and all its readers see them.

use alloc::vec::Vec;

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, conversation_mut, conversations, item},
    command::Target,
    id::{AccountId, ConversationId, MessageId},
    messages::history::MessageMeta,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// Messages that are pinned to one conversation.
pub const PINS_MAX: usize = 100;

impl State {
    pub(crate) fn pin(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
        pinned: bool,
    ) -> ExecResult {
        let (id, post) = self.find_writable(account, message)?;
        let pins = &mut self.conversation_known_mut(id).annotations.pins;
        let is_changed = pins.contains_key(&post.seq) != pinned;
        if is_changed && pinned && pins.len() >= PINS_MAX {
            return Err(Rejection::TooManyPins);
        }
        if pinned {
            pins.insert(post.seq, ());
        } else {
            pins.remove(&post.seq);
        }
        let event = Event::Pins { index: entry.index, conversation: id };
        let response = CommandResponse::Changed { conversation: id, seq: post.seq, id: message };
        Ok((response, is_changed.then_some(event)))
    }

    /// The messages that are pinned to a conversation, by ascending `seq`.
    ///
    /// # Errors
    /// As [`State::history_with`].
    pub fn pins(&self, reader: AccountId, to: &Target) -> Result<Vec<MessageMeta>, Rejection> {
        let Some(id) = self.resolve(reader, to)? else { return Ok(Vec::new()) };
        let conversation = self.visible_conversation(reader, id)?;
        Ok(conversation.pins().filter_map(|post| self.message_at(reader, id, post.seq)).collect())
    }

    /// The ids of a conversation's pinned messages. Does not check permissions.
    #[must_use]
    pub fn pinned(&self, id: ConversationId) -> Vec<MessageId> {
        let Some(conversation) = self.conversations.get(&id) else { return Vec::new() };
        conversation.pins().map(|post| MessageId(post.index)).collect()
    }
}

pub(crate) const PINS: Section = Section {
    tag: 18,
    name: "pins",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            conversation.annotations.pins.keys().map(move |seq| (id, *seq))
        }))
    },
    load: |state, bytes| {
        let (id, seq) = item::<(ConversationId, u64)>(bytes)?;
        let conversation = conversation_mut(state, id)?;
        conversation.annotations.pins.push(seq, ()).ok()
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            let pins = &conversation.annotations.pins;
            let mut require = policy.about(id);
            require("too_many", pins.len() <= PINS_MAX);
            require("missing_message", conversation.posts.have_texts(pins.keys().copied()));
        }
    },
};
