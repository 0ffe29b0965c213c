//! Link previews.

use axum::Json;
use chat::link_previews::{self, PreviewScope};
use engine::service::{Caller, RequestContext};
use serde::{Deserialize, Serialize};

use super::messages::{Message, message_id};
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Key, Segment},
};

super::table! {
    /// Remove the link previews of one of your messages. An edit does not bring them back.
    delete "/v1/messages/{id}/previews" => remove_previews [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 200, description = "The updated message", body = Message)),
    }
}

async fn remove_previews(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<Message>, ApiError> {
    Ok(Json(call.remove_previews(caller, key.id, message_id(&id)?).await?.into()))
}

/// The preview of a link. Its texts come from the linked site, and are plain text.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct LinkPreview {
    url: String,
    title: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    site: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<String>,
    /// The URL path of the cluster's copy of the image.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::FilePath>))]
    image: Option<String>,
}

impl From<link_previews::LinkPreview> for LinkPreview {
    fn from(preview: link_previews::LinkPreview) -> Self {
        let [site, description] =
            [preview.site, preview.description].map(|it| (!it.is_empty()).then_some(it));
        let image = preview.image.map(|file| format!("/v1/files/{file}"));
        Self { url: preview.url, title: preview.title, site, description, image }
    }
}

/// The conversations whose links get previews: none, public channels, or all.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub(crate) enum LinkPreviews {
    Off,
    Public,
    All,
}

impl From<PreviewScope> for LinkPreviews {
    fn from(scope: PreviewScope) -> Self {
        match scope {
            PreviewScope::Off => Self::Off,
            PreviewScope::Public => Self::Public,
            PreviewScope::All => Self::All,
        }
    }
}

impl From<LinkPreviews> for PreviewScope {
    fn from(scope: LinkPreviews) -> Self {
        match scope {
            LinkPreviews::Off => Self::Off,
            LinkPreviews::Public => Self::Public,
            LinkPreviews::All => Self::All,
        }
    }
}
