//! Pictures of people, and the team's own emoji.

use chat::{EmojiView, FileId};
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::ToSchema;

#[cfg(test)]
use super::super::schema::{DecimalId, Name};
use super::Id;

/// `PUT /v1/me/picture` and `PUT /v1/emoji/{name}`: a file that one brought, and that no message brings.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct SetFace {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    file: Id,
}

/// `GET /v1/emoji`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct AllEmoji {
    items: Vec<TeamEmoji>,
}

/// An emoji of the team.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct TeamEmoji {
    /// Texts and reactions have it as `:name:`.
    #[cfg_attr(test, schema(value_type = Name))]
    name: String,
    /// Its picture.
    #[cfg_attr(test, schema(value_type = DecimalId))]
    file: String,
    /// The user who added it.
    by: String,
}

impl SetFace {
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
