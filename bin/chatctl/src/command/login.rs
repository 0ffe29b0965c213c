//! `register`, `login`, `logout` and `whoami`.

use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::time::timeout;

use crate::{
    Client, ClientError, LoginResponse,
    app::App,
    args::Name,
    output::visible_line,
    password_input::{self, PasswordArgs},
};

/// Timeout for discovering the other nodes at login.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Args, Debug)]
pub(crate) struct RegisterArgs {
    name: Name,
    /// Invite link or token, or the owner's one-time token
    #[arg(long, value_name = "TOKEN")]
    invite: Option<String>,
    #[command(flatten)]
    password: PasswordArgs,
}

pub(super) async fn register(app: &mut App, args: RegisterArgs) -> Result<(), ClientError> {
    let RegisterArgs { name: Name(name), invite, password } = args;
    let password = password_input::obtain(app, &password, &name, true)?;
    let response = app.anonymous().register(&name, &password, invite.as_deref()).await?;
    finish_login(app, &response, "registered").await
}

#[derive(Args, Debug)]
pub(crate) struct LoginArgs {
    name: Name,
    #[command(flatten)]
    password: PasswordArgs,
}

pub(super) async fn login(app: &mut App, args: LoginArgs) -> Result<(), ClientError> {
    let LoginArgs { name: Name(name), password } = args;
    let password = password_input::obtain(app, &password, &name, false)?;
    let response = app.anonymous().login(&name, &password).await?;
    finish_login(app, &response, "logged in").await
}

/// Stores the new session, and prints `action` with the user's name.
pub(super) async fn finish_login(
    app: &mut App,
    response: &LoginResponse,
    action: &str,
) -> Result<(), ClientError> {
    let nodes = discover(app.anonymous()).await;
    app.store_login(response, nodes)?;
    let object = json!({
        "user": &response.user, "expires": &response.expires, "unread": response.unread.unwrap_or(0),
    });
    let unread = match response.unread {
        Some(unread) if unread > 0 => format!(", {unread} unread"),
        _ => String::new(),
    };
    let (name, role) = (visible_line(&response.user.name), visible_line(&response.user.role));
    app.output.done(&object, &format!("{action} as {name} ({role}){unread}"))
}

/// Fetches the public addresses of all nodes. Best effort: the login succeeds without them.
async fn discover(client: &Client) -> Vec<String> {
    match timeout(DISCOVERY_TIMEOUT, client.cluster()).await {
        Ok(Ok(cluster)) => cluster
            .nodes
            .into_iter()
            .filter_map(|node| node.client?.parse::<crate::Endpoint>().ok())
            .map(|endpoint| endpoint.to_string())
            .collect(),
        Ok(Err(_)) | Err(_) => Vec::new(),
    }
}

pub(super) async fn logout(app: &mut App) -> Result<(), ClientError> {
    let name = app.user()?.to_owned();
    match app.client()?.logout().await {
        Ok(()) => {}
        // The session had already ended.
        Err(ClientError::Refused { status: 401, .. }) => {}
        Err(error) => return Err(error),
    }
    app.forget_login()?;
    app.output.done(&json!({"user": {"name": name}}), &format!("{name} is logged out"))
}

pub(super) async fn whoami(app: &App) -> Result<(), ClientError> {
    let me = app.client()?.me().await?;
    let text =
        format!("{} ({}), {} unread", visible_line(&me.name), visible_line(&me.role), me.unread);
    app.output.item(&me, &text)
}
