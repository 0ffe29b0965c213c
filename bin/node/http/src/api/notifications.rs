//! Pausing notifications, and keywords.

use axum::http::StatusCode;
use engine::service::{Caller, RequestContext};
use serde::Deserialize;

#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key},
    wire::parse_time,
};

super::table! {
    /// Pause or resume your notifications. Others see a pause as `paused_until`.
    put "/v1/me/pause" => pause_notifications [guest] {
        tag = "account", request_body = PauseNotifications,
        responses((status = 204, description = "The pause was set")),
    }

    /// Replace your keywords. The preference `keywords` has them, separated by commas.
    put "/v1/me/keywords" => set_keywords [guest] {
        tag = "account", request_body = SetKeywords,
        responses((status = 204, description = "The keywords were set")),
    }
}

async fn pause_notifications(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<PauseNotifications>,
) -> Result<StatusCode, ApiError> {
    call.pause(caller, key.id, params.until.map(|it| parse_time("until", &it)).transpose()?)
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn set_keywords(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<SetKeywords>,
) -> Result<StatusCode, ApiError> {
    call.set_keywords(caller, key.id, &params.keywords).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The end of a pause, within the coming year, or null to resume.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct PauseNotifications {
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    until: Option<String>,
}

/// Words and phrases that notify you.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetKeywords {
    #[cfg_attr(test, schema(value_type = schema::Keywords))]
    keywords: Vec<String>,
}
