//! The URLs that work without a token: for a socket, an upload, and the response to a click or a command.

use chat::{AccountId, FileId, MessageId, limits::SECOND_US};
use engine::service::{Upload, slack::ConversationKey};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{Bot, Error, Request};

/// The content of a ticket, besides the bot's token.
pub(crate) trait Ticket: Serialize + DeserializeOwned {
    /// The path of its route, which is also the only purpose for which it opens.
    const PATH: &str;
    const LIFETIME_US: u64;
}

/// The origin under which the bot called the Web API. Python's socket client leaves the port out of its own request.
#[derive(Deserialize, Serialize)]
pub(crate) struct SocketTicket(pub(crate) String);

impl Ticket for SocketTicket {
    const PATH: &str = "/slack/socket";
    const LIFETIME_US: u64 = 60 * SECOND_US;
}

#[derive(Deserialize, Serialize)]
pub(crate) struct UploadTicket(pub(crate) FileId);

impl Ticket for UploadTicket {
    const PATH: &str = "/slack/upload";
    const LIFETIME_US: u64 = 600 * SECOND_US;
}

/// The origin of a click or a command.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct ResponseTicket {
    pub(crate) user: AccountId,
    pub(crate) conversation: ConversationKey,
    /// The message with the button.
    pub(crate) message: Option<MessageId>,
    /// The id of the ephemeral message with the button.
    pub(crate) ephemeral: Option<u64>,
    /// The `seq` of the thread in which a private reply appears.
    pub(crate) thread: Option<u64>,
}

impl ResponseTicket {
    pub(crate) const fn is_click(&self) -> bool {
        self.message.is_some() || self.ephemeral.is_some()
    }
}

impl Ticket for ResponseTicket {
    const PATH: &str = "/slack/response";
    const LIFETIME_US: u64 = 1_800 * SECOND_US;
}

impl Bot {
    pub(crate) fn url<T: Ticket>(&self, ticket: &T) -> Result<String, Error> {
        let content = serde_json::json!([self.token, ticket]).to_string();
        let sealed = self.request.service.seal_ticket(T::PATH, &content, T::LIFETIME_US)?;
        Ok(format!("{}{}?ticket={sealed}", self.request.origin, T::PATH))
    }
}

impl Request {
    /// Authenticates the bot whose token is in a ticket.
    pub(crate) async fn redeem<T: Ticket>(self, sealed: &str) -> Result<(Bot, T), Error> {
        let content = self.service.open_ticket(T::PATH, sealed);
        let opened = content.and_then(|content| serde_json::from_str::<(String, T)>(&content).ok());
        let (token, ticket) =
            opened.ok_or_else(|| Error::new("expired_url", "the URL is invalid or has expired"))?;
        Ok((self.bot(&token).await?, ticket))
    }
}

/// Starts or resumes the upload that a ticket is for.
///
/// # Errors
/// The ticket or its token has ended, the file is gone, or too many uploads are in progress.
pub async fn open_upload(request: Request, ticket: &str) -> Result<Upload, Error> {
    let (bot, UploadTicket(file)) = request.redeem(ticket).await?;
    Ok(bot.context().upload(bot.caller, file, None).await?)
}
