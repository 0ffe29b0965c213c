//! JSON types for avatars and custom emoji.

use chat::{EmojiView, FileId};
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::ToSchema;

#[cfg(test)]
use super::super::schema::{DecimalId, Name};
use super::Id;

/// The image for an avatar or custom emoji: a file that you uploaded and have not attached to a message.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, schema(as = SetFace))]
pub(in crate::http) struct SetImage {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    file: Id,
}

/// All custom emoji.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct AllEmoji {
    items: Vec<TeamEmoji>,
}

/// A custom emoji.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct TeamEmoji {
    /// The name, written as `:name:` in messages and reactions.
    #[cfg_attr(test, schema(value_type = Name))]
    name: String,
    /// The file id of the image.
    #[cfg_attr(test, schema(value_type = DecimalId))]
    file: String,
    /// The user who added it.
    by: String,
}

impl SetImage {
    pub(in crate::http) const fn file(&self) -> FileId {
        FileId(self.file.0)
    }
}

impl From<Vec<EmojiView>> for AllEmoji {
    fn from(all: Vec<EmojiView>) -> Self {
        Self { items: all.into_iter().map(TeamEmoji::from).collect() }
    }
}

impl From<EmojiView> for TeamEmoji {
    fn from(EmojiView { name, file, by }: EmojiView) -> Self {
        Self { name, file: file.to_string(), by }
    }
}
