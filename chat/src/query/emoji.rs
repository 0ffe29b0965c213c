//! Custom emoji queries.

use alloc::{string::String, vec::Vec};

use crate::{id::FileId, images::Emoji, state::State};

/// A custom emoji.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EmojiView {
    /// The name, without colons.
    pub name: String,
    /// The image.
    pub file: FileId,
    /// The name of the user who added it.
    pub by: String,
}

impl State {
    /// All custom emoji, sorted by name.
    #[must_use]
    pub fn emoji(&self) -> Vec<EmojiView> {
        self.images.all_emoji().map(|(name, emoji)| self.emoji_view(name, &emoji)).collect()
    }

    /// The custom emoji with this name.
    #[must_use]
    pub fn emoji_named(&self, name: &str) -> Option<EmojiView> {
        self.images.emoji(name).map(|emoji| self.emoji_view(name, emoji))
    }

    fn emoji_view(&self, name: &str, emoji: &Emoji) -> EmojiView {
        let by = self.name(emoji.by).unwrap_or_default();
        EmojiView { name: name.into(), file: emoji.image.file, by }
    }
}
