//! What the cluster is told about all of it: who may register, how soon deleted texts are erased, how
//! long messages are kept.

use axum::Json;

use super::super::{
    error::Refusal,
    request::{Body, Key, Params},
    wire,
};
use crate::service::{Call, Caller};

super::table! {
    get "/v1/admin/settings" => show,
    patch "/v1/admin/settings" => change,
}

/// The settings, for owners and admins.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/settings", tag = "admin", operation_id = "settings",
    responses((status = 200, description = "the settings", body = wire::Settings)),
))]
async fn show(
    call: Call,
    caller: Caller,
    _: Params<wire::Nothing>,
) -> Result<Json<wire::Settings>, Refusal> {
    Ok(Json(call.settings(caller).await?.into()))
}

/// Change settings. Who may register is for owners and admins to say, how soon deleted texts are erased and
/// how long messages are kept for owners.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/admin/settings", tag = "admin", operation_id = "change_settings",
    request_body = wire::ChangeSettings,
    responses((status = 200, description = "the settings as they are now", body = wire::Settings)),
))]
async fn change(
    call: Call,
    caller: Caller,
    key: Key,
    Body(asked): Body<wire::ChangeSettings>,
) -> Result<Json<wire::Settings>, Refusal> {
    Ok(Json(call.change_settings(caller, key.id, asked.into()).await?.into()))
}
