//! The commands that can replace or remove a text other than a message body: a topic, a title, a name, a status, a
//! label or a preference. The old text is still in the log and in checkpoints, so it needs an erasure deadline.
//!
//! The matches are exhaustive, so that each new command is considered. Commands that record their own deletions, such
//! as those for messages, files and accounts, count as `false`.

use super::{AccountAction, Action, Body, BotAction, Command, FirstFactor, SignIn, TeamAction};
use crate::{files::command::FileAction, user_groups::UserGroupAction};

impl Command {
    /// Whether the command can replace or remove such a text. If it is rejected, its own text is the one to erase.
    pub(crate) const fn may_replace_text(&self) -> bool {
        match self.body() {
            Body::Act { action, .. } => may_replace_text(action),
            // A reset replaces the password hash.
            Body::Reset(_) => true,
            Body::DeviceSignIn(it) => matches!(it.sign_in, SignIn::Reset(_)),
            Body::VerifiedSignIn(it) => matches!(it.first, FirstFactor::Reset(_)),
            Body::Register(_)
            | Body::Login(_)
            | Body::Tick(_)
            | Body::FileChunk(_)
            | Body::FileTick(_)
            | Body::System(_)
            | Body::Import(_)
            | Body::SourcedImport(..)
            | Body::Due(_) => false,
        }
    }
}

const fn may_replace_text(action: &Action) -> bool {
    match action {
        Action::Team(action) => in_team(action),
        Action::Bot(action) => in_bot(action),
        Action::Account(action) => in_account(action),
        Action::UserGroup(_, action) => matches!(action, UserGroupAction::Delete),
        Action::File(action) => matches!(action, FileAction::SetMetadata { .. }),
        Action::SetPassword { .. } | Action::Email(_) => true,
        Action::Logout { .. }
        | Action::CreateChannel { .. }
        | Action::Join { .. }
        | Action::Leave { .. }
        | Action::Invite { .. }
        | Action::Send { .. }
        | Action::Mark { .. }
        | Action::SetRegistration { .. }
        | Action::Edit { .. }
        | Action::Delete { .. }
        | Action::DeleteAccount { .. }
        | Action::OpenToken { .. }
        | Action::SetEraseWithin { .. }
        | Action::Message(_)
        | Action::Image(_)
        | Action::Import(_)
        | Action::Schedule(_) => false,
    }
}

const fn in_team(action: &TeamAction) -> bool {
    match action {
        TeamAction::SetChannel(change) => change.name.is_some() || change.topic.is_some(),
        TeamAction::SetTitledChannel { .. }
        | TeamAction::SetProfile(_)
        | TeamAction::SetPreference { .. }
        | TeamAction::SetKeywords(_)
        | TeamAction::SetAbout(_)
        | TeamAction::SetCallUrl(_)
        | TeamAction::SetTeamName { .. } => true,
        TeamAction::SetRole { .. }
        | TeamAction::Suspend { .. }
        | TeamAction::OpenReset { .. }
        | TeamAction::MakeInvite { .. }
        | TeamAction::MakeGuestInvite { .. }
        | TeamAction::SetGuestEnd { .. }
        | TeamAction::RemoveFromHiddenChannel { .. }
        | TeamAction::RemovePreviews(_)
        | TeamAction::RevokeInvite { .. }
        | TeamAction::RemoveMember { .. }
        | TeamAction::SetModerator { .. }
        | TeamAction::RemoveMessage { .. }
        | TeamAction::KeepSession
        | TeamAction::OpenGroup { .. }
        | TeamAction::Set(_)
        | TeamAction::RevokeReset { .. }
        | TeamAction::DeleteChannel { .. }
        | TeamAction::AcceptInvite { .. }
        | TeamAction::DropSecrets { .. }
        | TeamAction::CreateTitledChannel { .. }
        | TeamAction::SetAnnouncement { .. }
        | TeamAction::Undo { .. }
        | TeamAction::Discard { .. }
        | TeamAction::Pause(_) => false,
    }
}

const fn in_bot(action: &BotAction) -> bool {
    match action {
        BotAction::Delete { .. }
        | BotAction::Transfer { .. }
        | BotAction::RevokeToken { .. }
        | BotAction::RevokeHook { .. }
        | BotAction::SetWebhook { .. }
        | BotAction::RemoveWebhook { .. }
        | BotAction::SetCommand(_)
        | BotAction::RemoveCommand { .. } => true,
        BotAction::Create { .. }
        | BotAction::CreateToken(_)
        | BotAction::CreateHook(_)
        | BotAction::Post(_)
        | BotAction::PostWithByline(..)
        | BotAction::PauseWebhook { .. } => false,
    }
}

const fn in_account(action: &AccountAction) -> bool {
    match action {
        // The rule names a group.
        AccountAction::SetSsoSignup(_) => true,
        AccountAction::BeginEnrollment { .. }
        | AccountAction::ConfirmEnrollment { .. }
        | AccountAction::ReplaceRecoveryCodes { .. }
        | AccountAction::DisableSecondFactor { .. }
        | AccountAction::RemoveSecondFactor { .. }
        | AccountAction::LinkIdentity { .. }
        | AccountAction::LinkRecheckedIdentity { .. }
        | AccountAction::UnlinkIdentity { .. }
        | AccountAction::ConfirmIdentity { .. }
        | AccountAction::ApproveSession(_)
        | AccountAction::Subscribe(_)
        | AccountAction::Unsubscribe(_) => false,
    }
}
