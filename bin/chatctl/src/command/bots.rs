//! `bot` and `bots`: bot accounts, with their outgoing webhooks and slash commands.

mod forward;

use std::io::{self, IsTerminal};

use clap::{ArgGroup, Args, Subcommand};
use serde_json::json;

use crate::{
    Bot, ClientError, OutgoingWebhook,
    app::App,
    args::{CommandName, Name},
    confirm::confirm_name,
    output::{Output, visible_line},
    password_input::obtain_secret,
};

const WEBHOOK_HELP: &str = "\
Examples:
  chatctl bot webhook deploy https://bots.example.org/events --on mention
  chatctl bot webhook deploy - --on 'word:!deploy' < url.txt
  chatctl bot webhook deploy --pause

Setting the URL replaces the signing secret and resumes a paused webhook.";

const COMMAND_HELP: &str = "\
Examples:
  chatctl bot command deploy /deploy https://bots.example.org/deploy --description 'Deploy an app'
  chatctl bot command deploy /deploy --socket
  chatctl bot command deploy /deploy --remove

Setting the URL replaces the signing secret. On a terminal and with -o json, the output also has
the verification token that programs written for Slack or Mattermost expect.";

#[derive(Debug, Subcommand)]
pub(crate) enum BotCommand {
    /// Create a bot that you manage
    #[command(after_help = "Example:\n  chatctl bot create deploy --display-name 'Deploy bot'")]
    Create {
        /// The bot's username
        name: Name,
        /// The name that is shown with its messages
        #[arg(long, value_name = "TEXT")]
        display_name: Option<String>,
    },
    /// Permanently delete a bot with its tokens, webhooks and commands; its messages remain
    #[command(after_help = "Example:\n  chatctl bot delete deploy")]
    Delete {
        /// The bot's username
        name: Name,
        /// Do not ask for confirmation on a terminal
        #[arg(long)]
        yes: bool,
    },
    /// Make another admin the manager; revokes the bot's API tokens, outgoing webhook and commands
    #[command(after_help = "Example:\n  chatctl bot transfer deploy bob")]
    Transfer {
        /// The bot's username
        name: Name,
        /// The new manager
        user: Name,
    },
    /// Set a bot's outgoing webhook and print its signing secret, or pause, resume or remove it
    #[command(after_help = WEBHOOK_HELP)]
    Webhook(WebhookArgs),
    /// Give a bot a slash command and print its signing secret, or remove the command
    #[command(after_help = COMMAND_HELP)]
    Command(SlashCommandArgs),
    /// Post a bot's events, commands and clicks to a Slack app that receives them over HTTP
    #[command(after_help = forward::HELP)]
    Forward(forward::ForwardArgs),
}

#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("action").required(true).args(["url", "pause", "resume", "remove"]),
    override_usage = "chatctl bot webhook [OPTIONS] <NAME> <URL --on <TRIGGER>|--pause|--resume|--remove>"
)]
pub(crate) struct WebhookArgs {
    /// The bot's username
    name: Name,
    /// The receiver's URL; - reads it from stdin, for a URL that contains a secret
    #[arg(requires = "on")]
    url: Option<String>,
    /// The messages to deliver: all, mention, or word:WORD for those that start with WORD
    #[arg(long, value_name = "TRIGGER", value_parser = trigger, conflicts_with_all = ["pause", "resume", "remove"])]
    on: Option<String>,
    /// Hold deliveries back
    #[arg(long)]
    pause: bool,
    /// Resume deliveries
    #[arg(long)]
    resume: bool,
    /// Remove the webhook
    #[arg(long)]
    remove: bool,
}

#[derive(Args, Debug)]
pub(crate) struct SlashCommandArgs {
    /// The bot's username
    name: Name,
    /// The slash command, such as /deploy
    command: CommandName,
    /// The receiver's URL; - reads it from stdin, for a URL that contains a secret
    #[arg(required_unless_present_any = ["socket", "remove"])]
    url: Option<String>,
    /// Send the command to the bot's Socket Mode connection instead of a URL
    #[arg(long, conflicts_with = "url")]
    socket: bool,
    /// One line for the list of commands
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Remove the command
    #[arg(long, conflicts_with_all = ["url", "socket", "description"])]
    remove: bool,
}

