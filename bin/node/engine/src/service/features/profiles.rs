//! Profiles: display names and status messages.

use chat::{RequestId, SetProfile, Status, TeamAction};

use crate::service::{Account, Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Sets the caller's display name and status. `None` leaves a value unchanged.
    ///
    /// # Errors
    /// A value is too long or has more than one line.
    pub async fn set_profile(
        &self,
        caller: Caller,
        request: RequestId,
        display_name: Option<String>,
        status: Option<Status>,
    ) -> Result<Account, ServiceError> {
        let display_name = display_name.map(|name| name.trim().to_owned());
        let status = status.map(|status| Status { text: status.text.trim().to_owned(), ..status });
        let profile = SetProfile { display_name, status };
        self.execute_team_action(caller, request, TeamAction::SetProfile(profile)).await?;
        self.me(caller)
    }
}
