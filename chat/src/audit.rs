//! The audit log: the newest administrative actions, for admins and owners to read.
//!
//! A record's id is the index of its entry, or the next free number: a batch has a record for each part, so ids can be
//! ahead of the log for a while.

mod view;

use alloc::collections::BTreeMap;
use core::ops::Bound;

use serde::{Deserialize, Serialize};

pub use self::view::AuditView;
use crate::{
    accounts::{Role, registration::Registration},
    apply::Entry,
    batch::PARTS_MAX,
    checkpoint::section::{Section, all, item},
    conversations::Kind,
    files::FileLimits,
    id::{AccountId, ConversationId, InviteId, MessageId, SessionId},
    limits::{LEVEL_7, LEVEL_17, LEVEL_18, shrinkable},
    name::Name,
    rejection::Rejection,
    retention::RetentionPolicy,
    settings::Setting,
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

/// An action in the audit log. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum AuditAction {
    /// An account's role was changed.
    RoleSet {
        /// The account whose role was set.
        account: AccountId,
        /// The new role.
        role: Role,
    },
    /// An account was suspended or unsuspended.
    Suspended {
        /// The account.
        account: AccountId,
        /// True for suspension, false for unsuspension.
        suspended: bool,
    },
    /// A password-reset link was created.
    ResetOpened {
        /// The account that the link is for.
        account: AccountId,
    },
    /// An invite was made.
    InviteMade {
        /// The invite.
        invite: InviteId,
    },
    /// An invite was revoked.
    InviteRevoked {
        /// The invite.
        invite: InviteId,
    },
    /// The registration policy was changed.
    RegistrationSet {
        /// The new rule.
        registration: Registration,
    },
    /// The erasure deadline was changed.
    EraseWithinSet {
        /// In microseconds.
        within_us: u64,
    },
    /// A public channel was renamed, archived, or the like.
    ChannelSet {
        /// The channel.
        conversation: ConversationId,
    },
    /// A member was removed from a public channel.
    MemberRemoved {
        /// The channel.
        conversation: ConversationId,
        /// The member that was removed.
        account: AccountId,
    },
    /// Someone else's message was deleted from a public channel.
    MessageRemoved {
        /// The channel.
        conversation: ConversationId,
        /// The message.
        message: MessageId,
    },
    /// A team-wide setting was changed.
    Set(Setting),
    /// The file limits or file retention were changed.
    FileLimitsSet {
        /// All limits after the change.
        limits: FileLimits,
    },
    /// Someone else's custom emoji was removed.
    EmojiRemoved {
        /// The account that had added it.
        account: AccountId,
    },
    /// A password-reset link was revoked.
    ResetRevoked {
        /// The account that the link was for.
        account: AccountId,
    },
    /// An owner deleted a channel.
    ChannelDeleted {
        /// The deleted channel.
        conversation: ConversationId,
    },
    /// The team was renamed.
    TeamRenamed,
    /// A backup was taken, by an owner or on a schedule.
    BackupTaken {
        /// The node that wrote it.
        node: u64,
        /// The last entry that it covers.
        index: u64,
    },
    /// A bot, its outgoing webhook or one of its slash commands was changed.
    Bot {
        /// The bot.
        bot: AccountId,
        /// The change.
        change: BotChange,
    },
    /// An API token was created or revoked.
    Token {
        /// The account that it acts as.
        account: AccountId,
        /// The token.
        token: SessionId,
        /// True for its creation, false for its revocation.
        created: bool,
    },
    /// An incoming webhook was created or revoked.
    Hook {
        /// Its bot.
        bot: AccountId,
        /// The webhook.
        hook: SessionId,
        /// Its channel, if that is public.
        conversation: Option<ConversationId>,
        /// True for its creation, false for its revocation.
        created: bool,
    },
    /// Someone's second factor was removed, by an admin, or with a rescue code of a release up to 0.8.0.
    SecondFactorRemoved {
        /// The account.
        account: AccountId,
    },
    /// The rule for new accounts through single sign-on was changed.
    SsoSignupSet {
        /// Whether unknown people get an account.
        enabled: bool,
        /// Whether they must be in a group.
        by_group: bool,
    },
    /// An import was begun, resumed or ended.
    Import {
        /// The change.
        change: ImportChange,
    },
    /// Claim links for imported accounts were issued.
    ClaimLinksIssued {
        /// The number of links.
        count: u32,
    },
    /// The team's history was exported.
    Exported {
        /// Whether other people's private conversations were included.
        private: bool,
    },
    /// The secrets of other seal keys were dropped.
    SecretsDropped,
    /// A user group was created, changed or deleted.
    UserGroup {
        /// The group.
        group: AccountId,
        /// Whether it was deleted.
        deleted: bool,
    },
    /// A public channel's retention was set, perhaps together with other settings.
    ChannelRetentionSet {
        /// The channel.
        conversation: ConversationId,
        /// The new retention.
        keep: RetentionPolicy,
    },
    /// A pending action was undone or discarded before the end of its period.
    UndoPeriodEnded {
        /// The thing that it changes.
        subject: Subject,
        /// True if it took effect early, false if it was undone.
        discarded: bool,
    },
    /// The end of a guest's access was set or removed.
    GuestEndSet {
        /// The guest.
        account: AccountId,
        /// The time, in microseconds since 1970.
        until_us: Option<u64>,
    },
    /// The single sign-on provider refused an account at a recheck.
    SsoRefused {
        /// The account.
        account: AccountId,
    },
    /// An invite for guests was created.
    GuestInviteMade {
        /// The invite.
        invite: InviteId,
    },
    /// The URL for calls was set or removed.
    CallUrlSet,
    /// An owner made a public channel private.
    MadePrivate {
        /// The channel.
        conversation: ConversationId,
        /// Its name at that time. Admins must not learn a later one.
        name: Name,
    },
    /// Somebody on a node's host turned off-site backups on or off, or changed their setting.
    OffsiteSet {
        /// Whether they are on.
        enabled: bool,
    },
    /// A reset or claim link moved a single sign-on identity, and suspended its former account.
    IdentityMoved {
        /// The former account.
        from: AccountId,
        /// The link's account.
        to: AccountId,
    },
    /// An account got another username.
    UserRenamed {
        /// The account.
        account: AccountId,
        /// Its name before.
        from: Name,
        /// Its name after.
        to: Name,
    },
    /// A password-reset link was mailed at somebody else's request.
    ResetMailed {
        /// The account that the link is for.
        account: AccountId,
    },
    /// An owner restored a private channel whose last member's account is deleted, and became its only member.
    ChannelTakenOver {
        /// That deleted account.
        account: AccountId,
    },
    /// Somebody on a node's host created a rescue link.
    RescueOpened {
        /// The account that the link is for.
        account: AccountId,
    },
}

