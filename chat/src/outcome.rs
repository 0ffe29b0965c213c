//! The result of a command: a response for the sender, and an event for subscribers.
//!
//! Both are deterministic and equal on every node. The running hash covers the outcome.

use serde::{Deserialize, Serialize};

use crate::{
    accounts::Role,
    id::{AccountId, ConversationId, FileId, InviteId, MessageId, SessionId},
    import::ImportId,
    push::SubscriptionId,
    rejection::Rejection,
};

/// An accepted or rejected command.
pub type Outcome = Result<Accepted, Rejection>;

/// The whole result of one entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Applied {
    /// For the sender.
    pub outcome: Outcome,
    /// For the subscribers who may see it ([`State::sees`](crate::State::sees)). A rejection, a
    /// repeated request and a command that changed nothing have none.
    pub event: Option<Event>,
}

/// The accounts that an entry may affect. No other account has a new event or an ended session.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AffectedAccounts {
    /// No account.
    Nobody,
    /// These two accounts, or the same one twice.
    Only([AccountId; 2]),
    /// Perhaps everyone.
    Everyone,
}

/// The accounts that may receive an event.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Audience {
    /// This account's own devices.
    Account(AccountId),
    /// This account, while it is in the conversation.
    Member(ConversationId, AccountId),
    /// The members of the conversation.
    Members(ConversationId),
    /// Those of the members who can still read the message at this `seq`.
    Readers(ConversationId, u64),
    /// The members of the channel, and this account though it may have left, as well as the bots that have left with it.
    MembersAnd(ConversationId, AccountId),
    /// Everyone who can see the channel.
    Viewers(ConversationId),
    /// The accounts that were members of the channel deleted at this index.
    FormerMembers(u64),
    /// Every account that is not deleted.
    Everyone,
}

/// An accepted command.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Accepted {
    /// The response to the command.
    pub response: CommandResponse,
    /// Whether this is a retry: an earlier entry with this request id took effect, and this one did not.
    pub repeated: bool,
}

