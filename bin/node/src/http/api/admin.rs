//! Team administration: invites, roles, password resets, usage and the audit log.

use axum::{Json, http::StatusCode};
use chat::{InviteId, Rejection};

#[cfg(test)]
use super::super::schema;
use super::super::{
    cookie::{CookiePolicy, SetCookie},
    error::ApiError,
    request::{Body, Key, Params, Remote, Segment},
    wire,
};
use crate::service::{Caller, RequestContext};

super::table! {
    post "/v1/admin/invites" => invite,
    get "/v1/admin/invites" => invites,
    delete "/v1/admin/invites/{id}" => revoke,
    patch "/v1/admin/users/{name}" => change_user,
    post "/v1/admin/users/{name}/reset" => open_reset,
    delete "/v1/admin/users/{name}/reset" => revoke_reset,
    get "/v1/admin/audit" => audit,
    get "/v1/admin/usage" => usage,
    post "/v1/reset" => reset,
}

/// Create an invite link. Owners and admins only.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/invites", tag = "admin", operation_id = "make_invite",
    request_body = wire::NewInvite,
    responses((status = 201, description = "The invite and its link", body = wire::Invitation)),
))]
async fn invite(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<wire::NewInvite>,
) -> Result<(StatusCode, Json<wire::Invitation>), ApiError> {
    let (invite, link) = call.make_invite(caller, key.id, params.into()).await?;
    Ok((StatusCode::CREATED, Json(wire::Invitation::of(invite, Some(link)))))
}

/// List active invites, newest first. Owners and admins only.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/invites", tag = "admin", operation_id = "invites",
    responses((status = 200, description = "All active invites", body = wire::Page<wire::Invitation>)),
))]
async fn invites(
    call: RequestContext,
    caller: Caller,
    _: Params<wire::EmptyQuery>,
) -> Result<Json<wire::Page<wire::Invitation>>, ApiError> {
    let invites = call.invites(caller).await?.into_iter();
    let items = invites.map(|invite| wire::Invitation::of(invite, None)).collect();
    Ok(Json(wire::Page { items, next: None }))
}

/// Revoke an invite.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/admin/invites/{id}", tag = "admin",
    params(("id" = schema::DecimalId, Path, description = "The invite id")),
    responses((status = 204, description = "The invite was revoked")),
))]
async fn revoke(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let invite = wire::parse_id(&id).ok_or(Rejection::NoSuchInvite)?;
    call.revoke_invite(caller, key.id, InviteId(invite)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Change a user's role, or suspend or unsuspend the user.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/admin/users/{name}", tag = "admin", request_body = wire::ChangeUser,
    params(("name" = schema::Name, Path)),
    responses((status = 200, description = "The updated user", body = wire::UserItem)),
))]
async fn change_user(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<wire::ChangeUser>,
) -> Result<Json<wire::UserItem>, ApiError> {
    Ok(Json(call.change_user(caller, key.id, (&name, params.into())).await?.into()))
}

/// Create a password-reset link for a user. The link works once and expires after a day.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/admin/users/{name}/reset", tag = "admin",
    params(("name" = schema::Name, Path)),
    responses((status = 201, description = "The link", body = wire::Link)),
))]
async fn open_reset(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<(StatusCode, Json<wire::Link>), ApiError> {
    Ok((StatusCode::CREATED, Json(call.open_reset(caller, key.id, &name).await?.into())))
}

/// Revoke an account's unused password-reset link.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/admin/users/{name}/reset", tag = "admin",
    params(("name" = schema::Name, Path)),
    responses((status = 204, description = "The link was revoked")),
))]
async fn revoke_reset(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.revoke_reset(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Set a new password with a password-reset link, and log in. All other sessions of the account end.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/reset", tag = "account", security(()), request_body = wire::Reset,
    responses((status = 200, description = "The account and its session token", body = wire::LoginResponse)),
))]
async fn reset(
    call: RequestContext,
    key: Key,
    cookies: CookiePolicy,
    Remote(address): Remote,
    Body(params): Body<wire::Reset>,
) -> Result<(SetCookie, Json<wire::LoginResponse>), ApiError> {
    let wire::Reset { token, new_password } = params;
    let opened = call.reset_password(key.id, address, (&token, new_password)).await?;
    let cookie = cookies.set_cookie(&opened.token, opened.lasts_us);
    Ok((cookie, Json(wire::LoginResponse::of(opened, true))))
}

/// Get the team's usage of each quota. Owners and admins only.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/usage", tag = "admin",
    responses((status = 200, description = "The usage of all quotas", body = wire::Page<wire::Usage>)),
))]
async fn usage(
    call: RequestContext,
    caller: Caller,
    _: Params<wire::EmptyQuery>,
) -> Result<Json<wire::Page<wire::Usage>>, ApiError> {
    let items = call.usage(caller).await?.into_iter().map(wire::Usage::from).collect();
    Ok(Json(wire::Page { items, next: None }))
}

/// List the audit log of owner and admin actions, newest first.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/admin/audit", tag = "admin", params(wire::AuditQuery),
    responses((status = 200, description = "A page of audit log entries", body = wire::Page<wire::AuditEntry>)),
))]
async fn audit(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<wire::AuditQuery>,
) -> Result<Json<wire::Page<wire::AuditEntry>>, ApiError> {
    let before = params.before.map(|id| id.0);
    let (items, next) = call.audit_log(caller, before, params.limit).await?;
    let items = items.into_iter().map(wire::AuditEntry::from).collect();
    Ok(Json(wire::Page { items, next: next.map(|index| index.to_string()) }))
}
