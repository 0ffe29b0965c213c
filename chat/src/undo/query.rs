//! The list of pending actions, and who may see and undo each.

use alloc::{string::String, vec::Vec};

use super::{Delayed, Pending, Subject};
use crate::{
    accounts::Role,
    command::SystemAction,
    id::{AccountId, ConversationId},
    limits,
    permissions::{ChannelPermission, Permission},
    rejection::Rejection,
    state::State,
    uptime::ExpiryTime,
};

/// A pending action, as one reader sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PendingView {
    /// Its id. Later actions have higher ones.
    pub id: u64,
    /// The thing that it changes.
    pub subject: Subject,
    /// The name of the user who requested it.
    pub by: String,
    /// The end of its period if the cluster keeps running, in microseconds since 1970.
    pub due_us: u64,
    /// The channel's name, without `#`. Only former members see that of a deleted private channel.
    pub channel: Option<String>,
    /// The name of the account that it deletes, and whether that erases its messages.
    pub account: Option<(String, bool)>,
    /// Whether a legal hold keeps the content that it deletes.
    pub is_held: bool,
    /// The new retention or undo period, in microseconds.
    pub within_us: Option<u64>,
    /// Whether it deletes a private channel because `by` has left it as its last member.
    pub is_abandoned: bool,
    /// Whether that member's account is deleted, so that the owner who undoes it becomes the only member.
    pub needs_heir: bool,
    /// Whether the reader may undo it.
    pub may_undo: bool,
}

impl State {
    /// The pending actions that `reader` may see and whose ids are above `after`, oldest first.
    ///
    /// # Errors
    /// [`Rejection::LimitInvalid`].
    pub fn pending_actions(
        &self,
        reader: AccountId,
        after: u64,
        limit: usize,
    ) -> Result<Vec<PendingView>, Rejection> {
        let limit = limits::page(limit)?;
        let is_listed = |it: &&Pending| it.id > after && self.sees_pending(reader, it.action);
        let mut found: Vec<_> = self.undo.pending.values().filter(is_listed).collect();
        found.sort_unstable_by_key(|it| it.id);
        Ok(found.into_iter().take(limit).map(|it| self.pending_view(reader, *it)).collect())
    }

    /// The pending deletion of a channel, if `reader` may see it.
    #[must_use]
    pub fn pending_deletion(&self, reader: AccountId, id: ConversationId) -> Option<PendingView> {
        let pending = *self.undo.pending.get(&Subject::Channel(id))?;
        self.sees_pending(reader, pending.action).then(|| self.pending_view(reader, pending))
    }

    /// The action that the leader must propose next, if a period has ended or a backup was restored.
    #[must_use]
    pub fn undo_due(&self, time: impl Into<ExpiryTime>) -> Option<SystemAction> {
        if self.undo.is_restored {
            return Some(SystemAction::RestartUndoPeriods);
        }
        let time = time.into();
        let ended = self.undo.pending.values().filter(|it| self.is_undo_over(it, time));
        ended.min_by_key(|it| it.due_us).map(|it| SystemAction::EndUndoPeriod(it.id))
    }

    pub(super) fn visible_pending(&self, reader: AccountId, id: u64) -> Result<Pending, Rejection> {
        let pending = self.undo.find(id)?;
        self.sees_pending(reader, pending.action)
            .then_some(pending)
            .ok_or(Rejection::NoSuchPendingAction)
    }

