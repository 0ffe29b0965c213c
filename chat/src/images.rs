//! Avatars and custom emoji. Each starts as an upload, but then no longer counts as a file: it is small, never
//! expires, and is removed only with its account or emoji.
//!
//! Invariants:
//! - An image belongs to exactly one undeleted account or one custom emoji.
//! - `shown` indexes exactly these images.

use alloc::{format, string::String, vec};

use serde::{Deserialize, Serialize};

use crate::{
    command::Picture,
    files::File,
    id::{AccountId, FileId},
    limits::PIECE_BYTES_MAX,
    name::Name,
    persistent_map::Map,
    query::file::{FileSource, FileView},
};

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Images {
    avatars: Map<AccountId, Image>,
    /// At most [`CUSTOM_EMOJI_MAX`](crate::limits::CUSTOM_EMOJI_MAX).
    emoji: Map<Name, Emoji>,
    shown: Map<FileId, ImageOwner>,
}

/// An image that fits in one file chunk.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Image {
    pub(crate) file: FileId,
    /// The entry that holds it.
    pub(crate) index: u64,
    pub(crate) bytes: u32,
    pub(crate) picture: Picture,
}

/// A custom emoji.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Emoji {
    pub(crate) image: Image,
    pub(crate) by: AccountId,
}

/// The owner of an image.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum ImageOwner {
    Person(AccountId),
    Emoji(Name),
}

impl Image {
    /// Converts a complete file, if it has a supported format and fits in one chunk.
    pub(crate) fn of(id: FileId, file: &File) -> Option<Self> {
        let [index] = *file.pieces else { return None };
        let bytes = u32::try_from(file.bytes).ok()?;
        Some(Self { file: id, index, bytes, picture: Picture::of(&file.kind)? })
    }

    /// Whether the image is valid in a state at index `applied`.
    pub(crate) fn is_valid(&self, applied: u64) -> bool {
        let bytes = usize::try_from(self.bytes).unwrap_or(usize::MAX);
        (1..=PIECE_BYTES_MAX).contains(&bytes) && self.file.0 < self.index && self.index <= applied
    }
}

impl Images {
    pub(crate) fn avatar(&self, account: AccountId) -> Option<&Image> {
        self.avatars.get(&account)
    }

    pub(crate) fn emoji(&self, name: &str) -> Option<&Emoji> {
        self.emoji.get(name.as_bytes())
    }

    pub(crate) const fn emoji_len(&self) -> usize {
        self.emoji.len()
    }

    /// All avatars.
    pub(crate) fn avatars(&self) -> impl Iterator<Item = (AccountId, Image)> {
        self.avatars.iter().map(|(account, image)| (*account, *image))
    }

    /// All emoji, by name.
    pub(crate) fn all_emoji(&self) -> impl Iterator<Item = (&str, Emoji)> {
        self.emoji.iter().map(|(name, emoji)| (name.as_str(), *emoji))
    }

    /// Sets or removes an avatar. Returns whether there was one before.
    pub(crate) fn set_avatar(&mut self, account: AccountId, image: Option<Image>) -> bool {
        let before = match image {
            Some(image) => {
                self.shown.insert(image.file, ImageOwner::Person(account));
                self.avatars.insert(account, image)
            }
            None => self.avatars.remove(&account),
        };
        self.hide(before)
    }

    /// Sets or removes a custom emoji. Returns whether it existed before.
    pub(crate) fn set_emoji(&mut self, name: &str, emoji: Option<Emoji>) -> bool {
        let before = match emoji {
            Some(emoji) => {
                let name = Name::new(name);
                self.shown.insert(emoji.image.file, ImageOwner::Emoji(name));
                self.emoji.insert(name, emoji)
            }
            None => self.emoji.remove(name.as_bytes()),
        };
        self.hide(before.map(|emoji| emoji.image))
    }

    fn hide(&mut self, image: Option<Image>) -> bool {
        image.is_some_and(|image| self.shown.remove(&image.file).is_some())
    }

    pub(crate) fn contains(&self, file: FileId) -> bool {
        self.shown.contains_key(&file)
    }

    /// Presents an image as a file, named after its account or emoji.
    pub(crate) fn source(
        &self,
        file: FileId,
        name_of: impl Fn(AccountId) -> Option<String>,
    ) -> Option<FileSource> {
        let (image, name) = match self.shown.get(&file)? {
            ImageOwner::Person(account) => (self.avatars.get(account)?, name_of(*account)?),
            ImageOwner::Emoji(name) => {
                let known = self.emoji.get(name.as_str().as_bytes())?;
                (&known.image, String::from(name.as_str()))
            }
        };
        let kind = image.picture.kind();
        let ending = kind.trim_start_matches("image/");
        let bytes = u64::from(image.bytes);
        let (name, kind) = (format!("{name}.{ending}"), String::from(kind));
        let view = FileView { id: file, name, kind, bytes, size: None, preview: None };
        Some(FileSource { view, received: bytes, pieces: vec![image.index], preview: None })
    }

    /// The log entries that hold images, with their uploaders.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (u64, AccountId)> {
        let avatars = self.avatars().map(|(account, image)| (image.index, account));
        avatars.chain(self.emoji.values().map(|emoji| (emoji.image.index, emoji.by)))
    }
}
