//! Setting up and joining a team: its public status, and invites for existing accounts.

use axum::{Json, http::HeaderMap};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::settings::Registration;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::bearer_text,
    error::ApiError,
    request::{Body, Key, Params, Remote},
};

super::table! {
    /// Get whether the team has an owner, who may register, and how to sign in. Needs no token.
    ///
    /// With an invite as the bearer token, the response also names the team and the inviter.
    get "/v1/setup" => setup {
        tag = "account", security(()), params(SetupQuery),
        responses((status = 200, description = "The setup status", body = Setup)),
    }

    /// Use an invite or the owner token with your existing account.
    ///
    /// An invite adds you to its channels, and counts as used only if you joined one. The unused owner token makes you
    /// an owner.
    post "/v1/me/invites" => accept_invite [guest] {
        tag = "account", request_body = AcceptInvite,
        responses((status = 200, description = "Your role and the invite's channels", body = AcceptedInvite)),
    }
}

async fn setup(
    call: RequestContext,
    headers: HeaderMap,
    Remote(address): Remote,
    Params(SetupQuery { link }): Params<SetupQuery>,
) -> Result<Json<Setup>, ApiError> {
    let setup = call.setup().await?;
    let token = bearer_text(&headers).ok().flatten();
    let check = |kind| match kind {
        LinkKind::Invite => call.check_invite(address, token.unwrap_or_default()),
        LinkKind::Reset => call.check_reset_link(address, token.unwrap_or_default()),
    };
    let link_works = link.map(check).transpose()?;
    let invitation = token.and_then(|token| call.invitation(token));
    Ok(Json(Setup {
        link_works,
        invitation: invitation.map(|it| Invitation {
            team: it.team,
            inviter: it.inviter,
            guest: it.guest.is_some(),
            until: it.guest.and_then(|it| it.until_us).map(rfc3339),
        }),
        has_owner: setup.has_owner,
        email: setup.has_email,
        registration: setup.registration.into(),
        password_login: setup.password_login,
        ldap: setup.ldap_label.map(|label| SsoProvider { label }),
        sso: setup.sso_label.map(|label| SsoProvider { label }),
    }))
}

async fn accept_invite(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<AcceptInvite>,
) -> Result<Json<AcceptedInvite>, ApiError> {
    let accepted = call.accept_invite(caller, key.id, &params.token).await?;
    Ok(Json(AcceptedInvite { role: accepted.role.as_str(), channels: accepted.channels }))
}

/// The query of the setup status.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetupQuery {
    /// Check the bearer token as this kind of link. One that does not work counts as a failed registration.
    #[cfg_attr(test, param(inline))]
    link: Option<LinkKind>,
}

/// `reset` includes the links that claim or rescue an account.
#[derive(Clone, Copy, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum LinkKind {
    Invite,
    Reset,
}

/// The team's setup status.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Setup {
    /// False until the owner token is used.
    has_owner: bool,
    registration: Registration,
    /// False if only owners and unlinked guests can log in with a password.
    password_login: bool,
    /// True if this node can send e-mail; otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    email: bool,
    /// Absent if this node has no single sign-on provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    sso: Option<SsoProvider>,
    /// Absent if this node has no LDAP directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    ldap: Option<SsoProvider>,
    /// Present if the bearer token is an invite that can still be used.
    #[serde(skip_serializing_if = "Option::is_none")]
    invitation: Option<Invitation>,
    /// The result of the check that `link` asks for.
    #[serde(skip_serializing_if = "Option::is_none")]
    link_works: Option<bool>,
}

/// The origin of an invite.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = InviteOrigin))]
struct Invitation {
    /// The team's name, or null if it has none.
    team: Option<String>,
    /// The inviter's display name, or else their username.
    inviter: String,
    /// True if it creates guests; otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    guest: bool,
    /// The end of a guest's access; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    until: Option<String>,
}

/// The single sign-on provider.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct SsoProvider {
    /// Its name, for a "Sign in with" button.
    label: String,
}

/// The request body of `POST /v1/me/invites`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct AcceptInvite {
    /// The token of an invite or the owner token, or the whole link.
    #[cfg_attr(test, schema(value_type = schema::Token))]
    token: String,
}

/// The result of using an invite with an existing account.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct AcceptedInvite {
    #[cfg_attr(test, schema(value_type = schema::Role))]
    role: &'static str,
    /// The invite's channels that you are now in.
    #[cfg_attr(test, schema(value_type = Vec<schema::Label>))]
    channels: Vec<String>,
}
