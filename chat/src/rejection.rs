//! Reasons for rejecting a command or a query, with the error codes and messages that clients see.
//!
//! Codes never change once released. A rejection holds no client-supplied text, so remembering one for a retry
//! costs only a few bytes.

mod table;

use core::fmt;

pub use self::table::Rejection;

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
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code(), self.message())
    }
}

impl core::error::Error for Rejection {}
