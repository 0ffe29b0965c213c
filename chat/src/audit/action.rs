//! The actions that the audit log records. None holds a text that erasure would have to reach.

use serde::{Deserialize, Serialize};

use crate::{
    accounts::{Role, registration::Registration},
    files::FileLimits,
    id::{AccountId, ConversationId, InviteId, MessageId, SessionId},
    name::Name,
    retention::RetentionPolicy,
    settings::Setting,
    undo::Subject,
};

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
    /// Below level 19, a public channel was renamed, archived, or the like.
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
    /// Below level 19, a user group was created, changed or deleted.
    UserGroup {
        /// The group.
        group: AccountId,
        /// Whether it was deleted.
        deleted: bool,
    },
    /// Below level 19, a public channel's retention was set, perhaps together with other settings.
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
    /// The URL for calls was set, or below level 19 removed.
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
    /// A public channel was created or changed.
    ChannelChanged {
        /// The channel.
        conversation: ConversationId,
        /// Its name at that time, and for a rename the former one.
        name: Name,
        /// The change.
        change: ChannelChange,
    },
    /// A user group was created, changed or deleted.
    UserGroupChanged {
        /// Its name.
        name: Name,
        /// The change.
        change: GroupChange,
    },
    /// The URL for calls was removed.
    CallUrlRemoved,
    /// A person was offboarded.
    Offboarded {
        /// Their account.
        account: AccountId,
        /// The new manager of their bots, and the number of those.
        transfer: Option<(AccountId, u32)>,
    },
    /// An owner deleted a suspended account.
    AccountDeleted {
        /// The account.
        account: AccountId,
        /// Whether its messages are erased too.
        erase_messages: bool,
    },
}

/// A change to a public channel. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ChannelChange {
    /// It was created.
    Created,
    /// It got this name.
    Renamed(Name),
    /// Its title changed.
    Title,
    /// Its topic changed.
    Topic,
    /// It was archived or unarchived.
    Archived(bool),
    /// It became a default channel, or stopped being one.
    Default(bool),
    /// It became an announcement channel, or stopped being one.
    Announcement(bool),
    /// Its retention was set.
    Retention(RetentionPolicy),
    /// A moderator was added or removed.
    Moderator {
        /// The moderator.
        account: AccountId,
        /// True if they were added.
        is_added: bool,
    },
    /// A repeating message of this account was stopped.
    RepeatStopped(AccountId),
}

/// A change to a user group. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum GroupChange {
    /// It was created.
    Created,
    /// Its members were replaced.
    Members {
        /// The number of new members.
        added: u32,
        /// The number of former members.
        removed: u32,
    },
    /// The bot that may replace its members was set or removed.
    Bot,
    /// It was deleted.
    Deleted,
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
    /// Below level 19, a slash command was added or replaced.
    CommandSet,
    /// Below level 19, a slash command was removed.
    CommandRemoved,
    /// A slash command was added, replaced or removed.
    Command {
        /// Its name.
        name: Name,
        /// Whether it was removed.
        removed: bool,
    },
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
                | Self::ChannelChanged { .. }
                | Self::UserGroupChanged { .. }
                | Self::UndoPeriodEnded { subject: Subject::ChannelRetention(_), .. }
        )
    }

    /// The public channel whose name at that time this action has stored.
    pub(super) const fn named_channel(self) -> Option<(ConversationId, Name)> {
        if let Self::MadePrivate { conversation, name }
        | Self::ChannelChanged { conversation, name, .. } = self
        {
            Some((conversation, name))
        } else {
            None
        }
    }

    /// The new manager of the bots that it has transferred.
    pub(super) const fn manager(self) -> Option<AccountId> {
        if let Self::Bot { change: BotChange::Transferred { manager }, .. }
        | Self::Offboarded { transfer: Some((manager, _)), .. } = self
        {
            Some(manager)
        } else {
            None
        }
    }

    /// The affected account and channel.
    pub(super) const fn affected(self) -> (Option<AccountId>, Option<ConversationId>) {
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
            | Self::Offboarded { account, .. }
            | Self::AccountDeleted { account, .. }
            | Self::ChannelTakenOver { account }
            | Self::ResetRevoked { account }
            | Self::SecondFactorRemoved { account }
            | Self::Bot { bot: account, .. }
            | Self::Token { account, .. }
            | Self::UserGroup { group: account, .. }
            | Self::EmojiRemoved { account } => (Some(account), None),
            Self::UndoPeriodEnded { subject, .. } => (subject.account(), subject.channel()),
            Self::ChannelChanged {
                conversation,
                change:
                    ChannelChange::Moderator { account, .. } | ChannelChange::RepeatStopped(account),
                ..
            } => (Some(account), Some(conversation)),
            Self::Hook { bot, conversation, .. } => (Some(bot), conversation),
            Self::ChannelSet { conversation }
            | Self::ChannelRetentionSet { conversation, .. }
            | Self::ChannelDeleted { conversation }
            | Self::MadePrivate { conversation, .. }
            | Self::ChannelChanged { conversation, .. }
            | Self::MessageRemoved { conversation, .. } => (None, Some(conversation)),
            Self::MemberRemoved { conversation, account } => (Some(account), Some(conversation)),
            Self::InviteMade { .. }
            | Self::InviteRevoked { .. }
            | Self::RegistrationSet { .. }
            | Self::Set(_)
            | Self::TeamRenamed
            | Self::CallUrlSet
            | Self::CallUrlRemoved
            | Self::UserGroupChanged { .. }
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
