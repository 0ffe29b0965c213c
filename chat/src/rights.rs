//! The permission tables. The fold enforces them, `docs/admin/permissions.md` shows them, and tests cover every
//! cell.

use alloc::vec::Vec;

use crate::{
    account::Role,
    conversation::{Conversation, Kind},
    id::{AccountId, ConversationId},
    limits::ACCESS_LEVEL,
    rejection::Rejection,
    state::State,
};

/// A team-level permission.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Right {
    /// Create, list and revoke invites.
    Invite,
    /// Suspend and unsuspend accounts.
    Suspend,
    /// Create password-reset links.
    ResetPassword,
    /// Change roles.
    SetRole,
    /// Set who may register.
    SetRegistration,
    /// Set the deadline for erasing deleted messages.
    SetErasing,
    /// Set the team's message retention.
    SetRetention,
    /// Set the file size limits and file retention.
    SetFileLimits,
    /// Remove custom emoji that others added.
    RemoveEmoji,
    /// Read the audit log.
    SeeAudit,
}

/// The accounts that a permission can be used on.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Reach {
    /// None: the role lacks the permission.
    Nobody,
    /// Members, but not admins or owners.
    Members,
    /// All accounts.
    Everybody,
}

/// A channel-level permission.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ChannelRight {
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
    ShareRunning,
    /// Delete other people's messages for everyone.
    RemoveMessage,
    /// Make it a default channel.
    TakeNewcomers,
    /// Delete it with its messages and files.
    Delete,
}

/// The holders of a channel permission.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Who {
    /// No one.
    Nobody,
    /// Everyone with an account.
    Everyone,
    /// Its members.
    Members,
    /// Its moderators.
    Runners,
    /// Its moderators, and admins and owners.
    RunnersAndAdmins,
    /// Admins and owners.
    Admins,
    /// Owners.
    Owners,
    /// Owners who are members of the channel.
    OwnersWhoAreMembers,
}

/// The scope of each team permission for members, admins and owners.
pub const TEAM: [(Right, [Reach; 3]); 10] = [
    (Right::Invite, [Reach::Nobody, Reach::Everybody, Reach::Everybody]),
    (Right::Suspend, [Reach::Nobody, Reach::Members, Reach::Everybody]),
    (Right::ResetPassword, [Reach::Nobody, Reach::Members, Reach::Everybody]),
    (Right::SetRole, [Reach::Nobody, Reach::Nobody, Reach::Everybody]),
    (Right::SetRegistration, [Reach::Nobody, Reach::Everybody, Reach::Everybody]),
    (Right::SetErasing, [Reach::Nobody, Reach::Nobody, Reach::Everybody]),
    (Right::SetRetention, [Reach::Nobody, Reach::Nobody, Reach::Everybody]),
    (Right::SetFileLimits, [Reach::Nobody, Reach::Everybody, Reach::Everybody]),
    (Right::RemoveEmoji, [Reach::Nobody, Reach::Everybody, Reach::Everybody]),
    (Right::SeeAudit, [Reach::Nobody, Reach::Everybody, Reach::Everybody]),
];

/// The holders of each permission in a public and in a private channel. A private channel is invisible to
/// non-members.
pub const CHANNEL: [(ChannelRight, [Who; 2]); 9] = [
    (ChannelRight::Read, [Who::Everyone, Who::Members]),
    (ChannelRight::Write, [Who::Members, Who::Members]),
    (ChannelRight::AddMember, [Who::Members, Who::Members]),
    (ChannelRight::Change, [Who::RunnersAndAdmins, Who::Runners]),
    (ChannelRight::RemoveMember, [Who::RunnersAndAdmins, Who::Runners]),
    (ChannelRight::ShareRunning, [Who::RunnersAndAdmins, Who::Runners]),
    (ChannelRight::RemoveMessage, [Who::RunnersAndAdmins, Who::Runners]),
    (ChannelRight::TakeNewcomers, [Who::Admins, Who::Nobody]),
    (ChannelRight::Delete, [Who::Owners, Who::OwnersWhoAreMembers]),
];

