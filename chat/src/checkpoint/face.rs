//! Checkpoint sections for avatars and custom emoji.

use alloc::string::String;

use crate::{
    checkpoint::section::{Section, all, item},
    faces::{Emoji, Image},
    id::AccountId,
    limits::{self, TEAM_EMOJI_MAX},
    state::State,
};

pub(super) const PICTURES: Section = Section {
    tag: 24,
    items: |state| all(state.faces.people()),
    take: |state, bytes| {
        let (account, image) = item::<(AccountId, Image)>(bytes)?;
        let is_living = state.accounts.get(account).is_some_and(|account| !account.deleted);
        (is_living && state.may_show(&image)).then_some(())?;
        let was_there = state.faces.show_person(account, Some(image));
        (!was_there).then_some(())
    },
};

pub(super) const TEAM_EMOJI: Section = Section {
    tag: 25,
    items: |state| all(state.faces.all_emoji()),
    take: |state, bytes| {
        let (name, emoji) = item::<(String, Emoji)>(bytes)?;
        let is_fair = limits::is_name(&name)
            && state.accounts.get(emoji.by).is_some()
            && state.faces.emoji_len() < TEAM_EMOJI_MAX
            && state.may_show(&emoji.image);
        is_fair.then_some(())?;
        let was_there = state.faces.show_emoji(&name, Some(emoji));
        (!was_there).then_some(())
    },
};

impl State {
    /// Whether the image is valid, and its id is used by no file or other image.
    fn may_show(&self, image: &Image) -> bool {
        let is_free = self.files.get(image.file).is_none() && !self.faces.is_shown(image.file);
        is_free && image.is_fair(self.applied())
    }
}
