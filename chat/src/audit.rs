//! The audit log: the newest administrative actions, for admins and owners to read.
//!
//! A record's id is the index of its entry, or the next free number: a batch has a record for each part, so ids can be
//! ahead of the log for a while.

mod action;
mod view;

use alloc::collections::BTreeMap;
use core::ops::Bound;

use serde::{Deserialize, Serialize};

pub use self::{
    action::{AuditAction, BotChange, ChannelChange, GroupChange, ImportChange},
    view::AuditView,
};
use crate::{
    accounts::Role,
    apply::Entry,
    batch::PARTS_MAX,
    checkpoint::section::{Section, all, item},
    conversations::Kind,
    id::{AccountId, ConversationId},
    limits::{LEVEL_7, LEVEL_17, LEVEL_18, shrinkable},
    name::Name,
    rejection::Rejection,
    state::State,
    undo::Subject,
};

/// Audit log entries. The newest are kept.
pub const AUDIT_MAX: usize = shrinkable(10_000);
/// Channel moderation and token entries of one account with the member role: its share of [`AUDIT_MAX`].
pub const AUDIT_PER_MEMBER_MAX: usize = shrinkable(1_000);
/// Entries that no user caused, such as scheduled backups: their share of [`AUDIT_MAX`].
pub const AUDIT_SCHEDULED_BACKUPS_MAX: usize = shrinkable(1_000);

/// The actor of an entry that no user caused. No account has this id, because the log starts at index 1.
pub(crate) const NO_ACCOUNT: AccountId = AccountId(0);

/// An audit log entry.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct AuditEntry {
    pub(crate) by: AccountId,
    pub(crate) time_us: u64,
    pub(crate) action: AuditAction,
}

impl State {
    /// The time of the oldest entry in the audit log. The team has existed at least since then.
    #[must_use]
    pub fn oldest_audit_us(&self) -> Option<u64> {
        self.audit.values().next().map(|entry| entry.time_us)
    }

    pub(crate) fn audit(&mut self, entry: Entry, by: AccountId, action: AuditAction) {
        let is_member = self.account_known(by).role == Role::Member;
        if self.level >= LEVEL_7 && is_member && action.is_open_to_members() {
            self.trim_audit(AUDIT_PER_MEMBER_MAX, |it| {
                it.by == by && it.action.is_open_to_members()
            });
        }
        self.append_audit(entry, by, action);
    }

    /// Records a backup, unless it is already recorded because its command was retried.
    pub(crate) fn audit_backup(
        &mut self,
        entry: Entry,
        by: Option<AccountId>,
        node: u64,
        index: u64,
    ) -> Result<(), Rejection> {
        if by.is_some_and(|by| self.accounts.get(by).is_none()) {
            return Err(Rejection::SessionEnded);
        }
        let (by, action) = (by.unwrap_or(NO_ACCOUNT), AuditAction::BackupTaken { node, index });
        let mut since = self.audit.iter().rev().take_while(|(at, _)| **at > index);
        if since.any(|(_, it)| it.by == by && it.action == action) {
            return Ok(());
        }
        drop(since);
        if by == NO_ACCOUNT {
            self.audit_system(entry, action);
        } else {
            self.append_audit(entry, by, action);
        }
        Ok(())
    }

    /// Records an action that no user caused.
    pub(crate) fn audit_system(&mut self, entry: Entry, action: AuditAction) {
        // A person has done these, so hourly entries must not displace them.
        let is_routine = |it: AuditAction| {
            !matches!(it, AuditAction::OffsiteSet { .. } | AuditAction::RescueOpened { .. })
        };
        if is_routine(action) {
            self.trim_audit(AUDIT_SCHEDULED_BACKUPS_MAX, |it| {
                it.by == NO_ACCOUNT && is_routine(it.action)
            });
        }
        self.append_audit(entry, NO_ACCOUNT, action);
    }

    /// Records an action in the audit log, unless the channel is private.
    pub(crate) fn audit_in(
        &mut self,
        entry: Entry,
        by: AccountId,
        id: ConversationId,
        action: AuditAction,
    ) {
        // A private channel is already deleted here if its last member was removed.
        let kind = self.conversations.get(&id).map(|conversation| &conversation.kind);
        if matches!(kind, Some(Kind::Channel(channel)) if !channel.private) {
            self.audit(entry, by, action);
        }
    }

