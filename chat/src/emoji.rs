//! Custom emoji: named images that the whole team can use.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    files::images::{Image, ImageOwner, Images},
    id::{AccountId, FileId},
    limits,
    limits::shrinkable,
    name::Name,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    rejection::Rejection,
    state::State,
};

/// Custom emoji per team.
pub const CUSTOM_EMOJI_MAX: usize = shrinkable(1_000);
/// Custom emoji that one account added: its share of [`CUSTOM_EMOJI_MAX`]. Owners are exempt.
pub const EMOJI_PER_ACCOUNT_MAX: usize = shrinkable(500);

/// A custom emoji.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Emoji {
    pub(crate) image: Image,
    pub(crate) by: AccountId,
}

/// A custom emoji.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EmojiView {
    /// The name, without colons.
    pub name: String,
    /// The image.
    pub file: FileId,
    /// The name of the user who added it; empty if the reader may not know of them.
    pub by: String,
}

impl Images {
    pub(crate) fn emoji(&self, name: &str) -> Option<&Emoji> {
        self.emoji.get(name.as_bytes())
    }

    const fn emoji_len(&self) -> usize {
        self.emoji.len()
    }

    /// All emoji, by name.
    fn all_emoji(&self) -> impl Iterator<Item = (&str, Emoji)> {
        self.emoji.iter().map(|(name, emoji)| (name.as_str(), *emoji))
    }

    /// Sets or removes a custom emoji. Returns whether it existed before.
    pub(crate) fn set_emoji(&mut self, name: &str, emoji: Option<Emoji>) -> bool {
        let before = match emoji {
            Some(emoji) => {
                let name = Name::new(name);
                self.owners.insert(emoji.image.file, ImageOwner::Emoji(name));
                self.emoji.insert(name, emoji)
            }
            None => self.emoji.remove(name.as_bytes()),
        };
        self.release(before.map(|emoji| emoji.image))
    }
}

impl State {
    pub(crate) fn set_emoji(
        &mut self,
        entry: Entry,
        account: AccountId,
        name: &str,
        file: FileId,
    ) -> ExecResult {
        if !limits::is_name(name) {
            return Err(Rejection::NameInvalid);
        }
        let now = self.images.emoji(name).copied();
        if now.is_some_and(|now| now.by != account) {
            return Err(Rejection::EmojiExists);
        }
        if now.is_some_and(|now| now.image.file == file) {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if now.is_none() && self.images.emoji_len() >= CUSTOM_EMOJI_MAX {
            return Err(Rejection::TooManyEmoji);
        }
        if now.is_none() {
            self.check_emoji_quota(account)?;
        }
        let image = self.take_image(entry, account, file)?;
        self.images.set_emoji(name, Some(Emoji { image, by: account }));
        Ok((CommandResponse::SettingChanged, Some(Event::Emoji { index: entry.index })))
    }

    /// An emoji can be removed by the account that added it, or by one with permission to remove any emoji.
    pub(crate) fn remove_emoji(
        &mut self,
        entry: Entry,
        account: AccountId,
        name: &str,
    ) -> ExecResult {
        let by = self.images.emoji(name).ok_or(Rejection::NoSuchEmoji)?.by;
        if by != account {
            self.check_permission_on(account, Permission::RemoveEmoji, by)?;
            self.audit(entry, account, AuditAction::EmojiRemoved { account: by });
        }
        self.images.set_emoji(name, None);
        self.erasure.record_deletion(entry.time_us);
        Ok((CommandResponse::SettingChanged, Some(Event::Emoji { index: entry.index })))
    }

    fn check_emoji_quota(&self, by: AccountId) -> Result<(), Rejection> {
        let own = self.images.all_emoji().filter(|(_, emoji)| emoji.by == by);
        let is_full = self.has_team_quotas(by) && own.count() >= EMOJI_PER_ACCOUNT_MAX;
        if is_full { Err(Rejection::EmojiQuota) } else { Ok(()) }
    }

    /// All custom emoji, sorted by name.
    #[must_use]
    pub fn emoji(&self, reader: AccountId) -> Vec<EmojiView> {
        self.images.all_emoji().map(|(name, emoji)| self.emoji_view(reader, name, &emoji)).collect()
    }

    /// The custom emoji with this name.
    #[must_use]
    pub fn emoji_named(&self, reader: AccountId, name: &str) -> Option<EmojiView> {
        self.images.emoji(name).map(|emoji| self.emoji_view(reader, name, emoji))
    }

    fn emoji_view(&self, reader: AccountId, name: &str, emoji: &Emoji) -> EmojiView {
        let by = self.name(emoji.by).filter(|_| self.knows(reader, emoji.by)).unwrap_or_default();
        EmojiView { name: name.into(), file: emoji.image.file, by }
    }
}

pub(crate) const CUSTOM_EMOJI: Section = Section {
    tag: 25,
    name: "custom_emoji",
    items: |state| all(state.images.all_emoji()),
    load: |state, bytes| {
        let (name, emoji) = item::<(String, Emoji)>(bytes)?;
        let is_valid = limits::is_name(&name)
            && state.accounts.get(emoji.by).is_some()
            && state.can_load_image(&emoji.image);
        is_valid.then_some(())?;
        let existed = state.images.set_emoji(&name, Some(emoji));
        (!existed).then_some(())
    },
    check: |state, policy| {
        policy.limit(state.images.emoji_len(), CUSTOM_EMOJI_MAX);
        for (_, Emoji { image, .. }) in state.images.all_emoji() {
            policy.require(image.file, "invalid_image", state.is_valid_image(&image));
        }
    },
};
