//! `admin legal-hold`: shows the legal hold, or turns it on or off.

use serde_json::json;

use super::undo::{how_to_undo, pending_action};
use crate::{ClientError, app::App, args::Switch};

pub(super) const HELP: &str = "\
Example:
  chatctl admin legal-hold
  chatctl admin legal-hold on
  chatctl admin legal-hold off

While it is on, members delete and edit as before, but nothing is erased and nothing expires. Only
`chatctl export --include-deleted` and backups have that content. `off` takes effect after the undo
period, and everything that was kept is then erased.";

pub(super) async fn run(app: &App, switch: Option<Switch>) -> Result<(), ClientError> {
    let client = app.client()?;
    let is_on = match switch.map(bool::from) {
        Some(is_on) => client.change_team_settings(json!({"legal_hold": is_on})).await?.legal_hold,
        // Members cannot read the settings.
        None => client.pending_actions(None, 1).await?.legal_hold,
    };
    let ending = pending_action(app, |it| it.action == "end_legal_hold").await;
    let text = match &ending {
        Some(pending) => {
            format!("the legal hold is still on: {}", how_to_undo(&app.output, pending))
        }
        None if is_on => {
            "the legal hold is on: everything that is deleted, edited or expires is kept".to_owned()
        }
        None => "the legal hold is off".to_owned(),
    };
    let object = json!({"legal_hold": is_on, "until": ending.map(|it| it.until)});
    if switch.is_some() { app.output.done(&object, &text) } else { app.output.item(&object, &text) }
}
