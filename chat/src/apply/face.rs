//! Sets and removes avatars and custom emoji, which are created from uploaded files.

use crate::{
    apply::{Done, Entry},
    command::FaceAct,
    faces::{Emoji, Image},
    id::{AccountId, FileId},
    limits::{self, FILES_LEVEL, TEAM_EMOJI_MAX},
    outcome::{Answer, Event},
    rejection::Rejection,
    rights::Right,
    state::State,
    team::Deed,
};

impl State {
    pub(super) fn act_on_faces(&mut self, entry: Entry, account: AccountId, act: &FaceAct) -> Done {
        match act {
            FaceAct::SetPicture { file } => self.set_picture(entry, account, *file),
            FaceAct::SetEmoji { name, file } => self.set_emoji(entry, account, (name, *file)),
            FaceAct::RemoveEmoji { name } => self.remove_emoji(entry, account, name),
        }
    }

    fn set_picture(&mut self, entry: Entry, account: AccountId, file: Option<FileId>) -> Done {
        let now = self.faces.person(account).map(|image| image.file);
        if now != file {
            let image = file.map(|file| self.take_image(entry, account, file)).transpose()?;
            self.faces.show_person(account, image);
            self.erasure.died(entry.time_us);
        }
        let event = Event::Person { index: entry.index, account };
        Ok((Answer::SettingChanged, (now != file).then_some(event)))
    }

    fn set_emoji(
        &mut self,
        entry: Entry,
        account: AccountId,
        (name, file): (&str, FileId),
    ) -> Done {
        if !limits::is_name(name) {
            return Err(Rejection::NameInvalid);
        }
        let now = self.faces.emoji(name).copied();
        if now.is_some_and(|now| now.by != account) {
            return Err(Rejection::EmojiExists);
        }
        if now.is_some_and(|now| now.image.file == file) {
            return Ok((Answer::SettingChanged, None));
        }
        if now.is_none() && self.faces.emoji_len() >= TEAM_EMOJI_MAX {
            return Err(Rejection::TooManyEmoji);
        }
        if now.is_none() {
            self.check_emoji_quota(account)?;
        }
        let image = self.take_image(entry, account, file)?;
        self.faces.show_emoji(name, Some(Emoji { image, by: account }));
        Ok((Answer::SettingChanged, Some(Event::Emoji { index: entry.index })))
    }

    /// An emoji can be removed by the account that added it, or by one with permission to remove any emoji.
    fn remove_emoji(&mut self, entry: Entry, account: AccountId, name: &str) -> Done {
        let by = self.faces.emoji(name).ok_or(Rejection::NoSuchEmoji)?.by;
        if by != account {
            self.may_to(account, Right::RemoveEmoji, by)?;
            self.audit(entry, account, Deed::EmojiRemoved { account: by });
        }
        self.faces.show_emoji(name, None);
        self.erasure.died(entry.time_us);
        Ok((Answer::SettingChanged, Some(Event::Emoji { index: entry.index })))
    }

    /// Converts an upload into an image. The file is removed, including its name and thumbnail.
    fn take_image(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: FileId,
    ) -> Result<Image, Rejection> {
        if self.faces.is_shown(id) {
            return Err(Rejection::FileSent);
        }
        let file = self.files.get(id).filter(|file| file.by == account);
        let file = file.ok_or(Rejection::NoSuchFile)?;
        if file.place.is_some() {
            return Err(Rejection::FileSent);
        }
        if !file.is_whole() {
            return Err(Rejection::FileNotWhole);
        }
        let image = Image::of(id, file).ok_or(Rejection::NotAPicture)?;
        self.remove_file(entry, id);
        Ok(image)
    }

    /// Removes a deleted account's avatar. Its custom emoji stay.
    pub(super) fn forget_face(&mut self, account: AccountId) {
        self.faces.show_person(account, None);
    }

    /// Validates a reaction: a Unicode emoji or an existing custom emoji. A reaction can still be removed after its
    /// custom emoji was deleted.
    pub(super) fn check_reaction(&self, emoji: &str, given: bool) -> Result<(), Rejection> {
        match limits::team_emoji(emoji) {
            Some(name) if self.faces.emoji(name).is_some() => Ok(()),
            Some(_) if self.level >= FILES_LEVEL => {
                if given {
                    Err(Rejection::NoSuchEmoji)
                } else {
                    Ok(())
                }
            }
            Some(_) | None => limits::emoji(emoji),
        }
    }
}
