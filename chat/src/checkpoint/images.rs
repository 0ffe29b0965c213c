//! Checkpoint sections for avatars and custom emoji.

use alloc::string::String;

use crate::{
    checkpoint::section::{Section, all, item},
    id::AccountId,
    images::{Emoji, Image},
    limits::{self, CUSTOM_EMOJI_MAX},
    state::State,
};

pub(super) const AVATARS: Section = Section {
    tag: 24,
    items: |state| all(state.images.avatars()),
    take: |state, bytes| {
        let (account, image) = item::<(AccountId, Image)>(bytes)?;
        let is_living = state.accounts.get(account).is_some_and(|account| !account.deleted);
        (is_living && state.is_valid_image(&image)).then_some(())?;
        let was_there = state.images.set_avatar(account, Some(image));
        (!was_there).then_some(())
    },
};

pub(super) const CUSTOM_EMOJI: Section = Section {
    tag: 25,
    items: |state| all(state.images.all_emoji()),
    take: |state, bytes| {
        let (name, emoji) = item::<(String, Emoji)>(bytes)?;
        let is_valid = limits::is_name(&name)
            && state.accounts.get(emoji.by).is_some()
            && state.images.emoji_len() < CUSTOM_EMOJI_MAX
            && state.is_valid_image(&emoji.image);
        is_valid.then_some(())?;
        let was_there = state.images.set_emoji(&name, Some(emoji));
        (!was_there).then_some(())
    },
};

impl State {
    /// Whether the image is valid, and its id is used by no file or other image.
    fn is_valid_image(&self, image: &Image) -> bool {
        let is_free = self.files.get(image.file).is_none() && !self.images.contains(image.file);
        is_free && image.is_valid(self.applied())
    }
}