/// A change to an import. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ImportChange {
    /// It was begun.
    Begun,
    /// It was resumed.
    Resumed,
    /// Its last step was applied.
    Finished,
    /// It was ended early.
    Abandoned,
}

/// A change to a bot. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum BotChange {
    /// It was created.
    Created,
    /// It was deleted.
    Deleted,
    /// It was given another manager.
    Transferred {
        /// The new manager.
        manager: AccountId,
    },
    /// Its outgoing webhook was set.
    WebhookSet,
    /// Its outgoing webhook was removed.
    WebhookRemoved,
    /// Its outgoing webhook was paused or resumed.
    WebhookPaused {
        /// True if it was paused, false if it was resumed.
        paused: bool,
    },
    /// A slash command was added or replaced.
    CommandSet,
    /// A slash command was removed.
    CommandRemoved,
}

impl AuditAction {
    /// Whether an account with the member role can do this.
    pub(crate) const fn is_open_to_members(self) -> bool {
        matches!(
            self,
            Self::ChannelSet { .. }
                | Self::ChannelRetentionSet { .. }
                | Self::MemberRemoved { .. }
                | Self::MessageRemoved { .. }
                | Self::Token { .. }
                | Self::UserGroup { .. }
                | Self::UndoPeriodEnded { subject: Subject::ChannelRetention(_), .. }
        )
    }

    /// The affected account and channel.
    const fn affected(self) -> (Option<AccountId>, Option<ConversationId>) {
        match self {
            Self::RoleSet { account, .. }
            | Self::Suspended { account, .. }
            | Self::GuestEndSet { account, .. }
            | Self::SsoRefused { account }
            | Self::IdentityMoved { from: account, .. }
            | Self::UserRenamed { account, .. }
            | Self::ResetOpened { account }
            | Self::ResetMailed { account }
            | Self::RescueOpened { account }
            | Self::ChannelTakenOver { account }
            | Self::ResetRevoked { account }
            | Self::SecondFactorRemoved { account }
            | Self::Bot { bot: account, .. }
            | Self::Token { account, .. }
            | Self::UserGroup { group: account, .. }
            | Self::EmojiRemoved { account } => (Some(account), None),
            Self::UndoPeriodEnded { subject, .. } => (None, subject.channel()),
            Self::Hook { bot, conversation, .. } => (Some(bot), conversation),
            Self::ChannelSet { conversation }
            | Self::ChannelRetentionSet { conversation, .. }
            | Self::ChannelDeleted { conversation }
            | Self::MadePrivate { conversation, .. }
            | Self::MessageRemoved { conversation, .. } => (None, Some(conversation)),
            Self::MemberRemoved { conversation, account } => (Some(account), Some(conversation)),
            Self::InviteMade { .. }
            | Self::InviteRevoked { .. }
            | Self::RegistrationSet { .. }
            | Self::Set(_)
            | Self::TeamRenamed
            | Self::CallUrlSet
            | Self::GuestInviteMade { .. }
            | Self::SecretsDropped
            | Self::OffsiteSet { .. }
            | Self::SsoSignupSet { .. }
            | Self::BackupTaken { .. }
            | Self::Import { .. }
            | Self::ClaimLinksIssued { .. }
            | Self::Exported { .. }
            | Self::FileLimitsSet { .. }
            | Self::EraseWithinSet { .. } => (None, None),
        }
    }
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
