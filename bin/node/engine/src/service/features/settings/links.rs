//! The settings for link previews and for the call button.

use chat::{
    Action, Setting, TeamAction,
    calls::{CALL_URL_BYTES_MAX, is_call_url},
    limits::RESILIENCE_LEVEL,
    link_previews::PreviewScope,
    permissions::Permission,
};

use crate::service::{Caller, RequestContext, ServiceError};

/// The settings, or a change of them. `None` is unchanged, or not available before an upgrade.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct LinkSettings {
    /// The conversations whose links get previews.
    pub previews: Option<PreviewScope>,
    /// The URL pattern for calls, which may be empty.
    pub call_url: Option<String>,
}

impl RequestContext {
    /// The URL pattern for calls, if there is one.
    #[must_use]
    pub fn call_pattern(&self) -> Option<String> {
        self.read_state(|state| Some(state.call_url().to_owned()).filter(|it| !it.is_empty()))
    }

    /// Validates the change, and returns an action for each field that it has.
    pub(super) async fn link_actions(
        &self,
        caller: Caller,
        change: LinkSettings,
    ) -> Result<[Option<Action>; 2], ServiceError> {
        if change.previews.is_some() {
            self.read_untracked(|state| {
                state.check_permission(caller.account, Permission::SetPush)
            })?;
        }
        if change.call_url.as_deref().is_some_and(|it| !is_call_url(it)) {
            let example = "https://meet.example.org/{room}";
            return Err(ServiceError::malformed(format!(
                "the URL for calls must look like {example}, with at most {CALL_URL_BYTES_MAX} characters"
            )));
        }
        if change != LinkSettings::default() {
            self.service.await_level(RESILIENCE_LEVEL, self.deadline).await?;
        }
        let previews = change.previews.map(|it| TeamAction::Set(Setting::LinkPreviews(it)));
        Ok([previews, change.call_url.map(TeamAction::SetCallUrl)].map(|it| it.map(Action::Team)))
    }
}
