//! `register`, `login`, `logout`, `whoami`, `passwd`, `users`, and `account` with its subcommands.

use std::{path::PathBuf, time::Duration};

use clap::{Subcommand, ValueEnum};
use comfy_table::{Table, presets};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{
    app::{App, Pagination},
    avatar_emoji, delete_account, password, team,
};
use crate::{
    Client, ClientError, LoginResponse, Target,
    args::{NewPasswordArgs, PasswordArgs, long_time},
    output::{columns, visible_line},
    types::Person,
};

/// Timeout for discovering the other nodes at login.
const DISCOVERY_LIMIT: Duration = Duration::from_secs(2);

#[derive(Debug, Subcommand)]
pub(crate) enum AccountCommand {
    /// Set your display name; an empty name resets it to your username
    #[command(after_help = "Example:\n  chatctl account name 'Alice Smith'")]
    Name { name: String },
    /// Set your status message; an empty message clears it
    #[command(
        after_help = "Example:\n  chatctl account status 'back on Monday' --lasts 3d\n  chatctl account status ''"
    )]
    Status {
        text: String,
        /// Clear the status after this time, such as 2h or 3d
        #[arg(long, value_name = "TIME", value_parser = long_time)]
        lasts: Option<u64>,
    },
    /// Set or remove your avatar
    #[command(after_help = PICTURE_HELP)]
    Picture {
        /// PNG, JPEG, GIF, WebP or AVIF image of at most 60 KB
        #[arg(required_unless_present = "remove")]
        file: Option<PathBuf>,
        /// Remove your avatar
        #[arg(long, conflicts_with = "file")]
        remove: bool,
    },
    /// Add a conversation to your favorites, at the top of the list
    #[command(
        after_help = "Example:\n  chatctl account favourite '#general'\n  chatctl account favourite @bob --undo"
    )]
    Favourite {
        /// @user or '#channel'
        to: Target,
        /// Remove it from your favorites
        #[arg(long)]
        undo: bool,
    },
    /// Choose which messages in a conversation trigger browser notifications
    #[command(after_help = "Example:\n  chatctl account notify '#general' mentions")]
    Notify {
        /// @user or '#channel'
        to: Target,
        about: Notify,
    },
    /// Set quiet hours, during which notifications are paused
    #[command(
        after_help = "Example:\n  chatctl account quiet 22:00-07:00\n  chatctl account quiet off"
    )]
    Quiet {
        /// Local time range such as 22:00-07:00, or off
        hours: String,
    },
    /// List your sessions, or log one out
    #[command(
        after_help = "Example:\n  chatctl account sessions\n  chatctl account sessions --end 4711"
    )]
    Sessions {
        /// Log out the session with this id
        #[arg(long, value_name = "ID")]
        end: Option<u64>,
    },
    /// Permanently delete your account, after confirmation
    #[command(after_help = DELETE_HELP)]
    Delete {
        /// Also delete all your messages, for everyone
        #[arg(long)]
        erase_messages: bool,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        password: PasswordArgs,
    },
}

/// Notification level of a conversation.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Notify {
    All,
    Mentions,
    None,
}

impl Notify {
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Mentions => "mentions",
            Self::None => "none",
        }
    }
}

const PICTURE_HELP: &str = "\
Example:
 chatctl account picture me.webp
 chatctl account picture --remove

Unlike the web client, chatctl does not crop or resize images. To do that with ImageMagick:
 magick photo.jpg -resize 256x256^ -gravity center -extent 256x256 me.webp";

const DELETE_HELP: &str = "\
Example:
 chatctl account delete
 chatctl account delete --erase-messages
 printf %s \"$PW\" | chatctl account delete --yes --password-stdin

Your messages remain visible as \"deleted user\" unless you pass --erase-messages. Messages that you
have not read remain visible to their senders. Your username can never be registered again.";

pub(super) async fn perform(app: &mut App, command: AccountCommand) -> Result<(), ClientError> {
    match command {
        AccountCommand::Favourite { to, undo } => team::favourite(app, &to, undo).await,
        AccountCommand::Notify { to, about } => team::notify(app, &to, about).await,
        AccountCommand::Quiet { hours } => team::quiet(app, &hours).await,
        AccountCommand::Name { name } => team::name(app, &name).await,
        AccountCommand::Status { text, lasts } => team::status(app, &text, lasts).await,
        AccountCommand::Picture { file, remove: _ } => {
            avatar_emoji::avatar(app, file.as_deref()).await
        }
        AccountCommand::Sessions { end } => sessions(app, end).await,
        AccountCommand::Delete { erase_messages, yes, password } => {
            delete_account::delete(
                app,
                &delete_account::DeleteOptions { erase_messages, yes, password },
            )
            .await
        }
    }
}

