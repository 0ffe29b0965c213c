//! The actions of a session: their encoding, classes, dispatch, and the hash that recognizes a retry.
//!
//! A new command is a variant of [`Action`], or of one of the groups that it contains. The enum, its classes and its
//! dispatch are in one file, and the effect is in the feature's module.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    accounts::registration::Registration,
    apply::{Caller, Entry, ExecResult},
    batch::{self, Part},
    bots::{cards::BotPost, layout::Layout},
    channels::NewChannel,
    command::{
        AccountAction, BotAction, ImageAction, MessageAction, Target, TeamAction,
        class::{Class, ERASES, GUEST, QUICK, RESERVE, TOKEN, UNENROLLED},
    },
    email::EmailAction,
    files::command::FileAction,
    hash,
    id::{AccountId, MessageId, SessionId, TokenHash},
    import::ImportAction,
    limits::LEVEL_5,
    mentions::Recipients,
    messages::{Draft, Posting},
    outcome::CommandResponse,
    rejection::Rejection,
    request::RequestId,
    scheduled::ScheduleAction,
    state::State,
    user_groups::UserGroupAction,
};

/// The frozen variant index of [`Action::Send`].
const SEND_VARIANT: u32 = 5;

/// An action performed in a session. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Action {
    /// End a session of the account, this one or another.
    Logout {
        /// The session to end.
        session: SessionId,
    },
    /// Create a channel and join it.
    CreateChannel {
        /// Its name, without `#`, in lowercase.
        name: String,
        /// Only members know that a private channel exists.
        private: bool,
        /// The topic; may be empty.
        topic: String,
    },
    /// Join a public channel. Idempotent.
    Join {
        /// Its name.
        channel: String,
    },
    /// Leave a channel. Idempotent.
    Leave {
        /// Its name.
        channel: String,
    },
    /// Add another user to a channel that the caller is a member of.
    Invite {
        /// The channel's name.
        channel: String,
        /// The name of the user to add.
        user: String,
    },
    /// Send a message.
    Send {
        /// The recipient.
        to: Target,
        /// The message body.
        text: String,
        /// The message of the same conversation that this one replies to.
        reply_to: Option<MessageId>,
        /// Reject as `out_of_order` unless this earlier request of the account is settled.
        after_request: Option<RequestId>,
    },
    /// Mark a conversation as read.
    Mark {
        /// The conversation.
        to: Target,
        /// The last `seq` that was read. The marker never moves back or past the last message.
        upto: u64,
    },
    /// Set who may register. Requires the admin or owner role.
    SetRegistration {
        /// The new rule.
        registration: Registration,
    },
    /// Edit the caller's own message.
    Edit {
        /// The message.
        message: MessageId,
        /// The new body.
        text: String,
    },
    /// Permanently delete the caller's own message, or hide someone else's for the caller. Idempotent.
    Delete {
        /// The message.
        message: MessageId,
    },
    /// Change the password, and end every other session. The proposing node has verified the old
    /// password.
    SetPassword {
        /// The generation of the verified password. May differ in a retry.
        password_generation: u32,
        /// The new one as an argon2 PHC string, salted as in [`Register`](crate::Register).
        password_hash: String,
    },
    /// Permanently delete the account. The proposing node has verified the password.
    DeleteAccount {
        /// The generation of the verified password. May differ in a retry.
        password_generation: u32,
        /// Whether to delete the account's messages too.
        erase_messages: bool,
    },
    /// Add a short-lived access token, which has the same permissions as the session.
    OpenToken {
        /// SHA-256 of the token. A retry carries a new one.
        token_hash: TokenHash,
    },
    /// Set the deadline for erasing deleted messages from disk. Requires the owner role.
    SetEraseWithin {
        /// In microseconds.
        within_us: u64,
    },
    /// Administer the team, a channel or the caller's profile.
    Team(TeamAction),
    /// React to, pin, save or post a message, or mark it unread.
    Message(MessageAction),
    /// Upload or send attachments.
    File(FileAction),
    /// Change the caller's avatar or a custom emoji.
    Image(ImageAction),
    /// Manage bots, API tokens and webhooks, or post as a bot.
    Bot(BotAction),
    /// Manage second factors, single sign-on and push subscriptions.
    Account(AccountAction),
    /// Begin or abandon an import, issue claim links, or record an export.
    Import(ImportAction),
    /// Change the user group with this name.
    UserGroup(String, UserGroupAction),
    /// Schedule, change or cancel a message or a reminder.
    Schedule(ScheduleAction),
    /// Mail an invite or a claim link, or change the caller's e-mail address.
    Email(EmailAction),
    /// Make several changes of one object, all or none.
    Batch(Vec<Part>),
}

