//! Commands, the payload of log entries: a request id, the caller and the operation.
//!
//! Commands are encoded with postcard.
//!
//! Invariants:
//! - Enum variants are only appended, and fields are frozen once released (see the golden files). Any other change
//!   needs a new version in addition to `V1`.
//! - Only the canonical encoding is accepted, without trailing bytes, and up to [`COMMAND_BYTES_MAX`]
//!   ([`CHUNK_COMMAND_BYTES_MAX`] for a file chunk or blocks). Bytes that decode therefore re-encode to themselves.
//! - No type is recursive or holds a list of zero-sized values, so decoding work is limited by the input length.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod account_action;
mod action;
mod bot_action;
pub(crate) mod class;
mod image_action;
mod message_action;
mod system_action;
mod team_action;

use alloc::{borrow::ToOwned, boxed::Box, format, string::String, vec::Vec};
use core::fmt;

use postcard::{BufferFull, DeserializerError, UnexpectedEnd, ser_flavors::Flavor};
use serde::{Deserialize, Serialize};

use self::class::{Class, ERASES, NONE, QUICK, RESERVE};
pub use self::{
    account_action::AccountAction, action::Action, bot_action::BotAction,
    image_action::ImageAction, message_action::MessageAction, system_action::SystemAction,
    team_action::TeamAction,
};
use crate::{
    accounts::registration::Register,
    bots::{
        blocks::Blocks,
        cards::{Byline, Card},
        layout::{Button, Layout},
    },
    files::command::{FileAction, FileChunk, FileTick},
    id::{AccountId, SessionId},
    import::{ImportStep, NewMessage, Origin, Step},
    limits::{
        self, CHUNK_COMMAND_BYTES_MAX, COMMAND_BYTES_MAX, LEVEL_4, LEVEL_6, LEVEL_9, LEVEL_12,
        LEVEL_13, LEVEL_14, LEVEL_15, LEVEL_19, NAME_BYTES_MAX,
    },
    password_resets::Reset,
    rejection::Rejection,
    request::RequestId,
    retention::Tick,
    scheduled::Due,
    sessions::{
        apply::Login,
        devices::{DeviceSignIn, SignIn},
        verified::{FirstFactor, VerifiedSignIn},
    },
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
    FileChunk(FileChunk),
    /// Remove expired files.
    FileTick(FileTick),
    /// Register, log in or reset a password, and name the new session's device.
    DeviceSignIn(DeviceSignIn),
    /// An action of a node, without a session.
    System(SystemAction),
    /// Sign in with a second factor or through the single sign-on provider.
    VerifiedSignIn(Box<VerifiedSignIn>),
    /// Apply one step of an import.
    Import(Box<ImportStep>),
    /// A step of an import, with its origin.
    SourcedImport(Box<ImportStep>, Box<Origin>),
    /// Post a scheduled message, or fire a reminder.
    Due(Box<Due>),
    /// Post a message that repeats, and set its next time to this one. Only the leader proposes it.
    RepeatedDue(Box<Due>, u64),
}

impl Body {
    pub(crate) fn class(&self) -> Class {
        match self {
            Self::Register(_) => Class(1, NONE),
            Self::Login(_) => Class(1, RESERVE),
            Self::Act { action, .. } => action.class(),
            // A reset replaces the password hash.
            Self::Reset(_) => Class(LEVEL_4, RESERVE | ERASES),
            Self::Tick(_) => Class(LEVEL_4, RESERVE),
            Self::FileChunk(_) => Class(LEVEL_6, QUICK),
            Self::FileTick(_) => Class(LEVEL_6, RESERVE),
            Self::DeviceSignIn(it) => match it.sign_in {
                SignIn::Register(_) => Class(LEVEL_9, NONE),
                SignIn::Login(_) => Class(LEVEL_9, RESERVE),
                SignIn::Reset(_) => Class(LEVEL_9, RESERVE | ERASES),
            },
            Self::System(action) => action.class(),
            Self::VerifiedSignIn(it) => match it.first {
                FirstFactor::Login(_) | FirstFactor::Sso(_) => Class(LEVEL_12, RESERVE),
                FirstFactor::Reset(_) => Class(LEVEL_12, RESERVE | ERASES),
                FirstFactor::RecheckedSso(..) => Class(LEVEL_15, RESERVE),
            },
            Self::Import(_) => Class(LEVEL_13, NONE),
            Self::SourcedImport(..) => Class(LEVEL_14, NONE),
            // Firing a reminder writes no text.
            Self::Due(due) if due.to.is_none() => Class(LEVEL_14, RESERVE),
            Self::Due(_) => Class(LEVEL_14, NONE),
            Self::RepeatedDue(..) => Class(LEVEL_19, NONE),
        }
    }

