//! The permission tables. The fold enforces them, `docs/admin/permissions.md` shows them, and tests cover every
//! cell.

use crate::{
    accounts::Role,
    conversations::{Conversation, Kind},
    id::{AccountId, ConversationId},
    rejection::Rejection,
    state::State,
};

/// A team-level permission.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Permission {
    /// Create, list and revoke invites.
    Invite,
    /// Suspend and unsuspend accounts.
    Suspend,
    /// Have a password-reset link mailed to a person, and revoke such links.
    ResetPassword,
    /// Also receive the link, which opens the account. Below level 19, `ResetPassword` includes this.
    ReceiveResetLink,
    /// Change roles.
    SetRole,
    /// Set who may register.
    SetRegistration,
    /// Set the deadline for erasing deleted messages.
    SetErasureDeadline,
    /// Set the team's message retention.
    SetRetention,
    /// Set the period in which destructive actions can be undone.
    SetUndoPeriod,
    /// Set the file size limits and file retention.
    SetFileLimits,
    /// Remove custom emoji that others added.
    RemoveEmoji,
    /// Read the audit log.
    ViewAuditLog,
    /// Rename the team.
    RenameTeam,
    /// Create bots and incoming webhooks, and manage one's own bots.
    ManageBots,
    /// Create API tokens for one's own account.
    CreateOwnTokens,
    /// Remove other people's second factors.
    RemoveSecondFactor,
    /// Require a second factor, and set the rules of single sign-on.
    SetSignInPolicy,
    /// Turn push notifications and e-mail on, with or without message text.
    SetPush,
    /// Import history from another service.
    Import,
    /// Issue claim links for imported accounts.
    IssueClaimLinks,
    /// Export the team's history.
    Export,
    /// Create, change and delete user groups.
    ManageUserGroups,
    /// Change usernames. Admins can also change their own.
    RenameUser,
    /// Turn the legal hold on and off.
    SetLegalHold,
    /// Give the bots of an offboarded person to a successor.
    TransferLeaversBots,
    /// Delete suspended accounts.
    DeleteUser,
}

/// The accounts that a permission can be used on.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Scope {
    /// None: the role lacks the permission.
    Nobody,
    /// Members and guests, but not admins or owners.
    Members,
    /// All accounts.
    Everybody,
}

/// A channel-level permission.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ChannelPermission {
    /// Read messages.
    Read,
    /// Send messages.
    Write,
    /// Add members.
    AddMember,
    /// Change the topic, name and retention, and archive or unarchive the channel.
    Change,
    /// Remove members.
    RemoveMember,
    /// Add and remove moderators.
    ManageModerators,
    /// Delete other people's messages for everyone.
    RemoveMessage,
    /// Make it a default channel.
    SetDefaultChannel,
    /// Delete it with its messages and files.
    Delete,
    /// Make it private. A moderator may not, because removing everybody from a private channel deletes it.
    MakePrivate,
}

/// The holders of a channel permission.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Holders {
    /// No one.
    Nobody,
    /// Its members, and everyone else who is not a guest.
    Everyone,
    /// Its members.
    Members,
    /// Its moderators.
    Moderators,
    /// Its moderators, and admins and owners.
    ModeratorsAndAdmins,
    /// Admins and owners.
    Admins,
    /// Owners.
    Owners,
    /// Owners who are members of the channel.
    OwnersWhoAreMembers,
}

