//! Profiles: display names and status messages.

use axum::Json;
use chat::{
    FileId,
    profiles::about::{About, SetAbout},
};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::accounts::Me;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key},
    wire::parse_time,
};

super::table! {
    /// Update your display name, status, job title or time zone.
    patch "/v1/me" => set_profile [guest] {
        tag = "account", request_body = SetProfile,
        responses((status = 200, description = "The updated account", body = Me)),
    }
}

async fn set_profile(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(mut params): Body<SetProfile>,
) -> Result<Json<Me>, ApiError> {
    let status = params.take_status()?;
    let profile = chat::SetProfile { display_name: params.display_name, status };
    let about = SetAbout { job_title: params.job_title, time_zone: params.time_zone };
    Ok(Json(Me::of(call.set_profile(caller, key.id, profile, about).await?, &call)))
}

/// The request body of `PATCH /v1/me`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetProfile {
    #[cfg_attr(test, schema(value_type = Option<schema::DisplayName>))]
    pub(crate) display_name: Option<String>,
    #[cfg_attr(test, schema(value_type = Option<schema::StatusText>))]
    status: Option<String>,
    /// The time at which the status expires. By default it stays until it is changed.
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    status_until: Option<String>,
    /// One line of at most 100 characters. An empty one removes it.
    job_title: Option<String>,
    /// An IANA name such as `Europe/Berlin`, from which others see your local time. An empty one removes it.
    time_zone: Option<String>,
}

/// A user's display name, status and avatar. Unset fields are absent.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Profile {
    /// The display name; absent if the user has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DisplayName>))]
    display_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::StatusText>))]
    status: Option<String>,
    /// The time at which the status expires, which may be in the past.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    status_until: Option<String>,
    /// The URL path of the avatar.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::FilePath>))]
    picture: Option<String>,
    /// The end of a pause of notifications. Ignore a time that has passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    paused_until: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    job_title: Option<String>,
    /// An IANA name such as `Europe/Berlin`.
    #[serde(skip_serializing_if = "Option::is_none")]
    time_zone: Option<String>,
}

impl SetProfile {
    /// Takes the requested status. Fails if `status_until` is invalid or given without `status`.
    pub(crate) fn take_status(&mut self) -> Result<Option<chat::Status>, ApiError> {
        let until_us =
            self.status_until.as_deref().map(|it| parse_time("status_until", it)).transpose()?;
        match self.status.take() {
            None if until_us.is_some() => {
                Err(ApiError::malformed("`status_until` requires `status`"))
            }
            text => Ok(text.map(|text| chat::Status { text, until_us })),
        }
    }
}

impl Profile {
    pub(crate) fn of(
        display_name: Option<String>,
        status: Option<chat::Status>,
        picture: Option<FileId>,
        paused_until_us: Option<u64>,
        about: About,
    ) -> Self {
        let status_until = status.as_ref().and_then(|status| status.until_us).map(rfc3339);
        let (status, picture) =
            (status.map(|status| status.text), picture.map(|file| format!("/v1/files/{file}")));
        Self {
            display_name,
            status,
            status_until,
            picture,
            paused_until: paused_until_us.map(rfc3339),
            job_title: Some(about.job_title).filter(|it| !it.is_empty()),
            time_zone: Some(about.time_zone).filter(|it| !it.is_empty()),
        }
    }
}