    /// The account and its action, if this is a session action.
    #[must_use]
    pub const fn action(&self) -> Option<(AccountId, &Action)> {
        match self {
            Self::Act { account, action, .. } => Some((*account, action)),
            Self::Register(_)
            | Self::Login(_)
            | Self::Reset(_)
            | Self::Tick(_)
            | Self::FileChunk(_)
            | Self::FileTick(_)
            | Self::DeviceSignIn(_)
            | Self::VerifiedSignIn(_)
            | Self::Import(_)
            | Self::SourcedImport(..)
            | Self::Due(_)
            | Self::RepeatedDue(..)
            | Self::System(_) => None,
        }
    }

    /// The account that issues the command, if it names one. A node's own commands have none.
    #[must_use]
    pub const fn account(&self) -> Option<AccountId> {
        match self {
            Self::Act { account, .. }
            | Self::Login(Login { account, .. })
            | Self::Reset(Reset { account, .. })
            | Self::FileChunk(FileChunk { account, .. }) => Some(*account),
            Self::DeviceSignIn(DeviceSignIn { sign_in, .. }) => match sign_in {
                SignIn::Login(Login { account, .. }) | SignIn::Reset(Reset { account, .. }) => {
                    Some(*account)
                }
                SignIn::Register(_) => None,
            },
            Self::VerifiedSignIn(sign_in) => match &sign_in.first {
                FirstFactor::Login(Login { account, .. })
                | FirstFactor::Reset(Reset { account, .. }) => Some(*account),
                FirstFactor::Sso(_) | FirstFactor::RecheckedSso(..) => None,
            },
            Self::Import(step) | Self::SourcedImport(step, _) => Some(step.account),
            Self::Register(_)
            | Self::Tick(_)
            | Self::FileTick(_)
            | Self::Due(_)
            | Self::RepeatedDue(..)
            | Self::System(_) => None,
        }
    }

    /// The scheduled item that it posts or fires.
    #[must_use]
    pub const fn due(&self) -> Option<&Due> {
        if let Self::Due(due) | Self::RepeatedDue(due, _) = self { Some(due) } else { None }
    }

