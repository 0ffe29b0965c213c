//! What a command came to: the answer to the sender, and the event for everyone else.
//!
//! Both are data of the fold: they are equal on every node, and the running hash covers the outcome.

use serde::{Deserialize, Serialize};

use crate::{
    account::Role,
    id::{AccountId, ConversationId, FileId, InviteId, MessageId, SessionId},
    rejection::Rejection,
};

/// Accepted or refused.
pub type Outcome = Result<Accepted, Rejection>;

/// The whole result of one entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Applied {
    /// For the sender.
    pub outcome: Outcome,
    /// For the subscribers who may see it ([`State::sees`](crate::State::sees)). A refusal, a
    /// repeated request and a command that changed nothing have none.
    pub event: Option<Event>,
}

/// The accounts that an entry may concern. All others have nothing new to look for: neither an event nor an
/// ended session of their own.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Concern {
    /// No account.
    Nobody,
    /// These two; the same twice when it is one.
    Only([AccountId; 2]),
    /// Perhaps everyone.
    Everyone,
}

/// The accounts that may hear of an event.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Audience {
    /// This account, for its own devices.
    Account(AccountId),
    /// This account, while it is in the conversation.
    Member(ConversationId, AccountId),
    /// The members of the conversation.
    Members(ConversationId),
    /// Those of the members who can still read the message at this `seq`.
    Readers(ConversationId, u64),
    /// The members of the channel, and this account though it may have left.
    MembersAnd(ConversationId, AccountId),
    /// All who may know that the channel exists.
    Onlookers(ConversationId),
    /// The accounts that were members of the channel deleted at this index.
    FormerMembers(u64),
    /// Every account that is not deleted.
    Everyone,
}

/// An accepted command.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Accepted {
    /// What was done.
    pub answer: Answer,
    /// It was done by an earlier entry under this request id; this entry did nothing.
    pub repeated: bool,
}

/// What was done. Later kinds are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Answer {
    /// An account was made. The command's token opens the session, for a retry too.
    Registered {
        /// The new account.
        account: AccountId,
        /// Its role: owner for the owner's token.
        role: Role,
        /// Its first session.
        session: SessionId,
        /// When the session ends, in microseconds of log time.
        expires_us: u64,
    },
    /// A session was opened. The command's token opens it, for a retry too.
    LoggedIn {
        /// The session's account.
        account: AccountId,
        /// The session.
        session: SessionId,
        /// When it ends, in microseconds of log time.
        expires_us: u64,
    },
    /// The session is no more.
    LoggedOut {
        /// Which one.
        session: SessionId,
    },
    /// The channel exists and its creator is a member.
    ChannelCreated {
        /// The channel.
        conversation: ConversationId,
    },
    /// One is a member.
    Joined {
        /// The channel.
        conversation: ConversationId,
    },
    /// One is no member.
    Left {
        /// The channel.
        conversation: ConversationId,
    },
    /// The other one is a member.
    Invited {
        /// The channel.
        conversation: ConversationId,
        /// The new member.
        account: AccountId,
    },
    /// The message is in the log.
    Sent {
        /// Where.
        conversation: ConversationId,
        /// Its place there, from 1.
        seq: u64,
        /// Its name.
        id: MessageId,
        /// Its log time in microseconds since 1970.
        time_us: u64,
    },
    /// The read mark stands at `upto`.
    Marked {
        /// Where.
        conversation: ConversationId,
        /// The mark after the command: never above the last message, and lower than before only when that was asked.
        upto: u64,
    },
    /// The setting has the wanted value.
    SettingChanged,
    /// The message has the wanted text.
    Edited {
        /// Where.
        conversation: ConversationId,
        /// Its place there.
        seq: u64,
        /// Its name.
        id: MessageId,
    },
    /// The asker can read the message no longer.
    Deleted {
        /// Where.
        conversation: ConversationId,
        /// Its place there.
        seq: u64,
        /// Its name.
        id: MessageId,
        /// Others still can.
        only_for_me: bool,
    },
    /// The password is changed, and the session of the command is the only one.
    PasswordSet,
    /// The account is deleted.
    AccountDeleted {
        /// Which one.
        account: AccountId,
    },
    /// The command's token opens the session for a while, for a retry too.
    TokenOpened {
        /// The session.
        session: SessionId,
        /// When the token ends, in microseconds of log time.
        expires_us: u64,
    },
    /// The session ends later than before.
    SessionKept {
        /// When, in microseconds of log time.
        expires_us: u64,
    },
    /// An invitation was made. The command's token is good for it, for a retry too.
    InviteMade {
        /// The invitation.
        invite: InviteId,
        /// When it ends, in microseconds of log time.
        expires_us: u64,
    },
    /// A link to a new password was made. The command's token is good for it, for a retry too.
    ResetOpened {
        /// The account whose password the link sets.
        account: AccountId,
        /// When it ends, in microseconds of log time.
        expires_us: u64,
    },
    /// The message has beside its text what was asked for, or has it no longer.
    Changed {
        /// Where.
        conversation: ConversationId,
        /// Its place there.
        seq: u64,
        /// Its name.
        id: MessageId,
    },
    /// A file was begun.
    FileBegun {
        /// The file.
        file: FileId,
    },
    /// The file has what the command brought.
    PieceAdded {
        /// The file.
        file: FileId,
        /// So many of its bytes have come, from the first on.
        upto: u64,
    },
    /// The channel was deleted.
    ChannelDeleted {
        /// The deleted channel.
        conversation: ConversationId,
    },
}

