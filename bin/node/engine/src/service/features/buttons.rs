//! The messages of bots that have cards and buttons, and clicks on those buttons.
//!
//! Invariant: a bot gets the button that is stored in the message, never anything that the client supplies.

use chat::{
    Action, MessageAction, MessageId, MessageView, Posting, Rejection, RequestId, Target,
    TokenHash,
    bots::{blocks::Blocks, layout::Layout},
    normalize,
};
use slack_format::api::BotMessage;

use super::{
    bot_sockets::{Interaction, InteractionKind},
    presence::resolve,
    slash_commands::check_can_write,
};
use crate::service::{
    Caller, Draft, Kind, RequestContext, Sent, ServiceError, context::command_of,
};

impl RequestContext {
    /// Sends a bot's message. With a layout, it has no attachments and its text must be normalized.
    ///
    /// # Errors
    /// As [`send`](Self::send), or the layout is invalid.
    pub async fn send_with_layout(
        &self,
        caller: Caller,
        request: RequestId,
        draft: Draft,
        (layout, blocks): (Layout, Blocks),
    ) -> Result<Sent, ServiceError> {
        if layout == Layout::default() && blocks == Blocks::default() {
            return self.send(caller, request, &draft).await;
        }
        let Draft { to, text, reply_to, thread_only, broadcast, .. } = draft;
        blocks.check(&layout, &text)?;
        let (mentions, everyone) = self.admit_mentions(caller.account, &text, broadcast).await?;
        let to = Target::parse_lenient(&to);
        let posting = Posting { to, text, reply_to, after_request: None, mentions, everyone };
        let action = MessageAction::PostWithBlocks {
            posting,
            thread_only,
            layout: layout.into(),
            blocks: blocks.into(),
        };
        let command = command_of(caller, request, Action::Message(action));
        let accepted = self.submit(&command).await;
        self.send_result(caller.account, command, accepted).await
    }

    /// Replaces the text and the layout of a bot's own message.
    ///
    /// # Errors
    /// As [`edit`](Self::edit), or the layout is invalid.
    pub async fn edit_with_layout(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
        BotMessage { text, layout, blocks, .. }: BotMessage,
    ) -> Result<MessageView, ServiceError> {
        if layout == Layout::default() && blocks == Blocks::default() {
            return self.edit(caller, request, message, &text).await;
        }
        blocks.check(&layout, &text)?;
        let action = MessageAction::EditWithBlocks {
            message,
            text,
            layout: layout.into(),
            blocks: blocks.into(),
        };
        self.change(caller, request, Action::Message(action)).await
    }

    /// Tells a bot of a click, at most once. The fold never sees it, so the token is checked here, against the newest
    /// state.
    ///
    /// # Errors
    /// The caller may not write to the conversation, the message no longer has the button, or the bot did not answer.
    pub async fn click(
        &self,
        token: TokenHash,
        message: MessageId,
        button: &str,
    ) -> Result<(), ServiceError> {
        self.barrier().await?;
        let caller = self.caller(token).await?;
        caller.require_write()?;
        let view = self.message(caller, message).await?;
        let found = view.details.buttons.into_iter().find(|(id, _)| id == normalize::word(button));
        let (_, button) = found.ok_or_else(no_such_button)?;
        let bot = self.read_state(|state| state.message(caller.account, message))?.author;
        self.pass_click(
            caller,
            bot,
            &Target::parse(&view.conversation)?,
            InteractionKind::Click(message, button),
        )
        .await
    }

    pub(super) async fn pass_click(
        &self,
        caller: Caller,
        bot: chat::AccountId,
        to: &Target,
        kind: InteractionKind,
    ) -> Result<(), ServiceError> {
        let user = caller.account;
        let (user_name, conversation) = self.read_state(|state| {
            check_can_write(state, user, to)?;
            state
                .name(user)
                .zip(resolve(state, user, &to.to_string()))
                .ok_or(Rejection::AccountDeleted)
        })?;
        let _permits = self.service.shared.command_limits.take(user, bot.0)?;
        self.call_bot(bot, Interaction { user, user_name, conversation, kind }).await.map(drop)
    }
}

pub(super) fn no_such_button() -> ServiceError {
    let message = "the message no longer has this button";
    ServiceError::new(Kind::NotFound, "no_such_button", message, "read the message again")
}