    /// Whoever may make a change may also undo it, except that any owner may restore a private channel.
    pub(super) fn check_may_undo(&self, by: AccountId, subject: Subject) -> Result<(), Rejection> {
        match subject {
            Subject::Channel(_) if self.has_role(by, Role::Owner) => Ok(()),
            Subject::Channel(_) if self.is_last_leaver(by, subject) && !self.is_guest(by) => Ok(()),
            Subject::Channel(_) => Err(Rejection::NotAllowed),
            Subject::ChannelRetention(id) => {
                self.check_channel_permission(by, ChannelPermission::Change, id)
            }
            Subject::TeamRetention => self.check_permission(by, Permission::SetRetention),
            Subject::FileRetention => self.check_permission(by, Permission::SetFileLimits),
            Subject::UndoPeriod => self.check_permission(by, Permission::SetUndoPeriod),
            Subject::LegalHold => self.check_permission(by, Permission::SetLegalHold),
            Subject::Account(_) => self.check_permission(by, Permission::DeleteUser),
        }
    }

    pub(super) fn is_abandoned(&self, subject: Subject) -> bool {
        matches!(subject, Subject::Channel(id) if self.undo.abandoned.contains_key(&id))
    }

    /// Whether the owner who undoes this becomes the channel's only member. Otherwise a member could remove the others,
    /// delete their own account, and leave nothing to undo.
    pub(super) fn needs_heir(&self, pending: &Pending) -> bool {
        self.is_abandoned(pending.action.subject()) && self.is_deleted(pending.by)
    }

    /// Whether the subject is a channel that was deleted because this account has left it.
    pub(super) fn is_last_leaver(&self, account: AccountId, subject: Subject) -> bool {
        self.is_abandoned(subject)
            && self.undo.pending.get(&subject).is_some_and(|it| it.by == account)
    }

    fn sees_pending(&self, reader: AccountId, action: Delayed) -> bool {
        match action.subject() {
            subject if self.is_abandoned(subject) => {
                self.has_role(reader, Role::Owner) || self.is_last_leaver(reader, subject)
            }
            Subject::Channel(id) => {
                self.has_role(reader, Role::Admin) || self.undo.members.contains_key(&(id, reader))
            }
            subject @ Subject::ChannelRetention(id) => {
                let tells_members =
                    self.has_safe_defaults() || !self.conversation_known(id).is_private_channel();
                (tells_members && self.is_member(reader, id))
                    || self.check_may_undo(reader, subject).is_ok()
            }
            Subject::TeamRetention | Subject::FileRetention => true,
            Subject::UndoPeriod | Subject::LegalHold | Subject::Account(_) => {
                self.has_role(reader, Role::Admin)
            }
        }
    }

    fn has_role(&self, account: AccountId, role: Role) -> bool {
        self.accounts.get(account).is_some_and(|account| account.role >= role)
    }

    fn pending_view(
        &self,
        reader: AccountId,
        pending @ Pending { id, by, due_us, action, .. }: Pending,
    ) -> PendingView {
        let (channel, within_us) = match action {
            Delayed::DeleteChannel { channel, private, .. } => {
                let is_named = !private || self.undo.members.contains_key(&(channel, reader));
                (is_named.then_some(channel), None)
            }
            Delayed::ChannelRetention { channel, keep, is_capped } => {
                let team_us = self.undo.team_retention_us().or(self.settings.retention_us);
                (Some(channel), keep.period_us(is_capped, team_us))
            }
            Delayed::TeamRetention { within_us }
            | Delayed::FileRetention { within_us }
            | Delayed::UndoPeriod { within_us } => (None, Some(within_us)),
            Delayed::EndLegalHold | Delayed::DeleteAccount { .. } => (None, None),
        };
        let account = if let Delayed::DeleteAccount { account, erase_messages } = action {
            self.name(account).map(|name| (name, erase_messages))
        } else {
            None
        };
        PendingView {
            id,
            subject: action.subject(),
            by: self.name(by).unwrap_or_default(),
            due_us,
            channel: channel.and_then(|id| Some(self.channel_at(id)?.name.clone())),
            account,
            is_held: self.has_legal_hold() && action.subject().deletes(),
            within_us,
            is_abandoned: self.is_abandoned(action.subject()),
            needs_heir: self.needs_heir(&pending),
            may_undo: self.check_may_undo(reader, action.subject()).is_ok(),
        }
    }
}