pub(super) async fn register(
    app: &mut App,
    name: &str,
    invite: Option<&str>,
    args: &PasswordArgs,
) -> Result<(), ClientError> {
    let password = password::obtain(app, args, name, true)?;
    let response = app.anonymous().register(name, &password, invite).await?;
    welcome(app, &response, "registered").await
}

pub(super) async fn login(
    app: &mut App,
    name: &str,
    args: &PasswordArgs,
) -> Result<(), ClientError> {
    let password = password::obtain(app, args, name, false)?;
    let response = app.anonymous().login(name, &password).await?;
    welcome(app, &response, "logged in").await
}

pub(super) async fn welcome(
    app: &mut App,
    response: &LoginResponse,
    what: &str,
) -> Result<(), ClientError> {
    let nodes = discover(app.anonymous()).await;
    app.signed_in(response, nodes)?;
    let shown = json!({
        "user": &response.user, "expires": &response.expires, "unread": response.unread.unwrap_or(0),
    });
    let unread = match response.unread {
        Some(unread) if unread > 0 => format!(", {unread} unread"),
        _ => String::new(),
    };
    let (name, role) = (visible_line(&response.user.name), visible_line(&response.user.role));
    app.output.done(&shown, &format!("{what} as {name} ({role}){unread}"))
}

/// Fetches the public addresses of all nodes. Best effort: the login succeeds without them.
async fn discover(client: &Client) -> Vec<String> {
    match timeout(DISCOVERY_LIMIT, client.cluster()).await {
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
    app.signed_out()?;
    app.output.done(&json!({"user": {"name": name}}), &format!("{name} is logged out"))
}

pub(super) async fn whoami(app: &App) -> Result<(), ClientError> {
    let me = app.client()?.me().await?;
    let text =
        format!("{} ({}), {} unread", visible_line(&me.name), visible_line(&me.role), me.unread);
    app.output.item(&me, &text)
}

pub(super) async fn passwd(app: &App, args: &NewPasswordArgs) -> Result<(), ClientError> {
    let name = app.user()?;
    let (present, new) = password::obtain_new(app, args, name)?;
    app.client()?.set_password(&present, &new).await?;
    let text =
        format!("changed the password of {} and logged out all other sessions", visible_line(name));
    app.output.done(&json!({"user": {"name": name}}), &text)
}

async fn sessions(app: &mut App, end: Option<u64>) -> Result<(), ClientError> {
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
    table.load_style(presets::NOTHING).set_header(["id", "since", "until", ""]);
    for login in &logins {
        let here = if login.current { "current" } else { "" };
        table.add_row([
            login.id.to_string(),
            app.output.time(&login.opened),
            app.output.time(&login.expires),
            here.to_owned(),
        ]);
    }
    app.output.line(&columns(&table))
}

async fn end_session(app: &mut App, id: u64) -> Result<(), ClientError> {
    let client = app.client()?;
    let is_this = client.logins().await?.iter().any(|login| login.id == id && login.current);
    client.end_login(id).await?;
    if is_this {
        app.signed_out()?;
    }
    let text = if is_this {
        "logged out this session".to_owned()
    } else {
        format!("logged out session {id}")
    };
    app.output.done(&json!({"id": id.to_string(), "ended": true, "current": is_this}), &text)
}

pub(super) async fn users(
    app: &App,
    glob: Option<&str>,
    pagination: Pagination,
) -> Result<(), ClientError> {
    let client = app.client()?;
    let fetch = async |after: Option<&str>, limit| client.people(glob, after, limit).await;
    let text = |Person { user, more }: &Person| {
        let reported = |key: &str| more.get(key).and_then(Value::as_str).map(visible_line);
        let is_suspended = more.get("suspended") == Some(&Value::Bool(true));
        let notes = [
            user.deleted.then(|| "deleted".to_owned()),
            is_suspended.then(|| "suspended".to_owned()),
            reported("display_name"),
            reported("status"),
        ];
        let notes: Vec<_> = notes.into_iter().flatten().collect();
        let notes =
            if notes.is_empty() { String::new() } else { format!(" ({})", notes.join(", ")) };
        format!("{} {}{notes}", visible_line(&user.name), visible_line(&user.role))
    };
    app.list(pagination, fetch, text).await
}
