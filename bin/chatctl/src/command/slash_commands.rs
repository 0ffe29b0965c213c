//! `command` and `commands`: runs and lists slash commands.

use clap::Args;

use crate::{
    ClientError, SlashCommand, Target,
    app::App,
    args::CommandName,
    output::{visible, visible_line},
};

pub(super) const HELP: &str = "\
Example:
  chatctl command '#ops' /deploy 'web production'

The request is never retried. Exit code 5 means that the command may have run.";

#[derive(Args, Debug)]
pub(crate) struct RunArgs {
    /// The conversation: @user or '#channel'
    to: Target,
    /// The slash command, such as /deploy
    command: CommandName,
    /// The command's arguments
    text: Option<String>,
}

pub(super) async fn run(app: &App, args: RunArgs) -> Result<(), ClientError> {
    let RunArgs { to, command: CommandName(name), text } = args;
    let reply = app.client()?.run_slash_command(&name, &to, &text.unwrap_or_default()).await?;
    match &reply.text {
        Some(text) => app.output.item(&reply, &visible(text)),
        None if reply.posted => app.output.done(&reply, &format!("/{name} replied in {to}")),
        None => app.output.done(&reply, &format!("/{name} ran without a reply")),
    }
}

pub(super) async fn list(app: &App) -> Result<(), ClientError> {
    let commands = app.client()?.slash_commands().await?;
    let row = |command: &SlashCommand| {
        [
            format!("/{}", visible_line(&command.name)),
            visible_line(&command.bot),
            visible_line(&command.description),
        ]
    };
    app.output.table(&commands, ["command", "bot", "description"], row)
}
