//! Queries for saved messages.

use alloc::vec::Vec;

use crate::{
    id::{AccountId, ConversationId, MessageId},
    limits,
    query::history::Posted,
    rejection::Rejection,
    state::State,
};

impl State {
    /// The messages that `account` saved and can still read, sent before the message `before`, newest first.
    ///
    /// # Errors
    /// [`Rejection::LimitInvalid`].
    pub fn saved(
        &self,
        account: AccountId,
        before: Option<MessageId>,
        limit: usize,
    ) -> Result<Vec<Posted>, Rejection> {
        let limit = limits::page(limit)?;
        let older = |message: &MessageId| before.is_none_or(|before| *message < before);
        let own = self.team.saved_by(account).take_while(|(message, _)| older(message));
        let mut found: Vec<Posted> =
            own.filter_map(|(message, id)| self.saved_message(account, message, id)).collect();
        found.reverse();
        found.truncate(limit);
        Ok(found)
    }

    /// Looks up a saved message, if the reader can still read it.
    pub(crate) fn saved_message(
        &self,
        reader: AccountId,
        message: MessageId,
        id: ConversationId,
    ) -> Option<Posted> {
        let conversation =
            self.conversations.get(&id).filter(|conversation| conversation.is_seen_by(reader))?;
        let post = conversation.posts.find(message)?;
        self.posted(reader, id, post.seq).filter(|place| place.body.is_some())
    }
}
