//! Why a command or a query is refused: the codes that clients see.
//!
//! Codes are final once released. A rejection holds no text from a client, so that it can be
//! remembered for a retry at the price of a few bytes.

use alloc::{format, string::String};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::limits;

/// A refusal. Later kinds are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Rejection {
    /// The command came from a faulty node: no client can cause it.
    Malformed,
    /// Not a UUID of version 7.
    RequestIdMalformed,
    /// The request id lies too far in the future.
    RequestIdAhead,
    /// The request id is too old to be told from a retry.
    RequestIdExpired,
    /// The request id was used for something else.
    RequestIdConflict,
    /// The request named by `after_request` is not settled.
    OutOfOrder,
    /// Name or password is wrong.
    BadCredentials,
    /// No such session, or it ended.
    SessionEnded,
    /// For others only.
    NotAllowed,
    /// Not a name.
    NameInvalid,
    /// The password is too short or too long.
    PasswordInvalid,
    /// The account's name is in use.
    NameTaken,
    /// No one may register.
    RegistrationClosed,
    /// One may register with an invite only.
    InviteRequired,
    /// The invite is unknown or used up.
    InviteUnknown,
    /// No more accounts fit.
    TooManyAccounts,
    /// No more sessions fit.
    TooManySessions,
    /// Neither `@user` nor `#channel`.
    TargetMalformed,
    /// No account of that name.
    NoSuchUser,
    /// No channel of that name, or not to be seen.
    NoSuchChannel,
    /// No such message, or not to be seen.
    NoSuchMessage,
    /// No such session of this account.
    NoSuchSession,
    /// The channel's name is in use.
    ChannelExists,
    /// The topic is too long or has control characters.
    TopicInvalid,
    /// No more channels fit.
    TooManyChannels,
    /// No more members fit.
    ChannelFull,
    /// No more conversations fit for one of the two accounts.
    TooManyConversations,
    /// Only members may do that.
    NotAMember,
    /// The text is empty.
    TextEmpty,
    /// The text is too long.
    TextTooLong,
    /// The text has control characters.
    TextControl,
    /// A message to oneself.
    ToSelf,
    /// The message answered is not in this conversation.
    ReplyUnknown,
    /// The limit of a page.
    LimitInvalid,
    /// Not a pattern.
    GlobInvalid,
    /// Only who wrote a message may change it.
    NotAuthor,
    /// The message is deleted.
    MessageDeleted,
    /// The account is deleted.
    AccountDeleted,
    /// There would be no owner.
    LastOwner,
    /// No more messages of others can be deleted for oneself.
    TooManyHidden,
    /// Not a time within which deleted texts can be erased.
    EraseWithinInvalid,
    /// The account is locked out.
    AccountSuspended,
    /// The link to a new password is unknown, used or too old.
    ResetUnknown,
    /// For too many people, too long, or into too many channels.
    InviteInvalid,
    /// No more invitations fit.
    TooManyInvites,
    /// No such invitation.
    NoSuchInvite,
    /// Only who runs the channel may do that.
    NotRunner,
    /// Nobody would run the channel.
    LastRunner,
    /// Nobody writes to an archived channel.
    ChannelArchived,
    /// No more channels take whoever registers.
    TooManyForNewcomers,
    /// The display name or the status is too long, or not one line.
    ProfileInvalid,
    /// One cannot do that to oneself.
    OnOneself,
    /// Not something that an account can keep for its devices.
    PreferenceInvalid,
    /// No more can be kept.
    TooManyPreferences,
    /// Too few or too many people for a group.
    GroupInvalid,
    /// Not a time for which messages can be kept.
    RetentionInvalid,
    /// Not an emoji.
    EmojiInvalid,
    /// No more reactions fit the message.
    TooManyReactions,
    /// No more messages can be pinned to the conversation.
    TooManyPins,
    /// No more messages can be saved.
    TooManySaved,
    /// No such file, or not to be seen.
    NoSuchFile,
    /// The name, the type or the preview of a file cannot be.
    FileInvalid,
    /// Files may not be so large.
    FileTooLarge,
    /// No more files fit.
    FilesFull,
    /// No more files of one account fit.
    FilesOfOneFull,
    /// Too many files of an account are in no message.
    TooManyUploads,
    /// A piece of a file that does not follow what is there.
    FileGap,
    /// The file has not come to its end.
    FileNotWhole,
    /// A message brings the file already.
    FileSent,
    /// A message without a file, or with too many.
    TooManyFiles,
    /// Not something that can be said about all files.
    FileLimitsInvalid,
    /// Not a small picture of a type that every browser shows.
    NotAPicture,
    /// No emoji of that name.
    NoSuchEmoji,
    /// Somebody else added an emoji of that name.
    EmojiExists,
    /// No more emoji fit the team.
    TooManyEmoji,
    /// The account has created its share of channels.
    ChannelQuota,
    /// The account has added this user to its share of channels.
    MembershipQuota,
    /// The admin has their share of active invitations.
    InviteQuota,
    /// The account has added its share of custom emoji.
    EmojiQuota,
    /// The account has added its share of different reactions to the message.
    ReactionQuota,
    /// The account has no active password-reset link.
    NoSuchReset,
}

