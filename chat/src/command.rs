//! Commands, the payload of log entries: a request id, the caller and the operation.
//!
//! Commands are encoded with postcard.
//!
//! Invariants:
//! - Enum variants are only appended, and fields are frozen once released (see the golden files). Any other change
//!   needs a new version in addition to `V1`.
//! - Only the canonical encoding is accepted, without trailing bytes, and up to [`COMMAND_BYTES_MAX`]
//!   ([`PIECE_COMMAND_BYTES_MAX`] for a file chunk). Bytes that decode therefore re-encode to themselves.
//! - No type is recursive or holds a list of zero-sized values, so decoding work is limited by the input length.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod file;
mod image;
mod message;
mod team;

use alloc::{borrow::ToOwned, format, string::String, vec::Vec};
use core::fmt;

pub use file::{
    Bytes, FileAction, FileTick, KeepFiles, NewFile, Picture, Piece, Place, SetFileLimits,
};
pub use image::ImageAction;
pub use message::{MessageAction, Posting};
use postcard::ser_flavors::Flavor;
use serde::{Deserialize, Serialize};
pub use team::{Keep, Reset, SetChannel, SetProfile, Status, TeamAction, Tick};

use crate::{
    account::Registration,
    id::{AccountId, MessageId, SessionId, TokenHash},
    limits::{self, COMMAND_BYTES_MAX, NAME_BYTES_MAX, PIECE_COMMAND_BYTES_MAX},
    rejection::Rejection,
    request::RequestId,
};

/// Initial buffer capacity, enough to encode most commands without reallocating.
const USUAL_BYTES: usize = 512;

/// A command. A log entry's payload is the leader's timestamp followed by the encoded command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Command {
    /// The first version.
    V1(CommandV1),
}

/// The first version of a command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct CommandV1 {
    /// Chosen by the client; the same for every retry.
    pub request: RequestId,
    /// The operation.
    pub body: Body,
}

/// An operation and the credentials that authorize it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Body {
    /// Make an account and open its first session.
    Register(Register),
    /// Open a session of an account whose password the proposing node has verified.
    Login(Login),
    /// Perform an action in a session whose token the proposing node has authenticated. The fold checks the session
    /// again, at this entry's log time.
    Act {
        /// The session's account.
        account: AccountId,
        /// The session.
        session: SessionId,
        /// The action.
        action: Action,
    },
    /// Set a new password by a one-time link, and open a session.
    Reset(Reset),
    /// Delete messages whose retention period has passed.
    Tick(Tick),
    /// Add a chunk to a file.
    Piece(Piece),
    /// Remove expired files.
    FileTick(FileTick),
}

impl Body {
    /// The account and its action, if this is a session action.
    #[must_use]
    pub const fn act(&self) -> Option<(AccountId, &Action)> {
        match self {
            Self::Act { account, action, .. } => Some((*account, action)),
            Self::Register(_)
            | Self::Login(_)
            | Self::Reset(_)
            | Self::Tick(_)
            | Self::Piece(_)
            | Self::FileTick(_) => None,
        }
    }
}

/// The body of a registration.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Register {
    /// The requested username, in lowercase (see [`limits::name`]).
    pub name: String,
    /// The password as an argon2 PHC string. Its salt is [`RequestId::salt`], so that a retry with
    /// the same password is the same body, and one with another password is a conflict.
    pub password_hash: String,
    /// SHA-256 of the invite or owner's token, if one was given.
    pub invite: Option<TokenHash>,
    /// SHA-256 of the new session's token. A retry carries a new one.
    pub token_hash: TokenHash,
}

/// The body of a login.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Login {
    /// The account whose password was verified.
    pub account: AccountId,
    /// The generation of the verified password. The login is rejected if the password has changed since.
    pub password_generation: u32,
    /// SHA-256 of the token that opens the session. A retry carries a new one.
    pub token_hash: TokenHash,
}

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
        /// The new one as an argon2 PHC string, salted as in [`Register`].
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
    Talk(MessageAction),
    /// Upload or send attachments.
    File(FileAction),
    /// Change the caller's avatar or a custom emoji.
    Face(ImageAction),
}

