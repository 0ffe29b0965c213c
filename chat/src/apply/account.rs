//! Password changes and account deletion.
//!
//! Both require the current password. The proposing node verifies it and records its generation, so the command is
//! rejected if the password has changed in the meantime.

use alloc::vec::Vec;

use crate::{
    apply::{Entry, ExecResult},
    id::{AccountId, SessionId},
    limits,
    message::Authorship,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    session::Session,
    state::State,
};

impl State {
    /// Changes the password and ends every session except the caller's.
    pub(super) fn set_password(
        &mut self,
        account: AccountId,
        session: SessionId,
        generation: u32,
        password_hash: &str,
    ) -> ExecResult {
        if !limits::is_password_hash(password_hash) {
            return Err(Rejection::Malformed);
        }
        self.check_generation(account, generation)?;
        let others = self.account_known(account).sessions.keys();
        let others: Vec<_> = others.copied().filter(|id| *id != session).collect();
        for other in others {
            self.end_session(account, other);
        }
        let changed = self.account_known_mut(account);
        changed.password_hash = password_hash.into();
        changed.password_generation = generation.wrapping_add(1);
        self.revoke_reset_for(account);
        Ok((CommandResponse::PasswordSet, None))
    }

    /// Deletes the account: ends its sessions, leaves every conversation, and optionally deletes its messages.
    /// Messages from others stay, and the username stays taken.
    ///
    /// Deleting the messages scans each conversation from the account's first message to its last.
    pub(super) fn delete_account(
        &mut self,
        entry: Entry,
        account: AccountId,
        generation: u32,
        erase_messages: bool,
    ) -> ExecResult {
        self.check_generation(account, generation)?;
        if self.accounts.is_last_owner(account) {
            return Err(Rejection::LastOwner);
        }
        let deleted = self.accounts.delete(account).ok_or(Rejection::SessionEnded)?;
        for token in deleted.sessions.values().flat_map(Session::all_tokens) {
            self.tokens.remove(token);
        }
        self.team.forget(account);
        self.revoke_links_by(account);
        self.remove_avatar(account);
        let mut wrote = deleted.wrote;
        for id in deleted.conversations.keys() {
            let member = self.conversation_known_mut(*id).part(account);
            self.quotas.release_membership(account, *id);
            wrote.insert(*id, member.map_or_else(Authorship::default, |member| member.wrote));
        }
        for (id, wrote) in wrote.iter() {
            self.remove_files_in(entry, *id, erase_messages.then_some(account));
            if erase_messages {
                self.conversation_known_mut(*id).delete_by(deleted.ordinal, *wrote);
            }
        }
        for id in deleted.conversations.keys() {
            self.delete_if_abandoned(*id);
        }
        for file in self.files.uploads_of(account).collect::<Vec<_>>() {
            self.remove_file(entry, file);
        }
        // Even if the messages stay, the password hash must be erased from the log.
        self.erasure.record_deletion(entry.time_us);
        let event = Event::AccountDeleted { index: entry.index, account, erased: erase_messages };
        Ok((CommandResponse::AccountDeleted { account }, Some(event)))
    }

    fn check_generation(&self, account: AccountId, generation: u32) -> Result<(), Rejection> {
        if self.account_known(account).password_generation == generation {
            Ok(())
        } else {
            Err(Rejection::BadCredentials)
        }
    }
}
