//! The reason why a listed bot, invite or sign-in does not work.

use serde_json::{Map, Value};

use crate::output::visible_line;

/// Describes the `problem` among an item's fields, with its fix.
pub(super) fn describe(fields: &Map<String, Value>) -> Option<String> {
    let problem = fields.get("problem")?;
    let cause = fields.get("recheck_error").and_then(Value::as_str).map(|it| format!(": {it}"));
    let (message, hint) = (problem["message"].as_str()?, problem["hint"].as_str()?);
    Some(visible_line(&format!("{message}{}; {hint}", cause.unwrap_or_default())))
}
