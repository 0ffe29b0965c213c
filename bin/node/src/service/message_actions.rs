//! Actions on messages: reactions, pins, saved messages and marking as unread.

use chat::{
    Action, MessageAction, MessageId, MessageView, Rejection, RequestId, Target, limits, plain,
};

use super::{Caller, RequestContext, ServiceError, context::page};

impl RequestContext {
    /// Pins or unpins a message and returns it. Idempotent.
    ///
    /// # Errors
    /// There is no such message, or too many are pinned.
    pub async fn pin(
        &self,
        caller: Caller,
        request: RequestId,
        (message, pinned): (MessageId, bool),
    ) -> Result<MessageView, ServiceError> {
        self.change(caller, request, Action::Talk(MessageAction::Pin { message, pinned })).await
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
        let places = self.read_state(|state| state.pins(caller.account, to))?;
        self.messages(caller.account, &places).await
    }

    /// Adds a message to the caller's saved messages, or removes it. Idempotent.
    ///
    /// # Errors
    /// There is no such message, or the list is full.
    pub async fn save(
        &self,
        caller: Caller,
        request: RequestId,
        (message, saved): (MessageId, bool),
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Talk(MessageAction::Save { message, saved }))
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
        let limit = page(limit)?;
        let places = self.read_state(|state| state.saved(caller.account, before, limit))?;
        let next = places.last().map(|last| last.id).filter(|_| places.len() == limit);
        Ok((self.messages(caller.account, &places).await?, next))
    }

    /// Marks a message and all later ones as unread.
    ///
    /// # Errors
    /// There is no such message.
    pub async fn unread_from(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Talk(MessageAction::Unread { message }))
            .await
            .map(drop)
    }

    /// Adds or removes a reaction and returns the message. Idempotent.
    ///
    /// # Errors
    /// There is no such message, it has too many reactions, or the emoji is invalid.
    pub async fn react(
        &self,
        caller: Caller,
        request: RequestId,
        (message, emoji, given): (MessageId, &str, bool),
    ) -> Result<MessageView, ServiceError> {
        let emoji = plain::word(emoji).to_owned();
        limits::reaction(&emoji)?;
        if !plain::emoji(&emoji) && limits::custom_emoji_name(&emoji).is_none() {
            return Err(Rejection::EmojiInvalid.into());
        }
        let act = MessageAction::React { message, emoji, given };
        self.change(caller, request, Action::Talk(act)).await
    }
}
