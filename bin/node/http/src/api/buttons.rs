//! The buttons of bots' messages.

use axum::{
    extract::State,
    http::{HeaderMap, StatusCode},
};
use chat::{MessageId, Rejection, bots::layout};
use serde::Serialize;

#[cfg(test)]
use crate::schema;
use crate::{
    Api,
    auth::{Writer, bearer},
    error::ApiError,
    request::{Key, Segments},
    wire::parse_id,
};

super::table! {
    /// Click a button, in a conversation that you can write to. Its bot learns who clicked.
    ///
    /// This request is not idempotent: a retry is another click, even with the same key.
    post "/v1/messages/{id}/buttons/{button}" => click {
        tag = "message",
        params(("id" = schema::DecimalId, Path), ("button" = String, Path, description = "The button's id")),
        responses((status = 204, description = "The bot has acknowledged the click")),
    }
}

async fn click(
    State(api): State<Api>,
    Writer { call, .. }: Writer,
    headers: HeaderMap,
    _: Key,
    Segments(id, button): Segments,
) -> Result<StatusCode, ApiError> {
    let token = bearer(&api, &headers)?.ok_or(Rejection::SessionEnded)?;
    call.click(token, MessageId(parse_id(&id).ok_or(Rejection::NoSuchMessage)?), &button).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// A button below a bot's message.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Button {
    /// It changes when the bot updates the message.
    id: String,
    /// One line of plain text.
    label: String,
    /// `primary` or `danger`; absent for an ordinary button.
    #[serde(skip_serializing_if = "Option::is_none")]
    style: Option<&'static str>,
    /// A question in plain text, which the user must confirm before the client sends the click.
    #[serde(skip_serializing_if = "Option::is_none")]
    confirm: Option<String>,
}

impl From<(String, layout::Button)> for Button {
    fn from((id, layout::Button { label, style, confirm, .. }): (String, layout::Button)) -> Self {
        Self { id, label, style: style.name(), confirm: Some(confirm).filter(|it| !it.is_empty()) }
    }
}
