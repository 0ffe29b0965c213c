//! Adding, replacing and removing custom emoji.

use crate::{
    apply::{Entry, ExecResult},
    id::{AccountId, FileId},
    images::Emoji,
    limits::{self, CUSTOM_EMOJI_MAX},
    outcome::{CommandResponse, Event},
    permissions::Permission,
    rejection::Rejection,
    state::State,
    team::AuditAction,
};

impl State {
    pub(super) fn set_emoji(
        &mut self,
        entry: Entry,
        account: AccountId,
        name: &str,
        file: FileId,
    ) -> ExecResult {
        if !limits::is_name(name) {
            return Err(Rejection::NameInvalid);
        }
        let now = self.images.emoji(name).copied();
        if now.is_some_and(|now| now.by != account) {
            return Err(Rejection::EmojiExists);
        }
        if now.is_some_and(|now| now.image.file == file) {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if now.is_none() && self.images.emoji_len() >= CUSTOM_EMOJI_MAX {
            return Err(Rejection::TooManyEmoji);
        }
        if now.is_none() {
            self.check_emoji_quota(account)?;
        }
        let image = self.take_image(entry, account, file)?;
        self.images.set_emoji(name, Some(Emoji { image, by: account }));
        Ok((CommandResponse::SettingChanged, Some(Event::Emoji { index: entry.index })))
    }

    /// An emoji can be removed by the account that added it, or by one with permission to remove any emoji.
    pub(super) fn remove_emoji(
        &mut self,
        entry: Entry,
        account: AccountId,
        name: &str,
    ) -> ExecResult {
        let by = self.images.emoji(name).ok_or(Rejection::NoSuchEmoji)?.by;
        if by != account {
            self.check_permission_on(account, Permission::RemoveEmoji, by)?;
            self.audit(entry, account, AuditAction::EmojiRemoved { account: by });
        }
        self.images.set_emoji(name, None);
        self.erasure.record_deletion(entry.time_us);
        Ok((CommandResponse::SettingChanged, Some(Event::Emoji { index: entry.index })))
    }
}
