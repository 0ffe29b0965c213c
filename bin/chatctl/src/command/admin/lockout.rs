//! Warns before a change of the settings that locks people out.

use std::io::{self, IsTerminal as _};

use serde_json::{Map, Value, json};

use crate::{Client, ClientError, app::App, confirm::confirm_yes, output::visible_line};

/// The people that a warning names.
const NAMED_MAX: u64 = 10;

/// Each risky setting with its value, the state of the people whom it affects, and its effect on them.
const RISKS: [(&str, bool, &str, &str); 2] = [
    (
        "password_login",
        false,
        "password_only",
        "will be unable to sign in until they link single sign-on",
    ),
    (
        "require_second_factor",
        true,
        "no_second_factor",
        "will be signed out, and must set up a second factor",
    ),
];

/// Prints the warnings, and asks on a terminal whether to go on. A script is not stopped.
pub(super) async fn warn(
    app: &App,
    change: &Map<String, Value>,
    is_confirmed: bool,
) -> Result<(), ClientError> {
    let warnings = warnings(app.client()?, change).await;
    warnings.iter().for_each(|it| app.output.note(&format!("warning: {}", visible_line(it))));
    let is_watched = !app.no_input
        && io::stdin().is_terminal()
        && app.output.is_terminal()
        && app.output.confirms();
    if warnings.is_empty() || is_confirmed || !is_watched || confirm_yes("Change the settings?")? {
        return Ok(());
    }
    Err(ClientError::usage("nothing was changed"))
}

/// Errors are ignored: the change itself reports them.
async fn warnings(client: &Client, change: &Map<String, Value>) -> Vec<String> {
    let mut warnings = Vec::new();
    for (setting, value, state, effect) in RISKS {
        if change.get(setting) == Some(&json!(value))
            && let Ok(page) = client.filter_people(&[("state", state)], None, NAMED_MAX).await
            && !page.items.is_empty()
        {
            let names: Vec<_> = page.items.into_iter().map(|it| it.name).collect();
            let more =
                page.next.map(|_| format!(" and others (see `chatctl users --state {state}`)"));
            warnings.push(format!("{}{} {effect}", names.join(", "), more.unwrap_or_default()));
        }
    }
    if change.get("registration") == Some(&json!("closed"))
        && let Ok(count @ 1..) = client.invites().await.map(|it| it.len())
    {
        warnings.push(format!("the active invites ({count}) will create no accounts"));
    }
    warnings
}
