//! Reasons for rejecting a command or a query, with the error codes and messages that clients see.
//!
//! Codes never change once released. A rejection holds no client-supplied text, so remembering one for a retry
//! costs only a few bytes.

/// Defines the enum from the rows of `table`.
macro_rules! rejections {
    ($($variant:ident: $kind:ident, $code:literal, $message:expr, $hint:literal;)*) => {
        /// The reason that a command or query was rejected.
        #[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
        pub enum Rejection {
            $(#[doc = concat!("The error code `", $code, "`.")] $variant,)*
        }

        impl Rejection {
            /// Class, code and hint.
            pub(super) const fn row(self) -> (Kind, &'static str, &'static str) {
                match self {
                    $(Self::$variant => (Kind::$kind, $code, $hint),)*
                }
            }

            /// A description of the problem, including any limit, as a sentence without a final period.
            #[must_use]
            pub fn message(self) -> String {
                match self {
                    $(Self::$variant => $message.into(),)*
                }
            }
        }
    };
}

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