impl Action {
    pub(crate) fn class(&self) -> Class {
        match self {
            Self::Logout { .. } => Class(1, GUEST | RESERVE | UNENROLLED),
            Self::CreateChannel { .. } => Class(1, TOKEN),
            Self::Join { .. } => Class(1, TOKEN),
            Self::Leave { .. } => Class(1, TOKEN | GUEST | RESERVE),
            Self::Invite { .. } => Class(1, TOKEN),
            Self::Send { .. } => Class(1, TOKEN | GUEST | QUICK),
            Self::Mark { .. } => Class(1, TOKEN | GUEST | QUICK),
            Self::SetRegistration { .. } => Class(1, RESERVE),
            Self::Edit { .. } => Class(1, TOKEN | GUEST | QUICK),
            Self::Delete { .. } => Class(1, TOKEN | GUEST | RESERVE),
            Self::SetPassword { .. } => Class(1, GUEST | RESERVE | ERASES),
            Self::DeleteAccount { .. } => Class(1, GUEST | RESERVE),
            // The web client resumes a session only through a short-lived token, which has the same restrictions.
            Self::OpenToken { .. } => Class(1, GUEST | RESERVE | UNENROLLED),
            Self::SetEraseWithin { .. } => Class(1, RESERVE),
            Self::Team(action) => action.class(),
            Self::Message(action) => action.class(),
            Self::File(action) => action.class(),
            Self::Image(action) => action.class(),
            Self::Bot(action) => action.class(),
            Self::Account(action) => action.class(),
            Self::Import(action) => action.class(),
            Self::UserGroup(_, action) => action.class(),
            Self::Schedule(action) => action.class(),
            Self::Email(action) => action.class(),
            Self::Batch(parts) => batch::class(parts),
        }
    }

    /// The message and its mentions, if the action sends one in that form.
    #[must_use]
    pub const fn posting(&self) -> Option<&Posting> {
        if let Self::Message(
            MessageAction::Post(posting)
            | MessageAction::PostAsAssistant(posting)
            | MessageAction::PostInThread { posting, .. }
            | MessageAction::PostWithLayout { posting, .. }
            | MessageAction::PostWithBlocks { posting, .. },
        )
        | Self::File(FileAction::Post { posting, .. }) = self
        {
            Some(posting)
        } else {
            None
        }
    }

    /// The message, if the action posts one from a webhook or slash command.
    #[must_use]
    pub const fn bot_post(&self) -> Option<&BotPost> {
        if let Self::Bot(BotAction::Post(post) | BotAction::PostWithByline(post, _)) = self {
            Some(post)
        } else {
            None
        }
    }

    /// The message and its new body, if the action edits one.
    #[must_use]
    pub const fn edit(&self) -> Option<(MessageId, &str)> {
        if let Self::Edit { message, text }
        | Self::Message(
            MessageAction::EditWithLayout { message, text, .. }
            | MessageAction::EditWithBlocks { message, text, .. },
        ) = self
        {
            Some((*message, text.as_str()))
        } else {
            None
        }
    }

    /// The layout, if the action sends or edits a message with one.
    pub(crate) fn layout(&self) -> Option<&Layout> {
        if let Self::Message(
            MessageAction::PostWithLayout { layout, .. }
            | MessageAction::EditWithLayout { layout, .. }
            | MessageAction::PostWithBlocks { layout, .. }
            | MessageAction::EditWithBlocks { layout, .. },
        ) = self
        {
            Some(layout)
        } else {
            None
        }
    }

    /// The conversation to which the action sends a message, if it names one.
    #[must_use]
    pub fn target(&self) -> Option<&Target> {
        if let Self::Send { to, .. } = self { Some(to) } else { self.posting().map(|it| &it.to) }
    }

    /// Hashes the action for comparison with a retry, excluding fields that change on every attempt.
    pub(crate) fn hash(&self) -> u64 {
        let hash_of = |action: &Self| hash::continued(hash::START, &(hash::Tag::Act, action));
        match self {
            Self::SetPassword { password_hash, .. } => hash_of(&Self::SetPassword {
                password_generation: 0,
                password_hash: password_hash.clone(),
            }),
            Self::DeleteAccount { erase_messages, .. } => hash_of(&Self::DeleteAccount {
                password_generation: 0,
                erase_messages: *erase_messages,
            }),
            Self::OpenToken { .. } => hash_of(&Self::OpenToken { token_hash: [0; 32] }),
            Self::Team(action) => hash_of(&Self::Team(action.without_token())),
            // Another build may parse different mentions from the same body, and one at a lower level proposed it
            // as `Send`.
            Self::Message(MessageAction::Post(Posting {
                to,
                text,
                reply_to,
                after_request,
                ..
            })) => {
                let as_send = (hash::Tag::Act, SEND_VARIANT, to, text, reply_to, after_request);
                hash::continued(hash::START, &as_send)
            }
            Self::Message(MessageAction::PostInThread { posting, files }) => {
                let (posting, files) = (posting.without_mentions(), files.clone());
                hash_of(&Self::Message(MessageAction::PostInThread { posting, files }))
            }
            Self::Message(MessageAction::PostAsAssistant(posting)) => {
                hash_of(&Self::Message(MessageAction::PostAsAssistant(posting.without_mentions())))
            }
            Self::Message(MessageAction::PostWithLayout { posting, thread_only, layout }) => {
                let posting = posting.without_mentions();
                let (thread_only, layout) = (*thread_only, layout.clone());
                hash_of(&Self::Message(MessageAction::PostWithLayout {
                    posting,
                    thread_only,
                    layout,
                }))
            }
            Self::Message(action) => {
                action.without_blocks().map_or_else(|| hash_of(self), |it| it.hash())
            }
            Self::File(action) => hash_of(&Self::File(action.as_retried())),
            Self::Bot(action) => hash_of(&Self::Bot(action.as_retried())),
            Self::Account(action) => action.hash(),
            Self::Email(action) => hash_of(&Self::Email(action.as_retried())),
            Self::Logout { .. }
            | Self::CreateChannel { .. }
            | Self::Join { .. }
            | Self::Leave { .. }
            | Self::Invite { .. }
            | Self::Send { .. }
            | Self::Mark { .. }
            | Self::SetRegistration { .. }
            | Self::Edit { .. }
            | Self::Delete { .. }
            | Self::SetEraseWithin { .. }
            | Self::Import(_)
            | Self::UserGroup(..)
            | Self::Schedule(_)
            | Self::Batch(_)
            | Self::Image(_) => hash_of(self),
        }
    }
}

