//! The undo period: it delays the destructive part of deleting a channel or somebody else's account, of shortening a
//! retention, and of ending a legal hold.
//!
//! Invariants:
//! - Each [`Subject`] has at most one pending action. A later change of the same setting replaces it.
//! - No command makes content expire sooner than one period from now, except an owner's discard. Lowering the period
//!   is therefore delayed too, unless the team has no content yet.
//! - With a period of 0, nothing is ever pending, and every command has the effect that it had before this feature.
//!   The exception is a deleted channel: it stays pending until the end of a legal hold, as a deleted account does.

mod channel;
pub(crate) mod checkpoint;
mod query;

use alloc::vec::Vec;
use core::ops::Bound;

use serde::{Deserialize, Serialize};

pub use self::query::PendingView;
use crate::{
    accounts::Role,
    apply::{Entry, ExecResult},
    audit::AuditAction,
    files::FileRetention,
    id::{AccountId, ConversationId},
    limits::{DAY_US, STAMP_US_MAX, shrinkable},
    outcome::{CommandResponse, Event},
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    retention::RetentionPolicy,
    state::State,
    threads::follows::Follow,
    uptime::{ExpiryTime, Period, UptimeTable, normal_delay_us},
};

/// The undo period of a team that has chosen none.
pub const UNDO_WITHIN_US_DEFAULT: u64 = 7 * DAY_US;
/// The longest undo period.
pub const UNDO_WITHIN_US_MAX: u64 = 90 * DAY_US;
/// Channels that an owner has deleted, and whose undo period has not ended.
pub const DELETED_CHANNELS_MAX: usize = shrinkable(4_096);
/// Accounts that an owner has deleted, and whose undo period has not ended.
pub const DELETED_ACCOUNTS_MAX: usize = shrinkable(1_024);

/// The thing that a pending action changes. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum Subject {
    /// The existence of a channel.
    Channel(ConversationId),
    /// A channel's retention.
    ChannelRetention(ConversationId),
    /// The team's message retention.
    TeamRetention,
    /// The retention of files.
    FileRetention,
    /// The undo period itself.
    UndoPeriod,
    /// The legal hold.
    LegalHold,
    /// The existence of a suspended account.
    Account(AccountId),
}

/// An action that waits for the end of its undo period. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) enum Delayed {
    /// The fields are those that the channel has lost in the meantime.
    DeleteChannel {
        channel: ConversationId,
        private: bool,
        is_default: bool,
    },
    ChannelRetention {
        channel: ConversationId,
        keep: RetentionPolicy,
        is_capped: bool,
    },
    TeamRetention {
        within_us: u64,
    },
    FileRetention {
        within_us: u64,
    },
    UndoPeriod {
        within_us: u64,
    },
    EndLegalHold,
    DeleteAccount {
        account: AccountId,
        erase_messages: bool,
    },
}

impl Delayed {
    const fn subject(self) -> Subject {
        match self {
            Self::DeleteChannel { channel, .. } => Subject::Channel(channel),
            Self::ChannelRetention { channel, .. } => Subject::ChannelRetention(channel),
            Self::TeamRetention { .. } => Subject::TeamRetention,
            Self::FileRetention { .. } => Subject::FileRetention,
            Self::UndoPeriod { .. } => Subject::UndoPeriod,
            Self::EndLegalHold => Subject::LegalHold,
            Self::DeleteAccount { account, .. } => Subject::Account(account),
        }
    }
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct Pending {
    /// The index of the entry that requested it, or the next free number.
    id: u64,
    by: AccountId,
    /// The leader timestamp at which its period ends. From level 17 it is only displayed.
    due_us: u64,
    action: Delayed,
    /// Its period, from level 17. Stored in its own checkpoint section.
    #[serde(skip)]
    period: Option<Period>,
}

/// The undo period, the pending actions, and what deleted channels need for their return.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Undo {
    within_us: u64,
    /// The last id that was above the index of its entry, or 0.
    ahead_id: u64,
    pending: Map<Subject, Pending>,
    members: Map<(ConversationId, AccountId), channel::FormerMember>,
    /// The threads that those members followed, by the `seq` of the root.
    follows: Map<(ConversationId, AccountId, u64), Follow>,
    /// The deleted channels whose last member has left. Any member can add to them, so they keep their place in the
    /// limits on channels, and take none of [`DELETED_CHANNELS_MAX`].
    pub(crate) abandoned: Map<ConversationId, ()>,
    /// Whether the state is from a backup, and the periods have not been restarted yet.
    is_restored: bool,
}

impl Undo {
    /// Gives a team without an undo period the default one.
    pub(crate) const fn begin_default_period(&mut self) {
        if self.within_us == 0 {
            self.within_us = UNDO_WITHIN_US_DEFAULT;
        }
    }

