//! Avatars: one image per account.

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    files::images::{Image, ImageOwner, Images},
    id::{AccountId, FileId},
    outcome::{CommandResponse, Event},
    state::State,
};

impl Images {
    pub(crate) fn avatar(&self, account: AccountId) -> Option<&Image> {
        self.avatars.get(&account)
    }

    /// All avatars.
    pub(crate) fn avatars(&self) -> impl Iterator<Item = (AccountId, Image)> {
        self.avatars.iter().map(|(account, image)| (*account, *image))
    }

    /// Sets or removes an avatar. Returns whether there was one before.
    pub(crate) fn set_avatar(&mut self, account: AccountId, image: Option<Image>) -> bool {
        let before = match image {
            Some(image) => {
                self.owners.insert(image.file, ImageOwner::Avatar(account));
                self.avatars.insert(account, image)
            }
            None => self.avatars.remove(&account),
        };
        self.release(before)
    }
}

impl State {
    pub(crate) fn set_avatar(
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
        let event = Event::AccountChanged { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, (now != file).then_some(event)))
    }

    /// Removes a deleted account's avatar. Its custom emoji stay.
    pub(crate) fn remove_avatar(&mut self, account: AccountId) {
        self.images.set_avatar(account, None);
    }
}

pub(crate) const AVATARS: Section = Section {
    tag: 24,
    name: "avatars",
    items: |state| all(state.images.avatars()),
    load: |state, bytes| {
        let (account, image) = item::<(AccountId, Image)>(bytes)?;
        (state.accounts.get(account).is_some() && state.can_load_image(&image)).then_some(())?;
        let existed = state.images.set_avatar(account, Some(image));
        (!existed).then_some(())
    },
    check: |state, policy| {
        for (account, image) in state.images.avatars() {
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("invalid_image", state.is_valid_image(&image));
        }
    },
};
