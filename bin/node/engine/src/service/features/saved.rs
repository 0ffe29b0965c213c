//! Saved messages.

use chat::{Action, MessageAction, MessageId, MessageView, RequestId};

use crate::service::{Caller, RequestContext, ServiceError, context::page_size};

impl RequestContext {
    /// Adds a message to the caller's saved messages, or removes it. Idempotent.
    ///
    /// # Errors
    /// There is no such message, or the list is full.
    pub async fn save(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
        saved: bool,
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Message(MessageAction::Save { message, saved }))
            .await
            .map(drop)
    }

    /// Lists the caller's saved messages, newest first, with the cursor of the next page.
    ///
    /// # Errors
    /// `limit` is too large, or this node cannot read its log.
    pub async fn saved(
        &self,
        caller: Caller,
        before: Option<MessageId>,
        limit: Option<usize>,
    ) -> Result<(Vec<MessageView>, Option<MessageId>), ServiceError> {
        let limit = page_size(limit)?;
        let metas = self.read_state(|state| state.saved(caller.account, before, limit))?;
        let next = metas.last().map(|last| last.id).filter(|_| metas.len() == limit);
        Ok((self.messages(caller.account, &metas).await?, next))
    }
}
