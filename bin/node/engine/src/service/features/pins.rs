//! Pinned messages.

use chat::{Action, MessageAction, MessageId, MessageView, RequestId, Target};

use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Pins or unpins a message and returns it. Idempotent.
    ///
    /// # Errors
    /// There is no such message, or too many are pinned.
    pub async fn pin(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
        pinned: bool,
    ) -> Result<MessageView, ServiceError> {
        self.change(caller, request, Action::Message(MessageAction::Pin { message, pinned })).await
    }

    /// Lists a conversation's pinned messages by ascending `seq`.
    ///
    /// # Errors
    /// The caller is not a member, or this node cannot read its log.
    pub async fn pins(
        &self,
        caller: Caller,
        to: &Target,
    ) -> Result<Vec<MessageView>, ServiceError> {
        let metas = self.read_state(|state| state.pins(caller.account, to))?;
        self.messages(caller.account, &metas).await
    }
}
