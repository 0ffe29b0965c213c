//! The rights, as two tables: the fold judges by them, `docs/rights.md` shows them, and tests go through
//! all of them.

use alloc::vec::Vec;

use crate::{
    account::Role,
    conversation::{Conversation, Kind},
    id::{AccountId, ConversationId},
    limits::ACCESS_LEVEL,
    rejection::Rejection,
    state::State,
};

/// What somebody does to the team or to another account.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Right {
    /// Invite people, see and revoke invitations.
    Invite,
    /// Lock an account out, and let it in again.
    Suspend,
    /// Make a link to a new password.
    ResetPassword,
    /// Give another role.
    SetRole,
    /// Say who may register.
    SetRegistration,
    /// Say how soon deleted texts are erased.
    SetErasing,
    /// Say how long messages are kept.
    SetRetention,
    /// Say how large files may be, and for how long they are kept.
    SetFileLimits,
    /// Take away an emoji that somebody else added.
    RemoveEmoji,
    /// See who did what.
    SeeAudit,
}

/// To whom somebody may do something.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Reach {
    /// To nobody: they may not do it.
    Nobody,
    /// To members, not to admins and owners.
    Members,
    /// To everybody.
    Everybody,
}

/// What somebody does in a channel.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ChannelRight {
    /// Read it.
    Read,
    /// Write to it.
    Write,
    /// Make somebody a member.
    AddMember,
    /// Change topic and name, archive it, and back, and say how long its messages are kept.
    Change,
    /// Put somebody out of it.
    RemoveMember,
    /// Have another member run it too, and take that back.
    ShareRunning,
    /// Delete a message of somebody else for everyone.
    RemoveMessage,
    /// Have whoever registers be in it from the start.
    TakeNewcomers,
    /// Delete it with its messages and files.
    Delete,
}

/// The people that have a right in a channel.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Who {
    /// No one.
    Nobody,
    /// Everyone with an account.
    Everyone,
    /// Its members.
    Members,
    /// Its runners.
    Runners,
    /// Its runners, and admins and owners.
    RunnersAndAdmins,
    /// Admins and owners.
    Admins,
    /// Owners.
    Owners,
    /// Owners who are members of the channel.
    OwnersWhoAreMembers,
}

/// What members, admins and owners may do.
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

/// Each right with its holders in a public channel and in a private one, which does not exist for outsiders.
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

/// What somebody of this role may do.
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
    /// May `by` do this at all?
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn may(&self, by: AccountId, right: Right) -> Result<(), Rejection> {
        let role = self.accounts.get(by).map_or(Role::Member, |account| account.role);
        if reach(role, right) == Reach::Nobody { Err(Rejection::NotAllowed) } else { Ok(()) }
    }

    /// May `by` do this to `other`?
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

    /// May `by` do this in a channel?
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

    /// A channel's runners: those who were named, or else its longest-standing member.
    pub(crate) fn run_by(&self) -> Vec<AccountId> {
        let Kind::Channel(channel) = &self.kind else { return Vec::new() };
        if channel.runners.len() > 0 {
            return channel.runners.keys().copied().collect();
        }
        self.eldest().into_iter().collect()
    }

    /// Is this account a runner? Builds no list: every listing of channels asks this for each.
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
