//! The actions that each kind of credential may perform.
//!
//! Managing credentials and administering the team need a login session, whatever the account's role. A leaked token
//! can therefore neither outlive its revocation nor use an admin's powers.

use serde::{Deserialize, Serialize};

use crate::{
    apply::Caller,
    command::{Action, BotAction, ImageAction, TeamAction},
    files::command::FileAction,
    id::ConversationId,
    rejection::Rejection,
    state::State,
    user_groups::UserGroupAction,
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
            Self::Token(_) if needs_login(action) => return Err(Rejection::SessionRequired),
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

/// The matches are exhaustive, so that each new action has to be classified.
const fn needs_login(action: &Action) -> bool {
    match action {
        Action::Logout { .. }
        | Action::SetRegistration { .. }
        | Action::SetPassword { .. }
        | Action::DeleteAccount { .. }
        | Action::OpenToken { .. }
        | Action::SetEraseWithin { .. }
        | Action::Account(_)
        | Action::Email(_)
        | Action::Import(_)
        | Action::File(FileAction::SetLimits(_))
        | Action::Image(ImageAction::RemoveEmoji { .. }) => true,
        Action::CreateChannel { .. }
        | Action::Join { .. }
        | Action::Leave { .. }
        | Action::Invite { .. }
        | Action::Send { .. }
        | Action::Mark { .. }
        | Action::Edit { .. }
        | Action::Delete { .. }
        | Action::Message(_)
        | Action::Schedule(_)
        | Action::File(
            FileAction::Begin(_)
            | FileAction::BeginWithMetadata { .. }
            | FileAction::Drop { .. }
            | FileAction::Post { .. }
            | FileAction::SetMetadata { .. },
        )
        | Action::Image(ImageAction::SetAvatar { .. } | ImageAction::SetEmoji { .. }) => false,
        Action::Bot(action) => {
            !matches!(action, BotAction::Post(_) | BotAction::PostWithByline(..))
        }
        // The fold accepts a token only from the group's bot.
        Action::UserGroup(_, action) => !matches!(action, UserGroupAction::SetMembers(_)),
        Action::Team(action) => team_action_needs_login(action),
    }
}

const fn team_action_needs_login(action: &TeamAction) -> bool {
    match action {
        TeamAction::SetProfile(_)
        | TeamAction::KeepSession
        | TeamAction::Pause(_)
        | TeamAction::SetKeywords(_)
        | TeamAction::SetAbout(_)
        | TeamAction::RemovePreviews(_)
        | TeamAction::SetPreference { .. }
        | TeamAction::CreateTitledChannel { .. }
        | TeamAction::OpenGroup { .. } => false,
        TeamAction::SetRole { .. }
        | TeamAction::Suspend { .. }
        | TeamAction::OpenReset { .. }
        | TeamAction::MakeInvite { .. }
        | TeamAction::MakeGuestInvite { .. }
        | TeamAction::SetGuestEnd { .. }
        | TeamAction::RemoveFromHiddenChannel { .. }
        | TeamAction::SetCallUrl(_)
        | TeamAction::RevokeInvite { .. }
        | TeamAction::SetChannel(_)
        | TeamAction::SetTitledChannel { .. }
        | TeamAction::RemoveMember { .. }
        | TeamAction::SetModerator { .. }
        | TeamAction::RemoveMessage { .. }
        | TeamAction::Set(_)
        | TeamAction::SetAnnouncement { .. }
        | TeamAction::RevokeReset { .. }
        | TeamAction::DeleteChannel { .. }
        | TeamAction::Undo { .. }
        | TeamAction::Discard { .. }
        | TeamAction::SetTeamName { .. }
        | TeamAction::DropSecrets { .. }
        | TeamAction::AcceptInvite { .. } => true,
    }
}
