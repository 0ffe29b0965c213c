//! The current presence of users. Changes are delivered on the WebSocket.

use axum::Json;
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{auth::Reader, error::ApiError, request::Params, wire::Page};

super::table! {
    /// Get whether users are online, away or offline.
    ///
    /// Presence is not in the log, so it is always the current one. Unknown names are omitted.
    get "/v1/presence" => presence [guest] {
        tag = "account", params(Fresh, PresenceQuery),
        responses((status = 200, description = "The users, in the given order", body = Page<UserPresence>)),
    }
}

async fn presence(
    Reader { caller, call }: Reader,
    Params(params): Params<PresenceQuery>,
) -> Result<Json<Page<UserPresence>>, ApiError> {
    let names: Vec<&str> = params.users.split(',').collect();
    let users = call.presence(caller, &names)?.into_iter();
    let items = users.map(|(name, presence)| UserPresence { name, presence: presence.as_str() });
    Ok(Json(Page { items: items.collect(), next: None }))
}

/// Query parameters for presence.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct PresenceQuery {
    /// Up to 500 usernames, separated by commas.
    users: String,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// A user's presence.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct UserPresence {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
    /// `online`, `away` or `offline`.
    presence: &'static str,
}
