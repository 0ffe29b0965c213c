//! Every rejection, with its class, its stable code, its message and its hint.

use alloc::{format, string::String};

use serde::{Deserialize, Serialize};

use crate::{
    accounts::USERNAMES_MAX,
    api_tokens,
    bots::{self, outgoing, slash_commands},
    channels::titles::TITLE_BYTES_MAX,
    email,
    export::FILTER_NAMES_MAX,
    limits,
    notifications::{KEYWORD_BYTES_MAX, KEYWORDS_MAX},
    push,
    rejection::Kind,
    scheduled::SCHEDULED_MAX,
    sso,
    undo::{DELETED_ACCOUNTS_MAX, DELETED_CHANNELS_MAX, UNDO_WITHIN_US_MAX},
    user_groups::{USER_GROUP_MEMBERS_MAX, USER_GROUPS_MAX},
};

fn at_most(count: usize, what: &str) -> String {
    format!("the limit of {count} {what} has been reached")
}

fn per_team_and_admin(team: usize, admin: usize, what: &str) -> String {
    format!("a team can have at most {team} {what}, and one admin at most {admin}")
}

// Checkpoints store a rejection by its position, so new rows are appended.
rejections! {
    Malformed: Malformed, "malformed",
        "the node produced a malformed command",
        "report this as a bug, and include the node's log";
    RequestIdMalformed: Malformed, "request_id_malformed",
        "the request id is not a UUIDv7",
        "generate a new UUIDv7";
    RequestIdAhead: Conflict, "request_id_ahead",
        format!(
            "the request id's timestamp is more than {} s ahead of the server's time",
            limits::REQUEST_AHEAD_US_MAX / limits::SECOND_US
        ),
        "correct your clock, or use the time in the 'Holdfast-Time' header";
    RequestIdExpired: Conflict, "request_id_expired",
        "the request id is too old to check whether the request already took effect",
        "check whether the request took effect; if not, send it with a new id";
    RequestIdConflict: Conflict, "request_id_conflict",
        "the request id was used for a different request",
        "use a new id for every new request";
    OutOfOrder: Conflict, "out_of_order",
        "the request that this one must follow has not arrived",
        "resend the missing request, then this one";
    BadCredentials: Unauthenticated, "bad_credentials",
        "the username or password is wrong",
        "try again";
    SessionEnded: Unauthenticated, "session_ended",
        "the session has ended",
        "log in again";
    NotAllowed: Forbidden, "not_allowed",
        "your role does not have permission to do this",
        "ask an owner";
    NameInvalid: OutOfBounds, "name_invalid",
        format!(
            "names must be 1 to {} characters long, contain only a-z, 0-9, '.', '_' and '-', and start \
             with a letter or digit",
            limits::NAME_BYTES_MAX
        ),
        "choose another name";
    PasswordInvalid: OutOfBounds, "password_invalid",
        format!(
            "passwords must be {} to {} characters long",
            limits::PASSWORD_CHARS_MIN,
            limits::PASSWORD_CHARS_MAX
        ),
        "choose another password";
    NameTaken: Conflict, "name_taken",
        "this username is taken",
        "choose another name";
    RegistrationClosed: Forbidden, "registration_closed",
        "registration is closed",
        "ask an admin to open registration";
    InviteRequired: Forbidden, "invite_required",
        "you need an invite to register",
        "ask an admin for an invite";
    InviteUnknown: Forbidden, "invite_unknown",
        "this invite is invalid, expired or used up",
        "ask an admin for a new invite";
    TooManyAccounts: Conflict, "too_many_accounts",
        at_most(limits::ACCOUNTS_MAX, "accounts"),
        "ask an owner";
    TooManySessions: Conflict, "too_many_sessions",
        at_most(limits::SESSIONS_MAX, "sessions per account"),
        "log out of an unused session, or wait for one to expire";
    TargetMalformed: Malformed, "target_malformed",
        "the recipient must be '@user' or '#channel'",
        "put '@' or '#' in front of the name";
    NoSuchUser: NotFound, "no_such_user",
        "there is no such user",
        "check the list of users";
    NoSuchChannel: NotFound, "no_such_channel",
        "there is no such channel",
        "check the list of channels, or ask a member to add you";
    NoSuchMessage: NotFound, "no_such_message",
        "there is no such message",
        "check the conversation's history";
    NoSuchSession: NotFound, "no_such_session",
        "there is no such session",
        "check the list of sessions";
    ChannelExists: Conflict, "channel_exists",
        "a channel with this name already exists",
        "choose another name";
    TopicInvalid: OutOfBounds, "topic_invalid",
        format!(
            "topics must be a single line of at most {} bytes, without control characters",
            limits::TOPIC_BYTES_MAX
        ),
        "make it shorter";
    TooManyChannels: Conflict, "too_many_channels",
        format!("{}, and {} group DMs", at_most(limits::CHANNELS_MAX, "channels"), limits::GROUP_DMS_MAX),
        "use an existing one, or delete those that are no longer needed";
    ChannelFull: Conflict, "channel_full",
        at_most(limits::MEMBERS_MAX, "members per channel"),
        "create another channel";
    TooManyConversations: Conflict, "too_many_conversations",
        at_most(limits::CONVERSATIONS_PER_ACCOUNT_MAX, "conversations per account"),
        "leave a channel";
    NotAMember: Forbidden, "not_a_member",
        "only members of the channel can do this",
        "join the channel first";
    TextEmpty: OutOfBounds, "text_empty",
        "the message is empty",
        "write something";
    TextTooLong: OutOfBounds, "text_too_long",
        format!("the message is too long; the limit is {} bytes", limits::TEXT_BYTES_MAX),
        "make it shorter";
    TextControl: OutOfBounds, "text_control",
        "messages can't contain control characters other than newline and tab",
        "remove the control characters";
    ToSelf: OutOfBounds, "to_self",
        "you can't send a message to yourself",
        "choose another recipient";
    ReplyUnknown: OutOfBounds, "reply_unknown",
        "the message you are replying to is not in this conversation",
        "reply to a message in the same conversation";
    LimitInvalid: OutOfBounds, "limit_invalid",
        format!("the page size must be 1 to {}", limits::PAGE_MAX),
        "use a smaller limit, and request more pages";
    GlobInvalid: OutOfBounds, "glob_invalid",
        format!("patterns must be 1 to {} bytes long, and every '[' needs a matching ']'", limits::GLOB_BYTES_MAX),
        "use '*', '?' and '[a-z]'";
    NotAuthor: Forbidden, "not_author",
        "you can only edit your own messages",
        "send a new message instead";
    MessageDeleted: Conflict, "message_deleted",
        "this message has been deleted",
        "send a new message";
    AccountDeleted: NotFound, "account_deleted",
        "this account has been deleted",
        "check the list of users";
    LastOwner: Conflict, "last_owner",
        "the team must have at least one active owner",
        "make another account an owner first";
    TooManyHidden: Conflict, "too_many_hidden",
        at_most(limits::HIDDEN_MAX, "hidden messages"),
        "ask the author to delete the message";
    EraseWithinInvalid: OutOfBounds, "erase_within_invalid",
        format!(
            "the deadline for erasing deleted messages must be {} seconds to {} days",
            limits::ERASE_WITHIN_US_MIN / limits::SECOND_US,
            limits::ERASE_WITHIN_US_MAX / limits::DAY_US
        ),
        "choose a value in that range";
    AccountSuspended: Forbidden, "account_suspended",
        "the account is suspended",
        "ask an admin";
    ResetUnknown: Forbidden, "reset_unknown",
        "this password-reset link is invalid, used, expired or revoked",
        "request a new link by mail, or ask an owner for one";
    InviteInvalid: OutOfBounds, "invite_invalid",
        format!(
            "an invite can have 1 to {} uses and up to {} channels, and must last {} seconds to {} days",
            limits::INVITE_USES_MAX,
            limits::INVITE_CHANNELS_MAX,
            limits::INVITE_LIFETIME_US_MIN / limits::SECOND_US,
            limits::INVITE_LIFETIME_US_MAX / limits::DAY_US
        ),
        "choose values within those limits";
    TooManyInvites: Conflict, "too_many_invites",
        at_most(limits::INVITES_MAX, "active invites"),
        "revoke an invite";
    NoSuchInvite: NotFound, "no_such_invite",
        "there is no such invite",
        "check the list of invites";
    NotModerator: Forbidden, "not_runner",
        "only a channel moderator can do this",
        "ask a channel moderator";
    LastModerator: Conflict, "last_runner",
        "the channel must have at least one moderator",
        "make someone else a moderator first";
    ChannelArchived: Conflict, "channel_archived",
        "the channel is archived",
        "ask a channel moderator to unarchive it";
    TooManyDefaultChannels: Conflict, "too_many_for_newcomers",
        at_most(limits::DEFAULT_CHANNELS_MAX, "default channels"),
        "remove another channel from the default channels first";
    ProfileInvalid: OutOfBounds, "profile_invalid",
        format!(
            "display names can have up to {} characters ({} bytes for bots, or before an upgrade is complete), and \
             statuses up to {} bytes; each must be a single line without leading or trailing spaces",
            limits::DISPLAY_NAME_CHARS_MAX,
            limits::DISPLAY_NAME_BYTES_MAX,
            limits::STATUS_BYTES_MAX
        ),
        "make it shorter";
    OwnAccount: Conflict, "on_oneself",
        "you can't do this to your own account",
        "ask another admin or owner";
    PreferenceInvalid: OutOfBounds, "preference_invalid",
        format!(
            "a preference key must be 1 to {} characters from a-z, 0-9, '.', '_', '-' and ':', and its \
             value a single line of at most {} bytes",
            limits::PREFERENCE_KEY_BYTES_MAX,
            limits::PREFERENCE_BYTES_MAX
        ),
        "make it shorter";
    TooManyPreferences: Conflict, "too_many_preferences",
        at_most(limits::PREFERENCES_MAX, "preferences"),
        "remove a preference";
    GroupInvalid: OutOfBounds, "group_invalid",
        format!("a group DM must have 3 to {} people", limits::GROUP_MAX),
        "send a direct message to one person, or create a channel for a larger group";
    RetentionInvalid: OutOfBounds, "retention_invalid",
        format!(
            "the retention period must be {} seconds to {} days, or forever",
            limits::RETENTION_US_MIN / limits::SECOND_US,
            limits::RETENTION_US_MAX / limits::DAY_US
        ),
        "choose a value in that range, or forever";
    EmojiInvalid: OutOfBounds, "emoji_invalid",
        "a reaction must be a single emoji",
        "choose one emoji, such as \u{1f44d}";
    TooManyReactions: Conflict, "too_many_reactions",
        format!(
            "a message can have at most {} different reactions, and {} in total",
            limits::REACTION_KINDS_MAX,
            limits::REACTIONS_MAX
        ),
        "use an existing reaction, or reply instead";
    TooManyPins: Conflict, "too_many_pins",
        at_most(limits::PINS_MAX, "pinned messages per conversation"),
        "unpin a message first";
    TooManySaved: Conflict, "too_many_saved",
        at_most(limits::SAVED_MAX, "saved messages"),
        "remove a saved message first";
    NoSuchFile: NotFound, "no_such_file",
        "there is no such file",
        "check the message: its files may have expired";
    FileInvalid: OutOfBounds, "file_invalid",
        format!(
            "a file needs a name of at most {} bytes without '/' and a type such as 'image/png'; a \
             thumbnail can be up to {} KB",
            limits::FILE_NAME_BYTES_MAX,
            limits::CHUNK_BYTES_MAX >> 10
        ),
        "check the file's name and type";
    FileTooLarge: OutOfBounds, "file_too_large",
        "the file is larger than the team's size limit",
        "use a smaller file, or ask an admin to raise the limit";
    FilesFull: Conflict, "files_full",
        "the team's file storage is full",
        "delete messages with large files, or ask an admin to raise the storage limit";
    FileQuota: Conflict, "your_files_full",
        "you have used up your file storage quota",
        "delete some of your messages with large files";
    TooManyUploads: Conflict, "too_many_uploads",
        at_most(limits::UPLOADS_MAX, "unsent uploads"),
        "send or cancel some of them";
    FileGap: Conflict, "file_gap",
        "the upload offset does not match the bytes received",
        "get the current offset with a HEAD request, and resume from there";
    FileIncomplete: Conflict, "file_not_whole",
        "the file has not finished uploading",
        "finish the upload first";
    FileSent: Conflict, "file_sent",
        "the file is already in use",
        "upload it again";
    TooManyFiles: OutOfBounds, "too_many_files",
        format!("you can attach 1 to {} files to a message", limits::FILES_PER_MESSAGE_MAX),
        "split the files across several messages";
    FileLimitsInvalid: OutOfBounds, "file_limits_invalid",
        format!(
            "the file size limit can be at most {} GB, the storage limit at most {} TB, and file \
             retention {} seconds to {} days",
            limits::FILE_BYTES_MAX >> 30,
            limits::ALL_FILES_BYTES_MAX >> 40,
            limits::RETENTION_US_MIN / limits::SECOND_US,
            limits::RETENTION_US_MAX / limits::DAY_US
        ),
        "choose values within those limits";
    ImageInvalid: OutOfBounds, "not_a_picture",
        format!(
            "the image must be a PNG, JPEG, GIF, WebP or AVIF file of at most {} KB",
            limits::CHUNK_BYTES_MAX >> 10
        ),
        "use a smaller image, or convert it to one of those formats";
    NoSuchEmoji: NotFound, "no_such_emoji",
        "there is no such custom emoji",
        "check the list of custom emoji";
    EmojiExists: Conflict, "emoji_exists",
        "someone else has already added an emoji with this name",
        "choose another name";
    TooManyEmoji: Conflict, "too_many_emoji",
        at_most(limits::CUSTOM_EMOJI_MAX, "custom emoji"),
        "remove an unused emoji";
    ChannelQuota: Conflict, "channel_quota",
        format!("one account can create at most {} channels and group DMs", limits::CHANNELS_PER_CREATOR_MAX),
        "use an existing channel, or ask an owner to delete some of yours";
    MembershipQuota: Conflict, "membership_quota",
        format!(
            "one account can add the same user to at most {} channels and group DMs",
            limits::MEMBERSHIPS_PER_ADDER_MAX
        ),
        "ask them to join, or ask someone else to add them";
    InviteQuota: Conflict, "invite_quota",
        format!("one admin can have at most {} active invites", limits::INVITES_PER_ADMIN_MAX),
        "revoke one of your invites";
    EmojiQuota: Conflict, "emoji_quota",
        format!("one account can add at most {} custom emoji", limits::EMOJI_PER_ACCOUNT_MAX),
        "remove one of your emoji";
    ReactionQuota: Conflict, "reaction_quota",
        format!(
            "one account can add at most {} different reactions to a message",
            limits::REACTION_KINDS_PER_ACCOUNT_MAX
        ),
        "remove one of your reactions";
    NoSuchReset: NotFound, "no_such_reset",
        "the user has no active password-reset link",
        "if the link may have been misused, suspend the user";
    TeamNameInvalid: OutOfBounds, "team_name_invalid",
        format!("the team name must be one line of at most {} characters", limits::TEAM_NAME_CHARS_MAX),
        "choose another name";
    SessionRequired: Forbidden, "session_required",
        "an API token can't be used for administration or to manage credentials",
        "log in with a password, and use that session";
    TokenScope: Forbidden, "token_scope",
        "the token's scope does not allow this",
        "create a token with the write scope";
    TokenInvalid: OutOfBounds, "token_invalid",
        format!(
            "a label must be one line of 1 to {} bytes, and a token that expires must last {} second to {} days",
            api_tokens::LABEL_BYTES_MAX,
            api_tokens::TOKEN_LIFETIME_US_MIN / limits::SECOND_US,
            api_tokens::TOKEN_LIFETIME_US_MAX / limits::DAY_US
        ),
        "choose values within those limits";
    TooManyTokens: Conflict, "too_many_tokens",
        at_most(api_tokens::API_TOKENS_MAX, "tokens and incoming webhooks per account"),
        "revoke an unused one";
    NoSuchToken: NotFound, "no_such_token",
        "there is no such token",
        "check the list of tokens";
    NoSuchBot: NotFound, "no_such_bot",
        "there is no such bot",
        "check the list of bots";
    NotBotManager: Forbidden, "not_bot_manager",
        "only the bot's manager can do this",
        "ask its manager; any admin can suspend a bot";
    TooManyBots: Conflict, "too_many_bots",
        per_team_and_admin(bots::BOTS_MAX, bots::BOTS_PER_ADMIN_MAX, "bots"),
        "delete an unused bot";
    BotAccount: Conflict, "bot_account",
        "a bot has no password, keeps its name, and can't be an admin, an owner or a moderator",
        "choose a person's account";
    ManagerInvalid: Conflict, "manager_invalid",
        "a bot's manager must be an admin or owner who is not suspended",
        "choose an admin or owner";
    ManagerAbsent: Conflict, "manager_absent",
        "a bot can be in a private channel or group DM only while its manager is",
        "add the bot's manager first";
    NoSuchHook: NotFound, "no_such_hook",
        "there is no such webhook",
        "check the lists of webhooks and bots";
    TriggerInvalid: OutOfBounds, "trigger_invalid",
        format!("a trigger word must be 1 to {} bytes long, without spaces", outgoing::TRIGGER_WORD_BYTES_MAX),
        "choose another word";
    TooManyWebhooks: Conflict, "too_many_webhooks",
        per_team_and_admin(outgoing::WEBHOOKS_MAX, outgoing::WEBHOOKS_PER_ADMIN_MAX, "outgoing webhooks"),
        "remove an unused webhook";
    NoSuchCommand: NotFound, "no_such_command",
        "there is no such slash command",
        "check the list of slash commands";
    CommandExists: Conflict, "command_exists",
        "another admin's bot already has a slash command with this name",
        "choose another name";
    CommandInvalid: OutOfBounds, "command_invalid",
        format!(
            "a command's description must be one line of at most {} bytes",
            slash_commands::DESCRIPTION_BYTES_MAX
        ),
        "make it shorter";
    TooManyCommands: Conflict, "too_many_commands",
        per_team_and_admin(
            slash_commands::SLASH_COMMANDS_MAX,
            slash_commands::SLASH_COMMANDS_PER_ADMIN_MAX,
            "slash commands",
        ),
        "remove an unused command";
    SecondFactorRequired: Unauthenticated, "second_factor_required",
        "this account uses two-factor authentication, so a code is required",
        "enter the code from your authenticator app, or a recovery code; upgrade chatctl if it does not ask for one";
    SecondFactorInvalid: Unauthenticated, "second_factor_invalid",
        "the code is wrong or was already used",
        "a recovery code works only once; with an app, wait for the next code, and check your device's clock";
    SecondFactorLocked: Forbidden, "second_factor_locked",
        "too many wrong codes were entered for this account",
        "wait, or use a recovery code; if you did not enter them, change your password";
    EnrollmentRequired: Forbidden, "enrollment_required",
        "you must set up two-factor authentication first",
        "set it up in the web client, or with `chatctl account 2fa enable`";
    NoSecondFactor: NotFound, "no_second_factor",
        "the account does not use two-factor authentication",
        "check the username";
    NoEnrollment: Conflict, "no_enrollment",
        "this session has no two-factor setup in progress",
        "start the setup again";
    SecondFactorMandatory: Conflict, "second_factor_mandatory",
        "the team requires two-factor authentication",
        "set it up again to move it to another device";
    PasswordLoginDisabled: Forbidden, "password_login_disabled",
        "the team has turned off signing in with a password",
        "use single sign-on: `chatctl login --sso`, or with a directory `chatctl login --ldap NAME`, which takes a link after --invite";
    SsoAccountUnknown: Forbidden, "sso_account_unknown",
        "no account is linked to this identity",
        "sign in with your password and link it in your account settings, or ask an admin for an invite";
    IdentityTaken: Conflict, "identity_taken",
        "this identity is linked to another account",
        "ask an owner to suspend that account, and then to issue a new link";
    IdentityMismatch: Forbidden, "identity_mismatch",
        "this identity is not linked to your account",
        "sign in at the provider as yourself";
    NoSuchIdentity: NotFound, "no_such_identity",
        "the account is not linked to the single sign-on provider",
        "link one in your account settings";
    PasswordRequired: Conflict, "password_required",
        "an account needs a password to become an owner or to stop using single sign-on",
        "set a password first";
    ConfirmationRequired: Forbidden, "confirmation_required",
        "you must confirm who you are first",
        "enter your password, or sign in at the provider again; in chatctl, run `chatctl login --sso` and tick the checkbox on the approval page";
    SsoGroupInvalid: OutOfBounds, "sso_group_invalid",
        format!("a group must be one line of 1 to {} bytes", sso::GROUP_BYTES_MAX),
        "copy the name from the provider";
    PushDisabled: Conflict, "push_disabled",
        "push notifications are turned off for this team",
        "ask an owner to turn them on";
    TooManySubscriptions: Conflict, "too_many_devices",
        at_most(push::SUBSCRIPTIONS_MAX, "devices with push notifications per account"),
        "remove an unused device";
    NoSuchSubscription: NotFound, "no_such_device",
        "there is no such device",
        "check the list of devices";
    ImportRunning: Conflict, "import_running",
        "another import has not ended yet",
        "resume it with the same archive and options, or run `chatctl import abandon`";
    NoSuchImport: NotFound, "no_such_import",
        "this import is not running",
        "begin one with `chatctl import`";
    AlreadyImported: Conflict, "already_imported",
        "this archive has already been imported",
        "check that you chose the right archive";
    ImportStepInvalid: OutOfBounds, "import_step_invalid",
        "the step has an invalid time, sequence number, author or conversation",
        "check that the nodes' clocks are not behind; otherwise report this as a bug";
    ConversationLocked: Conflict, "conversation_locked",
        "history is being imported into this conversation",
        "wait until the import has ended";
    TitleInvalid: OutOfBounds, "title_invalid",
        format!("a title must be one line of at most {TITLE_BYTES_MAX} bytes"),
        "choose another title";
    NoSuchUserGroup: NotFound, "no_such_usergroup",
        "there is no such user group",
        "check the list of user groups";
    TooManyUserGroups: Conflict, "too_many_usergroups",
        at_most(USER_GROUPS_MAX, "user groups"),
        "delete an unused group";
    UserGroupFull: OutOfBounds, "usergroup_full",
        at_most(USER_GROUP_MEMBERS_MAX, "members per user group"),
        "use a channel and @all instead";
    PostingRestricted: Forbidden, "posting_restricted",
        "only moderators can post in this channel",
        "reply in a thread instead";
    KeywordsInvalid: OutOfBounds, "keywords_invalid",
        format!(
            "you can have up to {KEYWORDS_MAX} keywords, each of 1 to {KEYWORD_BYTES_MAX} bytes and without a comma"
        ),
        "use fewer or shorter ones";
    TimeInvalid: OutOfBounds, "time_invalid",
        "the time must be in the future, and at most a year ahead",
        "choose another time";
    TooManyScheduled: Conflict, "too_many_scheduled",
        at_most(SCHEDULED_MAX, "scheduled messages and reminders per account"),
        "cancel one of them";
    NoSuchScheduled: NotFound, "no_such_scheduled",
        "there is no such scheduled message or reminder",
        "it may have been sent or canceled already";
    ScheduledRevoked: Forbidden, "scheduled_revoked",
        "your account was suspended, or the API token had ended",
        "schedule it again";
    UndoWithinInvalid: OutOfBounds, "undo_within_invalid",
        format!("the undo period must be at most {} days", UNDO_WITHIN_US_MAX / limits::DAY_US),
        "choose a shorter one";
    NoSuchPendingAction: NotFound, "no_such_pending_action",
        "there is no such pending action",
        "it may have taken effect or been undone already";
    TooManyDeletedChannels: Conflict, "too_many_deleted_channels",
        at_most(DELETED_CHANNELS_MAX, "deleted channels in their undo period"),
        "archive the channel, and delete it when the period of another one has ended";
    ChannelAbandoned: Conflict, "channel_abandoned",
        "no former member of this private channel can return to it",
        "unsuspend one of them first";
    NotForGuests: Forbidden, "not_for_guests",
        "guests can't do this", "ask a member of the team to do it, or an owner to make you a member";
    RegistrationOpen: Conflict, "registration_open",
        "a team can't have both guests and open registration, because a guest could register as a member",
        "use `chatctl admin settings --registration invite`; to open registration, first suspend or promote every \
         guest and revoke the guest invites";
    SsoSignupOpen: Conflict, "sso_signup_open",
        "a team can't have both guests and single sign-on sign-up for everyone, because a guest could sign up as a member",
        "limit it with `chatctl admin settings --sso-group NAME`; to admit everyone, first suspend or promote every \
         guest and revoke the guest invites";
    GuestInviteInvalid: OutOfBounds, "guest_invite_invalid", "a guest invite needs a channel", "choose at least one";
    InviteForMembers: Forbidden, "invite_for_members",
        "a guest can only accept guest invites, because an invite never changes a role",
        "ask an admin for a guest invite, or an owner to make you a member";
    NotAGuest: Conflict, "not_a_guest", "only a guest's access has an end date", "make the user a guest first";
    GuestAccount: Conflict, "guest_account",
        "a guest can't be a moderator", "choose a member, or ask an owner to make the guest a member";
    GuestEnded: Conflict, "guest_ended", "this guest's access has ended", "set a later end date first, or remove it";
    RoleChanged: Conflict, "role_changed", "you have become a guest, or are no longer one", "connect again and reload";
    EmailTaken: Conflict, "email_taken",
        "this e-mail address belongs to an account",
        "add that account to a channel with `chatctl channel invite`, unsuspend it with `chatctl admin suspend --undo`, \
         or use another address";
    TooManyMails: Conflict, "too_many_mails",
        at_most(email::MAILS_PER_DAY_MAX, "such mails per address or account and day"), "try again tomorrow";
    MailQueueFull: Conflict, "mail_queue_full",
        at_most(email::MAILS_MAX, "mailed links"), "wait until some have expired, or pass the link on yourself";
    EmailLinkUnknown: Forbidden, "email_link_unknown",
        "this link is invalid, used or expired, or belongs to another account",
        "sign in to the account that asked for it, or enter your address again";
    NoEmail: NotFound, "no_email", "the account has no confirmed e-mail address", "add one in the account settings";
    NotClaimable: Conflict, "not_claimable",
        "the account is claimed, suspended or not imported", "unsuspend it, or create a password-reset link";
    SsoRefused: Forbidden, "sso_refused",
        "the single sign-on provider no longer accepts this account",
        "sign in with single sign-on; if that fails, ask an admin";
    NotClosable: Conflict, "not_closable",
        "only direct messages and group DMs can be closed", "leave or mute the channel instead";
    DefaultChannel: Conflict, "default_channel",
        "a default channel can't be made private", "remove it from the default channels first";
    UndoPending: Conflict, "undo_pending",
        "a change of the channel's retention is in its undo period", "undo it, or wait until it takes effect";
    TooManyNames: Conflict, "too_many_names",
        at_most(USERNAMES_MAX, "usernames per account"), "choose one of its former names, which the audit log shows";
    ResetNotMailable: Conflict, "reset_not_mailable",
        "the account has no confirmed e-mail address, or depends on single sign-on",
        "an owner can create a link with `chatctl admin reset-password USER`";
    LegalHold: Conflict, "legal_hold",
        "no account can be deleted and no deletion can be completed during a legal hold",
        "an admin can suspend an account instead; ask an owner when the hold ends";
    NotSuspended: Conflict, "not_suspended",
        "only a suspended account can be deleted by an owner", "run `chatctl admin offboard USER` first";
    TooManyDeletedAccounts: Conflict, "too_many_deleted_accounts",
        at_most(DELETED_ACCOUNTS_MAX, "deleted accounts in their undo period"),
        "delete this one when the period of another one has ended";
    ExportFilterInvalid: OutOfBounds, "export_filter_invalid",
        format!("an export's start must be before its end, and it can name at most {FILTER_NAMES_MAX} people and as many channels"),
        "check that `after` is earlier than `before`, or split the export";
    ScheduledStopped: Conflict, "scheduled_stopped",
        "a moderator has stopped this repeating message", "ask the channel's moderators before you schedule it again";
}
