//! The buttons of bots' messages.

use axum::{
    extract::State,
    http::{HeaderMap, StatusCode},
};
use chat::{MessageId, Rejection, bots::layout};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::schema;
use crate::{
    Api,
    auth::{Writer, bearer},
    error::ApiError,
    request::{Body, Key, Segments},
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

    /// Click a button of an ephemeral message that you have received in the last 24 hours.
    ///
    /// This request is not idempotent: a retry is another click, even with the same key.
    post "/v1/ephemeral/clicks" => click_ephemeral {
        tag = "message", request_body = EphemeralClick,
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

async fn click_ephemeral(
    State(api): State<Api>,
    Writer { call, .. }: Writer,
    headers: HeaderMap,
    _: Key,
    Body(EphemeralClick { button }): Body<EphemeralClick>,
) -> Result<StatusCode, ApiError> {
    call.click_ephemeral(bearer(&api, &headers)?.ok_or(Rejection::SessionEnded)?, &button).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The request body of `POST /v1/ephemeral/clicks`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct EphemeralClick {
    /// The button's id.
    button: String,
}

/// A button of a bot's message.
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
    /// The number of cards above the button; absent if all buttons are below the whole message.
    #[serde(skip_serializing_if = "Option::is_none")]
    position: Option<u8>,
}

impl Button {
    pub(crate) fn all(buttons: Vec<(String, layout::Button)>, positions: &[u8]) -> Vec<Self> {
        let numbered = buttons.into_iter().enumerate();
        numbered
            .map(|(number, (id, layout::Button { label, style, confirm, .. }))| Self {
                id,
                label,
                style: style.name(),
                confirm: Some(confirm).filter(|it| !it.is_empty()),
                position: positions.get(number).copied(),
            })
            .collect()
    }

    /// The id of an ephemeral message, if it has one, and its buttons.
    pub(crate) fn of_ephemeral(
        view: &engine::service::ephemeral::EphemeralView,
    ) -> (Option<String>, Vec<Self>) {
        let controls = view.message.controls.as_ref();
        (
            controls.map(|it| it.id.to_string()),
            Self::all(view.buttons.clone(), controls.map_or(&[], |it| &it.positions)),
        )
    }
}