fn trigger(text: &str) -> Result<String, String> {
    let is_word = text.strip_prefix("word:").is_some_and(|word| !word.is_empty());
    if is_word || matches!(text, "all" | "mention") {
        Ok(text.to_owned())
    } else {
        Err("a trigger is all, mention or word:WORD".to_owned())
    }
}

pub(super) async fn run(app: &App, command: BotCommand) -> Result<(), ClientError> {
    match command {
        BotCommand::Create { name: Name(name), display_name } => {
            let bot = app.client()?.create_bot(&name, display_name.as_deref()).await?;
            app.output.done(&bot, &format!("created bot {name}"))
        }
        BotCommand::Delete { name: Name(name), yes } => delete(app, &name, yes).await,
        BotCommand::Transfer { name: Name(name), user: Name(user) } => {
            let bot = app.client()?.transfer_bot(&name, &user).await?;
            app.output.done(&bot, &format!("{user} is the manager of {name}"))?;
            if let Some(count) = bot.stopped_hooks {
                app.output.note(&format!(
                    "warning: incoming webhooks of {name} that cannot post: {count}; a bot is in a private channel only \
                     with its manager, so a member must invite {user} and then {name}"
                ));
            }
            Ok(())
        }
        BotCommand::Webhook(args) => webhook(app, args).await,
        BotCommand::Command(args) => slash_command(app, args).await,
        BotCommand::Forward(args) => Box::pin(forward::run(app, args)).await,
    }
}

async fn delete(app: &App, name: &str, is_confirmed: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    if !is_confirmed && !app.no_input && io::stdin().is_terminal() {
        app.output.note("This revokes the bot's tokens and webhooks. Its name cannot be reused.");
        if !confirm_name(name, '@')? {
            return Err(ClientError::usage("the name does not match; nothing was done"));
        }
    }
    client.delete_bot(name).await?;
    app.output.done(&json!({"name": name, "deleted": true}), &format!("deleted bot {name}"))
}

async fn webhook(app: &App, args: WebhookArgs) -> Result<(), ClientError> {
    let WebhookArgs { name: Name(bot), url, on, pause, remove, .. } = args;
    let client = app.client()?;
    if let Some((url, on)) = url.zip(on) {
        let signing = client.set_webhook(&bot, &receiver_url(app, url)?, &on).await?;
        let note = format!("set the outgoing webhook of {bot}; its secret is shown only once");
        return app.output.secret(&signing, Some(&signing.secret), &note);
    }
    let (object, action) = if remove {
        client.remove_webhook(&bot).await?;
        (json!({"bot": bot, "removed": true}), "removed")
    } else {
        client.set_webhook_paused(&bot, pause).await?;
        (json!({"bot": bot, "paused": pause}), if pause { "paused" } else { "resumed" })
    };
    app.output.done(&object, &format!("{action} the outgoing webhook of {bot}"))
}

async fn slash_command(app: &App, args: SlashCommandArgs) -> Result<(), ClientError> {
    let SlashCommandArgs { name: Name(bot), command, url, socket, description, .. } = args;
    let CommandName(name) = command;
    if socket {
        app.client()?.set_socket_command(&name, &bot, description.as_deref()).await?;
        let object = json!({"name": name, "bot": bot, "socket": true});
        return app.output.done(&object, &format!("set /{name}; it goes to the socket of {bot}"));
    }
    let Some(url) = url else { return remove_slash_command(app, &bot, &name).await };
    let (client, url) = (app.client()?, receiver_url(app, url)?);
    let signing = client.set_slash_command(&name, &bot, &url, description.as_deref()).await?;
    let note = format!("set /{name}; its secret is shown only once");
    app.output.secret(&signing, Some(&signing.secret), &note)?;
    // A script that captures stdout gets the signing secret alone.
    match signing.token.filter(|_| app.output.is_terminal() && !app.output.is_json()) {
        Some(token) => {
            app.output.line(&format!("verification token: {}", visible_line(token.expose())))
        }
        None => Ok(()),
    }
}