/// What subscribers hear of an entry. Its `index` is their cursor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Event {
    /// A message was sent.
    Message {
        /// The entry, and the message's id.
        index: u64,
        /// Where.
        conversation: ConversationId,
        /// Its place there.
        seq: u64,
    },
    /// An account read on, or counts something as not read again; for its own devices only.
    Read {
        /// The entry.
        index: u64,
        /// The reader.
        account: AccountId,
        /// Where.
        conversation: ConversationId,
        /// Up to here.
        upto: u64,
    },
    /// Someone came into a channel or left it.
    Member {
        /// The entry.
        index: u64,
        /// The channel.
        conversation: ConversationId,
        /// The account that came or left.
        account: AccountId,
        /// Came or left.
        change: Change,
    },
    /// A channel was made, or changed.
    Channel {
        /// The entry.
        index: u64,
        /// The channel.
        conversation: ConversationId,
    },
    /// A message has another text.
    Edited {
        /// The entry, which holds the text.
        index: u64,
        /// Where.
        conversation: ConversationId,
        /// The message's place there.
        seq: u64,
    },
    /// A message is deleted.
    Deleted {
        /// The entry.
        index: u64,
        /// Where.
        conversation: ConversationId,
        /// The message's place there.
        seq: u64,
        /// For this account alone, and so for its own devices only; otherwise for everyone.
        only_for: Option<AccountId>,
    },
    /// An account is deleted: it has left every channel, and what it sent is by a deleted user.
    AccountDeleted {
        /// The entry.
        index: u64,
        /// Which one.
        account: AccountId,
        /// What it sent is deleted as well.
        erased: bool,
    },
    /// An account came, or has another role, another name to show or another status, or was locked out or let
    /// in again.
    Person {
        /// The entry.
        index: u64,
        /// Which one.
        account: AccountId,
    },
    /// An account keeps something else for its own devices; for them only.
    Preference {
        /// The entry.
        index: u64,
        /// Which one.
        account: AccountId,
    },
    /// Messages were kept for long enough, and are deleted.
    Expired {
        /// The entry.
        index: u64,
        /// Where.
        conversation: ConversationId,
        /// All up to this `seq`.
        upto: u64,
    },
    /// An account reacted to a message, or took that back.
    Reaction {
        /// The entry.
        index: u64,
        /// Where.
        conversation: ConversationId,
        /// The message's place there.
        seq: u64,
        /// The account that reacted.
        account: AccountId,
    },
    /// A message was pinned to a conversation, or taken off.
    Pins {
        /// The entry.
        index: u64,
        /// Where.
        conversation: ConversationId,
    },
    /// An account saved a message, or no longer does; for its own devices only.
    Saved {
        /// The entry.
        index: u64,
        /// The account that saved it.
        account: AccountId,
    },
    /// The team has another emoji, or one less.
    Emoji {
        /// The entry.
        index: u64,
    },
    /// A channel was deleted, by an owner or because its last member left. The command has its name.
    ChannelDeleted {
        /// The entry.
        index: u64,
        /// The deleted channel.
        conversation: ConversationId,
        /// Whether only its members receive the event.
        private: bool,
    },
}

/// How membership changed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Change {
    /// Is a member now.
    Joined,
    /// Is no member now.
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
            | Self::Person { index, .. }
            | Self::Preference { index, .. }
            | Self::Expired { index, .. }
            | Self::Reaction { index, .. }
            | Self::Pins { index, .. }
            | Self::Saved { index, .. }
            | Self::ChannelDeleted { index, .. }
            | Self::Emoji { index } => index,
        }
    }

    pub(crate) const fn audience(&self) -> Audience {
        match *self {
            Self::Read { account, .. }
            | Self::Preference { account, .. }
            | Self::Saved { account, .. } => Audience::Account(account),
            Self::Deleted { conversation, only_for: Some(account), .. } => {
                Audience::Member(conversation, account)
            }
            Self::Message { conversation, .. }
            | Self::Deleted { conversation, only_for: None, .. }
            | Self::Expired { conversation, .. }
            | Self::Pins { conversation, .. } => Audience::Members(conversation),
            Self::Edited { conversation, seq, .. } | Self::Reaction { conversation, seq, .. } => {
                Audience::Readers(conversation, seq)
            }
            Self::Member { conversation, account, .. } => {
                Audience::MembersAnd(conversation, account)
            }
            Self::Channel { conversation, .. } => Audience::Onlookers(conversation),
            Self::ChannelDeleted { index, private: true, .. } => Audience::FormerMembers(index),
            Self::ChannelDeleted { private: false, .. }
            | Self::AccountDeleted { .. }
            | Self::Person { .. }
            | Self::Emoji { .. } => Audience::Everyone,
        }
    }

    /// The message whose text or end it tells: its conversation, and its place there.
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
            | Self::Person { .. }
            | Self::Preference { .. }
            | Self::Expired { .. }
            | Self::Reaction { .. }
            | Self::Pins { .. }
            | Self::Saved { .. }
            | Self::ChannelDeleted { .. }
            | Self::Emoji { .. } => None,
        }
    }
}
