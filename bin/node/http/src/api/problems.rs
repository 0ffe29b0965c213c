//! The JSON form of the reason why a bot, an invite or a sign-in does not work.

use serde::Serialize;

/// The reason why something does not work.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Problem {
    /// A stable name, such as `manager_expired`.
    code: &'static str,
    /// The problem, in English.
    message: &'static str,
    /// Its fix, in English.
    hint: &'static str,
}

impl From<chat::problems::Problem> for Problem {
    fn from(chat::problems::Problem { code, message, hint }: chat::problems::Problem) -> Self {
        Self { code, message, hint }
    }
}