    /// From level 19, records a change of a public channel under its current name. A command can make several.
    pub(crate) fn audit_channel(
        &mut self,
        entry: Entry,
        by: AccountId,
        id: ConversationId,
        change: ChannelChange,
    ) {
        let Some(channel) = self.channel_at(id).filter(|_| self.has_safe_defaults()) else {
            return;
        };
        let action = AuditAction::ChannelChanged {
            conversation: id,
            name: Name::new(&channel.name),
            change,
        };
        self.audit_in(Entry { is_batch: true, ..entry }, by, id, action);
    }

    /// The id of the entry's next record. Any command but a batch keeps only its last record.
    pub(crate) fn next_audit_id(&self, entry: Entry) -> u64 {
        let Some((&id, last)) = self.audit.last() else { return entry.index };
        let is_kept = entry.is_batch || last.time_us != entry.time_us;
        entry.index.max(id.saturating_add(is_kept.into()))
    }

    /// Whether the undo at `index`, or a later one, has restored this deleted channel.
    #[must_use]
    pub fn was_restored_since(&self, channel: ConversationId, index: u64) -> bool {
        let restored =
            AuditAction::UndoPeriodEnded { subject: Subject::Channel(channel), discarded: false };
        // The audit log does not name an abandoned channel.
        self.tombstones.members_at(index).next().is_some()
            || self.audit.after(Bound::Included(&index)).any(|(_, it)| it.action == restored)
    }

    /// Appends to the audit log, and evicts the oldest entry if it is full.
    fn append_audit(&mut self, entry: Entry, by: AccountId, action: AuditAction) {
        self.audit
            .insert(self.next_audit_id(entry), AuditEntry { by, time_us: entry.time_us, action });
        if self.audit.len() <= AUDIT_MAX {
            return;
        }
        let Some((index, evicted)) = self.audit.pop_first() else { return };
        self.team_names.audited.remove(&index);
        self.audited_exports.remove(&index);
        // A restored channel may have been deleted again. That record and its event still need the name.
        if let AuditAction::ChannelDeleted { conversation } = evicted.action
            && (self.level < LEVEL_18 || self.audit.values().all(|it| it.action != evicted.action))
        {
            self.tombstones.names.remove(&conversation);
        }
    }

    /// Evicts the oldest of the selected entries if they have used their share of the audit log.
    fn trim_audit(&mut self, share: usize, is_selected: impl Fn(&AuditEntry) -> bool) {
        let selected = self.audit.iter().filter(|(_, it)| is_selected(it));
        let mut indexes = selected.map(|(index, _)| *index);
        if let Some(oldest) = indexes.next()
            && 1 + indexes.count() >= share
        {
            self.audit.remove(&oldest);
        }
    }

    /// The index from which no action of an account can have been trimmed. A full log, or a member's full share of it,
    /// may have lost entries before its oldest one.
    pub(crate) fn audit_complete_from(&self) -> u64 {
        let oldest = self.audit.keys().next().filter(|_| self.audit.len() >= AUDIT_MAX);
        let mut shares = BTreeMap::new();
        for (index, audited) in self.audit.iter().filter(|(_, it)| it.action.is_open_to_members()) {
            shares.entry(audited.by).or_insert((index, 0)).1 += 1;
        }
        let full = shares.into_values().filter(|(_, count)| *count >= AUDIT_PER_MEMBER_MAX);
        full.map(|(first, _)| first).chain(oldest).max().copied().unwrap_or(0)
    }
}

pub(crate) const AUDIT: Section = Section {
    tag: 4,
    name: "audit",
    items: |state| all(state.audit.iter()),
    load: |state, bytes| {
        let (index, audited) = item::<(u64, AuditEntry)>(bytes)?;
        state.audit.push(index, audited).ok()
    },
    check: |state, policy| {
        policy.limit(state.audit.len(), AUDIT_MAX);
        let per_entry = if state.reached_level >= Some(LEVEL_17) { PARTS_MAX as u64 } else { 1 };
        for &id in state.audit.keys() {
            policy.require(id, "future_index", id <= state.applied().saturating_mul(per_entry));
        }
    },
};
