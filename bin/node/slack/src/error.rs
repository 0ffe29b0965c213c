//! Errors in Slack's shape.
//!
//! Slack's libraries retry after status 503, and give up after `"ok": false` with status 200. Only an error that a
//! retry cannot fix may therefore have status 200.

use chat::{
    Rejection,
    bots::blocks::{BLOCK_BUTTONS_MAX, BLOCK_CARDS_MAX},
};
use engine::service::{Kind, ServiceError};
use serde_json::{Value, json};
use slack_format::api::MessageError;

/// Slack's names for the rejections that it also has. Any other keeps Holdfast's code.
const NAMES: [(Rejection, &str); 17] = [
    (Rejection::SessionEnded, "invalid_auth"),
    (Rejection::NotForGuests, "not_allowed_token_type"),
    (Rejection::TokenScope, "missing_scope"),
    (Rejection::NoSuchChannel, "channel_not_found"),
    (Rejection::NotAMember, "not_in_channel"),
    (Rejection::ChannelArchived, "is_archived"),
    (Rejection::PostingRestricted, "restricted_action"),
    (Rejection::NoSuchUser, "user_not_found"),
    (Rejection::AccountDeleted, "user_disabled"),
    (Rejection::NoSuchMessage, "message_not_found"),
    (Rejection::MessageDeleted, "message_not_found"),
    (Rejection::ReplyUnknown, "thread_not_found"),
    (Rejection::NotAuthor, "cant_update_message"),
    (Rejection::TextTooLong, "msg_too_long"),
    (Rejection::EmojiInvalid, "invalid_name"),
    (Rejection::NoSuchFile, "file_not_found"),
    (Rejection::FileIncomplete, "file_not_found"),
];

/// A failed request.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Error {
    /// The value of `error`.
    pub code: &'static str,
    /// The problem and its fix.
    pub detail: String,
    /// Whether a retry may succeed, so that the response needs status 503.
    pub is_temporary: bool,
}

impl Error {
    /// An error that a retry cannot fix.
    #[must_use]
    pub fn new(code: &'static str, detail: impl Into<String>) -> Self {
        Self { code, detail: detail.into(), is_temporary: false }
    }

    /// An error about an argument.
    pub(crate) fn invalid(name: &str, expected: &str) -> Self {
        Self::new("invalid_arguments", format!("`{name}` must be {expected}"))
    }

    /// Replaces one code by another, for a method that has its own name for it.
    pub(crate) fn renamed(self, from: &str, to: &'static str) -> Self {
        if self.code == from { Self { code: to, ..self } } else { self }
    }

    /// The body of the response.
    #[must_use]
    pub fn json(&self) -> Value {
        json!({"ok": false, "error": self.code, "response_metadata": {"messages": [self.detail]}})
    }
}

impl From<ServiceError> for Error {
    fn from(error: ServiceError) -> Self {
        let name = NAMES.iter().find(|(rejection, _)| rejection.code() == error.code);
        Self {
            code: name.map_or(error.code, |(_, name)| name),
            detail: format!("{}: {}", error.message, error.hint),
            is_temporary: matches!(
                error.kind,
                Kind::TooFast | Kind::Unavailable | Kind::OutcomeUnknown
            ) || error.code == Rejection::ConversationLocked.code(),
        }
    }
}

impl From<Rejection> for Error {
    fn from(rejection: Rejection) -> Self {
        ServiceError::from(rejection).into()
    }
}

impl From<MessageError> for Error {
    fn from(error: MessageError) -> Self {
        match error {
            MessageError::NoText => Self::new("no_text", "the message has nothing to show"),
            MessageError::TooManyButtons => {
                let limits =
                    format!("{BLOCK_BUTTONS_MAX} buttons, between {BLOCK_CARDS_MAX} cards");
                Self::new("invalid_blocks", format!("a message can have at most {limits}"))
            }
            MessageError::ButtonLabel => {
                Self::new("invalid_blocks", "a button needs a `text` of at most 75 characters")
            }
        }
    }
}
