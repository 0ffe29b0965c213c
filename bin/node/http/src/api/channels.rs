//! Channels and group DMs: creation, listing, membership and moderators.

use axum::{Json, http::StatusCode};
use chat::{AccountView, ChannelView, MemberPage};
use engine::{
    clock::utc::rfc3339,
    service,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::{settings::RetentionParam, users::UserItem};
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, OptionalBody, Params, Segment, Segments},
    wire::{Listing, Page, Paging, ReadQuery, is_false, parse_id},
};

super::table! {
    /// Open a group DM.
    ///
    /// Returns the private channel of exactly these users and you, creating it if necessary.
    post "/v1/groups" => open_group {
        tag = "channel", request_body = OpenGroup,
        responses((status = 200, description = "The group DM", body = Channel)),
    }

    /// List channels by name: all public channels, and the private channels you belong to.
    get "/v1/channels" => list [guest, socket, gzip] {
        tag = "channel", operation_id = "channels",
        params(Fresh, Listing),
        responses((status = 200, description = "A page of channels", body = Page<Channel>)),
    }

    /// Create a channel. You become its first member.
    post "/v1/channels" => create {
        tag = "channel",
        request_body = CreateChannel,
        responses((status = 201, description = "The new channel", body = Channel)),
    }

    /// Derive a channel name from a title in any script.
    ///
    /// The name gets a number if a channel with another title has it.
    get "/v1/channel-name" => derive_name {
        tag = "channel", params(TitleQuery),
        responses((status = 200, description = "A valid name", body = DerivedName)),
    }

    /// Get a channel.
    get "/v1/channels/{name}" => get_channel [guest, socket] {
        tag = "channel", operation_id = "channel",
        params(("name" = schema::Name, Path), Fresh),
        responses((status = 200, description = "The channel", body = Channel)),
    }

    /// Update a channel: rename it, set its title or topic, archive or unarchive it, or make it a default channel.
    patch "/v1/channels/{name}" => change {
        tag = "channel", operation_id = "change_channel",
        params(("name" = schema::Name, Path)),
        request_body = ChangeChannel,
        responses((status = 200, description = "The updated channel", body = Channel)),
    }

    /// Delete a channel with its messages and files.
    ///
    /// Owners only. To delete a private channel, the owner must be a member. The deletion is permanent once the team's
    /// undo period has ended.
    delete "/v1/channels/{name}" => delete_channel {
        tag = "channel", request_body = ShownChannel,
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The channel was deleted and its name can be reused")),
    }

    /// Make a public channel private, permanently.
    ///
    /// Only an owner who is a member may. Bots whose manager is not a member leave. A default channel is refused with
    /// `default_channel`, and one with a pending action with `undo_pending`. Succeeds if the channel is already private.
    /// The channel is also removed from all invites.
    post "/v1/channels/{name}/private" => make_private {
        tag = "channel", request_body = ShownChannel,
        params(("name" = schema::Name, Path)),
        responses((status = 200, description = "The channel", body = Channel)),
    }

    /// Join a channel.
    ///
    /// Members can read the whole history. Joining a channel you are already in succeeds.
    post "/v1/channels/{name}/join" => join {
        tag = "channel",
        params(("name" = schema::Name, Path)),
        responses((status = 200, description = "The channel", body = Channel)),
    }

    /// List the members of a channel.
    get "/v1/channels/{name}/members" => members [guest, gzip] {
        tag = "channel",
        params(("name" = schema::Name, Path), Fresh, Paging),
        responses((status = 200, description = "A page of members", body = Page<MemberItem>)),
    }

    /// Make a member a channel moderator.
    put "/v1/channels/{name}/runners/{user}" => add_moderator {
        tag = "channel", operation_id = "add_runner",
        params(("name" = schema::Name, Path), ("user" = schema::Name, Path)),
        responses((status = 204, description = "The user is a moderator")),
    }

    /// Remove a member's channel moderator role.
    delete "/v1/channels/{name}/runners/{user}" => remove_moderator {
        tag = "channel", operation_id = "remove_runner",
        params(("name" = schema::Name, Path), ("user" = schema::Name, Path)),
        responses((status = 204, description = "The user is a regular member")),
    }

    /// Add a user to a channel.
    post "/v1/channels/{name}/invites" => invite {
        tag = "channel",
        params(("name" = schema::Name, Path)),
        request_body = Invite,
        responses((status = 204, description = "The user is a member")),
    }
}