/// The response to an accepted command. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum CommandResponse {
    /// An account was made. The command's token opens the session, for a retry too.
    Registered {
        /// The new account.
        account: AccountId,
        /// Its role: owner for the owner's token.
        role: Role,
        /// Its first session.
        session: SessionId,
        /// The session's expiry, in microseconds of log time.
        expires_us: u64,
    },
    /// A session was opened. The command's token opens it, for a retry too.
    LoggedIn {
        /// The session's account.
        account: AccountId,
        /// The session.
        session: SessionId,
        /// The expiry, in microseconds of log time.
        expires_us: u64,
    },
    /// The session has ended.
    LoggedOut {
        /// The session.
        session: SessionId,
    },
    /// The channel exists and its creator is a member.
    ChannelCreated {
        /// The channel.
        conversation: ConversationId,
    },
    /// The caller is a member.
    Joined {
        /// The channel.
        conversation: ConversationId,
    },
    /// The account is not a member.
    Left {
        /// The channel.
        conversation: ConversationId,
    },
    /// The added user is a member.
    Invited {
        /// The channel.
        conversation: ConversationId,
        /// The new member.
        account: AccountId,
    },
    /// The message is in the log.
    Sent {
        /// The conversation.
        conversation: ConversationId,
        /// The sequence number in the conversation, from 1.
        seq: u64,
        /// The message's id.
        id: MessageId,
        /// Its log time in microseconds since 1970.
        time_us: u64,
    },
    /// The read marker is at `upto`.
    Marked {
        /// The conversation.
        conversation: ConversationId,
        /// The new marker. It never passes the last message, and decreases only when marking unread.
        upto: u64,
    },
    /// The setting has the requested value.
    SettingChanged,
    /// The message was edited.
    Edited {
        /// The conversation.
        conversation: ConversationId,
        /// The sequence number in the conversation.
        seq: u64,
        /// The message's id.
        id: MessageId,
    },
    /// The message is deleted, or hidden for the caller.
    Deleted {
        /// The conversation.
        conversation: ConversationId,
        /// The sequence number in the conversation.
        seq: u64,
        /// The message's id.
        id: MessageId,
        /// Whether the message is only hidden for the caller.
        only_for_me: bool,
    },
    /// The password is changed, and the session of the command is the only one.
    PasswordSet,
    /// The account is deleted.
    AccountDeleted {
        /// The account.
        account: AccountId,
    },
    /// An access token was added. A retry's token works too.
    TokenOpened {
        /// The session.
        session: SessionId,
        /// The token's expiry, in microseconds of log time.
        expires_us: u64,
    },
    /// The session was renewed.
    SessionKept {
        /// The new expiry, in microseconds of log time.
        expires_us: u64,
    },
    /// An invite was created. A retry's token replaces the earlier one.
    InviteMade {
        /// The invite.
        invite: InviteId,
        /// The expiry, in microseconds of log time.
        expires_us: u64,
    },
    /// A password-reset link was created. A retry's token replaces the earlier one.
    ResetOpened {
        /// The account whose password the link sets.
        account: AccountId,
        /// The expiry, in microseconds of log time.
        expires_us: u64,
    },
    /// A reaction or pin was added or removed.
    Changed {
        /// The conversation.
        conversation: ConversationId,
        /// The sequence number in the conversation.
        seq: u64,
        /// The message's id.
        id: MessageId,
    },
    /// An upload was started.
    FileBegun {
        /// The file.
        file: FileId,
    },
    /// The chunk is stored.
    ChunkAdded {
        /// The file.
        file: FileId,
        /// The number of bytes received so far.
        upto: u64,
    },
    /// The channel was deleted, by an owner or, from level 19, because its last member has left.
    ChannelDeleted {
        /// The deleted channel.
        conversation: ConversationId,
    },
    /// An API token or incoming webhook was created. A retry's secret works too.
    TokenCreated {
        /// Its id.
        token: SessionId,
    },
    /// A push subscription was added or updated.
    Subscribed {
        /// Its id.
        subscription: SubscriptionId,
    },
    /// An import was begun or resumed.
    ImportBegun {
        /// The import.
        import: ImportId,
    },
    /// A step of an import was applied.
    StepApplied {
        /// Whether this entry holds the body of a readable message.
        has_body: bool,
    },
    /// Claim links were issued.
    ClaimLinksIssued {
        /// Their expiry, in microseconds of log time.
        expires_us: u64,
    },
    /// A scheduled message or a reminder was created, changed or ended.
    Scheduled {
        /// Its id.
        id: u64,
    },
    /// The account is not a member of the private channel, and some invites no longer add people to that.
    Removed {
        /// The channel.
        conversation: ConversationId,
        /// The number of those invites.
        invites: u32,
    },
}

