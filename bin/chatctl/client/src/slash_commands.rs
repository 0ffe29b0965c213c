//! Slash commands.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Card, Client, ClientError, Page, SigningSecret, Target,
    client::call::{Body, Call, IdempotencyKey},
};

/// A slash command.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SlashCommand {
    /// Its name, without `/`.
    pub name: String,
    /// Its bot's username.
    pub bot: String,
    /// Its description; may be empty.
    #[serde(default)]
    pub description: String,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The result of running a slash command.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct CommandReply {
    /// Whether the bot posted its reply in the conversation.
    pub posted: bool,
    /// The reply for the caller alone, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The cards of that reply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cards: Vec<Card>,
    /// Additional fields, such as `rich`.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Lists the slash commands that can be run.
    pub async fn slash_commands(&self) -> Result<Vec<SlashCommand>, ClientError> {
        let page: Page<SlashCommand> = self.get(vec!["commands"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Adds or replaces a slash command, and returns its new secrets. `name` has no `/`.
    pub async fn set_slash_command(
        &self,
        name: &str,
        bot: &str,
        url: &str,
        description: Option<&str>,
    ) -> Result<SigningSecret, ClientError> {
        self.put_slash_command(name, json!({"bot": bot, "url": url}), description).await
    }

    /// Adds or replaces a slash command that goes to the bot's Socket Mode connection. `name` has no `/`.
    pub async fn set_socket_command(
        &self,
        name: &str,
        bot: &str,
        description: Option<&str>,
    ) -> Result<(), ClientError> {
        self.put_slash_command(name, json!({"bot": bot}), description).await.map(drop)
    }

    async fn put_slash_command(
        &self,
        name: &str,
        mut body: Value,
        description: Option<&str>,
    ) -> Result<SigningSecret, ClientError> {
        if let Some(description) = description {
            body["description"] = description.into();
        }
        let path = vec!["commands", name];
        self.write(Method::PUT, path, Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Removes a slash command.
    pub async fn remove_slash_command(&self, name: &str) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["commands", name], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Runs a slash command in a conversation. The request is never retried, because the command may deploy something.
    ///
    /// # Errors
    /// [`Finding::Undecided`](crate::Finding::Undecided) if the command may have run; otherwise see [`ClientError`].
    pub async fn run_slash_command(
        &self,
        name: &str,
        to: &Target,
        text: &str,
    ) -> Result<CommandReply, ClientError> {
        // This read can fail over, so the only attempt goes to a node that has just responded.
        self.slash_commands().await?;
        let call = Call {
            method: Method::POST,
            path: vec!["commands", name],
            query: Vec::new(),
            body: Some(Body::Json(json!({"to": to.to_string(), "text": text}))),
            key: IdempotencyKey::Fresh,
            anonymous: false,
        };
        self.call_once(&call).await?.json()
    }
}
