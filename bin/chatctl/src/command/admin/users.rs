//! Usernames, roles and suspension: `admin rename`, `admin role` and `admin suspend`.

use chat::limits::LEVEL_19;
use clap::{Args, ValueEnum};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::{
    Client, ClientError,
    app::App,
    args::{Name, when},
};

pub(super) const ROLE_HELP: &str = "\
Example:
  chatctl admin role bob admin
  chatctl admin role gus guest --until '2027-03-31 18:00'
  chatctl admin role gus guest --until never
  chatctl admin role bob guest --leave-hidden-channels

Admins can also use --until, for a user who is a guest already.";

pub(super) const RENAME_HELP: &str = "\
Example:
  chatctl admin rename user-2 ivanov

The old name keeps working for this account, and nobody else can ever get it.";

/// A user's role.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum RoleName {
    Owner,
    Admin,
    Member,
    Guest,
}

impl RoleName {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Owner => "owner",
            Self::Admin => "admin",
            Self::Member => "member",
            Self::Guest => "guest",
        }
    }
}

#[derive(Args, Debug)]
pub(crate) struct RoleArgs {
    user: Name,
    /// The new role
    role: RoleName,
    /// End a guest's access at this time, such as 'tomorrow 18:00' or '2027-03-01 14:30', or never
    #[arg(long, value_name = "TIME", value_parser = guest_end)]
    until: Option<GuestEnd>,
    /// Remove the guest from all private channels and group DMs that you cannot see
    #[arg(long)]
    leave_hidden_channels: bool,
}

/// The end of a guest's access; `None` means never.
#[derive(Clone, Copy, Debug)]
struct GuestEnd(Option<Timestamp>);

fn guest_end(text: &str) -> Result<GuestEnd, String> {
    (text != "never").then(|| when::at(text, &when::now())).transpose().map(GuestEnd)
}

/// Makes an impossible end a usage error, which names the flag.
fn check_end(end: Timestamp) -> Result<String, ClientError> {
    let ahead_us = u64::try_from(end.as_microsecond() - Timestamp::now().as_microsecond());
    if !ahead_us.is_ok_and(|it| (1..=chat::scheduled::AHEAD_US_MAX).contains(&it)) {
        return Err(ClientError::usage("--until must be in the future, and at most a year ahead"));
    }
    Ok(format!("{end:.3}"))
}

pub(super) async fn role(app: &App, args: RoleArgs) -> Result<(), ClientError> {
    let RoleArgs { user: Name(user), role, until, leave_hidden_channels } = args;
    let mut change = json!({});
    if leave_hidden_channels {
        change["leave_hidden_channels"] = true.into();
    }
    match (role, until, leave_hidden_channels) {
        (RoleName::Guest, Some(until), _) => set_guest_end(app, &user, until, change).await?,
        (RoleName::Guest, None, _) | (_, None, false) => {
            let role = role.as_str();
            change["role"] = role.into();
            let changed = app.client()?.change_user(&user, change).await?;
            app.output.done(&changed, &format!("{user} now has the role {role}"))?;
        }
        (_, Some(_), _) => return Err(ClientError::usage("--until is only for the role guest")),
        (_, None, true) => {
            return Err(ClientError::usage("--leave-hidden-channels is only for the role guest"));
        }
    }
    if leave_hidden_channels {
        app.output.note(&format!("{user} has left the private channels that you cannot see"));
    }
    // The role has changed, so a failure to read this must not fail the command.
    let person = app
        .client()?
        .filter_people(&[("match", &user)], None, 1)
        .await
        .ok()
        .and_then(|mut it| it.items.pop());
    if let Some(count) = person.as_ref().and_then(|it| it.hidden_channels) {
        app.output.note(&format!("warning: {user} stays in private channels that you cannot see ({count}); to remove them from all, run \
             `chatctl admin role {user} guest --leave-hidden-channels`"));
    }
    if let Some(problem) = person.as_ref().and_then(crate::command::problems::of_sign_in) {
        app.output.note(&format!("warning: {problem}"));
    }
    Ok(())
}

/// Sends `change` with the role guest and this end. The role is sent only if it changes, because that needs an owner.
async fn set_guest_end(
    app: &App,
    user: &str,
    GuestEnd(end): GuestEnd,
    mut change: Value,
) -> Result<(), ClientError> {
    let until = end.map(check_end).transpose()?;
    let until = until.as_deref().unwrap_or("never");
    let client = app.client()?;
    let before = client.filter_people(&[("match", user)], None, 1).await?.items.pop();
    change["until"] = until.into();
    if !before.as_ref().is_some_and(|it| it.role == "guest") {
        change["role"] = "guest".into();
    }
    let mut changed = json!(client.change_user(user, change).await?);
    let end = if until == "never" {
        "without an end date".to_owned()
    } else {
        changed["until"] = until.into();
        format!("until {}", app.output.time_with_offset(until))
    };
    app.output.done(&changed, &format!("{user} is a guest {end}"))?;
    if before.is_some_and(|it| it.suspended) {
        app.output
            .note(&format!("{user} is still suspended: run `chatctl admin suspend {user} --undo`"));
    }
    Ok(())
}

#[derive(Args, Debug)]
pub(crate) struct RenameArgs {
    /// The current username
    old: Name,
    /// The new username
    new: Name,
}

pub(super) async fn rename(app: &App, args: RenameArgs) -> Result<(), ClientError> {
    let RenameArgs { old: Name(old), new: Name(new) } = args;
    let changed = app.client()?.change_user(&old, json!({"name": new})).await?;
    app.output.done(&changed, &format!("{old} is now {new}"))
}

#[derive(Args, Debug)]
pub(crate) struct SuspendArgs {
    /// The username of the account
    user: Name,
    /// Unsuspend the user
    #[arg(long)]
    undo: bool,
}

pub(super) async fn suspend(app: &App, args: SuspendArgs) -> Result<(), ClientError> {
    let SuspendArgs { user: Name(user), undo } = args;
    let client = app.client()?;
    if !undo {
        super::offboarding::warn_of_bots(app, &user).await?;
    }
    let changed = client.change_user(&user, json!({"suspended": !undo})).await?;
    let text = if undo {
        format!("{user} can log in again")
    } else {
        // The suspension has succeeded, so a failed look-up is not an error.
        let invites = if suspension_changes_invites(client, &user).await.unwrap_or(false) {
            "; invite links no longer add people to their private channels"
        } else {
            ""
        };
        format!("{user} is suspended: logged out everywhere and unable to log in{invites}")
    };
    app.output.done(&changed, &text)
}

async fn suspension_changes_invites(client: &Client, user: &str) -> Result<bool, ClientError> {
    let person = client.filter_people(&[("match", user)], None, 1).await?.items.pop();
    let is_human = person.is_some_and(|it| !it.bot);
    Ok(is_human && client.cluster().await?.level >= Some(LEVEL_19))
}
