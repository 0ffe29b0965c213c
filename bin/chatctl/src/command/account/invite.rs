//! `account accept-invite`: uses an invite or the owner's token with an existing account.

use crate::{ClientError, app::App, output::visible_line, password_input};

pub(super) const HELP: &str = "\
Example:
 chatctl account accept-invite                      # prompts for the link or token
 chatctl account accept-invite < team/owner-token";

pub(super) async fn accept(app: &App) -> Result<(), ClientError> {
    let client = app.client()?;
    let accepted = client.accept_invite(&password_input::obtain_token(app)?).await?;
    let mut text = format!("accepted; your role is {}", accepted.role);
    if !accepted.channels.is_empty() {
        text.push_str(&format!(", and you are in {}", accepted.channels.join(", ")));
    }
    app.output.done(&accepted, &visible_line(&text))
}