/// The scope of a permission for a role.
#[must_use]
pub fn reach(role: Role, right: Right) -> Reach {
    let row = TEAM.iter().find(|(known, _)| *known == right);
    let [member, admin, owner] = row.map_or([Reach::Nobody; 3], |(_, row)| *row);
    match role {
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
    pub fn may(&self, by: AccountId, right: Right) -> Result<(), Rejection> {
        let role = self.accounts.get(by).map_or(Role::Member, |account| account.role);
        if reach(role, right) == Reach::Nobody { Err(Rejection::NotAllowed) } else { Ok(()) }
    }

    /// Checks that `by` may use a permission on `other`.
    pub(crate) fn may_to(
        &self,
        by: AccountId,
        right: Right,
        other: AccountId,
    ) -> Result<(), Rejection> {
        let role_of = |id| self.accounts.get(id).map_or(Role::Owner, |account| account.role);
        match reach(role_of(by), right) {
            Reach::Everybody => Ok(()),
            Reach::Members if role_of(other) == Role::Member => Ok(()),
            Reach::Members | Reach::Nobody => Err(Rejection::NotAllowed),
        }
    }

    /// Checks that `by` has a permission in a channel.
    ///
    /// # Errors
    /// [`Rejection::NotAMember`], [`Rejection::NotRunner`] or [`Rejection::NotAllowed`].
    pub fn may_in(
        &self,
        by: AccountId,
        right: ChannelRight,
        channel: ConversationId,
    ) -> Result<(), Rejection> {
        let conversation = self.conversations.get(&channel).ok_or(Rejection::NoSuchChannel)?;
        let role = self.accounts.get(by).map_or(Role::Member, |account| account.role);
        let (is_admin, is_owner) = (role >= Role::Admin, role == Role::Owner);
        let allowed = |holds: bool, why| if holds { Ok(()) } else { Err(why) };
        match conversation.who_may(right) {
            Who::Everyone => Ok(()),
            Who::Nobody => Err(Rejection::NotAllowed),
            Who::Members => allowed(conversation.members.contains_key(&by), Rejection::NotAMember),
            Who::Runners => allowed(self.is_moderator(conversation, by), Rejection::NotRunner),
            Who::RunnersAndAdmins => {
                allowed(is_admin || self.is_moderator(conversation, by), Rejection::NotRunner)
            }
            Who::Admins => allowed(is_admin, Rejection::NotAllowed),
            Who::Owners => allowed(is_owner, Rejection::NotAllowed),
            Who::OwnersWhoAreMembers => {
                allowed(is_owner && conversation.members.contains_key(&by), Rejection::NotAllowed)
            }
        }
    }

    /// A channel's moderators, including the member who has taken over from suspended ones.
    pub(crate) fn moderators(&self, conversation: &Conversation) -> Vec<AccountId> {
        let mut moderators = conversation.run_by();
        moderators.extend(self.acting_moderator(conversation));
        moderators
    }

    pub(crate) fn is_moderator(&self, conversation: &Conversation, account: AccountId) -> bool {
        conversation.is_run_by(account)
            || (conversation.members.contains_key(&account)
                && self.acting_moderator(conversation) == Some(account))
    }

    /// The longest-standing active member, for as long as all regular moderators are suspended.
    fn acting_moderator(&self, conversation: &Conversation) -> Option<AccountId> {
        if self.level < ACCESS_LEVEL {
            return None;
        }
        let regular = conversation.run_by();
        if regular.is_empty() || regular.iter().any(|id| self.is_active(*id)) {
            return None;
        }
        let active = conversation.members.iter().filter(|(id, _)| self.is_active(**id));
        active.min_by_key(|(id, member)| (member.joined, **id)).map(|(id, _)| *id)
    }
}

impl Conversation {
    fn who_may(&self, right: ChannelRight) -> Who {
        let row = CHANNEL.iter().find(|(known, _)| *known == right);
        let [public, private] = row.map_or([Who::Nobody; 2], |(_, row)| *row);
        match &self.kind {
            Kind::Channel(channel) if !channel.private => public,
            Kind::Channel(_) => private,
            Kind::Direct(..) => Who::Nobody,
        }
    }

    /// A channel's regular moderators: those who were named, or else its longest-standing member.
    pub(crate) fn run_by(&self) -> Vec<AccountId> {
        let Kind::Channel(channel) = &self.kind else { return Vec::new() };
        if channel.runners.len() > 0 {
            return channel.runners.keys().copied().collect();
        }
        self.eldest().into_iter().collect()
    }

    /// Whether the account is a regular moderator. Does not allocate, because channel listings call it for every
    /// channel.
    pub(crate) fn is_run_by(&self, account: AccountId) -> bool {
        let Kind::Channel(channel) = &self.kind else { return false };
        if channel.runners.len() > 0 {
            return channel.runners.contains_key(&account);
        }
        self.members.contains_key(&account) && self.eldest() == Some(account)
    }

    fn eldest(&self) -> Option<AccountId> {
        let first = self.members.iter().min_by_key(|(id, member)| (member.joined, **id));
        first.map(|(id, _)| *id)
    }
}
