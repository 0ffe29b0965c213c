//! Slack's Web API and Socket Mode, as far as bots use them.
//!
//! ```text
//! POST /slack/api/METHOD ──► arguments ──► methods ──► service ──► objects
//! GET /slack/socket      ──► socket ◄── events, clicks and commands
//! ```
//!
//! The HTTP crate owns the connections and their limits, and calls this one.
//!
//! Invariants:
//! - This crate only translates. The service layer makes every permission decision, as it does for `/v1`.
//! - A URL that works without a token holds a sealed ticket with that token, so it ends with the token.

mod arguments;
mod error;
mod ids;
mod methods;
mod objects;
mod socket;
mod ticket;

use chat::{RequestId, TokenHash};
use engine::{
    genesis::token_hash,
    service::{Caller, Freshness, RequestContext, Service},
};

pub use crate::{
    arguments::Arguments,
    error::Error,
    methods::{ADDED_METHODS, call, respond},
    socket::{Acknowledgement, Frames, Socket},
    ticket::open_upload,
};

/// The prefixes of Slack's bot and app tokens, on which some libraries insist.
const TOKEN_PREFIXES: [&str; 2] = ["xoxb-", "xapp-"];

/// The parts of a request that every route has.
#[derive(Clone, Debug)]
pub struct Request {
    /// The node's service.
    pub service: Service,
    /// The request's context.
    pub context: RequestContext,
    /// The scheme and the authority under which the client reached the node.
    pub origin: String,
    /// The client's idempotency key, if it sent one.
    pub key: Option<RequestId>,
}

/// An authenticated request of a bot.
#[derive(Clone)]
struct Bot {
    request: Request,
    caller: Caller,
    token: String,
}

/// Returns the API token inside a token in Slack's form. Any other text is returned unchanged.
#[must_use]
pub fn api_token(token: &str) -> String {
    let digits = TOKEN_PREFIXES.iter().find_map(|prefix| token.strip_prefix(prefix));
    let decoded = digits.and_then(|digits| String::from_utf8(hex::decode(digits).ok()?).ok());
    decoded.unwrap_or_else(|| token.to_owned())
}

/// Returns the hash under which the state knows a token in either form.
#[must_use]
pub fn hash_of(token: &str) -> TokenHash {
    token_hash(&api_token(token))
}

impl Request {
    /// Authenticates a bot against the newest state, and counts the request against its rate limit.
    ///
    /// # Errors
    /// The token is not a bot's or has ended, or the node cannot serve the request now.
    pub async fn caller(&self, token: &str) -> Result<Caller, Error> {
        let (caller, _) = self.context.reader(hash_of(token), Freshness::Linearizable).await?;
        self.context.require_bot(caller).map_err(|_person| {
            Error::new(
                "not_allowed_token_type",
                "use a bot's token: `chatctl token create --bot NAME --slack`",
            )
        })?;
        Ok(caller)
    }

    async fn bot(self, token: &str) -> Result<Bot, Error> {
        Ok(Bot { caller: self.caller(token).await?, request: self, token: api_token(token) })
    }
}

impl Bot {
    const fn context(&self) -> &RequestContext {
        &self.request.context
    }

    /// Runs work on `bytes` of text on the text pool, unless the bot has too much waiting there.
    async fn try_on_pool<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let bot = self.clone();
        Ok(self.context().run_text_job(self.caller.account, bytes, move || work(&bot)).await?)
    }

    /// Like [`try_on_pool`](Self::try_on_pool), for an event or the response to a write, which cannot be refused.
    async fn on_pool<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        let bot = self.clone();
        self.context().text_share(self.caller.account).run(bytes, move || work(&bot)).await
    }

    /// The request id of the request's write.
    fn request_id(&self) -> Result<RequestId, Error> {
        Ok(self.request.key.map_or_else(|| self.request.service.request_id(), Ok)?)
    }
}
