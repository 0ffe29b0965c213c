//! Custom emoji.

use axum::{Json, http::StatusCode};
use chat::EmojiView;
use engine::service::{Caller, RequestContext};
use serde::Serialize;

use super::avatars::SetImage;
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
    /// List custom emoji by name.
    get "/v1/emoji" => list_emoji [guest] {
        tag = "emoji", operation_id = "emoji", params(Fresh),
        responses((status = 200, description = "All custom emoji", body = AllEmoji)),
    }

    /// Add a custom emoji, or replace the image of one that you added.
    ///
    /// The file must meet the same requirements as an avatar.
    put "/v1/emoji/{name}" => add {
        tag = "emoji", operation_id = "add_emoji",
        params(("name" = schema::Name, Path)), request_body = SetImage,
        responses((status = 200, description = "The custom emoji", body = TeamEmoji)),
    }

    /// Remove a custom emoji.
    ///
    /// You can remove your own; admins can remove any. Existing reactions are kept.
    delete "/v1/emoji/{name}" => remove {
        tag = "emoji", operation_id = "remove_emoji",
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The emoji was removed")),
    }
}

async fn list_emoji(
    Reader { call, caller }: Reader,
    _: Params<ReadQuery>,
) -> Result<Json<AllEmoji>, ApiError> {
    Ok(Json(call.emoji(caller).into()))
}

async fn add(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<SetImage>,
) -> Result<Json<TeamEmoji>, ApiError> {
    Ok(Json(call.add_emoji(caller, key.id, &name, params.file()).await?.into()))
}

async fn remove(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.remove_emoji(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// All custom emoji.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct AllEmoji {
    items: Vec<TeamEmoji>,
}

/// A custom emoji.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TeamEmoji {
    /// The name, written as `:name:` in messages and reactions.
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
    /// The file id of the image.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    file: String,
    /// The user who added it; empty if you are a guest and do not know them.
    by: String,
}

impl From<Vec<EmojiView>> for AllEmoji {
    fn from(all: Vec<EmojiView>) -> Self {
        Self { items: all.into_iter().map(TeamEmoji::from).collect() }
    }
}

impl From<EmojiView> for TeamEmoji {
    fn from(EmojiView { name, file, by }: EmojiView) -> Self {
        Self { name, file: file.to_string(), by }
    }
}
