//! Read markers: marking conversations as read and messages as unread.

use chat::{Action, MessageAction, MessageId, RequestId, Target};

use crate::service::{Caller, RequestContext, ServiceError, context::command_of};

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

    /// Like [`mark_read`](Self::mark_read), but does nothing if the caller has marked a message as unread after the log
    /// index `as_of`. It shares a round with other writes, and its request id is not remembered.
    ///
    /// # Errors
    /// The caller is not a member.
    pub async fn mark_read_as_of(
        &self,
        caller: Caller,
        request: RequestId,
        to: Target,
        upto: u64,
        as_of: u64,
    ) -> Result<(), ServiceError> {
        let action = Action::Message(MessageAction::MarkAsOf { to, upto, as_of });
        self.paced_submit(&command_of(caller, request, action), self.background_pace())
            .await
            .map(drop)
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
