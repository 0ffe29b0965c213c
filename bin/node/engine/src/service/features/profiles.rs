//! Profiles: display names, status messages, job titles and time zones.

use chat::{
    Rejection, RequestId, SetProfile, Status, TeamAction,
    batch::Part,
    profiles::about::{JOB_TITLE_CHARS_MAX, SetAbout},
};

use crate::{
    clock::repeat::is_known_zone,
    service::{Account, Caller, RequestContext, ServiceError},
};

impl RequestContext {
    /// Changes all given fields of the caller's profile, or none. `None` leaves a value unchanged.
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
        check_about(&about)?;
        let display_name = display_name.map(|name| name.trim().to_owned());
        let status = status.map(|status| Status { text: status.text.trim().to_owned(), ..status });
        let profile = SetProfile { display_name, status };
        let mut parts = vec![Part::Team(TeamAction::SetProfile(profile))];
        if about != SetAbout::default() {
            parts.push(Part::Team(TeamAction::SetAbout(about)));
        }
        self.execute_all(caller, request, parts).await?;
        self.me(caller)
    }
}

/// The rejection's own message is about display names and statuses, so only its code is used.
fn check_about(about: &SetAbout) -> Result<(), ServiceError> {
    let (message, hint) =
        if about.time_zone.as_deref().is_some_and(|it| !it.is_empty() && !is_known_zone(it)) {
            ("the time zone is unknown".to_owned(), "use a name such as Europe/Berlin")
        } else if about.is_valid() {
            return Ok(());
        } else {
            let limit =
                format!("a job title must be one line of at most {JOB_TITLE_CHARS_MAX} characters");
            (limit, "make it shorter")
        };
    Err(ServiceError { message, hint: hint.to_owned(), ..Rejection::ProfileInvalid.into() })
}
