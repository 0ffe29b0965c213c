//! The images of avatars and custom emoji. Each starts as an upload, but then no longer counts as a file: it is small,
//! never expires, and is removed only with its account or emoji.
//!
//! Invariants:
//! - An image belongs to exactly one undeleted account or one custom emoji.
//! - `owners` indexes exactly these images.

use alloc::{format, string::String};

use serde::{Deserialize, Serialize};

use crate::{
    apply::Entry,
    emoji::Emoji,
    files::{
        File,
        command::ImageFormat,
        query::{FileSource, FileView},
    },
    id::{AccountId, FileId},
    limits::CHUNK_BYTES_MAX,
    name::Name,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Images {
    pub(crate) avatars: Map<AccountId, Image>,
    /// At most [`CUSTOM_EMOJI_MAX`](crate::limits::CUSTOM_EMOJI_MAX).
    pub(crate) emoji: Map<Name, Emoji>,
    pub(crate) owners: Map<FileId, ImageOwner>,
}

/// An image that fits in one file chunk.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Image {
    pub(crate) file: FileId,
    /// The entry that holds it.
    pub(crate) index: u64,
    pub(crate) bytes: u32,
    pub(crate) format: ImageFormat,
}

/// The owner of an image.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ImageOwner {
    Avatar(AccountId),
    Emoji(Name),
}

impl Image {
    /// Converts a complete file, if it has a supported format and fits in one chunk.
    pub(crate) fn of(id: FileId, file: &File) -> Option<Self> {
        let index = file.chunks.last().filter(|_| file.chunks.len() == 1)?;
        let bytes = u32::try_from(file.bytes).ok()?;
        Some(Self { file: id, index, bytes, format: ImageFormat::of(&file.kind)? })
    }
}

impl Images {
    /// Removes a replaced image from the index. Returns whether there was one.
    pub(crate) fn release(&mut self, image: Option<Image>) -> bool {
        image.is_some_and(|image| self.owners.remove(&image.file).is_some())
    }

    pub(crate) fn contains(&self, file: FileId) -> bool {
        self.owners.contains_key(&file)
    }

    /// Presents an image as a file, named after its account or emoji.
    pub(crate) fn source(
        &self,
        file: FileId,
        name_of: impl Fn(AccountId) -> Option<String>,
    ) -> Option<FileSource> {
        let (image, name) = match self.owners.get(&file)? {
            ImageOwner::Avatar(account) => (self.avatars.get(account)?, name_of(*account)?),
            ImageOwner::Emoji(name) => {
                let known = self.emoji.get(name.as_str().as_bytes())?;
                (&known.image, String::from(name.as_str()))
            }
        };
        let kind = image.format.kind();
        let ending = kind.trim_start_matches("image/");
        let bytes = u64::from(image.bytes);
        let (name, kind) = (format!("{name}.{ending}"), String::from(kind));
        let view = FileView { id: file, name, kind, bytes, size: None, preview: None };
        Some(FileSource {
            view,
            received: bytes,
            chunks: [image.index].into_iter().collect(),
            preview: None,
        })
    }

    /// The log entries that hold images, with their uploaders.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (u64, AccountId)> {
        let avatars = self.avatars().map(|(account, image)| (image.index, account));
        avatars.chain(self.emoji.values().map(|emoji| (emoji.image.index, emoji.by)))
    }
}

impl State {
    /// Converts an upload into an image. The file is removed, including its name and thumbnail.
    pub(crate) fn take_image(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: FileId,
    ) -> Result<Image, Rejection> {
        // The image may be the picture of somebody who is hidden from a guest.
        if self.images.contains(id) && !self.is_guest(account) {
            return Err(Rejection::FileSent);
        }
        let file = self.files.get(id).filter(|file| file.by == account);
        let file = file.ok_or(Rejection::NoSuchFile)?;
        if file.attached_to.is_some() {
            return Err(Rejection::FileSent);
        }
        if !file.is_complete() {
            return Err(Rejection::FileIncomplete);
        }
        let image = Image::of(id, file).ok_or(Rejection::ImageInvalid)?;
        self.remove_file(entry, id);
        Ok(image)
    }

    /// Whether an image from a checkpoint has an id of its own, and its content is in the log.
    pub(crate) fn can_load_image(&self, image: &Image) -> bool {
        !self.images.contains(image.file)
            && image.file.0 < image.index
            && image.index <= self.applied()
    }

    /// Whether an image is a single chunk, and no longer a file.
    pub(crate) fn is_valid_image(&self, image: &Image) -> bool {
        (1..=CHUNK_BYTES_MAX as u64).contains(&image.bytes.into())
            && self.files.get(image.file).is_none()
    }
}
