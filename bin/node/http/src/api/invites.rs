//! Invite links.

use axum::{Json, http::StatusCode};
use chat::{InviteId, InviteView, Rejection, email::Delivery, guests::GuestTerms};
use engine::{
    clock::utc::rfc3339,
    service,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::problems::Problem;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::{EmptyQuery, Page, parse_id, parse_time},
};

super::table! {
    /// Create an invite link. Owners and admins only.
    post "/v1/admin/invites" => invite {
        tag = "admin", operation_id = "make_invite",
        request_body = NewInvite,
        responses((status = 201, description = "The invite and its link", body = Invitation)),
    }

    /// List active invites, newest first. Owners and admins only.
    get "/v1/admin/invites" => invites {
        tag = "admin", operation_id = "invites",
        responses((status = 200, description = "All active invites", body = Page<Invitation>)),
    }

    /// Revoke an invite.
    delete "/v1/admin/invites/{id}" => revoke {
        tag = "admin",
        params(("id" = schema::DecimalId, Path, description = "The invite id")),
        responses((status = 204, description = "The invite was revoked")),
    }
}

async fn invite(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<NewInvite>,
) -> Result<(StatusCode, Json<Invitation>), ApiError> {
    let (invite, link) = call.create_invite(caller, key.id, params.try_into()?).await?;
    Ok((StatusCode::CREATED, Json(Invitation::of(invite, Some(link)))))
}

async fn invites(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<Page<Invitation>>, ApiError> {
    let invites = call.invites(caller).await?.into_iter();
    let items = invites.map(|invite| {
        let (email, delivery) =
            call.invite_mail(invite.id).map(|(email, it)| (email, delivery_name(it))).unzip();
        Invitation {
            email,
            delivery,
            delivery_error: call.invite_mail_failure(invite.id),
            ..Invitation::of(invite, None)
        }
    });
    let items = items.collect();
    Ok(Json(Page { items, next: None }))
}

async fn revoke(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let invite = parse_id(&id).ok_or(Rejection::NoSuchInvite)?;
    call.revoke_invite(caller, key.id, InviteId(invite)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The request body of `POST /v1/admin/invites`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewInvite {
    /// The maximum number of registrations, from 1 to 10000. Default: 1.
    #[cfg_attr(test, schema(value_type = Option<schema::InviteUses>))]
    uses: Option<u32>,
    /// The lifetime in seconds. Default: one week.
    #[cfg_attr(test, schema(value_type = Option<schema::InviteLifetime>))]
    expires_in: Option<u64>,
    /// The channels that the new users join automatically.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = schema::InviteChannels))]
    channels: Vec<String>,
    /// Whether the new users are guests, who see only their own conversations. Requires `channels`.
    #[serde(default)]
    guest: bool,
    /// The end of the guests' access, within a year. By default there is none.
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    until: Option<String>,
}

/// An invite. Its token and link are returned only once, when it is created.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Invitation {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Token>))]
    token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
    #[cfg_attr(test, schema(value_type = schema::Name))]
    by: String,
    uses: u32,
    used: u32,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    expires: String,
    #[cfg_attr(test, schema(value_type = Vec<schema::Name>))]
    channels: Vec<String>,
    /// True if it creates guests; otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    guest: bool,
    /// The end of a guest's access; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    until: Option<String>,
    /// The address to which its link is mailed; absent if it is not.
    #[serde(skip_serializing_if = "Option::is_none")]
    email: Option<String>,
    /// The progress of that mail: `waiting`, `sent`, or `refused` by the relay.
    #[serde(skip_serializing_if = "Option::is_none")]
    delivery: Option<&'static str>,
    /// The reason why the relay has not accepted that mail.
    #[serde(skip_serializing_if = "Option::is_none")]
    delivery_error: Option<String>,
    /// The reason why nobody can join with it for now.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<Problem>,
}

impl TryFrom<NewInvite> for service::NewInvite {
    type Error = ApiError;

    fn try_from(
        NewInvite { uses, expires_in, channels, guest, until }: NewInvite,
    ) -> Result<Self, ApiError> {
        Ok(Self {
            uses,
            lifetime_s: expires_in,
            channels,
            guest: guest_terms(guest, until.as_deref())?,
        })
    }
}

/// Parses the fields `guest` and `until`.
pub(super) fn guest_terms(
    is_guest: bool,
    until: Option<&str>,
) -> Result<Option<GuestTerms>, ApiError> {
    let until_us = until.map(|it| parse_time("until", it)).transpose()?;
    if until_us.is_some() && !is_guest {
        return Err(Rejection::NotAGuest.into());
    }
    Ok(is_guest.then_some(GuestTerms { until_us }))
}

const fn delivery_name(delivery: Delivery) -> &'static str {
    match delivery {
        Delivery::Waiting => "waiting",
        Delivery::Sent => "sent",
        Delivery::Refused => "refused",
    }
}

impl Invitation {
    pub(crate) fn of(invite: InviteView, link: Option<service::Link>) -> Self {
        let (token, link) = link.map(|link| (link.token, link.url)).unzip();
        Self {
            id: invite.id.to_string(),
            token,
            link,
            by: invite.by,
            uses: invite.uses,
            used: invite.used,
            expires: rfc3339(invite.expires_us),
            channels: invite.channels,
            guest: invite.guest.is_some(),
            until: invite.guest.and_then(|it| it.until_us).map(rfc3339),
            email: None,
            delivery: None,
            delivery_error: None,
            problem: invite.problem.map(Into::into),
        }
    }
}
