//! Setting and removing avatars. Custom emoji use the same request body.

use axum::Json;
use chat::FileId;
use engine::service::{Caller, RequestContext};
use serde::Deserialize;

use super::accounts::Me;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key},
    wire::Id,
};

super::table! {
    /// Set your avatar.
    ///
    /// The file must be one that you have fully uploaded and not attached to a message: a PNG, JPEG, GIF, WebP or AVIF
    /// image of at most 60 KiB. It becomes visible to the whole team and no longer counts as an uploaded file.
    put "/v1/me/picture" => set_avatar [guest] {
        tag = "account", operation_id = "set_picture", request_body = SetImage,
        responses((status = 200, description = "The updated account", body = Me)),
    }

    /// Remove your avatar. Succeeds if you have none.
    delete "/v1/me/picture" => remove_avatar [guest] {
        tag = "account", operation_id = "remove_picture",
        responses((status = 200, description = "The updated account", body = Me)),
    }
}

async fn set_avatar(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<SetImage>,
) -> Result<Json<Me>, ApiError> {
    Ok(Json(Me::of(call.set_avatar(caller, key.id, Some(params.file())).await?, &call)))
}

async fn remove_avatar(
    call: RequestContext,
    caller: Caller,
    key: Key,
) -> Result<Json<Me>, ApiError> {
    Ok(Json(Me::of(call.set_avatar(caller, key.id, None).await?, &call)))
}

/// The image for an avatar or custom emoji: a file that you uploaded and have not attached to a message.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, schema(as = SetFace))]
pub(crate) struct SetImage {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    file: Id,
}

impl SetImage {
    pub(crate) const fn file(&self) -> FileId {
        FileId(self.file.0)
    }
}
