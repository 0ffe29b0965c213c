//! The actions on the team, a channel or a profile: their encoding, classes and dispatch.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    accounts::Role,
    apply::{Caller, Entry, ExecResult},
    channels::{NewChannel, settings::SetChannel},
    command::class::{Class, ERASES, GUEST, RESERVE, SECRET, TOKEN},
    guests::GuestTerms,
    id::{AccountId, InviteId, MessageId, SessionId, TokenHash},
    invites::InviteTerms,
    limits::{
        LEVEL_4, LEVEL_7, LEVEL_9, LEVEL_14, LEVEL_15, LEVEL_16, LEVEL_17, LEVEL_18, LEVEL_19,
    },
    moderation::ModeratorChange,
    outcome::CommandResponse,
    profiles::SetProfile,
    rejection::Rejection,
    sealed::SealKeyId,
    settings::Setting,
    state::State,
};

/// An action on the team, a channel or the caller's profile. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum TeamAction {
    /// Give an account another role.
    SetRole {
        /// The username.
        user: String,
        /// The new role.
        role: Role,
    },
    /// Suspend or unsuspend an account. Its messages stay.
    Suspend {
        /// The username.
        user: String,
        /// True for suspension, false for unsuspension.
        suspended: bool,
    },
    /// Create a single-use password-reset link.
    OpenReset {
        /// The username.
        user: String,
        /// SHA-256 of the link's token. A retry carries a new one, which replaces the first.
        token_hash: TokenHash,
    },
    /// Create an invite link.
    MakeInvite {
        /// SHA-256 of the link's token. A retry carries a new one, which replaces the first.
        token_hash: TokenHash,
        /// The maximum number of uses.
        uses: u32,
        /// The invite's lifetime, in microseconds.
        lifetime_us: u64,
        /// The names of the channels that invited users join.
        channels: Vec<String>,
    },
    /// Revoke an invite.
    RevokeInvite {
        /// The invite.
        invite: InviteId,
    },
    /// Set the caller's display name or status.
    SetProfile(SetProfile),
    /// Change a channel.
    SetChannel(SetChannel),
    /// Remove a user from a channel.
    RemoveMember {
        /// The channel's name.
        channel: String,
        /// The member's username.
        user: String,
    },
    /// Add or remove a channel moderator.
    SetModerator {
        /// The channel's name.
        channel: String,
        /// The member's username.
        user: String,
        /// True to add the moderator, false to remove them.
        is_moderator: bool,
    },
    /// Permanently delete someone else's message for everyone.
    RemoveMessage {
        /// The message.
        message: MessageId,
    },
    /// Renew the session for a full lifetime.
    KeepSession,
    /// Store a preference that syncs across the caller's devices. Clients define its meaning.
    SetPreference {
        /// The preference's key.
        key: String,
        /// The value. An empty value removes the preference.
        value: String,
    },
    /// Find or create the group DM (a private channel) of exactly the caller and these users.
    OpenGroup {
        /// The other participants.
        users: Vec<String>,
    },
    /// Change a team-wide setting.
    Set(Setting),
    /// Revoke an account's unused password-reset link.
    RevokeReset {
        /// The username.
        user: String,
    },
    /// Delete a channel with its messages and files. This is permanent once the undo period has ended.
    DeleteChannel {
        /// The channel's name.
        channel: String,
    },
    /// Rename the team.
    SetTeamName {
        /// The new name. An empty one removes it.
        name: String,
    },
    /// Use an invite or the owner's token with an existing account.
    AcceptInvite {
        /// SHA-256 of the token.
        token_hash: TokenHash,
    },
    /// Drop the secrets that a lost or replaced seal key has sealed.
    DropSecrets {
        /// The key that the nodes have now.
        keep: SealKeyId,
    },
    /// Create a channel with a title, and join it.
    CreateTitledChannel {
        /// Its name, without `#`, in lowercase.
        name: String,
        /// Its title.
        title: String,
        /// Only members know that a private channel exists.
        private: bool,
        /// The topic; may be empty.
        topic: String,
    },
    /// Change a channel's title together with its other settings.
    SetTitledChannel {
        /// The other settings.
        change: SetChannel,
        /// The new title. An empty one removes it.
        title: String,
    },
    /// Set whether only moderators and hooks start messages in a channel.
    SetAnnouncement {
        /// The channel's name.
        channel: String,
        /// Whether posting is restricted.
        enabled: bool,
    },
    /// Pause the caller's notifications until this time, or resume them.
    Pause(Option<u64>),
    /// Replace the caller's keywords.
    SetKeywords(Vec<String>),
    /// Withdraw a pending action, or restore a deleted channel.
    Undo {
        /// The action.
        id: u64,
        /// A new name for the restored channel.
        name: Option<String>,
    },
    /// Let a pending action take effect now.
    Discard {
        /// The action.
        id: u64,
        /// The generation of the password that the caller has confirmed.
        password_generation: u32,
    },
    /// Create an invite link for guests.
    MakeGuestInvite {
        /// SHA-256 of the link's token. A retry carries a new one, which replaces the first.
        token_hash: TokenHash,
        /// The maximum number of uses.
        uses: u32,
        /// The invite's lifetime, in microseconds. It ends with the guests' access at the latest.
        lifetime_us: u64,
        /// The names of the guests' channels, at least one.
        channels: Vec<String>,
        /// The terms of the guests' accounts.
        terms: GuestTerms,
    },
    /// Set or remove the end of a guest's access.
    SetGuestEnd {
        /// The username.
        user: String,
        /// The time, in microseconds since 1970.
        until_us: Option<u64>,
    },
    /// Remove a guest from one of their private channels that the caller cannot see, if there is one.
    RemoveFromHiddenChannel {
        /// The username.
        user: String,
    },
    /// Set the URL pattern for calls, or remove it with an empty one.
    SetCallUrl(String),
    /// Change the caller's job title or time zone.
    SetAbout(crate::profiles::about::SetAbout),
    /// Remove the link previews of one of the caller's messages.
    RemovePreviews(MessageId),
    /// Make a public channel private, permanently. Idempotent.
    MakePrivate {
        /// The channel's name.
        channel: String,
    },
    /// Give a person another username.
    RenameUser {
        /// The current username, or a former one.
        user: String,
        /// The new one, in lowercase.
        name: String,
    },
    /// Suspend a person, remove them from all user groups, and transfer their bots.
    Offboard {
        /// The username.
        user: String,
        /// The new manager of the bots. By default, an owner gets them, and an admin leaves them unmanaged.
        to: Option<String>,
    },
    /// Delete a suspended account after the undo period.
    DeleteUser {
        /// The username.
        user: String,
        /// Whether its messages are deleted too.
        erase_messages: bool,
    },
    /// Stop a repeating message that has posted in a channel.
    StopRepeating {
        /// The channel's name.
        channel: String,
        /// The scheduled item.
        id: u64,
    },
}