/// A change that is delivered to subscribers. Its `index` is their cursor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Event {
    /// A message was sent.
    Message {
        /// The entry, and the message's id.
        index: u64,
        /// The conversation.
        conversation: ConversationId,
        /// The sequence number in the conversation.
        seq: u64,
    },
    /// A read marker moved. Delivered only to the account's own devices.
    Read {
        /// The log index.
        index: u64,
        /// The account whose marker moved.
        account: AccountId,
        /// The conversation.
        conversation: ConversationId,
        /// The new marker.
        upto: u64,
    },
    /// An account joined or left a channel.
    Member {
        /// The log index.
        index: u64,
        /// The channel.
        conversation: ConversationId,
        /// The account that joined or left.
        account: AccountId,
        /// The kind of change.
        change: Change,
    },
    /// A channel was made, or changed.
    Channel {
        /// The log index.
        index: u64,
        /// The channel.
        conversation: ConversationId,
    },
    /// A message was edited.
    Edited {
        /// The index of the entry, which holds the new body.
        index: u64,
        /// The conversation.
        conversation: ConversationId,
        /// The message's sequence number.
        seq: u64,
    },
    /// A message is deleted.
    Deleted {
        /// The log index.
        index: u64,
        /// The conversation.
        conversation: ConversationId,
        /// The message's sequence number.
        seq: u64,
        /// The account that hid the message, which alone receives the event. `None` if it is deleted for everyone.
        only_for: Option<AccountId>,
    },
    /// An account was deleted. It has left every channel, and its messages are attributed to a deleted user.
    AccountDeleted {
        /// The log index.
        index: u64,
        /// The account.
        account: AccountId,
        /// Whether its messages were deleted too.
        erased: bool,
    },
    /// An account was registered, suspended or unsuspended, or its role, profile or avatar changed.
    AccountChanged {
        /// The log index.
        index: u64,
        /// The account.
        account: AccountId,
    },
    /// An account got another username. It may have changed in other ways too.
    AccountRenamed {
        /// The log index.
        index: u64,
        /// The account.
        account: AccountId,
    },
    /// A preference changed. Delivered only to the account's own devices.
    Preference {
        /// The log index.
        index: u64,
        /// The account.
        account: AccountId,
    },
    /// Retention deleted messages.
    Expired {
        /// The log index.
        index: u64,
        /// The conversation.
        conversation: ConversationId,
        /// All up to this `seq`.
        upto: u64,
    },
    /// An account added or removed a reaction.
    Reaction {
        /// The log index.
        index: u64,
        /// The conversation.
        conversation: ConversationId,
        /// The message's sequence number.
        seq: u64,
        /// The account that reacted.
        account: AccountId,
    },
    /// A message was pinned or unpinned.
    Pins {
        /// The log index.
        index: u64,
        /// The conversation.
        conversation: ConversationId,
    },
    /// An account's saved messages changed. Delivered only to its own devices.
    Saved {
        /// The log index.
        index: u64,
        /// The account that saved it.
        account: AccountId,
    },
    /// A custom emoji was added, replaced or removed.
    Emoji {
        /// The log index.
        index: u64,
    },
    /// A channel was deleted, by an owner or because its last member left. The command has its name.
    ChannelDeleted {
        /// The log index.
        index: u64,
        /// The deleted channel.
        conversation: ConversationId,
        /// Whether only its members receive the event.
        private: bool,
    },
    /// An account followed, unfollowed or read a thread. Delivered only to its own devices.
    Thread {
        /// The log index.
        index: u64,
        /// The account.
        account: AccountId,
        /// The conversation.
        conversation: ConversationId,
        /// The sequence number of the thread's root.
        seq: u64,
    },
    /// An account marked everything as read. Delivered only to its own devices.
    ReadAll {
        /// The log index.
        index: u64,
        /// The account.
        account: AccountId,
    },
    /// The link previews of a message changed.
    Previews {
        /// The entry.
        index: u64,
        /// The conversation.
        conversation: ConversationId,
        /// The message.
        seq: u64,
    },
    /// The team was renamed, or got another URL for calls.
    TeamChanged {
        /// The log index.
        index: u64,
    },
    /// An existing account joined the channels of an invite. Subscribers receive it as the membership events from
    /// [`State::invite_joins`](crate::State::invite_joins) that they may see.
    InviteAccepted {
        /// The log index.
        index: u64,
        /// The account.
        account: AccountId,
    },
    /// An import was finished or abandoned. Its accounts, conversations and messages had no events of their own.
    ImportEnded {
        /// The log index.
        index: u64,
    },
    /// An account's scheduled items changed, other than by the posting of a message.
    Scheduled {
        /// The entry.
        index: u64,
        /// The author.
        account: AccountId,
    },
    /// An account closed or reopened a DM. Delivered only to its own devices.
    Closed {
        /// The log index.
        index: u64,
        /// The account.
        account: AccountId,
        /// The conversation.
        conversation: ConversationId,
        /// True if it was closed, false if it was reopened.
        closed: bool,
    },
    /// A public channel was made private. Members receive it as a change of the channel. Anyone else may receive it
    /// only on a connection that was open at that time, because it names the channel.
    MadePrivate {
        /// The log index.
        index: u64,
        /// The channel.
        conversation: ConversationId,
    },
}

