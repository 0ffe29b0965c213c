//! Dispatches avatar and custom emoji actions, and converts uploads into images.

use crate::{
    apply::{Entry, ExecResult},
    command::ImageAction,
    id::{AccountId, FileId},
    images::Image,
    rejection::Rejection,
    state::State,
};

impl State {
    pub(super) fn apply_image_action(
        &mut self,
        entry: Entry,
        account: AccountId,
        act: &ImageAction,
    ) -> ExecResult {
        match act {
            ImageAction::SetPicture { file } => self.set_avatar(entry, account, *file),
            ImageAction::SetEmoji { name, file } => self.set_emoji(entry, account, name, *file),
            ImageAction::RemoveEmoji { name } => self.remove_emoji(entry, account, name),
        }
    }

    /// Converts an upload into an image. The file is removed, including its name and thumbnail.
    pub(super) fn take_image(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: FileId,
    ) -> Result<Image, Rejection> {
        if self.images.contains(id) {
            return Err(Rejection::FileSent);
        }
        let file = self.files.get(id).filter(|file| file.by == account);
        let file = file.ok_or(Rejection::NoSuchFile)?;
        if file.place.is_some() {
            return Err(Rejection::FileSent);
        }
        if !file.is_complete() {
            return Err(Rejection::FileNotWhole);
        }
        let image = Image::of(id, file).ok_or(Rejection::NotAPicture)?;
        self.remove_file(entry, id);
        Ok(image)
    }
}
