//! A bot's blocks: what it has posted through Slack's API, and the places of its buttons among the cards.
//!
//! Like the layout, they stay in the log entry of their text, so they are replaced and erased with it.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use super::{cards::CARD_BYTES_MAX, layout::Layout};
use crate::{
    limits::{CHUNK_COMMAND_BYTES_MAX, COMMAND_BYTES_MAX},
    rejection::Rejection,
};

/// Buttons of a message with blocks.
pub const BLOCK_BUTTONS_MAX: usize = 100;
/// Cards of a message with blocks. The text before each row of buttons needs one.
pub const BLOCK_CARDS_MAX: usize = 100;
/// Maximum size of [`Blocks::source`].
pub const SOURCE_BYTES_MAX: usize = 32 << 10;

const _: () = assert!(
    COMMAND_BYTES_MAX + SOURCE_BYTES_MAX + BLOCK_CARDS_MAX * CARD_BYTES_MAX + BLOCK_BUTTONS_MAX
        <= CHUNK_COMMAND_BYTES_MAX,
    "the longest message with blocks fits a command"
);

/// The parts of a bot's message that a [`Layout`] lacks.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Blocks {
    /// The posted JSON, which the fold does not parse and only its bot gets; may be empty.
    pub source: String,
    /// For each button, the number of cards before it. Empty if all buttons follow the whole message.
    pub positions: Vec<u8>,
}

impl Blocks {
    /// Checks the blocks together with their layout and text.
    ///
    /// # Errors
    /// [`Rejection::TextTooLong`], or a part is invalid.
    pub fn check(&self, layout: &Layout, text: &str) -> Result<(), Rejection> {
        layout.check_within(text, BLOCK_CARDS_MAX, BLOCK_BUTTONS_MAX)?;
        let is_valid = self.source.len() <= SOURCE_BYTES_MAX
            && [0, layout.buttons.len()].contains(&self.positions.len())
            && self.positions.iter().all(|it| usize::from(*it) <= layout.cards.len());
        if is_valid { Ok(()) } else { Err(Rejection::Malformed) }
    }
}
