//! User groups.

use axum::{Json, http::StatusCode};
use chat::user_groups::UserGroupView;
use engine::service::{Caller, RequestContext};
use serde::{Deserialize, Serialize};

use crate::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::{Page, Paging},
};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    /// List the user groups by name. A page of large groups may be shorter than `limit`.
    get "/v1/usergroups" => user_groups {
        tag = "account",
        params(Fresh, Paging),
        responses((status = 200, description = "A page of groups", body = Page<UserGroup>)),
    }

    /// Create a user group. No user may have its name. Owners and admins only.
    post "/v1/usergroups" => create_user_group {
        tag = "admin", request_body = NewUserGroup,
        responses((status = 201, description = "The group", body = UserGroup)),
    }

    /// Change a group's members and its bot together. Each needs the permission of its own route.
    patch "/v1/usergroups/{name}" => change_user_group {
        tag = "admin", request_body = ChangeUserGroup,
        params(("name" = schema::Name, Path)),
        responses((status = 200, description = "The group", body = UserGroup)),
    }

    /// Replace a group's members. Owners, admins and the group's bot only.
    put "/v1/usergroups/{name}/members" => set_user_group_members {
        tag = "admin", request_body = SetUserGroupMembers,
        params(("name" = schema::Name, Path)),
        responses((status = 200, description = "The group", body = UserGroup)),
    }

    /// Let one bot replace a group's members. Owners and admins only.
    put "/v1/usergroups/{name}/bot" => set_user_group_bot {
        tag = "admin", request_body = SetUserGroupBot,
        params(("name" = schema::Name, Path)),
        responses((status = 200, description = "The group", body = UserGroup)),
    }

    /// Delete a user group. Owners and admins only.
    delete "/v1/usergroups/{name}" => delete_user_group {
        tag = "admin",
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The group was deleted")),
    }
}

async fn user_groups(
    Reader { call, .. }: Reader,
    Params(params): Params<Paging>,
) -> Result<Json<Page<UserGroup>>, ApiError> {
    let (items, next) = call.user_groups(&params.after.unwrap_or_default(), params.limit)?;
    Ok(Json(Page { items: items.into_iter().map(UserGroup::from).collect(), next }))
}

async fn create_user_group(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<NewUserGroup>,
) -> Result<(StatusCode, Json<UserGroup>), ApiError> {
    let group = call
        .create_user_group(caller, key.id, &params.name, &params.users, params.bot.as_deref())
        .await?;
    Ok((StatusCode::CREATED, Json(group.into())))
}

async fn change_user_group(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<ChangeUserGroup>,
) -> Result<Json<UserGroup>, ApiError> {
    let (users, bot) = (params.users.as_deref(), params.bot.as_deref());
    Ok(Json(call.update_user_group(caller, key.id, &name, users, bot).await?.into()))
}

async fn set_user_group_members(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<SetUserGroupMembers>,
) -> Result<Json<UserGroup>, ApiError> {
    Ok(Json(call.update_user_group(caller, key.id, &name, Some(&params.users), None).await?.into()))
}

async fn set_user_group_bot(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<SetUserGroupBot>,
) -> Result<Json<UserGroup>, ApiError> {
    Ok(Json(call.set_user_group_bot(caller, key.id, &name, params.bot.as_deref()).await?.into()))
}

async fn delete_user_group(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.delete_user_group(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// A new user group.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewUserGroup {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = schema::UserGroupMembers))]
    users: Vec<String>,
    /// The bot that may replace the members.
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    bot: Option<String>,
}

/// Changes to a user group. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeUserGroup {
    #[cfg_attr(test, schema(value_type = Option<schema::UserGroupMembers>))]
    users: Option<Vec<String>>,
    /// The bot that may replace the members; empty for none.
    bot: Option<String>,
}

/// All members of a user group.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetUserGroupMembers {
    #[cfg_attr(test, schema(value_type = schema::UserGroupMembers))]
    users: Vec<String>,
}

/// The bot that may replace a group's members, or null for none.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetUserGroupBot {
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    bot: Option<String>,
}

/// A user group.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct UserGroup {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
    #[cfg_attr(test, schema(value_type = schema::UserGroupMembers))]
    users: Vec<String>,
    /// The bot that may replace the members, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    bot: Option<String>,
}

impl From<UserGroupView> for UserGroup {
    fn from(UserGroupView { name, users, bot }: UserGroupView) -> Self {
        Self { name, users, bot }
    }
}
