//! Commands that turn an uploaded file into an avatar or a custom emoji.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{id::FileId, limits::FILES_LEVEL};

/// An action on an avatar or a custom emoji. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ImageAction {
    /// Set or remove the caller's avatar.
    SetPicture {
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
    /// The feature level that introduced it.
    pub(super) const fn level(&self) -> u16 {
        match self {
            Self::SetPicture { .. } | Self::SetEmoji { .. } | Self::RemoveEmoji { .. } => {
                FILES_LEVEL
            }
        }
    }
}
