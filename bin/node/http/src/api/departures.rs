//! Leaving a channel, and removing others from it.

use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use engine::service::{self, Caller, RequestContext};
use serde::{Deserialize, Serialize};

use super::undo::PendingAction;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Key, OptionalBody, Segment, Segments},
};

super::table! {
    /// Leave a channel.
    ///
    /// A private channel is deleted when its last member leaves. That member or an owner can undo this during the team's
    /// undo period.
    post "/v1/channels/{name}/leave" => leave [guest] {
        tag = "channel",
        params(("name" = schema::Name, Path)),
        request_body = ReportRequest,
        responses(
            (status = 200, description = "You left the channel, and asked for a report", body = Departure),
            (status = 204, description = "You left the channel"),
        ),
    }

    /// Remove a user from a channel.
    ///
    /// Removing another person from a private channel also takes that channel off all existing invites.
    delete "/v1/channels/{name}/members/{user}" => remove_member {
        tag = "channel",
        params(("name" = schema::Name, Path), ("user" = schema::Name, Path)),
        request_body = ReportRequest,
        responses(
            (status = 200, description = "The user is no longer a member, and you asked for a report", body = Departure),
            (status = 204, description = "The user is no longer a member"),
        ),
    }
}

async fn leave(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    OptionalBody(request): OptionalBody<ReportRequest>,
) -> Result<Response, ApiError> {
    Ok(request.respond(call.leave(caller, key.id, &name).await?))
}

async fn remove_member(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(name, user): Segments,
    OptionalBody(request): OptionalBody<ReportRequest>,
) -> Result<Response, ApiError> {
    Ok(request.respond(call.remove_member(caller, key.id, &name, &user).await?))
}

/// The optional body of a request that ends a membership.
#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ReportRequest {
    /// Respond with 200 and the other effects of the request.
    #[serde(default)]
    report: bool,
}

impl ReportRequest {
    fn respond(&self, departure: service::Departure) -> Response {
        if !self.report {
            return StatusCode::NO_CONTENT.into_response();
        }
        let service::Departure { is_channel_deleted, pending, invites_changed } = departure;
        let pending =
            pending.map(|(view, erase_within_us)| PendingAction::new(view, erase_within_us));
        Json(Departure { channel_deleted: is_channel_deleted, pending, invites_changed })
            .into_response()
    }
}

/// The effects of a departure, besides the end of the membership.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Departure {
    /// Whether the channel was deleted, because it is private and has lost its last member.
    channel_deleted: bool,
    /// That deletion, during its undo period.
    #[serde(skip_serializing_if = "Option::is_none")]
    pending: Option<PendingAction>,
    /// The number of invites that no longer add people to the channel.
    invites_changed: u32,
}
