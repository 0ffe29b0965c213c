//! Slash commands.

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, StatusCode},
};
use chat::Rejection;
use engine::{
    markdown,
    service::{
        Caller, RequestContext,
        slash_commands::{CommandReply, CommandView},
    },
};
use serde::{Deserialize, Serialize};

use super::{buttons::Button, cards::Card};
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    Api,
    auth::{Reader, Writer, bearer},
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::{Page, ReadQuery},
};

super::table! {
    /// List the slash commands that you can run, by name.
    get "/v1/commands" => commands {
        tag = "message", params(Fresh),
        responses((status = 200, description = "All slash commands", body = Page<SlashCommand>)),
    }

    /// Add or replace a slash command. Only for its bot's manager.
    put "/v1/commands/{name}" => set_command {
        tag = "admin", request_body = SetCommand,
        params(("name" = schema::Name, Path, description = "The command's name, without the slash")),
        responses((status = 200, description = "The command's new secrets", body = CommandSecrets)),
    }

    /// Run a slash command in a conversation that you can write to.
    ///
    /// This request is not idempotent: a retry runs the command again, even with the same key.
    post "/v1/commands/{name}" => run_command {
        tag = "message", request_body = RunCommand,
        params(("name" = schema::Name, Path, description = "The command's name, without the slash")),
        responses((status = 200, description = "The bot's reply", body = CommandResult)),
    }

    /// Remove a slash command. Only for its bot's manager.
    delete "/v1/commands/{name}" => remove_command {
        tag = "admin",
        params(("name" = schema::Name, Path, description = "The command's name, without the slash")),
        responses((status = 204, description = "The command was removed")),
    }
}

async fn commands(Reader { call, .. }: Reader, _: Params<ReadQuery>) -> Json<Page<SlashCommand>> {
    let views = call.slash_commands().into_iter();
    let items =
        views.map(|it| SlashCommand { name: it.name, bot: it.bot, description: it.description });
    Json(Page { items: items.collect(), next: None })
}

async fn set_command(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(SetCommand { bot, url, description }): Body<SetCommand>,
) -> Result<Json<CommandSecrets>, ApiError> {
    let command = CommandView { name, bot, description: description.unwrap_or_default() };
    let secrets = call.set_slash_command(caller, key.id, command, url.as_deref()).await?;
    Ok(Json(CommandSecrets { secret: secrets.secret, token: secrets.token }))
}

async fn run_command(
    State(api): State<Api>,
    Writer { call, caller }: Writer,
    headers: HeaderMap,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<RunCommand>,
) -> Result<Json<CommandResult>, ApiError> {
    let token = bearer(&api, &headers)?.ok_or(Rejection::SessionEnded)?;
    let reply = call.run_slash_command(token, key.id, &name, &params.to, &params.text).await?;
    let bytes = match &reply {
        CommandReply::Posted | CommandReply::Ephemeral(None) => 0,
        CommandReply::Ephemeral(Some(message)) => message.text.len(),
        CommandReply::WithButtons(view) => view.message.text.len(),
    };
    Ok(Json(call.text_share(caller.account).run(bytes, || reply.into()).await))
}

async fn remove_command(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.remove_slash_command(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// A slash command.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct SlashCommand {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
    #[cfg_attr(test, schema(value_type = schema::Name))]
    bot: String,
    description: String,
}

/// The request body of `PUT /v1/commands/{name}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetCommand {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    bot: String,
    /// The receiver's URL, of at most 2,048 bytes. It is never shown again. Without one, the command goes to the bot's
    /// Socket Mode connection.
    #[cfg_attr(test, schema(value_type = Option<schema::ReceiverUrl>))]
    url: Option<String>,
    /// One line of at most 128 UTF-8 bytes, for the composer's suggestions.
    description: Option<String>,
}

/// The secrets of a slash command. They are returned only once.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct CommandSecrets {
    /// The Standard Webhooks signing secret, which starts with `whsec_`.
    secret: String,
    /// The value of the form field `token` in every request.
    token: String,
}

/// The request body of `POST /v1/commands/{name}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct RunCommand {
    #[cfg_attr(test, schema(value_type = schema::Target))]
    to: String,
    /// The text after the command's name.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = schema::Caption))]
    text: String,
}

/// The result of a slash command.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct CommandResult {
    /// Whether the bot posted its reply in the conversation. Otherwise the reply is for you alone, and is not stored.
    posted: bool,
    /// The reply; absent if it was posted or the receiver sent none.
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    /// The parsed Markdown of `text`.
    #[serde(skip_serializing_if = "Option::is_none")]
    rich: Option<Vec<markdown::Node>>,
    /// The cards to show instead of `text`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    cards: Vec<Card>,
    /// Present if it has buttons. An `ephemeral` frame with this id replaces the reply.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    /// The buttons, for `POST /v1/ephemeral/clicks`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    buttons: Vec<Button>,
}

impl From<CommandReply> for CommandResult {
    fn from(reply: CommandReply) -> Self {
        match reply {
            CommandReply::Posted => Self { posted: true, ..Self::default() },
            CommandReply::Ephemeral(None) => Self::default(),
            CommandReply::Ephemeral(Some(message)) => Self::private(&message.text, &message.cards),
            CommandReply::WithButtons(view) => {
                let (id, buttons) = Button::of_ephemeral(&view);
                Self { id, buttons, ..Self::private(&view.message.text, &view.message.cards) }
            }
        }
    }
}

impl CommandResult {
    fn private(text: &str, cards: &[chat::bots::cards::Card]) -> Self {
        let (rich, cards) =
            (Some(markdown::parse_sent(text, &[])), Card::all_ephemeral(cards, text));
        Self { text: Some(text.to_owned()), rich, cards, ..Self::default() }
    }
}
