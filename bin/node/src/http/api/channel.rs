//! Channels and group DMs: creation, listing, membership and moderators.

use axum::{Json, http::StatusCode};

use super::super::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Segment, Segments},
    wire,
};
#[cfg(test)]
use super::super::{request::Fresh, schema};
use crate::service::{Caller, RequestContext};

super::table! {
    post "/v1/groups" => open_group,
    get "/v1/channels" => list,
    post "/v1/channels" => create,
    get "/v1/channels/{name}" => get_channel,
    patch "/v1/channels/{name}" => change,
    delete "/v1/channels/{name}" => delete_channel,
    post "/v1/channels/{name}/join" => join,
    post "/v1/channels/{name}/leave" => leave,
    get "/v1/channels/{name}/members" => members,
    delete "/v1/channels/{name}/members/{user}" => remove_member,
    put "/v1/channels/{name}/runners/{user}" => add_moderator,
    delete "/v1/channels/{name}/runners/{user}" => remove_moderator,
    post "/v1/channels/{name}/invites" => invite,
}

/// Create a channel. You become its first member.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/channels", tag = "channel",
    request_body = wire::CreateChannel,
    responses((status = 201, description = "The new channel", body = wire::Channel)),
))]
async fn create(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<wire::CreateChannel>,
) -> Result<(StatusCode, Json<wire::Channel>), ApiError> {
    let wire::CreateChannel { name, private, topic } = params;
    let channel = call.create_channel(caller, key.id, (&name, &topic, private)).await?;
    Ok((StatusCode::CREATED, Json(channel.into())))
}

/// List channels by name: all public channels, and the private channels you belong to.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/channels", tag = "channel", operation_id = "channels",
    params(Fresh, wire::Listing),
    responses((status = 200, description = "A page of channels", body = wire::Page<wire::Channel>)),
))]
async fn list(
    Reader { caller, call }: Reader,
    Params(params): Params<wire::Listing>,
) -> Result<Json<wire::Page<wire::Channel>>, ApiError> {
    let page = call.channels(caller, params.pattern(), params.after.as_deref(), params.limit)?;
    let items = page.items.into_iter().map(wire::Channel::from).collect();
    Ok(Json(wire::Page { items, next: page.next }))
}

/// Get a channel.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/channels/{name}", tag = "channel", operation_id = "channel",
    params(("name" = schema::Name, Path), Fresh),
    responses((status = 200, description = "The channel", body = wire::Channel)),
))]
async fn get_channel(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    _: Params<wire::ReadQuery>,
) -> Result<Json<wire::Channel>, ApiError> {
    Ok(Json(call.channel(caller, &name)?.into()))
}

/// Join a channel.
///
/// Members can read the whole history. Joining a channel you are already in succeeds.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/channels/{name}/join", tag = "channel",
    params(("name" = schema::Name, Path)),
    responses((status = 200, description = "The channel", body = wire::Channel)),
))]
async fn join(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<Json<wire::Channel>, ApiError> {
    Ok(Json(call.join(caller, key.id, &name).await?.into()))
}

/// Leave a channel. A private channel is deleted when its last member leaves.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/channels/{name}/leave", tag = "channel",
    params(("name" = schema::Name, Path)),
    responses((status = 204, description = "You left the channel")),
))]
async fn leave(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.leave(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the members of a channel.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/channels/{name}/members", tag = "channel",
    params(("name" = schema::Name, Path), Fresh, wire::Paging),
    responses((status = 200, description = "A page of members", body = wire::Page<wire::MemberItem>)),
))]
async fn members(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(params): Params<wire::Paging>,
) -> Result<Json<wire::Page<wire::MemberItem>>, ApiError> {
    Ok(Json(call.members(caller, &name, params.after.as_deref(), params.limit)?.into()))
}

/// Add a user to a channel.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/channels/{name}/invites", tag = "channel",
    params(("name" = schema::Name, Path)),
    request_body = wire::Invite,
    responses((status = 204, description = "The user is a member")),
))]
async fn invite(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<wire::Invite>,
) -> Result<StatusCode, ApiError> {
    call.invite(caller, key.id, (&name, &params.user)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Update a channel: rename it, set its topic, archive or unarchive it, or make it a default channel for new users.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/channels/{name}", tag = "channel", operation_id = "change_channel",
    params(("name" = schema::Name, Path)),
    request_body = wire::ChangeChannel,
    responses((status = 200, description = "The updated channel", body = wire::Channel)),
))]
async fn change(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<wire::ChangeChannel>,
) -> Result<Json<wire::Channel>, ApiError> {
    Ok(Json(call.change_channel(caller, key.id, (&name, params.into())).await?.into()))
}

/// Permanently delete a channel with its messages and files.
///
/// Owners only. To delete a private channel, the owner must be a member.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/channels/{name}", tag = "channel",
    params(("name" = schema::Name, Path)),
    responses((status = 204, description = "The channel was deleted and its name can be reused")),
))]
async fn delete_channel(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.delete_channel(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a user from a channel.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/channels/{name}/members/{user}", tag = "channel",
    params(("name" = schema::Name, Path), ("user" = schema::Name, Path)),
    responses((status = 204, description = "The user is no longer a member")),
))]
async fn remove_member(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(name, user): Segments,
) -> Result<StatusCode, ApiError> {
    call.remove_member(caller, key.id, (&name, &user)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Make a member a channel moderator.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/channels/{name}/runners/{user}", tag = "channel", operation_id = "add_runner",
    params(("name" = schema::Name, Path), ("user" = schema::Name, Path)),
    responses((status = 204, description = "The user is a moderator")),
))]
async fn add_moderator(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(name, user): Segments,
) -> Result<StatusCode, ApiError> {
    call.set_runner(caller, key.id, (&name, &user, true)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a member's channel moderator role.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/channels/{name}/runners/{user}", tag = "channel", operation_id = "remove_runner",
    params(("name" = schema::Name, Path), ("user" = schema::Name, Path)),
    responses((status = 204, description = "The user is a regular member")),
))]
async fn remove_moderator(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(name, user): Segments,
) -> Result<StatusCode, ApiError> {
    call.set_runner(caller, key.id, (&name, &user, false)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Open a group DM.
///
/// Returns the private channel of exactly these users and you, creating it if necessary.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/groups", tag = "channel", request_body = wire::OpenGroup,
    responses((status = 200, description = "The group DM", body = wire::Channel)),
))]
async fn open_group(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<wire::OpenGroup>,
) -> Result<Json<wire::Channel>, ApiError> {
    Ok(Json(call.open_group(caller, key.id, &params.users).await?.into()))
}
