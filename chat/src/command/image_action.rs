//! The actions on avatars and custom emoji: their encoding, classes and dispatch.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    command::class::{Class, GUEST, RESERVE, TOKEN},
    id::{AccountId, FileId},
    limits::LEVEL_6,
    state::State,
};

/// An action on an avatar or a custom emoji. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ImageAction {
    /// Set or remove the caller's avatar.
    SetAvatar {
        /// The uploaded image, or `None` to remove the avatar.
        file: Option<FileId>,
    },
    /// Add a custom emoji, or replace the image of one that the caller added.
    SetEmoji {
        /// The emoji's name, in lowercase and without colons.
        name: String,
        /// The file.
        file: FileId,
    },
    /// Remove a custom emoji.
    RemoveEmoji {
        /// The emoji's name.
        name: String,
    },
}

impl ImageAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::SetAvatar { file: None } => Class(LEVEL_6, TOKEN | GUEST | RESERVE),
            Self::SetAvatar { .. } => Class(LEVEL_6, TOKEN | GUEST),
            Self::SetEmoji { .. } => Class(LEVEL_6, TOKEN),
            Self::RemoveEmoji { .. } => Class(LEVEL_6, RESERVE),
        }
    }
}

impl State {
    pub(crate) fn apply_image_action(
        &mut self,
        entry: Entry,
        account: AccountId,
        action: &ImageAction,
    ) -> ExecResult {
        match action {
            ImageAction::SetAvatar { file } => self.set_avatar(entry, account, *file),
            ImageAction::SetEmoji { name, file } => self.set_emoji(entry, account, name, *file),
            ImageAction::RemoveEmoji { name } => self.remove_emoji(entry, account, name),
        }
    }
}
