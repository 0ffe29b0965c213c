//! Setting and removing avatars.

use crate::{
    apply::{Entry, ExecResult},
    id::{AccountId, FileId},
    outcome::{CommandResponse, Event},
    state::State,
};

impl State {
    pub(super) fn set_avatar(
        &mut self,
        entry: Entry,
        account: AccountId,
        file: Option<FileId>,
    ) -> ExecResult {
        let now = self.images.avatar(account).map(|image| image.file);
        if now != file {
            let image = file.map(|file| self.take_image(entry, account, file)).transpose()?;
            self.images.set_avatar(account, image);
            self.erasure.record_deletion(entry.time_us);
        }
        let event = Event::Person { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, (now != file).then_some(event)))
    }

    /// Removes a deleted account's avatar. Its custom emoji stay.
    pub(super) fn remove_avatar(&mut self, account: AccountId) {
        self.images.set_avatar(account, None);
    }
}
