//! `register`, `login`, `logout`, `whoami`, `passwd`, `users`, and `account` with its subcommands.

use std::{path::PathBuf, time::Duration};

use clap::{Subcommand, ValueEnum};
use comfy_table::{Table, presets};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{
    app::{App, Cut},
    deletion, face, password, team,
};
use crate::{
    Client, ClientError, Signed, Target,
    args::{NewPasswordArgs, PasswordArgs, long_time},
    output::{columns, visible_line},
    types::Person,
};

/// How long a login waits to learn the other nodes of the cluster.
const DISCOVERY_LIMIT: Duration = Duration::from_secs(2);

#[derive(Debug, Subcommand)]
pub(crate) enum AccountCommand {
    /// Say how others see your name; an empty one is the account's own
    #[command(after_help = "Example:\n  chatctl account name 'Alice Smith'")]
    Name { name: String },
    /// Say what you are up to; an empty one is none
    #[command(
        after_help = "Example:\n  chatctl account status 'back on Monday' --lasts 3d\n  chatctl account status ''"
    )]
    Status {
        text: String,
        /// It goes by itself after so long, such as 2h or 3d
        #[arg(long, value_name = "TIME", value_parser = long_time)]
        lasts: Option<u64>,
    },
    /// Have a picture that everybody sees beside your name: png, jpeg, gif, webp or avif
    #[command(after_help = PICTURE_HELP)]
    Picture {
        /// At most 60 KiB
        #[arg(required_unless_present = "remove")]
        file: Option<PathBuf>,
        /// Have none any more
        #[arg(long, conflicts_with = "file")]
        remove: bool,
    },
    /// Keep a conversation at the top of the list
    #[command(
        after_help = "Example:\n  chatctl account favourite '#general'\n  chatctl account favourite @bob --undo"
    )]
    Favourite {
        /// @user or '#channel'
        to: Target,
        /// No longer
        #[arg(long)]
        undo: bool,
    },
    /// Say what of a conversation browsers notify you of
    #[command(after_help = "Example:\n  chatctl account notify '#general' mentions")]
    Notify {
        /// @user or '#channel'
        to: Target,
        about: Notify,
    },
    /// Say in which hours of the day nothing notifies you
    #[command(
        after_help = "Example:\n  chatctl account quiet 22:00-07:00\n  chatctl account quiet off"
    )]
    Quiet {
        /// From and to, in your time, or off
        hours: String,
    },
    /// List where you are logged in, or end one of these logins
    #[command(
        after_help = "Example:\n  chatctl account sessions\n  chatctl account sessions --end 4711"
    )]
    Sessions {
        /// End the login with this id
        #[arg(long, value_name = "ID")]
        end: Option<u64>,
    },
    /// Delete the own account, for good; says what that means and asks before
    #[command(after_help = DELETE_HELP)]
    Delete {
        /// Delete the messages that you sent, for everyone
        #[arg(long)]
        erase_messages: bool,
        /// Do not ask
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        password: PasswordArgs,
    },
}

/// What of a conversation notifies.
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

The page cuts a photo to a square and makes it small. Here ImageMagick does:
  magick photo.jpg -resize 256x256^ -gravity center -extent 256x256 me.webp";

const DELETE_HELP: &str = "\
Example:
  chatctl account delete
  chatctl account delete --erase-messages
  printf %s \"$PW\" | chatctl account delete --yes --password-stdin

What you sent stays readable under \"deleted user\", unless --erase-messages is given. What you have
not read stays with those who sent it. The name is not given to anyone again.";

pub(super) async fn perform(app: &mut App, command: AccountCommand) -> Result<(), ClientError> {
    match command {
        AccountCommand::Favourite { to, undo } => team::favourite(app, &to, undo).await,
        AccountCommand::Notify { to, about } => team::notify(app, &to, about).await,
        AccountCommand::Quiet { hours } => team::quiet(app, &hours).await,
        AccountCommand::Name { name } => team::name(app, &name).await,
        AccountCommand::Status { text, lasts } => team::status(app, &text, lasts).await,
        AccountCommand::Picture { file, remove: _ } => face::picture(app, file.as_deref()).await,
        AccountCommand::Sessions { end } => sessions(app, end).await,
        AccountCommand::Delete { erase_messages, yes, password } => {
            deletion::delete(app, &deletion::Asked { erase_messages, yes, password }).await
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
    let signed = app.anonymous().register(name, &password, invite).await?;
    welcome(app, &signed, "registered").await
}

pub(super) async fn login(
    app: &mut App,
    name: &str,
    args: &PasswordArgs,
) -> Result<(), ClientError> {
    let password = password::obtain(app, args, name, false)?;
    let signed = app.anonymous().login(name, &password).await?;
    welcome(app, &signed, "logged in").await
}

pub(super) async fn welcome(app: &mut App, signed: &Signed, what: &str) -> Result<(), ClientError> {
    let nodes = discover(app.anonymous()).await;
    app.signed_in(signed, nodes)?;
    let shown = json!({
        "user": &signed.user, "expires": &signed.expires, "unread": signed.unread.unwrap_or(0),
    });
    let unread = match signed.unread {
        Some(unread) if unread > 0 => format!(", {unread} unread"),
        _ => String::new(),
    };
    let (name, role) = (visible_line(&signed.user.name), visible_line(&signed.user.role));
    app.output.done(&shown, &format!("{what} as {name} ({role}){unread}"))
}

/// The public addresses of all nodes, as far as one tells them in time. A login is complete without them.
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
        // The session had ended already, which comes to the same.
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
        format!("the password of {} is changed; every other login has ended", visible_line(name));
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
        let here = if login.current { "this one" } else { "" };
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
        "this login has ended".to_owned()
    } else {
        format!("the login {id} has ended")
    };
    app.output.done(&json!({"id": id.to_string(), "ended": true, "current": is_this}), &text)
}

pub(super) async fn users(app: &App, glob: Option<&str>, cut: Cut) -> Result<(), ClientError> {
    let client = app.client()?;
    let fetch = async |after: Option<&str>, limit| client.people(glob, after, limit).await;
    let text = |Person { user, more }: &Person| {
        let told = |key: &str| more.get(key).and_then(Value::as_str).map(visible_line);
        let is_suspended = more.get("suspended") == Some(&Value::Bool(true));
        let notes = [
            user.deleted.then(|| "deleted".to_owned()),
            is_suspended.then(|| "suspended".to_owned()),
            told("display_name"),
            told("status"),
        ];
        let notes: Vec<_> = notes.into_iter().flatten().collect();
        let notes =
            if notes.is_empty() { String::new() } else { format!(" ({})", notes.join(", ")) };
        format!("{} {}{notes}", visible_line(&user.name), visible_line(&user.role))
    };
    app.list(cut, fetch, text).await
}
