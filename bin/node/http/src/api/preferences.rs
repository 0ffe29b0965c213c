//! Preferences, which sync between a user's devices.

use std::collections::BTreeMap;

use axum::{Json, http::StatusCode};
use engine::service::{Caller, RequestContext};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::ReadQuery,
};

super::table! {
    /// List your preferences, which are shared between your devices.
    get "/v1/me/preferences" => preferences [guest] {
        tag = "account", params(Fresh),
        responses((status = 200, description = "All your preferences", body = Preferences)),
    }

    /// Set several preferences, all or none.
    patch "/v1/me/preferences" => set_preferences [guest] {
        tag = "account", request_body = SetPreferences,
        responses((status = 204, description = "The preferences were saved")),
    }

    /// Set a preference.
    ///
    /// Keys in use: `notify:ID` (`all`, `mentions` or `none`) and `favourite:ID` (`1`), where `ID` is a conversation
    /// id, `notify` (the level of channels without a `notify:ID`), and `quiet` (quiet hours, such as `22:00-07:00`).
    put "/v1/me/preferences/{key}" => set_preference [guest] {
        tag = "account", request_body = SetPreference,
        params(("key" = schema::PreferenceKey, Path, description = "The preference key")),
        responses((status = 204, description = "The preference was saved")),
    }
}

async fn preferences(Reader { caller, call }: Reader, _: Params<ReadQuery>) -> Json<Preferences> {
    Json(Preferences { items: call.preferences(caller) })
}

async fn set_preferences(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<SetPreferences>,
) -> Result<StatusCode, ApiError> {
    call.set_preferences(caller, key.id, params.items).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn set_preference(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<SetPreference>,
) -> Result<StatusCode, ApiError> {
    call.set_preference(caller, key.id, name, params.value).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Your preferences.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Preferences {
    /// A map from key to value. Clients define their meaning.
    pub(crate) items: BTreeMap<String, String>,
}

/// The request body of `PUT /v1/me/preferences/{key}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetPreference {
    /// A single line of at most 256 UTF-8 bytes. An empty value removes the preference.
    #[cfg_attr(test, schema(value_type = schema::PreferenceValue))]
    pub(crate) value: String,
}

/// The request body of `PATCH /v1/me/preferences`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetPreferences {
    /// 1 to 32 keys with their values. An empty value removes a preference, and omitted keys are unchanged.
    items: BTreeMap<String, String>,
}
