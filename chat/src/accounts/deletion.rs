//! Account deletion. Deleting one's own account requires the password. An owner can delete a suspended account,
//! which takes effect after the undo period.

use alloc::vec::Vec;

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    id::AccountId,
    messages::store::Authorship,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    rejection::Rejection,
    state::State,
    undo::Delayed,
};

impl State {
    /// Deletes the account: ends its sessions, leaves every conversation, and optionally deletes its messages.
    /// Messages from others stay, and the username stays taken.
    pub(crate) fn delete_account(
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
        self.check_no_legal_hold()?;
        self.remove_account(entry, account, erase_messages)
    }

    /// Deletes somebody else's suspended account after the undo period. Unsuspending it withdraws that.
    pub(crate) fn delete_user(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
        erase_messages: bool,
    ) -> ExecResult {
        self.check_permission(by, Permission::DeleteUser)?;
        let account = self.existing_user(user)?;
        self.check_not_bot(account)?;
        self.account_known(account).suspended.ok_or(Rejection::NotSuspended)?;
        self.check_no_legal_hold()?;
        self.check_deleted_accounts(account)?;
        self.audit(entry, by, AuditAction::AccountDeleted { account, erase_messages });
        let action = Delayed::DeleteAccount { account, erase_messages };
        Ok((CommandResponse::SettingChanged, self.perform_or_delay(entry, by, action, true)))
    }

    pub(crate) fn remove_account(
        &mut self,
        entry: Entry,
        account: AccountId,
        erase_messages: bool,
    ) -> ExecResult {
        for bot in self.bots_of(account).collect::<Vec<_>>() {
            self.leave_private_channels(entry, bot, |_, _| true);
        }
        for id in self.account_known(account).conversations.clone().keys() {
            if self.leaving_abandons(account, *id) {
                self.abandon_channel(entry, account, *id);
            }
        }
        self.api_tokens.remove_of(account, |_| true);
        self.end_other_sessions(account, None);
        let deleted = self.accounts.delete(account).ok_or(Rejection::SessionEnded)?;
        self.remove_personal_data(account);
        self.remove_feature_data(account);
        let mut wrote = deleted.wrote;
        for id in deleted.conversations.keys() {
            let member = self.conversation_known_mut(*id).remove_member(account);
            self.quotas.release_membership(account, *id);
            wrote.insert(*id, member.map_or_else(Authorship::default, |member| member.wrote));
        }
        for (id, wrote) in wrote.iter() {
            // Only the guests of these conversations may learn of the deletion.
            for guest in self.guests_in(self.conversation_known(*id)).collect::<Vec<_>>() {
                self.tombstones.add_member(entry.index, guest);
            }
            if !self.conversation_known(*id).is_retained() {
                self.forget_previews(*id, 0..=u64::MAX, None);
                self.discard_attachments(*id);
            }
            if erase_messages && wrote.count > 0 {
                self.forget_previews(*id, 0..=u64::MAX, Some(account));
                self.erase_author(*id, deleted.ordinal, wrote.first);
            }
        }
        self.clean_up(entry);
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

    /// Removes what the state stores about a deleted account outside its conversations.
    #[expect(clippy::too_many_lines, reason = "it names every field of the state")]
    fn remove_personal_data(&mut self, account: AccountId) {
        let Self {
            identities,
            profiles,
            pauses,
            abouts,
            guest_ends,
            bot_clients,
            email,
            scheduled,
            reset_notices,
            // Removed by `remove_feature_data`.
            directory_entries: _,
            second_factors: _,
            enrollments: _,
            preferences: _,
            saved: _,
            resets: _,
            claims: _,
            invites: _,
            images: _,
            undo: _,
            // Removed by `remove_account`. The sessions take their push subscriptions along.
            accounts: _,
            tokens: _,
            api_tokens: _,
            push: _,
            conversations: _,
            files: _,
            quotas: _,
            cleanup: _,
            // A deleted manager's bots stay, but lose their secrets with the manager's links.
            bots: _,
            webhooks: _,
            slash_commands: _,
            delivery_cursors: _,
            // Records of the team that keep the account's id. The username stays taken in any case.
            directs: _,
            audit: _,
            tombstones: _,
            imports: _,
            notices: _,
            user_groups: _,
            audited_exports: _,
            // No account is deleted while this keeps anything.
            legal_hold: _,
            // Nothing here belongs to an account.
            position: _,
            level: _,
            reached_level: _,
            uncertain_times: _,
            uptime: _,
            highest_node_id: _,
            offsite: _,
            floor: _,
            owner_token: _,
            registration: _,
            erasure: _,
            channels: _,
            swept: _,
            settings: _,
            default_channels: _,
            retention: _,
            team_names: _,
            call_url: _,
            link_previews: _,
            acme: _,
            sso_signup: _,
            renames: _,
        } = self;
        identities.forget(account);
        profiles.remove(&account);
        pauses.remove(&account);
        abouts.remove(&account);
        guest_ends.remove(&account);
        bot_clients.remove(&account);
        email.forget(account);
        reset_notices.truncate(account, 0);
        scheduled.remove_of(account, |_, _| true);
    }

    /// Removes what other features hold for the account.
    fn remove_feature_data(&mut self, account: AccountId) {
        self.drop_second_factor(account);
        self.forget_directory_entry(account);
        self.remove_preferences_of(account);
        self.remove_saved_by(account);
        self.drop_resets(account);
        self.claims.remove_account(account);
        self.revoke_links_by(account);
        self.remove_avatar(account);
        self.forget_former_member(account);
    }
}
