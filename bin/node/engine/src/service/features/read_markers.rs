//! Read markers: marking conversations as read and messages as unread.

use chat::{Action, MessageAction, MessageId, RequestId, Target};

use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Advances a conversation's read marker to `upto`. Never moves it back.
    ///
    /// # Errors
    /// The caller is not a member.
    pub async fn mark_read(
        &self,
        caller: Caller,
        request: RequestId,
        to: Target,
        upto: u64,
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Mark { to, upto }).await.map(drop)
    }

    /// Marks all of the caller's conversations and followed threads as read.
    ///
    /// # Errors
    /// The write timed out.
    pub async fn mark_all_read(
        &self,
        caller: Caller,
        request: RequestId,
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Message(MessageAction::MarkAll)).await.map(drop)
    }

    /// Marks a message and all later ones as unread.
    ///
    /// # Errors
    /// There is no such message.
    pub async fn mark_unread(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Message(MessageAction::Unread { message }))
            .await
            .map(drop)
    }
}
