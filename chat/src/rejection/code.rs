//! The class, stable code and hint of each rejection.

use super::{Kind, Rejection};

impl Rejection {
    /// Class, code and hint.
    #[expect(
        clippy::too_many_lines,
        reason = "one table with a row per rejection is easiest to read"
    )]
    pub(super) const fn row(self) -> (Kind, &'static str, &'static str) {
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
            Self::NoSuchUserGroup => {
                (NotFound, "no_such_usergroup", "check the list of user groups")
            }
            Self::TooManyUserGroups => (Conflict, "too_many_usergroups", "delete an unused group"),
            Self::UserGroupFull => {
                (OutOfBounds, "usergroup_full", "use a channel and @all instead")
            }
            Self::PostingRestricted => {
                (Forbidden, "posting_restricted", "reply in a thread instead")
            }
            Self::KeywordsInvalid => (OutOfBounds, "keywords_invalid", "use fewer or shorter ones"),
            Self::TimeInvalid => (OutOfBounds, "time_invalid", "choose another time"),
            Self::TooManyScheduled => (Conflict, "too_many_scheduled", "cancel one of them"),
            Self::NoSuchScheduled => {
                (NotFound, "no_such_scheduled", "it may have been sent or canceled already")
            }
            Self::ScheduledRevoked => (Forbidden, "scheduled_revoked", "schedule it again"),
            Self::ConversationLocked => {
                (Conflict, "conversation_locked", "wait until the import has ended")
            }
        }
    }
}
