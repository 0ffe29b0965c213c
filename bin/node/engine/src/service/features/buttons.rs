//! The messages of bots that have cards and buttons, and clicks on those buttons.
//!
//! Invariant: a bot gets the button that is stored in the message, never anything that the client supplies.

use chat::{
    Action, MessageAction, MessageId, MessageView, Posting, Rejection, RequestId, Target,
    TokenHash, bots::layout::Layout, normalize,
};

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
        layout: Layout,
    ) -> Result<Sent, ServiceError> {
        if layout == Layout::default() {
            return self.send(caller, request, &draft).await;
        }
        let Draft { to, text, reply_to, thread_only, .. } = draft;
        layout.check(&text)?;
        let (mentions, everyone) = self.service.admit_mentions(caller.account, &text)?;
        let to = Target::parse_lenient(&to);
        let posting = Posting { to, text, reply_to, after_request: None, mentions, everyone };
        let action = MessageAction::PostWithLayout { posting, thread_only, layout: layout.into() };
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
        (text, layout): (String, Layout),
    ) -> Result<MessageView, ServiceError> {
        if layout == Layout::default() {
            return self.edit(caller, request, message, &text).await;
        }
        layout.check(&text)?;
        let action = MessageAction::EditWithLayout { message, text, layout: layout.into() };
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
        let (_, button) = found.ok_or_else(|| {
            let message = "the message no longer has this button";
            ServiceError::new(Kind::NotFound, "no_such_button", message, "read the message again")
        })?;
        let (bot, interaction) = self.read_state(|state| {
            check_can_write(state, caller.account, &Target::parse(&view.conversation)?)?;
            let conversation = resolve(state, caller.account, &view.conversation);
            let interaction = Interaction {
                user: caller.account,
                user_name: state.name(caller.account).unwrap_or_default(),
                conversation: conversation.ok_or(Rejection::AccountDeleted)?,
                kind: InteractionKind::Click(message, button),
            };
            Ok::<_, Rejection>((state.message(caller.account, message)?.author, interaction))
        })?;
        let _permits = self.service.shared.command_limits.take(caller.account, bot.0)?;
        self.call_bot(bot, interaction).await.map(drop)
    }
}
