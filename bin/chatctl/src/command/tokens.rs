//! `token` and `tokens`: API tokens.

use chat::api_tokens::SLACK_LABEL;
use clap::Subcommand;
use serde_json::json;

use crate::{
    ApiToken, Client, ClientError, PAGE_ITEMS_MAX, Secret, TokenScope,
    app::{App, all_pages},
    args::{Name, whole_seconds},
    output::visible_line,
};

const SLACK_WARNING: &str =
    "warning: a program that does not use SLACK_API_URL sends this token to slack.com";
/// The default label of a token that is created with `--mcp`.
const MCP_LABEL: &str = "AI assistant";
const MCP_EXPIRES_S: u64 = 90 * 86_400;
const MCP_WARNING: &str = "warning: the assistant's vendor receives everything that it reads, including private \
    channels and direct messages";

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create an API token and print it; it is shown only once
    #[command(
        after_help = "Example:\n  chatctl token create --label laptop --scope read --expires 90d\n  export \
        HOLDFAST_TOKEN=\"$(chatctl token create --label ci --bot deploy)\"\n  chatctl token create --bot deploy \
        --slack > deploy.env\n  chatctl token create --mcp"
    )]
    Create {
        /// A description of the token's use
        #[arg(long, required_unless_present_any = ["slack", "mcp"])]
        label: Option<String>,
        /// Create it for this bot, which you manage, instead of your own account
        #[arg(long, value_name = "NAME")]
        bot: Option<Name>,
        /// The token's scope; no scope allows administration (read with --mcp)
        #[arg(long, default_value = "write", default_value_if("mcp", "true", "read"))]
        scope: TokenScope,
        /// Time until the token expires, such as 90d (if omitted, 90d with --mcp, and otherwise never)
        #[arg(long, value_name = "TIME", value_parser = whole_seconds)]
        expires: Option<u64>,
        /// Print the three environment variables that a bot written for Slack needs
        #[arg(long, requires = "bot")]
        slack: bool,
        /// Print the configuration that connects an AI assistant through MCP
        #[arg(long, conflicts_with = "slack")]
        mcp: bool,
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
        TokenCommand::Create { label, bot, scope, expires, slack, mcp } => {
            let bot = bot.map(|name| name.0);
            let label = label.as_deref().unwrap_or(if mcp { MCP_LABEL } else { SLACK_LABEL });
            let expires = expires.or_else(|| mcp.then_some(MCP_EXPIRES_S));
            // This comes first, so that a failure leaves no token that nobody has seen.
            let base = if slack || mcp { Some(base_url(client).await?) } else { None };
            let created = client.create_token(label, scope, bot.as_deref(), expires).await?;
            let note = format!("created token {}; it is shown only once", created.id);
            match base {
                Some(base) if mcp => {
                    print_mcp_settings(app, &created, &format!("{base}/mcp"), &note)
                }
                Some(base) => {
                    print_slack_settings(app, &created, format!("{base}/slack/api/"), &note)
                }
                None => app.output.secret(&created, created.token.as_ref(), &note),
            }
        }
        TokenCommand::Revoke { id } => {
            client.revoke_token(id).await?;
            let object = json!({"id": id.to_string(), "revoked": true});
            app.output.done(&object, &format!("revoked token {id}"))
        }
    }
}

/// Uses the team's public URL, or else that of the node that responded.
async fn base_url(client: &Client) -> Result<String, ClientError> {
    let status = client.cluster().await?;
    let base =
        status.public.as_deref().map_or_else(|| client.preferred().to_string(), visible_line);
    Ok(base.trim_end_matches('/').to_owned())
}

fn print_mcp_settings(
    app: &App,
    token: &ApiToken,
    url: &str,
    note: &str,
) -> Result<(), ClientError> {
    let bearer = format!("Bearer {}", token.token.as_ref().map(Secret::expose).unwrap_or_default());
    let server = json!({"type": "http", "url": url, "headers": {"Authorization": bearer}});
    let mut object = json!(token);
    object["mcp_url"] = url.into();
    app.output.item(&object, &format!("{:#}", json!({"mcpServers": {"holdfast": server}})))?;
    app.output.note(note);
    app.output.note(MCP_WARNING);
    Ok(())
}

fn print_slack_settings(
    app: &App,
    token: &ApiToken,
    url: String,
    note: &str,
) -> Result<(), ClientError> {
    // Slack's libraries insist on these prefixes, and some refuse an underscore.
    let digits = hex::encode(token.token.as_ref().map(Secret::expose).unwrap_or_default());
    let settings = [
        ("SLACK_API_URL", url),
        ("SLACK_BOT_TOKEN", format!("xoxb-{digits}")),
        ("SLACK_APP_TOKEN", format!("xapp-{digits}")),
    ];
    let mut object = json!(token);
    for (name, value) in &settings {
        object[name.to_lowercase()] = json!(value);
    }
    app.output
        .item(&object, &settings.map(|(name, value)| format!("{name}={value}")).join("\n"))?;
    app.output.note(note);
    app.output.note(SLACK_WARNING);
    Ok(())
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
