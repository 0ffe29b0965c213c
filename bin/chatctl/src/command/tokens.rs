//! `token` and `tokens`: API tokens.

use clap::Subcommand;
use serde_json::json;

use crate::{
    ApiToken, ClientError, PAGE_ITEMS_MAX, TokenScope,
    app::{App, all_pages},
    args::{Name, whole_seconds},
    output::visible_line,
};

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create an API token and print it; it is shown only once
    #[command(
        after_help = "Example:\n  chatctl token create --label laptop --scope read --expires 90d\n  export \
        HOLDFAST_TOKEN=\"$(chatctl token create --label ci --bot deploy)\""
    )]
    Create {
        /// A description of the token's use
        #[arg(long)]
        label: String,
        /// Create it for this bot, which you manage, instead of your own account
        #[arg(long, value_name = "NAME")]
        bot: Option<Name>,
        /// The token's scope; no scope allows administration
        #[arg(long, default_value = "write")]
        scope: TokenScope,
        /// Time until the token expires, such as 90d (never if omitted)
        #[arg(long, value_name = "TIME", value_parser = whole_seconds)]
        expires: Option<u64>,
    },
    /// Revoke an API token and close its connections
    #[command(after_help = "Example:\n  chatctl token revoke 4711")]
    Revoke {
        /// The id that `chatctl tokens` shows
        id: u64,
    },
}

pub(super) async fn run(app: &App, command: TokenCommand) -> Result<(), ClientError> {
    let client = app.client()?;
    match command {
        TokenCommand::Create { label, bot, scope, expires } => {
            let bot = bot.map(|name| name.0);
            let created = client.create_token(&label, scope, bot.as_deref(), expires).await?;
            let note = format!("created token {}; it is shown only once", created.id);
            app.output.secret(&created, created.token.as_ref(), &note)
        }
        TokenCommand::Revoke { id } => {
            client.revoke_token(id).await?;
            let object = json!({"id": id.to_string(), "revoked": true});
            app.output.done(&object, &format!("revoked token {id}"))
        }
    }
}

pub(super) async fn list(app: &App) -> Result<(), ClientError> {
    let client = app.client()?;
    let tokens = all_pages(async |after| client.tokens(after, Some(PAGE_ITEMS_MAX)).await).await?;
    let row = |token: &ApiToken| {
        [
            token.id.to_string(),
            token.bot.as_deref().map_or_else(|| "-".to_owned(), visible_line),
            visible_line(&token.scope),
            app.output.time(&token.created),
            app.output.time_or_never(token.expires.as_deref()),
            app.output.time_or_never(token.last_used.as_deref()),
            visible_line(&token.label),
        ]
    };
    let header = ["id", "bot", "scope", "created", "expires", "last used", "label"];
    app.output.table(&tokens, header, row)
}