impl Action {
    const fn level(&self) -> u16 {
        match self {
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
            | Self::SetPassword { .. }
            | Self::DeleteAccount { .. }
            | Self::OpenToken { .. }
            | Self::SetEraseWithin { .. } => 1,
            Self::Team(act) => act.level(),
            Self::Talk(act) => act.level(),
            Self::File(act) => act.level(),
            Self::Face(act) => act.level(),
        }
    }
}

/// A conversation as a user addresses it.
#[derive(Clone, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum Target {
    /// `@name`: the direct conversation with that account.
    User(String),
    /// `#name`: a channel.
    Channel(String),
    /// An invalid target. It is proposed anyway, so that the fold rejects the request and remembers the outcome
    /// like any other.
    Neither,
}

/// An error decoding a command.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DecodeError {
    /// Longer than any command.
    TooLong {
        /// The input length.
        bytes: usize,
    },
    /// The version or variant is unknown to this build. The node applies nothing until it is upgraded.
    UpgradeNeeded,
    /// The input is invalid, truncated, or has trailing bytes.
    Malformed,
    /// The input is not the canonical encoding.
    NotCanonical,
}

impl Command {
    /// A command of the current version.
    #[must_use]
    pub const fn new(request: RequestId, body: Body) -> Self {
        Self::V1(CommandV1 { request, body })
    }

    /// Its request id.
    #[must_use]
    pub const fn request(&self) -> RequestId {
        let Self::V1(command) = self;
        command.request
    }

    /// The operation.
    #[must_use]
    pub const fn body(&self) -> &Body {
        let Self::V1(command) = self;
        &command.body
    }

    /// The feature level that a cluster must have reached before this command is proposed.
    #[must_use]
    pub const fn level(&self) -> u16 {
        match self.body() {
            Body::Register(_) | Body::Login(_) => 1,
            Body::Reset(_) | Body::Tick(_) => limits::TEAM_LEVEL,
            Body::Piece(_) | Body::FileTick(_) => limits::FILES_LEVEL,
            Body::Act { action, .. } => action.level(),
        }
    }

    /// Whether the command contains a message body or file data.
    pub(crate) const fn has_content(&self) -> bool {
        let is_of_file = matches!(
            self.body(),
            Body::Piece(_)
                | Body::Act {
                    action: Action::File(FileAction::Begin(_) | FileAction::SetMetadata { .. }),
                    ..
                }
        );
        is_of_file || self.text().is_some()
    }

    /// The message body, if the command has one.
    #[must_use]
    pub const fn text(&self) -> Option<&str> {
        if let Some((
            _,
            Action::Send { text, .. }
            | Action::Edit { text, .. }
            | Action::Talk(MessageAction::Post(Posting { text, .. }))
            | Action::File(FileAction::Post { posting: Posting { text, .. }, .. }),
        )) = self.body().act()
        {
            Some(text.as_str())
        } else {
            None
        }
    }

    /// Its bytes.
    ///
    /// # Panics
    /// Never: every part of a command can be encoded.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        match postcard::to_extend(self, Vec::with_capacity(USUAL_BYTES)) {
            Ok(bytes) => bytes,
            Err(error) => unreachable!("a command encodes: {error}"),
        }
    }

    /// Reads a command back.
    ///
    /// # Errors
    /// If the bytes are not exactly the canonical encoding of one command.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let too_long = DecodeError::TooLong { bytes: bytes.len() };
        if bytes.len() > PIECE_COMMAND_BYTES_MAX {
            return Err(too_long);
        }
        let (command, rest) = postcard::take_from_bytes::<Self>(bytes).map_err(reason)?;
        if bytes.len() > COMMAND_BYTES_MAX && !matches!(command.body(), Body::Piece(_)) {
            return Err(too_long);
        }
        if !rest.is_empty() || !command.has_valid_request_ids() {
            return Err(DecodeError::Malformed);
        }
        if !is_encoded_as(&command, bytes) {
            return Err(DecodeError::NotCanonical);
        }
        Ok(command)
    }

    /// A derive cannot check this, and a validating newtype's error would be indistinguishable from an unknown
    /// variant.
    fn has_valid_request_ids(&self) -> bool {
        let after_request = if let Some((
            _,
            Action::Send { after_request, .. }
            | Action::Talk(MessageAction::Post(Posting { after_request, .. }))
            | Action::File(FileAction::Post { posting: Posting { after_request, .. }, .. }),
        )) = self.body().act()
        {
            *after_request
        } else {
            None
        };
        self.request().is_valid() && after_request.is_none_or(RequestId::is_valid)
    }
}

