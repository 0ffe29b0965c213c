//! Team settings: registration, the erasure deadline for deleted messages, and retention.

use axum::Json;

use super::super::{
    error::ApiError,
    request::{Body, Key, Params},
    wire,
};
use crate::service::{Caller, RequestContext};

super::table! {
    get "/v1/admin/settings" => show,
    patch "/v1/admin/settings" => change,
}

/// Get the team settings. Owners and admins only.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/settings", tag = "admin", operation_id = "settings",
    responses((status = 200, description = "The settings", body = wire::Settings)),
))]
async fn show(
    call: RequestContext,
    caller: Caller,
    _: Params<wire::EmptyQuery>,
) -> Result<Json<wire::Settings>, ApiError> {
    Ok(Json(call.settings(caller).await?.into()))
}

/// Change the team settings.
///
/// Owners and admins can change who may register. Only owners can change retention and the erasure deadline for
/// deleted messages.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/admin/settings", tag = "admin", operation_id = "change_settings",
    request_body = wire::ChangeSettings,
    responses((status = 200, description = "The updated settings", body = wire::Settings)),
))]
async fn change(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<wire::ChangeSettings>,
) -> Result<Json<wire::Settings>, ApiError> {
    Ok(Json(call.change_settings(caller, key.id, params.into()).await?.into()))
}
