//! Errors, and the cleaning of provider text that they quote.

use std::{error::Error, fmt::Display};

/// Maximum length of an error's text, in characters.
pub const ERROR_CHARS_MAX: usize = 256;

/// A failed step of a sign-in. The text is printable ASCII, and contains no code, token or secret.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum OidcError {
    /// The provider cannot be reached, or its response is unusable.
    #[error("{0}")]
    Unavailable(String),
    /// The provider refused the code, or its claims failed a check.
    #[error("{0}")]
    Refused(String),
    /// The response to a refresh token is lost, so the provider may have used the token up.
    #[error("{0}")]
    Lost(String),
}

impl OidcError {
    pub(crate) fn unavailable(problem: impl Display) -> Self {
        Self::Unavailable(printable(problem))
    }

    pub(crate) fn refused(problem: impl Display) -> Self {
        Self::Refused(printable(problem))
    }
}

/// Formats an error and its direct cause.
pub(crate) fn with_cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

fn printable(text: impl Display) -> String {
    let replace = |c: char| if c == ' ' || c.is_ascii_graphic() { c } else { '?' };
    text.to_string().chars().take(ERROR_CHARS_MAX).map(replace).collect()
}