impl TeamAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::SetRole { role: Role::Guest, .. } => Class(LEVEL_15, RESERVE),
            Self::SetRole { .. } => Class(LEVEL_4, RESERVE),
            Self::Suspend { .. } => Class(LEVEL_4, RESERVE),
            Self::OpenReset { .. } => Class(LEVEL_4, RESERVE | SECRET),
            Self::MakeInvite { .. } => Class(LEVEL_4, SECRET),
            Self::RevokeInvite { .. } => Class(LEVEL_4, RESERVE),
            Self::SetProfile(_) => Class(LEVEL_4, TOKEN | GUEST | ERASES),
            Self::SetChannel(SetChannel { name: None, topic: None, .. }) => Class(LEVEL_4, RESERVE),
            Self::SetChannel(_) => Class(LEVEL_4, ERASES),
            Self::RemoveMember { .. } => Class(LEVEL_4, RESERVE),
            Self::SetModerator { .. } => Class(LEVEL_4, RESERVE),
            Self::RemoveMessage { .. } => Class(LEVEL_4, RESERVE),
            Self::KeepSession => Class(LEVEL_4, TOKEN | GUEST | RESERVE),
            Self::SetPreference { .. } => Class(LEVEL_4, TOKEN | GUEST | ERASES),
            Self::OpenGroup { .. } => Class(LEVEL_4, TOKEN),
            Self::Set(setting) => Class(setting.level(), RESERVE),
            Self::RevokeReset { .. } => Class(LEVEL_7, RESERVE),
            Self::DeleteChannel { .. } => Class(LEVEL_7, RESERVE),
            Self::SetTeamName { .. } => Class(LEVEL_9, ERASES),
            Self::AcceptInvite { .. } => Class(LEVEL_9, GUEST),
            Self::DropSecrets { .. } => Class(LEVEL_14, RESERVE),
            Self::CreateTitledChannel { .. } => Class(LEVEL_14, TOKEN),
            Self::SetTitledChannel { .. } => Class(LEVEL_14, ERASES),
            Self::SetAnnouncement { .. } => Class(LEVEL_14, RESERVE),
            Self::Pause(_) => Class(LEVEL_14, TOKEN | GUEST),
            Self::SetKeywords(_) => Class(LEVEL_14, TOKEN | GUEST | ERASES),
            // An undo cannot wait for disk space.
            Self::Undo { .. } => Class(LEVEL_15, RESERVE),
            Self::Discard { .. } => Class(LEVEL_15, RESERVE),
            Self::MakeGuestInvite { .. } => Class(LEVEL_15, SECRET),
            Self::SetGuestEnd { .. } => Class(LEVEL_15, RESERVE),
            Self::RemoveFromHiddenChannel { .. } => Class(LEVEL_16, RESERVE),
            Self::SetCallUrl(_) => Class(LEVEL_16, ERASES),
            Self::SetAbout(change) => Class(change.level(), TOKEN | GUEST | ERASES),
            Self::RemovePreviews(_) => Class(LEVEL_16, TOKEN | GUEST | RESERVE),
            Self::MakePrivate { .. } => Class(LEVEL_17, RESERVE),
            Self::RenameUser { .. } => Class(LEVEL_18, ERASES),
            Self::Offboard { .. } => Class(LEVEL_19, RESERVE),
            Self::DeleteUser { .. } => Class(LEVEL_19, RESERVE),
            Self::StopRepeating { .. } => Class(LEVEL_19, RESERVE),
        }
    }

    /// The action without its token, for comparison with a retry.
    pub(crate) fn without_token(&self) -> Self {
        let mut action = self.clone();
        if let Self::OpenReset { token_hash, .. }
        | Self::MakeInvite { token_hash, .. }
        | Self::MakeGuestInvite { token_hash, .. } = &mut action
        {
            *token_hash = [0; 32];
        }
        action
    }
}