/// Whether `bytes` is the encoding of `value`. Runs for every entry, so it does not allocate.
pub(crate) fn is_encoded_as(value: &impl Serialize, bytes: &[u8]) -> bool {
    postcard::serialize_with_flavor(value, Expected(bytes)) == Ok(true)
}

/// A postcard flavor that compares the output with the remaining expected bytes.
struct Expected<'a>(&'a [u8]);

impl Flavor for Expected<'_> {
    /// Whether everything matched.
    type Output = bool;

    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        // Most output is single bytes or short numbers, where a slice comparison would cost a call each.
        let rest = self.0.split_first().filter(|(first, _)| **first == byte);
        self.0 = rest.ok_or(postcard::Error::SerializeBufferFull)?.1;
        Ok(())
    }

    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        if bytes.len() <= size_of::<u64>() {
            return bytes.iter().try_for_each(|byte| self.try_push(*byte));
        }
        self.0 = self.0.strip_prefix(bytes).ok_or(postcard::Error::SerializeBufferFull)?;
        Ok(())
    }

    fn finalize(self) -> postcard::Result<bool> {
        Ok(self.0.is_empty())
    }
}

/// Maps a postcard error. The only custom error that serde raises for these types is an unknown variant index.
pub(crate) fn reason(error: postcard::Error) -> DecodeError {
    if error == postcard::Error::SerdeDeCustom {
        DecodeError::UpgradeNeeded
    } else {
        DecodeError::Malformed
    }
}

impl Target {
    /// Parses `@user` or `#channel`, and lowercases the name.
    ///
    /// # Errors
    /// [`Rejection::TargetMalformed`] without `@` or `#`, [`Rejection::NameInvalid`] for the name.
    pub fn parse(text: &str) -> Result<Self, Rejection> {
        if let Some(name) = text.strip_prefix('@') {
            return Ok(Self::User(limits::name(name)?));
        }
        if let Some(name) = text.strip_prefix('#') {
            return Ok(Self::Channel(limits::name(name)?));
        }
        Err(Rejection::TargetMalformed)
    }

    /// Parses `@user` or `#channel`. Keeps enough of an invalid target for the fold to reject it for the same
    /// reason as [`Target::parse`].
    #[must_use]
    pub fn parse_or_refused(text: &str) -> Self {
        let cut = |name: &str| {
            let mut name = name.to_ascii_lowercase();
            name.truncate(name.floor_char_boundary(NAME_BYTES_MAX + char::MAX_LEN_UTF8));
            name
        };
        if let Some(name) = text.strip_prefix('@') {
            return Self::User(cut(name));
        }
        text.strip_prefix('#').map_or(Self::Neither, |name| Self::Channel(cut(name)))
    }

    /// The direct conversation with `name`.
    #[must_use]
    pub fn user(name: &str) -> Self {
        Self::User(name.to_owned())
    }

    /// The channel `name`.
    #[must_use]
    pub fn channel(name: &str) -> Self {
        Self::Channel(name.to_owned())
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(name) => write!(f, "@{name}"),
            Self::Channel(name) => write!(f, "#{name}"),
            Self::Neither => f.write_str("nobody"),
        }
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::TooLong { bytes } => {
                &*format!("the command is {bytes} bytes; the limit is {COMMAND_BYTES_MAX}")
            }
            Self::UpgradeNeeded => "the command was written by a newer version: upgrade this node",
            Self::Malformed => "the command is malformed",
            Self::NotCanonical => "the command is not canonically encoded",
        };
        f.write_str(text)
    }
}

impl core::error::Error for DecodeError {}
