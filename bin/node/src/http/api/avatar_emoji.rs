//! Avatars and custom emoji.

use axum::{Json, http::StatusCode};

use super::super::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire,
};
#[cfg(test)]
use super::super::{request::Fresh, schema};
use crate::service::{Caller, RequestContext};

super::table! {
    put "/v1/me/picture" => set_avatar,
    delete "/v1/me/picture" => remove_avatar,
    get "/v1/emoji" => list_emoji,
    put "/v1/emoji/{name}" => add,
    delete "/v1/emoji/{name}" => remove,
}

/// Set your avatar.
///
/// The file must be one that you have fully uploaded and not attached to a message: a PNG, JPEG, GIF, WebP or AVIF
/// image of at most 60 KiB. It becomes visible to the whole team and no longer counts as an uploaded file.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/me/picture", tag = "account", operation_id = "set_picture", request_body = wire::SetImage,
    responses((status = 200, description = "The updated account", body = wire::Me)),
))]
async fn set_avatar(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<wire::SetImage>,
) -> Result<Json<wire::Me>, ApiError> {
    Ok(Json(call.set_picture(caller, key.id, Some(params.file())).await?.into()))
}

/// Remove your avatar. Succeeds if you have none.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/me/picture", tag = "account", operation_id = "remove_picture",
    responses((status = 200, description = "The updated account", body = wire::Me)),
))]
async fn remove_avatar(
    call: RequestContext,
    caller: Caller,
    key: Key,
) -> Result<Json<wire::Me>, ApiError> {
    Ok(Json(call.set_picture(caller, key.id, None).await?.into()))
}

/// List custom emoji by name.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/emoji", tag = "emoji", operation_id = "emoji", params(Fresh),
    responses((status = 200, description = "All custom emoji", body = wire::AllEmoji)),
))]
async fn list_emoji(
    Reader { call, .. }: Reader,
    _: Params<wire::ReadQuery>,
) -> Result<Json<wire::AllEmoji>, ApiError> {
    Ok(Json(call.emoji().into()))
}

/// Add a custom emoji, or replace the image of one that you added.
///
/// The file must meet the same requirements as an avatar.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/emoji/{name}", tag = "emoji", operation_id = "add_emoji",
    params(("name" = schema::Name, Path)), request_body = wire::SetImage,
    responses((status = 200, description = "The custom emoji", body = wire::TeamEmoji)),
))]
async fn add(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<wire::SetImage>,
) -> Result<Json<wire::TeamEmoji>, ApiError> {
    Ok(Json(call.add_emoji(caller, key.id, (&name, params.file())).await?.into()))
}

/// Remove a custom emoji.
///
/// You can remove your own; admins can remove any. Existing reactions are kept.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/emoji/{name}", tag = "emoji", operation_id = "remove_emoji",
    params(("name" = schema::Name, Path)),
    responses((status = 204, description = "The emoji was removed")),
))]
async fn remove(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.remove_emoji(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}
