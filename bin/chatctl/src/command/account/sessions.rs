//! `account sessions`: lists sessions, or logs one out.

use clap::Args;
use comfy_table::{Table, presets};
use serde_json::json;

use crate::{
    ClientError,
    app::App,
    output::{columns, visible_line},
};

#[derive(Args, Debug)]
pub(crate) struct SessionsArgs {
    /// Log out the session with this id
    #[arg(long, value_name = "ID")]
    end: Option<u64>,
}

pub(super) async fn run(app: &mut App, args: SessionsArgs) -> Result<(), ClientError> {
    let SessionsArgs { end } = args;
    match end {
        None => list_sessions(app).await,
        Some(id) => end_session(app, id).await,
    }
}

async fn list_sessions(app: &App) -> Result<(), ClientError> {
    let logins = app.client()?.logins().await?;
    if app.output.is_json() {
        return logins.iter().try_for_each(|login| app.output.item(login, ""));
    }
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(["id", "since", "until", "device", ""]);
    for login in &logins {
        let marker = if login.current { "current" } else { "" };
        table.add_row([
            login.id.to_string(),
            app.output.time(&login.opened),
            app.output.time(&login.expires),
            visible_line(login.device.as_deref().unwrap_or("-")),
            marker.to_owned(),
        ]);
    }
    app.output.line(&columns(&table))
}

async fn end_session(app: &mut App, id: u64) -> Result<(), ClientError> {
    let client = app.client()?;
    let is_current = client.logins().await?.iter().any(|login| login.id == id && login.current);
    client.end_login(id).await?;
    if is_current {
        app.forget_login()?;
    }
    let text = if is_current {
        "logged out this session".to_owned()
    } else {
        format!("logged out session {id}")
    };
    app.output.done(&json!({"id": id.to_string(), "ended": true, "current": is_current}), &text)
}
