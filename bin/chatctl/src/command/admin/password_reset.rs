//! `admin reset-password`: creates, mails or revokes a password reset link.

use clap::Args;
use serde_json::json;

use crate::{ClientError, app::App, args::Name, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct ResetArgs {
    /// The username of the account
    user: Name,
    /// Mail the link to the user's confirmed address, which admins may do too
    #[arg(long, conflicts_with = "revoke")]
    mail: bool,
    /// Revoke the user's unused link instead
    #[arg(long)]
    revoke: bool,
}

pub(super) async fn run(app: &App, args: ResetArgs) -> Result<(), ClientError> {
    let ResetArgs { user: Name(user), mail, revoke } = args;
    if revoke {
        revoke_link(app, &user).await
    } else if mail {
        mail_link(app, &user).await
    } else {
        create_link(app, &user).await
    }
}

async fn mail_link(app: &App, user: &str) -> Result<(), ClientError> {
    app.client()?.mail_reset(user).await?;
    let text =
        format!("queued a mail with a password-reset link to the confirmed address of {user}");
    app.output.done(&json!({"user": user, "mailed": true}), &text)
}

async fn create_link(app: &App, user: &str) -> Result<(), ClientError> {
    let link = app.client()?.open_reset(user).await?;
    app.output.item(&link, &visible_line(&link.link))?;
    let until = app.output.time(&link.expires);
    app.output.note(&format!(
        "single-use link for {user}, valid until {until}; using it logs out their other sessions"
    ));
    Ok(())
}

async fn revoke_link(app: &App, user: &str) -> Result<(), ClientError> {
    app.client()?.revoke_reset(user).await?;
    let text = format!("revoked the password-reset link for {user}");
    app.output.done(&json!({"user": user, "revoked": true}), &text)
}
