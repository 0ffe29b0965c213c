//! The activity feed: the messages that mention the caller, and the caller's own that have reactions.

use chat::{MessageId, MessageView};

use crate::service::{Caller, RequestContext, ServiceError, context::page_size};

/// A message that mentions the caller.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Mention {
    /// The message.
    pub message: MessageView,
    /// Whether the caller has not read it.
    pub unread: bool,
}

impl RequestContext {
    /// Lists the messages that mention the caller, newest first, with the cursor of the next page.
    ///
    /// # Errors
    /// `limit` is too large, or this node cannot read its log.
    pub async fn mentions(
        &self,
        caller: Caller,
        before: Option<MessageId>,
        limit: Option<usize>,
    ) -> Result<(Vec<Mention>, Option<MessageId>), ServiceError> {
        let limit = page_size(limit)?;
        let (found, next) =
            self.read_state(|state| state.mentions_of(caller.account, before, limit))?;
        let metas: Vec<_> = found.iter().map(|mention| mention.message).collect();
        let mut views = self.messages(caller.account, &metas).await?.into_iter().peekable();
        let items = found.iter().filter_map(|mention| {
            let message = views.next_if(|view| view.id == mention.message.id)?;
            // In a point-in-time read, the message may have been deleted since.
            message.content.is_some().then_some(Mention { message, unread: mention.unread })
        });
        Ok((items.collect(), next))
    }

    /// Lists the caller's recent messages that somebody else has reacted to, newest first.
    ///
    /// # Errors
    /// `limit` is too large, or this node cannot read its log.
    pub async fn reacted_messages(
        &self,
        caller: Caller,
        limit: Option<usize>,
    ) -> Result<Vec<MessageView>, ServiceError> {
        let limit = page_size(limit)?;
        let metas = self.read_state(|state| state.reacted_messages(caller.account, limit))?;
        let mut messages = self.messages(caller.account, &metas).await?;
        // In a point-in-time read, a message may have been deleted since.
        messages.retain(|message| message.content.is_some());
        Ok(messages)
    }
}
