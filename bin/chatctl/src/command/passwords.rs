//! `passwd` and `reset-password`.

use clap::Args;
use serde_json::json;

use crate::{
    ClientError,
    app::App,
    code_input::{self, CodeArgs},
    command::login::finish_login,
    output::visible_line,
    password_input::{self, PasswordArgs},
    reauthentication::CurrentPassword,
};

/// Arguments for changing a password.
#[derive(Args, Debug)]
pub(crate) struct NewPasswordArgs {
    /// Read the current password from the first line of stdin and the new one from the second; within 5
    /// minutes of a `login --sso` approved with "Also let it change my password…", one line with the new
    /// password is enough
    #[arg(long)]
    password_stdin: bool,
}

pub(super) async fn passwd(app: &App, args: &NewPasswordArgs) -> Result<(), ClientError> {
    let name = app.user()?;
    let current = CurrentPassword::query(app).await?;
    match password_input::obtain_new(app, args.password_stdin, name, current)? {
        (Some(current), new) => app.client()?.set_password(&current, &new).await?,
        (None, new) => app.client()?.set_password_confirmed(&new).await?,
    }
    let text =
        format!("changed the password of {} and logged out all other sessions", visible_line(name));
    app.output.done(&json!({"user": {"name": name}}), &text)
}

#[derive(Args, Debug)]
pub(crate) struct ResetArgs {
    /// Single-use reset link or claim link, or its token
    #[arg(required_unless_present = "email")]
    link: Option<String>,
    /// Request a reset link by mail instead
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["link", "password_stdin", "code"])]
    email: Option<String>,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    code: CodeArgs,
}

pub(super) async fn reset(app: &mut App, args: ResetArgs) -> Result<(), ClientError> {
    let ResetArgs { link, email, password, code } = args;
    let Some(link) = link else { return request_link(app, &email.unwrap_or_default()).await };
    let password = password_input::obtain(app, &password, "this account", true)?;
    let client = app.anonymous();
    let with_code =
        async |code: &str| client.reset_password_with_code(&link, &password, code).await;
    let response =
        code_input::sign_in(app, &code, client.reset_password(&link, &password), with_code).await?;
    finish_login(app, &response, "password changed; logged in", None).await
}

async fn request_link(app: &App, address: &str) -> Result<(), ClientError> {
    app.anonymous().request_reset(address).await?;
    let text = format!(
        "if {} is the confirmed address of an account without single sign-on, it gets a reset link",
        visible_line(address)
    );
    app.output.done(&json!({"email": address, "requested": true}), &text)
}
