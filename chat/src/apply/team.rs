//! Team administration: invites, roles, suspensions, password resets and profiles.

use alloc::{string::String, vec::Vec};

use crate::{
    account::Role,
    apply::{Entry, ExecResult, moderation::ModeratorChange},
    command::{Reset, SetProfile, TeamAction},
    hash::{self, Tag},
    id::{AccountId, ConversationId, InviteId, SessionId, TokenHash},
    limits::{
        self, ACCESS_LEVEL, INVITE_CHANNELS_MAX, INVITES_MAX, PREFERENCES_MAX, RESET_LIFETIME_US,
    },
    outcome::{Applied, CommandResponse, Event},
    permissions::Permission,
    rejection::Rejection,
    request::{Admission, RequestId},
    state::State,
    team::{AuditAction, AuditEntry, Invite, ResetLink},
};

/// The limits and channels of an invite to create.
#[derive(Clone, Copy, Debug)]
struct InviteTerms<'a> {
    uses: u32,
    lifetime_us: u64,
    channels: &'a [String],
}

impl State {
    pub(super) fn apply_team_action(
        &mut self,
        entry: Entry,
        account: AccountId,
        session: SessionId,
        act: &TeamAction,
    ) -> ExecResult {
        match act {
            TeamAction::SetRole { user, role } => self.set_role(entry, account, user, *role),
            TeamAction::Suspend { user, suspended } => {
                self.suspend(entry, account, user, *suspended)
            }
            TeamAction::OpenReset { user, token_hash } => {
                self.open_reset(entry, account, user, *token_hash)
            }
            TeamAction::MakeInvite { token_hash, uses, lifetime_us, channels } => {
                let terms = InviteTerms { uses: *uses, lifetime_us: *lifetime_us, channels };
                self.make_invite(entry, account, *token_hash, terms)
            }
            TeamAction::RevokeInvite { invite } => self.revoke_invite(entry, account, *invite),
            TeamAction::SetProfile(profile) => self.set_profile(entry, account, profile),
            TeamAction::SetChannel(change) => self.set_channel(entry, account, change),
            TeamAction::RemoveMember { channel, user } => {
                self.remove_member(entry, account, channel, user)
            }
            TeamAction::SetRunner { channel, user, runs } => self.change_moderator(
                entry,
                account,
                ModeratorChange { channel, user, is_added: *runs },
            ),
            TeamAction::RemoveMessage { message } => self.remove_message(entry, account, *message),
            TeamAction::SetPreference { key, value } => {
                self.set_preference(entry, account, key, value)
            }
            TeamAction::Set(setting) => self.set(entry, account, *setting),
            TeamAction::OpenGroup { users } => self.open_group(entry, account, users),
            TeamAction::RevokeReset { user } => self.revoke_reset(entry, account, user),
            TeamAction::DeleteChannel { channel } => self.delete_channel(entry, account, channel),
            TeamAction::KeepSession => {
                let session = self.account_known_mut(account).sessions.get_mut(&session);
                let session = session.ok_or(Rejection::SessionEnded)?;
                session.used_us = entry.time_us;
                Ok((CommandResponse::SessionKept { expires_us: session.expires_us() }, None))
            }
        }
    }

    /// Handles a retry: its new token replaces the first attempt's.
    pub(super) fn retry_team_action(
        &mut self,
        act: &TeamAction,
        answer: CommandResponse,
    ) -> Result<CommandResponse, Rejection> {
        let (TeamAction::OpenReset { token_hash, .. } | TeamAction::MakeInvite { token_hash, .. }) =
            act
        else {
            return Ok(answer);
        };
        let team = &mut self.team;
        if team.invites.contains_key(token_hash) || team.resets.contains_key(token_hash) {
            return Ok(answer);
        }
        if let CommandResponse::InviteMade { invite, .. } = answer
            && let Some(before) = team.token_of_invite(invite)
            && let Some(invite) = team.invites.remove(&before)
        {
            team.invites.insert(*token_hash, invite);
        }
        if let CommandResponse::ResetOpened { account, expires_us } = answer {
            let is_it = |link: &ResetLink| link.account == account && link.expires_us == expires_us;
            let before = team.resets.iter().find(|(_, link)| is_it(link)).map(|(token, _)| *token);
            if let Some(before) = before
                && let Some(link) = team.resets.remove(&before)
            {
                team.resets.insert(*token_hash, link);
            }
        }
        Ok(answer)
    }