async fn remove_slash_command(app: &App, bot: &str, name: &str) -> Result<(), ClientError> {
    let client = app.client()?;
    // The route does not take the bot's name.
    let commands = client.slash_commands().await?;
    if let Some(other) = commands.iter().find(|it| it.name == name && it.bot != bot) {
        return Err(ClientError::usage(format!("/{name} belongs to {}, not to {bot}", other.bot)));
    }
    client.remove_slash_command(name).await?;
    app.output.done(&json!({"name": name, "removed": true}), &format!("removed /{name}"))
}

fn receiver_url(app: &App, argument: String) -> Result<String, ClientError> {
    if argument == "-" { obtain_secret(app, "URL: ", "URL") } else { Ok(argument) }
}

pub(super) async fn list(app: &App) -> Result<(), ClientError> {
    let bots = app.client()?.bots().await?;
    let row = |bot: &Bot| {
        let webhook = bot.webhook.as_ref();
        let trigger = webhook.map(|webhook| noted(&webhook.on, webhook.paused, "paused"));
        let result = webhook.and_then(|webhook| last_result(&app.output, webhook));
        let unknown = visible_line(&bot.unknown_methods.join(", "));
        [
            noted(&bot.name, bot.suspended, "suspended"),
            noted(&bot.manager, bot.unmanaged, "no longer manages it"),
            trigger.unwrap_or_else(|| "-".to_owned()),
            result.unwrap_or_else(|| "-".to_owned()),
            if unknown.is_empty() { "-".to_owned() } else { unknown },
        ]
    };
    app.output.table(
        &bots,
        ["name", "manager", "trigger", "last result", "unknown methods"],
        row,
    )?;
    for bot in bots.iter().filter(|_| !app.output.is_json()) {
        if let Some(problem) = super::problems::describe(bot.problem.as_ref(), None) {
            app.output.line(&format!("{} has stopped: {problem}", visible_line(&bot.name)))?;
        }
    }
    Ok(())
}

/// Escapes `text`, and appends `note` if it applies.
fn noted(text: &str, applies: bool, note: &str) -> String {
    if applies { format!("{} ({note})", visible_line(text)) } else { visible_line(text) }
}

fn last_result(output: &Output, webhook: &OutgoingWebhook) -> Option<String> {
    let result = webhook.last_result.as_ref()?;
    let detail = match (result.status, result.error.as_deref().unwrap_or_default()) {
        (Some(status), _) => format!("HTTP {status}"),
        (None, "not_allowed") => "address not in [outbound] allow".to_owned(),
        (None, "dns") => "DNS lookup failed".to_owned(),
        (None, "certificate") => "untrusted certificate".to_owned(),
        (None, "connection") => "connection failed".to_owned(),
        (None, "no_seal_key") => "the leader has no seal key".to_owned(),
        (None, other) => visible_line(other),
    };
    let verdict = if result.ok { "delivered" } else { "failed" };
    let since = webhook.failing_since.as_deref().map(|time| output.time(time));
    let since = since.map(|time| format!(", failing since {time}")).unwrap_or_default();
    Some(format!("{verdict} at {} ({detail}){since}", output.time(&result.time)))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use crate::args::Cli;

    #[test]
    fn a_webhook_or_command_takes_exactly_one_action() {
        for (words, is_valid) in [
            ("webhook ci https://a.example --on all", true),
            ("webhook ci - --on word:!go", true),
            ("webhook ci --pause", true),
            ("webhook ci --resume", true),
            ("webhook ci --remove", true),
            ("webhook ci", false),
            ("webhook ci https://a.example", false),
            ("webhook ci https://a.example --on word:", false),
            ("webhook ci https://a.example --on all --remove", false),
            ("webhook ci --on all --resume", false),
            ("webhook ci --pause --resume", false),
            ("command ci /go https://a.example", true),
            ("command ci go --remove", true),
            ("command ci /go --socket --description Go", true),
            ("command ci /go", false),
            ("command ci /go https://a.example --socket", false),
            ("command ci /go --socket --remove", false),
            ("command ci /etc/hosts https://a.example", false),
            ("command ci /go https://a.example --remove", false),
        ] {
            let line = ["chatctl", "bot"].into_iter().chain(words.split(' '));
            assert_eq!(Cli::try_parse_from(line).is_ok(), is_valid, "{words}");
        }
    }
}
