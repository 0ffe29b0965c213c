//! API tokens.

use chat::{
    BotAction, CommandResponse, Rejection, RequestId, SessionId,
    api_tokens::{NewToken, TokenView},
    limits::SECOND_US,
};

use super::{bots::lookup_bot_name, session::generate_token};
use crate::{
    genesis::token_hash,
    service::{
        Caller, RequestContext, ServiceError,
        context::{page_size, unexpected_result},
    },
};

/// The start of every API token, by which secret scanners can recognize one.
const TOKEN_PREFIX: &str = "hft_";

/// The options of a new API token.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TokenOptions {
    /// The bot that it acts as, or `None` for the caller.
    pub bot: Option<String>,
    /// A description of its use.
    pub label: String,
    /// Whether it can write as well as read.
    pub can_write: bool,
    /// The lifetime in seconds, or `None` if it never expires.
    pub lifetime_s: Option<u64>,
}

impl RequestContext {
    /// Creates an API token. Returns it with its secret, which cannot be retrieved again.
    ///
    /// # Errors
    /// The caller does not manage the bot, or a value is out of range.
    pub async fn create_api_token(
        &self,
        caller: Caller,
        request: RequestId,
        options: TokenOptions,
    ) -> Result<(TokenView, String), ServiceError> {
        let secret = format!("{TOKEN_PREFIX}{}", generate_token()?.0);
        let new = NewToken {
            bot: options.bot.as_deref().map(lookup_bot_name).transpose()?,
            label: clamp_label(&options.label),
            can_write: options.can_write,
            lifetime_us: options.lifetime_s.map(|seconds| seconds.saturating_mul(SECOND_US)),
            token_hash: token_hash(&secret),
        };
        let id = self.issue_token(caller, request, BotAction::CreateToken(new)).await?;
        let created =
            self.read_state(|state| state.api_tokens(caller.account, before(id), 1, 0).pop());
        Ok((created.filter(|token| token.id == id).ok_or(Rejection::NoSuchToken)?, secret))
    }

    /// Executes an action that creates a token or an incoming webhook, and returns its id.
    pub(crate) async fn issue_token(
        &self,
        caller: Caller,
        request: RequestId,
        action: BotAction,
    ) -> Result<SessionId, ServiceError> {
        let accepted = self.execute_bot_action(caller, request, action).await?;
        let CommandResponse::TokenCreated { token } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok(token)
    }

    /// Lists the tokens of the caller and its bots, oldest first, with the cursor of the next page.
    ///
    /// # Errors
    /// The caller is an API token, or `limit` is too large.
    pub async fn api_tokens(
        &self,
        caller: Caller,
        after: SessionId,
        limit: Option<usize>,
    ) -> Result<(Vec<TokenView>, Option<SessionId>), ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let (limit, now_us) = (page_size(limit)?, self.service.clock_us());
        let items = self.read_state(|state| state.api_tokens(caller.account, after, limit, now_us));
        let next = items.last().map(|last| last.id).filter(|_| items.len() == limit);
        Ok((items, next))
    }

    /// Revokes an API token, which closes its connections.
    ///
    /// # Errors
    /// The token does not exist, or belongs to neither the caller nor one of its bots.
    pub async fn revoke_api_token(
        &self,
        caller: Caller,
        request: RequestId,
        token: SessionId,
    ) -> Result<(), ServiceError> {
        self.execute_bot_action(caller, request, BotAction::RevokeToken { token }).await.map(drop)
    }
}

/// The cursor of a page that starts at `id`.
pub(crate) const fn before(id: SessionId) -> SessionId {
    SessionId(id.0.saturating_sub(1))
}

/// Trims a label. An oversized one is truncated to just over the limit, which is enough for the fold to reject it.
pub(crate) fn clamp_label(label: &str) -> String {
    let mut label = label.trim().to_owned();
    label.truncate(
        label.floor_char_boundary(chat::api_tokens::LABEL_BYTES_MAX + char::MAX_LEN_UTF8),
    );
    label
}