    fn set_role(&mut self, entry: Entry, by: AccountId, user: &str, role: Role) -> ExecResult {
        self.check_permission(by, Permission::SetRole)?;
        let account = self.existing_user(user)?;
        self.check_permission_on(by, Permission::SetRole, account)?;
        let before = self.account_known(account).role;
        if before == role {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if role != Role::Owner && self.accounts.is_last_owner(account) {
            return Err(Rejection::LastOwner);
        }
        self.accounts.update_role_or_suspension(account, |account| account.role = role);
        if role > before {
            self.revoke_reset_for(account);
        } else {
            self.revoke_links_by(account);
        }
        Ok(self.audit_account_change(entry, by, account, AuditAction::RoleSet { account, role }))
    }

    /// Suspension ends all sessions and revokes any password-reset link.
    fn suspend(&mut self, entry: Entry, by: AccountId, user: &str, suspended: bool) -> ExecResult {
        self.check_permission(by, Permission::Suspend)?;
        let account = self.existing_user(user)?;
        self.check_permission_on(by, Permission::Suspend, account)?;
        if account == by {
            return Err(Rejection::OnOneself);
        }
        if self.account_known(account).suspended == suspended {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if suspended && self.accounts.is_last_owner(account) {
            return Err(Rejection::LastOwner);
        }
        self.accounts.update_role_or_suspension(account, |account| account.suspended = suspended);
        self.end_all_sessions(account);
        self.team.drop_resets(account);
        if suspended {
            self.revoke_links_by(account);
        }
        Ok(self.audit_account_change(
            entry,
            by,
            account,
            AuditAction::Suspended { account, suspended },
        ))
    }

    fn open_reset(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
        token: TokenHash,
    ) -> ExecResult {
        self.check_permission(by, Permission::ResetPassword)?;
        let account = self.existing_user(user)?;
        self.check_permission_on(by, Permission::ResetPassword, account)?;
        if self.account_known(account).suspended {
            return Err(Rejection::AccountSuspended);
        }
        let expires_us = entry.time_us + RESET_LIFETIME_US;
        let issuer = (self.level >= ACCESS_LEVEL).then_some(by);
        let link = ResetLink { account, expires_us, is_used: false, issuer };
        self.team.open_reset(token, link, entry.time_us);
        self.audit(entry, by, AuditAction::ResetOpened { account });
        Ok((CommandResponse::ResetOpened { account, expires_us }, None))
    }

    /// Sets a new password through a reset link, ends all sessions, and opens a new one.
    pub(super) fn reset(&mut self, entry: Entry, request: RequestId, reset: &Reset) -> Applied {
        let Reset { account, link, password_hash, token_hash } = reset;
        let known = self.team.resets.get(link).filter(|link| link.account == *account).copied();
        let Some(known) = known else { return Applied::refused(Rejection::ResetUnknown) };
        let body_hash = hash::continued(hash::START, &(Tag::Reset, link, password_hash));
        match self.account_known(*account).requests.admit(request, body_hash, entry) {
            Admission::Refused(rejection) => Applied::refused(rejection),
            Admission::Repeated(result) => {
                Applied::repeated(self.reopen(entry, *account, result, *token_hash))
            }
            Admission::Fresh => {
                if known.is_used || known.expires_us <= entry.time_us {
                    return Applied::refused(Rejection::ResetUnknown);
                }
                if !limits::is_password_hash(password_hash) || self.tokens.contains_key(token_hash)
                {
                    return Applied::refused(Rejection::Malformed);
                }
                self.team.resets.insert(*link, ResetLink { is_used: true, ..known });
                self.end_all_sessions(*account);
                let changed = self.account_known_mut(*account);
                changed.password_hash.clone_from(password_hash);
                changed.password_generation = changed.password_generation.wrapping_add(1);
                let result = self.open(entry, *account, *token_hash);
                self.remember(*account, request, body_hash, result);
                Applied::fresh(result.map(|answer| (answer, None)))
            }
        }
    }

    fn make_invite(
        &mut self,
        entry: Entry,
        by: AccountId,
        token: TokenHash,
        InviteTerms { uses, lifetime_us, channels }: InviteTerms<'_>,
    ) -> ExecResult {
        self.check_permission(by, Permission::Invite)?;
        limits::invite(uses, lifetime_us)?;
        if channels.len() > INVITE_CHANNELS_MAX {
            return Err(Rejection::InviteInvalid);
        }
        if self.team.invites.contains_key(&token) {
            return Err(Rejection::Malformed);
        }
        let channels = channels.iter().map(|name| self.channel_seen(by, name));
        let channels = channels.collect::<Result<Vec<ConversationId>, _>>()?;
        self.team.sweep_invites(entry.time_us);
        if self.team.invites.len() >= INVITES_MAX {
            return Err(Rejection::TooManyInvites);
        }
        self.check_invite_quota(by)?;
        let (id, expires_us) = (InviteId(entry.index), entry.time_us + lifetime_us);
        let invite = Invite { id, by, expires_us, uses, used: 0, channels };
        self.team.invites.insert(token, invite);
        self.audit(entry, by, AuditAction::InviteMade { invite: id });
        Ok((CommandResponse::InviteMade { invite: id, expires_us }, None))
    }

    fn revoke_invite(&mut self, entry: Entry, by: AccountId, invite: InviteId) -> ExecResult {
        self.check_permission(by, Permission::Invite)?;
        let token = self.team.token_of_invite(invite).ok_or(Rejection::NoSuchInvite)?;
        self.team.invites.remove(&token);
        self.audit(entry, by, AuditAction::InviteRevoked { invite });
        Ok((CommandResponse::SettingChanged, None))
    }

    fn set_profile(&mut self, entry: Entry, account: AccountId, change: &SetProfile) -> ExecResult {
        let before = self.team.profiles.get(&account).cloned().unwrap_or_default();
        let mut profile = before.clone();
        if let Some(name) = &change.display_name {
            limits::display_name(name)?;
            profile.display_name.clone_from(name);
        }
        if let Some(status) = &change.status {
            limits::status(status)?;
            profile.status.clone_from(status);
        }
        if profile == before {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if profile.is_empty() {
            self.team.profiles.remove(&account);
        } else {
            self.team.profiles.insert(account, profile);
        }
        Ok((CommandResponse::SettingChanged, Some(Event::Person { index: entry.index, account })))
    }

    fn set_preference(
        &mut self,
        entry: Entry,
        account: AccountId,
        key: &str,
        value: &str,
    ) -> ExecResult {
        limits::preference(key, value)?;
        let preferences = &mut self.team.preferences;
        let place = (account, String::from(key));
        let before = preferences.get(&place).map_or("", |before| before);
        if before == value {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if value.is_empty() {
            preferences.remove(&place);
        } else {
            let is_new = before.is_empty();
            if is_new && self.team.preferences_of(account).count() >= PREFERENCES_MAX {
                return Err(Rejection::TooManyPreferences);
            }
            self.team.preferences.insert(place, value.into());
        }
        Ok((
            CommandResponse::SettingChanged,
            Some(Event::Preference { index: entry.index, account }),
        ))
    }

    /// The channels that a new account joins: the default channels, plus those of its invite that the inviter can
    /// still see, except full or archived ones. Counts one use of the invite.
    pub(super) fn initial_channels(
        &mut self,
        entry: Entry,
        invite: Option<TokenHash>,
    ) -> Vec<ConversationId> {
        let mut channels: Vec<_> = self.team.for_newcomers.keys().copied().collect();
        if let Some(invite) = invite.and_then(|token| self.team.invites.get_mut(&token))
            && invite.is_open(entry.time_us)
        {
            invite.used += 1;
            let (by, named) = (invite.by, invite.channels.clone());
            let led = named.into_iter().filter(|id| self.conversation_known(*id).is_seen_by(by));
            channels.extend(led);
        }
        channels.sort_unstable();
        channels.dedup();
        channels.retain(|id| self.conversation_known(*id).has_capacity());
        channels
    }

    /// Looks up a username, rejecting deleted accounts.
    pub(super) fn existing_user(&self, user: &str) -> Result<AccountId, Rejection> {
        let account = self.accounts.id_of(user).ok_or(Rejection::NoSuchUser)?;
        self.check_not_deleted(account)?;
        Ok(account)
    }

    fn end_all_sessions(&mut self, account: AccountId) {
        let sessions: Vec<_> = self.account_known(account).sessions.keys().copied().collect();
        for session in sessions {
            self.end_session(account, session);
        }
    }

    fn audit_account_change(
        &mut self,
        entry: Entry,
        by: AccountId,
        account: AccountId,
        deed: AuditAction,
    ) -> (CommandResponse, Option<Event>) {
        self.audit(entry, by, deed);
        (CommandResponse::SettingChanged, Some(Event::Person { index: entry.index, account }))
    }

    pub(crate) fn audit(&mut self, entry: Entry, by: AccountId, deed: AuditAction) {
        let is_member = self.account_known(by).role == Role::Member;
        if self.level >= ACCESS_LEVEL && is_member && deed.is_moderation() {
            self.team.trim_audit_of(by);
        }
        let evicted =
            self.team.append_audit(entry.index, AuditEntry { by, time_us: entry.time_us, deed });
        if let Some(AuditEntry { deed: AuditAction::ChannelDeleted { conversation }, .. }) = evicted
        {
            self.tombstones.names.remove(&conversation);
        }
    }
}
