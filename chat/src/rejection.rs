//! Reasons for rejecting a command or a query, with the error codes and messages that clients see.
//!
//! Codes never change once released. A rejection holds no client-supplied text, so remembering one for a retry
//! costs only a few bytes.

mod code;
mod message;

use core::fmt;

use serde::{Deserialize, Serialize};

/// The reason that a command or query was rejected. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Rejection {
    /// The command came from a faulty node: no client can cause it.
    Malformed,
    /// Not a UUID of version 7.
    RequestIdMalformed,
    /// The request id lies too far in the future.
    RequestIdAhead,
    /// The request id is too old to be distinguished from a retry.
    RequestIdExpired,
    /// The request id was used for something else.
    RequestIdConflict,
    /// The request named by `after_request` has no outcome yet.
    OutOfOrder,
    /// The username or password is wrong.
    BadCredentials,
    /// No such session, or it ended.
    SessionEnded,
    /// The account's role lacks the permission.
    NotAllowed,
    /// The username, channel name or emoji name is invalid.
    NameInvalid,
    /// The password is too short or too long.
    PasswordInvalid,
    /// The username is taken.
    NameTaken,
    /// Registration is closed.
    RegistrationClosed,
    /// Registration requires an invite.
    InviteRequired,
    /// The invite is unknown or used up.
    InviteUnknown,
    /// The account limit is reached.
    TooManyAccounts,
    /// The session limit is reached.
    TooManySessions,
    /// Neither `@user` nor `#channel`.
    TargetMalformed,
    /// No account of that name.
    NoSuchUser,
    /// The channel does not exist or is not visible to the caller.
    NoSuchChannel,
    /// The message does not exist or is not visible to the caller.
    NoSuchMessage,
    /// No such session of this account.
    NoSuchSession,
    /// The channel's name is in use.
    ChannelExists,
    /// The topic is too long or has control characters.
    TopicInvalid,
    /// The channel limit is reached.
    TooManyChannels,
    /// The channel's member limit is reached.
    ChannelFull,
    /// One of the accounts has reached its conversation limit.
    TooManyConversations,
    /// Only members may do that.
    NotAMember,
    /// The message body is empty.
    TextEmpty,
    /// The message body is too long.
    TextTooLong,
    /// The message body contains control characters.
    TextControl,
    /// A message to oneself.
    ToSelf,
    /// The message being replied to is not in this conversation.
    ReplyUnknown,
    /// The page size is out of range.
    LimitInvalid,
    /// The glob pattern is invalid.
    GlobInvalid,
    /// Only the author may edit a message.
    NotAuthor,
    /// The message is deleted.
    MessageDeleted,
    /// The account is deleted.
    AccountDeleted,
    /// The team would have no active owner.
    LastOwner,
    /// The account has reached its limit of hidden messages.
    TooManyHidden,
    /// The erasure deadline is out of range.
    EraseWithinInvalid,
    /// The account is suspended.
    AccountSuspended,
    /// The password-reset link is unknown, used, expired or revoked.
    ResetUnknown,
    /// The invite's uses, lifetime or number of channels is out of range.
    InviteInvalid,
    /// The invite limit is reached.
    TooManyInvites,
    /// No such invite.
    NoSuchInvite,
    /// Only a channel moderator may do that.
    NotModerator,
    /// The channel would have no moderator.
    LastModerator,
    /// The channel is archived, and so read-only.
    ChannelArchived,
    /// The limit of default channels is reached.
    TooManyDefaultChannels,
    /// The display name or the status is too long, or not one line.
    ProfileInvalid,
    /// The action cannot target the caller's own account.
    OwnAccount,
    /// The preference's key or value is invalid.
    PreferenceInvalid,
    /// The account's preference limit is reached.
    TooManyPreferences,
    /// Too few or too many people for a group DM.
    GroupInvalid,
    /// The retention period is out of range.
    RetentionInvalid,
    /// Not an emoji.
    EmojiInvalid,
    /// The message's reaction limit is reached.
    TooManyReactions,
    /// No more messages can be pinned to the conversation.
    TooManyPins,
    /// No more messages can be saved.
    TooManySaved,
    /// The file does not exist or is not visible to the caller.
    NoSuchFile,
    /// The file's name, media type, metadata or thumbnail is invalid.
    FileInvalid,
    /// The file exceeds the size limit.
    FileTooLarge,
    /// The team's file storage is full.
    FilesFull,
    /// The account's file quota is used up.
    FileQuota,
    /// The account has too many unsent uploads.
    TooManyUploads,
    /// The chunk's offset or length does not match the bytes received.
    FileGap,
    /// The upload is incomplete.
    FileIncomplete,
    /// The file is already attached to a message, or is an avatar or custom emoji.
    FileSent,
    /// A message without a file, or with too many.
    TooManyFiles,
    /// The new file limits are out of range.
    FileLimitsInvalid,
    /// The file is too large for an avatar or custom emoji, or is not a supported image.
    ImageInvalid,
    /// No emoji of that name.
    NoSuchEmoji,
    /// Another account added a custom emoji with that name.
    EmojiExists,
    /// The custom emoji limit is reached.
    TooManyEmoji,
    /// The account has created its share of channels.
    ChannelQuota,
    /// The account has added this user to its share of channels.
    MembershipQuota,
    /// The admin has their share of active invites.
    InviteQuota,
    /// The account has added its share of custom emoji.
    EmojiQuota,
    /// The account has added its share of different reactions to the message.
    ReactionQuota,
    /// The account has no active password-reset link.
    NoSuchReset,
    /// The team's name is too long or not a single line.
    TeamNameInvalid,
    /// The action needs a login session, not an API token.
    SessionRequired,
    /// The action is outside the API token's scope.
    TokenScope,
    /// The token's label or lifetime is invalid.
    TokenInvalid,
    /// The account's limit of API tokens and incoming webhooks is reached.
    TooManyTokens,
    /// The API token does not exist or belongs to someone else.
    NoSuchToken,
    /// No bot of that name.
    NoSuchBot,
    /// Only the bot's manager may do that.
    NotBotManager,
    /// The bot limit, or the admin's share of it, is reached.
    TooManyBots,
    /// The action does not apply to a bot.
    BotAccount,
    /// The bot's new manager is not an active admin or owner.
    ManagerInvalid,
    /// The bot's manager is not in the private conversation.
    ManagerAbsent,
    /// The webhook does not exist or is not visible to the caller.
    NoSuchHook,
    /// The trigger word is invalid.
    TriggerInvalid,
    /// The limit of outgoing webhooks, or the admin's share of it, is reached.
    TooManyWebhooks,
    /// No slash command of that name.
    NoSuchCommand,
    /// Another admin's bot has a slash command with that name.
    CommandExists,
    /// The slash command's description is invalid.
    CommandInvalid,
    /// The limit of slash commands, or the admin's share of it, is reached.
    TooManyCommands,
    /// The account has a second factor, and no code was given.
    SecondFactorRequired,
    /// The code is wrong or was already used.
    SecondFactorInvalid,
    /// Too many wrong codes were entered.
    SecondFactorLocked,
    /// The caller must set up a second factor first.
    EnrollmentRequired,
    /// The account has no second factor.
    NoSecondFactor,
    /// This session has not begun to set up a second factor.
    NoEnrollment,
    /// The team requires a second factor, so it cannot be turned off.
    SecondFactorMandatory,
    /// Only owners can use passwords.
    PasswordLoginDisabled,
    /// The identity has no account, and may not create one.
    SsoAccountUnknown,
    /// The identity is linked to another account.
    IdentityTaken,
    /// The identity is not the one linked to the caller's account.
    IdentityMismatch,
    /// The account has no linked identity.
    NoSuchIdentity,
    /// The account needs a password for this.
    PasswordRequired,
    /// Neither a password nor a fresh sign-in at the provider confirms the request.
    ConfirmationRequired,
    /// The name of the group is invalid.
    SsoGroupInvalid,
    /// Push notifications are off.
    PushDisabled,
    /// The limit of push subscriptions is reached.
    TooManySubscriptions,
    /// No such push subscription of this account.
    NoSuchSubscription,
    /// Another import is running.
    ImportRunning,
    /// No import is running, or not this one.
    NoSuchImport,
    /// An import with this digest has finished.
    AlreadyImported,
    /// A step of an import does not fit its conversation.
    ImportStepInvalid,
    /// An import is still writing to the conversation.
    ConversationLocked,
    /// A channel's title is too long or not one line.
    TitleInvalid,
    /// There is no such user group.
    NoSuchUserGroup,
    /// The team has too many user groups.
    TooManyUserGroups,
    /// A user group would have too many members.
    UserGroupFull,
    /// Only moderators start messages in this channel.
    PostingRestricted,
    /// There are too many keywords, or one is invalid.
    KeywordsInvalid,
    /// A time is in the past or too far ahead.
    TimeInvalid,
    /// The account has too many scheduled messages and reminders.
    TooManyScheduled,
    /// There is no such scheduled message or reminder.
    NoSuchScheduled,
    /// A message was due while its author was suspended, or after the end of the token that scheduled it.
    ScheduledRevoked,
}

/// The class of a rejection, which determines the HTTP status.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kind {
    /// 400.
    Malformed,
    /// 401.
    Unauthenticated,
    /// 403.
    Forbidden,
    /// 404: missing, or not visible to the caller.
    NotFound,
    /// 409.
    Conflict,
    /// 422.
    OutOfBounds,
}

impl Rejection {
    /// The class.
    #[must_use]
    pub const fn kind(self) -> Kind {
        self.row().0
    }

    /// The stable code.
    #[must_use]
    pub const fn code(self) -> &'static str {
        self.row().1
    }

    /// A suggested fix, as a sentence without a final period.
    #[must_use]
    pub const fn hint(self) -> &'static str {
        self.row().2
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code(), self.message())
    }
}

impl core::error::Error for Rejection {}
