//! The commands that may use the reserve of a full disk: those that sign in, end access or delete content, and the
//! nodes' own bookkeeping. A new command may not, until it is listed here.
//!
//! This is admission control. The fold does not depend on it, so the list may change without a feature level.

use super::{AccountAction, Action, Body, BotAction, Command, ImageAction, SignIn, TeamAction};
use crate::{
    SetChannel, email::EmailAction, files::command::FileAction, import::ImportAction,
    scheduled::ScheduleAction, user_groups::UserGroupAction,
};

impl Command {
    /// Whether the command is accepted while new content is refused for lack of disk space.
    #[must_use]
    pub const fn may_use_reserve(&self) -> bool {
        match self.body() {
            Body::Act { action, .. } => signs_in(action) || ends_access(action) || deletes(action),
            Body::DeviceSignIn(it) => !matches!(it.sign_in, SignIn::Register(_)),
            Body::Login(_)
            | Body::Reset(_)
            | Body::VerifiedSignIn(_)
            | Body::Tick(_)
            | Body::FileTick(_)
            | Body::System(_) => true,
            // Firing a reminder writes no text.
            Body::Due(due) => due.to.is_none(),
            Body::Register(_) | Body::FileChunk(_) | Body::Import(_) | Body::SourcedImport(..) => {
                false
            }
        }
    }
}

const fn signs_in(action: &Action) -> bool {
    matches!(
        action,
        Action::OpenToken { .. }
            | Action::Team(TeamAction::KeepSession)
            | Action::Account(
                AccountAction::BeginEnrollment { .. }
                    | AccountAction::ConfirmEnrollment { .. }
                    | AccountAction::RemoveSecondFactor { .. }
                    | AccountAction::ConfirmIdentity { .. }
                    | AccountAction::ApproveSession(_)
            )
    )
}

const fn ends_access(action: &Action) -> bool {
    matches!(
        action,
        Action::Logout { .. }
            | Action::Leave { .. }
            | Action::SetPassword { .. }
            | Action::SetRegistration { .. }
            | Action::Email(EmailAction::Remove { .. } | EmailAction::SetNotifications(false))
            | Action::Team(
                TeamAction::SetRole { .. }
                    | TeamAction::Suspend { .. }
                    | TeamAction::SetGuestEnd { .. }
                    | TeamAction::RemoveFromHiddenChannel { .. }
                    | TeamAction::OpenReset { .. }
                    | TeamAction::RevokeReset { .. }
                    | TeamAction::RevokeInvite { .. }
                    | TeamAction::RemoveMember { .. }
                    | TeamAction::SetModerator { .. }
                    | TeamAction::SetAnnouncement { .. }
                    | TeamAction::DropSecrets { .. }
            )
            | Action::Bot(
                BotAction::Delete { .. }
                    | BotAction::Transfer { .. }
                    | BotAction::RevokeToken { .. }
                    | BotAction::RevokeHook { .. }
                    | BotAction::RemoveWebhook { .. }
                    | BotAction::PauseWebhook { .. }
                    | BotAction::RemoveCommand { .. }
            )
            | Action::Account(
                AccountAction::ReplaceRecoveryCodes { .. }
                    | AccountAction::UnlinkIdentity { .. }
                    | AccountAction::SetSsoSignup(_)
                    | AccountAction::Unsubscribe(_)
            )
    )
}

/// An export counts too, because people save content before they delete it. So does an undo, which cannot wait.
const fn deletes(action: &Action) -> bool {
    matches!(
        action,
        Action::Delete { .. }
            | Action::DeleteAccount { .. }
            | Action::SetEraseWithin { .. }
            | Action::Team(
                TeamAction::RemoveMessage { .. }
                    | TeamAction::RemovePreviews(_)
                    | TeamAction::DeleteChannel { .. }
                    | TeamAction::Undo { .. }
                    | TeamAction::Discard { .. }
                    | TeamAction::Set(_)
                    | TeamAction::SetChannel(SetChannel { name: None, topic: None, .. })
            )
            | Action::File(FileAction::Drop { .. } | FileAction::SetLimits(_))
            | Action::Image(
                ImageAction::RemoveEmoji { .. } | ImageAction::SetAvatar { file: None }
            )
            | Action::Import(ImportAction::Abandon | ImportAction::RecordExport { .. })
            | Action::UserGroup(_, UserGroupAction::Delete)
            | Action::Schedule(ScheduleAction::Cancel(_))
    )
}
