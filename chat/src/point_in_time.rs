//! Point-in-time reads: an earlier state, restricted to what its reader may still see.

use alloc::vec::Vec;

use crate::{accounts::Role, conversations::Kind, id::AccountId, state::State};

impl State {
    /// Removes from this earlier state the conversations that `reader` cannot read in `current`, and the profiles
    /// of accounts that have been deleted since. Every query then treats them as missing.
    ///
    /// The result is for the queries of `reader` only: no entry may be applied to it. Message bodies and files are
    /// left as they were, so the caller must look those up in `current`.
    #[must_use]
    pub fn restricted(mut self, reader: AccountId, current: &Self) -> Self {
        if current.is_guest(reader) {
            self.accounts.update_role_or_suspension(reader, |account| account.role = Role::Guest);
        }
        let conversations = self.conversations.keys().copied();
        let lost: Vec<_> = conversations
            .filter(|id| self.reads(reader, *id) && !current.reads(reader, *id))
            .collect();
        for id in lost {
            let conversation = self.conversation_known_mut(id);
            conversation.remove_member(reader);
            if let Kind::Channel(channel) = &mut conversation.kind {
                channel.private = true;
            }
            if let Some(account) = self.accounts.get_mut(reader) {
                account.conversations.remove(&id);
                self.drop_follows_in(reader, id);
            }
        }
        self.remove_deleted_data(reader, current);
        self
    }

    #[expect(clippy::too_many_lines, reason = "it names every field of the state")]
    fn remove_deleted_data(&mut self, reader: AccountId, current: &Self) {
        let Self {
            scheduled,
            profiles,
            images,
            pauses,
            abouts,
            link_previews,
            // Queries reach these only through a conversation that the reader can read.
            conversations: _,
            channels: _,
            directs: _,
            saved: _,
            default_channels: _,
            retention: _,
            files: _,
            tombstones: _,
            renames: _,
            notices: _,
            // The reader's own data, and what the whole team sees.
            accounts: _,
            preferences: _,
            second_factors: _,
            enrollments: _,
            reset_notices: _,
            identities: _,
            push: _,
            settings: _,
            registration: _,
            sso_signup: _,
            team_names: _,
            call_url: _,
            bots: _,
            slash_commands: _,
            user_groups: _,
            guest_ends: _,
            uncertain_times: _,
            uptime: _,
            // No point-in-time read returns these.
            bot_clients: _,
            highest_node_id: _,
            offsite: _,
            position: _,
            level: _,
            reached_level: _,
            floor: _,
            owner_token: _,
            erasure: _,
            tokens: _,
            swept: _,
            invites: _,
            resets: _,
            audit: _,
            quotas: _,
            acme: _,
            delivery_cursors: _,
            api_tokens: _,
            webhooks: _,
            imports: _,
            claims: _,
            undo: _,
            email: _,
            directory_entries: _,
            cleanup: _,
            legal_hold: _,
            audited_exports: _,
        } = self;
        scheduled.remove_of(reader, |id, it| {
            current.scheduled_item(reader, id).is_none_or(|now| now.revision != it.revision)
        });
        // Their authors may have removed them since.
        *link_previews = crate::link_previews::LinkPreviews::default();
        let with_avatar = images.avatars().map(|(account, _)| account);
        let with_data =
            profiles.keys().chain(pauses.keys()).chain(abouts.keys()).copied().chain(with_avatar);
        let deleted: Vec<_> = with_data.filter(|id| !current.is_undeleted(*id)).collect();
        for account in deleted {
            profiles.remove(&account);
            pauses.remove(&account);
            abouts.remove(&account);
            images.set_avatar(account, None);
        }
    }
}
