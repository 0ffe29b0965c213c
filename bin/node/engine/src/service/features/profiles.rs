//! Profiles: display names, status messages, job titles and time zones.

use chat::{
    Rejection, RequestId, SetProfile, Status, TeamAction,
    limits::RESILIENCE_LEVEL,
    profiles::about::{ABOUT_BYTES_MAX, SetAbout},
};

use super::settings::derived_request_id;
use crate::{
    clock::repeat::is_known_zone,
    service::{Account, Caller, RequestContext, ServiceError},
};

impl RequestContext {
    /// Sets the caller's display name and status. `None` leaves a value unchanged.
    ///
    /// # Errors
    /// A value is too long or has more than one line.
    pub async fn set_profile(
        &self,
        caller: Caller,
        request: RequestId,
        profile: SetProfile,
        about: SetAbout,
    ) -> Result<Account, ServiceError> {
        let SetProfile { display_name, status } = profile;
        let about = SetAbout { job_title: about.job_title.map(|it| it.trim().to_owned()), ..about };
        let has_about = about != SetAbout::default();
        if has_about {
            check_about(&about)?;
            self.service.await_level(RESILIENCE_LEVEL, self.deadline).await?;
        }
        let display_name = display_name.map(|name| name.trim().to_owned());
        let status = status.map(|status| Status { text: status.text.trim().to_owned(), ..status });
        let profile = SetProfile { display_name, status };
        self.execute_team_action(caller, request, TeamAction::SetProfile(profile)).await?;
        if has_about {
            self.execute_team_action(
                caller,
                derived_request_id(request, 1)?,
                TeamAction::SetAbout(about),
            )
            .await?;
        }
        self.me(caller)
    }
}

fn check_about(about: &SetAbout) -> Result<(), ServiceError> {
    let problem =
        if about.time_zone.as_deref().is_some_and(|it| !it.is_empty() && !is_known_zone(it)) {
            "the time zone is unknown: use a name such as Europe/Berlin".to_owned()
        } else if about.is_valid() {
            return Ok(());
        } else {
            format!("a job title is one line of at most {ABOUT_BYTES_MAX} bytes")
        };
    Err(ServiceError::from(Rejection::ProfileInvalid).with_detail(Some(problem)))
}
