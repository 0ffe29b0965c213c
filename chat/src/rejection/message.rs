//! The message of each rejection.

use alloc::{format, string::String};

use crate::{
    api_tokens,
    bots::{self, outgoing, slash_commands},
    channels::titles::TITLE_BYTES_MAX,
    limits,
    notifications::{KEYWORD_BYTES_MAX, KEYWORDS_MAX},
    push,
    rejection::Rejection,
    scheduled::SCHEDULED_MAX,
    sso,
    user_groups::{USER_GROUP_MEMBERS_MAX, USER_GROUPS_MAX},
};

impl Rejection {
    /// A description of the problem, including any limit, as a sentence without a final period.
    #[must_use]
    #[expect(
        clippy::too_many_lines,
        reason = "one table with a row per rejection is easiest to read"
    )]
    pub fn message(self) -> String {
        let at_most =
            |count: usize, what: &str| format!("the limit of {count} {what} has been reached");
        let per_team_and_admin = |team: usize, admin: usize, what: &str| {
            format!("a team can have at most {team} {what}, and one admin at most {admin}")
        };
        match self {
            Self::Malformed => "the node produced a malformed command".into(),
            Self::RequestIdMalformed => "the request id is not a UUIDv7".into(),
            Self::RequestIdAhead => format!(
                "the request id's timestamp is more than {} s ahead of the server's time",
                limits::REQUEST_AHEAD_US_MAX / limits::SECOND_US
            ),
            Self::RequestIdExpired => {
                "the request id is too old to check whether the request already took effect".into()
            }
            Self::RequestIdConflict => "the request id was used for a different request".into(),
            Self::OutOfOrder => "the request that this one must follow has not arrived".into(),
            Self::BadCredentials => "the username or password is wrong".into(),
            Self::SessionEnded => "the session has ended".into(),
            Self::NotAllowed => "your role does not have permission to do this".into(),
            Self::NameInvalid => format!(
                "names must be 1 to {} characters long, contain only a-z, 0-9, '.', '_' and '-', and start \
                 with a letter or digit",
                limits::NAME_BYTES_MAX
            ),
            Self::PasswordInvalid => format!(
                "passwords must be {} to {} characters long",
                limits::PASSWORD_CHARS_MIN,
                limits::PASSWORD_CHARS_MAX
            ),
            Self::NameTaken => "this username is taken".into(),
            Self::RegistrationClosed => "registration is closed".into(),
            Self::InviteRequired => "you need an invite to register".into(),
            Self::InviteUnknown => "this invite is invalid, expired or used up".into(),
            Self::TooManyAccounts => at_most(limits::ACCOUNTS_MAX, "accounts"),
            Self::TooManySessions => at_most(limits::SESSIONS_MAX, "sessions per account"),
            Self::TargetMalformed => "the recipient must be '@user' or '#channel'".into(),
            Self::NoSuchUser => "there is no such user".into(),
            Self::NoSuchChannel => "there is no such channel".into(),
            Self::NoSuchMessage => "there is no such message".into(),
            Self::NoSuchSession => "there is no such session".into(),
            Self::ChannelExists => "a channel with this name already exists".into(),
            Self::TitleInvalid => {
                format!("a title must be one line of at most {TITLE_BYTES_MAX} bytes")
            }
            Self::TopicInvalid => format!(
                "topics must be a single line of at most {} bytes, without control characters",
                limits::TOPIC_BYTES_MAX
            ),
            Self::TooManyChannels => at_most(limits::CHANNELS_MAX, "channels"),
            Self::ChannelFull => at_most(limits::MEMBERS_MAX, "members per channel"),
            Self::TooManyConversations => {
                at_most(limits::CONVERSATIONS_PER_ACCOUNT_MAX, "conversations per account")
            }
            Self::NotAMember => "only members of the channel can do this".into(),
            Self::TextEmpty => "the message is empty".into(),
            Self::TextTooLong => {
                format!("the message is too long; the limit is {} bytes", limits::TEXT_BYTES_MAX)
            }
            Self::TextControl => {
                "messages can't contain control characters other than newline and tab".into()
            }
            Self::ToSelf => "you can't send a message to yourself".into(),
            Self::ReplyUnknown => {
                "the message you are replying to is not in this conversation".into()
            }
            Self::LimitInvalid => format!("the page size must be 1 to {}", limits::PAGE_MAX),
            Self::GlobInvalid => format!(
                "patterns must be 1 to {} bytes long, and every '[' needs a matching ']'",
                limits::GLOB_BYTES_MAX
            ),
            Self::NotAuthor => "you can only edit your own messages".into(),
            Self::MessageDeleted => "this message has been deleted".into(),
            Self::AccountDeleted => "this account has been deleted".into(),
            Self::LastOwner => "the team must have at least one active owner".into(),
            Self::TooManyHidden => at_most(limits::HIDDEN_MAX, "hidden messages"),
            Self::EraseWithinInvalid => format!(
                "the deadline for erasing deleted messages must be {} seconds to {} days",
                limits::ERASE_WITHIN_US_MIN / limits::SECOND_US,
                limits::ERASE_WITHIN_US_MAX / limits::DAY_US
            ),
            Self::AccountSuspended => "the account is suspended".into(),
            Self::ResetUnknown => {
                "this password-reset link is invalid, used, expired or revoked".into()
            }
            Self::InviteInvalid => format!(
                "an invite can have 1 to {} uses and up to {} channels, and must last {} seconds to {} days",
                limits::INVITE_USES_MAX,
                limits::INVITE_CHANNELS_MAX,
                limits::INVITE_LIFETIME_US_MIN / limits::SECOND_US,
                limits::INVITE_LIFETIME_US_MAX / limits::DAY_US
            ),
            Self::TooManyInvites => at_most(limits::INVITES_MAX, "active invites"),
            Self::NoSuchInvite => "there is no such invite".into(),
            Self::NotModerator => "only a channel moderator can do this".into(),
            Self::LastModerator => "the channel must have at least one moderator".into(),
            Self::ChannelArchived => "the channel is archived".into(),
            Self::TooManyDefaultChannels => {
                at_most(limits::DEFAULT_CHANNELS_MAX, "default channels")
            }
            Self::ProfileInvalid => format!(
                "display names can be up to {} bytes long and statuses up to {}; each must be a single line \
                 without leading or trailing spaces",
                limits::DISPLAY_NAME_BYTES_MAX,
                limits::STATUS_BYTES_MAX
            ),
            Self::OwnAccount => "you can't do this to your own account".into(),
            Self::PreferenceInvalid => format!(
                "a preference key must be 1 to {} characters from a-z, 0-9, '.', '_', '-' and ':', and its \
                 value a single line of at most {} bytes",
                limits::PREFERENCE_KEY_BYTES_MAX,
                limits::PREFERENCE_BYTES_MAX
            ),
            Self::TooManyPreferences => at_most(limits::PREFERENCES_MAX, "preferences"),
            Self::RetentionInvalid => format!(
                "the retention period must be {} seconds to {} days, or forever",
                limits::RETENTION_US_MIN / limits::SECOND_US,
                limits::RETENTION_US_MAX / limits::DAY_US
            ),
            Self::EmojiInvalid => "a reaction must be a single emoji".into(),
            Self::TooManyReactions => format!(
                "a message can have at most {} different reactions, and {} in total",
                limits::REACTION_KINDS_MAX,
                limits::REACTIONS_MAX
            ),
            Self::TooManyPins => at_most(limits::PINS_MAX, "pinned messages per conversation"),
            Self::TooManySaved => at_most(limits::SAVED_MAX, "saved messages"),
            Self::NoSuchFile => "there is no such file".into(),
            Self::FileInvalid => format!(
                "a file needs a name of at most {} bytes without '/' and a type such as 'image/png'; a \
                 thumbnail can be up to {} KB",
                limits::FILE_NAME_BYTES_MAX,
                limits::CHUNK_BYTES_MAX >> 10
            ),
            Self::FileTooLarge => "the file is larger than the team's size limit".into(),
            Self::FilesFull => "the team's file storage is full".into(),
            Self::FileQuota => "you have used up your file storage quota".into(),
            Self::TooManyUploads => at_most(limits::UPLOADS_MAX, "unsent uploads"),
            Self::FileGap => "the upload offset does not match the bytes received".into(),
            Self::FileIncomplete => "the file has not finished uploading".into(),
            Self::FileSent => "the file is already in use".into(),
            Self::TooManyFiles => {
                format!("you can attach 1 to {} files to a message", limits::FILES_PER_MESSAGE_MAX)
            }
            Self::FileLimitsInvalid => format!(
                "the file size limit can be at most {} MB, the storage limit at most {} GB, and file \
                 retention {} seconds to {} days",
                limits::FILE_BYTES_MAX >> 20,
                limits::ALL_FILES_BYTES_MAX >> 30,
                limits::RETENTION_US_MIN / limits::SECOND_US,
                limits::RETENTION_US_MAX / limits::DAY_US
            ),
            Self::ImageInvalid => format!(
                "the image must be a PNG, JPEG, GIF, WebP or AVIF file of at most {} KB",
                limits::CHUNK_BYTES_MAX >> 10
            ),
            Self::NoSuchEmoji => "there is no such custom emoji".into(),
            Self::EmojiExists => "someone else has already added an emoji with this name".into(),
            Self::TooManyEmoji => at_most(limits::CUSTOM_EMOJI_MAX, "custom emoji"),
            Self::GroupInvalid => format!("a group DM must have 3 to {} people", limits::GROUP_MAX),
            Self::ChannelQuota => format!(
                "one account can create at most {} channels and group DMs",
                limits::CHANNELS_PER_CREATOR_MAX
            ),
            Self::MembershipQuota => format!(
                "one account can add the same user to at most {} channels and group DMs",
                limits::MEMBERSHIPS_PER_ADDER_MAX
            ),
            Self::InviteQuota => format!(
                "one admin can have at most {} active invites",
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
            Self::TeamNameInvalid => format!(
                "the team name must be one line of at most {} bytes",
                limits::TEAM_NAME_BYTES_MAX
            ),
            Self::SessionRequired => {
                "an API token can't be used for administration or to manage credentials".into()
            }
            Self::TokenScope => "the token's scope does not allow this".into(),
            Self::TokenInvalid => format!(
                "a label must be one line of 1 to {} bytes, and a token that expires must last {} second to {} days",
                api_tokens::LABEL_BYTES_MAX,
                api_tokens::TOKEN_LIFETIME_US_MIN / limits::SECOND_US,
                api_tokens::TOKEN_LIFETIME_US_MAX / limits::DAY_US
            ),
            Self::TooManyTokens => {
                at_most(api_tokens::API_TOKENS_MAX, "tokens and incoming webhooks per account")
            }
            Self::NoSuchToken => "there is no such token".into(),
            Self::NoSuchBot => "there is no such bot".into(),
            Self::NotBotManager => "only the bot's manager can do this".into(),
            Self::TooManyBots => {
                per_team_and_admin(bots::BOTS_MAX, bots::BOTS_PER_ADMIN_MAX, "bots")
            }
            Self::BotAccount => {
                "a bot has no password, and can't be an admin, an owner or a moderator".into()
            }
            Self::ManagerInvalid => {
                "a bot's manager must be an admin or owner who is not suspended".into()
            }
            Self::ManagerAbsent => {
                "a bot can be in a private channel or group DM only while its manager is".into()
            }
            Self::NoSuchHook => "there is no such webhook".into(),
            Self::TriggerInvalid => format!(
                "a trigger word must be 1 to {} bytes long, without spaces",
                outgoing::TRIGGER_WORD_BYTES_MAX
            ),
            Self::TooManyWebhooks => per_team_and_admin(
                outgoing::WEBHOOKS_MAX,
                outgoing::WEBHOOKS_PER_ADMIN_MAX,
                "outgoing webhooks",
            ),
            Self::NoSuchCommand => "there is no such slash command".into(),
            Self::CommandExists => {
                "another admin's bot already has a slash command with this name".into()
            }
            Self::CommandInvalid => format!(
                "a command's description must be one line of at most {} bytes",
                slash_commands::DESCRIPTION_BYTES_MAX
            ),
            Self::TooManyCommands => per_team_and_admin(
                slash_commands::SLASH_COMMANDS_MAX,
                slash_commands::SLASH_COMMANDS_PER_ADMIN_MAX,
                "slash commands",
            ),
            Self::SecondFactorRequired => {
                "this account uses two-factor authentication, so a code is required".into()
            }
            Self::SecondFactorInvalid => "the code is wrong or was already used".into(),
            Self::SecondFactorLocked => "too many wrong codes were entered for this account".into(),
            Self::EnrollmentRequired => "you must set up two-factor authentication first".into(),
            Self::NoSecondFactor => "the account does not use two-factor authentication".into(),
            Self::NoEnrollment => "this session has no two-factor setup in progress".into(),
            Self::SecondFactorMandatory => "the team requires two-factor authentication".into(),
            Self::PasswordLoginDisabled => {
                "the team has turned off signing in with a password".into()
            }
            Self::SsoAccountUnknown => "no account is linked to this identity".into(),
            Self::IdentityTaken => "this identity is linked to another account".into(),
            Self::IdentityMismatch => "this identity is not linked to your account".into(),
            Self::NoSuchIdentity => {
                "the account is not linked to the single sign-on provider".into()
            }
            Self::PasswordRequired => {
                "an account needs a password to become an owner or to stop using single sign-on"
                    .into()
            }
            Self::ConfirmationRequired => "you must confirm who you are first".into(),
            Self::SsoGroupInvalid => {
                format!("a group must be one line of 1 to {} bytes", sso::GROUP_BYTES_MAX)
            }
            Self::PushDisabled => "push notifications are turned off for this team".into(),
            Self::TooManySubscriptions => {
                at_most(push::SUBSCRIPTIONS_MAX, "devices with push notifications per account")
            }
            Self::NoSuchSubscription => "there is no such device".into(),
            Self::ImportRunning => "another import has not ended yet".into(),
            Self::NoSuchImport => "this import is not running".into(),
            Self::AlreadyImported => "this archive has already been imported".into(),
            Self::ImportStepInvalid => {
                "the step has an invalid time, sequence number, author or conversation".into()
            }
            Self::NoSuchUserGroup => "there is no such user group".into(),
            Self::TooManyUserGroups => at_most(USER_GROUPS_MAX, "user groups"),
            Self::UserGroupFull => at_most(USER_GROUP_MEMBERS_MAX, "members per user group"),
            Self::PostingRestricted => "only moderators can post in this channel".into(),
            Self::KeywordsInvalid => format!(
                "you can have up to {KEYWORDS_MAX} keywords, each of 1 to {KEYWORD_BYTES_MAX} bytes and without a comma"
            ),
            Self::TimeInvalid => "the time must be in the future, and at most a year ahead".into(),
            Self::TooManyScheduled => {
                at_most(SCHEDULED_MAX, "scheduled messages and reminders per account")
            }
            Self::NoSuchScheduled => "there is no such scheduled message or reminder".into(),
            Self::ScheduledRevoked => {
                "your account was suspended, or the API token had ended".into()
            }
            Self::ConversationLocked => "history is being imported into this conversation".into(),
        }
    }
}