impl State {
    pub(crate) fn apply_action(
        &mut self,
        entry: Entry,
        account: AccountId,
        session: SessionId,
        action: &Action,
    ) -> ExecResult {
        let caller = Caller { account, session };
        match action {
            Action::Logout { session } => self.log_out(entry, caller, *session),
            Action::CreateChannel { name, private, topic } => {
                self.create_channel(entry, account, NewChannel { name, topic, private: *private })
            }
            Action::Join { channel } => self.join(entry, account, channel),
            Action::Leave { channel } => self.leave(entry, account, channel),
            Action::Invite { channel, user } => self.invite(entry, account, channel, user),
            Action::Send { to, text, reply_to, after_request } => {
                self.check_order(entry, account, *after_request)?;
                let sent = self.send(
                    entry,
                    account,
                    to,
                    Draft { text, reply_to: *reply_to, is_exempt: false },
                )?;
                if self.level < LEVEL_5 {
                    return Ok(sent);
                }
                let is_reply = reply_to.is_some();
                Ok(self.record_mentions(
                    account,
                    sent,
                    Recipients { is_reply, ..Recipients::default() },
                ))
            }
            Action::Mark { to, upto } => self.mark(entry, account, to, *upto),
            Action::SetRegistration { registration } => {
                self.set_registration(account, entry, *registration)
            }
            Action::Edit { message, text } => self.edit(entry, account, *message, text),
            Action::Delete { message } => self.delete(entry, account, *message),
            Action::SetPassword { password_generation, password_hash } => {
                self.set_password(account, session, *password_generation, password_hash)
            }
            Action::DeleteAccount { password_generation, erase_messages } => {
                self.delete_account(entry, account, *password_generation, *erase_messages)
            }
            Action::OpenToken { token_hash } => {
                self.open_access(entry, account, session, *token_hash)
            }
            Action::SetEraseWithin { within_us } => {
                self.set_erase_within(account, entry, *within_us)
            }
            Action::Team(action) => self.apply_team_action(entry, account, session, action),
            Action::Message(action) => self.apply_message_action(entry, account, action),
            Action::File(action) => self.apply_file_action(entry, account, action),
            Action::Image(action) => self.apply_image_action(entry, account, action),
            Action::Bot(action) => {
                self.check_bot_may_start(entry, caller, action)?;
                self.apply_bot_action(entry, account, action)
            }
            Action::UserGroup(name, action) => self.change_user_group(entry, caller, name, action),
            Action::Schedule(action) => self.apply_schedule_action(entry, caller, action),
            Action::Email(action) => self.apply_email_action(entry, account, action),
            Action::Import(action) => self.apply_import_action(entry, account, action),
            Action::Batch(parts) => self.apply_batch(entry, caller, parts),
            Action::Account(action) => self.apply_account_action(entry, caller, action),
        }
    }

    /// Returns the remembered result of a retry. If the action creates a token, the retry carries a new one, which is
    /// made valid here.
    pub(crate) fn retry_action(
        &mut self,
        entry: Entry,
        caller: Caller,
        action: &Action,
        result: Result<CommandResponse, Rejection>,
    ) -> Result<CommandResponse, Rejection> {
        if let Action::OpenToken { token_hash } = action {
            self.reopen_access(entry, caller, result, *token_hash)
        } else if let Action::Team(action) = action {
            self.retry_team_action(action, result?)
        } else if let Action::Bot(action) = action {
            self.retry_bot_action(caller.account, action, result?)
        } else {
            result
        }
    }
}
