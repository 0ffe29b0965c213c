//! The layout of a message that a bot sends or edits with its token: cards, buttons and a sender's name.
//!
//! A layout stays in the log entry of its text, so it is replaced and erased with that text.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use super::{
    blocks::Blocks,
    cards::{self, CARDS_MAX, Card},
};
use crate::{
    id::AccountId,
    limits::{self, TEXT_BYTES_MAX},
    rejection::Rejection,
    state::State,
};

/// Buttons of a message without [`Blocks`].
pub const BUTTONS_MAX: usize = 5;
/// Maximum size of a button's label, in UTF-8. Slack allows 75 characters.
pub const BUTTON_LABEL_BYTES_MAX: usize = 300;
/// The encoded size of a button without its strings.
const BUTTON_BYTES_MIN: usize = 16;

/// The parts of a bot's message other than its text.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Layout {
    /// The cards, if any.
    pub cards: Vec<Card>,
    /// The buttons below the message.
    pub buttons: Vec<Button>,
    /// The name under which it is posted: a display name, or empty.
    pub sender: String,
}

/// A button. Only its bot gets the ids and the value.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Button {
    /// One line of plain text.
    pub label: String,
    /// Its emphasis.
    pub style: ButtonStyle,
    /// The question to ask before a click counts, in plain text; may be empty.
    pub confirm: String,
    /// The bot's name for the action.
    pub action_id: String,
    /// The bot's name for the part of the message.
    pub block_id: String,
    /// The bot's data; may be empty.
    pub value: String,
}

/// The emphasis of a button. New variants are appended.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum ButtonStyle {
    /// None.
    #[default]
    Plain,
    /// The expected choice.
    Primary,
    /// A destructive choice.
    Danger,
}

impl ButtonStyle {
    /// The name that the APIs use, if it has one.
    #[must_use]
    pub const fn name(self) -> Option<&'static str> {
        match self {
            Self::Plain => None,
            Self::Primary => Some("primary"),
            Self::Danger => Some("danger"),
        }
    }
}

impl Layout {
    /// Checks the layout of `text`. The buttons count as text, so that a valid message fits a command.
    ///
    /// # Errors
    /// [`Rejection::TextTooLong`], or a part is invalid.
    pub fn check(&self, text: &str) -> Result<(), Rejection> {
        self.check_within(text, CARDS_MAX, BUTTONS_MAX)
    }

    pub(super) fn check_within(
        &self,
        text: &str,
        cards_max: usize,
        buttons_max: usize,
    ) -> Result<(), Rejection> {
        let bytes = |Button { label, confirm, action_id, block_id, value, style: _ }: &Button| {
            [label, confirm, action_id, block_id, value].map(String::len).iter().sum::<usize>()
                + BUTTON_BYTES_MIN
        };
        if text.len() + self.buttons.iter().map(bytes).sum::<usize>() > TEXT_BYTES_MAX {
            return Err(Rejection::TextTooLong);
        }
        let is_readable = |button: &Button| {
            !button.label.is_empty()
                && limits::line(&button.label, BUTTON_LABEL_BYTES_MAX).is_ok()
                && limits::caption(&button.confirm).is_ok()
        };
        let is_valid = cards::are_valid_within(&self.cards, text, cards_max)
            && self.buttons.len() <= buttons_max
            && self.buttons.iter().all(is_readable);
        if is_valid { limits::display_name(&self.sender) } else { Err(Rejection::Malformed) }
    }
}

impl State {
    /// Only a bot has layouts, because a person could use one to pose as somebody else.
    pub(crate) fn check_layout(
        &self,
        author: AccountId,
        layout: &Layout,
        blocks: Option<&Blocks>,
        text: &str,
    ) -> Result<(), Rejection> {
        self.is_bot(author).ok_or(Rejection::NotAllowed)?;
        blocks.map_or_else(|| layout.check(text), |blocks| blocks.check(layout, text))
    }
}