/// The scope of each team permission for members, admins and owners. Guests have none.
///
/// Old entries replay by this table too, so a released row never changes. A stricter rule is a new row.
pub const TEAM: [(Permission, [Scope; 3]); 26] = [
    (Permission::Invite, [Scope::Nobody, Scope::Everybody, Scope::Everybody]),
    (Permission::Suspend, [Scope::Nobody, Scope::Members, Scope::Everybody]),
    (Permission::ResetPassword, [Scope::Nobody, Scope::Members, Scope::Everybody]),
    (Permission::ReceiveResetLink, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::RenameUser, [Scope::Nobody, Scope::Members, Scope::Everybody]),
    (Permission::SetRole, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::SetRegistration, [Scope::Nobody, Scope::Everybody, Scope::Everybody]),
    (Permission::RenameTeam, [Scope::Nobody, Scope::Everybody, Scope::Everybody]),
    (Permission::ManageUserGroups, [Scope::Nobody, Scope::Everybody, Scope::Everybody]),
    (Permission::SetErasureDeadline, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::SetRetention, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::SetUndoPeriod, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::SetFileLimits, [Scope::Nobody, Scope::Everybody, Scope::Everybody]),
    (Permission::RemoveEmoji, [Scope::Nobody, Scope::Everybody, Scope::Everybody]),
    (Permission::ViewAuditLog, [Scope::Nobody, Scope::Everybody, Scope::Everybody]),
    (Permission::ManageBots, [Scope::Nobody, Scope::Everybody, Scope::Everybody]),
    (Permission::CreateOwnTokens, [Scope::Everybody; 3]),
    (Permission::RemoveSecondFactor, [Scope::Nobody, Scope::Members, Scope::Everybody]),
    (Permission::SetSignInPolicy, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::SetPush, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::Import, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::IssueClaimLinks, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::Export, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::SetLegalHold, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::TransferLeaversBots, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
    (Permission::DeleteUser, [Scope::Nobody, Scope::Nobody, Scope::Everybody]),
];

/// The holders of each permission in a public and in a private channel. A private channel is invisible to
/// non-members.
pub const CHANNEL: [(ChannelPermission, [Holders; 2]); 10] = [
    (ChannelPermission::Read, [Holders::Everyone, Holders::Members]),
    (ChannelPermission::Write, [Holders::Members, Holders::Members]),
    (ChannelPermission::AddMember, [Holders::Members, Holders::Members]),
    (ChannelPermission::Change, [Holders::ModeratorsAndAdmins, Holders::Moderators]),
    (ChannelPermission::RemoveMember, [Holders::ModeratorsAndAdmins, Holders::Moderators]),
    (ChannelPermission::ManageModerators, [Holders::ModeratorsAndAdmins, Holders::Moderators]),
    (ChannelPermission::RemoveMessage, [Holders::ModeratorsAndAdmins, Holders::Moderators]),
    (ChannelPermission::SetDefaultChannel, [Holders::Admins, Holders::Nobody]),
    (ChannelPermission::Delete, [Holders::Owners, Holders::OwnersWhoAreMembers]),
    (ChannelPermission::MakePrivate, [Holders::OwnersWhoAreMembers; 2]),
];

/// The scope of a permission for a role.
#[must_use]
pub fn scope(role: Role, permission: Permission) -> Scope {
    let row = TEAM.iter().find(|(known, _)| *known == permission);
    let [member, admin, owner] = row.map_or([Scope::Nobody; 3], |(_, row)| *row);
    match role {
        Role::Guest => Scope::Nobody,
        Role::Member => member,
        Role::Admin => admin,
        Role::Owner => owner,
    }
}

impl State {
    /// Checks that `by` has a permission, in any scope.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn check_permission(&self, by: AccountId, permission: Permission) -> Result<(), Rejection> {
        let role = self.accounts.get(by).map_or(Role::Member, |account| account.role);
        if scope(role, permission) == Scope::Nobody { Err(Rejection::NotAllowed) } else { Ok(()) }
    }

    /// Checks that `by` may use a permission on `other`.
    pub(crate) fn check_permission_on(
        &self,
        by: AccountId,
        permission: Permission,
        other: AccountId,
    ) -> Result<(), Rejection> {
        let role_of = |id| self.accounts.get(id).map_or(Role::Owner, |account| account.role);
        match scope(role_of(by), permission) {
            Scope::Everybody => Ok(()),
            Scope::Members if role_of(other) <= Role::Member => Ok(()),
            Scope::Members | Scope::Nobody => Err(Rejection::NotAllowed),
        }
    }

    /// Checks that `by` has a permission in a channel.
    ///
    /// # Errors
    /// [`Rejection::NotAMember`], [`Rejection::NotModerator`] or [`Rejection::NotAllowed`].
    pub fn check_channel_permission(
        &self,
        by: AccountId,
        permission: ChannelPermission,
        channel: ConversationId,
    ) -> Result<(), Rejection> {
        let conversation = self.conversations.get(&channel).ok_or(Rejection::NoSuchChannel)?;
        let role = self.accounts.get(by).map_or(Role::Member, |account| account.role);
        let (is_admin, is_owner) = (role >= Role::Admin, role == Role::Owner);
        let allowed = |holds: bool, why| if holds { Ok(()) } else { Err(why) };
        match conversation.holders(permission) {
            _ if role == Role::Guest && permission == ChannelPermission::AddMember => {
                Err(Rejection::NotForGuests)
            }
            Holders::Everyone => {
                allowed(self.is_visible(conversation, by), Rejection::NoSuchChannel)
            }
            Holders::Nobody => Err(Rejection::NotAllowed),
            Holders::Members => {
                allowed(conversation.members.contains_key(&by), Rejection::NotAMember)
            }
            Holders::Moderators => {
                allowed(self.is_moderator(conversation, by), Rejection::NotModerator)
            }
            Holders::ModeratorsAndAdmins => {
                allowed(is_admin || self.is_moderator(conversation, by), Rejection::NotModerator)
            }
            Holders::Admins => allowed(is_admin, Rejection::NotAllowed),
            Holders::Owners => allowed(is_owner, Rejection::NotAllowed),
            Holders::OwnersWhoAreMembers => {
                allowed(is_owner && conversation.members.contains_key(&by), Rejection::NotAllowed)
            }
        }
    }
}

impl Conversation {
    fn holders(&self, permission: ChannelPermission) -> Holders {
        let row = CHANNEL.iter().find(|(known, _)| *known == permission);
        let [public, private] = row.map_or([Holders::Nobody; 2], |(_, row)| *row);
        match &self.kind {
            Kind::Channel(channel) if !channel.private => public,
            Kind::Channel(_) => private,
            Kind::Direct(..) => Holders::Nobody,
        }
    }
}
