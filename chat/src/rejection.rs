//! Reasons for rejecting a command or a query, with the error codes and messages that clients see.
//!
//! Codes never change once released. A rejection holds no client-supplied text, so remembering one for a retry
//! costs only a few bytes.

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

    /// Class, code and hint.
    #[expect(
        clippy::too_many_lines,
        reason = "one table with a row per rejection is easiest to read"
    )]
    const fn row(self) -> (Kind, &'static str, &'static str) {
        use Kind::{Conflict, Forbidden, Malformed, NotFound, OutOfBounds, Unauthenticated};
        match self {
            Self::Malformed => {
                (Malformed, "malformed", "report this as a bug, and include the node's log")
            }
            Self::RequestIdMalformed => {
                (Malformed, "request_id_malformed", "generate a new UUIDv7")
            }
            Self::RequestIdAhead => (
                Conflict,
                "request_id_ahead",
                "correct your clock, or use the time in the 'Holdfast-Time' header",
            ),
            Self::RequestIdExpired => (
                Conflict,
                "request_id_expired",
                "check whether the request took effect; if not, send it with a new id",
            ),
            Self::RequestIdConflict => {
                (Conflict, "request_id_conflict", "use a new id for every new request")
            }
            Self::OutOfOrder => {
                (Conflict, "out_of_order", "resend the missing request, then this one")
            }
            Self::BadCredentials => (Unauthenticated, "bad_credentials", "try again"),
            Self::SessionEnded => (Unauthenticated, "session_ended", "log in again"),
            Self::NotAllowed => (Forbidden, "not_allowed", "ask an owner"),
            Self::NameInvalid => (OutOfBounds, "name_invalid", "choose another name"),
            Self::TeamNameInvalid => (OutOfBounds, "team_name_invalid", "choose another name"),
            Self::PasswordInvalid => (OutOfBounds, "password_invalid", "choose another password"),
            Self::NameTaken => (Conflict, "name_taken", "choose another name"),
            Self::RegistrationClosed => {
                (Forbidden, "registration_closed", "ask an admin to open registration")
            }
            Self::InviteRequired => (Forbidden, "invite_required", "ask an admin for an invite"),
            Self::InviteUnknown => (Forbidden, "invite_unknown", "ask an admin for a new invite"),
            Self::TooManyAccounts => (Conflict, "too_many_accounts", "ask an owner"),
            Self::TooManySessions => (
                Conflict,
                "too_many_sessions",
                "log out of an unused session, or wait for one to expire",
            ),
            Self::TargetMalformed => {
                (Malformed, "target_malformed", "put '@' or '#' in front of the name")
            }
            Self::NoSuchUser => (NotFound, "no_such_user", "check the list of users"),
            Self::NoSuchChannel => (
                NotFound,
                "no_such_channel",
                "check the list of channels, or ask a member to add you",
            ),
            Self::NoSuchMessage => {
                (NotFound, "no_such_message", "check the conversation's history")
            }
            Self::NoSuchSession => (NotFound, "no_such_session", "check the list of sessions"),
            Self::ChannelExists => (Conflict, "channel_exists", "choose another name"),
            Self::TitleInvalid => (OutOfBounds, "title_invalid", "choose another title"),
            Self::TopicInvalid => (OutOfBounds, "topic_invalid", "make it shorter"),
            Self::TooManyChannels => (Conflict, "too_many_channels", "use an existing channel"),
            Self::ChannelFull => (Conflict, "channel_full", "create another channel"),
            Self::TooManyConversations => (Conflict, "too_many_conversations", "leave a channel"),
            Self::NotAMember => (Forbidden, "not_a_member", "join the channel first"),
            Self::TextEmpty => (OutOfBounds, "text_empty", "write something"),
            Self::TextTooLong => (OutOfBounds, "text_too_long", "make it shorter"),
            Self::TextControl => (OutOfBounds, "text_control", "remove the control characters"),
            Self::ToSelf => (OutOfBounds, "to_self", "choose another recipient"),
            Self::ReplyUnknown => {
                (OutOfBounds, "reply_unknown", "reply to a message in the same conversation")
            }
            Self::LimitInvalid => {
                (OutOfBounds, "limit_invalid", "use a smaller limit, and request more pages")
            }
            Self::GlobInvalid => (OutOfBounds, "glob_invalid", "use '*', '?' and '[a-z]'"),
            Self::NotAuthor => (Forbidden, "not_author", "send a new message instead"),
            Self::MessageDeleted => (Conflict, "message_deleted", "send a new message"),
            Self::AccountDeleted => (NotFound, "account_deleted", "check the list of users"),
            Self::LastOwner => (Conflict, "last_owner", "make another account an owner first"),
            Self::TooManyHidden => {
                (Conflict, "too_many_hidden", "ask the author to delete the message")
            }
            Self::EraseWithinInvalid => {
                (OutOfBounds, "erase_within_invalid", "choose a value in that range")
            }
            Self::AccountSuspended => (Forbidden, "account_suspended", "ask an admin"),
            Self::ResetUnknown => (Forbidden, "reset_unknown", "ask an admin for a new link"),
            Self::InviteInvalid => {
                (OutOfBounds, "invite_invalid", "choose values within those limits")
            }
            Self::TooManyInvites => (Conflict, "too_many_invites", "revoke an invite"),
            Self::NoSuchInvite => (NotFound, "no_such_invite", "check the list of invites"),
            Self::NotModerator => (Forbidden, "not_runner", "ask a channel moderator"),
            Self::LastModerator => (Conflict, "last_runner", "make someone else a moderator first"),
            Self::ChannelArchived => {
                (Conflict, "channel_archived", "ask a channel moderator to unarchive it")
            }
            Self::TooManyDefaultChannels => (
                Conflict,
                "too_many_for_newcomers",
                "remove another channel from the default channels first",
            ),
            Self::ProfileInvalid => (OutOfBounds, "profile_invalid", "make it shorter"),
            Self::OwnAccount => (Conflict, "on_oneself", "ask another admin or owner"),
            Self::PreferenceInvalid => (OutOfBounds, "preference_invalid", "make it shorter"),
            Self::TooManyPreferences => (Conflict, "too_many_preferences", "remove a preference"),
            Self::GroupInvalid => (
                OutOfBounds,
                "group_invalid",
                "send a direct message to one person, or create a channel for a larger group",
            ),
            Self::RetentionInvalid => {
                (OutOfBounds, "retention_invalid", "choose a value in that range, or forever")
            }
            Self::EmojiInvalid => {
                (OutOfBounds, "emoji_invalid", "choose one emoji, such as \u{1f44d}")
            }
            Self::TooManyReactions => {
                (Conflict, "too_many_reactions", "use an existing reaction, or reply instead")
            }
            Self::TooManyPins => (Conflict, "too_many_pins", "unpin a message first"),
            Self::TooManySaved => (Conflict, "too_many_saved", "remove a saved message first"),
            Self::NoSuchFile => {
                (NotFound, "no_such_file", "check the message: its files may have expired")
            }
            Self::FileInvalid => (OutOfBounds, "file_invalid", "check the file's name and type"),
            Self::FileTooLarge => (
                OutOfBounds,
                "file_too_large",
                "use a smaller file, or ask an admin to raise the limit",
            ),
            Self::FilesFull => (
                Conflict,
                "files_full",
                "delete messages with large files, or ask an admin to raise the storage limit",
            ),
            Self::FileQuota => {
                (Conflict, "your_files_full", "delete some of your messages with large files")
            }
            Self::TooManyUploads => (Conflict, "too_many_uploads", "send or cancel some of them"),
            Self::FileGap => (
                Conflict,
                "file_gap",
                "get the current offset with a HEAD request, and resume from there",
            ),
            Self::FileIncomplete => (Conflict, "file_not_whole", "finish the upload first"),
            Self::FileSent => (Conflict, "file_sent", "upload it again"),
            Self::TooManyFiles => {
                (OutOfBounds, "too_many_files", "split the files across several messages")
            }
            Self::FileLimitsInvalid => {
                (OutOfBounds, "file_limits_invalid", "choose values within those limits")
            }
            Self::ImageInvalid => (
                OutOfBounds,
                "not_a_picture",
                "use a smaller image, or convert it to one of those formats",
            ),
            Self::NoSuchEmoji => (NotFound, "no_such_emoji", "check the list of custom emoji"),
            Self::EmojiExists => (Conflict, "emoji_exists", "choose another name"),
            Self::TooManyEmoji => (Conflict, "too_many_emoji", "remove an unused emoji"),
            Self::ChannelQuota => (
                Conflict,
                "channel_quota",
                "use an existing channel, or ask an owner to delete some of yours",
            ),
            Self::MembershipQuota => {
                (Conflict, "membership_quota", "ask them to join, or ask someone else to add them")
            }
            Self::InviteQuota => (Conflict, "invite_quota", "revoke one of your invites"),
            Self::EmojiQuota => (Conflict, "emoji_quota", "remove one of your emoji"),
            Self::ReactionQuota => (Conflict, "reaction_quota", "remove one of your reactions"),
            Self::NoSuchReset => {
                (NotFound, "no_such_reset", "if the link may have been misused, suspend the user")
            }
            Self::SessionRequired => {
                (Forbidden, "session_required", "log in with a password, and use that session")
            }
            Self::TokenScope => (Forbidden, "token_scope", "create a token with the write scope"),
            Self::TokenInvalid => {
                (OutOfBounds, "token_invalid", "choose values within those limits")
            }
            Self::TooManyTokens => (Conflict, "too_many_tokens", "revoke an unused one"),
            Self::NoSuchToken => (NotFound, "no_such_token", "check the list of tokens"),
            Self::NoSuchBot => (NotFound, "no_such_bot", "check the list of bots"),
            Self::NotBotManager => {
                (Forbidden, "not_bot_manager", "ask its manager; any admin can suspend a bot")
            }
            Self::TooManyBots => (Conflict, "too_many_bots", "delete an unused bot"),
            Self::BotAccount => (Conflict, "bot_account", "choose a person's account"),
            Self::ManagerInvalid => (Conflict, "manager_invalid", "choose an admin or owner"),
            Self::ManagerAbsent => (Conflict, "manager_absent", "add the bot's manager first"),
            Self::NoSuchHook => (NotFound, "no_such_hook", "check the lists of webhooks and bots"),
            Self::TriggerInvalid => (OutOfBounds, "trigger_invalid", "choose another word"),
            Self::TooManyWebhooks => (Conflict, "too_many_webhooks", "remove an unused webhook"),
            Self::NoSuchCommand => {
                (NotFound, "no_such_command", "check the list of slash commands")
            }
            Self::CommandExists => (Conflict, "command_exists", "choose another name"),
            Self::CommandInvalid => (OutOfBounds, "command_invalid", "make it shorter"),
            Self::TooManyCommands => (Conflict, "too_many_commands", "remove an unused command"),
            Self::SecondFactorRequired => (
                Unauthenticated,
                "second_factor_required",
                "enter the code from your authenticator app, or a recovery code; upgrade chatctl if it does not ask for one",
            ),
            Self::SecondFactorInvalid => (
                Unauthenticated,
                "second_factor_invalid",
                "wait for the next code, and check your device's clock",
            ),
            Self::SecondFactorLocked => (
                Forbidden,
                "second_factor_locked",
                "wait, or use a recovery code; if you did not enter them, change your password",
            ),
            Self::EnrollmentRequired => (
                Forbidden,
                "enrollment_required",
                "set it up in the web client, or with `chatctl account 2fa enable`",
            ),
            Self::NoSecondFactor => (NotFound, "no_second_factor", "check the username"),
            Self::NoEnrollment => (Conflict, "no_enrollment", "start the setup again"),
            Self::SecondFactorMandatory => (
                Conflict,
                "second_factor_mandatory",
                "set it up again to move it to another device",
            ),
            Self::PasswordLoginDisabled => (
                Forbidden,
                "password_login_disabled",
                "use single sign-on, for example `chatctl login --sso`",
            ),
            Self::SsoAccountUnknown => (
                Forbidden,
                "sso_account_unknown",
                "sign in with your password and link it in your account settings, or ask an admin for an invite",
            ),
            Self::IdentityTaken => {
                (Conflict, "identity_taken", "unlink it from the other account first")
            }
            Self::IdentityMismatch => {
                (Forbidden, "identity_mismatch", "sign in at the provider as yourself")
            }
            Self::NoSuchIdentity => {
                (NotFound, "no_such_identity", "link one in your account settings")
            }
            Self::PasswordRequired => (Conflict, "password_required", "set a password first"),
            Self::ConfirmationRequired => (
                Forbidden,
                "confirmation_required",
                "enter your password, or sign in at the provider again; in chatctl, run `chatctl login --sso` and tick the checkbox on the approval page",
            ),
            Self::SsoGroupInvalid => {
                (OutOfBounds, "sso_group_invalid", "copy the name from the provider")
            }
            Self::PushDisabled => (Conflict, "push_disabled", "ask an owner to turn them on"),
            Self::TooManySubscriptions => (Conflict, "too_many_devices", "remove an unused device"),
            Self::NoSuchSubscription => (NotFound, "no_such_device", "check the list of devices"),
            Self::ImportRunning => (
                Conflict,
                "import_running",
                "resume it with the same archive and options, or run `chatctl import abandon`",
            ),
            Self::NoSuchImport => (NotFound, "no_such_import", "begin one with `chatctl import`"),
            Self::AlreadyImported => {
                (Conflict, "already_imported", "check that you chose the right archive")
            }
            Self::ImportStepInvalid => (
                OutOfBounds,
                "import_step_invalid",
                "check that the nodes' clocks are not behind; otherwise report this as a bug",
            ),
            Self::ConversationLocked => {
                (Conflict, "conversation_locked", "wait until the import has ended")
            }
        }
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code(), self.message())
    }
}

impl core::error::Error for Rejection {}
