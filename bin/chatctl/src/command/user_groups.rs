//! `usergroup` and `usergroups`.

use clap::Subcommand;
use serde_json::json;

use crate::{ClientError, UserGroup, app::App, args::Name, output::visible_line};

#[derive(Debug, Subcommand)]
pub(crate) enum UserGroupCommand {
    /// Create a group, optionally with members
    #[command(after_help = "Example:\n  chatctl usergroup create oncall")]
    Create { name: Name, users: Vec<Name> },
    /// Replace a group's members; the group's bot may do this too
    #[command(after_help = "Example:\n  chatctl usergroup set oncall alice bob")]
    Set {
        name: Name,
        #[arg(required_unless_present = "clear")]
        users: Vec<Name>,
        /// Remove all members
        #[arg(long, conflicts_with = "users")]
        clear: bool,
    },
    /// Let one bot replace a group's members
    #[command(after_help = "Example:\n  chatctl usergroup bot oncall rota")]
    Bot {
        name: Name,
        #[arg(required_unless_present = "clear")]
        bot: Option<Name>,
        /// Let no bot do so
        #[arg(long, conflicts_with = "bot")]
        clear: bool,
    },
    /// Delete a group
    #[command(after_help = "Example:\n  chatctl usergroup delete oncall")]
    Delete { name: Name },
}

pub(super) async fn run(app: &App, command: UserGroupCommand) -> Result<(), ClientError> {
    let client = app.client()?;
    let group = match &command {
        UserGroupCommand::Create { name, users } => {
            client.create_user_group(&name.0, &names(users)).await?
        }
        UserGroupCommand::Set { name, users, .. } => {
            client.set_user_group_members(&name.0, &names(users)).await?
        }
        UserGroupCommand::Bot { name, bot, .. } => {
            client.set_user_group_bot(&name.0, bot.as_ref().map(|it| it.0.as_str())).await?
        }
        UserGroupCommand::Delete { name: Name(name) } => {
            client.delete_user_group(name).await?;
            return app
                .output
                .done(&json!({"name": name, "deleted": true}), &format!("@{name} deleted"));
        }
    };
    app.output.done(&group, &describe(&group))
}

pub(super) async fn list(app: &App) -> Result<(), ClientError> {
    let mut after = None;
    loop {
        let page = app.client()?.user_groups(after.as_deref()).await?;
        page.items.iter().try_for_each(|group| app.output.item(group, &describe(group)))?;
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

fn names(users: &[Name]) -> Vec<&str> {
    users.iter().map(|name| name.0.as_str()).collect()
}

fn describe(UserGroup { name, users, bot, .. }: &UserGroup) -> String {
    let users = if users.is_empty() { "no members".to_owned() } else { users.join(", ") };
    let bot = bot.as_ref().map(|bot| format!(" (bot: {bot})")).unwrap_or_default();
    visible_line(&format!("@{name}: {users}{bot}"))
}
