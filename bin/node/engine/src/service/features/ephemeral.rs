//! Ephemeral messages: a bot's replies that only one user sees.
//!
//! Invariants:
//! - Such a message never enters the log. It reaches the user's open pages on all nodes, or nobody.
//! - No node stores its buttons. A button's id is a sealed ticket with its content, which works only for that user.

use std::sync::Arc;

use chat::{
    AccountId, Rejection, State, TokenHash,
    bots::layout::{Button, Layout},
    limits::{self, DAY_US},
};
use serde::{Deserialize, Serialize};
use slack_format::api::BotMessage;

use super::{
    bot_sockets::{InteractionKind, relay::Signal},
    buttons::no_such_button,
    presence::member_label,
    session::random,
    slash_commands::check_can_write,
};
pub use crate::presence::Ephemeral;
use crate::{
    presence::{Controls, ConversationKey},
    service::{Caller, RequestContext, Service, ServiceError},
};

const TICKET_PURPOSE: &str = "ephemeral button";
const BUTTON_LIFETIME_US: u64 = DAY_US;

/// The user and the place of an ephemeral message.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub struct Destination {
    /// The user who sees it.
    pub user: AccountId,
    /// The conversation in which it appears.
    pub conversation: ConversationKey,
    /// The `seq` of the thread's root.
    pub thread: Option<u64>,
    /// The id of the ephemeral message that it replaces.
    pub replaces: Option<u64>,
}

/// The content of a button's id.
#[derive(Deserialize, Serialize)]
struct Ticket {
    bot: AccountId,
    user: AccountId,
    conversation: ConversationKey,
    click: InteractionKind,
}

/// An ephemeral message as its user sees it.
#[derive(Debug)]
pub struct EphemeralView {
    /// `#channel` or `@user`.
    pub conversation: String,
    /// The bot's username.
    pub bot: String,
    /// The message.
    pub message: Arc<Ephemeral>,
    /// Its buttons, each with its id.
    pub buttons: Vec<(String, Button)>,
}

impl EphemeralView {
    /// Checks the user's current permissions.
    pub(super) fn of(
        service: &Service,
        state: &State,
        bot: AccountId,
        message: Arc<Ephemeral>,
    ) -> Option<Self> {
        let Ephemeral { user, conversation, thread, .. } = *message;
        state.knows(user, bot).then_some(())?;
        let with_id = |id, button: &Button| {
            let click = InteractionKind::EphemeralClick {
                id,
                thread,
                button: Button { confirm: String::new(), ..button.clone() },
            };
            let ticket = serde_json::json!(Ticket { bot, user, conversation, click }).to_string();
            // Without the seal key, the text is still shown, and a click fails.
            (
                service
                    .seal_ticket(TICKET_PURPOSE, &ticket, BUTTON_LIFETIME_US)
                    .unwrap_or_default(),
                button.clone(),
            )
        };
        let buttons = message
            .controls
            .iter()
            .flat_map(|it| it.buttons.iter().map(|button| with_id(it.id, button)))
            .collect();
        Some(Self {
            conversation: member_label(state, user, conversation)?,
            bot: state.name(bot)?,
            message,
            buttons,
        })
    }
}

impl RequestContext {
    /// Shows a message to one member of a conversation that the bot is in.
    ///
    /// # Errors
    /// The bot cannot write there, the user is not a member, or the text is invalid.
    pub fn post_ephemeral(
        &self,
        bot: Caller,
        to: Destination,
        message: BotMessage,
    ) -> Result<(), ServiceError> {
        let target = self.target(bot, to.conversation)?;
        self.read_state(|state| check_can_write(state, bot.account, &target))?;
        self.reply_ephemeral(bot, to, message)
    }

    /// Like [`post_ephemeral`](Self::post_ephemeral), for the user who has just run one of the bot's commands or
    /// clicked its button. The bot need not be in the conversation. An empty replacement removes a message.
    ///
    /// # Errors
    /// The token cannot write, the user is not a member, or the text is invalid.
    pub fn reply_ephemeral(
        &self,
        bot: Caller,
        to: Destination,
        message: BotMessage,
    ) -> Result<(), ServiceError> {
        bot.require_write()?;
        self.require_bot(bot)?;
        let mut message = self.ephemeral(to, message)?;
        self.read_state(|state| member_label(state, to.user, to.conversation))
            .ok_or(Rejection::NoSuchUser)?;
        self.service.signal(match message.controls.take() {
            Some(controls) => Signal::WithControls(bot.account, message, controls),
            None => Signal::Ephemeral(bot.account, message),
        });
        Ok(())
    }

    /// Validates a message. It has buttons only if every node knows them.
    pub(super) fn ephemeral(
        &self,
        to: Destination,
        BotMessage { text, layout, blocks, .. }: BotMessage,
    ) -> Result<Ephemeral, ServiceError> {
        let Destination { user, conversation, thread, replaces } = to;
        if replaces.is_some() { limits::caption(&text) } else { limits::text(&text) }?;
        blocks.check(&layout, &text)?;
        let Layout { cards, buttons, .. } = layout;
        let new_id = (!buttons.is_empty()).then(random).transpose()?.map(u64::from_le_bytes);
        let controls =
            replaces.or(new_id).map(|id| Controls { id, buttons, positions: blocks.positions });
        Ok(Ephemeral { user, conversation, thread, text, cards, controls })
    }

    /// Like [`click`](Self::click), for a button of an ephemeral message.
    ///
    /// # Errors
    /// The caller may not write to the conversation, the button is not theirs or too old, or the bot did not answer.
    pub async fn click_ephemeral(
        &self,
        token: TokenHash,
        button: &str,
    ) -> Result<(), ServiceError> {
        self.barrier().await?;
        let caller = self.caller(token).await?;
        caller.require_write()?;
        let ticket = self
            .service
            .open_ticket(TICKET_PURPOSE, button)
            .and_then(|it| serde_json::from_str::<Ticket>(&it).ok());
        let ticket = ticket.filter(|it| it.user == caller.account).ok_or_else(no_such_button)?;
        self.pass_click(
            caller,
            ticket.bot,
            &self.target(caller, ticket.conversation)?,
            ticket.click,
        )
        .await
    }
}