/// The class of a refusal; the HTTP status follows from it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kind {
    /// 400.
    Malformed,
    /// 401.
    Unauthenticated,
    /// 403.
    Forbidden,
    /// 404: not there, or not to be seen.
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

    /// What to do about it, as a sentence without its full stop.
    #[must_use]
    pub const fn hint(self) -> &'static str {
        self.row().2
    }

    /// Class, code and hint.
    #[expect(clippy::too_many_lines, reason = "a line for each refusal reads best in one table")]
    const fn row(self) -> (Kind, &'static str, &'static str) {
        use Kind::{Conflict, Forbidden, Malformed, NotFound, OutOfBounds, Unauthenticated};
        match self {
            Self::Malformed => (Malformed, "malformed", "report it, with the node's log"),
            Self::RequestIdMalformed => (Malformed, "request_id_malformed", "make a fresh UUIDv7"),
            Self::RequestIdAhead => (
                Conflict,
                "request_id_ahead",
                "set the clock, or take the time from 'Holdfast-Time'",
            ),
            Self::RequestIdExpired => (
                Conflict,
                "request_id_expired",
                "look whether it has been done; if not, use a fresh id",
            ),
            Self::RequestIdConflict => {
                (Conflict, "request_id_conflict", "use a fresh id for every new request")
            }
            Self::OutOfOrder => {
                (Conflict, "out_of_order", "send the missing request again, then this one")
            }
            Self::BadCredentials => (Unauthenticated, "bad_credentials", "try again"),
            Self::SessionEnded => (Unauthenticated, "session_ended", "log in again"),
            Self::NotAllowed => (Forbidden, "not_allowed", "ask the owner"),
            Self::NameInvalid => (OutOfBounds, "name_invalid", "choose another name"),
            Self::PasswordInvalid => (OutOfBounds, "password_invalid", "choose another password"),
            Self::NameTaken => (Conflict, "name_taken", "choose another name"),
            Self::RegistrationClosed => {
                (Forbidden, "registration_closed", "ask the owner to open registration")
            }
            Self::InviteRequired => (Forbidden, "invite_required", "ask the owner for an invite"),
            Self::InviteUnknown => (Forbidden, "invite_unknown", "ask the owner for an invite"),
            Self::TooManyAccounts => (Conflict, "too_many_accounts", "ask the owner"),
            Self::TooManySessions => (
                Conflict,
                "too_many_sessions",
                "log out of one that is not in use, or wait until one expires",
            ),
            Self::TargetMalformed => {
                (Malformed, "target_malformed", "put '@' or '#' in front of the name")
            }
            Self::NoSuchUser => (NotFound, "no_such_user", "look at the list of users"),
            Self::NoSuchChannel => (
                NotFound,
                "no_such_channel",
                "look at the list of channels, or ask a member for an invite",
            ),
            Self::NoSuchMessage => (NotFound, "no_such_message", "look at the history"),
            Self::NoSuchSession => (NotFound, "no_such_session", "look at the list of sessions"),
            Self::ChannelExists => (Conflict, "channel_exists", "choose another name"),
            Self::TopicInvalid => (OutOfBounds, "topic_invalid", "make it shorter"),
            Self::TooManyChannels => (Conflict, "too_many_channels", "use a channel that exists"),
            Self::ChannelFull => (Conflict, "channel_full", "make another channel"),
            Self::TooManyConversations => (Conflict, "too_many_conversations", "leave a channel"),
            Self::NotAMember => (Forbidden, "not_a_member", "join the channel first"),
            Self::TextEmpty => (OutOfBounds, "text_empty", "write something"),
            Self::TextTooLong => (OutOfBounds, "text_too_long", "make it shorter"),
            Self::TextControl => (OutOfBounds, "text_control", "take the control characters out"),
            Self::ToSelf => (OutOfBounds, "to_self", "choose somebody else"),
            Self::ReplyUnknown => {
                (OutOfBounds, "reply_unknown", "answer a message of the same conversation")
            }
            Self::LimitInvalid => {
                (OutOfBounds, "limit_invalid", "ask for fewer, and for the next page after that")
            }
            Self::GlobInvalid => (OutOfBounds, "glob_invalid", "use '*', '?' and '[a-z]'"),
            Self::NotAuthor => (Forbidden, "not_author", "send a message of your own"),
            Self::MessageDeleted => (Conflict, "message_deleted", "send a new message"),
            Self::AccountDeleted => (NotFound, "account_deleted", "look at the list of users"),
            Self::LastOwner => (Conflict, "last_owner", "make another account an owner first"),
            Self::TooManyHidden => {
                (Conflict, "too_many_hidden", "ask the author to delete the message")
            }
            Self::EraseWithinInvalid => {
                (OutOfBounds, "erase_within_invalid", "choose a time between the two")
            }
            Self::AccountSuspended => (Forbidden, "account_suspended", "ask an admin"),
            Self::ResetUnknown => (Forbidden, "reset_unknown", "ask an admin for another one"),
            Self::InviteInvalid => (OutOfBounds, "invite_invalid", "choose less"),
            Self::TooManyInvites => (Conflict, "too_many_invites", "revoke one"),
            Self::NoSuchInvite => (NotFound, "no_such_invite", "look at the list of invitations"),
            Self::NotRunner => (Forbidden, "not_runner", "ask who runs it"),
            Self::LastRunner => (Conflict, "last_runner", "have somebody else run it first"),
            Self::ChannelArchived => {
                (Conflict, "channel_archived", "ask who runs it to open it again")
            }
            Self::TooManyForNewcomers => {
                (Conflict, "too_many_for_newcomers", "have another channel take them no longer")
            }
            Self::ProfileInvalid => (OutOfBounds, "profile_invalid", "make it shorter"),
            Self::OnOneself => (Conflict, "on_oneself", "ask somebody else"),
            Self::PreferenceInvalid => (OutOfBounds, "preference_invalid", "make it shorter"),
            Self::TooManyPreferences => (Conflict, "too_many_preferences", "remove one"),
            Self::GroupInvalid => {
                (OutOfBounds, "group_invalid", "write to one directly, or make a channel for many")
            }
            Self::RetentionInvalid => {
                (OutOfBounds, "retention_invalid", "choose a time between the two, or for ever")
            }
            Self::EmojiInvalid => (OutOfBounds, "emoji_invalid", "choose one, such as \u{1f44d}"),
            Self::TooManyReactions => {
                (Conflict, "too_many_reactions", "choose one that others gave, or write an answer")
            }
            Self::TooManyPins => (Conflict, "too_many_pins", "take one off"),
            Self::TooManySaved => (Conflict, "too_many_saved", "take one off"),
            Self::NoSuchFile => (
                NotFound,
                "no_such_file",
                "look at the message: files may be kept for a shorter time",
            ),
            Self::FileInvalid => (OutOfBounds, "file_invalid", "choose what fits"),
            Self::FileTooLarge => {
                (OutOfBounds, "file_too_large", "make it smaller, or ask an admin to allow more")
            }
            Self::FilesFull => (
                Conflict,
                "files_full",
                "delete messages with large files, or ask an admin for more room",
            ),
            Self::FilesOfOneFull => {
                (Conflict, "your_files_full", "delete messages with large files of yours")
            }
            Self::TooManyUploads => (Conflict, "too_many_uploads", "send them, or give them up"),
            Self::FileGap => {
                (Conflict, "file_gap", "ask with HEAD how much has come, and go on from there")
            }
            Self::FileNotWhole => (Conflict, "file_not_whole", "send the rest first"),
            Self::FileSent => (Conflict, "file_sent", "send it anew"),
            Self::TooManyFiles => (OutOfBounds, "too_many_files", "send several messages"),
            Self::FileLimitsInvalid => (OutOfBounds, "file_limits_invalid", "choose what fits"),
            Self::NotAPicture => {
                (OutOfBounds, "not_a_picture", "make it smaller, or save it as another type")
            }
            Self::NoSuchEmoji => (NotFound, "no_such_emoji", "look at the list of emoji"),
            Self::EmojiExists => (Conflict, "emoji_exists", "choose another name"),
            Self::TooManyEmoji => (Conflict, "too_many_emoji", "remove one that nobody uses"),
            Self::ChannelQuota => (
                Conflict,
                "channel_quota",
                "use an existing channel, or ask an owner to delete some of yours",
            ),
            Self::MembershipQuota => {
                (Conflict, "membership_quota", "ask them to join, or ask someone else to add them")
            }
            Self::InviteQuota => (Conflict, "invite_quota", "revoke one of your invitations"),
            Self::EmojiQuota => (Conflict, "emoji_quota", "remove one of your emoji"),
            Self::ReactionQuota => (Conflict, "reaction_quota", "remove one of your reactions"),
            Self::NoSuchReset => {
                (NotFound, "no_such_reset", "if the link may have been misused, suspend the user")
            }
        }
    }

    /// What is wrong, with the bounds that hold, as a sentence without its full stop.
    #[must_use]
    #[expect(clippy::too_many_lines, reason = "a line for each refusal reads best in one table")]
    pub fn message(self) -> String {
        let at_most = |count: usize, what: &str| format!("no more than {count} {what}");
        match self {
            Self::Malformed => "the node made a malformed command".into(),
            Self::RequestIdMalformed => "the request id is not a UUID of version 7".into(),
            Self::RequestIdAhead => format!(
                "the request id's time is more than {} s ahead of the log's",
                limits::REQUEST_AHEAD_US_MAX / limits::SECOND_US
            ),
            Self::RequestIdExpired => {
                "the request id is too old to say whether it has been carried out".into()
            }
            Self::RequestIdConflict => "the request id was used for a different request".into(),
            Self::OutOfOrder => "the request that this one must follow has not arrived".into(),
            Self::BadCredentials => "the name or the password is wrong".into(),
            Self::SessionEnded => "the session has ended".into(),
            Self::NotAllowed => "your role does not allow this".into(),
            Self::NameInvalid => format!(
                "a name is 1 to {} of a-z, 0-9, '.', '_' and '-', and starts with a letter or digit",
                limits::NAME_BYTES_MAX
            ),
            Self::PasswordInvalid => format!(
                "a password has {} to {} characters",
                limits::PASSWORD_CHARS_MIN,
                limits::PASSWORD_CHARS_MAX
            ),
            Self::NameTaken => "the name is taken".into(),
            Self::RegistrationClosed => "registration is closed".into(),
            Self::InviteRequired => "registration needs an invite".into(),
            Self::InviteUnknown => "the invite is unknown or used up".into(),
            Self::TooManyAccounts => at_most(limits::ACCOUNTS_MAX, "accounts fit"),
            Self::TooManySessions => at_most(limits::SESSIONS_MAX, "sessions fit an account"),
            Self::TargetMalformed => "a message goes to '@user' or '#channel'".into(),
            Self::NoSuchUser => "there is no such user".into(),
            Self::NoSuchChannel => "there is no such channel".into(),
            Self::NoSuchMessage => "there is no such message".into(),
            Self::NoSuchSession => "there is no such session".into(),
            Self::ChannelExists => "a channel of this name exists".into(),
            Self::TopicInvalid => format!(
                "a topic has at most {} bytes and no control characters",
                limits::TOPIC_BYTES_MAX
            ),
            Self::TooManyChannels => at_most(limits::CHANNELS_MAX, "channels fit"),
            Self::ChannelFull => at_most(limits::MEMBERS_MAX, "members fit a channel"),
            Self::TooManyConversations => {
                at_most(limits::CONVERSATIONS_PER_ACCOUNT_MAX, "conversations fit an account")
            }
            Self::NotAMember => "only members of the channel may do that".into(),
            Self::TextEmpty => "the text is empty".into(),
            Self::TextTooLong => {
                format!("the text has more than {} bytes", limits::TEXT_BYTES_MAX)
            }
            Self::TextControl => {
                "the text has control characters other than newline and tab".into()
            }
            Self::ToSelf => "one cannot write to oneself".into(),
            Self::ReplyUnknown => "the message answered is not in this conversation".into(),
            Self::LimitInvalid => format!("a page has 1 to {} items", limits::PAGE_MAX),
            Self::GlobInvalid => format!(
                "a pattern has 1 to {} bytes, and every '[' has its ']'",
                limits::GLOB_BYTES_MAX
            ),
            Self::NotAuthor => "only who wrote a message may change it".into(),
            Self::MessageDeleted => "the message is deleted".into(),
            Self::AccountDeleted => "the account is deleted".into(),
            Self::LastOwner => "there would be no owner who can act".into(),
            Self::TooManyHidden => {
                at_most(limits::HIDDEN_MAX, "messages of others can be deleted for oneself")
            }
            Self::EraseWithinInvalid => format!(
                "deleted texts are erased within {} seconds to {} days",
                limits::ERASE_WITHIN_US_MIN / limits::SECOND_US,
                limits::ERASE_WITHIN_US_MAX / limits::DAY_US
            ),
            Self::AccountSuspended => "the account is suspended".into(),
            Self::ResetUnknown => "the link is unknown, used, expired or revoked".into(),
            Self::InviteInvalid => format!(
                "an invitation is for 1 to {} people, into at most {} channels, and lasts {} seconds to {} days",
                limits::INVITE_USES_MAX,
                limits::INVITE_CHANNELS_MAX,
                limits::INVITE_LIFETIME_US_MIN / limits::SECOND_US,
                limits::INVITE_LIFETIME_US_MAX / limits::DAY_US
            ),
            Self::TooManyInvites => at_most(limits::INVITES_MAX, "invitations fit"),
            Self::NoSuchInvite => "there is no such invitation".into(),
            Self::NotRunner => "only who runs the channel may do that".into(),
            Self::LastRunner => "nobody would run the channel".into(),
            Self::ChannelArchived => "the channel is archived".into(),
            Self::TooManyForNewcomers => {
                at_most(limits::NEWCOMER_CHANNELS_MAX, "channels take newcomers")
            }
            Self::ProfileInvalid => format!(
                "a display name has at most {} bytes and a status {}, each is one line without spaces around it",
                limits::DISPLAY_NAME_BYTES_MAX,
                limits::STATUS_BYTES_MAX
            ),
            Self::OnOneself => "one cannot do that to oneself".into(),
            Self::PreferenceInvalid => format!(
                "its name has 1 to {} of a-z, 0-9, '.', '_', '-' and ':', and its value at most {} bytes of one line",
                limits::PREFERENCE_KEY_BYTES_MAX,
                limits::PREFERENCE_BYTES_MAX
            ),
            Self::TooManyPreferences => at_most(limits::PREFERENCES_MAX, "things can be kept"),
            Self::RetentionInvalid => format!(
                "messages are kept for {} seconds to {} days, or for ever",
                limits::RETENTION_US_MIN / limits::SECOND_US,
                limits::RETENTION_US_MAX / limits::DAY_US
            ),
            Self::EmojiInvalid => "a reaction is one emoji".into(),
            Self::TooManyReactions => format!(
                "a message has at most {} kinds of reactions, and {} in all",
                limits::REACTION_KINDS_MAX,
                limits::REACTIONS_MAX
            ),
            Self::TooManyPins => at_most(limits::PINS_MAX, "messages can be pinned here"),
            Self::TooManySaved => at_most(limits::SAVED_MAX, "messages can be saved"),
            Self::NoSuchFile => "there is no such file".into(),
            Self::FileInvalid => format!(
                "a file has a name of at most {} bytes without '/', a type such as 'image/png', and a preview of 1 to {} bytes",
                limits::FILE_NAME_BYTES_MAX,
                limits::PIECE_BYTES_MAX
            ),
            Self::FileTooLarge => "the file is larger than this team allows".into(),
            Self::FilesFull => "there is no room for more files".into(),
            Self::FilesOfOneFull => "your files take all the room that one account may have".into(),
            Self::TooManyUploads => at_most(limits::UPLOADS_MAX, "files can wait to be sent"),
            Self::FileGap => "this does not follow what has come of the file".into(),
            Self::FileNotWhole => "the file has not come to its end".into(),
            Self::FileSent => "the file is in use already".into(),
            Self::TooManyFiles => {
                format!("a message brings 1 to {} files", limits::FILES_PER_MESSAGE_MAX)
            }
            Self::FileLimitsInvalid => format!(
                "a file has at most {} MiB, all files {} GiB, and they are kept for {} seconds to {} days",
                limits::FILE_BYTES_MAX >> 20,
                limits::ALL_FILES_BYTES_MAX >> 30,
                limits::RETENTION_US_MIN / limits::SECOND_US,
                limits::RETENTION_US_MAX / limits::DAY_US
            ),
            Self::NotAPicture => format!(
                "a picture is a png, jpeg, gif, webp or avif of 1 to {} bytes",
                limits::PIECE_BYTES_MAX
            ),
            Self::NoSuchEmoji => "the team has no such emoji".into(),
            Self::EmojiExists => "somebody else added an emoji of this name".into(),
            Self::TooManyEmoji => at_most(limits::TEAM_EMOJI_MAX, "emoji fit a team"),
            Self::GroupInvalid => format!("a group has 3 to {} people", limits::GROUP_MAX),
            Self::ChannelQuota => format!(
                "one account can create at most {} channels and group DMs",
                limits::CHANNELS_PER_CREATOR_MAX
            ),
            Self::MembershipQuota => format!(
                "one account can add the same user to at most {} channels and group DMs",
                limits::MEMBERSHIPS_PER_ADDER_MAX
            ),
            Self::InviteQuota => format!(
                "one admin can have at most {} active invitations",
                limits::INVITES_PER_ADMIN_MAX
            ),
            Self::EmojiQuota => format!(
                "one account can add at most {} custom emoji",
                limits::EMOJI_PER_ACCOUNT_MAX
            ),
            Self::ReactionQuota => format!(
                "one account can add at most {} different reactions to a message",
                limits::REACTION_KINDS_PER_ACCOUNT_MAX
            ),
            Self::NoSuchReset => "the user has no active password-reset link".into(),
        }
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code(), self.message())
    }
}

impl core::error::Error for Rejection {}
