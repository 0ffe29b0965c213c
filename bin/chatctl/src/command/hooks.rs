//! `hook` and `hooks`: incoming webhooks.

use clap::Subcommand;
use serde_json::json;

use crate::{
    ClientError, Hook, PAGE_ITEMS_MAX,
    app::{App, all_pages},
    args::{ChannelName, Name},
    output::visible_line,
};

#[derive(Debug, Subcommand)]
pub(crate) enum HookCommand {
    /// Create a Slack-compatible incoming webhook and print its URL; it is shown only once
    #[command(
        after_help = "Example:\n  URL=\"$(chatctl hook create '#alerts' --label Alertmanager)\"\n  curl -d \
        '{\"text\":\"disk full\"}' \"$URL\""
    )]
    Create {
        /// The '#channel' that it posts to
        channel: ChannelName,
        /// A description of the webhook's use
        #[arg(long)]
        label: String,
        /// Post as this bot, which you manage (if omitted, as a bot that is named after the label)
        #[arg(long, value_name = "NAME")]
        bot: Option<Name>,
    },
    /// Revoke an incoming webhook
    #[command(after_help = "Example:\n  chatctl hook revoke 4711")]
    Revoke {
        /// The id that `chatctl hooks` shows
        id: u64,
    },
}

pub(super) async fn run(app: &App, command: HookCommand) -> Result<(), ClientError> {
    let client = app.client()?;
    match command {
        HookCommand::Create { channel: ChannelName(channel), label, bot } => {
            let bot = bot.map(|name| name.0);
            let hook = client.create_hook(&channel, &label, bot.as_deref()).await?;
            let (id, bot) = (hook.id, visible_line(&hook.bot));
            let note =
                format!("webhook {id} posts to #{channel} as {bot}; its URL is shown only once");
            app.output.secret(&hook, hook.url.as_ref(), &note)
        }
        HookCommand::Revoke { id } => {
            client.revoke_hook(id).await?;
            let object = json!({"id": id.to_string(), "revoked": true});
            app.output.done(&object, &format!("revoked webhook {id}"))
        }
    }
}

pub(super) async fn list(app: &App) -> Result<(), ClientError> {
    let client = app.client()?;
    let hooks = all_pages(async |after| client.hooks(after, Some(PAGE_ITEMS_MAX)).await).await?;
    let row = |hook: &Hook| {
        let channel = hook.channel.as_deref().map(|name| format!("#{}", visible_line(name)));
        [
            hook.id.to_string(),
            channel.unwrap_or_else(|| "-".to_owned()),
            visible_line(&hook.bot),
            if hook.active { "active" } else { "inactive" }.to_owned(),
            app.output.time_or_never(hook.last_used.as_deref()),
            visible_line(&hook.label),
        ]
    };
    app.output.table(&hooks, ["id", "channel", "bot", "state", "last used", "label"], row)
}
