//! Each account's list of saved messages.

use alloc::vec::Vec;

use crate::{
    apply::{Entry, ExecResult},
    id::{AccountId, MessageId},
    limits::SAVED_MAX,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

impl State {
    pub(super) fn save(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
        saved: bool,
    ) -> ExecResult {
        let place = (account, message);
        let is_changed = if saved {
            let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
            if post.text.is_none() {
                return Err(Rejection::MessageDeleted);
            }
            let is_new = !self.team.saved.contains_key(&place);
            if is_new && self.team.saved_by(account).count() >= SAVED_MAX {
                self.drop_unreadable(account)?;
            }
            self.team.saved.insert(place, id).is_none()
        } else {
            self.team.saved.remove(&place).is_some()
        };
        let event = Event::Saved { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, is_changed.then_some(event)))
    }

    /// Frees slots in a saved list by dropping the messages that the account can no longer read.
    fn drop_unreadable(&mut self, account: AccountId) -> Result<(), Rejection> {
        let all = self.team.saved_by(account);
        let lost = all.filter(|(message, id)| self.saved_message(account, *message, *id).is_none());
        let lost: Vec<MessageId> = lost.map(|(message, _)| message).collect();
        for message in &lost {
            self.team.saved.remove(&(account, *message));
        }
        if lost.is_empty() { Err(Rejection::TooManySaved) } else { Ok(()) }
    }
}
