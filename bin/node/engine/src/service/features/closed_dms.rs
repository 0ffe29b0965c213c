//! Closing and reopening direct conversations and group DMs.

use chat::{Action, MessageAction, RequestId, Target};

use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Closes one of the caller's DMs until its next message, or reopens it. Idempotent.
    ///
    /// # Errors
    /// The conversation is a channel, or is not visible to the caller.
    pub async fn set_closed(
        &self,
        caller: Caller,
        request: RequestId,
        to: Target,
        closed: bool,
    ) -> Result<(), ServiceError> {
        let action = Action::Message(MessageAction::SetClosed { to, closed });
        self.execute(caller, request, action).await.map(drop)
    }
}