/// A membership change.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Change {
    /// The account joined.
    Joined,
    /// The account left.
    Left,
}

impl Event {
    /// The index of the entry: a subscriber's cursor once it has seen this.
    #[must_use]
    pub const fn index(&self) -> u64 {
        match *self {
            Self::Message { index, .. }
            | Self::Read { index, .. }
            | Self::Member { index, .. }
            | Self::Channel { index, .. }
            | Self::Edited { index, .. }
            | Self::Deleted { index, .. }
            | Self::AccountDeleted { index, .. }
            | Self::AccountChanged { index, .. }
            | Self::AccountRenamed { index, .. }
            | Self::Preference { index, .. }
            | Self::Expired { index, .. }
            | Self::Reaction { index, .. }
            | Self::Pins { index, .. }
            | Self::Previews { index, .. }
            | Self::Scheduled { index, .. }
            | Self::Closed { index, .. }
            | Self::MadePrivate { index, .. }
            | Self::Saved { index, .. }
            | Self::ChannelDeleted { index, .. }
            | Self::Thread { index, .. }
            | Self::ReadAll { index, .. }
            | Self::TeamChanged { index }
            | Self::ImportEnded { index }
            | Self::InviteAccepted { index, .. }
            | Self::Emoji { index } => index,
        }
    }

    pub(crate) const fn audience(&self) -> Audience {
        match *self {
            Self::Read { account, .. }
            | Self::Preference { account, .. }
            | Self::ReadAll { account, .. }
            | Self::Scheduled { account, .. }
            | Self::Saved { account, .. } => Audience::Account(account),
            Self::Thread { conversation, account, .. }
            | Self::Closed { conversation, account, .. }
            | Self::Deleted { conversation, only_for: Some(account), .. } => {
                Audience::Member(conversation, account)
            }
            Self::Message { conversation, .. }
            | Self::Deleted { conversation, only_for: None, .. }
            | Self::Expired { conversation, .. }
            | Self::Pins { conversation, .. } => Audience::Members(conversation),
            Self::Edited { conversation, seq, .. }
            | Self::Reaction { conversation, seq, .. }
            | Self::Previews { conversation, seq, .. } => Audience::Readers(conversation, seq),
            Self::Member { conversation, account, .. } => {
                Audience::MembersAnd(conversation, account)
            }
            Self::Channel { conversation, .. } => Audience::Viewers(conversation),
            Self::ChannelDeleted { index, private: true, .. } => Audience::FormerMembers(index),
            Self::ChannelDeleted { private: false, .. }
            | Self::MadePrivate { .. }
            | Self::AccountDeleted { .. }
            | Self::AccountChanged { .. }
            | Self::AccountRenamed { .. }
            | Self::TeamChanged { .. }
            | Self::InviteAccepted { .. }
            | Self::ImportEnded { .. }
            | Self::Emoji { .. } => Audience::Everyone,
        }
    }

    /// The conversation and `seq` of the message that was sent, edited or deleted.
    #[must_use]
    pub const fn message(&self) -> Option<(ConversationId, u64)> {
        match *self {
            Self::Message { conversation, seq, .. }
            | Self::Edited { conversation, seq, .. }
            | Self::Deleted { conversation, seq, .. } => Some((conversation, seq)),
            Self::Read { .. }
            | Self::Member { .. }
            | Self::Channel { .. }
            | Self::AccountDeleted { .. }
            | Self::AccountChanged { .. }
            | Self::AccountRenamed { .. }
            | Self::Preference { .. }
            | Self::Expired { .. }
            | Self::Reaction { .. }
            | Self::Pins { .. }
            | Self::Previews { .. }
            | Self::Scheduled { .. }
            | Self::Closed { .. }
            | Self::MadePrivate { .. }
            | Self::Saved { .. }
            | Self::ChannelDeleted { .. }
            | Self::Thread { .. }
            | Self::ReadAll { .. }
            | Self::TeamChanged { .. }
            | Self::InviteAccepted { .. }
            | Self::ImportEnded { .. }
            | Self::Emoji { .. } => None,
        }
    }
}