    /// Makes a restored cluster restart the periods, or it would destroy at once what the backup was restored for.
    pub(crate) const fn mark_restored(&mut self) {
        self.is_restored = self.pending.len() > 0;
    }

    pub(crate) fn is_pending(&self, subject: Subject) -> bool {
        self.pending.contains_key(&subject)
    }

    pub(crate) fn withdraw(&mut self, subject: Subject) {
        self.pending.remove(&subject);
    }

    pub(crate) fn withdraw_retentions(&mut self) {
        self.pending.retain(|it| !it.action.subject().is_retention());
        self.is_restored &= self.pending.len() > 0;
    }

    /// Makes up for timestamps that were too early until `at_us`. Several nodes may report the same error, but no
    /// action gets more than a whole period from then.
    pub(crate) fn make_up_for(&mut self, lag_us: u64, at_us: u64) {
        let latest_us = at_us.saturating_add(self.within_us);
        self.postpone(|due_us| due_us.saturating_add(lag_us).min(latest_us).max(due_us));
    }

    /// Moves the date on which every period ends.
    fn postpone(&mut self, later: impl Fn(u64) -> u64) {
        self.change_all(|it| it.due_us = later(it.due_us).min(STAMP_US_MAX + UNDO_WITHIN_US_MAX));
    }

    /// Begins the periods from below level 17 again, because their uptime is unknown.
    pub(crate) fn begin_counting_uptime(&mut self, since_us: u64) {
        let within_us = self.within_us;
        self.change_all(|it| {
            // The period may have been longer when the action was requested.
            let rest_us = it.due_us.saturating_sub(since_us).min(UNDO_WITHIN_US_MAX);
            it.period.get_or_insert_with(|| Period { since_us, length_us: within_us.max(rest_us) });
        });
    }

    /// Corrects the displayed dates after a downtime, an upgrade or a wrong clock.
    pub(crate) fn correct_dates(&mut self, uptime: &UptimeTable, date_us: u64) {
        self.change_all(|it| {
            let Some(period) = it.period else { return };
            let due_us = date_us + uptime.rest_us(period).min(UNDO_WITHIN_US_MAX);
            if due_us.abs_diff(it.due_us) > normal_delay_us(period.length_us) {
                it.due_us = due_us;
            }
        });
    }

    fn change_all(&mut self, change: impl Fn(&mut Pending)) {
        for mut pending in self.pending.values().copied().collect::<Vec<_>>() {
            change(&mut pending);
            self.pending.insert(pending.action.subject(), pending);
        }
    }

    pub(crate) fn periods(&self) -> impl Iterator<Item = Period> {
        self.pending.values().filter_map(|it| it.period).filter(|it| it.length_us > 0)
    }

    /// The team retention that is pending, if any.
    pub(crate) fn team_retention_us(&self) -> Option<u64> {
        let action = self.pending.get(&Subject::TeamRetention)?.action;
        if let Delayed::TeamRetention { within_us } = action { Some(within_us) } else { None }
    }

    /// Returns an id that no action has had. A batch can need several, which later entries must then skip.
    fn take_id(&mut self, entry: Entry) -> u64 {
        if self.ahead_id < entry.index && !(entry.is_batch && self.find(entry.index).is_ok()) {
            return entry.index;
        }
        self.ahead_id = self.ahead_id.max(entry.index).saturating_add(1);
        self.ahead_id
    }

    fn find(&self, id: u64) -> Result<Pending, Rejection> {
        self.pending.values().find(|it| it.id == id).copied().ok_or(Rejection::NoSuchPendingAction)
    }
}

/// Whether one period is shorter than another. `None` is forever.
pub(crate) fn is_shorter(new_us: Option<u64>, old_us: Option<u64>) -> bool {
    new_us.unwrap_or(u64::MAX) < old_us.unwrap_or(u64::MAX)
}

/// Validates an undo period.
///
/// # Errors
/// [`Rejection::UndoWithinInvalid`].
pub const fn check_undo_within(within_us: u64) -> Result<(), Rejection> {
    if within_us <= UNDO_WITHIN_US_MAX { Ok(()) } else { Err(Rejection::UndoWithinInvalid) }
}

impl State {
    /// The undo period in microseconds. 0 means that there is none.
    #[must_use]
    pub const fn undo_within_us(&self) -> u64 {
        self.undo.within_us
    }

