//! The actions that each kind of credential may perform.

use serde::{Deserialize, Serialize};

use crate::{
    apply::Caller,
    command::{Action, TeamAction, class::TOKEN},
    id::ConversationId,
    rejection::Rejection,
    state::State,
};

/// The scope of an API token. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum TokenScope {
    /// Reads only.
    Read,
    /// Reads, and the writes of everyday chat.
    Write,
    /// An incoming webhook: it posts to this channel, and reads nothing.
    Post(ConversationId),
}

impl TokenScope {
    pub(crate) const fn is_hook(self) -> bool {
        matches!(self, Self::Post(_))
    }
}

/// The kind of credential that a caller's session id names.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Credential {
    Login,
    Token(TokenScope),
    /// A slash command, whose id authorizes its bot's replies.
    SlashCommand,
}

impl Credential {
    pub(crate) fn check(self, action: &Action) -> Result<(), Rejection> {
        let posts_to = action.bot_post().map(|post| post.conversation);
        let is_allowed = match self {
            Self::Login => true,
            Self::Token(_) if !action.class().has(TOKEN) => return Err(Rejection::SessionRequired),
            Self::Token(TokenScope::Write) => true,
            // This action records the token's use.
            Self::Token(TokenScope::Read) => *action == Action::Team(TeamAction::KeepSession),
            Self::Token(TokenScope::Post(channel)) => posts_to == Some(channel),
            Self::SlashCommand => posts_to.is_some(),
        };
        if is_allowed { Ok(()) } else { Err(Rejection::TokenScope) }
    }
}

impl State {
    /// The caller's credential, or `None` if it has ended.
    pub(crate) fn credential(&self, caller: Caller, time_us: u64) -> Option<Credential> {
        let Caller { account, session } = caller;
        if let Some(login) = self.accounts.get(account)?.sessions.get(&session) {
            let has_ended = login.has_ended(time_us) || self.has_guest_ended(account, time_us);
            return (!has_ended).then_some(Credential::Login);
        }
        let token = self.token_scope(account, session, time_us).map(Credential::Token);
        token.or_else(|| self.is_slash_command(caller).then_some(Credential::SlashCommand))
    }
}