async fn create(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<CreateChannel>,
) -> Result<(StatusCode, Json<Channel>), ApiError> {
    let CreateChannel { name, title, private, topic } = &params;
    let channel = service::NewChannel { name, title, topic, private: *private };
    let channel = call.create_channel(caller, key.id, channel).await?;
    Ok((StatusCode::CREATED, Json(channel.into())))
}

async fn derive_name(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<TitleQuery>,
) -> Result<Json<DerivedName>, ApiError> {
    Ok(Json(DerivedName { name: call.channel_name_for(caller, &params.title)? }))
}

async fn list(
    Reader { caller, call }: Reader,
    Params(params): Params<Listing>,
) -> Result<Json<Page<Channel>>, ApiError> {
    let page = call.channels(caller, params.pattern(), params.after.as_deref(), params.limit)?;
    let items = page.items.into_iter().map(Channel::from).collect();
    Ok(Json(Page { items, next: page.next }))
}

async fn get_channel(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    _: Params<ReadQuery>,
) -> Result<Json<Channel>, ApiError> {
    Ok(Json(call.channel(caller, &name)?.into()))
}

async fn join(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<Json<Channel>, ApiError> {
    Ok(Json(call.join(caller, key.id, &name).await?.into()))
}

async fn members(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(params): Params<Paging>,
) -> Result<Json<Page<MemberItem>>, ApiError> {
    Ok(Json(call.members(caller, &name, params.after.as_deref(), params.limit)?.into()))
}

async fn invite(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<Invite>,
) -> Result<StatusCode, ApiError> {
    call.invite(caller, key.id, &name, &params.user).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn change(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<ChangeChannel>,
) -> Result<Json<Channel>, ApiError> {
    check_id(&call, caller, key, &name, params.id.as_deref()).await?;
    Ok(Json(call.change_channel(caller, key.id, &name, params.into()).await?.into()))
}

async fn delete_channel(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    OptionalBody(ShownChannel { id }): OptionalBody<ShownChannel>,
) -> Result<StatusCode, ApiError> {
    check_id(&call, caller, key, &name, id.as_deref()).await?;
    call.delete_channel(caller, key.id, &name).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn make_private(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    OptionalBody(ShownChannel { id }): OptionalBody<ShownChannel>,
) -> Result<Json<Channel>, ApiError> {
    check_id(&call, caller, key, &name, id.as_deref()).await?;
    Ok(Json(call.make_private(caller, key.id, &name).await?.into()))
}

async fn check_id(
    call: &RequestContext,
    caller: Caller,
    key: Key,
    name: &str,
    id: Option<&str>,
) -> Result<(), ApiError> {
    let Some(id) = id else { return Ok(()) };
    let id = parse_id(id).ok_or_else(|| ApiError::malformed("`id` must be a channel id"))?;
    Ok(call.require_channel_id(caller, key.id, name, id).await?)
}

async fn add_moderator(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(name, user): Segments,
) -> Result<StatusCode, ApiError> {
    call.set_moderator(caller, key.id, &name, &user, true).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn remove_moderator(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(name, user): Segments,
) -> Result<StatusCode, ApiError> {
    call.set_moderator(caller, key.id, &name, &user, false).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn open_group(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<OpenGroup>,
) -> Result<Json<Channel>, ApiError> {
    Ok(Json(call.open_group(caller, key.id, &params.users).await?.into()))
}

/// The query of `GET /v1/channel-name`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct TitleQuery {
    #[serde(default)]
    #[cfg_attr(test, param(value_type = Option<schema::Title>))]
    title: String,
}

/// A name for a channel.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct DerivedName {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    name: String,
}

/// The request body of `POST /v1/channels`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct CreateChannel {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub(crate) name: String,
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = schema::Title))]
    pub(crate) title: String,
    #[serde(default)]
    pub(crate) private: bool,
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = schema::Topic))]
    pub(crate) topic: String,
}

/// The request body of `POST /v1/channels/{name}/invites`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Invite {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub(crate) user: String,
}