    pub(crate) fn set_undo_within(
        &mut self,
        entry: Entry,
        by: AccountId,
        within_us: u64,
    ) -> Result<(), Rejection> {
        self.check_permission(by, Permission::SetUndoPeriod)?;
        check_undo_within(within_us)?;
        let has_nothing_to_lose = self.has_safe_defaults() && !self.has_content();
        let is_destructive = within_us < self.undo.within_us && !has_nothing_to_lose;
        self.perform_or_delay(entry, by, Delayed::UndoPeriod { within_us }, is_destructive);
        Ok(())
    }

    /// Whether a destructive action on this subject would have to wait.
    const fn delays(&self, subject: Subject) -> bool {
        self.undo.within_us > 0 || self.waits_for_hold(subject)
    }

    const fn waits_for_hold(&self, subject: Subject) -> bool {
        matches!(subject, Subject::Channel(_) | Subject::Account(_)) && self.keeps_content()
    }

    /// Checks that the deletion of this account can be pending. It never skips its period for lack of room.
    pub(crate) fn check_deleted_accounts(&self, account: AccountId) -> Result<(), Rejection> {
        let others = self.deleted_accounts().filter(|it| *it != account);
        (others.count() < DELETED_ACCOUNTS_MAX).ok_or(Rejection::TooManyDeletedAccounts)
    }

    fn deleted_accounts(&self) -> impl Iterator<Item = AccountId> {
        let from = self.undo.pending.after(Bound::Included(&Subject::Account(AccountId(0))));
        from.map_while(|(subject, _)| subject.account())
    }

    /// Delays a destructive action if it must wait. Otherwise performs it, and returns its event.
    pub(crate) fn perform_or_delay(
        &mut self,
        entry: Entry,
        by: AccountId,
        action: Delayed,
        is_destructive: bool,
    ) -> Option<Event> {
        let subject = action.subject();
        if !is_destructive || !self.delays(subject) {
            return self.perform(entry, action);
        }
        // A script that sets the same value every day must not postpone it forever.
        if self.undo.pending.get(&subject).is_none_or(|pending| pending.action != action) {
            // The postponement of an uncertain period may be only its length, so an earlier clock does not count.
            let since_us =
                self.uncertain_since_us().unwrap_or(0).min(entry.time_us).min(STAMP_US_MAX);
            let due_us = entry.clock_us.max(since_us) + self.undo.within_us;
            let id = self.undo.take_id(entry);
            let period = self
                .uptime()
                .map(|_| Period { since_us: entry.time_us, length_us: self.undo.within_us });
            self.undo.pending.insert(subject, Pending { id, by, due_us, action, period });
        }
        None
    }

    fn perform(&mut self, entry: Entry, action: Delayed) -> Option<Event> {
        self.undo.withdraw(action.subject());
        match action {
            Delayed::DeleteChannel { channel, .. } => {
                self.take_former_members(channel);
                self.release_abandoned(channel);
                self.purge_channel(channel);
            }
            Delayed::ChannelRetention { channel, keep, is_capped } => {
                self.store_channel_retention(channel, keep, is_capped);
            }
            Delayed::TeamRetention { within_us } => self.settings.retention_us = Some(within_us),
            Delayed::FileRetention { within_us } => {
                self.files.limits.keep = FileRetention::For { within_us };
            }
            Delayed::UndoPeriod { within_us } => self.undo.within_us = within_us,
            Delayed::EndLegalHold => {
                self.legal_hold.is_on = false;
                return Some(Event::TeamChanged { index: entry.index });
            }
            Delayed::DeleteAccount { account, erase_messages } => {
                return self.remove_account(entry, account, erase_messages).ok()?.1;
            }
        }
        self.channel_event(entry, action)
    }

    /// Withdraws a pending action. A deleted channel returns, under `name` if there is one.
    pub(crate) fn undo(
        &mut self,
        entry: Entry,
        by: AccountId,
        id: u64,
        name: Option<&str>,
    ) -> ExecResult {
        let pending @ Pending { action, .. } = self.visible_pending(by, id)?;
        let subject = action.subject();
        self.check_may_undo(by, subject)?;
        let (is_abandoned, is_own) = (self.is_abandoned(subject), self.is_last_leaver(by, subject));
        let heir = self.needs_heir(&pending).then_some((entry, by));
        if let Delayed::DeleteChannel { channel, private, is_default } = action {
            self.restore_channel(channel, name, (private, is_default), heir)?;
            if is_abandoned {
                self.record_members(entry, channel);
            }
        } else if name.is_some() {
            return Err(Rejection::NameInvalid);
        }
        self.undo.withdraw(subject);
        // Admins do not learn of a leaver's own undo, and a member must not be able to flood the audit log.
        if heir.is_some() {
            self.audit(entry, by, AuditAction::ChannelTakenOver { account: pending.by });
        } else if !is_own {
            self.audit_ending(entry, by, subject, false);
        }
        Ok((CommandResponse::SettingChanged, self.channel_event(entry, action)))
    }