    /// The message, if this step of an import adds one.
    #[must_use]
    pub const fn imported_message(&self) -> Option<&NewMessage> {
        let (Self::Import(import) | Self::SourcedImport(import, _)) = self else { return None };
        if let Step::Message(message) = &import.step { Some(message) } else { None }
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
    pub fn level(&self) -> u16 {
        self.body().class().level()
    }

    /// Whether the command is part of signing up, in or out, which includes setting up a required second factor.
    #[must_use]
    pub fn is_sign_in(&self) -> bool {
        let opens_session = matches!(
            self.body(),
            Body::Register(_)
                | Body::Login(_)
                | Body::Reset(_)
                | Body::DeviceSignIn(_)
                | Body::VerifiedSignIn(_)
        );
        opens_session || self.body().class().has(class::UNENROLLED)
    }

    /// Whether the command is accepted while new content is refused for lack of disk space.
    #[must_use]
    pub fn may_use_reserve(&self) -> bool {
        self.body().class().has(RESERVE)
    }

    /// Whether applying the command takes little time in any state.
    #[must_use]
    pub fn is_quick(&self) -> bool {
        self.body().class().has(QUICK)
    }

    /// The names of its outermost variants, such as `Team::OpenGroup`. They contain no user's text.
    #[must_use]
    pub fn kind(&self) -> String {
        let action = self.body().action();
        let debug =
            action.map_or_else(|| format!("{:?}", self.body()), |(_, it)| format!("{it:?}"));
        let head = debug.split(|c: char| !c.is_ascii_alphabetic() && c != '(').next();
        let mut names: Vec<&str> = head.unwrap_or_default().split_terminator('(').take(2).collect();
        names.dedup();
        names.join("::")
    }

    /// Whether the command contains a message body or file data.
    pub(crate) const fn has_content(&self) -> bool {
        let has_file_data = matches!(
            self.body(),
            Body::FileChunk(_)
                | Body::Act {
                    action: Action::File(
                        FileAction::Begin(_)
                            | FileAction::BeginWithMetadata { .. }
                            | FileAction::SetMetadata { .. }
                    ),
                    ..
                }
        );
        match self.body().imported_message() {
            Some(message) => !message.is_deleted(),
            None => has_file_data || self.text().is_some(),
        }
    }

    /// The message body, if the command has one.
    #[must_use]
    pub const fn text(&self) -> Option<&str> {
        if let Some(message) = self.body().imported_message() {
            return Some(message.text.as_str());
        }
        if let Some(due) = self.body().due()
            && due.to.is_some()
        {
            return Some(due.text.as_str());
        }
        let Some((_, action)) = self.body().action() else { return None };
        if let Action::Send { text, .. } = action {
            Some(text.as_str())
        } else if let Some((_, text)) = action.edit() {
            Some(text)
        } else if let Action::Schedule(action) = action {
            action.text()
        } else if let Some(posting) = action.posting() {
            Some(posting.text.as_str())
        } else if let Some(post) = action.bot_post() {
            Some(post.text.as_str())
        } else {
            None
        }
    }

    /// The cards that lay out the message body.
    #[must_use]
    pub fn cards(&self) -> &[Card] {
        if let Some(message) = self.body().imported_message() {
            return &message.cards;
        }
        let post = self.body().action().and_then(|(_, action)| action.bot_post());
        let cards = post.map(|post| &post.cards).or_else(|| Some(&self.layout()?.cards));
        cards.map_or(&[], Vec::as_slice)
    }

    /// The buttons of the message in this command.
    #[must_use]
    pub fn buttons(&self) -> &[Button] {
        self.layout().map_or(&[], |layout| &layout.buttons)
    }

    pub(crate) fn blocks(&self) -> Option<&Blocks> {
        let (_, Action::Message(action)) = self.body().action()? else { return None };
        action.blocks()
    }

    fn layout(&self) -> Option<&Layout> {
        self.body().action()?.1.layout()
    }

    /// The byline of the message in this command. Like its cards, it stays in the log.
    #[must_use]
    pub fn byline(&self) -> Byline {
        if let Body::SourcedImport(_, origin) = self.body() {
            Byline { sender: origin.label.clone(), command: None }
        } else if let Some((_, Action::Bot(BotAction::PostWithByline(_, byline)))) =
            self.body().action()
        {
            Byline::clone(byline)
        } else {
            let sender = self.layout().map(|layout| layout.sender.clone());
            Byline { sender: sender.unwrap_or_default(), command: None }
        }
    }

    /// Its bytes.
    ///
    /// # Panics
    /// Never: every part of a command can be encoded.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        match postcard::serialize_with_flavor(self, Vec::with_capacity(USUAL_BYTES)) {
            Ok(bytes) => bytes,
            Err(error) => unreachable!("a command encodes: {error}"),
        }
    }

    /// The size limit of this command's encoding. No node can apply a longer one.
    #[must_use]
    pub fn bytes_max(&self) -> usize {
        let is_large = matches!(self.body(), Body::FileChunk(_)) || self.blocks().is_some();
        if is_large { CHUNK_COMMAND_BYTES_MAX } else { COMMAND_BYTES_MAX }
    }

    /// Reads a command back.
    ///
    /// # Errors
    /// If the bytes are not exactly the canonical encoding of one command.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let too_long = DecodeError::TooLong { bytes: bytes.len() };
        if bytes.len() > CHUNK_COMMAND_BYTES_MAX {
            return Err(too_long);
        }
        let (command, rest) = postcard::take_from_bytes::<Self>(bytes).map_err(reason)?;
        if bytes.len() > command.bytes_max() {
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
        let after_request = self.body().action().and_then(|(_, action)| {
            if let Action::Send { after_request, .. } = action {
                *after_request
            } else {
                action.posting()?.after_request
            }
        });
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
    /// The output differs.
    type PushError = BufferFull;
    type FinalizeError = !;

    fn try_push(&mut self, byte: u8) -> Result<(), BufferFull> {
        // Most output is single bytes or short numbers, where a slice comparison would cost a call each.
        let rest = self.0.split_first().filter(|(first, _)| **first == byte);
        self.0 = rest.ok_or(BufferFull)?.1;
        Ok(())
    }

    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), BufferFull> {
        if bytes.len() <= size_of::<u64>() {
            return bytes.iter().try_for_each(|byte| self.try_push(*byte));
        }
        self.0 = self.0.strip_prefix(bytes).ok_or(BufferFull)?;
        Ok(())
    }

    fn finalize(self) -> Result<bool, !> {
        Ok(self.0.is_empty())
    }
}

/// Maps a postcard error. The only custom error that serde raises for these types is an unknown variant index.
pub(crate) fn reason(error: DeserializerError<UnexpectedEnd, !>) -> DecodeError {
    if matches!(error, DeserializerError::Custom(_)) {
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
    pub fn parse_lenient(text: &str) -> Self {
        let truncated = |name: &str| {
            let mut name = name.to_ascii_lowercase();
            name.truncate(name.floor_char_boundary(NAME_BYTES_MAX + char::MAX_LEN_UTF8));
            name
        };
        if let Some(name) = text.strip_prefix('@') {
            return Self::User(truncated(name));
        }
        text.strip_prefix('#').map_or(Self::Neither, |name| Self::Channel(truncated(name)))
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
