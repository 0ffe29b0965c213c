//! The reason why a listed bot, invite or sign-in does not work.

use crate::{Problem, User, output::visible_line};

/// Describes a problem, with its cause and its fix.
pub(super) fn describe(problem: Option<&Problem>, cause: Option<&str>) -> Option<String> {
    let (Problem { message, hint, .. }, cause) = (problem?, cause.map(|it| format!(": {it}")));
    Some(visible_line(&format!("{message}{}; {hint}", cause.unwrap_or_default())))
}

pub(super) fn of_sign_in(user: &User) -> Option<String> {
    describe(user.problem.as_ref(), user.recheck_error.as_deref())
}