/// A channel member.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct MemberItem {
    #[serde(flatten)]
    pub(crate) user: UserItem,
    /// True if the member is a channel moderator; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) runs: bool,
}

/// A channel.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Channel {
    /// The channel id, which does not change when the channel is renamed.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    pub(crate) id: String,
    #[cfg_attr(test, schema(value_type = schema::Name))]
    pub(crate) name: String,
    /// The title, which is for display and need not be unique; absent if there is none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) title: String,
    /// Up to four former names, newest first, for resolving old links; absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) former_names: Vec<String>,
    posting: Posting,
    pub(crate) private: bool,
    #[cfg_attr(test, schema(value_type = schema::Topic))]
    pub(crate) topic: String,
    pub(crate) members: usize,
    pub(crate) member: bool,
    /// True if a member is a guest; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    has_guests: bool,
    /// True if you are a moderator of this channel; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) runs: bool,
    /// For a group DM, the usernames of the other members, which clients show as its title; otherwise absent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) people: Vec<String>,
    /// True if the channel is archived (read-only); otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) archived: bool,
    /// True for a default channel, which new users join automatically; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(crate) newcomers: bool,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    pub(crate) created: String,
    /// The retention period in seconds; absent if messages are kept forever.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) retention: Option<u64>,
    /// True while a legal hold keeps everything that is deleted, edited or expires; otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    legal_hold: bool,
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    pub(crate) last_seq: u64,
}

impl From<MemberPage> for Page<MemberItem> {
    fn from(page: MemberPage) -> Self {
        let item = |(user, is_moderator): (AccountView, _)| MemberItem {
            user: user.into(),
            runs: is_moderator,
        };
        Self { items: page.items.into_iter().map(item).collect(), next: page.next }
    }
}

impl From<ChannelView> for Channel {
    fn from(view: ChannelView) -> Self {
        Self {
            id: view.id.to_string(),
            name: view.name,
            title: view.title,
            posting: if view.is_announcement { Posting::Moderators } else { Posting::Everyone },
            former_names: view.former_names,
            private: view.private,
            topic: view.topic,
            members: view.members,
            member: view.joined,
            has_guests: view.has_guests,
            runs: view.is_moderator,
            people: view.people,
            archived: view.archived,
            newcomers: view.is_default,
            created: rfc3339(view.created_us),
            retention: view.retention_us.map(|us| us / chat::limits::SECOND_US),
            legal_hold: view.is_held,
            last_seq: view.last_seq,
        }
    }
}

/// The request body of `POST /v1/groups`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct OpenGroup {
    /// The usernames of the other members: 2 to 15.
    #[cfg_attr(test, schema(value_type = schema::GroupMembers))]
    pub(crate) users: Vec<String>,
}

/// The optional body of a request that deletes a channel or makes it private.
#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ShownChannel {
    /// The channel's id. If the name belongs to another channel, the request fails with `channel_differs`.
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    id: Option<String>,
}

/// The request body of `PATCH /v1/channels/{name}`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeChannel {
    /// The channel's id. If the name belongs to another channel, the request fails with `channel_differs`. Nodes before
    /// 0.8.0 refuse this field.
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    id: Option<String>,
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    name: Option<String>,
    #[cfg_attr(test, schema(value_type = Option<schema::Title>))]
    title: Option<String>,
    #[cfg_attr(test, schema(value_type = Option<schema::Topic>))]
    topic: Option<String>,
    /// Whether the channel is archived (read-only).
    archived: Option<bool>,
    posting: Option<Posting>,
    /// Whether this is a default channel, which new users join automatically.
    newcomers: Option<bool>,
    #[cfg_attr(test, schema(value_type = Option<schema::Retention>))]
    retention: Option<RetentionParam>,
}

impl From<ChangeChannel> for service::ChangeChannel {
    fn from(params: ChangeChannel) -> Self {
        let ChangeChannel { name, title, topic, archived, newcomers, retention, posting, id: _ } =
            params;
        let keep = retention.map(|keep| keep.0);
        Self {
            name,
            title,
            topic,
            archived,
            is_default: newcomers,
            keep,
            is_announcement: posting.map(|it| it == Posting::Moderators),
        }
    }
}

/// The members who may start messages. Hooks always may, and everyone may reply with `thread_only`.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
enum Posting {
    Everyone,
    Moderators,
}
