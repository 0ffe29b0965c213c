//! The actions that a guest may perform. Any other is rejected before it looks up a name.
//!
//! The lists name what is allowed, so a new action is closed to guests until it is added here.

use crate::{
    command::{AccountAction, Action, ImageAction, MessageAction, TeamAction},
    email::EmailAction,
    files::command::FileAction,
};

impl Action {
    /// Whether a guest may perform it.
    pub(crate) const fn is_open_to_guests(&self) -> bool {
        self.is_chatting() || self.is_on_own_account()
    }

    const fn is_chatting(&self) -> bool {
        matches!(
            self,
            Self::Send { .. }
                | Self::Edit { .. }
                | Self::Delete { .. }
                | Self::Mark { .. }
                | Self::Leave { .. }
                | Self::Schedule(_)
                | Self::Message(
                    MessageAction::React { .. }
                        | MessageAction::Post(_)
                        | MessageAction::PostInThread { .. }
                        | MessageAction::Unread { .. }
                        | MessageAction::Pin { .. }
                        | MessageAction::Save { .. }
                        | MessageAction::Follow { .. }
                        | MessageAction::MarkThread { .. }
                        | MessageAction::MarkAll
                        | MessageAction::MarkAsOf { .. }
                )
                | Self::File(
                    FileAction::Begin(_)
                        | FileAction::BeginWithMetadata { .. }
                        | FileAction::SetMetadata { .. }
                        | FileAction::Drop { .. }
                        | FileAction::Post { .. }
                )
        )
    }

    const fn is_on_own_account(&self) -> bool {
        matches!(
            self,
            Self::Logout { .. }
                | Self::OpenToken { .. }
                | Self::SetPassword { .. }
                | Self::DeleteAccount { .. }
                | Self::Image(ImageAction::SetAvatar { .. })
                | Self::Team(
                    TeamAction::SetProfile(_)
                        | TeamAction::SetAbout(_)
                        | TeamAction::RemovePreviews(_)
                        | TeamAction::KeepSession
                        | TeamAction::SetPreference { .. }
                        | TeamAction::SetKeywords(_)
                        | TeamAction::Pause(_)
                        | TeamAction::AcceptInvite { .. }
                )
                | Self::Account(
                    AccountAction::BeginEnrollment { .. }
                        | AccountAction::ConfirmEnrollment { .. }
                        | AccountAction::ReplaceRecoveryCodes { .. }
                        | AccountAction::DisableSecondFactor { .. }
                        | AccountAction::LinkIdentity { .. }
                        | AccountAction::LinkRecheckedIdentity { .. }
                        | AccountAction::UnlinkIdentity { .. }
                        | AccountAction::ConfirmIdentity { .. }
                        | AccountAction::ApproveSession(_)
                        | AccountAction::Subscribe(_)
                        | AccountAction::Unsubscribe(_)
                )
                | Self::Email(
                    EmailAction::Set { .. }
                        | EmailAction::Confirm { .. }
                        | EmailAction::Remove { .. }
                        | EmailAction::SetNotifications(_)
                )
        )
    }
}