    /// The pending actions that this account has requested, except deleted channels.
    pub(crate) fn changes_by(&self, account: AccountId) -> Vec<Subject> {
        let own = self.undo.pending.iter().filter(|(_, it)| it.by == account).map(|(it, _)| *it);
        own.filter(|it| self.has_safe_defaults() && !matches!(it, Subject::Channel(_))).collect()
    }

    /// Withdraws the pending change of a setting if its author could no longer make it. A team that gets rid of a thief
    /// or a hostile moderator must not lose its messages a week later.
    pub(crate) fn withdraw_if_unauthorized(&mut self, subject: Subject) {
        let by = self.undo.pending.get(&subject).filter(|_| self.has_safe_defaults());
        if by.is_some_and(|it| {
            !self.is_active(it.by) || self.check_may_undo(it.by, subject).is_err()
        }) {
            self.undo.withdraw(subject);
        }
    }

    /// Ends the period of an action early. Nodes propose this only while writes are refused for lack of space.
    pub(crate) fn discard(
        &mut self,
        entry: Entry,
        by: AccountId,
        id: u64,
        password_generation: u32,
    ) -> ExecResult {
        let action = self.visible_pending(by, id)?.action;
        // A stolen account must not be able to skip the end of a hold, or to lower the period for every later action.
        if self.account_known(by).role != Role::Owner || !action.subject().deletes() {
            return Err(Rejection::NotAllowed);
        }
        // During a hold, no discard would free any space.
        self.check_no_legal_hold()?;
        self.check_generation(by, password_generation)?;
        self.audit_ending(entry, by, action.subject(), true);
        Ok((CommandResponse::SettingChanged, self.perform(entry, action)))
    }

    /// Whether an action's period has ended. A confirmed date ends none.
    fn is_undo_over(&self, pending: &Pending, time: ExpiryTime) -> bool {
        if self.waits_for_hold(pending.action.subject()) {
            return false;
        }
        if let Some(period) = pending.period {
            return self.uptime.has_ended(period, time.unlogged_us);
        }
        pending.due_us <= time.date_us && self.uncertain_since_us().is_none()
    }

    /// Performs an action whose period has ended.
    pub(crate) fn end_undo_period(&mut self, entry: Entry, id: u64) -> ExecResult {
        let pending @ Pending { action, .. } = self.undo.find(id)?;
        if self.undo.is_restored || !self.is_undo_over(&pending, entry.clock_us.into()) {
            return Err(Rejection::TimeInvalid);
        }
        Ok((CommandResponse::SettingChanged, self.perform(entry, action)))
    }

    /// Gives every action in a restored cluster a whole period again.
    pub(crate) fn restart_undo_periods(&mut self, entry: Entry) -> Result<(), Rejection> {
        self.undo.is_restored.ok_or(Rejection::NoSuchPendingAction)?;
        let earliest_us = entry.clock_us + self.undo.within_us;
        self.undo.postpone(|due_us| due_us.max(earliest_us));
        self.undo.change_all(|it| {
            it.period = it.period.map(|old| Period { since_us: entry.time_us, ..old });
        });
        self.undo.is_restored = false;
        Ok(())
    }

    fn audit_ending(&mut self, entry: Entry, by: AccountId, subject: Subject, discarded: bool) {
        let action = AuditAction::UndoPeriodEnded { subject, discarded };
        if let Subject::ChannelRetention(id) = subject {
            self.audit_in(entry, by, id, action);
        } else {
            self.audit(entry, by, action);
        }
    }

    /// The event for the action's channel, if that exists now.
    fn channel_event(&self, entry: Entry, action: Delayed) -> Option<Event> {
        let conversation = action.subject().channel().filter(|id| self.has_conversation(*id))?;
        Some(Event::Channel { index: entry.index, conversation })
    }
}

impl Subject {
    pub(crate) const fn channel(self) -> Option<ConversationId> {
        match self {
            Self::Channel(id) | Self::ChannelRetention(id) => Some(id),
            Self::TeamRetention
            | Self::FileRetention
            | Self::UndoPeriod
            | Self::LegalHold
            | Self::Account(_) => None,
        }
    }

    pub(crate) const fn account(self) -> Option<AccountId> {
        if let Self::Account(account) = self { Some(account) } else { None }
    }

    const fn is_retention(self) -> bool {
        matches!(self, Self::ChannelRetention(_) | Self::TeamRetention | Self::FileRetention)
    }

    /// Whether the action makes content unreadable, which is then erased.
    #[must_use]
    pub const fn deletes(self) -> bool {
        self.is_retention() || matches!(self, Self::Channel(_) | Self::Account(_))
    }
}