impl State {
    #[expect(clippy::too_many_lines, reason = "it has a row for every action")]
    pub(crate) fn apply_team_action(
        &mut self,
        entry: Entry,
        by: AccountId,
        session: SessionId,
        action: &TeamAction,
    ) -> ExecResult {
        match action {
            TeamAction::SetRole { user, role } => self.set_role(entry, by, user, *role),
            TeamAction::Suspend { user, suspended } => self.suspend(entry, by, user, *suspended),
            TeamAction::OpenReset { user, token_hash } => {
                self.open_reset(entry, by, user, *token_hash)
            }
            TeamAction::MakeInvite { token_hash, uses, lifetime_us, channels } => {
                let terms =
                    InviteTerms { uses: *uses, lifetime_us: *lifetime_us, channels, guest: None };
                self.make_invite(entry, by, *token_hash, terms)
            }
            TeamAction::MakeGuestInvite { token_hash, uses, lifetime_us, channels, terms } => {
                let guest = Some(*terms);
                let terms = InviteTerms { uses: *uses, lifetime_us: *lifetime_us, channels, guest };
                self.make_invite(entry, by, *token_hash, terms)
            }
            TeamAction::SetGuestEnd { user, until_us } => {
                self.set_guest_end(entry, by, user, *until_us)
            }
            TeamAction::RemoveFromHiddenChannel { user } => {
                self.remove_from_hidden_channel(entry, by, user)
            }
            TeamAction::RevokeInvite { invite } => self.revoke_invite(entry, by, *invite),
            TeamAction::SetProfile(profile) => self.set_profile(entry, by, profile),
            TeamAction::SetChannel(change) => self.set_channel(entry, by, change),
            TeamAction::RemoveMember { channel, user } => {
                self.remove_member(entry, by, channel, user)
            }
            TeamAction::SetModerator { channel, user, is_moderator } => self.change_moderator(
                entry,
                by,
                ModeratorChange { channel, user, is_added: *is_moderator },
            ),
            TeamAction::RemoveMessage { message } => self.remove_message(entry, by, *message),
            TeamAction::SetPreference { key, value } => self.set_preference(entry, by, key, value),
            TeamAction::SetAnnouncement { channel, enabled } => {
                self.set_announcement(entry, by, channel, *enabled)
            }
            TeamAction::Pause(until_us) => self.pause(entry, by, *until_us),
            TeamAction::SetKeywords(words) => self.set_keywords(entry, by, words),
            TeamAction::Set(setting) => self.set(entry, by, *setting),
            TeamAction::OpenGroup { users } => self.open_group(entry, by, users),
            TeamAction::RevokeReset { user } => self.revoke_reset(entry, by, user),
            TeamAction::DeleteChannel { channel } => self.delete_channel(entry, by, channel),
            TeamAction::MakePrivate { channel } => self.make_private(entry, by, channel),
            TeamAction::RenameUser { user, name } => self.rename_user(entry, by, user, name),
            TeamAction::Offboard { user, to } => self.offboard(entry, by, user, to.as_deref()),
            TeamAction::DeleteUser { user, erase_messages } => {
                self.delete_user(entry, by, user, *erase_messages)
            }
            TeamAction::StopRepeating { channel, id } => {
                self.stop_repeating(entry, by, channel, *id)
            }
            TeamAction::SetTeamName { name } => self.set_team_name(entry, by, name),
            TeamAction::AcceptInvite { token_hash } => self.accept_invite(entry, by, token_hash),
            TeamAction::DropSecrets { keep } => {
                self.drop_secrets(entry, Caller { account: by, session }, *keep)
            }
            TeamAction::CreateTitledChannel { name, title, private, topic } => {
                let channel = NewChannel { name, topic, private: *private };
                self.create_titled_channel(entry, by, channel, title)
            }
            TeamAction::SetTitledChannel { change, title } => {
                self.set_titled_channel(entry, by, change, title)
            }
            TeamAction::Undo { id, name } => self.undo(entry, by, *id, name.as_deref()),
            TeamAction::Discard { id, password_generation } => {
                self.discard(entry, by, *id, *password_generation)
            }
            TeamAction::SetCallUrl(pattern) => self.set_call_url(entry, by, pattern),
            TeamAction::SetAbout(change) => self.set_about(entry, by, change),
            TeamAction::RemovePreviews(message) => self.remove_previews(entry, by, *message),
            TeamAction::KeepSession => self.renew_session(entry, by, session),
        }
    }

    /// Handles a retry: its new token replaces the first attempt's.
    pub(crate) fn retry_team_action(
        &mut self,
        action: &TeamAction,
        response: CommandResponse,
    ) -> Result<CommandResponse, Rejection> {
        let (TeamAction::OpenReset { token_hash, .. }
        | TeamAction::MakeInvite { token_hash, .. }
        | TeamAction::MakeGuestInvite { token_hash, .. }) = action
        else {
            return Ok(response);
        };
        if self.invites.contains_key(token_hash) || self.resets.contains_key(token_hash) {
            return Ok(response);
        }
        if let CommandResponse::InviteMade { invite, .. } = response {
            self.replace_invite_token(invite, *token_hash);
        }
        if let CommandResponse::ResetOpened { account, expires_us } = response {
            self.replace_reset_token(account, expires_us, *token_hash);
        }
        Ok(response)
    }
}
