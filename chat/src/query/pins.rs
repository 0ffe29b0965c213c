//! Queries for pinned messages.

use alloc::vec::Vec;

use crate::{
    command::Target,
    id::{AccountId, ConversationId, MessageId},
    query::history::Posted,
    rejection::Rejection,
    state::State,
};

impl State {
    /// The messages that are pinned to a conversation, by ascending `seq`.
    ///
    /// # Errors
    /// As [`State::history_with`].
    pub fn pins(&self, reader: AccountId, to: &Target) -> Result<Vec<Posted>, Rejection> {
        let Some(id) = self.resolve(reader, to)? else { return Ok(Vec::new()) };
        let conversation = self.seen(reader, id)?;
        let pins = conversation.annotations.pins.keys();
        Ok(pins.filter_map(|seq| self.posted(reader, id, *seq)).collect())
    }

    /// The ids of a conversation's pinned messages. Does not check permissions.
    #[must_use]
    pub fn pinned(&self, id: ConversationId) -> Vec<MessageId> {
        let Some(conversation) = self.conversations.get(&id) else { return Vec::new() };
        let pins = conversation.annotations.pins.keys();
        let posts = pins.filter_map(|seq| conversation.posts.get(*seq));
        posts.map(|post| MessageId(post.index)).collect()
    }
}
