//! The team's own emoji, as everybody in it sees them.

use alloc::{string::String, vec::Vec};

use crate::{faces::Emoji, id::FileId, state::State};

/// An emoji of the team.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EmojiView {
    /// What it is called, without colons.
    pub name: String,
    /// Its picture.
    pub file: FileId,
    /// The name of the user who added it.
    pub by: String,
}

impl State {
    /// All emoji of the team, by name.
    #[must_use]
    pub fn emoji(&self) -> Vec<EmojiView> {
        self.faces.all_emoji().map(|(name, emoji)| self.emoji_view(name, &emoji)).collect()
    }

    /// One of them.
    #[must_use]
    pub fn emoji_named(&self, name: &str) -> Option<EmojiView> {
        self.faces.emoji(name).map(|emoji| self.emoji_view(name, emoji))
    }

    fn emoji_view(&self, name: &str, emoji: &Emoji) -> EmojiView {
        let by = self.name(emoji.by).unwrap_or_default();
        EmojiView { name: name.into(), file: emoji.image.file, by }
    }
}
