//! Pictures of people, and the team's own emoji: files that somebody brought become one or the other.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{id::FileId, limits::FILES_LEVEL};

/// One act of it, in a session. Later kinds are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum FaceAct {
    /// Have a picture of oneself, or none any more.
    SetPicture {
        /// Which file.
        file: Option<FileId>,
    },
    /// Give the team an emoji, or another picture to one's own.
    SetEmoji {
        /// What it is called, without colons, case-folded.
        name: String,
        /// Which file.
        file: FileId,
    },
    /// Take an emoji away.
    RemoveEmoji {
        /// What it is called.
        name: String,
    },
}

impl FaceAct {
    /// The feature level that brought it.
    pub(super) const fn level(&self) -> u16 {
        match self {
            Self::SetPicture { .. } | Self::SetEmoji { .. } | Self::RemoveEmoji { .. } => {
                FILES_LEVEL
            }
        }
    }
}
