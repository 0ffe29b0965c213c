//! Avatars and custom emoji.

use axum::{Json, http::StatusCode};

use super::super::{
    auth::Reader,
    error::Refusal,
    request::{Body, Key, Params, Segment},
    wire,
};
#[cfg(test)]
use super::super::{request::Fresh, schema};
use crate::service::{Call, Caller};

super::table! {
    put "/v1/me/picture" => set_picture,
    delete "/v1/me/picture" => remove_picture,
    get "/v1/emoji" => all,
    put "/v1/emoji/{name}" => add,
    delete "/v1/emoji/{name}" => remove,
}

/// Set your avatar.
///
/// The file must be one that you have fully uploaded and not attached to a message: a PNG, JPEG, GIF, WebP or AVIF
/// image of at most 60 KiB. It becomes visible to the whole team and no longer counts as an uploaded file.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/me/picture", tag = "account", request_body = wire::SetFace,
    responses((status = 200, description = "The updated account", body = wire::Me)),
))]
async fn set_picture(
    call: Call,
    caller: Caller,
    key: Key,
    Body(asked): Body<wire::SetFace>,
) -> Result<Json<wire::Me>, Refusal> {
    Ok(Json(call.set_picture(caller, key.id, Some(asked.file())).await?.into()))
}

/// Remove your avatar. Succeeds if you have none.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/me/picture", tag = "account",
    responses((status = 200, description = "The updated account", body = wire::Me)),
))]
async fn remove_picture(call: Call, caller: Caller, key: Key) -> Result<Json<wire::Me>, Refusal> {
    Ok(Json(call.set_picture(caller, key.id, None).await?.into()))
}

/// List custom emoji by name.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/emoji", tag = "emoji", operation_id = "emoji", params(Fresh),
    responses((status = 200, description = "All custom emoji", body = wire::AllEmoji)),
))]
async fn all(
    Reader { call, .. }: Reader,
    _: Params<wire::Plain>,
) -> Result<Json<wire::AllEmoji>, Refusal> {
    Ok(Json(call.emoji().into()))
}

/// Add a custom emoji, or replace the image of one that you added.
///
/// The file must meet the same requirements as an avatar.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/emoji/{name}", tag = "emoji", operation_id = "add_emoji",
    params(("name" = schema::Name, Path)), request_body = wire::SetFace,
    responses((status = 200, description = "The custom emoji", body = wire::TeamEmoji)),
))]
async fn add(
    call: Call,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(asked): Body<wire::SetFace>,
) -> Result<Json<wire::TeamEmoji>, Refusal> {
    Ok(Json(call.add_emoji(caller, key.id, (&name, asked.file())).await?.into()))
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
    call: Call,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, Refusal> {
    call.remove_emoji(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}
