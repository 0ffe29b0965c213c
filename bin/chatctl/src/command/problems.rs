//! The reason why a listed bot, invite or sign-in does not work.

use serde_json::{Map, Value};

use crate::{
    fields::{Problem, ProblemFields},
    output::visible_line,
};

/// Describes the `problem` among an item's fields, with its fix.
pub(super) fn describe(fields: &Map<String, Value>) -> Option<String> {
    let ProblemFields { problem, recheck_error } = fields.into();
    let (Problem { message, hint, .. }, cause) =
        (problem?, recheck_error.map(|it| format!(": {it}")));
    Some(visible_line(&format!("{message}{}; {hint}", cause.unwrap_or_default())))
}
