//! `register`, `login`, `logout` and `whoami`.

use std::time::Duration;

use clap::Args;
use serde_json::json;

use crate::{
    ClientError, LdapLogin, LoginResponse, ResetNotice,
    app::App,
    args::{Name, duration},
    code_input::{self, CodeArgs},
    discovery::discover,
    output::{shell_quoted, visible_line},
    password_input::{self, PasswordArgs},
};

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
    finish_login(app, &response, "registered", None).await?;
    if invite.is_some() && app.anonymous().email().await.is_ok_and(|it| it.invited) {
        app.output.note(
            "to get notifications and password resets by mail, run `chatctl account email ADDRESS`",
        );
    }
    Ok(())
}

pub(super) const HELP: &str = "\
Example:
  chatctl login alice
  printf %s \"$PW\" | chatctl login alice --password-stdin --code 123456
  chatctl login --ldap alice
  chatctl login --sso

With --sso, chatctl prints a link and a check code. Open the link in a browser on any device, sign
in, and type the check code. If you confirm at your provider and select the checkbox \"Also let it
change my password…\", commands that require your password skip it for up to 5 minutes.";

#[derive(Args, Debug)]
pub(crate) struct LoginArgs {
    /// Your username; omit it with --sso or --ldap
    #[arg(required_unless_present_any = ["sso", "ldap"])]
    name: Option<Name>,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    code: CodeArgs,
    /// Log in with your name and password in the team's LDAP directory
    #[arg(long, value_name = "NAME", conflicts_with_all = ["name", "sso", "wait"])]
    ldap: Option<String>,
    /// With --ldap: an invite, claim link or reset link
    #[arg(long, value_name = "TOKEN", requires = "ldap", conflicts_with_all = ["name", "sso"])]
    invite: Option<String>,
    /// With --ldap: keep this session, and let its commands skip your password for 5 minutes
    #[arg(long, requires = "ldap", conflicts_with_all = ["name", "sso", "invite", "code"])]
    confirm: bool,
    /// Log in with single sign-on, by approving this login in a browser
    #[arg(long, conflicts_with_all = ["name", "password_stdin", "code"])]
    sso: bool,
    /// Time to wait for the approval with --sso
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = duration, conflicts_with = "name")]
    wait: Duration,
}

pub(super) async fn login(app: &mut App, args: LoginArgs) -> Result<(), ClientError> {
    let response = match (&args.name, &args.ldap) {
        (Some(Name(name)), _) => with_password(app, name, &args).await?,
        (None, Some(name)) if args.confirm => return confirm_with_ldap(app, name, &args).await,
        (None, Some(name)) => with_ldap(app, name, &args).await?,
        (None, None) => in_browser(app, args.wait).await?,
    };
    let with_ldap = args.ldap.as_ref().map(|name| format!("--ldap {}", shell_quoted(name)));
    let arguments = with_ldap.or_else(|| args.sso.then(|| "--sso".to_owned()));
    finish_login(app, &response, "logged in", arguments).await?;
    if args.sso && !app.output.confirms() {
        // Anyone who saw the link could have approved it, so even --quiet names the account.
        app.output.line(&format!("logged in as {}", visible_line(&response.user.name)))?;
    }
    Ok(())
}

async fn with_password(
    app: &App,
    name: &str,
    args: &LoginArgs,
) -> Result<LoginResponse, ClientError> {
    let password = password_input::obtain(app, &args.password, name, false)?;
    let client = app.anonymous();
    let with_code = async |code: &str| client.login_with_code(name, &password, code).await;
    code_input::sign_in(app, &args.code, client.login(name, &password), with_code).await
}

async fn with_ldap(app: &App, name: &str, args: &LoginArgs) -> Result<LoginResponse, ClientError> {
    let password = password_input::obtain(app, &args.password, name, false)?;
    let client = app.anonymous();
    match client.login_with_ldap(name, &password, args.invite.as_deref()).await? {
        LdapLogin::Session(session) => Ok(session),
        LdapLogin::SecondFactor { second_factor_ticket: ticket } => {
            let verify = async |code: &str| client.verify_second_factor(&ticket, code).await;
            code_input::with_code(app, &args.code, verify).await
        }
    }
}

async fn confirm_with_ldap(app: &App, name: &str, args: &LoginArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let password = password_input::obtain(app, &args.password, name, false)?;
    client.confirm_with_ldap(name, &password).await?;
    app.output.done(&json!({"confirmed": true}), "this session is confirmed for 5 minutes")
}

async fn in_browser(app: &App, wait: Duration) -> Result<LoginResponse, ClientError> {
    let login = app.anonymous().start_browser_login().await?;
    let (url, check_code) = (&login.url, &login.check_code);
    let text = format!(
        "Open this link in a browser:\n  {}\nThen type this check code there:\n  {}",
        visible_line(url),
        app.output.bold(check_code)
    );
    app.output.item(&json!({"url": url, "check_code": check_code}), &text)?;
    app.output.note("waiting for the approval; press Ctrl-C to cancel");
    app.anonymous().finish_browser_login(&login, wait).await
}

/// Stores the new session, and prints `action` with the user's name.
pub(super) async fn finish_login(
    app: &mut App,
    response: &LoginResponse,
    action: &str,
    login_arguments: Option<String>,
) -> Result<(), ClientError> {
    let nodes = discover(app.anonymous()).await;
    let must_enroll = nodes.as_ref().is_err_and(|error| error.code() == "enrollment_required");
    app.store_login(response, nodes.unwrap_or_default().urls, login_arguments)?;
    let object = json!({
        "user": &response.user, "expires": &response.expires, "unread": response.unread.unwrap_or(0),
    });
    let unread = match response.unread {
        Some(unread) if unread > 0 => format!(", {unread} unread"),
        _ => String::new(),
    };
    let (name, role) = (visible_line(&response.user.name), visible_line(&response.user.role));
    app.output.done(&object, &format!("{action} as {name} ({role}){unread}"))?;
    if must_enroll {
        app.output.note(
            "your team requires two-factor authentication: run `chatctl account 2fa enable` before anything else",
        );
    }
    // The login has succeeded in any case.
    for notice in app.anonymous().security().await.map(|it| it.resets).unwrap_or_default() {
        app.output.note(&reset_text(app, &notice));
    }
    Ok(())
}

fn reset_text(app: &App, ResetNotice { kind, by, time, .. }: &ResetNotice) -> String {
    let (by, time) = (visible_line(by), app.output.time(time));
    match kind.as_str() {
        "second_factor" => format!("{time}: @{by} removed your second factor"),
        "rescue" => format!("{time}: your account was rescued with a link from a server"),
        _ => format!("{time}: your password was reset with a link from @{by}"),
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
    let text = format!("{} is logged out", visible_line(&name));
    app.output.done(&json!({"user": {"name": name}}), &text)
}

pub(super) async fn whoami(app: &App) -> Result<(), ClientError> {
    let me = app.client()?.me().await?;
    let until = me
        .until
        .as_ref()
        .map_or_else(String::new, |end| format!(" until {}", app.output.time(end)));
    let text = format!(
        "{} ({}{until}), {} unread",
        visible_line(&me.name),
        visible_line(&me.role),
        me.unread
    );
    app.output.item(&me, &text)
}
