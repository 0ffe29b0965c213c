//! Pictures of people, and the team's own emoji.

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

/// Have a picture: a file that one brought, whole and in no message, of type png, jpeg, gif, webp or avif and at most
/// 60 KiB. It is seen by everybody in the team, and is no file any more.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/me/picture", tag = "account", request_body = wire::SetFace,
    responses((status = 200, description = "the account", body = wire::Me)),
))]
async fn set_picture(
    call: Call,
    caller: Caller,
    key: Key,
    Body(asked): Body<wire::SetFace>,
) -> Result<Json<wire::Me>, Refusal> {
    Ok(Json(call.set_picture(caller, key.id, Some(asked.file())).await?.into()))
}

/// Have no picture any more. It is no error when there is none.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/me/picture", tag = "account",
    responses((status = 200, description = "the account", body = wire::Me)),
))]
async fn remove_picture(call: Call, caller: Caller, key: Key) -> Result<Json<wire::Me>, Refusal> {
    Ok(Json(call.set_picture(caller, key.id, None).await?.into()))
}

/// The team's own emoji, by name.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/emoji", tag = "emoji", operation_id = "emoji", params(Fresh),
    responses((status = 200, description = "all of them", body = wire::AllEmoji)),
))]
async fn all(
    Reader { call, .. }: Reader,
    _: Params<wire::Plain>,
) -> Result<Json<wire::AllEmoji>, Refusal> {
    Ok(Json(call.emoji().into()))
}

/// Give the team an emoji, or another picture to one's own. The file is as for a picture of oneself.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/emoji/{name}", tag = "emoji", operation_id = "add_emoji",
    params(("name" = schema::Name, Path)), request_body = wire::SetFace,
    responses((status = 200, description = "the emoji", body = wire::TeamEmoji)),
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

/// Take an emoji away: one's own, or as an admin any. Reactions with it stay.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/emoji/{name}", tag = "emoji", operation_id = "remove_emoji",
    params(("name" = schema::Name, Path)),
    responses((status = 204, description = "it is gone")),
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
